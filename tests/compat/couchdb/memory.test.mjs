// A small request that repeats something large is either served without the copies, or reserves their memory.
import assert from "node:assert/strict";
import { after, test } from "node:test";

import { ask, call, processes, until } from "../../support/store.mjs";

process.env.ATOLL_MEMORY_LIMIT = "256Mi";
const store = await processes({ nodes: ["eu"], collections: [{ name: "notes", type: "Revisions" }, { name: "cache", type: "Mixed" }] });
after(() => store.stop());
const map = "function (doc) { emit(doc.n); }";
const many = (length, make) => Array.from({ length }, (_, n) => make(n));
const named = (count, value) => Object.fromEntries(many(count, (n) => [`n${n}`, value]));

async function database(name, ...docs) {
  const url = `${store.servers.eu}/couch/notes/${name}`;
  await call("PUT", url);
  for (const doc of docs) await call("POST", url, doc);
  return url;
}

async function lacksMemory(url, body) {
  const { status, json } = await ask("POST", url, body);
  assert.ok([413, 503].includes(status), `status ${status}`);
  assert.match(json.reason, /memory/);
}

const indexInfo = async (url, design) => (await call("GET", `${url}/_design/${design}/_info`)).view_index;
const rejections = async () => `${(await ask("GET", `${store.servers.eu}/metrics`)).bytes}`.match(/^atoll_memory_rejections_total.*/gm).sort();

/** Writes a document, and waits until the background tasks have indexed it. */
async function follows(url, design) {
  await call("POST", url, {});
  await until(`${design} has all changes`, async () => (await indexInfo(url, design)).updates_pending.total === 0);
}

test("queries share the URL's parameters, and all are checked before the first runs", async () => {
  const url = await database("queries", { _id: "_design/app", views: { n: { map } } }, { _id: "a", n: "a" });
  for (const list of ["_all_docs", "_design/app/_view/n"]) {
    const [at, queries] = [`${url}/${list}/queries?limit=1&keys=["a"${",0".repeat(500)}]`, many(999, () => ({}))];
    const { results } = await call("POST", at, { queries });
    assert.deepEqual(results.map(({ rows }) => rows[0].id), many(999, () => "a"));
    assert.equal((await ask("POST", at, { queries: [...queries, { limit: -1 }] })).status, 400);
  }
});

test("the keys of a view query share a long document id", async () => {
  const url = await database("keys", { _id: "_design/app", views: { n: { map } } }, { _id: "b", n: 0 });
  const { rows } = await call("POST", `${url}/_design/app/_view/n`, { keys: many(1000, () => 0), startkey_docid: "a".repeat(1e6), limit: 2 });
  assert.deepEqual(rows.map(({ id }) => id), ["b", "b"]);
});

test("_find can repeat a large field", async () => {
  const a = "x".repeat(1e6);
  const url = `${await database("fields", { a })}/_find`;
  assert.deepEqual((await call("POST", url, { selector: {}, fields: many(10_000, () => "a") })).docs, [{ a }]);
  assert.match((await ask("POST", url, { selector: {}, sort: many(500, () => "a") })).json.reason, /sort limit/);
});

test("the views of a design document share its library", async () => {
  const url = await database("library");
  await call("PUT", `${url}/_design/app?new_edits=false`, { _rev: "1-a", views: { lib: { a: "x".repeat(1e6) }, ...named(5000, { map }) } });
  assert.equal((await call("GET", `${url}/_design/app/_info`)).name, "app");
});

test("the documents of _bulk_get share a long atts_since", async () => {
  const url = await database("since", { _id: "a", _attachments: { f: { data: "eA==" } } });
  const atts_since = [...many(10_000, (n) => `1-${n}`), (await call("GET", `${url}/a`))._rev];
  const { results } = await call("POST", `${url}/_bulk_get`, { atts_since, docs: [{ id: "a" }, { id: "a", atts_since: [] }] });
  assert.deepEqual(results.map(({ docs }) => docs[0].ok._attachments.f.data), [undefined, "eA=="]);
});

test("_revs_diff, _missing_revs and open_revs report missing revisions", async () => {
  const url = await database("missing", { _id: "a" }, { _id: "b" });
  const [a, b] = [await call("GET", `${url}/a`), await call("GET", `${url}/b`)];
  const asked = { '"{': ["1-x", "1-y"], a: ["2-x"], b: [b._rev] };
  assert.deepEqual(await call("POST", `${url}/_revs_diff`, asked), { '"{': { missing: ["1-x", "1-y"] }, a: { missing: ["2-x"], possible_ancestors: [a._rev] } });
  assert.deepEqual(await call("POST", `${url}/_missing_revs`, asked), { missing_revs: { '"{': ["1-x", "1-y"], a: ["2-x"] } });
  assert.deepEqual(await call("POST", `${url}/_revs_diff`, {}), {});
  assert.deepEqual(await call("GET", `${url}/a?open_revs=["${a._rev}","2-x"]`), [{ ok: a }, { missing: "2-x" }]);
});

test("a view can require a module while it is compiled", async () => {
  const views = { lib: { a: "exports.n = 1" }, n: { map: `var a = require("views/lib/a"); ${map}` } };
  const url = await database("modules", { _id: "_design/app", views });
  assert.equal((await ask("PUT", `${url}/_design/other`, { views: { n: views.n } })).json.error, "compilation_error");
});

test("a long batch is counted before its operations are parsed", async () => {
  const { json } = await ask("POST", `${store.servers.eu}/v1/batch`, { operations: many(50_000, () => 0) });
  assert.match(json.detail, /at most 10000 operations/);
});

test("Mango indexes reserve the copies of their design document's id", async () => {
  const url = await database("indexes", { _id: `_design/${"x".repeat(7000)}`, language: "query", views: named(8000, { map: { fields: {} } }) });
  await lacksMemory(`${url}/_find`, { selector: {} });
});

test("_bulk_docs reserves resolved stubs, validators' reasons and parsed histories", async () => {
  const stubs = await database("stubs", { _id: "a", _attachments: named(1000, { data: "", content_type: "x".repeat(1024) }) });
  const reasons = await database("reasons", { _id: "_design/rule", validate_doc_update: "function () { throw {forbidden: 'x'.repeat(1e5)}; }" });
  const histories = await database("histories");
  const { _rev } = await call("GET", `${stubs}/a`);
  await lacksMemory(`${stubs}/_bulk_docs`, { docs: many(100, () => ({ _id: "a", _rev, _attachments: named(1000, { stub: true }) })) });
  await lacksMemory(`${reasons}/_bulk_docs`, { docs: many(1000, () => ({})) });
  const _revisions = { start: 20_000, ids: many(20_000, () => "a") };
  await lacksMemory(`${histories}/_bulk_docs`, { new_edits: false, docs: many(120, (n) => ({ _id: `d${n}`, _revisions })) });
});

test("overlapping fields keep their order, and their copies are reserved", async () => {
  const url = await database("aliases", { a: ["x".repeat(1e6)], b: { c: 1, d: [2] }, e: [3] });
  const { docs } = await call("POST", `${url}/_find`, { selector: {}, fields: ["e.00", "b.d.0", "b", "b.c", "absent", "e.0"] });
  assert.deepEqual(docs, [{ e: { "00": 3, 0: 3 }, b: { c: 1, d: [2] } }]);
  assert.deepEqual([docs[0], docs[0].b].flatMap(Object.keys), ["e", "b", "c", "d"]);
  const fields = many(300, (n) => `a.${"0".repeat(n + 1)}`);
  await lacksMemory(`${url}/_find`, { selector: {}, fields });
  await call("POST", `${url}/_index`, { index: { fields } });
  await lacksMemory(`${url}/_find`, { selector: {}, sort: fields });
  await call("DELETE", url);
});

test("an index that is too large is retried in the background only after a query", async (t) => {
  const large = { _id: "a", a: ["x".repeat(1e6)] };
  const url = await database("oversized", large, { _id: "_design/small", views: { n: { map } } });
  t.after(() => call("DELETE", url));
  const fields = many(300, (n) => `a.${"0".repeat(n + 1)}`);
  const find = (options) => ask("POST", `${url}/_find`, { selector: {}, sort: fields, ...options });
  const remove = async () => call("DELETE", `${url}/a?rev=${(await call("GET", `${url}/a`))._rev}`);
  await call("POST", `${url}/_index`, { index: { fields }, ddoc: "large" });
  await call("GET", `${url}/_design/small/_view/n`);
  await until("the node is too small", async () => (await find()).status === 413);
  const before = await rejections();
  // Each round of the small view is also a round of the large index.
  for (let round = 0; round < 4; round++) await follows(url, "small");
  assert.deepEqual(await rejections(), before);
  assert.equal((await indexInfo(url, "large")).updater_running, false);

  await remove();
  assert.equal((await find()).status, 200);
  await follows(url, "large");

  await call("POST", url, large);
  await until("the background update fails", async () => !(await indexInfo(url, "large")).updater_running);
  await remove();
  assert.equal((await find({ update: false })).status, 200);
  await follows(url, "large");
});

test("the indexes of a design document do not parse it again after each write", async (t) => {
  const url = await database("unchanged");
  t.after(() => call("DELETE", url));
  const design = { _rev: "1-a", views: named(4, { map }), data: many(100_000, () => ({ a: 0 })) };
  await call("PUT", `${url}/_design/app?new_edits=false`, design);
  for (const view of Object.keys(design.views)) {
    await until(`${view} is built`, () => call("GET", `${url}/_design/app/_view/${view}`));
    const { id } = await call("POST", url, { n: view });
    await until(`${view} follows its database`, async () => (await call("GET", `${url}/_design/app/_view/${view}?stale=ok`)).rows.some((row) => row.id === id));
  }
  // Only two parsed copies fit, so tasks that parsed the document after the same write would reject each other.
  await call("POST", url, { _id: "_design/small", views: { n: { map } } });
  await call("GET", `${url}/_design/small/_view/n`);
  const before = await rejections();
  for (let round = 0; round < 3; round++) await follows(url, "small");
  assert.deepEqual(await rejections(), before);
});

test("views that fail for each other's memory catch up one at a time", async (t) => {
  const url = await database("competing", { _id: "_design/app", views: named(20, { map: "function (doc) { emit(doc._id, doc.a); }" }) });
  t.after(() => call("DELETE", url));
  for (let n = 0; n < 20; n++) await call("GET", `${url}/_design/app/_view/n${n}`);
  const before = await rejections();
  await call("POST", url, { a: "x".repeat(5e6) });
  await until("all views have the document", async () => (await indexInfo(url, "app")).updates_pending.total === 0, 300);
  assert.notDeepEqual(await rejections(), before);
});

test("a batch reserves the parsed elements of a Mixed key", async () => {
  const put = (count) => ({ operations: [{ collection: "cache", key: "k", put: { list: many(count, () => 0) } }] });
  const { status, json } = await ask("POST", `${store.servers.eu}/v1/batch`, put(1_000_000));
  assert.equal(status, 413);
  assert.match(json.detail, /memory/);
  await call("POST", `${store.servers.eu}/v1/batch`, put(40_000));
});

test("idle feeds keep only the memory of their document ids", async (t) => {
  const url = await database("feeds", { _id: "d7" }, { _id: "other" });
  const [ids, closing] = [many(250_000, (n) => `d${n}`), new AbortController()];
  t.after(() => closing.abort());
  // Parsing each list reserves 39 MiB, which needs either the whole pool or the whole overflow.
  for (const doc_ids of [JSON.stringify(ids), ...many(3, () => ids)]) {
    const request = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ doc_ids }), signal: closing.signal };
    const response = await fetch(`${url}/_changes?feed=continuous&heartbeat=true&filter=_doc_ids`, request);
    assert.equal(response.status, 200);
    const { value } = await response.body.getReader().read();
    assert.equal(JSON.parse(Buffer.from(value).toString()).id, "d7");
  }
  await call("PUT", `${url}/large`, { text: "x".repeat(3e6) });
});
