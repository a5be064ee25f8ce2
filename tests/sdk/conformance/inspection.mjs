// The data operations of the inspection API.
import assert from "node:assert/strict";

import { relay } from "../relay.mjs";
import { eu, keys, parameters, partitioned, rejects, us } from "./fixture.mjs";

export default {
  async "conflicts that a policy decided can be searched, previewed and overridden"({ atoll, open, key }) {
    const names = [key + 0, key + 1];
    const write = (region, put) => open([region])("batch", [names.map((name) => ({ collection: "pages", key: name, put }))]);
    await partitioned(() => write(eu, "eu").then(() => write(us, "us")));
    const search = { search: key, state: "resolved", detectedFrom: new Date(1000), detectedTo: new Date(Date.now() + 60_000), order: "oldest" };
    const first = await atoll("searchConflicts", [], { ...search, collection: "pages", limit: 1 });
    const [{ id, kind, key: found }] = first.conflicts;
    const remaining = { ...search, kind, key: names.find((name) => name !== found), since: first.next, limit: 10 };
    const { conflicts, restricted } = await atoll("searchConflicts", [], { ...remaining, values: true });
    assert.deepEqual([keys(conflicts), conflicts[0].versions.map(({ value }) => value).sort(), restricted], [[remaining.key], ["eu", "us"], false]);
    const { resolution, current } = await atoll("inspectConflict", [id]);
    assert.deepEqual([resolution.by, current.value], ["policy", "us"]);

    const preview = async (options) => (await atoll("previewResolutions", ["pages"], options)).items.map(({ place }) => place);
    assert.deepEqual(keys(await preview({ ...remaining, field: "", delete: true })), [remaining.key]);
    const places = await preview({ ids: [id, conflicts[0].id], take: "eu" });
    assert.equal((await atoll("settle", ["pages"], { take: "eu", places, writeConcern: "all" })).settled, 2);
    assert.deepEqual((await atoll("inspectCopies", ["pages", found])).map(({ region, item }) => [region, item.value]), [["eu", "eu"], ["us", "eu"]]);
  },

  async "a Redis key can be described, paged and changed by element"({ atoll, key }) {
    await atoll("put", ["cache", key, { list: ["a", "b"] }]);
    assert.deepEqual((await atoll("inspectCollections", [], { collection: "cache" })).collections.map(({ type }) => type), ["Mixed"]);
    const [{ redis: { type, tag, length } }] = await atoll("inspectKeys", [[["cache", key]]]);
    const first = await atoll("listElements", ["cache", key], { limit: 1 });
    const rest = await atoll("listElements", ["cache", key], { start: first.next });
    assert.deepEqual([length, ...[first, rest].map(({ elements }) => elements.map(({ value }) => value))], [2, ["a"], ["b"]]);
    const element = { collection: "cache", key, type, tag, name: "1" };
    await atoll("changeElement", [{ ...element, value: "" }]);
    await rejects(atoll("changeElement", [{ ...element, delete: true }]), "PreconditionFailed");
    assert.deepEqual(await atoll("value", ["cache", key]), { list: ["a", ""] });
  },

  async "a preview reports that permissions could hide conflicts"({ open, t }) {
    const way = await relay(t, eu);
    const [preview, from] = [{ items: [], skipped: [], superseded: 0, restricted: true, next: "n" }, new Date(1000).toISOString()];
    way.intercept = () => ({ body: JSON.stringify(preview) });
    assert.deepEqual(await open([way.address])("previewResolutions", ["pages"], { delete: true, detectedFrom: from }), preview);
    assert.deepEqual(way.log.map(parameters), [{ collection: "pages", delete: "true", from }]);
  },

  async "the change of an element is not repeated after a lost response"({ open, key, t }) {
    const way = await relay(t, eu);
    way.isDown = true;
    const change = { collection: "cache", key, type: "hash", tag: "0", name: "", value: "" };
    await rejects(open([way.address, us])("changeElement", [change]), "OutcomeUnknown");
    assert.deepEqual(way.log.map(({ body, headers }) => [JSON.parse(body), headers["idempotency-key"]]), [[change, undefined]]);
  },
};
