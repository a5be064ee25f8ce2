// What a connection can rely on when another region decides its writes.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { test } from "node:test";

import { until } from "../../support/store.mjs";
import { nodes } from "./servers.mjs";
import { CLOSED } from "./wire.mjs";

const AT_HOME = [{ name: "cache", type: "Mixed", writes: { at: "Home", home: { by: "Key", regions: ["eu"] } } }];

/**
 * Two regions with a home in eu. While `network.drops` is set, requests between regions arrive, but responses do not.
 * @param {import("node:test").TestContext} t
 */
async function regions(t, { names = ["eu", "us"], ...settings } = {}) {
  const network = { drops: false, sockets: /** @type {import("node:net").Socket[]} */ ([]) };
  const through = async (/** @type {string} */ server) => {
    const proxy = createServer((near) => {
      const far = connect(Number(new URL(server).port), "127.0.0.1");
      network.sockets.push(near);
      for (const [one, other] of [[near, far], [far, near]]) one.setNoDelay().on("error", () => {}).on("close", () => other.destroy());
      near.pipe(far).on("data", (bytes) => network.drops || near.write(bytes));
    });
    await once(proxy.unref().listen(0, "127.0.0.1"), "listening");
    return `http://127.0.0.1:${proxy.address().port}`;
  };
  const store = await nodes(names, { collections: AT_HOME, through, ...settings });
  t.after(() => store.stop());
  return { store, network, eu: await store.client("eu"), us: await store.client("us") };
}

test("a job returns to its queue if the worker disconnects during the pop", async (t) => {
  const { store, eu, us } = await regions(t);
  await eu("rpush jobs a b");
  // The reply waits for the pop to replicate.
  await store.link("eu", "us", "pause");
  us("blpop jobs 0");
  await until("the pop has committed", async () => (await eu("llen jobs")) === 1);
  us.socket.destroy();
  await store.link("eu", "us", "resume");
  await until("the job is back", async () => String(await eu("lrange jobs 0 -1")) === "a,b");
});

test("a job returns to its queue if the home region's response is lost", async (t) => {
  const { network, eu, us } = await regions(t);
  await eu("rpush jobs a b c");
  assert.equal(await us("lpop jobs"), "a");
  network.drops = true;
  const reply = us("blmove jobs active left right 0");
  await until("the move has committed", async () => (await eu("llen active")) === 1);
  for (const socket of network.sockets) socket.destroy();
  network.drops = false;
  assert.equal(await reply, CLOSED);
  await until("the job is back", async () => (await eu("llen active")) === 0);
  assert.deepEqual(await eu("lrange jobs 0 -1"), ["b", "c"]);
});

test("a lost pop respects later removals, and restores the TTL", async (t) => {
  const { network, eu, us } = await regions(t);
  await eu.pipeline(["rpush kept a", "expireat kept 9000000000", "rpush deleted a b", "rpush emptied a", "rpush trimmed a", "rpush scripted a", "zadd cancelled 1 a"]);
  await us("del none");
  network.drops = true;
  const replies = us.pipeline(["lpop kept", "lpop deleted", "incr other", "lpop emptied", "lpop trimmed", "lpop scripted", "zpopmin cancelled"]);
  await until("the pops have committed", async () => (await eu("exists cancelled")) === 0);
  assert.deepEqual(await eu.pipeline(["del deleted emptied", "zrem cancelled a", "ltrim trimmed 1 0"]), [1, 0, "+OK"]);
  assert.equal(await eu("eval", "return redis.call('del', KEYS[1])", 1, "scripted"), 0);
  for (const socket of network.sockets) socket.destroy();
  network.drops = false;
  assert.equal((await replies)[0], CLOSED);
  // The first pop is undone last.
  await until("the job is back", async () => (await eu("expiretime kept")) === 9e9);
  assert.equal(await eu("exists deleted emptied trimmed scripted cancelled"), 0);
});

test("a delete by prefix cancels the lost pops that have emptied its keys", async (t) => {
  const { store, eu, us } = await regions(t, { names: ["eu", "us", "ap"], failoverAfter: "60s" });
  const keys = ["kept", "near:jobs", "far:jobs"];
  for (const key of keys) await eu("rpush", key, "a");
  await store.settle();
  for (const from of ["eu", "us"]) await store.link(from, "ap", "pause");
  const worker = await store.client("ap");
  worker.pipeline(keys.map((key) => `lpop ${key}`));
  await until("the pops have replicated", async () => (await us("exists", ...keys)) === 0);
  for (const [region, prefix] of [["eu", "near:"], ["us", "far:"]]) {
    assert.equal((await store.call("DELETE", region, `/v1/collections/cache/keys?prefix=${prefix}`)).deleted, 0);
  }
  // A client that disconnects within 100 ms is taken not to want the reply.
  await eu("blpop none 0.2");
  worker.socket.destroy();
  for (const from of ["eu", "us"]) await store.link(from, "ap", "resume");
  // The first pop is undone last.
  await until("the other job is back", async () => (await eu("llen kept")) === 1);
  assert.equal(await eu("exists near:jobs far:jobs"), 0);
});

test("consensus requeues a job whose worker disconnects", async (t) => {
  const names = ["eu", "us", "ap"];
  const { store } = await regions(t, { names, collections: [{ name: "cache", type: "Mixed", writes: { at: "Majority" } }], failoverAfter: "60s" });
  const { leader } = (await store.call("GET", "eu", "/v1/status")).majority;
  const follower = names.find((name) => name !== leader);
  const [near, far] = [await store.client(leader), await store.client(follower)];
  await near("rpush jobs a b");
  await store.link(leader, follower, "pause");
  far("blpop jobs 0");
  await until("the pop has committed", async () => (await near("llen jobs")) === 1);
  far.socket.destroy();
  await store.link(leader, follower, "resume");
  await until("the job is back", async () => String(await near("lrange jobs 0 -1")) === "a,b");
});

test("a pop is final if other regions can remove its element unnoticed", async (t) => {
  const collections = AT_HOME.map((one) => ({ ...one, writes: { ...one.writes, whenAway: "WriteHere" } }));
  const { store, eu, us } = await regions(t, { collections, failoverAfter: "60s" });
  await eu("rpush jobs a");
  await store.link("eu", "us", "pause");
  const reply = us("blpop jobs 0");
  await until("the pop has committed", async () => (await eu("llen jobs")) === 0);
  await once(us.socket.end(), "finish");
  await store.link("eu", "us", "resume");
  assert.deepEqual(await reply, ["jobs", "a"]);
});

test("FLUSHDB cancels the lost pops of every home region", async (t) => {
  const homes = ["eu", "us"];
  const writes = { at: "Home", home: { by: "Key", regions: homes } };
  const { store, eu, us } = await regions(t, { names: [...homes, "ap"], collections: [{ name: "cache", type: "Mixed", writes }], failoverAfter: "60s" });
  const lists = async () => String([await eu("lrange eu 0 -1"), await us("lrange us 0 -1")].flat());
  // A key with the name of a region has its home there.
  const losePops = async (/** @type {string} */ job) => {
    for (const home of homes) await eu("rpush", home, job);
    const workers = [await store.client("ap"), await store.client("ap")];
    homes.forEach((home, at) => workers[at]("blpop", home, 0));
    await until("the pops have committed", async () => (await lists()) === "");
    for (const worker of workers) worker.socket.destroy();
  };
  await store.settle();
  for (const home of homes) await store.link(home, "ap", "pause");
  await losePops("flushed");
  await until("eu finds no keys", async () => (await eu("dbsize")) === 0);
  assert.equal(await eu("flushdb"), "+OK");
  await losePops("kept");
  for (const home of homes) await store.link(home, "ap", "resume");
  await until("the later jobs are back", async () => /kept.*kept/.test(await lists()));
  await store.settle();
  assert.equal(await lists(), "kept,kept");
});

test("a new leader requeues a pop of the old leader", async (t) => {
  const home = ["eu", "eu-1", "eu-2"];
  const { store, network, eu, us } = await regions(t, { names: [...home, "us"] });
  await us("rpush jobs a b");
  network.drops = true;
  const reply = us("lpop jobs");
  await until("the pop has committed", async () => (await eu("llen jobs")) === 1);
  const leader = (await store.call("GET", "eu", "/v1/nodes")).nodes.find(({ role }) => role === "Leader").name;
  await store.kill(leader);
  for (const socket of network.sockets) socket.destroy();
  network.drops = false;
  assert.equal(await reply, CLOSED);
  const survivor = await store.client(home.find((node) => node !== leader));
  await until("the job is back", async () => String(await survivor("lrange jobs 0 -1")) === "a,b");
});

test("a lock is granted only when other connections can read it", async (t) => {
  const { store, eu, us } = await regions(t, { failoverAfter: "60s" });
  const [reader, writer] = [await store.client("us"), await store.client("us")];
  await store.link("eu", "us", "pause");
  const seen = us("set lock mine nx").then(() => reader("get lock"));
  await until("the home region has the lock", async () => (await eu("exists lock")) === 1);
  // A later plain write stops waiting for replication.
  assert.equal(await writer("set plain 1"), "+OK");
  await store.link("eu", "us", "resume");
  assert.equal(await seen, "mine");
});

test("only the connection that has seen newer data waits for a lagging region", async (t) => {
  const { store, eu, us } = await regions(t, { failoverAfter: "60s" });
  await store.link("eu", "us", "pause");
  await eu("hset order state paid");
  assert.equal(await us("hsetnx order state new"), 0);
  const read = us("hget order state");
  assert.equal(await (await store.client("us"))("hget order state"), null);
  await store.link("eu", "us", "resume");
  assert.equal(await read, "paid");
});

test("a connection closes if its writes stay in a failed home region", async (t) => {
  const { store, us } = await regions(t, { failoverAfter: "60s" });
  await store.link("eu", "us", "pause");
  assert.equal(await us("set order paid"), "+OK");
  await store.kill("eu");
  assert.match(await us("get order"), /^-TRYAGAIN/);
  assert.match(await us("get order"), /^-TRYAGAIN|closed/);
  assert.equal(await us("ping"), CLOSED);
  assert.equal(await (await store.client("us"))("get other"), null);
});

test("during a partition, WAIT counts no region, and a pop gets the configured error", async (t) => {
  const { store, eu, us } = await regions(t, { failoverAfter: "2s" });
  assert.deepEqual(await eu.pipeline(["set a 1", "wait 1 0"]), ["+OK", 1]);
  await store.kill("us");
  await until("us does not count, although it has the write", async () => (await eu("wait 1 1")) === 0);
  assert.equal(await (await store.client("eu"))("wait 1 1"), 0);
  assert.equal(await us.next(), CLOSED);
  await store.kill("eu");
  t.after(() => delete process.env.ATOLL_REDIS_RETRY_ERROR);
  for (const [setting, code] of [["", "TRYAGAIN"], ["LOADING", "LOADING"]]) {
    process.env.ATOLL_REDIS_RETRY_ERROR = setting;
    store.start("us");
    await until("the home region is reported", async () => (await (await store.client("us"))("brpop jobs 1")).startsWith(`-${code} home region eu`));
    await store.kill("us");
  }
});

test("advice names only the lists from which several regions pop", async (t) => {
  const { store, eu, us } = await regions(t, { collections: [{ name: "cache", type: "Mixed" }] });
  await eu.pipeline(["rpush jobs a b c", "rpush local a b", "rpush recent a b"]);
  await eu("lpop local");
  for (const redis of [eu, us]) {
    await store.settle();
    await redis.pipeline(["lpop jobs", "multi", "lpush recent x", "ltrim recent 0 1", "exec"]);
  }
  await store.settle();
  assert.match(await store.atoll("eu", "advise"), /up to 2\. Several regions pop from "jobs", so/);
});

test("CLIENT INFO has the client's address, which RQ shows for each worker", async (t) => {
  const store = await nodes();
  t.after(() => store.stop());
  const redis = await store.client();
  assert.equal(/ addr=(\S+) /.exec(await redis("client info"))?.[1], `127.0.0.1:${redis.socket.localPort}`);
});
