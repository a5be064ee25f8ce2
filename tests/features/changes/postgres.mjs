// A PostgreSQL server and the example's receiver, both on loopback.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chownSync, mkdtempSync, realpathSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { needs } from "../../support/needs.mjs";
import { ask, takePort, until } from "../../support/store.mjs";

const RECEIVER = fileURLToPath(new URL("../../../examples/postgres-mirror/receiver.mjs", import.meta.url));
const NOBODY = 65534;
export const AUTHORIZATION = "Bearer for-tests";
export const WITH_POSTGRES = needs("node_modules/.bin/initdb", { advice: "install PostgreSQL or micromamba" });

/** @type {(child: import("node:child_process").ChildProcess | undefined, signal: NodeJS.Signals) => Promise<void>} */
async function stop(child, signal) {
  if (child?.kill(signal)) await once(child, "exit");
}

/**
 * @param {import("node:test").TestContext} test
 * @returns {Promise<{ url: string, query: (sql: string) => Promise<object[]>, start: () => Promise<void>, kill: () => Promise<void> }>}
 */
export async function startReceiver(test) {
  const [cwd, databasePort, port] = [mkdtempSync(join(tmpdir(), "atoll-postgres-")), await takePort(), await takePort()];
  // PostgreSQL does not run as root.
  const options = { cwd, ...(process.getuid() === 0 && { uid: NOBODY, gid: NOBODY }) };
  if (options.uid) chownSync(cwd, NOBODY, NOBODY);
  execFileSync(realpathSync("node_modules/.bin/initdb"), ["-D", "data", "-U", "test", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync"], options);
  const flags = ["-D", "data", "-h", "127.0.0.1", "-p", `${databasePort}`, "-k", ""];
  const server = spawn(realpathSync("node_modules/.bin/postgres"), flags, { ...options, stdio: "ignore" });
  const connectionString = `postgres://test@127.0.0.1:${databasePort}/postgres`;
  const pool = new (createRequire(RECEIVER)("pg").Pool)({ connectionString }).on("error", () => {});
  let child;
  const receiver = {
    url: `http://127.0.0.1:${port}/`,
    query: async (sql) => (await pool.query(sql)).rows,
    kill: () => stop(child, "SIGKILL"),
    async start() {
      child = spawn(process.execPath, [RECEIVER], { env: { DATABASE_URL: connectionString, PORT: port, AUTHORIZATION }, stdio: "inherit" });
      await until("the receiver listens", () => ask("GET", receiver.url));
    },
  };
  test.after(async () => {
    await Promise.all([receiver.kill(), pool.end()]);
    await stop(server, "SIGINT");
    rmSync(cwd, { recursive: true });
  });
  await until("PostgreSQL accepts queries", () => pool.query("select 1"));
  await receiver.start();
  return receiver;
}
