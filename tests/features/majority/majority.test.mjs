// What clients of a collection of the majority are told, and how it meets the other features.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { admit, as, may } from "../access/people.mjs";
import { WITH_OLD_ATOLL } from "../../support/needs.mjs";
import { REGIONS, ask, processes, until } from "../../support/store.mjs";
import { COLLECTIONS, HOME, MAJORITY, at, cut, everywhere, key, majority, reason, remove, started } from "./regions.mjs";

const ONE = { increment: 1 };
const HITS = `${key("hits", "k")}/ops`;

const changes = async (store, region, query) => String((await at(store, region)("GET", `/v1/changes?${query}`)).bytes).split("\n").filter(Boolean).map(JSON.parse);

test("the leader is cut off: the others go on, and an unclear write counts once", async (t) => {
  const store = await started(t);
  const { leader } = await majority(store, "eu");
  const others = REGIONS.filter((region) => region !== leader);
  const [alone, other] = [at(store, leader), at(store, others[1])];
  await cut(store, leader, "pause");
  const [began, named] = [performance.now(), { "idempotency-key": "once" }];
  const unclear = alone("POST", HITS, ONE, { ...named, "atoll-timeout": "300ms" });
  assert.equal(reason(await other("POST", HITS, ONE, { "atoll-timeout": "20s" })), "200");
  t.diagnostic(`with failoverAfter 1s, the others wrote again after ${Math.round(performance.now() - began)} ms`);
  assert.equal(reason(await unclear), "503 OutcomeUnknown");

  await until("the leader notices", async () => !(await majority(store, leader)).available);
  const refused = await alone("POST", HITS, ONE);
  assert.deepEqual([reason(refused), refused.json.detail.includes(others.sort().join(" and "))], ["503 HomeAway", true], refused.json.detail);
  t.diagnostic(refused.json.detail);
  assert.deepEqual([reason(await alone("GET", key("hits", "start"))), reason(await alone("GET", key("hits", "start"), undefined, HOME))], ["200", "503 HomeAway"]);
  assert.equal(reason(await alone("POST", `${key("plain", "k")}/ops`, ONE)), "200");
  assert.equal(reason(await other("POST", HITS, ONE, named)), "200");

  await cut(store, leader, "resume");
  await until("it is repeated there", async () => (await alone("POST", HITS, ONE, named)).status === 200);
  await store.settle();
  assert.deepEqual(await everywhere(store, key("hits", "k")), [2, 2, 2]);
  const metrics = (await Promise.all(others.map((region) => ask("GET", `${store.servers[region]}/metrics`)))).map(({ bytes }) => bytes).join("");
  for (const name of ["agreement_available", "agreement_term", "agreement_round_seconds_count"]) assert.match(metrics, new RegExp(`^atoll_${name}\\{.* [1-9]`, "m"));
});

test("a feed that moves between a proposal and its decision tells of the write once", async (t) => {
  const store = await started(t, { failoverAfter: "60s" });
  const { leader } = await majority(store, "eu");
  const others = REGIONS.filter((region) => region !== leader);
  await store.settle();
  await cut(store, leader, "pause");
  assert.equal(reason(await at(store, leader)("POST", HITS, ONE, { "atoll-timeout": "1s" })), "503 OutcomeUnknown");
  await store.call("POST", leader, `${key("plain", "later")}/ops`, ONE);
  const before = (await changes(store, leader, "")).filter(({ key }) => key !== "start");
  assert.deepEqual(before.map(({ key }) => key), ["later"]);

  await cut(store, leader, "resume");
  await until("it is decided", () => store.call("GET", others[0], key("hits", "k")));
  assert.deepEqual((await changes(store, others[0], `since=${before[0].cursor}`)).map(({ key }) => key), ["k"]);
});

test("without a majority doctor says so, and the region that stays goes on when the others are removed", async (t) => {
  const store = await started(t);
  await store.call("POST", "eu", HITS, ONE);
  await store.settle();
  for (const region of ["us", "ap"]) await store.kill(region);
  await until("it is found", async () => (await store.call("GET", "eu", "/v1/overview")).findings.some(({ name }) => name === "NoMajority"));
  for (const region of ["us", "ap"]) await remove(store, region, "eu");
  await until("eu writes alone", () => store.call("POST", "eu", HITS, ONE));
  assert.deepEqual([await store.call("GET", "eu", key("hits", "k")), (await majority(store, "eu")).voters], [2, ["eu"]]);
});

test("constraints are exact, and a batch spans collections", async (t) => {
  const store = await started(t, { nodes: ["eu", "eu-1", "eu-2", "us", "ap"] });
  const nodes = Object.keys(store.servers);
  const taken = await Promise.all(nodes.map((node) => at(store, node)("PUT", key("accounts", node), { iban: "DE1" })));
  assert.deepEqual(taken.map(reason).sort(), ["200", ...Array(4).fill("409 NotUnique")]);
  const order = (more) => ({ operations: [{ collection: "orders", key: "o", put: { account: "ann" } }, { collection: "plain", key: "k", ops: ONE }, more] });
  const batch = async (more) => reason(await at(store, "eu-2")("POST", "/v1/batch", order(more)));
  assert.equal(await batch({ collection: "tickets", key: "k", ops: ONE }), "409 SeveralHomes");
  assert.equal(await batch({ collection: "accounts", key: "bob", put: {} }), "409 MissingReference");
  assert.equal(await batch({ collection: "accounts", key: "ann", put: {} }), "200");
  for (const node of nodes) assert.deepEqual((await at(store, node)("GET", key("orders", "o"), undefined, HOME)).json, { account: "ann" });
  assert.equal(reason(await at(store, "ap")("DELETE", key("accounts", "ann"))), "409 StillReferenced");
  await store.settle();
  assert.deepEqual(await everywhere(store, key("plain", "k")), [1, 1, 1]);
  const { collections } = await store.call("GET", "us", "/v1/status");
  assert.deepEqual(collections.flatMap(({ rules }) => rules?.constraints ?? []).map(({ exact }) => exact), [true, true]);
});

test("a collection goes from Anywhere to Majority and back under load", async (t) => {
  const declared = (more) => ({ collections: [{ name: "moving", type: "Counter", ...more }] });
  const store = await processes({ ...declared(), failoverAfter: "1s" });
  t.after(() => store.stop());
  const [answers, homes, load] = [[], new Set(), { goesOn: true }];
  const writers = Promise.all([...REGIONS, ...REGIONS].map(async (region) => {
    while (load.goesOn) {
      const answer = await at(store, region)("POST", `${key("moving", "k")}/ops`, ONE, { "atoll-timeout": "30s" });
      answers.push(reason(answer));
      if (region === "ap") homes.add(answer.headers.has("atoll-home"));
    }
  }));
  t.after(() => (load.goesOn = false));
  for (const more of [MAJORITY, undefined]) {
    for (const region of REGIONS) await store.call("PUT", region, "/v1/admin/collections", declared(more));
    homes.clear();
    await until("the change is in force", () => homes.has(Boolean(more)));
    await sleep(500);
  }
  load.goesOn = false;
  await writers;
  await store.settle();
  assert.deepEqual([...new Set(answers)], ["200"]);
  assert.deepEqual(await everywhere(store, key("moving", "k")), Array(3).fill(answers.length));
  assert.equal(await majority(store, "eu"), undefined);
  t.diagnostic(`${answers.length} increments`);
});

test("feeds, expiry, archives, import, comparing and users take decided writes like any others", async (t) => {
  const store = await started(t, { objectives: { maxClockSkew: "2s" } });
  const to = `file://${join(store.directory, "archive")}`;
  await store.call("PATCH", "eu", "/v1/admin/settings", { backup: { to, region: "eu" } });
  await store.call("PUT", "us", key("accounts", "ann"), { balance: 1 });
  await at(store, "ap")("PUT", key("accounts", "guest"), { iban: "DE9" }, { "atoll-expires-after": "1s" });
  await store.settle();
  const lines = (region, since = "") => changes(store, region, `collection=accounts${since}`);
  const [first] = await lines("us");
  assert.deepEqual([first.key, first.region, (await lines("ap", `&since=${first.cursor}`)).map(({ key }) => key)], ["ann", "(majority)", ["guest"]]);
  await until("the expired key is swept", () => store.call("PUT", "us", key("accounts", "heir"), { iban: "DE9" }));

  await until("it is archived", () => store.atoll("eu", "backup", "create", "before"));
  await store.call("DELETE", "ap", key("accounts", "ann"));
  await store.settle();
  await store.atoll("eu", "restore", "--collection", "accounts", "--backup", "before", "--mode", "AsOf");
  writeFileSync(join(store.directory, "hits.ndjson"), await store.atoll("us", "export", "hits"));
  await store.call("POST", "us", `${key("hits", "start")}/ops`, ONE);
  await store.atoll("ap", "import", "hits", join(store.directory, "hits.ndjson"));
  await store.settle();
  assert.deepEqual([await everywhere(store, key("accounts", "ann")), await everywhere(store, key("hits", "start"))], [Array(3).fill({ balance: 1 }), [3, 3, 3]]);
  await store.atoll("eu", "verify", ...REGIONS.slice(1).flatMap((region) => ["--server", store.servers[region]]));

  const copy = await started(t, { nodes: ["eu"], collections: COLLECTIONS, store: { name: "copy", id: "00000000000000bb" }, restoreFrom: { url: to, backup: "before" } });
  assert.equal(await copy.call("GET", "eu", key("hits", "start")), 4);

  store.token = await admit(store, "root", { administration: "Grant", permissions: [may("Read Write", "*")] });
  const token = await admit(store, "ann", { permissions: [may("Read Write", ["accounts", "tickets"], "ann")] });
  await store.call("POST", "eu", `${key("tickets", "ann")}/ops`, { increment: 3 });
  await store.call("PUT", "eu", "/v1/access", { closed: true });
  await store.settle();
  for (const ann of REGIONS.map((region) => as(store, region, token))) {
    const answers = [await ann("PUT", key("accounts", "ann"), {}), await ann("GET", key("accounts", "ann"), undefined, HOME), await ann("PUT", key("accounts", "bob"), {})];
    assert.deepEqual(answers.map(({ status }) => status), [200, 200, 403]);
  }
  assert.equal(reason(await as(store, "ap", token)("POST", `${key("tickets", "ann")}/ops`, { decrement: 3 })), "200");
});

test("beside a region of 0.2.0 neither can be declared", WITH_OLD_ATOLL, async (t) => {
  const store = await processes({ collections: [], programs: { ap: process.env.OLD_ATOLL } });
  t.after(() => store.stop());
  for (const collection of COLLECTIONS.slice(2, 4)) {
    assert.equal(reason(await at(store, "eu")("PUT", "/v1/admin/collections", { collections: [collection] })), "409 RegionTooOld");
  }
});
