// Stores that speak Redis' protocol, and Redis itself.
import { fileURLToPath } from "node:url";

import { dev, processes, takePort, until } from "../../support/store.mjs";
import { client } from "./wire.mjs";

export const program = (name) => fileURLToPath(new URL(`node_modules/.bin/${name}`, import.meta.url));

async function serving(store, ports) {
  Object.assign(store, { ports, client: (node = "eu") => client(ports[node]) });
  for (const node of Object.keys(ports)) {
    const redis = await store.client(node);
    await until(`${node} takes commands`, async () => /^(0|-NOAUTH)/.test(await redis("del none")));
    redis.socket.destroy();
  }
  return store;
}

export async function devStore(...words) {
  const store = await dev(...words);
  const printed = [...store.printed("dev").matchAll(/redis:\/\/[\d.]+:(\d+)/g)];
  return serving(store, Object.fromEntries(store.regions.map((region, at) => [region, Number(printed[at][1])])));
}

export async function nodes(names = ["eu"], settings = {}) {
  const ports = {};
  for (const node of names) ports[node] = await takePort();
  const ofNode = (node) => ({ redis: { listen: `127.0.0.1:${ports[node]}`, databases: ["cache"] } });
  return serving(await processes({ nodes: names, collections: [{ name: "cache", type: "Mixed" }], ofNode, ...settings }), ports);
}

/** A real Redis, which ends with the store. Its node is called `redis`. */
export async function besideRedis(store, ...flags) {
  store.ports.redis = await takePort();
  store.run("redis", ["--bind", "127.0.0.1", "--port", store.ports.redis, "--dir", store.directory, "--save", "", "--locale-collate", "C", ...flags], program("redis-server"));
  return until("Redis listens", () => store.client("redis"));
}

/**
 * Runs a script that may reach its CPU time limit. A busy machine ends such a script early, with a retryable error.
 * @param {(...words: unknown[]) => Promise<string>} redis @param {string} script @returns {Promise<string>}
 */
export function longScript(redis, script) {
  return until("the script gets its CPU time", async () => {
    const reply = await redis("eval", script, 0);
    return !String(reply).startsWith("-TRYAGAIN no worker") && reply;
  }, 300);
}
