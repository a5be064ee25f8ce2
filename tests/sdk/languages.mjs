// Runs each SDK in a driver process. README.md describes the protocol.
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

import { needs } from "../support/needs.mjs";

export const here = (path) => fileURLToPath(new URL(path, import.meta.url));
export const PYTHON = here(".venv/bin/python");

export const DRIVERS = {
  python: [PYTHON, here("drivers/python.py")],
  "python-async": [PYTHON, here("drivers/python.py"), "async"],
  typescript: [process.execPath, here("drivers/typescript.mjs")],
  go: [here("node_modules/.bin/go-driver")],
};
export const WITH_GO = needs(DRIVERS.go[0], { advice: "install Go, and run `make clients ONLY=sdk`" });

/**
 * Starts a driver, and returns a function that opens clients. `await client(name, args, options, take)` returns plain data, or
 * throws an error with a `reason`. A pending call has `cancel()`, and a client has `withSession()`.
 * @param {import("node:test").TestContext} t
 * @param {string[]} command
 * @returns {(regions: (string | string[])[], settings?: object) => Function}
 */
export function startDriver(t, [program, ...words]) {
  const driver = spawn(program, words, { stdio: ["pipe", "pipe", "inherit"], env: {} });
  t.after(() => driver.kill());
  const waiting = new Map();
  let lastId = 0;
  driver.on("exit", (code) => waiting.forEach(({ reject }) => reject(new Error(`the driver exited with ${code}`))));
  createInterface({ input: driver.stdout }).on("line", (line) => {
    const { id, result, reason, message } = JSON.parse(line);
    if (reason) waiting.get(id).reject(Object.assign(new Error(message), { reason }));
    else waiting.get(id).resolve(result);
  });
  const send = (request) =>
    new Promise((resolve, reject) => {
      waiting.set(request.id, { resolve, reject });
      driver.stdin.write(`${JSON.stringify(request).replaceAll("\u2028", "\\u2028")}\n`);
    });
  const clientOf = (opened) => {
    const call = (name, args = [], options = {}, take = undefined) => {
      const id = ++lastId;
      return Object.assign(opened.then((client) => send({ id, client, name, args, options, take })), { cancel: () => call("cancel", [id]) });
    };
    return Object.assign(call, { withSession: (session = null, credentials = {}) => clientOf(call("withSession", [session], credentials)) });
  };
  return (regions, options = {}) => clientOf(send({ id: ++lastId, name: "open", args: [regions], options }));
}
