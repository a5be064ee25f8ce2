// The time from navigation until each page is complete, on a large store. Fails if a page needs more than a second.
import assert from "node:assert/strict";
import { parseArgs } from "node:util";

import { cpuSeconds, until } from "../../support/store.mjs";
import { loaded, visit } from "./browser.mjs";
import { many } from "./ledger.mjs";
import { backUp, customer, emptyStore } from "./sample.mjs";

const [LIMIT_MS, BATCH, SETUP_SECONDS] = [1000, 1000, 1200];
const { values } = parseArgs({ options: { keys: { type: "string", default: "1000000" }, rows: { type: "string", default: "100000" }, rounds: { type: "string", default: "5" } } });
const [keys, rows, rounds] = [values.keys, values.rows, values.rounds].map(Number);
assert.ok([keys, rows / 2, rounds].every((n) => Number.isInteger(n) && n > 0) && rows <= keys, "the options must be positive integers, and --rows even and at most --keys");
const keyOf = (/** @type {number} */ n) => `key-${String(n).padStart(7, "0")}`;

/** Half of the ledger's rows stay open, and a policy decides the others. @param {import("./sample.mjs").Shop} store */
async function fillStore(store) {
  /** @param {string} region @param {string} collection @param {number} count @param {(n: number) => object} change */
  const write = async (region, collection, count, change) => {
    for (let first = 0; first < count; first += BATCH) await store.write(region, collection, many(Math.min(BATCH, count - first), (n) => ({ key: keyOf(first + n), ...change(first + n) })));
  };
  const converge = () => until("the regions converge", () => store.settle(), SETUP_SECONDS);
  await write("eu", "customers", keys, (n) => ({ put: customer(n) }));
  await write("eu", "cache", 1, () => ({ put: { hash: Object.fromEntries(many(Math.min(keys, 5000), (n) => [keyOf(n), "value"])) } }));
  await converge();
  await store.links("pause");
  for (const region of store.regions) {
    await write(region, "customers", rows / 2, () => ({ patch: { plan: region } }));
    await write(region, "pages", rows / 2, () => ({ put: region }));
  }
  await store.links("resume");
  await converge();
  await backUp(store, SETUP_SECONDS);

  let [count, since] = [0, ""];
  do {
    const { conflicts, next } = await store.call("GET", "eu", `/v1/conflicts?values=false&limit=1000${since}`);
    [count, since] = [count + conflicts.length, next && `&since=${encodeURIComponent(next)}`];
  } while (since);
  assert.equal(count, rows, "the number of ledger rows");
}

const PAGES = {
  Store: "Store",
  "Open conflicts": "Conflicts?tab=open",
  "Resolved conflicts": "Conflicts?tab=resolved",
  "Conflict search without matches": "Conflicts?tab=resolved&search=absent",
  "Conflicts of a rare kind": "Conflicts?tab=all&kind=unique",
  "State filter that skips all open rows": "Conflicts?tab=resolved&collection=customers",
  Advice: "Conflicts?tab=advice",
  Collections: "Data",
  Documents: "Data?collection=customers",
  "Filter with an index": `Data?collection=customers&field=email&operand=${customer(keys - 1).email}`,
  "Filter without matches": "Data?collection=customers&field=name&operand=absent",
  "One key in all regions": `Data?collection=customers&key=${keyOf(0)}`,
  "Large Redis key": `Data?collection=cache&key=${keyOf(0)}`,
  Nodes: "Nodes",
  Backups: "Backups",
  Users: "Users",
};

/** @type {(() => unknown)[]} */
const cleanUps = [];
const scope = { after: (/** @type {() => unknown} */ cleanUp) => cleanUps.push(cleanUp) };
try {
  const store = await emptyStore(scope);
  await fillStore(store);
  const page = await visit(scope, `${store.servers.eu}/console/`);
  console.log(`${keys} Documents, ${rows} ledger rows, ${rounds} loads of each page\n\n| Page | Median | Slowest | Mean CPU of nodes | Mean CPU of browser |\n|---|---|---|---|---|`);
  const browser = await page.context().browser().newBrowserCDPSession();
  // Unlike the load time, CPU time stays meaningful on a busy machine.
  const cpu = async () => [cpuSeconds(Object.values(store.processes)), (await browser.send("SystemInfo.getProcessInfo")).processInfo.reduce((sum, one) => sum + one.cpuTime, 0)];
  const slow = [];
  for (const [name, address] of Object.entries(PAGES)) {
    const [times, before] = [[], await cpu()];
    for (let round = 0; round < rounds; round++) {
      // A new query string makes the browser load the whole document again.
      await page.goto(`${store.servers.eu}/console/?${Date.now()}#${address}`, { waitUntil: "commit" });
      times.push(Math.round(await loaded(page)));
      assert.deepEqual(await page.locator("main .failure:not(:empty)").allTextContents(), [], name);
    }
    times.sort((a, b) => a - b);
    const costs = (await cpu()).map((seconds, index) => Math.round((1000 * (seconds - before[index])) / rounds));
    console.log(`| ${name} | ${[times[rounds >> 1], times.at(-1), ...costs].join(" ms | ")} ms |`);
    if (times.at(-1) > LIMIT_MS) slow.push(name);
  }
  assert.deepEqual(slow, [], `pages slower than ${LIMIT_MS} ms`);
} finally {
  await Promise.all(cleanUps.map((cleanUp) => cleanUp()));
}
