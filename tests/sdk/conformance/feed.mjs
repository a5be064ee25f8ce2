// Subscriptions, and what each change wrote.
import assert from "node:assert/strict";

import { until } from "../../support/store.mjs";
import { relay } from "../relay.mjs";
import { eu, parameters, partitioned, rejects, us } from "./fixture.mjs";

const TIME = "2026-01-02T03:04:05.678Z";

/** @type {(cursor: string, event?: string, members?: object) => string} */
const line = (cursor, event, members) => `${JSON.stringify({ cursor, event, collection: "pages", key: "", region: "", time: TIME, deleted: event === "reset", ...members })}\n`;

/** @type {(events: { event: string, key: string, deleted: boolean, item?: { value: unknown } }[]) => Record<string, unknown>} */
function copyOf(events) {
  const copy = new Map();
  for (const { event, key, deleted, item } of events) {
    if (event === "reset") copy.clear();
    else if (event === "change" && deleted) copy.delete(key);
    else if (event === "change") copy.set(key, item.value);
  }
  return Object.fromEntries(copy);
}

export default {
  async "a subscription equals the collection after a conflict and a move to another region"({ atoll, open, key }) {
    await atoll("batch", [[0, 1, 2].map((n) => ({ collection: "pages", key: key + n, put: n }))]);
    const snapshot = await atoll("subscribe", ["pages"], { prefix: key });
    assert.deepEqual([snapshot[0].event, snapshot.some(({ event }) => event === "snapshotEnd"), snapshot.at(-1).event], ["reset", true, "caughtUp"]);
    assert.deepEqual(copyOf(snapshot), { [key + 0]: 0, [key + 1]: 1, [key + 2]: 2 });
    await partitioned(async () => {
      for (const n of [0, 1]) await atoll("delete", ["pages", key + n]);
      await open([us])("put", ["pages", key + 1, "kept"]);
    });
    const later = await open([us])("subscribe", ["pages"], { prefix: key, since: snapshot.at(-1).cursor });
    assert.deepEqual(copyOf([...snapshot, ...later]), { [key + 1]: "kept", [key + 2]: 2 });
  },

  async "the feed reports what each change wrote"({ atoll, key }) {
    const { session } = await atoll("put", ["users", key, { step: 0 }]);
    for (const step of [1, 2]) await atoll("patch", ["users", key, { step }]);
    const options = { since: session, prefix: key, writes: true };
    for (const changes of [await atoll("changes", [], options), await atoll("subscribe", ["users"], options)]) {
      const steps = changes.flatMap(({ writes }) => writes ?? []).filter(({ path }) => path === "/step");
      assert.deepEqual(steps.map(({ op, value }) => [op, value]), [["set", 1], ["set", 2]]);
    }
  },

  async "a subscription resumes at its last whole line, without the session, until it has caught up"({ open, t }) {
    const way = await relay(t, eu);
    const write = { op: "set", path: "", mediaType: "image/png" };
    const responses = [
      { headers: { "atoll-cursor": "0" }, body: "" },
      { body: line("1", "change", { key: "stale", value: 1 }) + line("2", "future") + line("lost", "caughtUp").trim() },
      { body: line("3", "reset") + line("4", "change", { key: "k", value: null, writes: [{ ...write, valueBase64: "/w==" }] }) },
      { body: line("5", "snapshotEnd") + line("6", "caughtUp") },
    ];
    way.intercept = () => responses.shift();
    const events = await open([way.address], { session: "s" })("subscribe", ["pages"], { since: "now", writes: true });
    assert.deepEqual([events.map(({ cursor }) => cursor).join(""), copyOf(events)], ["123456", { k: null }]);
    assert.deepEqual([events[3].writes, Date.parse(events[3].time)], [[{ ...write, value: { bytes: [255] } }], Date.parse(TIME)]);
    assert.deepEqual(way.log.map(parameters), ["now", "0", "2", "4"].map((since) => ({ since, collection: "pages", snapshot: "true", writes: "true" })));
    assert.deepEqual(way.log.map(({ headers }) => headers["atoll-session"]), ["s", undefined, undefined, undefined]);
  },

  async "a followed subscription fails over, and its cancellation is an error"({ open, t }) {
    const [first, second] = [await relay(t, eu), await relay(t, us)];
    first.intercept = () => ({ body: line("1", "caughtUp") });
    second.intercept = () => "hold";
    const pending = open([first.address, second.address])("subscribe", ["pages"], { follow: true, cancellable: true });
    await until("the subscription has moved", () => second.requests > 0);
    assert.equal(parameters(second.log[0]).since, "1");
    await Promise.all([rejects(pending, "Cancelled"), pending.cancel()]);
  },

  async "a feed that ends within a line is resumed"({ open, t }) {
    const way = await relay(t, eu);
    way.intercept = (request) => ({ body: parameters(request).since === "1" ? line("2") : line("1") + line("2").slice(0, 9) });
    assert.deepEqual((await open([way.address])("changes")).map(({ cursor }) => cursor), ["1", "2"]);
  },
};
