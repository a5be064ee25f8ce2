// Commands that exceed a node's memory, or the space in a slot's path.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { test } from "node:test";

import { until } from "../../support/store.mjs";
import { nodes } from "./servers.mjs";
import { encoded } from "./wire.mjs";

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

test("an upload beyond the memory budget gets TRYAGAIN, and its connection stays usable", async (t) => {
  process.env.ATOLL_MEMORY_LIMIT = String(256 << 20);
  const store = await nodes().finally(() => delete process.env.ATOLL_MEMORY_LIMIT);
  t.after(() => store.stop());
  const check = (/** @type {number} */ bytes) => ["sismember", "none", "x".repeat(bytes)];
  for (const commands of [[check(8 << 20)], [["multi"], ...Array(8).fill(check(1 << 20)), ["incr", "runs"], ["exec"]]]) {
    const sent = Buffer.from(commands.map(encoded).join(""), "latin1");
    const clients = await Promise.all(Array.from({ length: 30 }, () => store.client()));
    await Promise.all(clients.map((redis) => new Promise((resolve) => redis.socket.write(sent.subarray(0, -1), resolve))));
    let served = 0;
    for (const redis of clients) {
      redis.socket.write(sent.subarray(-1));
      const replies = await Promise.all(commands.map(redis.next));
      const error = replies.find((reply) => String(reply).startsWith("-"));
      if (error) assert.match(error, /^-TRYAGAIN/);
      else served++;
      assert.equal(await redis("ping"), "+PONG");
    }
    assert.ok(served > 0 && served < clients.length, `${served} clients were served`);
    assert.equal(Number(await clients[0]("get runs")), commands.length > 1 ? served : 0);
  }
});

test("a large hash is absent right after DEL, and none of its fields returns", async (t) => {
  const store = await nodes();
  t.after(() => store.stop());
  const redis = await store.client();
  await until("the store has feature level 10", async () => (await redis("xadd level 1-1 a b")) === "1-1");
  const pairs = Array.from({ length: 9000 }, (_, n) => `f${n} v`).join(" ");
  assert.deepEqual([await redis(`hset h ${pairs}`), await redis("del h")], [9000, 1]);
  assert.deepEqual([await redis("exists h"), await redis("hexists h f999"), await redis("dbsize")], [0, 0, 1]);
  assert.equal(await redis("hset h f999 new"), 1);
  assert.deepEqual(await store.call("GET", "eu", "/v1/collections/cache/keys/h"), { hash: { f999: "new" } });
});

test("a short write gets the memory that its stored data needs, or an error that names it", async (t) => {
  process.env.ATOLL_MEMORY_LIMIT = "160Mi";
  const store = await nodes().finally(() => delete process.env.ATOLL_MEMORY_LIMIT);
  t.after(() => store.stop());
  const redis = await store.client();
  await until("the store has feature level 10", async () => (await redis("xadd level 1-1 a b")) === "1-1");
  assert.equal(await redis("setrange a 999999 x"), 1_000_000);
  const combine = async (/** @type {number} */ sources) => (await redis.pipeline(["multi", "incr runs", `bitop or b${" a".repeat(sources)}`, "exec"])).at(-1);
  // Each source counts 3 MB. The first allowance is 10 MiB, and the largest is 62 MiB.
  assert.deepEqual(await combine(8), [1, 1_000_000]);
  assert.match(await combine(60), /needs a node with at least 512 MiB of memory/);
  assert.equal(await redis("get runs"), "1");
});

/** The number of worker processes of a store's nodes. A worker's last argument is its parent's process id. */
function workersOf(store) {
  const argumentsOf = (pid) => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0").slice(0, -1);
    } catch {
      return [];
    }
  };
  const workers = readdirSync("/proc").map(argumentsOf).filter(([name]) => name === "atoll-worker");
  return workers.filter((words) => argumentsOf(words.at(-1)).some((word) => word.includes(store.directory))).length;
}

test("idle workers and the connections of unfinished small requests end before they exhaust the memory", { skip: process.platform !== "linux" }, async (t) => {
  process.env.ATOLL_MEMORY_LIMIT = "160Mi";
  const store = await nodes().finally(() => delete process.env.ATOLL_MEMORY_LIMIT);
  t.after(() => store.stop());
  const part = Buffer.alloc(59_000, "1");
  const warnings = () => store.printed("eu").split("closing connections near the memory limit").length - 1;
  const overRedis = () => {
    const socket = connect(store.ports.eu, "127.0.0.1").resume();
    socket.write(`*2\r\n$4\r\nECHO\r\n$60000\r\n${part}`);
    return socket;
  };
  const overHttp2 = () => {
    const session = connectHttp2(store.servers.eu, { maxSessionMemory: 100 });
    for (let n = 0; n < 100; n++) session.request({ ":method": "PUT", ":path": "/v1/collections/cache/keys/k" }).on("error", () => {}).write(part);
    return session;
  };
  for (const { open, count } of [{ open: overRedis, count: 3000 }, { open: overHttp2, count: 30 }]) {
    const [before, clients] = [warnings(), /** @type {any[]} */ ([])];
    const scripts = await store.client();
    await until("a worker is idle", async () => (await scripts("eval", "return 1", 0)) === 1 && workersOf(store) === 1);
    try {
      while (clients.length < count && warnings() === before) {
        clients.push(open().on("error", () => {}));
        await once(clients.at(-1), "connect").catch(() => {});
      }
      await until("the node closes connections", () => warnings() > before && clients[0].destroyed);
      assert.equal(workersOf(store), 0);
    } finally {
      for (const client of clients) client.destroy();
    }
    await until("the node serves new clients", () => store.client().then((redis) => redis("set a 1")).then((reply) => /OK/.test(reply), () => false));
  }
});

test("short commands with huge replies stay within the memory budget", async (t) => {
  process.env.ATOLL_MEMORY_LIMIT = String(256 << 20);
  const store = await nodes().finally(() => delete process.env.ATOLL_MEMORY_LIMIT);
  t.after(() => store.stop());
  const [redis, subscriber, reader] = [await store.client(), await store.client(), await store.client()];
  const value = "v".repeat(100_000);
  await redis("rpush", "l", value);
  const sort = (/** @type {number} */ copies) => `sort_ro l alpha${" get #".repeat(copies)}`;
  assert.deepEqual(await redis(sort(30)), Array(30).fill(value));
  assert.match(await redis(sort(1300)), /^-.*memory/);
  assert.match(await redis("eval", "return #redis.call(unpack(ARGV))", 0, ...sort(1300).split(" ")), /^-.*memory/);

  await subscriber.pipeline(Array.from({ length: 1000 }, (_, n) => ["subscribe", String(n).padStart(1000, "c")]));
  await reader.pipeline(["multi", ...Array(500).fill("pubsub channels"), "incr runs", "ping"]);
  // The test client is too slow to parse this reply.
  let [bytes, tail] = [0, ""];
  reader.socket.removeAllListeners("data").on("data", (more) => {
    bytes += more.length;
    tail = (tail + more).slice(-300);
  });
  reader.socket.write(encoded(["exec"]));
  await until("EXEC has replied", async () => tail.endsWith("+PONG\r\n"));
  assert.match(tail, /-ERR reply omitted.*\r\n:1\r\n/);
  assert.ok(bytes > 1e6 && bytes < 129 << 20, `${bytes} bytes`);
});

/** The most memory that the node has had, in MiB. */
const peakOf = (store) => Number(readFileSync(`/proc/${store.processes.eu.pid}/status`, "utf8").match(/VmHWM:\s+(\d+)/)?.[1]) / 1024;
const namesOf = (/** @type {number} */ length) => Array.from({ length }, (_, n) => `n${n}`);

for (const command of ["subscribe", "del", "lmpop"]) {
  test(`a node that is too small for ${command} of many names rejects it before allocating`, { skip: process.platform !== "linux" }, async (t) => {
    process.env.ATOLL_MEMORY_LIMIT = "128Mi";
    const store = await nodes().finally(() => delete process.env.ATOLL_MEMORY_LIMIT);
    t.after(() => store.stop());
    const [redis, names] = [await store.client(), namesOf(249_990)];
    await redis("config set notify-keyspace-events KEA");
    const before = peakOf(store);
    const [reply] = await redis.pipeline([command === "lmpop" ? [command, names.length, ...names, "left"] : [command, ...names]]);
    assert.match(String(reply), /^-ERR too large: the request needs a node with at least \d+ MiB/);
    // The arguments take 10 MiB.
    assert.ok(peakOf(store) - before < 35, `${peakOf(store) - before} MiB`);
    assert.equal(await redis("publish n0 x"), 0);
  });
}

test("subscriptions take about the memory that they reserve", { skip: process.platform !== "linux" }, async (t) => {
  const store = await nodes();
  t.after(() => store.stop());
  const [redis, subscriber, names] = [await store.client(), await store.client(), namesOf(100_000)];
  const before = peakOf(store);
  subscriber.socket.write(encoded(["subscribe", ...names]));
  for (const [at, name] of names.entries()) assert.equal(String(await subscriber.next()), `subscribe,${name},${at + 1}`);
  // The command reserves 66 MiB.
  assert.ok(peakOf(store) - before < 80, `${peakOf(store) - before} MiB`);
  assert.equal(await redis("publish n99999 x"), 1);
  assert.deepEqual(await subscriber.next(), ["message", "n99999", "x"]);
});

test("the limit that a script's commit names includes the script's arguments", async (t) => {
  process.env.ATOLL_MEMORY_LIMIT = "192Mi";
  const store = await nodes().finally(() => delete process.env.ATOLL_MEMORY_LIMIT);
  t.after(() => store.stop());
  const redis = await store.client();
  const script = "for n = 1, 27000, 500 do local words = {} for m = n, n + 499 do table.insert(words, 'k' .. m) table.insert(words, 1) end redis.call('mset', unpack(words)) end";
  const needed = async (/** @type {string} */ argument) => {
    const reply = String(await redis("eval", script, 0, argument));
    return Number(reply.match(/needs a node with at least (\d+) MiB/)?.[1] ?? assert.fail(reply));
  };
  const alone = await needed("x");
  // Limits are named in steps of 64 MiB. Five copies of this argument reach the next step.
  assert.equal(await needed("x".repeat(2 << 20)), alone + 64);
});
