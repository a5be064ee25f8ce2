// Devices and regions that disagree for a while.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { PouchDB, contents, device, dice, fresh } from "./devices.mjs";
import { REGIONS, ask, call, processes, until } from "../../support/store.mjs";

const HISTORIES = Number(process.env.HISTORIES ?? 10);
const AT_ONCE = 10;
const store = await processes();

/** One database in all regions. */
async function everywhere() {
  const name = fresh();
  await call("PUT", store.couch("eu", name));
  await store.settle();
  return [name, ...REGIONS.map((region) => new PouchDB(store.couch(region, name), { skip_setup: true }))];
}

/** Runs `work` while every link stands still for up to 2 s at a time. */
async function lagging(seed, work) {
  let isOver = false;
  const lag = async ([from, to], n) => {
    const below = dice(1000 * seed + n);
    for (let round = 0; round < 1000 && !isOver; round++) {
      await store.link(from, to, "pause");
      await sleep(below(2000));
      await store.link(from, to, "resume");
      await sleep(50 + below(200));
    }
  };
  const links = REGIONS.flatMap((to) => REGIONS.filter((from) => from !== to).map((from) => [from, to])).map(lag);
  try {
    return await work();
  } finally {
    isOver = true;
    await Promise.all(links);
  }
}

/** Afterwards the device has every leaf that the region had before, or a descendant, wherever it has been. */
async function sync(one, region, seed) {
  const { results } = await region.changes({ style: "all_docs" });
  await one.sync(region);
  for (const { id, changes } of results) {
    const leaves = await one.get(id, { open_revs: "all", revs: true });
    const known = leaves.flatMap(({ ok }) => ok._revisions.ids.map((hash, n) => `${ok._revisions.start - n}-${hash}`));
    for (const { rev } of changes) assert.ok(known.includes(rev), `a device misses ${rev} of ${id}, seed ${seed}`);
  }
}

async function roam({ seed, devices, regions }) {
  const below = dice(seed);
  for (let step = 0; step < 40; step++) {
    const [one, _id, what] = [devices[below(3)], `note${below(4)}`, below(10)];
    const known = await one.get(_id).catch(() => undefined);
    if (what < 4) await sync(one, regions[below(3)], seed);
    else if (what === 4 && known) await one.remove(known);
    else await one.put({ _id, _rev: known?._rev, text: `${seed}/${step}` });
  }
}

async function converge({ seed, devices, regions }) {
  const below = dice(seed);
  for (const one of devices) await one.replicate.to(regions[below(3)]);
  await store.settle();
  const expected = await contents(regions[0]);
  for (const region of regions.slice(1)) assert.deepEqual(await contents(region), expected, `regions differ, seed ${seed}`);
  for (const one of devices) {
    const region = below(3);
    await one.sync(regions[region]);
    assert.deepEqual(await contents(one), expected, `a device differs, seed ${seed}`);
    await store.settle();
    const { pull, push } = await one.sync(regions[(region + 1) % 3]);
    assert.deepEqual([pull.docs_read, push.docs_read], [0, 0], `read again after a move, seed ${seed}`);
  }
  return Object.values(expected).filter(({ winner }) => winner._conflicts).length;
}

test(`${HISTORIES} histories of three devices that roam between lagging regions`, { timeout: 3_000_000 }, async (t) => {
  let conflicts = 0;
  for (let first = 0; first < HISTORIES; first += AT_ONCE) {
    const histories = [];
    for (let seed = first; seed < Math.min(HISTORIES, first + AT_ONCE); seed++) {
      histories.push({ seed, devices: [device(), device(), device()], regions: (await everywhere()).slice(1) });
    }
    await lagging(first, () => Promise.all(histories.map(roam)));
    for (const count of await Promise.all(histories.map(converge))) conflicts += count;
  }
  assert.ok(conflicts > 0);
  t.diagnostic(`${conflicts} documents ended in conflict`);
});

test("a device that has a document's last change from one region gets the other one from the next", async () => {
  const [, eu, us] = await everywhere();
  const one = device();
  await store.links("pause");
  await eu.put({ _id: "a", from: "eu" });
  await us.put({ _id: "a", from: "us" });
  await one.replicate.from(us);
  await store.links("resume");
  await store.settle();
  await one.replicate.from(eu);
  assert.equal((await one.get("a", { conflicts: true }))._conflicts.length, 1);
});

test("a device that stops between two changes of one document gets both, wherever it goes on", async () => {
  const [, eu, us, ap] = await everywhere();
  await store.links("pause");
  const first = await eu.put({ _id: "a", from: "eu" });
  await store.link("eu", "ap", "resume");
  await until("ap has the first", () => ap.get("a"));
  await ap.put({ _id: "between" });
  await us.put({ _id: "a", from: "us" });
  await store.link("us", "ap", "resume");
  await until("ap has both", async () => "_conflicts" in (await ap.get("a", { conflicts: true })));
  const page = await ap.changes({ style: "all_docs", limit: 1 });
  const rest = await us.changes({ style: "all_docs", since: page.last_seq });
  assert.ok([...page.results, ...rest.results].some(({ changes }) => changes.some(({ rev }) => rev === first.rev)));
  assert.deepEqual((await ap.changes()).results.map(({ id }) => id), ["a", "between"]);
  await store.links("resume");
});

test("a device that moves is not told again what it has", async () => {
  const [, eu, us] = await everywhere();
  await eu.bulkDocs([{ _id: "a" }, { _id: "b" }]);
  const { last_seq } = await eu.changes();
  await us.put({ _id: "c" });
  await store.settle();
  assert.deepEqual((await us.changes({ since: last_seq })).results.map(({ id }) => id), ["c"]);
  assert.equal(await eu.id(), await us.id());
});

/** Two leaves of one document, written in regions that were cut off. Answers with the ledger's row. */
async function conflicted(name, eu, us) {
  const { rev } = await eu.put({ _id: "a" });
  await store.settle();
  await store.links("pause");
  await eu.put({ _id: "a", _rev: rev, from: "eu" });
  await us.put({ _id: "a", _rev: rev, from: "us" });
  await store.links("resume");
  await store.settle();
  return (await rows("eu", name))[0];
}

async function rows(region, name) {
  const { conflicts } = JSON.parse(await store.atoll(region, "conflicts", "list", "--limit", "10000", "-o", "json"));
  return conflicts.filter(({ key }) => key.startsWith(`${name}:`));
}

test("a conflict has one winner and one row everywhere, until a client resolves it", async () => {
  const [name, eu, us, ap] = await everywhere();
  const row = await conflicted(name, eu, us);
  const winner = await eu.get("a", { conflicts: true });
  assert.deepEqual(row.versions.map(({ value }) => value._rev), [winner._rev, ...winner._conflicts]);
  for (const [n, region] of [eu, us, ap].entries()) {
    assert.deepEqual(await region.get("a", { conflicts: true }), winner);
    assert.deepEqual(await rows(REGIONS[n], name), [row]);
  }
  const one = device();
  await one.sync(ap);
  await one.remove("a", winner._conflicts[0]);
  await one.sync(ap);
  await store.settle();
  for (const region of REGIONS) assert.deepEqual(await rows(region, name), []);
});

test("atoll conflicts resolve keeps the leaf of either region, a new value, or none", async () => {
  for (const [choice, expected] of [[["--take", "eu"], "eu"], [["--take", "us"], "us"], [["--value", '{"from": "both"}'], "both"], [["--delete"], "deleted"]]) {
    const [name, eu, us] = await everywhere();
    await store.atoll("us", "conflicts", "resolve", (await conflicted(name, eu, us)).id, ...choice);
    assert.equal(await us.get("a").then(({ from }) => from, ({ reason }) => reason), expected);
    assert.deepEqual(await rows("us", name), []);
  }
});

test("the same revision pushed to two regions at once is one", async () => {
  const [, eu, us, ap] = await everywhere();
  await store.links("pause");
  const [one, other] = await Promise.all([eu, us].map((region) => region.put({ _id: "a", text: "the same" })));
  await store.links("resume");
  await store.settle();
  assert.equal(one.rev, other.rev);
  assert.deepEqual((await ap.changes({ style: "all_docs" })).results.map(({ changes }) => changes), [[{ rev: one.rev }]]);
});

test("what another region writes while a database is deleted stays, and nothing else", async () => {
  const [name, eu, us, ap] = await everywhere();
  await eu.bulkDocs([{ _id: "old" }, { _id: "edited", _attachments: { a: { content_type: "text/plain", data: "aGk=" } } }]);
  await store.settle();
  await store.links("pause");
  await call("DELETE", store.couch("eu", name));
  await call("PUT", store.couch("eu", name));
  await us.bulkDocs([{ _id: "new" }, { ...(await us.get("edited")), n: 2 }]);
  await store.links("resume");
  await store.settle();
  for (const region of [eu, us, ap]) {
    assert.deepEqual(Object.keys(await contents(region)).sort(), ["edited", "new"]);
    assert.equal(String(await region.getAttachment("edited", "a")), "hi");
  }
});

test("a device goes on with us when eu is killed under its push", { timeout: 300_000 }, async (t) => {
  const [name, eu, us, ap] = await everywhere();
  const [one, acknowledged] = [device(), []];
  await one.bulkDocs(Array.from({ length: 2000 }, (_, n) => ({ _id: `n${n}`, n })));
  const pushing = one.replicate.to(eu, { batch_size: 50 }).on("change", ({ docs }) => {
    if (acknowledged.push(...docs) >= 500) store.processes.eu.kill("SIGKILL");
  });
  await assert.rejects(pushing);
  const { docs_written } = await one.replicate.to(us);
  store.start("eu");
  await store.ready();
  const expected = await contents(one);
  for (const region of [eu, us, ap]) assert.deepEqual(await contents(region), expected);
  for (const region of REGIONS) assert.equal((await ask("GET", store.couch(region, `${name}/_changes`))).json.results.length, 2000);
  await until("the regions are equal", () => store.atoll("eu", "verify"));
  t.diagnostic(`eu acknowledged ${acknowledged.length}, and ${docs_written} were sent to us`);
});
