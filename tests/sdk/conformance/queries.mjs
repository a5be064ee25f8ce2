// Filters, projections, selector conditions, and the metadata of listed items.
import assert from "node:assert/strict";

import { relay } from "../relay.mjs";
import { eu, keys, parameters, rejects } from "./fixture.mjs";

export default {
  async "listings and lookups take a filter and a projection"({ atoll, key }) {
    await atoll("batch", [[0, 1, 2, 3].map((n) => ({ collection: "users", key: key + n, put: { zip: key, n, "a,b": { c: n, d: 0 } } }))]);
    const [filter, matching] = [{ zip: key, n: { $gte: 2 } }, [key + 2, key + 3]];
    assert.deepEqual(await atoll("keys", ["users"], { filter, page: 1 }), matching);
    assert.equal(await atoll("count", ["users"], { filter }), 2);
    const { items, scanned, index } = await atoll("page", ["users"], { filter, fields: ["n"] });
    assert.deepEqual([items.map(({ value }) => value), scanned, index], [[{ n: 2 }, { n: 3 }], 4, "/zip"]);
    const found = await atoll("find", ["users", "/zip", key], { filter: { n: 1 }, fields: ["a,b.c", "n"] });
    assert.deepEqual(found.map(({ value }) => value), [{ "a,b": { c: 1 }, n: 1 }]);
  },

  async "a listing continues after an empty page, with the same filter and fields"({ open, t }) {
    const way = await relay(t, eu);
    way.intercept = (request) => ({ body: JSON.stringify(parameters(request).start ? { items: [{ key: "k", value: {}, etag: "e" }] } : { items: [], next: "+" }) });
    const items = await open([way.address])("items", ["users"], { filter: { n: "&é" }, fields: ["a,b", "c\\,d\\.e", "f\\", "g"], limit: 1 });
    assert.deepEqual(items.map(({ etag }) => etag), ["e"]);
    assert.deepEqual(parameters(way.log[1]), { filter: '{"n":"&é"}', fields: "a\\,b,c\\,d\\.e,f\\\\,g", start: "+", limit: "1", values: "true", etags: "true" });
  },

  async "the ETag of a listed item permits one write"({ atoll, key }) {
    await atoll("put", ["users", key, { zip: key }]);
    for (const [n, query] of [{ prefix: key }, { field: "/zip", equals: key }, { filter: { zip: key }, fields: ["zip"] }].entries()) {
      const [{ etag }] = await atoll("items", ["users"], query);
      await atoll("patch", ["users", key, { n }], { ifMatch: etag });
      await rejects(atoll("patch", ["users", key, { n: -1 }], { ifMatch: etag }), "PreconditionFailed");
    }
  },

  async "every write of a key obeys a selector"({ atoll, key }) {
    await atoll("put", ["users", key, { n: 0 }]);
    const writes = [
      (options) => atoll("put", ["users", key, { n: 1 }], options),
      (options) => atoll("patch", ["users", key, { n: 2 }], options),
      (options) => atoll("operate", ["users", key, { touch: true }], { ...options, expiresAfter: "1h" }),
      (options) => atoll("batch", [[{ collection: "users", key, patch: { n: 3 }, ...options }]]),
      (options) => atoll("delete", ["users", key], options),
    ];
    for (const write of writes) {
      const { n } = await atoll("value", ["users", key]);
      await rejects(write({ if: { n: { $gt: n } } }), "PreconditionFailed");
      await write({ if: { n } });
    }
    assert.equal(await atoll("get", ["users", key]), null);
  },

  async "a selector or projection that cannot apply is rejected"({ atoll, key, recorded }) {
    const before = recorded.length;
    for (const call of [
      ...[null, "{}", []].flatMap((selector) => [
        ["delete", ["users", key], { if: selector }],
        ["batch", [[{ collection: "users", key, delete: true, if: selector }]]],
      ]),
      ["batch", [[{ collection: "users", key, delete: true }]], { if: {} }],
      ["create", ["users", {}], { if: {} }],
      ["deletePrefix", ["users", key], { filter: {} }],
      ["items", ["users"], { filter: "n" }],
      ["items", ["users"], { fields: "name" }],
      ["items", ["users"], { fields: [] }],
      ["keys", ["users"], { fields: ["n"] }],
      ["count", ["users"], { fields: ["n"] }],
    ]) {
      await assert.rejects(atoll(...call), { reason: "InvalidArgument" }, JSON.stringify(call));
    }
    assert.equal(recorded.length, before);
  },

  async "an older node lists without ETags, and no filter or condition is dropped"({ open, key, t }) {
    const way = await relay(t, eu);
    way.intercept = (request) => {
      const name = ["etags", "filter", "fields", "if"].find((one) => one in parameters(request));
      return name && { status: 400, body: JSON.stringify({ reason: "InvalidValue", detail: `unknown field \`${name}\`` }) };
    };
    const atoll = open([way.address]);
    await atoll("put", ["users", key, { n: 0 }]);
    const items = await atoll("items", ["users"], { prefix: key });
    assert.deepEqual(keys(items), [key]);
    await rejects(atoll("delete", ["users", key], { ifMatch: items[0].etag }), "InvalidHeader");
    await rejects(atoll("delete", ["users", key], { if: { n: 1 } }), "InvalidValue");
    for (const query of [{ filter: { n: 1 } }, { fields: ["n"] }]) await rejects(atoll("items", ["users"], query), "InvalidValue");
  },

  async "an expiry after the year 9999 can be read and written back"({ open, key, t }) {
    const way = await relay(t, eu);
    for (const expiresAt of ["9999-12-31T23:59:59.000Z", "10889-08-02T05:31:50.655Z"]) {
      way.intercept = () => ({ body: JSON.stringify({ session: "s", items: [{ key, found: true, etag: "e", value: { n: 1 }, expiresAt }] }) });
      const [{ expires }] = await open([way.address])("items", ["cache"]);
      await open([way.address])("update", ["cache", key, { callback: "increment" }]);
      const written = Date.parse(JSON.parse(way.log.at(-1).body).operations[0].expiresAt);
      for (const time of [expires, written]) assert.equal(time, Date.UTC(9999, 11, 30, 22));
    }
  },
};
