// Pub/sub, keyspace notifications and INFO, on a region of three nodes and a second region.
import assert from "node:assert/strict";
import { after, test } from "node:test";

import { admit, may } from "../../features/access/people.mjs";
import { needs } from "../../support/needs.mjs";
import { until } from "../../support/store.mjs";
import { besideRedis, nodes, program } from "./servers.mjs";

const REGION = ["eu", "eu-1", "eu-2"];
const NODES = [...REGION, "us"];
const store = await nodes(NODES);
after(() => store.stop());

/** @param {import("node:test").TestContext} t @param {string} node @param {string[]} commands */
async function open(t, node, ...commands) {
  const redis = await store.client(node);
  t.after(() => redis.socket.destroy());
  await redis.pipeline(commands);
  return redis;
}

test("every node receives a burst completely and in order", async (t) => {
  const subscribers = await Promise.all(NODES.map((node) => open(t, node, "subscribe burst")));
  for (const node of NODES) {
    const texts = Array.from({ length: 2500 }, (_, n) => String(n).padEnd(n === 9 && node === "eu-1" ? 8 << 20 : 200, "."));
    await open(t, node).then((redis) => redis.pipeline(texts.map((text) => ["publish", "burst", text])));
    for (const redis of subscribers) for (const text of texts) assert.ok((await redis.next())[2] === text, `${text.slice(0, 4)} from ${node}`);
  }
});

test("the largest message reaches many subscribers of one node", async (t) => {
  const [size, received] = [8 << 20, Array(64).fill(0)];
  for (const place of received.keys()) {
    const { socket } = await open(t, "eu", "subscribe large");
    socket.removeAllListeners("data").on("data", (/** @type {string} */ text) => (received[place] += text.length));
  }
  assert.equal(await (await open(t, "eu"))("publish", "large", "x".repeat(size)), received.length);
  await until("all have the message", () => received.every((bytes) => bytes > size));
});

test("counts cover the region", async (t) => {
  const subscribers = await Promise.all(NODES.map((node) => open(t, node, "subscribe room", "psubscribe ro*")));
  const counts = async (/** @type {string} */ expected) => {
    for (const node of REGION) {
      const redis = await open(t, node);
      await until(`${node} counts ${expected}`, async () => String(await redis.pipeline(["pubsub numsub room", "publish room hi", "pubsub numpat"])) === expected);
    }
  };
  await counts("room,3,6,1");
  subscribers[1].socket.destroy();
  await counts("room,2,4,1");
});

test("a message arrives after its publisher's write", async (t) => {
  const publisher = await open(t, "eu-1");
  for (const node of NODES) {
    const [subscriber, reader] = [await open(t, node, "subscribe done"), await open(t, node, "readonly")];
    for (let length = 100_000; length < 100_005; length++) {
      const sent = publisher.pipeline([["set", "result", "x".repeat(length)], `publish done ${node}`]);
      // A message of the previous round can still be in transit.
      await until("the message arrives", async () => (await subscriber.next())[2] === node);
      assert.equal(await reader("strlen result"), length);
      await sent;
    }
  }
});

test("INFO counts keys with a TTL, commands and misses", async (t) => {
  const redis = await open(t, "eu-2", "flushdb", "config resetstat", "set a 1 ex 900", "set b 1", "get a", "get none");
  await until("the TTL is counted", async () => /db0:keys=2,expires=1,avg_ttl=[89]\d{5}\r/.test(await redis("info keyspace")));
  assert.match(await redis("info all"), /uptime_in_seconds:\d.*keyspace_hits:1\r\nkeyspace_misses:1\r.*cmdstat_get:calls=2,/s);
});

test("each node reports an expiry once, and none for a renewed or deleted key", async (t) => {
  const redis = await open(t, "eu", "config set notify-keyspace-events Egx");
  for (const node of NODES) {
    const other = await open(t, node);
    await until(`${node} has the setting`, async () => (await other("config get notify-keyspace-events"))[1] === "gxE");
  }
  const subscribers = await Promise.all(NODES.map((node) => open(t, node, "subscribe __keyevent@0__:expired")));
  await redis.pipeline(["set renewed 1 px 900", "set deleted 1 px 900", "persist renewed", "del deleted", "set first 1 px 1000", "hset second a 1", "pexpire second 1300"]);
  for (const subscriber of subscribers) assert.deepEqual([(await subscriber.next())[2], (await subscriber.next())[2]].sort(), ["first", "second"]);
});

test("an expiry is reported if the key is overwritten at once, or replicates late", async (t) => {
  const redis = await open(t, "eu");
  const [near, far] = await Promise.all(["eu", "us"].map((node) => open(t, node, "subscribe __keyevent@0__:expired")));
  await redis("set ready 1 px 300");
  for (const subscriber of [near, far]) assert.equal((await subscriber.next())[2], "ready");
  await store.link("eu", "us", "pause");
  await redis("set lease old px 20");
  for (let tries = 0; (await redis("set lease new nx")) === null; tries++) assert.ok(tries < 10_000);
  await redis("set late 1 px 20");
  for (const subscriber of [near, far]) {
    assert.deepEqual([(await subscriber.next())[2], (await subscriber.next())[2]].sort(), ["late", "lease"]);
    await store.link("eu", "us", "resume");
  }
});

test("commands cause the same events as in Redis", needs(program("redis-server")), async (t) => {
  await besideRedis(store);
  const commands = `set s 1 ex 900; set s 2 nx; incr s; append s 0; persist s; rename s t; copy t u; del none t t; getdel u; mset m 1 n 2; expire m -1
    hset h a 1; hsetnx h a 2; hincrby h a 1; hdel h a; rpush l 3 1 2; sort l store o; lmove l k left right; lpop l 5; lpop l; blpop l k 1; ltrim o 1 0
    sadd e a b; sadd e a; sunionstore f e; spop f 2; zadd z 1 a 2 b; zadd z 3 a; zadd z nx 4 a; zincrby z 1 a; zpopmin z; zrem z a; lpush n x; xadd x 1 a b
    xadd x maxlen 2 2 a b; xadd x maxlen 2 3 a b; xadd none nomkstream maxlen 0 1 a b`;
  const results = [];
  for (const [writer, reader] of [["redis", "redis"], ["eu-1", "eu-2"]]) {
    const redis = await open(t, writer, "config set notify-keyspace-events KEA");
    const subscriber = await open(t, reader, "psubscribe __key*");
    const replies = await redis.pipeline([...commands.split(/[;\n] +/), ["eval", "return redis.call('set', 'end', 1)", 0]]);
    const events = [];
    while (events.length < 1000 && !events.includes("__keyevent@0__:set end")) events.push((await subscriber.next()).slice(2).join(" "));
    results.push({ events, replies: replies.map((reply) => [reply].flat().sort()) });
  }
  assert.deepEqual(results[1], results[0]);
});

test("a subscriber hears only of the keys that it may read", async (t) => {
  store.token = await admit(store, "root", { administration: "Grant", permissions: [may("Read Write", "*")] });
  const token = await admit(store, "ann", { permissions: [may("Read Write", "cache", "ann:"), may("Read", "cache", "__key")] });
  await store.call("PUT", "eu", "/v1/access", { closed: true });
  const root = await open(t, "eu", `auth ${store.token}`, "get none", "config set notify-keyspace-events E$");
  const ann = await open(t, "eu", `auth ${token}`);
  for (const classes of ["", "KEA"]) assert.match(await ann("config", "set", "notify-keyspace-events", classes), /^-NOPERM/);
  await ann("subscribe __keyevent@0__:set");
  await root("mset bob:secret 1 ann:note 1");
  assert.equal((await ann.next())[2], "ann:note");
});
