// The data API. Requests made through `atoll` count toward the coverage of the OpenAPI document.
import assert from "node:assert/strict";

import { eu, keys, partitioned, rejects, us } from "./fixture.mjs";

/** A Yjs update that inserts "hi" into the Y.Text named "t". */
const YJS_UPDATE = [1, 1, 1, 0, 4, 1, 1, 116, 2, 104, 105, 0];

export default {
  async "values come back as they were written, under any key"({ atoll, key }) {
    for (const [name, value] of [["/?#% +é\u2028", { a: [1, null] }], ["null", null], ["bytes", { bytes: [0, 255] }]]) {
      await atoll("put", ["pages", key + name, value]);
      assert.deepEqual((await atoll("get", ["pages", key + name])).value, value);
    }
    assert.deepEqual([await atoll("delete", ["pages", `${key}null`]), await atoll("delete", ["pages", `${key}null`])], [true, false]);
    assert.equal(await atoll("get", ["pages", `${key}null`]), null);
    const changes = await atoll("changes", [], { prefix: `${key}/`, values: true });
    assert.deepEqual(changes.map(({ item }) => item.value), [{ a: [1, null] }]);
  },

  async "errors have a reason"({ atoll, key }) {
    await atoll("put", ["users", key, { n: 1 }], { ifNoneMatch: "*" });
    const { etag } = await atoll("get", ["users", key]);
    await atoll("patch", ["users", key, { n: 2 }], { ifMatch: etag });
    await rejects(atoll("patch", ["users", key, { n: 3 }], { ifMatch: etag }), "PreconditionFailed");
    await rejects(atoll("delete", ["nothing", key]), "UnknownCollection");
    await rejects(atoll("delete", ["users", ".."]), "InvalidKey");
    await rejects(atoll("put", ["users", key, {}], { ifMach: etag }), "InvalidArgument");
  },

  async "pages and lookups are iterators"({ atoll, key }) {
    const names = [0, 1, 2, 3, 4].map((n) => key + n);
    await atoll("batch", [names.map((name) => ({ collection: "users", key: name, put: { zip: key } }))]);
    assert.deepEqual(keys(await atoll("items", ["users"], { prefix: key, page: 2 })), names);
    assert.deepEqual(keys(await atoll("find", ["users", "/zip", key], { page: 2 })), names);
  },

  async "siblings are not taken for a value, and are resolved"({ atoll, open, key }) {
    await partitioned(() => Promise.all([eu, us].map((region, n) => open([region])("put", ["notes", key, n], { expiresAfter: "1h" }))));
    await rejects(atoll("value", ["notes", key]), "Siblings");
    assert.deepEqual((await atoll("get", ["notes", key], { deleted: true })).siblings.sort(), [0, 1]);
    const { value, expires } = await atoll("resolve", ["notes", key, { callback: "sort" }]);
    assert.deepEqual([value, expires > 0], [[0, 1], true]);
  },

  async "a null option is absent, and never removes a condition"({ atoll, key }) {
    const absent = { idempotencyKey: null, expiresAfter: null, writeConcern: null, ifNoneMatch: null, timeoutMs: null };
    for (let n = 0; n < 3; n++) await atoll("operate", ["votes", key, { increment: 1 }], absent);
    for (let n = 0; n < 2; n++) await atoll("operate", ["votes", key, { increment: 10 }], { idempotencyKey: key });
    assert.equal(await atoll("value", ["votes", key], { consistency: null }), 13);
    await atoll("put", ["pages", key, "free"]);
    const listing = { prefix: key, start: null, end: null, page: null, limit: null, reverse: null, filter: null, fields: null };
    assert.deepEqual(keys(await atoll("items", ["pages"], listing)), [key]);
    await rejects(atoll("put", ["pages", key, "sold"], { ifMatch: null }), "InvalidHeader");
    await rejects(atoll("batch", [[{ collection: "pages", key, put: "sold", ifMatch: null }]]), "InvalidArgument");
    assert.equal(await atoll("value", ["pages", key]), "free");
  },

  async "arguments that worked in 0.3.0 are accepted"({ atoll, open, key }) {
    const createOnly = [{ collection: "pages", key, put: 1, ifMatch: null, ifNoneMatch: "*" }];
    await atoll("batch", [createOnly]);
    await rejects(atoll("batch", [createOnly]), "PreconditionFailed");
    await atoll("put", ["pages", key, "<p>"], { mediaType: "text/html" });
    assert.equal(await open([eu], { returnAfterMs: -1 })("value", ["pages", key]), "<p>");
    assert.equal((await atoll("changes", [], { prefix: key, values: "true", follow: "" })).at(-1).item.value, "<p>");
  },

  async "an argument that cannot be obeyed is rejected"({ atoll, key, language }) {
    // In Go, a null string is empty, nested bytes round-trip as base64, and a misspelled batch member does not compile.
    const isGo = language === "go";
    await atoll("put", ["pages", key, "kept"]);
    const calls = [
      ["put", ["pages", null, 1], {}, isGo ? "InvalidKey" : "InvalidArgument"],
      ["create", ["pages", "<p>"], { mediaType: "text/html" }],
      ["put", ["pages", key, 1], { context: null }, "InvalidToken"],
      ["put", ["pages", key, 1], { idempotencyKey: {} }],
      ["put", ["pages", key, 1], { idempotencyKey: false }],
      ["put", ["pages", key, 1], { idempotencyKey: "a\nb" }, "InvalidHeader"],
      ["put", ["pages", key, 1], { ifMatch: "" }, "InvalidHeader"],
      ["put", ["pages", key, 1], { timeoutMs: -1 }, "Timeout"],
      ["put", ["pages", key, 1], { timeoutMs: 0 }, "Timeout"],
      ...(isGo ? [] : [["put", ["pages", key, { nested: { bytes: [1] } }]]]),
      ["batch", [[{ collection: "pages", key, put: 1, if_match: "*" }]], {}, isGo ? "InvalidArgument" : "InvalidValue"],
      ["deletePrefix", ["pages", key], { ifMatch: "*" }],
      ["deletePrefix", ["pages", null], {}, "InvalidValue"],
      ["update", ["pages", key, { callback: "nothing" }]],
      ["settle", ["pages"], { delete: true, places: null }],
      ["getMany", [["ab"]]],
      ["get", ["pages", key], { consistency: "strong" }, "InvalidHeader"],
      ["items", ["pages"], { reverse: "false" }],
      ["items", ["pages"], { limit: -1 }],
      ["items", ["pages"], { from: "a" }, "InvalidValue"],
      ["items", ["users"], { field: "/zip", prefix: "a" }, "InvalidValue"],
      ["find", ["users", "/zip", ["a"]]],
    ];
    const arity = {
      get: 2, getMany: 1, getText: 2, items: 1, keys: 1, find: 3, page: 1, count: 1, changes: 0, put: 3, patch: 3, operate: 3, create: 2,
      delete: 2, deletePrefix: 2, update: 3, resolve: 3, conflicts: 0, conflict: 1, question: 1, settle: 1, advice: 0, subscribe: 1,
      searchConflicts: 0, inspectConflict: 1, previewResolutions: 1, inspectCollections: 0, inspectKeys: 1, inspectCopies: 2, listElements: 2, changeElement: 1,
    };
    for (const [name, args, options, reason = "InvalidArgument"] of calls) {
      await assert.rejects(atoll(name, args, options), { reason }, JSON.stringify([name, args, options]));
    }
    for (const [name, count] of Object.entries(arity)) {
      await assert.rejects(atoll(name, ["pages", key, 1].slice(0, count), { misspelled: null }), { reason: "InvalidArgument", message: /misspelled/ }, name);
    }
    assert.equal(await atoll("value", ["pages", key]), "kept");
  },

  async "listings have ranges, order, limits, counts and page tokens"({ atoll, key }) {
    const names = [0, 1, 2, 3, 4].map((n) => key + n);
    await atoll("batch", [names.flatMap((name, day) => [
      { collection: "users", key: name, put: { zip: name } },
      { collection: "orders", key: name, put: { customer: key, day } },
    ])]);
    for (const [collection, query, expected] of [
      ["users", { start: names[1], end: names[4] }, [1, 2, 3]],
      ["users", { prefix: key, reverse: true }, [4, 3, 2, 1, 0]],
      ["users", { field: "/zip", from: names[1], to: names[3], reverse: true }, [3, 2, 1]],
      ["orders", { field: "/customer", equals: key, from: 0, to: 2 }, [0, 1, 2]],
    ]) {
      const all = expected.map((n) => names[n]);
      assert.deepEqual(keys(await atoll("items", [collection], { ...query, page: 2 })), all);
      assert.deepEqual(await atoll("keys", [collection], { ...query, page: 2, limit: 3 }), all.slice(0, 3));
      assert.equal(await atoll("count", [collection], query), all.length);
      const first = await atoll("page", [collection], { ...query, limit: 2 });
      const rest = await atoll("page", [collection], { ...query, start: first.next });
      assert.deepEqual([keys(first.items), keys(rest.items), rest.next], [all.slice(0, 2), all.slice(2), null]);
    }
    assert.deepEqual(keys(await atoll("find", ["orders", "/customer", key], { from: 3, reverse: true })), [names[4], names[3]]);
    assert.deepEqual(await atoll("items", ["users"], { limit: 0 }), []);
  },

  async "a multi-get keeps the order of its keys at every consistency level"({ atoll, key, recorded }) {
    const { etag, seenBy } = await atoll("put", ["pages", key, 1], { writeConcern: "all" });
    assert.deepEqual(seenBy.sort(), ["eu", "us"]);
    const traceparent = `00-${"1".repeat(32)}-${"2".repeat(16)}-00`;
    for (const consistency of ["leader", "session", "any", "home"]) {
      const [missing, found] = await atoll("getMany", [[["users", key], ["pages", key]]], { consistency, traceparent });
      const { headers } = recorded.at(-1);
      assert.deepEqual([missing, found.value, found.etag], [null, 1, etag]);
      assert.deepEqual([headers["atoll-consistency"], headers.traceparent], [consistency, traceparent]);
    }
  },

  async "a write with a context keeps the versions that it has not read"({ atoll, key }) {
    await atoll("put", ["notes", key, 1]);
    const { context } = await atoll("get", ["notes", key]);
    await atoll("put", ["notes", key, 2]);
    await atoll("put", ["notes", key, 3], { context });
    assert.deepEqual((await atoll("get", ["notes", key])).siblings.sort(), [2, 3]);
    assert.deepEqual((await atoll("resolve", ["notes", key, { callback: "sort" }])).value, [2, 3]);
  },

  async "a batch supports every operation, and returns the generated key"({ atoll, key }) {
    const [gone, touched] = [await atoll("create", ["pages", 1]), await atoll("create", ["pages", { bytes: [7] }])];
    const expiresAt = new Date(Date.now() + 3_600_000);
    const check = { collection: "pages", key: `${key}absent`, check: true };
    const receipt = await atoll("batch", [[
      { collection: "users", create: { n: 1 } },
      { collection: "users", key, patch: { n: 2 } },
      { collection: "votes", key, ops: { increment: 3 } },
      { collection: "pages", key, put: { bytes: [255] }, mediaType: "image/png" },
      { collection: "pages", key: touched, touch: true, expiresAt },
      { collection: "pages", key: gone, delete: true },
      { ...check, ifNoneMatch: "*" },
    ]]);
    const items = await atoll("getMany", [[["users", receipt.key], ["users", key], ["votes", key], ["pages", key], ["pages", touched], ["pages", gone]]]);
    assert.deepEqual(items.map((item) => item?.value), [{ n: 1 }, { n: 2 }, 3, { bytes: [255] }, { bytes: [7] }, undefined]);
    assert.deepEqual([items[3].mediaType, items[4].expires], ["image/png", expiresAt.getTime()]);
    await rejects(atoll("batch", [[{ ...check, ifMatch: "*" }]]), "PreconditionFailed");
  },

  async "a repeated delete by prefix returns the first result, and spares newer keys"({ atoll, key }) {
    const write = (...names) => atoll("batch", [names.map((name) => ({ collection: "pages", key: key + name, put: name }))]);
    const remove = (prefix, id) => atoll("deletePrefix", ["pages", key + prefix], { page: 2, idempotencyKey: id });
    const [full, empty] = [crypto.randomUUID(), crypto.randomUUID()];
    await write("a1", "a2", "a3");
    assert.deepEqual([await remove("a", full), await remove("b", empty)], [3, 0]);
    await write("a1", "a4", "b1");
    assert.deepEqual([await remove("a", full), await remove("b", empty)], [3, 0]);
    await rejects(remove("b", full), "IdempotencyKeyReused");
    assert.equal((await atoll("items", ["pages"], { prefix: key })).length, 3);
  },

  async "a delete by prefix covers all pages, and soft-deleted Documents stay readable"({ atoll, key }) {
    await atoll("batch", [["a1", "a2", "a3", "b"].map((name) => ({ collection: "orders", key: key + name, put: { name } }))]);
    assert.equal(await atoll("deletePrefix", ["orders", `${key}a`], { page: 2 }), 3);
    assert.deepEqual((await atoll("items", ["orders"], { prefix: key, deleted: true })).map(({ deleted }) => deleted), [true, true, true, false]);
    assert.deepEqual(await atoll("value", ["orders", `${key}a1`], { deleted: true }), { name: "a1" });
    assert.equal(await atoll("get", ["orders", key], { deleted: true }), null);
  },

  async "concurrent updates all count, and keep the expiry and media type"({ atoll, key }) {
    const results = await Promise.all([1, 2, 3, 4].map(() => atoll("update", ["users", key, { callback: "increment" }])));
    assert.deepEqual([results.map(({ n }) => n).sort(), await atoll("value", ["users", key])], [[1, 2, 3, 4], { n: 4 }]);
    await atoll("put", ["pages", key, { bytes: [255] }], { mediaType: "image/png", expiresAfter: "1h" });
    const before = await atoll("get", ["pages", key], { deleted: true });
    await atoll("update", ["pages", key, { callback: "same" }]);
    const after = await atoll("get", ["pages", key]);
    assert.deepEqual([after.value, after.mediaType, after.expires], [before.value, "image/png", before.expires]);
    await atoll("update", ["pages", key, { callback: "same" }], { expiresAfter: "never" });
    assert.equal((await atoll("get", ["pages", key])).expires, null);
  },

  async "a Text can be read in every format"({ atoll, key }) {
    const read = (options) => atoll("getText", ["pads", key], options);
    assert.equal(await read(), null);
    await atoll("operate", ["pads", key, { update: Buffer.from(YJS_UPDATE).toString("base64") }]);
    const formats = [{}, { text: "t", at: new Date(Date.now() + 60_000) }, { map: "m" }, { array: "a" }, { xml: "x" }];
    assert.deepEqual(await Promise.all(formats.map(read)), [{ bytes: YJS_UPDATE }, "hi", {}, [], ""]);
    assert.equal((await read({ versions: true })).pieces, 1);
  },

  async "a followed feed ends at its limit"({ atoll, key }) {
    const { session } = await atoll("put", ["pages", key, 0]);
    await atoll("batch", [[1, 2, 3].map((n) => ({ collection: "pages", key: key + n, put: n }))]);
    assert.deepEqual(keys(await atoll("changes", [], { since: session, collection: "pages", follow: true, limit: 2 })), [`${key}1`, `${key}2`]);
  },

  async "conflicts can be listed, followed, inspected and settled"({ atoll, open, key }) {
    const names = [0, 1, 2].map((n) => key + n);
    const write = (region, put) => open([region])("batch", [names.map((name) => ({ collection: "notes", key: name, put }))]);
    await partitioned(() => Promise.all([write(eu, "eu"), write(us, "us")]));
    const filter = { collection: "notes", state: "open" };
    const rows = await atoll("conflicts", [], { ...filter, page: 2 });
    const [{ id, kind, key: first }] = rows;
    assert.deepEqual(keys(rows).sort(), names);
    assert.deepEqual(keys(await atoll("conflicts", [], { ...filter, kind, follow: true }, 3)).sort(), names);
    assert.deepEqual((await atoll("conflicts", [], { ...filter, values: false, limit: 1 })).map(({ versions }) => "value" in versions[0]), [false]);
    assert.deepEqual((await atoll("conflict", [id])).versions.map(({ value }) => value).sort(), ["eu", "us"]);
    assert.deepEqual((await atoll("get", ["notes", first], { siblings: true })).siblings.sort(), ["eu", "us"]);
    assert.equal(await atoll("conflict", ["0".repeat(32)]), null);
    assert.ok((await atoll("advice", [], { collection: "notes", since: new Date(1000) })).collections[0].conflicts >= 3);

    const plan = await atoll("settle", ["notes"], { delete: true, dryRun: true, page: 2 });
    assert.deepEqual([plan.settled, keys(plan.places).sort()], [0, names]);
    const { tag } = await atoll("question", [id]);
    assert.equal((await atoll("settle", ["notes"], { value: null, places: [{ id, tag }] })).settled, 1);
    assert.equal((await atoll("settle", ["notes"], { take: "us", kind, field: "", page: 1 })).settled, 2);
    assert.deepEqual((await atoll("items", ["notes"], { prefix: key })).map(({ value }) => value), names.map((name) => (name === first ? null : "us")));
  },
};
