// What the differential test cannot compare: generated IDs, waiting, and the HTTP view.
import assert from "node:assert/strict";
import { after, test } from "node:test";

import { until } from "../../support/store.mjs";
import { nodes } from "./servers.mjs";

const store = await nodes(["eu", "us"]);
const [eu, us] = [await store.client("eu"), await store.client("us")];
after(() => store.stop());

test("an entry from another region wakes every blocked reader", async () => {
  await eu("xadd news * old 1");
  await store.settle();
  const readers = [await store.client("us"), await store.client("us")];
  const replies = readers.map((reader) => reader("xread block 0 streams quiet news $ $"));
  await until("both readers wait", async () => /blocked_clients:2/.test(await us("info clients")));
  const id = await eu("xadd news * new 2");
  for (const reply of replies) assert.deepEqual(await reply, [["news", [[id, ["new", "2"]]]]]);
  assert.equal(await us(`xread block 1 streams news ${id}`), "*-1");
});

test("a script sees the ID that is stored, and cannot wait", async () => {
  const id = await eu("eval", "local id = redis.call('xadd', KEYS[1], 'maxlen', 9, '*', 'a', '*') for i = 1, 1e5 do end return id", 1, "log");
  assert.deepEqual(await eu("xrange log - +"), [[id, ["a", "*"]]]);
  assert.match(await eu("eval", "return redis.pcall('xread', 'block', 0, 'streams', 'log', '$')", 0), /not allowed with BLOCK/);
});

test("regions that append after the same entry generate different IDs", async () => {
  await eu("xadd ahead 9000000000000 a b");
  await store.settle();
  await store.links("pause");
  const ids = [await eu("xadd ahead * a b"), await us("xadd ahead * a b")];
  await store.links("resume");
  assert.notEqual(ids[0], ids[1]);
});

test("an approximate trim obeys its limit, and an emptied stream keeps its TTL", async () => {
  await eu.pipeline([...Array(5).fill("xadd capped * a b"), "expireat capped 9000000000"]);
  assert.deepEqual(await eu.pipeline(["xtrim capped maxlen ~ 0 limit 2", "xtrim capped maxlen 0", "expiretime capped"]), [2, 3, 9e9]);
});

test("HTTP shows and replaces a stream, and an invalid one changes nothing", async () => {
  const path = "/v1/collections/cache/keys/shown";
  const stream = { entries: [{ id: "1-2", fields: ["a", "b"] }], lastId: "7-0" };
  await store.call("PUT", "eu", path, { stream });
  for (const wrong of [{ lastId: "1-1" }, { groups: [] }, { entries: [{ id: "1-2", fields: ["a"] }] }]) {
    await assert.rejects(store.call("PUT", "eu", path, { stream: { ...stream, ...wrong } }));
  }
  assert.deepEqual(await store.call("GET", "eu", path), { stream });
  assert.equal(await eu("xadd shown 7-* c d"), "7-1");
});
