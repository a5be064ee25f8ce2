// What two regions write while they are cut off, and what all show afterwards.
import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { REGIONS, until } from "../../support/store.mjs";
import { nodes } from "./servers.mjs";
import { CLOSED } from "./wire.mjs";

// Commands on one key: before the cut, in eu, then in us; a read and its answer; the ledger's rows.
const CASES = {
  "the later SET": ["set 0", "set a", "set b", "get", "b", ["write-write"]],
  "all increments": ["set 10", "incrby 5", "decr", "get", "14"],
  "increments on top of a SET": ["incr", "set 100", "incrby 5", "get", "105"],
  "fractions": ["set 1", "incrbyfloat 0.5", "incrbyfloat 0.25", "get", "1.75", []],
  "fields of both": ["hset x 0", "hset a 1 x 1;hincrby n 1", "hset x 2;hincrby n 2", "hgetall", ["a", "1", "n", "3", "x", "2"], ["write-write /x"]],
  "a removal takes what it saw": ["sadd a b", "sadd a c", "srem a b", "smembers", ["a", "c"]],
  scores: ["zadd 1 a 1 b", "zadd 5 a;zincrby 10 b", "zadd 3 a;zincrby 20 b", "zrange 0 -1 withscores", ["a", "3", "b", "31"], ["write-write /a"]],
  "elements of both, and one popped twice": ["rpush job m", "lpop;lpush a", "lpop;rpush z", "lrange 0 -1", ["a", "m", "z"]],
  "stream entries of both, and a trim of what it saw": ["xadd 1 a 1", "xadd 2 b 2", "xadd maxlen 1 3 c 3", "xrange - +", [["2-0", ["b", "2"]], ["3-0", ["c", "3"]]]],
  "two stream entries with one ID": ["del", "xadd 1 a 1", "xadd 1 a 2", "xlen", 2],
  "DEL against XADD": ["xadd 1 a 1", "xadd 2 b 2", "del", "xrange - +", [["2-0", ["b", "2"]]]],
  "the latest time": ["set a", "expireat 9000000000", "expireat 8000000000", "expiretime", 9e9],
  PERSIST: ["set a ex 900", "persist", "expire 5000", "ttl", -1],
  "SET without a time": ["set a ex 900", "set b", "expire 5000", "ttl", -1],
  "an increment leaves EXPIRE alone": ["incr", "expireat 9000000000", "incr", "expiretime", 9e9],
  "DEL leaves what came meanwhile": ["hset a 1", "hset b 2", "del", "hgetall", ["b", "2"]],
  "DEL against SET": ["set a", "set b", "del", "get", "b", ["update-delete"]],
  "DEL against INCR": ["incrby 7", "incr", "del", "get", "1"],
  "two kinds": ["del", "hset a 1", "rpush x", "type", "+hash"],
};
const on = (key, lines) => lines.split(";").map((line) => line.split(" ")).map(([name, ...rest]) => [name, key, ...rest]);

test("each kind merges as the manual says", async (t) => {
  const store = await nodes(["eu", "us"]);
  t.after(() => store.stop());
  const [eu, us] = [await store.client("eu"), await store.client("us")];
  const play = (redis, step) => redis.pipeline(Object.entries(CASES).flatMap(([key, steps]) => on(key, steps[step])));
  await play(eu, 0);
  assert.equal(await eu("wait 1 0"), 1);
  await store.settle();
  await store.links("pause");
  assert.ok((await play(eu, 1)).includes("job"));
  assert.equal(await eu("wait 1 50"), 0);
  assert.ok((await play(us, 2)).includes("job"));
  await store.links("resume");
  await store.settle();
  for (const [region, redis] of Object.entries({ eu, us })) {
    const { conflicts } = await store.call("GET", region, "/v1/conflicts");
    for (const [key, [, , , read, shown, rows = []]] of Object.entries(CASES)) {
      assert.deepEqual(await redis.pipeline(on(key, read)), [shown], key);
      assert.deepEqual(conflicts.filter((row) => row.key === key).map(({ kind, field }) => `${kind} ${field ?? ""}`.trim()), rows, key);
    }
  }
});

test("increments through the death of every leader; no transaction is seen in half", async (t) => {
  const each = Number(process.env.INCREMENTS ?? 900);
  const store = await nodes(REGIONS.flatMap((region) => [region, `${region}-1`, `${region}-2`]));
  t.after(() => store.stop());
  let [acknowledged, looks] = [0, 0];
  await Promise.all(REGIONS.map(async (region) => {
    const own = [region, `${region}-1`, `${region}-2`];
    let sent = 0;
    const writing = [...own, ...own].map(async (node) => {
      for (let redis; sent < each; ) {
        redis ??= await until(`${node} listens`, () => store.client(node));
        const count = Math.min(10, each - sent);
        sent += count;
        const replies = await redis.pipeline([...Array(count).fill("incr n"), "multi", "incr left", "incr right", "exec", "mget left right"]);
        acknowledged += replies.slice(0, count).filter(Number.isInteger).length;
        if (Array.isArray(replies.at(-1))) assert.equal(...replies.at(-1), `look ${++looks}`);
        if (replies.includes(CLOSED)) redis = undefined;
        await sleep(20);
      }
    });
    await until("some are sent", () => sent > each / 4);
    const leader = await until(`${region} has a leader`, async () => (await store.call("GET", region, "/v1/nodes")).nodes.find(({ role }) => role === "Leader").name);
    store.processes[leader].ref();
    await Promise.all([once(store.processes[leader], "exit"), store.processes[leader].kill("SIGKILL")]);
    store.start(leader);
    await Promise.all(writing);
  }));
  await store.ready();
  const sums = new Set();
  for (const node of Object.keys(store.ports)) sums.add(await until(`${node} answers`, async () => Number(await (await store.client(node))("get n")) || false));
  const told = `acknowledged ${acknowledged}, counted ${[...sums]}, sent ${3 * each}; ${looks} looks at both halves`;
  t.diagnostic(told);
  assert.ok(sums.size === 1 && acknowledged <= [...sums][0] && [...sums][0] <= 3 * each && looks > 0, told);
});
