// Transfers between accounts from all regions, under cuts and kills. Porcupine judges the history.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { needs } from "../../support/needs.mjs";
import { REGIONS, dice, until } from "../../support/store.mjs";
import { HOME, at, cut, everywhere, majority, remove, started } from "./regions.mjs";

const CHECKER = new URL("node_modules/.bin/linearizable", import.meta.url).pathname;
const KEYS = Array.from({ length: 20 }, (_, n) => ({ collection: "accounts", key: `a${n}` }));
const CLIENTS = 6;
const SOON = { "atoll-timeout": "1s" };

const now = () => Math.round(performance.now() * 1000);
const judge = (history) => execFileSync(CHECKER, { input: JSON.stringify(history), encoding: "utf8" });

/** Reads and transfers until `bank.isClosed`. */
async function customer(store, bank, client) {
  const draw = dice(client + 1);
  const send = (turn, path, body, headers) => {
    const regions = store.regions;
    return at(store, regions[turn % regions.length])("POST", path, body, { ...SOON, ...headers }).catch(() => ({}));
  };
  for (let turn = client; !bank.isClosed; turn++) {
    const [isCurrent, began] = [draw(2) === 0, now()];
    const { status, json } = await send(turn, "/v1/read", { keys: KEYS }, isCurrent && HOME);
    if (status !== 200) continue;
    bank.sums.add(json.items.reduce((sum, { value }) => sum + value.balance, 0));
    if (isCurrent) bank.history.push({ client, began, ended: now(), read: json.items.map(({ value }) => value.by) });

    const from = draw(KEYS.length);
    const [between, amount, transfer] = [[from, (from + 1 + draw(KEYS.length - 1)) % KEYS.length], 1 + draw(9), ++bank.transfers];
    const seen = between.map((account) => json.items[account]);
    const operations = seen.map(({ collection, key, etag, value }, side) => ({ collection, key, ifMatch: etag, put: { balance: value.balance + (side ? amount : -amount), by: transfer } }));
    const done = { client, began: now(), transfer, between, seen: seen.map(({ value }) => value.by) };
    const written = await until("a transfer is answered", async () => {
      const { status } = await send(turn++, "/v1/batch", { operations }, { "idempotency-key": `transfer-${transfer}` });
      return [200, 412].includes(status) && { written: status === 200 };
    });
    bank.history.push({ ...done, ...written, ended: now() });
  }
}

test("transfers are linearizable through cuts, kills and a region that is lost for good", needs(CHECKER), async (t) => {
  const store = await started(t);
  await store.call("POST", "eu", "/v1/batch", { operations: KEYS.map((key) => ({ ...key, put: { balance: 100, by: 0 } })) });
  await store.settle();
  const bank = { history: [], sums: new Set(), transfers: 0, isClosed: false };
  const customers = Promise.all(Array.from({ length: CLIENTS }, (_, client) => customer(store, bank, client)));
  t.after(() => (bank.isClosed = true));
  const written = () => bank.history.filter(({ written }) => written).length;
  const goesOn = (goal = written() + 20) => until("transfers go on", () => written() >= goal);
  const leader = () => until("a region leads", async () => (await majority(store, "eu")).leader);

  for (let round = 0; round < 2; round++) {
    await goesOn();
    const cutOff = await leader();
    await cut(store, cutOff, "pause");
    await goesOn();
    await cut(store, cutOff, "resume");
    await store.settle();
    const killed = round === 0 ? await leader() : cutOff;
    await store.kill(killed);
    await goesOn();
    store.start(killed);
    await store.ready();
    await sleep(1000);
  }
  const lost = await leader();
  const [stays] = REGIONS.filter((region) => region !== lost);
  await store.kill(lost);
  delete store.servers[lost];
  await goesOn();
  await remove(store, lost, stays);
  await goesOn();
  bank.isClosed = true;
  await customers;

  const began = now();
  const { json } = await at(store, stays)("POST", "/v1/read", { keys: KEYS }, HOME);
  bank.history.push({ client: 0, began, ended: now(), read: json.items.map(({ value }) => value.by) });
  await store.settle();
  assert.deepEqual([...bank.sums], [2000]);
  assert.deepEqual((await everywhere(store, "/v1/conflicts")).flatMap(({ conflicts }) => conflicts), []);
  assert.deepEqual((await majority(store, stays)).voters, store.regions.sort());
  assert.equal(judge(bank.history), "Ok");
  t.diagnostic(`${bank.history.length} operations, ${written()} transfers, ${(await majority(store, stays)).term} terms`);

  const last = json.items[0].value.by;
  assert.equal(judge(bank.history.filter(({ transfer }) => transfer !== last)), "Illegal", "the checker sees a lost transfer");
});
