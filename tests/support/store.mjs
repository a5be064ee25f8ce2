// Stores on loopback for tests: `atoll dev`, or a process for each region. ATOLL names the program.
import { execFile, spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, openSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

export const REGIONS = ["eu", "us", "ap"];
const PROGRAM = process.env.ATOLL ?? "atoll";
const PORTS = { first: 30_000, count: 2768 };
const LOG_TAIL_LINES = 15;

/** Asks until `check` neither throws nor answers `false`. */
export async function until(what, check, seconds = 60) {
  let last;
  for (const end = Date.now() + 1000 * seconds; Date.now() < end; await sleep(50)) {
    try {
      const answer = await check();
      if (answer !== false) return answer;
    } catch (error) {
      last = error;
    }
  }
  throw new Error(`not within ${seconds} s: ${what}`, { cause: last });
}

/** One request. A body that is no string or buffer is sent as JSON. */
export async function ask(method, url, body, headers = {}) {
  const isRaw = body === undefined || typeof body === "string" || body instanceof Uint8Array;
  const response = await fetch(url, {
    method,
    body: isRaw ? body : JSON.stringify(body),
    headers: { "content-type": "application/json", ...headers },
  });
  const bytes = Buffer.from(await response.arrayBuffer());
  const isJson = /^application\/(problem\+)?json/.test(response.headers.get("content-type")) && bytes.length > 0;
  return { status: response.status, headers: response.headers, bytes, get json() { return isJson ? JSON.parse(bytes) : undefined; } };
}

/** The JSON of a request that has to succeed. */
export async function call(method, url, body, headers) {
  const answer = await ask(method, url, body, headers);
  if (answer.status >= 300) throw new Error(`${method} ${url}: ${answer.status} ${answer.bytes}`);
  return answer.json;
}

/** A port that no other test takes while this process lives, also when its node is down: as in crates/testkit/src/ports.rs. */
export async function takePort() {
  for (let tries = 0; tries < PORTS.count; tries++) {
    const port = PORTS.first + Math.floor(Math.random() * PORTS.count);
    const held = createSocket("udp4").unref();
    try {
      await once(held.bind(port, "127.0.0.1"), "listening");
      const probe = createServer().listen(port, "127.0.0.1");
      await once(probe, "listening");
      await once(probe.close(), "close");
      return port;
    } catch {
      held.close();
    }
  }
  throw new Error("no port is free");
}

class Store {
  /** Region → the address of a node. */
  servers = {};
  processes = {};
  /** Of the store's own requests, once it is closed. */
  token;
  directory = mkdtempSync(join(tmpdir(), "atoll-clients-"));

  constructor() {
    process.on("exit", (code) => {
      this.stop();
      if (code === 0) rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 });
      else this.reportLogs();
    });
  }

  get regions() {
    return Object.keys(this.servers).filter((node) => !node.includes("-"));
  }

  call(method, region, path, body) {
    return call(method, this.servers[region] + path, body, this.token && { authorization: `Bearer ${this.token}` });
  }

  couch(region, database = "") {
    return `${this.servers[region]}/couch/notes/${database}`;
  }

  /** Runs the command line against a region, and answers with its output. */
  async atoll(region, ...words) {
    const options = { maxBuffer: 1 << 30, env: { ...process.env, ATOLL_TOKEN: this.token } };
    return (await promisify(execFile)(PROGRAM, [...words, "--server", this.servers[region]], options)).stdout;
  }

  /** `action` is pause or resume. */
  link(from, to, action) {
    return this.call("POST", to, `/v1/links/${from}:${to}/${action}`);
  }

  links(action) {
    return Promise.all(this.regions.flatMap((to) => this.regions.filter((from) => from !== to).map((from) => this.link(from, to, action))));
  }

  /** Waits until every region has what any had at the call. */
  async settle() {
    const vectors = () => Promise.all(this.regions.map(async (region) => (await this.call("GET", region, "/v1/status")).vector));
    // This read waits for the region's leader.
    await Promise.all(this.regions.map((region) => until(`${region} answers`, () => this.call("GET", region, "/v1/conflicts?limit=1"))));
    const due = (await vectors()).flatMap(Object.entries);
    await until("all regions have all entries", async () => (await vectors()).every((has) => due.every(([origin, seq]) => has[origin] >= seq)));
  }

  async ready() {
    for (const region of Object.keys(this.servers)) {
      // A process's first fetch may never end when it meets a node that is starting.
      await until(`${region} is ready`, () => Promise.race([call("GET", `${this.servers[region]}/readyz`), sleep(1000, false)])).catch((cause) => {
        const name = region in this.processes ? region : "dev";
        const { exitCode, signalCode } = this.processes[name];
        const printed = this.printed(name).slice(-2000);
        throw new Error(`${name} is not ready (exit: ${exitCode ?? signalCode}); it has printed: ${printed}`, { cause });
      });
    }
    await this.settle();
    return this;
  }

  run(name, words, program = PROGRAM) {
    const log = openSync(join(this.directory, `${name}.log`), "a");
    const env = { ...process.env, XDG_RUNTIME_DIR: this.directory, XDG_STATE_HOME: this.directory, NO_COLOR: "1" };
    this.processes[name] = spawn(program, words, { env, stdio: ["ignore", log, log] });
    this.processes[name].unref();
  }

  /** What a process has written so far. */
  printed(name) {
    return readFileSync(join(this.directory, `${name}.log`), "utf8");
  }

  /** Of a store of processes. */
  start(node, program) {
    this.run(node, ["node", "--config", join(this.directory, `${node}.yaml`)], program);
  }

  /** Kills one process and waits until it has exited. */
  async kill(name) {
    this.processes[name].ref();
    this.processes[name].kill("SIGKILL");
    await once(this.processes[name], "exit");
  }

  /** Kills the processes and deletes their data. The logs stay until the outcome of the test file is known. */
  stop() {
    for (const one of Object.values(this.processes)) one.kill("SIGKILL");
    for (const file of readdirSync(this.directory)) {
      if (!file.endsWith(".log")) rmSync(join(this.directory, file), { recursive: true, force: true, maxRetries: 5 });
    }
  }

  reportLogs() {
    for (const file of readdirSync(this.directory).filter((name) => name.endsWith(".log"))) {
      const path = join(this.directory, file);
      const lines = readFileSync(path, "utf8").trimEnd().split("\n").slice(-LOG_TAIL_LINES);
      console.error([`Kept ${path}. Last lines:`, ...lines].join("\n  | "));
    }
  }
}

/** `atoll dev` with a manifest, by default that in the working directory. */
export async function dev(manifest = "store.yaml", ...flags) {
  const store = new Store();
  store.run("dev", ["dev", "-f", manifest, "--port", "0", "--data", join(store.directory, "data"), ...flags]);
  await until("atoll dev prints its addresses", () => {
    const printed = store.printed("dev");
    for (const [, region, server] of printed.matchAll(/^(\w+) .*(http:\/\/[\d.:]+)$/gm)) store.servers[region] = server;
    if (!printed.includes("Try it")) throw new Error(`it has printed: ${printed.slice(-2000)}`);
  });
  const control = readdirSync(store.directory, { recursive: true }).find((file) => /^atoll[^/]*\/.*\.json$/.test(file));
  store.token = control && JSON.parse(readFileSync(join(store.directory, control))).token;
  return store.ready();
}

/**
 * A process for each node, so that one can be killed. `nodes` are named by their region, further ones of a region `eu-1`,
 * `eu-2`. `programs` names those that run another program. `through` gives the address by which other regions reach a node.
 * The rest goes into each node's file, and so does what `ofNode` gives for it.
 */
export async function processes({ nodes = REGIONS, topology = "AllToAll", programs = {}, through = (server) => server, token, ofNode = () => ({}), ...settings } = {}) {
  const store = Object.assign(new Store(), { token });
  for (const node of nodes) store.servers[node] = `http://127.0.0.1:${await takePort()}`;
  const endpoints = {};
  for (const node of nodes) endpoints[node] = await through(store.servers[node]);
  const regionOf = (node) => node.split("-")[0];
  const nodesOf = (region) => nodes.filter((node) => regionOf(node) === region);
  for (const node of nodes) {
    const [region, own] = [regionOf(node), nodesOf(regionOf(node))];
    writeFileSync(join(store.directory, `${node}.yaml`), JSON.stringify({
      store: { name: "processes", id: "00000000000000aa" },
      region,
      ...(own.length > 1 && { node: { name: node, address: store.servers[node] }, nodes: own.map((name) => ({ name, address: store.servers[name] })) }),
      listen: new URL(store.servers[node]).host,
      data: join(store.directory, node),
      peers: store.regions.filter((peer) => peer !== region).map((peer) => ({ region: peer, endpoints: nodesOf(peer).map((name) => endpoints[name]) })),
      topology: { type: topology, regions: store.regions, hub: topology === "Star" ? nodes[0] : undefined },
      objectives: { maxClockSkew: "10s" },
      collections: programs[node] ? [] : [{ name: "notes", type: "Revisions" }, { name: "pads", type: "Text" }],
      ...settings,
      ...ofNode(node),
    }));
    store.start(node, programs[node]);
  }
  return store.ready();
}

/** Numbers below a bound, the same ones for a seed. */
export function dice(seed) {
  return (below) => (seed = (Math.imul(seed, 1664525) + 1013904223) >>> 0, Math.floor((seed / 2 ** 32) * below));
}

/** The total user and system CPU time of child processes. Linux only. */
export const cpuSeconds = (children) => children.reduce((sum, { pid }) => {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1].split(" ");
  return sum + (Number(fields[11]) + Number(fields[12])) / 100;
}, 0);
