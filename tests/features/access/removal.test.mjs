// What a removal promises, and where.
import assert from "node:assert/strict";
import { once } from "node:events";
import { join } from "node:path";
import { test } from "node:test";

import { PouchDB, device } from "../../compat/couchdb/devices.mjs";
import { KINDS, leaveAll, open } from "../../compat/yjs/editors.mjs";
import { processes, until } from "../../support/store.mjs";
import { COLLECTIONS, OWN, admit, as, bearer, closed, key, leaderOf, may } from "./people.mjs";

const REMOVALS = Number(process.env.REMOVALS ?? 30);
const KILLED_ONE_IN = Number(process.env.KILLED_ONE_IN ?? 10);
const PAGE = key("pages", "ann/a");

test("a region that is cut off refuses once it has healed, and what was open there ends", async (t) => {
  const store = await closed(t);
  t.after(leaveAll);
  const token = await admit(store, "ann", { permissions: OWN });
  await store.settle();
  const [ap, ended] = [as(store, "ap", token), new Set()];
  await ap("PUT", "/couch/notes/ann");
  const feed = await fetch(`${store.servers.ap}/v1/changes?follow=true`, { headers: bearer(token) });
  feed.text().catch(() => ended.add("feed"));
  const sync = device().sync(new PouchDB(store.couch("ap", "ann"), { auth: { username: "ann", password: token } }), { live: true, retry: true });
  sync.on("error", ({ status }) => status === 401 && ended.add("sync")).catch(() => {});
  t.after(() => sync.cancel());
  await once(sync, "paused");
  const editors = await Promise.all(KINDS.map((kind) => open(kind, store.servers.ap, "ann/a", token)));
  editors[1].provider.on("close", () => ended.add("Hocuspocus"));
  const cut = (action) => Promise.all(["eu", "us"].map((from) => store.link(from, "ap", action)));

  await cut("pause");
  assert.equal(await store.atoll("eu", "user", "remove", "ann"), "user ann is removed in eu and us; ap has not confirmed the change, and still accepts the user until the change arrives\n");
  const statuses = () => Promise.all(store.regions.map(async (region) => (await as(store, region, token)("PUT", PAGE, 1)).status));
  assert.deepEqual([await statuses(), [...ended]], [[401, 401, 200], []]);

  await cut("resume");
  await until("all have ended", () => ended.size === 3 && editors[0].closes[0]?.code === 4401);
  assert.deepEqual(await statuses(), [401, 401, 401]);
});

test("no write that begins after a removal is acknowledged, whoever leads", async (t) => {
  const nodes = ["eu", "eu-1", "eu-2"];
  const store = await closed(t, { nodes });
  const write = (token, node) => as(store, node, token)("PUT", PAGE, 1, { "atoll-timeout": "10s" }).then(({ status }) => status, () => "down");
  for (let round = 0; round < REMOVALS; round++) {
    const token = await until("ann has a token", () => admit(store, "ann", { permissions: OWN }));
    for (const node of nodes) await until(`${node} takes it`, async () => (await write(token, node)) === 200);
    const leader = await leaderOf(store);
    await store.call("DELETE", nodes[round % 3], "/v1/access/users/ann");
    const isKilled = round % KILLED_ONE_IN === 0;
    const end = isKilled && store.processes[leader].kill("SIGKILL") && once(store.processes[leader], "exit");
    const statuses = await Promise.all([...nodes, ...nodes].map((node) => write(token, node)));
    // Followers that lack the removal may all have passed their writes to the dying leader, and cannot know the outcome.
    if (isKilled) await until("a follower refuses", async () => {
      statuses.push(await write(token, nodes.find((node) => node !== leader)));
      return statuses.at(-1) === 401;
    });
    assert.ok(!statuses.includes(200) && statuses.includes(401), `round ${round}: ${statuses}`);
    if (isKilled) {
      await end;
      store.start(leader);
      await until("it refuses after its start", async () => {
        statuses.push(await write(token, leader));
        return statuses.at(-1) === 401;
      });
      assert.ok(!statuses.includes(200), `round ${round}: ${statuses}`);
    }
  }
});

test("a grant that meets a removal gives nothing, and is reported until somebody decides", async (t) => {
  const store = await closed(t, { nodes: ["eu", "us"] });
  const token = await admit(store, "ann", { permissions: OWN });
  await store.settle();
  await store.links("pause");
  await store.call("DELETE", "eu", "/v1/access/users/ann");
  const later = await admit(store, "ann", { permissions: [may("Read Write", "*")] }, "us");
  await store.links("resume");
  await store.settle();
  const statuses = () => Promise.all(store.regions.flatMap((region) => [token, later].map(async (one) => (await as(store, region, one)("PUT", PAGE, 1)).status)));
  assert.deepEqual(await statuses(), [401, 401, 401, 401]);
  const isReported = async () => (await store.call("GET", "eu", "/v1/overview")).findings.some(({ name }) => name === "UsersDiffer");
  await until("it is reported", isReported);
  assert.deepEqual((await store.call("GET", "eu", "/v1/conflicts")).conflicts, []);

  const newest = await admit(store, "ann", { permissions: OWN });
  await store.settle();
  await until("it is settled", async () => !(await isReported()));
  assert.deepEqual([await statuses(), (await as(store, "us", newest)("PUT", PAGE, 1)).status], [[401, 401, 401, 401], 200]);
});

test("a restore brings keys back and no right; a store that comes from the archive has its users", async (t) => {
  const store = await closed(t, { nodes: ["eu"] });
  const [ann, bob] = [await admit(store, "ann", { permissions: OWN }), await admit(store, "bob", { permissions: OWN })];
  const to = `file://${join(store.directory, "archive")}`;
  await store.call("PATCH", "eu", "/v1/admin/settings", { backup: { to, region: "eu" } });
  await as(store, "eu", ann)("PUT", PAGE, 1);
  await until("it is archived", () => store.atoll("eu", "backup", "create", "before"));
  await store.call("DELETE", "eu", PAGE);
  await store.call("DELETE", "eu", "/v1/access/users/ann");
  await store.atoll("eu", "restore", "--collection", "pages", "--backup", "before", "--mode", "AsOf");
  assert.deepEqual([await store.call("GET", "eu", PAGE), (await as(store, "eu", ann)("GET", PAGE)).status], [1, 401]);
  await assert.rejects(store.atoll("eu", "restore", "--collection", "atoll:access", "--backup", "before"));
  assert.doesNotMatch(await store.atoll("eu", "export", "pages") + await store.atoll("eu", "changes"), /atoll:access|digest/);

  await store.atoll("eu", "backup", "create", "after");
  const copy = await processes({ nodes: ["eu"], collections: COLLECTIONS, store: { name: "copy", id: "00000000000000bb" }, restoreFrom: { url: to }, token: store.token });
  t.after(() => copy.stop());
  const statuses = await Promise.all([undefined, ann, bob].map(async (token) => (await as(copy, "eu", token)("PUT", key("pages", "bob/a"), 1)).status));
  assert.deepEqual(statuses, [401, 401, 200]);
});
