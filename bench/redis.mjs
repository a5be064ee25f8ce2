// Commands per core-second of one node, relative to Redis with `appendfsync always`. Linux only.
//   node bench/redis.mjs NAME=BINARY... [--runs 5] [--keys 100000]
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { parseArgs, promisify } from "node:util";

import { besideRedis, nodes, program } from "../tests/compat/redis/servers.mjs";
import { cpuSeconds } from "../tests/support/store.mjs";

const VALUE_BYTES = 100;
const FILL_BATCH = 500;
// The flags of redis-benchmark, the requests for each key, and the goal.
const LOADS = {
  SET: ["-t set", 0.5, 0.5],
  GET: ["-t get", 1, 0.8],
  "GET in pipelines of 16": ["-t get -P 16", 5, 0.4],
  INCR: ["-t incr", 0.5, 0.5],
  HSET: ["-t hset", 0.5, 0.5],
  ZADD: ["-t zadd", 0.5, 0.5],
  LPUSH: ["-t lpush", 0.5, 0.5],
};

const { values, positionals } = parseArgs({ allowPositionals: true, options: { runs: { type: "string" }, keys: { type: "string" } } });
const [runs, keys] = [Number(values.runs ?? 5), Number(values.keys ?? 100_000)];
assert(Number.isInteger(runs) && runs > 0 && keys > 0 && keys % FILL_BATCH === 0, `--runs must be a positive integer, and --keys a multiple of ${FILL_BATCH}`);
assert(positionals.length > 0 && positionals.every((word) => word.includes("=")), "name the binaries as NAME=BINARY");
// Exiting kills the servers.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));

const builds = [];
for (const word of positionals) {
  const [name, binary] = word.split(/=(.*)/);
  builds.push({ name, node: "eu", store: await nodes(["eu"], { programs: { eu: binary } }) });
}
const redis = { name: "redis", node: "redis", store: builds[0].store };
(await besideRedis(redis.store, "--appendonly", "yes", "--appendfsync", "always")).socket.destroy();
const systems = [...builds, redis];
for (const system of systems) await fill(system);

const ratios = [];
printHeader("figure");
for (const [load, [flags, requestsPerKey, goal]] of Object.entries(LOADS)) {
  const title = `${load} per core-second`;
  const rates = new Map(systems.map((system) => [system, []]));
  for (let run = 0; run < runs; run++) {
    for (const system of systems) rates.get(system).push(await perCoreSecond(system, flags, requestsPerKey * keys));
  }
  for (const system of systems) console.log(row(title, system.name, rates.get(system)));
  const ratio = (above, below, least) => row(title, `${above.name} / ${below.name}`, rates.get(above).map((rate, run) => rate / rates.get(below)[run]), least);
  ratios.push(...builds.map((build) => ratio(build, redis, goal)), ...builds.slice(1).map((other) => ratio(builds[0], other)));
}
printHeader("ratio");
console.log(ratios.join("\n"));

/** @typedef {{ name: string, node: string, store: Awaited<ReturnType<typeof nodes>> }} System */

/** Writes every key that redis-benchmark draws, so that no GET misses. @param {System} system */
async function fill({ store, node }) {
  const send = await store.client(node);
  for (let from = 0; from < keys; from += FILL_BATCH) {
    const pairs = Array.from({ length: FILL_BATCH }, (_, n) => [`key:${String(from + n).padStart(12, "0")}`, "x".repeat(VALUE_BYTES)]);
    assert.equal(await send("mset", ...pairs.flat()), "+OK");
  }
  send.socket.destroy();
}

/** redis-benchmark fails on an error reply. @param {System} system @param {string} flags @param {number} requests @returns {Promise<number>} */
async function perCoreSecond({ store, node }, flags, requests) {
  const before = cpuSeconds([store.processes[node]]);
  const words = `-h 127.0.0.1 -p ${store.ports[node]} --csv -c 50 -d ${VALUE_BYTES} -r ${keys} -n ${requests} ${flags}`.split(" ");
  await promisify(execFile)(program("redis-benchmark"), words, { timeout: 600_000 });
  return requests / (cpuSeconds([store.processes[node]]) - before);
}

/** @param {string} title */
function printHeader(title) {
  console.log(`\n| ${title} | of | minimum | median | maximum | goal |\n|---|---|---|---|---|---|`);
}

/** In the format of src/report.rs. @param {string} title @param {string} of @param {number[]} turns @param {number} [goal] @returns {string} */
function row(title, of, turns, goal) {
  const sorted = [...turns].sort((a, b) => a - b);
  const median = (sorted[(runs - 1) >> 1] + sorted[runs >> 1]) / 2;
  const verdict = goal ? `≥ ${goal} ${median >= goal ? "met" : "missed"}` : "";
  return `| ${[title, of, ...[sorted[0], median, sorted.at(-1)].map((value) => Number(value.toPrecision(3))), verdict].join(" | ")} |`;
}
