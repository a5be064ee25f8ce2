// The Data page, checked against what the regions store.
import assert from "node:assert/strict";
import { test } from "node:test";

import { WITH_BROWSER, loaded, visit } from "./browser.mjs";
import { many } from "./ledger.mjs";
import { customer, emptyStore } from "./sample.mjs";

test("the Data page", WITH_BROWSER, async (t) => {
  const store = await emptyStore(t);
  const CONFLICTED = ["customers", "sessions"];
  await store.write("eu", "customers", many(30, (n) => ({ key: `c${10 + n}`, put: customer(n) })));
  await store.write("eu", "sessions", [{ key: "c10", put: customer(0) }]);
  await store.call("PUT", "eu", "/couch/notes/ann");
  await store.apart(async () => {
    for (const region of store.regions) {
      for (const collection of CONFLICTED) await store.write(region, collection, [{ key: "c10", patch: { address: { city: region } } }]);
      await store.write(region, "profiles", [{ key: "ann", ops: { put: { city: region } } }]);
      for (const id of ["both", region]) await store.call("PUT", region, `/couch/notes/ann/${id}`, { region });
    }
  });
  const page = await visit(t, `${store.servers.eu}/console/`);
  const texts = (/** @type {string} */ selector) => page.locator(selector).allTextContents();
  /** Waits until the change has reached all regions. */
  const applied = async () => {
    await page.locator(".notice.good button").click();
    await Promise.all([loaded(page), store.settle()]);
  };
  const save = async (/** @type {(value: object) => object} */ edit) => {
    await page.enter("Value", JSON.stringify(edit(JSON.parse(await page.getByLabel("Value").inputValue()))));
    await page.press("Save");
  };
  const openFields = async (/** @type {string} */ collection) => (await store.open(`collection=${collection}`)).map(({ field }) => field);

  await t.test("lists collections with their sizes and settings, and replaces an outdated count of conflicts", async () => {
    const { collections } = await store.call("GET", "eu", "/v1/inspect/collections");
    const json = { collections: collections.map((one) => ({ ...one, counting: false, openConflicts: 0 })) };
    await page.route("**/inspect/collections", (route) => route.fulfill({ json }), { times: 1 });
    await page.open("Data");
    await page.getByRole("row", { name: /customers Document 30 [\d.]+ KiB KeepSiblings In any region \/email 1/ }).waitFor();
  });

  await t.test("pages and filters Documents, and keeps both in the history", async () => {
    await page.open("Data?collection=customers");
    await page.press("Next page");
    await page.follow("c39");
    await page.shows("Same in all regions");
    await page.goBack();
    await page.shows("Page 2");
    assert.deepEqual(await texts("tbody th"), ["c35", "c36", "c37", "c38", "c39"]);
    await page.getByLabel("Comparison").selectOption("$gt");
    for (const [label, text] of [["Where field", "orders"], ["Compared with", "25"], ["Selector", '{"address.city": "Lima"}'], ["Columns", "address.city, orders"]]) await page.enter(label, text);
    await page.press("Find");
    await page.reload();
    await loaded(page);
    assert.deepEqual(await texts("tbody tr > *"), ["c36", '"Lima"', "26", "c39", '"Lima"', "29"]);
    await page.open("Data?collection=customers&selector={");
    await page.shows("Invalid JSON");
  });

  await t.test("saving fields, including nulls, keeps the expiry, and the conflict of another field", async () => {
    for (const collection of CONFLICTED) {
      const before = await store.read(collection, "c10");
      const edit = (/** @type {any} */ value) => ({ ...value, plan: undefined, orders: {}, address: { ...value.address, lines: [null] }, name: null, "a/b": { c: null, d: 1 } });
      await page.open(`Data?collection=${collection}&key=c10`);
      await save(edit);
      await applied();
      const after = await store.read(collection, "c10");
      assert.deepEqual([after.value, after.expiresAt, await openFields(collection)], [JSON.parse(JSON.stringify(edit(before.value))), before.expiresAt, ["/address/city"]]);
    }
    await page.open("Data?collection=profiles&key=ann");
    for (const [name, text] of [["Field", "age"], ["JSON", "7"]]) await page.getByRole("textbox", { name }).fill(text);
    await page.press("Change");
    await applied();
    assert.deepEqual([(await store.read("profiles", "ann")).value.age, await openFields("profiles")], [7, ["/city"]]);
  });

  await t.test("sets and removes an expiry", async () => {
    await page.open("Data?collection=customers&key=c10");
    await page.enter("Expiry", "2099-01-01T00:00:00Z");
    await page.press("Set expiry");
    await page.confirm();
    await applied();
    assert.match((await store.read("customers", "c10")).expiresAt, /^2099-01-01/);
    await page.press("Remove expiry");
    await applied();
    assert.deepEqual([(await store.read("customers", "c10")).expiresAt, await openFields("customers")], [undefined, ["/address/city"]]);
  });

  await t.test("asks before a save resolves a conflict", async () => {
    for (const change of [{ address: null }, { address: "unknown" }]) {
      await page.open("Data?collection=customers&key=c10");
      await save((value) => ({ ...value, ...change }));
      assert.match(await page.getByRole("alertdialog").textContent(), /\/address\/city/);
      await page.press("Cancel");
    }
    assert.deepEqual(await openFields("customers"), ["/address/city"]);
    await save((value) => ({ ...value, address: {} }));
    await page.confirm();
    await applied();
    assert.deepEqual([(await store.read("customers", "c10")).value.address, await openFields("customers")], [{}, []]);
  });

  await t.test("flags conflicted CouchDB documents", async () => {
    await page.open("Data?collection=notes");
    assert.deepEqual(await texts("th:has(.flag) .name"), ["ann:both"]);
  });

  await t.test("pages a Redis list, and never edits by an outdated index", async () => {
    const list = many(30, (n) => `job\r\n${n}`);
    await store.write("eu", "cache", [{ key: "jobs", put: { list } }]);
    await page.open("Data?collection=cache&key=jobs");
    await page.press("Next page");
    await page.shows("Page 2");
    await page.press("Edit");
    await save((value) => `${value}!`);
    await applied();
    assert.deepEqual((await store.read("cache", "jobs")).value.list, list.with(25, "job\r\n25!"));
    await store.write("eu", "cache", [{ key: "jobs", put: { list: ["first", ...list] } }]);
    await page.press("Next page");
    await page.shows("The list has changed");
    assert.ok(!(await texts("td button")).includes("Edit"));
    await page.press("Delete");
    await page.confirm();
    await page.shows("the key has changed since");
  });

  await t.test("adds and removes the elements of Redis keys", async () => {
    for (const [type, before, fields, after] of [["hash", { a: "1" }, { "New field": "b", "New value": "2" }, { b: "2" }], ["set", ["a"], { "New member": "b" }, ["b"]]]) {
      await store.write("eu", "cache", [{ key: type, put: { [type]: before } }]);
      await page.open(`Data?collection=cache&key=${type}`);
      await page.press("Remove");
      await page.press("Cancel");
      for (const [label, text] of Object.entries(fields)) await page.enter(label, text);
      await page.press("Add");
      if (type === "hash") await page.confirm();
      await applied();
      await page.getByRole("row", { name: /^a / }).getByText("Remove").click();
      await page.confirm();
      await applied();
      assert.deepEqual((await store.read("cache", type)).value, { [type]: after });
    }
  });

  await t.test("appends to a list and a stream", async () => {
    await page.open("Data?collection=cache&key=jobs");
    await store.write("eu", "cache", [{ key: "jobs", put: { list: ["changed"] } }, { key: "events", put: { stream: { entries: [{ id: "1-0", fields: ["a", "1"] }], lastId: "1-0" } } }]);
    await page.enter("New last element", "new");
    await page.press("Append");
    await applied();
    assert.deepEqual((await store.read("cache", "jobs")).value.list, ["changed", "new"]);
    await page.open("Data?collection=cache&key=events");
    await page.enter("New entry", '["b", "ü"]');
    await page.press("Append");
    await applied();
    const { elements } = await store.call("GET", "us", "/v1/inspect/elements?collection=cache&key=events");
    assert.deepEqual(elements.map(({ value }) => JSON.parse(value)), [["a", "1"], ["b", "ü"]]);
  });

  await t.test("never reports an unreachable region as equal", async () => {
    await store.kill("us");
    await page.open("Data?collection=customers&key=c11");
    await page.shows("Not all regions could be read");
  });

  await t.test("keeps the failure of a save visible when a finding arrives", async () => {
    await page.enter("Value", "{");
    await page.press("Save");
    await page.shows("Invalid JSON");
    const json = { regions: [], findings: [{ name: "Example", subject: "eu", summary: "example" }] };
    await page.route("**/v1/overview", (route) => route.fulfill({ json }));
    await page.shows("New finding: example");
    assert.match((await texts(".notice.bad")).join(), /Invalid JSON/);
  });
});
