// Scenarios for job queues. Jobs report to the test over HTTP, so the counts do not depend on the store. A driver's arguments are:
//
//   work URL           runs jobs: job N requests $REPORT_URL/N, and returns N
//   enqueue URL N...   adds jobs in order, and prints "queued N" for each acknowledged job
//   call URL N...      also waits for the results, and checks them
//   recover URL        requeues the jobs that workers have reserved (only with `recoversLate`)
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";

import { until } from "../../support/store.mjs";
import { Driver } from "./driver.mjs";

/** @typedef {import("node:test").TestContext} TestContext */
/** @typedef {import("./frameworks.mjs").Framework} Framework */

const WAIT_SECONDS = 600;
const RESTARTS_MAX = 300;

/**
 * Runs a producer and a worker at each URL.
 * @param {TestContext} t @param {Framework} framework @param {string[]} urls @param {number} count
 * @returns {Promise<string>} the result, for the table
 */
export async function eachJobRunsOnce(t, framework, urls, count) {
  const workers = await new Workers().start(t, framework.command, urls, 0);
  const producers = split(count, urls.length).map((jobs, index) => new Driver(t, [...framework.command, "call", urls[index], ...jobs]).succeeds());
  await Promise.race([workers.failed, Promise.all([...producers, workers.allBusy().then(workers.release)])]);
  assert.deepEqual(workers.runs.sort((a, b) => a - b), [...Array(count).keys()]);
  return `${count} jobs, each once`;
}

/**
 * Partitions two regions that both run jobs from a backlog. Both continue to add jobs.
 * @param {TestContext} t @param {Framework} framework @param {string[]} urls the home region's is first @param {number} count
 * @param {{ partition: () => Promise<void>, heal: () => void }} network `partition` resolves when the store has detected the partition
 * @returns {Promise<string>} the result, for the table
 */
export async function noJobIsLost(t, { command, queue }, [home, remote], count, network) {
  const workers = await new Workers().start(t, command, [home, remote], queue.needsSupervisor ? RESTARTS_MAX : 0);
  const [homeBefore, remoteBefore, homeDuring, remoteDuring] = split(count, 4);
  await enqueue(t, command, home, homeBefore, 0);
  await workers.allBusy();
  await enqueue(t, command, remote, remoteBefore, 0);
  if (queue.reservesAtomically) {
    workers.release();
    await workers.until("jobs are in flight", () => workers.runs.length >= count / 10);
  }
  const detected = network.partition();
  workers.release();
  const homeContinues = enqueue(t, command, home, homeDuring, 0).then(() => workers.haveRun(homeDuring));
  await Promise.all([enqueue(t, command, remote, remoteDuring, RESTARTS_MAX), Promise.all([detected, homeContinues]).then(network.heal)]);
  await workers.haveRun(remoteDuring);
  if (queue.recoversLate) await new Driver(t, [...command, "recover", home]).succeeds();
  await workers.haveRun([...Array(count).keys()]);
  const repeated = workers.runs.length - count;

  // The remote worker must resume. These jobs outnumber what the blocked home worker can reserve.
  workers.hold();
  await enqueue(t, command, home, homeBefore.map((job) => count + job), 0);
  await workers.allBusy();
  return `${count} jobs, none lost, ${repeated} repeated`;
}

/** @param {number} count @param {number} parts @returns {number[][]} */
function split(count, parts) {
  return Array.from({ length: parts }, (_, part) => [...Array(count).keys()].filter((job) => job % parts === part));
}

/**
 * Never repeats an acknowledged job, which could hide its loss.
 * @param {TestContext} t @param {string[]} command @param {string} url @param {number[]} jobs @param {number} restarts
 */
async function enqueue(t, command, url, jobs, restarts) {
  const driver = new Driver(t, [...command, "enqueue", url, ...jobs]);
  if (restarts === 0) return driver.succeeds();
  await driver.exited;
  const remaining = jobs.filter((job) => !driver.stdout.includes(`queued ${job}\n`));
  if (remaining.length === 0) return;
  await sleep(1000);
  await enqueue(t, command, url, remaining, restarts - 1);
}

/** One worker for each URL. Their jobs block until `release`, so that a fast worker cannot take all of them. */
class Workers {
  /** @type {number[]} */
  runs = [];
  /** @type {Driver[]} */
  #drivers = [];
  /** @type {Set<number>} */
  #busy = new Set();
  #released = Promise.resolve();

  /** @param {TestContext} t @param {string[]} command @param {string[]} urls @param {number} restarts */
  async start(t, command, urls, restarts) {
    this.hold();
    const server = createServer(async (request, response) => {
      const [, worker, job] = request.url.split("/").map(Number);
      this.#busy.add(worker);
      await this.#released;
      this.runs.push(job);
      response.setHeader("connection", "close").end(String(job));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    // RQ runs each job in a separate process group, which ends only when its request does.
    t.after(() => server.close().closeAllConnections());
    this.failed = Promise.race(urls.map(async (url, worker) => {
      for (let starts = 0; starts <= restarts && server.listening; starts++) {
        this.#drivers[worker] = new Driver(t, [...command, "work", url], { REPORT_URL: `http://127.0.0.1:${server.address().port}/${worker}` });
        await this.#drivers[worker].exited;
        if (starts < restarts) await sleep(1000);
      }
      throw new Error(`the worker at ${url} exited:\n${this.#drivers[worker].stderr}`);
    }));
    this.failed.catch((error) => (this.failure = error));
    return this;
  }

  hold() {
    this.#busy.clear();
    this.#released = new Promise((resolve) => (this.release = resolve));
  }

  allBusy() {
    return this.until("every worker has a job", () => this.#busy.size === this.#drivers.length);
  }

  /** @param {number[]} jobs */
  haveRun(jobs) {
    return this.until("the jobs have run", () => assert.deepEqual(jobs.filter((job) => !this.runs.includes(job)).slice(0, 20), []));
  }

  /** Fails early if a worker has exited. @param {string} what @param {() => boolean | void} check */
  async until(what, check) {
    await until(what, () => this.failure ?? check(), WAIT_SECONDS).catch((cause) => {
      throw new Error(`${cause.message}. The workers printed:\n${this.#drivers.map((driver) => driver.stderr).join("\n")}`, { cause });
    });
    if (this.failure) throw this.failure;
  }
}
