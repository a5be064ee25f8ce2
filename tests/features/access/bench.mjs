// What signing in costs, with 10,000 users, and what open consoles cost. Linux only.
import { readFileSync } from "node:fs";
import { Agent, request } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { Worker, isMainThread, workerData } from "node:worker_threads";

import { cpuSeconds, processes } from "../../support/store.mjs";
import { COLLECTIONS, OWN, admit, basic, bearer, may, signer } from "./people.mjs";

const [USERS, ROUNDS, WRITES, CONNECTIONS] = [10_000, 7, 8000, 32];
const agent = new Agent({ keepAlive: true });
const median = (all) => all.toSorted((a, b) => a - b)[all.length >> 1];
const send = (method, url, headers, body) =>
  new Promise((resolve, reject) => {
    request(url, { method, agent, headers: { "content-type": "application/json", ...headers } }, (answer) => answer.resume().on("end", () => resolve(answer.statusCode))).on("error", reject).end(body);
  });
const spread = (count, deed) => Promise.all(Array.from({ length: CONNECTIONS }, async (_, first) => {
  for (let n = first; n < count; n += CONNECTIONS) await deed(n);
}));

async function write(store, headers, n) {
  const status = await send("PUT", `${store.servers.eu}/v1/collections/pages/keys/ann%2F${n % 1000}`, headers, `"${"x".repeat(98)}"`);
  if (status !== 200) throw new Error(`a write got ${status}`);
}

/** Of all threads of the node that is asked, in nanoseconds. */
const busy = (store) => 1e9 * cpuSeconds([store.processes.eu]);

async function cost(store, headers) {
  const before = busy(store);
  await spread(WRITES, (n) => write(store, headers, n));
  return busy(store) - before;
}

async function tail(store, headers) {
  const times = [];
  for (const end = performance.now() + 2000; performance.now() < end; ) {
    const began = performance.now();
    await write(store, headers, times.length);
    times.push(performance.now() - began);
  }
  return times.toSorted((a, b) => a - b)[Math.floor(0.99 * times.length)];
}

/** The sender takes from the same cores, so it runs in both turns; in the calm one, with a token. */
async function beside(store, headers, guesses) {
  const sender = new Worker(new URL(import.meta.url), { workerData: { server: store.servers.eu, headers: !guesses && headers } });
  await sleep(1000);
  const p99 = await tail(store, headers);
  await sender.terminate();
  return p99;
}

async function measure() {
  const [open, closed] = [await processes({ nodes: ["eu"], collections: COLLECTIONS }), await processes({ nodes: ["eu"], collections: COLLECTIONS })];
  const memory = () => Number(readFileSync(`/proc/${closed.processes.eu.pid}/status`, "utf8").match(/RssAnon:\s+(\d+)/)[1]) / 1000;
  const restart = async () => (closed.processes.eu.kill(), await sleep(3000), closed.start("eu"), await closed.ready(), await sleep(2000), memory());
  closed.token = await admit(closed, "root", { administration: "Grant", permissions: [may("Read", "*")] });
  await closed.call("PUT", "eu", "/v1/access", { closed: true });
  const empty = await restart();
  await spread(USERS, (n) => admit(closed, `user-${n}`, { permissions: OWN }));
  console.log(`${USERS} users with a token each: ${((await restart()) - empty).toFixed(1)} MB more after a restart`);

  const { jwt, issuer } = signer();
  await closed.call("PUT", "eu", "/v1/access/issuers/company", issuer);
  const ways = { token: bearer(await admit(closed, "ann", { permissions: OWN, identities: [{ issuer: "company" }] })), password: basic("ann", "long enough"), JWT: bearer(jwt()) };
  await closed.call("PUT", "eu", "/v1/access/users/ann/password", { password: "long enough" });
  for (const [way, headers] of Object.entries(ways)) {
    const ratios = [];
    for (let round = 0; round < ROUNDS; round++) ratios.push((await cost(open, {})) / (await cost(closed, headers)));
    console.log(`writes a core-second with a ${way}, against an open store: ${median(ratios).toFixed(2)}`);
  }

  const ratios = [];
  for (let round = 0; round < 5; round++) {
    const calm = await beside(closed, ways.token, false);
    ratios.push((await beside(closed, ways.token, true)) / calm);
  }
  console.log(`p99 of others under 200 wrong passwords a second: ${median(ratios).toFixed(2)} times`);
  [open, closed].forEach((store) => store.stop());

  // An open page asks once in two seconds.
  const watched = await processes({ collections: COLLECTIONS });
  const during = async (consoles) => {
    const before = busy(watched);
    for (let n = 0; n < 100; n++) await Promise.all([sleep(200), consoles && send("GET", `${watched.servers.eu}/v1/overview`)]);
    return busy(watched) - before;
  };
  console.log(`ten consoles on a store of three regions: ${((100 * ((await during(true)) - (await during(false)))) / 20e9).toFixed(2)} % of a core`);
  watched.stop();
}

if (isMainThread) {
  await measure();
  agent.destroy();
} else {
  for (let n = 0; n < 2000; n++, await sleep(4.5)) send("GET", `${workerData.server}/v1/access/me`, workerData.headers || basic(`user-${Math.floor(USERS * Math.random())}`, `guess ${n}`)).catch(() => {});
}
