// What a majority and a minimum cost, beside Galera where it is installed: make bench PART=majority
import { Agent, request } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

import { REGIONS, cpuSeconds } from "../../support/store.mjs";
import { delayed } from "./delay.mjs";
import { galera, isInstalled } from "./galera.mjs";
import { COLLECTIONS, MAJORITY, key, majority, started } from "./regions.mjs";

const SECONDS = Number(process.env.SECONDS ?? 5);
const ROUND_TRIP_MS = 80;
const CONNECTIONS = 32;
const VALUE = "v".repeat(98);
const SLICES = 10;

let keys = 0;

/** Keeps each of the `writers` busy. One answers whether its write was taken. */
async function load(processes, writers, seconds = SECONDS) {
  const [cpu, end, latencies] = [cpuSeconds(processes), performance.now() + 1000 * seconds, []];
  let refused = 0;
  await Promise.all(writers.map(async (write) => {
    for (let began = performance.now(); began < end; began = performance.now()) {
      if (await write()) latencies.push(performance.now() - began);
      else refused++;
    }
  }));
  await sleep(200);
  const [taken, median] = [latencies.length, latencies.sort((a, b) => a - b)[latencies.length >> 1]];
  return { taken, refused, median, cpu: cpuSeconds(processes) - cpu };
}

/** The figures that both systems have. `put(copy)` and `increment(copy)` make a writer; copy 0 leads. */
async function measure(way, processes, put, increment) {
  const spread = (writer) => Promise.all(Array.from({ length: CONNECTIONS }, (_, n) => writer(n % 3)));
  await load(processes, await spread(put), 1);
  const many = await load(processes, await spread(put));
  way.ms = ROUND_TRIP_MS / 2;
  const [near, far] = [await load(processes, [await put(0)]), await load(processes, [await put(1)])];
  const hot = await load(processes, await spread(increment));
  await sleep(1000);
  way.ms = 0;
  return {
    "writes a core-second, 32 connections": many.taken / many.cpu,
    "round trips of a write at the leader": near.median / ROUND_TRIP_MS,
    "round trips of a write elsewhere": far.median / ROUND_TRIP_MS,
    "increments of one key a second": hot.taken / SECONDS,
    "… refused": hot.refused,
  };
}

async function ofAtoll() {
  const [way, agent] = [{ ms: 0 }, new Agent({ keepAlive: true })];
  const through = async (server) => `http://127.0.0.1:${await delayed(way, { host: "127.0.0.1", port: new URL(server).port })}`;
  const store = await started(undefined, { through, failoverAfter: "10s", collections: [...COLLECTIONS, { name: "pages", type: "Register", ...MAJORITY }] });
  const [{ leader }, processes] = [await majority(store, "eu"), Object.values(store.processes)];
  const regions = [leader, ...REGIONS.filter((region) => region !== leader)];
  const send = (copy, method, path, body) => new Promise((resolve, reject) => {
    const options = { method, agent, headers: { "content-type": "application/json" } };
    request(store.servers[regions[copy]] + path, options, (answer) => answer.resume().on("end", () => resolve(answer.statusCode === 200))).on("error", reject).end(body);
  });
  const operation = (collection, body) => (copy) => () => send(copy, "POST", `${key(collection, "hot")}/ops`, body);
  const figures = await measure(way, processes, (copy) => () => send(copy, "PUT", key("pages", keys++), `"${VALUE}"`), operation("hits", '{"increment":1}'));

  await operation("tickets", '{"increment":1000000000}')(0)();
  await store.settle();
  const sums = { plain: { taken: 0, cpu: 0 }, tickets: { taken: 0, cpu: 0 } };
  for (let slice = 0; slice < SLICES; slice++) {
    for (const [collection, sum] of Object.entries(sums)) {
      const { taken, cpu } = await load(processes, Array.from({ length: CONNECTIONS }, (_, n) => operation(collection, '{"decrement":1}')(n % 3)), SECONDS / SLICES);
      Object.assign(sum, { taken: sum.taken + taken, cpu: sum.cpu + cpu });
    }
  }
  store.stop();
  return { ...figures, "decrements a core-second with rights, relative to plain ones": sums.tickets.taken / sums.tickets.cpu / (sums.plain.taken / sums.plain.cpu) };
}

async function ofGalera() {
  const way = { ms: 0 };
  const { processes, connect, stop } = await galera(way);
  const writer = (statement, values) => async (copy) => {
    const client = (await connect(copy)).on("error", () => {});
    return () => client.execute(statement, values()).then(() => true, (error) => (error.code === "ER_LOCK_DEADLOCK" ? false : Promise.reject(error)));
  };
  const put = writer("INSERT INTO bench.pages VALUES (?, ?)", () => [String(keys++), VALUE]);
  return measure(way, processes, put, writer("UPDATE bench.hits SET n = n + 1 WHERE k = 0", () => [])).finally(stop);
}

const [atoll, peer] = [await ofAtoll(), isInstalled ? await ofGalera() : {}];
if (!isInstalled) console.log("Galera is left out. It needs: apt-get install mariadb-server galera-4");
const shown = (figure) => (figure === undefined ? "" : Number(figure.toPrecision(3)));
console.table(Object.fromEntries(Object.entries(atoll).map(([name, figure]) => [name, { Atoll: shown(figure), Galera: shown(peer[name]) }])));
process.exit(0);
