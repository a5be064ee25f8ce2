// Runs a driver as a child process.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";

const PRINTED_CHARACTERS = 4000;
/** @type {Set<Driver>} */
const running = new Set();

// The drivers have their own process groups, which get no signal from the terminal.
process.on("exit", () => running.forEach((driver) => driver.kill()));
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => process.exit(1));

export class Driver {
  stdout = "";
  stderr = "";

  /**
   * The driver and its children are killed when the test ends.
   * @param {import("node:test").TestContext} t
   * @param {(string | number)[]} command
   * @param {Record<string, string>} [variables]
   */
  constructor(t, [program, ...words], variables = {}) {
    t.signal.throwIfAborted();
    this.child = spawn(program, words, { detached: true, stdio: ["ignore", "pipe", "pipe"], env: { ...process.env, no_proxy: "127.0.0.1", ...variables } });
    this.child.stdout.on("data", (bytes) => (this.stdout += bytes));
    this.child.stderr.on("data", (bytes) => (this.stderr = (this.stderr + bytes).slice(-PRINTED_CHARACTERS)));
    this.child.on("spawn", () => running.add(this)).on("exit", () => this.kill());
    this.exited = once(this.child, "close");
    t.after(() => this.kill());
  }

  async succeeds() {
    const [code] = await this.exited;
    assert.equal(code, 0, `the driver failed:\n${this.stderr}`);
  }

  kill() {
    try {
      if (running.delete(this)) process.kill(-this.child.pid, "SIGKILL");
    } catch (error) {
      if (error.code !== "ESRCH") throw error;
    }
  }
}
