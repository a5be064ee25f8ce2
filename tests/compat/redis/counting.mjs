// An application for the story `redis_clients`: ioredis increments by TLS until its input ends, or for ten minutes, and then reads in a
// second region. Arguments: the CA's file, then NAME=HOST of each of the two Services.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

import Redis from "ioredis";

import { until } from "../../support/store.mjs";

const [ca, ...services] = process.argv.slice(2);
const told = { acknowledged: 0, reconnects: 0, longestMs: 0, failures: [] };
const [near, far] = services.map((service) => service.split("=")).map(([servername, host]) => new Redis({ host, tls: { ca: readFileSync(ca), servername } }).on("error", () => {}));
near.on("reconnecting", () => told.reconnects++);
// Worker processes start, and can be killed, in the restricted container.
await assert.rejects(near.eval("while true do end", 0), /two seconds/);
assert.equal(await near.eval("return 7", 0), 7);
console.log("counting");
process.stdin.resume();
while (!process.stdin.readableEnded && performance.now() < 600_000) {
  const began = performance.now();
  await near.incr("n").then(() => told.acknowledged++, (error) => told.failures.push(error.message));
  told.longestMs = Math.max(told.longestMs, Math.round(performance.now() - began));
  await sleep(10);
}
told.counted = Number(await near.get("n"));
await until("the other region has all", async () => Number(await far.get("n")) === told.counted);
console.log(JSON.stringify(told));
process.exit();
