// Stores on loopback for tests: `atoll dev`, or a process for each region. ATOLL names the program.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

export const REGIONS = ["eu", "us", "ap"];
const PROGRAM = process.env.ATOLL ?? "atoll";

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

class Store {
  /** Region → the address of a node. */
  servers = {};
  processes = {};
  directory = mkdtempSync(join(tmpdir(), "atoll-clients-"));

  constructor() {
    process.on("exit", () => this.stop());
  }

  couch(region, database = "") {
    return `${this.servers[region]}/couch/notes/${database}`;
  }

  /** Runs the command line against a region, and answers with its output. */
  async atoll(region, ...words) {
    return (await promisify(execFile)(PROGRAM, [...words, "--server", this.servers[region]], { maxBuffer: 1 << 30 })).stdout;
  }

  /** `action` is pause or resume. */
  link(from, to, action) {
    return call("POST", `${this.servers[to]}/v1/links/${from}:${to}/${action}`);
  }

  links(action) {
    return Promise.all(REGIONS.flatMap((to) => REGIONS.filter((from) => from !== to).map((from) => this.link(from, to, action))));
  }

  /** Waits until every region has what any had at the call. */
  async settle() {
    const vectors = () => Promise.all(REGIONS.map(async (region) => (await call("GET", `${this.servers[region]}/v1/status`)).vector));
    // This read waits for the region's leader.
    await Promise.all(REGIONS.map((region) => until(`${region} answers`, () => call("GET", this.couch(region)))));
    const due = (await vectors()).flatMap(Object.entries);
    await until("all regions have all entries", async () => (await vectors()).every((has) => due.every(([origin, seq]) => has[origin] >= seq)));
  }

  async ready() {
    for (const region of REGIONS) {
      await until(`${region} is ready`, () => call("GET", `${this.servers[region]}/readyz`));
    }
    await this.settle();
    return this;
  }

  run(name, ...words) {
    const log = openSync(join(this.directory, `${name}.log`), "a");
    const env = { ...process.env, XDG_RUNTIME_DIR: this.directory, XDG_STATE_HOME: this.directory, NO_COLOR: "1" };
    this.processes[name] = spawn(PROGRAM, words, { env, stdio: ["ignore", log, log] });
    this.processes[name].unref();
  }

  /** Of a store of processes. */
  start(region) {
    this.run(region, "node", "--config", join(this.directory, `${region}.yaml`));
  }

  stop() {
    for (const one of Object.values(this.processes)) one.kill("SIGKILL");
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** `atoll dev` with the manifest beside this file. */
export async function dev() {
  const store = new Store();
  const manifest = fileURLToPath(new URL("store.yaml", import.meta.url));
  store.run("dev", "dev", "-f", manifest, "--port", "0", "--data", join(store.directory, "data"));
  await until("atoll dev prints its addresses", () => {
    const printed = readFileSync(join(store.directory, "dev.log"), "utf8");
    for (const region of REGIONS) store.servers[region] = printed.match(new RegExp(`^\\W*${region}\\s.*(http://[\\d.:]+)`, "m"))[1];
  });
  return store.ready();
}

/** A process for each region, so that one can be killed. */
export async function processes() {
  const store = new Store();
  const listeners = REGIONS.map(() => createServer().listen(0, "127.0.0.1"));
  await Promise.all(listeners.map((listener) => once(listener, "listening")));
  REGIONS.forEach((region, n) => { store.servers[region] = `http://127.0.0.1:${listeners[n].address().port}`; });
  await Promise.all(listeners.map((listener) => once(listener.close(), "close")));
  for (const region of REGIONS) {
    writeFileSync(join(store.directory, `${region}.yaml`), JSON.stringify({
      store: { name: "processes", id: "00000000000000aa" },
      region,
      listen: new URL(store.servers[region]).host,
      data: join(store.directory, region),
      peers: REGIONS.filter((peer) => peer !== region).map((peer) => ({ region: peer, endpoint: store.servers[peer] })),
      topology: { type: "AllToAll", regions: REGIONS },
      objectives: { maxClockSkew: "10s" },
      collections: [{ name: "notes", type: "Revisions" }],
    }));
    store.start(region);
  }
  return store.ready();
}
