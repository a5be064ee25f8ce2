// Worker processes end with their node, and scripts take turns with other writes.
import assert from "node:assert/strict";
import { copyFileSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { needs } from "../../support/needs.mjs";
import { cpuSeconds, until } from "../../support/store.mjs";
import { longScript, nodes } from "./servers.mjs";

const LINUX = needs("/proc/self/stat", { name: "/proc", advice: "run on Linux", optional: true });
const LONG_SEARCH = "local part = string.rep('z', 3e6) return string.find(part .. part, part .. '!', 1, true)";

/** @type {(pid: number) => number | undefined} The parent of a process that has not exited. */
const parentOf = (pid) => {
  try {
    const [state, parent] = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1].split(" ");
    return state === "Z" ? undefined : Number(parent);
  } catch {
    return undefined;
  }
};

/** @type {(node: { pid: number }) => number[]} */
const workersOf = (node) => readdirSync("/proc").map(Number).filter((pid) => parentOf(pid) === node.pid);

for (const signal of ["SIGTERM", "SIGKILL"]) {
  test(`a busy worker ends when its node gets ${signal}`, LINUX, async (t) => {
    const store = await nodes();
    t.after(() => store.stop());
    const node = store.processes.eu;
    const running = (await store.client())("eval", LONG_SEARCH, 0);
    const worker = await until("a worker is busy", () => workersOf(node).find((pid) => cpuSeconds([{ pid }]) > 0.2) ?? false);
    node.kill(signal);
    await until("both have exited", () => parentOf(worker) === undefined && parentOf(node.pid) === undefined);
    assert.match(await running, /^-|closed/);
  });
}

test("a node replaces a killed worker after its executable was overwritten", LINUX, async (t) => {
  const store = await nodes();
  t.after(() => store.stop());
  const copy = join(store.directory, "atoll");
  copyFileSync(`/proc/${store.processes.eu.pid}/exe`, copy);
  await store.kill("eu");
  store.start("eu", copy);
  await store.ready();
  rmSync(copy);
  writeFileSync(copy, "not a program");

  const redis = await store.client();
  // A worker that gets too little CPU time is killed as well, with a retryable error.
  assert.match(await longScript(redis, LONG_SEARCH), /two seconds|^-TRYAGAIN no worker/);
  assert.deepEqual(workersOf(store.processes.eu), []);
  assert.equal(await redis("eval", "return 7", 0), 7);
});

test("scripts on a contended key all succeed, on every node", async (t) => {
  const names = ["eu", "eu-1", "eu-2", "us"];
  const store = await nodes(names);
  t.after(() => store.stop());
  const script = "local n = (redis.call('hget', KEYS[1], 'n') or 0) + 1 redis.call('hset', KEYS[1], 'n', n) return n";
  const state = { isDone: false };
  const writers = names.map(async (name) => {
    const redis = await store.client(name);
    for (let left = 100_000; left > 0 && !state.isDone; left--) await redis("hincrby hot other 1");
  });
  const clients = await Promise.all(Array.from({ length: 12 }, (_, n) => store.client(names[n % 3])));
  const oversized = (await store.client())("eval", "redis.call('del', KEYS[1]) return string.rep('a', 1e8)", 1, "hot");
  const counts = await Promise.all(clients.map((redis) => redis.pipeline(Array(10).fill(["eval", script, 1, "hot"]))));
  state.isDone = true;
  await Promise.all(writers);
  assert.match(await oversized, /32 MiB/);
  assert.deepEqual(counts.flat().sort((a, b) => a - b), Array.from({ length: 120 }, (_, n) => n + 1));

  for (const redis of clients.slice(0, 3)) {
    const replies = await redis.pipeline(["multi", "hset t n 4", ["eval", script, 1, "t"], "evalsha none 0", "hget t n", "exec"]);
    assert.match(String(replies.at(-1)), /^[01],5,-NOSCRIPT.*,5$/);
    assert.equal((await redis("eval", "return string.rep('a', 5e6)", 0)).length, 5e6);
  }
});

for (const writes of [{ at: "Majority" }, { at: "Home", home: { by: "Key", regions: ["us"] } }]) {
  test(`scripts that build the name of a contended ${writes.at} key succeed in every region`, async (t) => {
    const names = ["eu", "us", "ap"];
    const store = await nodes(names, { collections: [{ name: "cache", type: "Mixed", writes }] });
    t.after(() => store.stop());
    const script = "local key = ARGV[1] .. ':id' local n = (redis.call('hget', key, 'n') or 0) + 1 redis.call('hset', key, 'n', n) return n";
    const state = { isDone: false };
    const writers = names.map(async (name) => {
      const redis = await store.client(name);
      for (let left = 100_000; left > 0 && !state.isDone; left--) await redis("hincrby queue:id other 1");
    });
    const counts = await Promise.all(Array.from({ length: 24 }, async (_, n) => {
      const redis = await store.client(names[n % 3]);
      if (n % 4 === 0) await redis("readonly");
      return [await redis("eval", script, 0, "queue"), await redis("eval", script, 1, `job:${n}`, "queue")];
    }));
    state.isDone = true;
    await Promise.all(writers);
    // Like any `Majority` write, a script closes its connection if consensus takes over five seconds.
    assert.deepEqual(counts.flat().filter((reply) => typeof reply !== "number"), []);
    assert.deepEqual(counts.flat().sort((a, b) => a - b), Array.from({ length: 48 }, (_, n) => n + 1));
  });
}

test("scripts succeed although a contended key decides which key they write", async (t) => {
  const store = await nodes();
  t.after(() => store.stop());
  const script = "return redis.call('incr', 'bucket:' .. redis.call('incr', 'turn') % 8)";
  const clients = await Promise.all(Array.from({ length: 32 }, () => store.client()));
  await Promise.all(clients.map(async (redis) => assert.match(String(await redis("eval", script, 0)), /^[1-4]$/)));
  assert.deepEqual(await clients[0]("mget turn bucket:0 bucket:7"), ["32", "4", "4"]);
});

test("pipelined scripts share entries, and fail separately", async (t) => {
  const store = await nodes();
  t.after(() => store.stop());
  const redis = await store.client();
  const entries = async () => (await store.call("GET", "eu", "/v1/status")).vector.eu;
  const increment = ["eval", "return redis.call('incr', KEYS[1])", 1, "n"];
  const before = await entries();
  assert.equal((await redis.pipeline(Array(100).fill(increment))).at(-1), 100);
  assert.ok((await entries()) - before < 20);

  const oversized = ["eval", "redis.call('del', KEYS[1]) return string.rep('a', 1e8)", 1, "n"];
  assert.match(String(await redis.pipeline([increment, "evalsha none 0", increment, "get n", increment, oversized, increment])), /^101,-NOSCRIPT.*,102,102,103,-ERR.*32 MiB.*,104$/);
  const values = Array(10).fill("v".repeat(900_000));
  assert.equal(await redis("eval", "return redis.call('rpush', KEYS[1], unpack(ARGV))", 1, "large", ...values), 10);
});
