// Commands that exceed a node's memory, or the space in a slot's path.
import assert from "node:assert/strict";
import { test } from "node:test";

import { until } from "../../support/store.mjs";
import { nodes } from "./servers.mjs";

test("inserts on unpredictable sides keep their order when positions get long", async (t) => {
  const store = await nodes();
  t.after(() => store.stop());
  const redis = await store.client();
  await until("the store has feature level 10", async () => (await redis("xadd level 1-1 a b")) === "1-1");
  const [inserts, list, commands] = [10_000, ["a", "b"], ["rpush l a b"]];
  let [gap, seed] = [1, 1];
  for (let n = 0; n < inserts; n++) {
    commands.push(`linsert l before ${list[gap]} ${n}`);
    list.splice(gap, 0, String(n));
    seed = (seed * 48_271) % 2_147_483_647;
    gap += seed & 1;
    // The list stays short until the end, because LINSERT searches it.
    if (n < inserts - 30) {
      commands.push(gap === 2 ? "lpop l" : "rpop l");
      list.splice(gap === 2 ? 0 : 2, 1);
      gap = 1;
    }
  }
  commands.push(`lset l ${gap} x`);
  list[gap] = "x";
  assert.equal((await redis.pipeline(commands)).find((reply) => String(reply).startsWith("-")), undefined);
  assert.deepEqual(await redis("lrange l 0 -1"), list);
  assert.deepEqual(await store.call("GET", "eu", "/v1/collections/cache/keys/l"), { list });
  assert.deepEqual([await redis("del l"), await redis("exists l")], [1, 0]);
});
