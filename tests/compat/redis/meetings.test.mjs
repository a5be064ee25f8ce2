// Where Redis' commands meet other types, rules, files and archives.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, test } from "node:test";

import { key } from "../../features/access/people.mjs";
import { needs } from "../../support/needs.mjs";
import { until } from "../../support/store.mjs";
import { besideRedis, devStore, nodes, program } from "./servers.mjs";

const store = await devStore();
const [eu, us, ap] = await Promise.all(store.regions.map(store.client));
after(() => store.stop());

const MANY = Array.from({ length: 11_000 }, (_, n) => n);
const FILL = [["set", "", "\xff\0"], ["hset", "\xfe", "\x80", "1", "n".repeat(3000), "2"], "incrby n 7", "expireat n 9000000000", "zadd z 0.1 a -inf b", "rpush l b a b", "xadd e 1 \xff 1 \xff 2", "xadd e 5 a b", "xdel e 5", "xadd empty maxlen 0 1 a b", ["sadd", "s", ...MANY], ["set", "long", "x".repeat(2 << 20)]];
const LOOK = [["get", ""], ["hmget", "\xfe", "\x80", "n".repeat(3000)], "get n", "zrange z 0 -1 withscores", "lrange l 0 -1", "xrange e - +", "xadd e 5-* a b", "type empty", "scard s", "strlen long", "dbsize", "persist n"];
const SHOWN = ["\xff\0", ["1", "2"], "7", ["b", "-inf", "a", "0.1"], ["b", "a", "b"], [["1-0", ["\xff", "1", "\xff", "2"]]], "5-1", "+stream", MANY.length, 2 << 20, 9, 1];

test("a prefix names the keys of a typed collection", async () => {
  await store.call("POST", "eu", `${key("carts", "ann")}/ops`, { add: [1, "milk"] });
  const replies = await eu.pipeline(["sadd cart:ann tea", "srem cart:ann 1", "set page:home Hello ex 900", "incrby like:home 3", "hset user:ann name Ann", "hincrby user:ann visits 2"]);
  assert.deepEqual(replies, [1, 1, "+OK", 3, 1, 2]);
  const read = [key("carts", "ann"), key("pages", "home"), key("likes", "home"), key("users", "ann")].map((path) => store.call("GET", "eu", path));
  assert.deepEqual(await Promise.all(read), [["milk", "tea"], "Hello", 3, { name: "Ann", visits: 2 }]);
  for (const line of ["set like:home many", "lpush cart:bob tea"]) assert.match(await eu(line), /^-WRONGTYPE/);
  assert.deepEqual(await eu.pipeline(["get page:home", "persist page:home", "del cart:ann", "decr like:home"]), ["Hello", 1, 1, 2]);
  assert.deepEqual(await eu.pipeline(["ttl page:home", "exists cart:ann"]), [-1, 0]);
});

test("with a home or a majority, one region gets a lock, and scripts lose no update", async () => {
  for (const prefix of ["lock:", "home:"]) {
    await until("the rule is in force", async () => (await Promise.all([eu, us, ap].map((redis) => redis(`del ${prefix}a`)))).every(Number.isInteger));
    const taken = await Promise.all([eu, us, ap].map((redis) => redis(`set ${prefix}a me nx ex 60`)));
    assert.deepEqual(taken.sort(), ["+OK", null, null]);
    const count = ["eval", "local n = (redis.call('get', KEYS[1]) or 0) + 1 redis.call('set', KEYS[1], n) return n", 1, `${prefix}n`];
    const counted = await Promise.all([eu, us, ap].map((redis) => redis.pipeline([count, count, count])));
    assert.deepEqual(counted.flat().sort(), [1, 2, 3, 4, 5, 6, 7, 8, 9]);
  }
  assert.deepEqual(await eu.pipeline(MANY.slice(0, 9).map((n) => `incr home:${n}`)), Array(9).fill(1));
});

test("a write of another region ends a WATCH", async () => {
  await ap("watch cart:eve w");
  await eu("hset w a 1");
  await store.settle();
  assert.deepEqual(await ap.pipeline(["multi", "del w", "exec", "del w"]), ["+OK", "+QUEUED", "*-1", 1]);
  await store.settle();
});

test("an export is imported without loss", async () => {
  const file = join(store.directory, "cache.ndjson");
  await eu.pipeline(FILL);
  await store.atoll("eu", "export", "cache", file);
  await store.atoll("us", "import", "copies", file);
  assert.deepEqual(await us.pipeline(["select 1", ...LOOK, "flushdb", "dbsize"]), ["+OK", ...SHOWN, "+OK", 0]);
});

test("a running Redis is imported, and what is left out is named", needs(program("redis-server")), async () => {
  await (await besideRedis(store)).pipeline([...FILL, "xgroup create events workers $ mkstream"]);
  await assert.rejects(store.atoll("us", "import", "copies", `redis://127.0.0.1:${store.ports.redis}`), /Skipped "events".*1 skipped, 9 written/s);
  assert.deepEqual(await us.pipeline(LOOK), SHOWN);
});

test("a backup is restored into its store, and as a new one", async (t) => {
  const first = await nodes();
  t.after(() => first.stop());
  const [redis, url] = [await first.client(), `file://${first.directory}/archive`];
  await first.call("PATCH", "eu", "/v1/admin/settings", { backup: { to: url, region: "eu" } });
  await redis.pipeline(FILL);
  await until("a backup is made", () => first.atoll("eu", "backup", "create", "before"));
  await redis.pipeline(["del s z empty", "xadd e maxlen 1 9 a b", "incr n", "set l other", "set new 1"]);
  await first.atoll("eu", "restore", "--collection", "cache", "--backup", "before", "--mode", "AsOf");
  assert.deepEqual(await redis.pipeline(LOOK), SHOWN);
  const second = await nodes(["eu"], { store: { name: "second", id: "00000000000000bb" }, restoreFrom: { url, backup: "before" } });
  t.after(() => second.stop());
  assert.deepEqual(await (await second.client()).pipeline(LOOK), SHOWN);
});

test("a follower passes on long replies and WAIT, and wakes its own pops", async (t) => {
  const three = await nodes(["eu", "eu-1", "eu-2", "us"]);
  t.after(() => three.stop());
  const long = "x".repeat(2 << 20);
  for (const node of ["eu", "eu-1", "eu-2"]) {
    const redis = await three.client(node);
    const replies = redis.pipeline([["set", "a", long], ["getset", "a", long], "wait 1 0", `blpop ${node} 60`]);
    await until("it waits", async () => (await (await three.client(node))("info clients")).includes("blocked_clients:1"));
    await (await three.client("us"))(`rpush ${node} job`);
    assert.deepEqual((await replies).map((reply) => reply === long || reply), ["+OK", true, 1, [node, "job"]]);
  }
});

test("a region that is cut off from the majority writes the other keys of a pipeline", async () => {
  await store.links("pause");
  const replies = ap.pipeline(["set local 1", "set lock:b me"]);
  const other = await store.client("ap");
  await until("it is written", async () => (await other("get local")) === "1");
  await store.links("resume");
  assert.equal((await replies)[0], "+OK");
});
