// Beside Redis with `appendfsync always` on the same disk, by turns: make bench PART=redis
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { promisify } from "node:util";

import { REGIONS } from "../../support/store.mjs";
import { besideRedis, nodes, program } from "./servers.mjs";

const [RUNS, REQUESTS, IDLE] = [5, 40_000, 900];
const median = (all) => all.sort((a, b) => a - b)[all.length >> 1];
const table = {};

async function perSecond(port, flags) {
  const { stdout } = await promisify(execFile)(program("redis-benchmark"), ["-p", port, "--csv", ...flags.split(" ")]);
  return Number(stdout.split("\n")[1].split('"')[3]);
}

async function compare(name, ours, theirs) {
  const runs = [];
  while (runs.length < RUNS) runs.push({ ours: await ours(), theirs: await theirs() });
  const of = (figure) => Number(median(runs.map(figure)).toPrecision(3));
  table[name] = { "a second": of((run) => run.ours), beside: of((run) => run.theirs), ratio: of((run) => run.ours / run.theirs) };
}

const one = await nodes();
const resident = () => Number(readFileSync(`/proc/${one.processes.eu.pid}/status`, "utf8").match(/RssAnon:\s+(\d+)/)[1]);
const before = resident();
for (let n = 0; n < IDLE; n++) await (await one.client())("get a");
console.log(`an idle connection: ${((resident() - before) / IDLE).toFixed(1)} kB`);

await besideRedis(one, "--appendonly", "yes", "--appendfsync", "always");
for (const flags of ["-t set -c 50", "-t incr -c 50", "-t get -P 16", "-t set -c 50 -r 100000", "-t get -P 16 -r 100000"]) {
  const requests = flags.includes("-P") ? 10 * REQUESTS : REQUESTS;
  await compare(`${flags}, beside Redis`, ...[one.ports.eu, one.ports.redis].map((port) => () => perSecond(port, `-n ${requests} ${flags}`)));
}

const COUNTERS = ["eval return(redis.call('incr',KEYS[1])) 1 hot", "incr hot"];
await compare("a script on one key, beside INCR", ...COUNTERS.map((command) => () => perSecond(one.ports.eu, `-n ${REQUESTS} -c 50 ${command}`)));

const redis = await one.client();
for (const size of [1000, 1_000_000]) {
  for (let from = 0; from < size; from += 1000) await redis("zadd", size, ...Array.from({ length: 1000 }, (_, n) => [((from + n) * 7919) % size, from + n]).flat());
}
await compare("the ten best of 1,000,000, beside 1,000", ...[1_000_000, 1000].map((size) => () => perSecond(one.ports.eu, `-n 5000 -c 1 zrevrange ${size} 0 9 withscores`)));
one.stop();

const three = await nodes(REGIONS);
const everywhere = (command) => async () => {
  const began = performance.now();
  await Promise.all(REGIONS.map((region) => perSecond(three.ports[region], `-n ${REQUESTS / 4} -c 16 -r 1000000 ${command}`)));
  await three.settle();
  return (750 * REQUESTS) / (performance.now() - began);
};
await compare("one counter from three regions, beside different keys", everywhere("incr hot"), everywhere("incr key:__rand_int__"));
for (const region of REGIONS) assert.equal(Number(await (await three.client(region))("get hot")), (3 * RUNS * REQUESTS) / 4);
three.stop();
console.table(table);
