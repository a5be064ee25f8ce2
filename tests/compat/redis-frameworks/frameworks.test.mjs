// Runs frameworks with their default settings, and prints the results as a Markdown table.
// FRAMEWORKS is "all", or keys of frameworks.mjs. Without it, two quick frameworks run in one region.
import assert from "node:assert/strict";
import { test } from "node:test";

import { needs } from "../../support/needs.mjs";
import { until } from "../../support/store.mjs";
import { nodes } from "../redis/servers.mjs";
import { Driver } from "./driver.mjs";
import { FRAMEWORKS } from "./frameworks.mjs";
import { Network } from "./network.mjs";
import { eachJobRunsOnce, noJobIsLost } from "./queues.mjs";

/** @typedef {(t: import("node:test").TestContext, framework: import("./frameworks.mjs").Framework) => Promise<string>} Scenario */

const IS_QUICK = !process.env.FRAMEWORKS;
const SELECTED = process.env.FRAMEWORKS === "all" ? Object.keys(FRAMEWORKS) : (process.env.FRAMEWORKS || "bullmq socket.io").split(" ");
const JOBS = IS_QUICK ? 60 : 1000;
const TIMEOUT_MS = (IS_QUICK ? 3 : 20) * 60_000;
const EU = ["eu", "eu-1", "eu-2"];
const US = ["us", "us-1", "us-2"];
/** The declaration for job queues in docs/redis.md. */
const AT_HOME = [{ name: "cache", type: "Mixed", writes: { at: "Home", home: { by: "Key", regions: ["eu"] } } }];

/** @param {import("node:test").TestContext} t @param {string[]} names @param {object} [settings] */
async function start(t, names, settings) {
  // The nodes inherit this setting, which belongs to the declaration.
  process.env.ATOLL_REDIS_RETRY_ERROR = settings?.collections === AT_HOME ? "LOADING" : "";
  const store = await nodes(names, settings);
  t.after(() => store.stop());
  return { store, url: (/** @type {string} */ node) => `redis://127.0.0.1:${store.ports[node]}` };
}

/** @type {Scenario} */
async function oneRegion(t, framework) {
  const { url } = await start(t, EU);
  if (framework.queue) return eachJobRunsOnce(t, framework, EU.map(url), JOBS);
  await new Driver(t, [...framework.command, ...EU.map(url)]).succeeds();
  return "Passed";
}

/** @type {Scenario} */
async function twoRegions(t, framework) {
  const { url } = await start(t, [...EU, ...US], { collections: AT_HOME });
  // At least one worker in `us` uses a follower.
  return eachJobRunsOnce(t, framework, ["eu", "us", "us-1"].map(url), JOBS);
}

/** @type {Scenario} */
async function partitioned(t, framework) {
  const network = new Network();
  const { store, url } = await start(t, [...EU, ...US], { collections: AT_HOME, through: network.through });
  const partition = () => {
    network.partition();
    return until("us reports that the home region is unreachable", async () => {
      const redis = await store.client("us-1");
      assert.match(await redis("set probe 1").finally(() => redis.socket.destroy()), /^-LOADING/);
    }, 120);
  };
  return noJobIsLost(t, framework, ["eu-1", "us-1"].map(url), JOBS, { partition, heal: () => network.heal() });
}

const SCENARIOS = [
  { column: "One region", fact: "works on a region of three nodes", run: oneRegion },
  { column: "Two regions", fact: "runs each job once in two regions", run: twoRegions },
  { column: "Network partition", fact: "loses no job in a network partition", run: partitioned },
].slice(0, IS_QUICK ? 1 : undefined);
const table = [["Framework", ...SCENARIOS.map(({ column }) => column)], Array(1 + SCENARIOS.length).fill("---")];

// Each store adds an exit listener.
process.setMaxListeners(0);
for (const key of SELECTED) {
  const framework = FRAMEWORKS[key] ?? assert.fail(`unknown framework "${key}". Choose from: all ${Object.keys(FRAMEWORKS).join(" ")}`);
  const options = needs(framework.installed, { advice: "install Go 1.27, Maven 3.10 and JDK 25, and run `make nightly-frameworks`" });
  const row = [framework.name, ...SCENARIOS.map(() => "")];
  table.push(row);
  for (const [index, { fact, run }] of SCENARIOS.slice(0, framework.queue ? undefined : 1).entries()) {
    row[1 + index] = "Not run";
    test(`${framework.name} ${fact}`, { timeout: TIMEOUT_MS, ...options }, async (t) => {
      row[1 + index] = "FAILED";
      row[1 + index] = await run(t, framework);
    });
  }
}
process.on("exit", () => console.log(table.map((row) => `| ${row.join(" | ")} |`).join("\n")));
