// The routes under /v1/inspect, for users with limited permissions.
import assert from "node:assert/strict";
import { test } from "node:test";

import { until } from "../../support/store.mjs";
import { OWN, admit, as, closed, key, may } from "./people.mjs";

test("an owner resolves conflicts within the validator's rules, and others learn only that rows may be hidden", async (t) => {
  const store = await closed(t, { nodes: ["eu", "eu-1", "eu-2", "us"] });
  const ann = as(store, "eu-1", await admit(store, "ann", { permissions: OWN }));
  const bob = as(store, "eu-1", await admit(store, "bob", { permissions: OWN }));
  const reader = as(store, "eu-1", await admit(store, "reader", { permissions: [may("Read", "*")] }));
  await store.call("PUT", "eu", "/couch/notes/ann");
  await store.call("PUT", "eu", "/couch/notes/ann/_design/rules", { validate_doc_update: "function (doc) { if (doc.admin) throw { forbidden: 'no admins' }; }" });
  await store.settle();
  await store.links("pause");
  for (const region of ["eu", "us"]) for (const path of ["/couch/notes/ann/a", key("pages", "ann/a")]) await store.call("PUT", region, path, { region });
  await store.links("resume");
  await store.settle();

  assert.deepEqual((await bob("GET", "/v1/inspect/conflicts")).json, { conflicts: [], restricted: true });
  const [pages] = (await bob("GET", "/v1/inspect/collections?collection=pages")).json.collections;
  assert.deepEqual([pages.keys, pages.openConflicts, pages.failure.reason], [undefined, undefined, "Forbidden"]);
  const { conflicts, restricted } = (await reader("GET", "/v1/inspect/conflicts")).json;
  assert.deepEqual([conflicts.length, restricted], [2, false]);

  for (const { id, collection } of conflicts) {
    const path = `/v1/inspect/conflicts/${id}`;
    assert.equal((await reader("GET", path)).json.actions[0].rejection.reason, "Forbidden");
    const { actions, question } = (await ann("GET", path)).json;
    assert.deepEqual(actions.flatMap(({ action, rejection }) => (rejection ? [] : [action])), ["take", "take", "value", "delete"]);
    const settle = async (/** @type {object} */ value) => (await ann("POST", "/v1/conflicts/settle", { collection, places: [{ id, tag: question.tag }], value })).json;
    if (collection === "notes") assert.equal((await settle({ admin: true })).skipped[0].reason, "no admins");
    assert.equal((await settle({ region: "both" })).settled, 1);
    await store.settle();
    assert.equal((await store.call("GET", "us", path)).resolution.user, "ann");
    assert.equal((await bob("GET", path)).status, 404);
  }
  const { regions } = (await ann("GET", "/v1/inspect/copies?collection=notes&key=ann:a")).json;
  assert.deepEqual(regions.map(({ item, summary }) => summary.conflict ?? item.value.region), ["both", "both"]);
  const { nodes } = (await ann("GET", "/v1/inspect/nodes")).json;
  assert.deepEqual(nodes.map(({ memory }) => memory.budgetBytes > 0), [true, true, true]);
});

test("a removal is listed until every region has it", async (t) => {
  const store = await closed(t, { nodes: ["eu", "us"] });
  await admit(store, "ann", { permissions: OWN });
  await store.settle();
  await store.links("pause");
  await store.call("DELETE", "eu", "/v1/access/users/ann");
  const { removals } = await store.call("GET", "eu", "/v1/inspect/removals");
  assert.deepEqual(removals.map(({ kind, notYet }) => `${kind} ${notYet}`).sort(), ["token us", "user us"]);
  await store.links("resume");
  await until("us confirms the removal", async () => (await store.call("GET", "eu", "/v1/inspect/removals")).total === 0);
});
