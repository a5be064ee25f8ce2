// The stores that the training runs on. Each comes with one endpoint for each node.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";

import { bearer, may } from "../../tests/features/access/people.mjs";
import { REGIONS, processes, takePort, until } from "../../tests/support/store.mjs";

/** @typedef {(method: string, path: string, body?: unknown, headers?: object) => Promise<{ headers: object, body: string }>} Call */
/** @typedef {{ call: Call, server: string, redisPort: number, token?: string }} Endpoint */
/** @typedef {{ store: Awaited<ReturnType<typeof processes>>, endpoints: Endpoint[] }} Running */

const STORE = { name: "training", id: "00000000000000ab" };
const TYPES = { pages: "Register", articles: "Document", votes: "Counter", carts: "Set", profiles: "Map", cache: "Mixed", notes: "Revisions", pads: "Text" };
const COLLECTIONS = [...Object.entries(TYPES).map(([name, type]) => ({ name, type })), { name: "orders", type: "Document", fields: [{ path: "/customer" }] }];
// Small enough that a short run flushes, compacts, reads table files and truncates the log.
const MEMORY = { cacheBytes: 8 << 20, bufferBytes: 16 << 20 };
const RETENTION = { changes: "10s" };

/** Three regions of one node. @returns {Promise<Running>} */
export async function plainStore() {
  const running = await start(REGIONS, () => ({}));
  for (const { call } of running.endpoints) await call("PATCH", "/v1/admin/settings", RETENTION);
  return running;
}

/** Regions of three nodes and of one, with mutual TLS, authentication and backups. @returns {Promise<Running>} */
export async function secureStore() {
  const regions = { eu: ["eu", "eu-1", "eu-2"], us: ["us"] };
  const nodes = Object.values(regions).flat();
  const regionOf = (node) => node.split("-")[0];
  const directory = mkdtempSync(join(tmpdir(), "atoll-training-"));
  process.on("exit", () => rmSync(directory, { recursive: true, force: true }));
  const file = (name) => join(directory, name);
  const holders = ["-/admin", ...nodes.map((node) => `${regionOf(node)}/${node}`)];
  execFileSync(fileURLToPath(new URL("../certificates.sh", import.meta.url)), [STORE.id, ...holders], { cwd: directory, stdio: "pipe" });

  const listeners = await addresses(nodes);
  const member = (name) => ({ name, address: `https://${listeners[name]}` });
  const { store, endpoints } = await start(nodes, (node) => ({
    node: { ...member(node), listen: listeners[node] },
    nodes: regions[regionOf(node)].map(member),
    peers: Object.keys(regions).filter((region) => region !== regionOf(node))
      .map((region) => ({ region, endpoints: regions[region].map((name) => member(name).address) })),
    tls: { certificate: file(`${node}.crt`), key: file(`${node}.key`), ca: file("ca.crt"), plainClients: true },
  }));

  const [ca, cert, key] = ["ca.crt", "admin.crt", "admin.key"].map((name) => readFileSync(file(name)));
  const admin = (node) => caller(member(node).address, { ca, cert, key });
  const archive = join(store.directory, "archive");
  mkdirSync(archive);
  for (const region of store.regions) await admin(region)("PATCH", "/v1/admin/settings", { ...RETENTION, backup: { to: `file://${archive}`, region: "us" } });
  await admin("eu")("PUT", "/v1/access/users/shop", { administration: "Grant", permissions: [may("Read Write", "*")] });
  const { token } = JSON.parse((await admin("eu")("POST", "/v1/access/users/shop/tokens", {})).body);
  await admin("eu")("PUT", "/v1/access", { closed: true }, { "atoll-write-concern": "all" });
  store.token = token;
  // Half of the nodes get HTTPS requests with a certificate, and the others get plain requests with the token.
  for (const [at, endpoint] of endpoints.entries()) {
    Object.assign(endpoint, { token, call: at % 2 ? admin(nodes[at]) : caller(endpoint.server, { headers: bearer(token) }) });
  }
  return { store, endpoints };
}

/** @param {string[]} nodes @param {(node: string) => object} configOf @returns {Promise<Running>} */
async function start(nodes, configOf) {
  const redis = await addresses(nodes);
  const ofNode = (node) => ({ redis: { listen: redis[node], databases: ["cache"] }, ...configOf(node) });
  const store = await processes({ nodes, store: STORE, collections: COLLECTIONS, memory: MEMORY, ofNode });
  for (const node of nodes) await until(`${node} reaches its feature level`, async () => !(await store.call("GET", node, "/v1/status")).level.next);
  const endpointOf = (node) => ({ call: caller(store.servers[node]), server: store.servers[node], redisPort: Number(redis[node].split(":")[1]) });
  return { store, endpoints: nodes.map(endpointOf) };
}

/** @param {string[]} nodes @returns {Promise<Record<string, string>>} */
async function addresses(nodes) {
  return Object.fromEntries(await Promise.all(nodes.map(async (node) => [node, `127.0.0.1:${await takePort()}`])));
}

/** Unlike `fetch`, this can present a certificate. @param {string} server @param {https.RequestOptions} options @returns {Call} */
function caller(server, options = {}) {
  const { Agent, request } = server.startsWith("https:") ? https : http;
  const agent = new Agent({ keepAlive: true, timeout: 2000 });
  return async (method, path, json, more) => {
    const headers = { "content-type": "application/json", ...options.headers, ...more };
    const [response] = await once(request(server + path, { ...options, agent, method, headers }).end(JSON.stringify(json)), "response");
    const body = await text(response);
    assert(response.statusCode < 300, `${method} ${path}: ${response.statusCode} ${body}`);
    return { headers: response.headers, body };
  };
}
