// Local reads through a web server in a partitioned region, with and without waiting Majority writes: make bench PART=sdk
import assert from "node:assert/strict";
import { Agent, request } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

import { cut, key, started } from "../../features/majority/regions.mjs";
import { takePort, until } from "../../support/store.mjs";
import { PYTHON, here } from "../languages.mjs";

/** For each phase. The default covers a write from its arrival to its timeout. */
const SECONDS = Number(process.env.SECONDS ?? 30);
const WRITES = 200;
/** All writes arrive at once. Sending them occupies the server like any burst of requests, so this time is reported separately. */
const ARRIVAL_SECONDS = 2;
const READ_INTERVAL_MS = 20;
const SERVERS = { python: [PYTHON, here("bench/server.py")], typescript: [process.execPath, here("bench/server.mjs")] };
/** Readers keep their own connections. Otherwise the writes take them, and reads wait in the web server's accept queue. */
const agents = { GET: new Agent({ keepAlive: true, scheduling: "fifo" }), PUT: new Agent({ keepAlive: true }) };
const READ_CONNECTIONS = 16;

/** @type {(method: string, url: string) => Promise<string>} */
const send = (method, url) => new Promise((resolve, reject) => request(url, { method, agent: agents[method] }, resolve).on("error", reject).end()).then(text);

/**
 * Starts reads at a fixed rate, so that a stall counts for every read that it delays. Returns milliseconds.
 * @type {(server: string, seconds: number) => Promise<Record<string, number>>}
 */
async function measureReads(server, seconds) {
  const latencies = await Promise.all(Array.from({ length: (1000 * seconds) / READ_INTERVAL_MS }, async (_, n) => {
    await sleep(n * READ_INTERVAL_MS);
    const start = performance.now();
    assert.equal(await send("GET", `${server}/visits`), "ok");
    return performance.now() - start;
  }));
  latencies.sort((a, b) => a - b);
  return Object.fromEntries([50, 90, 99].map((percent) => [`p${percent}`, latencies[Math.floor((latencies.length * percent) / 100)]]));
}

for (const [name, [program, script]] of Object.entries(SERVERS)) {
  const [store, port] = [await started(), await takePort()];
  const server = `http://127.0.0.1:${port}`;
  await store.call("POST", "ap", `${key("plain", "visits")}/ops`, { increment: 1 });
  store.run(name, [script, port, store.servers.ap], program);
  await until("the web server can write", async () => (await send("PUT", `${server}/first`)) === "ok");
  await cut(store, "ap", "pause");
  await Promise.all(Array.from({ length: READ_CONNECTIONS }, () => send("GET", `${server}/visits`)));
  await measureReads(server, SECONDS / 3);
  const idle = await measureReads(server, SECONDS);

  // A write that times out is sent again. The loops end when the server stops.
  const outcomes = [];
  const writers = Promise.allSettled(Array.from({ length: WRITES }, async (_, n) => {
    for (let round = 0; round < SECONDS; round++) outcomes.push(await send("PUT", `${server}/${n}`));
  }));
  const arriving = await measureReads(server, ARRIVAL_SECONDS);
  const loaded = await measureReads(server, SECONDS - ARRIVAL_SECONDS);
  assert.ok(Object.values(agents.PUT.sockets).flat().length >= WRITES, "the writes are no longer waiting");
  store.stop();
  await writers;
  assert.deepEqual(outcomes.filter((reason) => !["HomeAway", "OutcomeUnknown"].includes(reason)), []);
  console.log(`${name} p99 while the writes arrive: ${arriving.p99.toFixed(2)} ms`);
  for (const [rank, ms] of Object.entries(loaded)) {
    console.log(`${name} ${rank}: ${idle[rank].toFixed(2)} ms idle, ${ms.toFixed(2)} ms with ${WRITES} waiting writes, ratio ${(ms / idle[rank]).toFixed(2)}`);
  }
}
