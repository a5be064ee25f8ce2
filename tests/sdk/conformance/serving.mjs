// What a web server needs: deadlines, cancellation, sessions for each user, and isolation between calls.
import assert from "node:assert/strict";

import { until } from "../../support/store.mjs";
import { relay } from "../relay.mjs";
import { eu, rejects, us } from "./fixture.mjs";

const isProbe = ({ body }) => body === '{"keys":[]}';
const calls = (way) => way.log.filter((request) => !isProbe(request));
const reasonOf = (pending) => pending.then(() => "none", ({ reason }) => reason);

export default {
  async "a call's timeout ends the call, and only a failed probe causes a failover"({ open, key, t }) {
    const [first, second] = [await relay(t, eu), await relay(t, us)];
    const atoll = open([first.address, second.address]);
    const read = () => reasonOf(atoll("get", ["pages", key], { timeoutMs: 100 }));
    // The relay responds to probes itself, so that a slow node cannot fail one.
    first.intercept = (request) => (isProbe(request) ? "NotFound" : "hold");
    await until("a write times out after it was sent", async () => (await reasonOf(atoll("put", ["pages", key, 1], { timeoutMs: 100 }))) === "OutcomeUnknown");
    assert.deepEqual([await read(), second.requests], ["Timeout", 0]);
    first.intercept = (request) => (isProbe(request) ? "NoLeader" : "hold");
    await until("the client fails over", () => read().then(() => second.requests > 0));
  },

  async "cancellation ends a request, a retry loop and a stream"({ open, key, language, t }) {
    const way = await relay(t, eu);
    const atoll = open([way.address], { timeoutMs: 600_000 });
    // An asyncio task always ends as cancelled, and an AbortSignal ends a stream without an error.
    for (const [fault, name, args, options, reasons] of [
      [undefined, "changes", [], { since: "now", follow: true }, /Cancelled|none/],
      ["hold", "get", ["pages", key], {}, /Cancelled/],
      ["HomeAway", "count", ["pages"], {}, /Cancelled/],
      ["hold", "put", ["pages", key, 1], {}, language === "python-async" ? /Cancelled/ : /OutcomeUnknown/],
    ]) {
      const before = calls(way).length;
      way.intercept = (request) => !isProbe(request) && fault;
      const pending = atoll(name, args, { ...options, cancellable: true });
      await until("the call has started", () => way.streams > 0 && calls(way).slice(before).some(({ method }) => name !== "put" || method === "PUT"));
      assert.match((await Promise.all([reasonOf(pending), pending.cancel()]))[0], reasons);
    }
  },

  async "sessions share connections, but not session tokens or credentials"({ open, key, t }) {
    const way = await relay(t, eu);
    const atoll = open([way.address], { token: "service" });
    const sent = async (client) => {
      await client("get", ["pages", key]);
      return ["atoll-session", "authorization"].map((name) => way.log.at(-1).headers[name]);
    };
    const { session } = await atoll.withSession()("put", ["pages", key, 1]);
    assert.deepEqual(await sent(atoll.withSession(session, { token: "ann" })), [session, "Bearer ann"]);
    assert.deepEqual(await sent(atoll), [undefined, "Bearer service"]);
    for (let n = 0; n < 6; n++) assert.deepEqual(await sent(atoll.withSession()), [undefined, "Bearer service"]);
    assert.ok(new Set(way.log.map(({ port }) => port)).size < way.requests);
    await rejects(atoll("withSession", [null], { token: null }), "InvalidArgument");
  },

  async "one session's errors do not move other sessions"({ open, key, t }) {
    const [first, second] = [await relay(t, eu), await relay(t, us)];
    const atoll = open([first.address, second.address], { returnAfterMs: 600_000 });
    await rejects(atoll.withSession("bad\r\ncookie")("get", ["pages", key]), "InvalidToken");
    for (const reason of ["SessionNotReached", "OutcomeUnknown"]) {
      const moved = atoll.withSession();
      first.intercept = ({ method }) => method === "PUT" && reason;
      await moved("put", ["pages", key, 1]);
      await moved("get", ["pages", key]);
      await atoll.withSession()("get", ["pages", key]);
    }
    for (const way of [first, second]) assert.deepEqual(way.log.map(({ method }) => method), ["PUT", "POST", "PUT", "POST"]);
  },

  async "a failed region gets only probes until it recovers"({ open, key, t }) {
    const way = await relay(t, eu);
    const atoll = open([way.address, us], { returnAfterMs: 0 });
    const read = () => atoll.withSession()("get", ["pages", key]);
    way.isDown = true;
    await until("a probe has failed", () => read().then(() => way.log.filter(isProbe).length > 1));
    let recover;
    const recovered = new Promise((resolve) => (recover = resolve));
    way.intercept = () => recovered;
    for (let n = 0; n < 5; n++) await read();
    assert.equal(calls(way).length, 1);
    way.isDown = false;
    recover();
    await until("the client fails back", () => read().then(() => calls(way).length > 1));
  },

  async "waiting writes do not block other calls"({ open, key, t }) {
    const way = await relay(t, eu);
    const atoll = open([way.address], { timeoutMs: 100_000 });
    let release;
    const released = new Promise((resolve) => (release = resolve));
    way.intercept = ({ method }) => method === "PATCH" && released;
    // More than the 100 connections that httpx allows by default.
    const writes = Array.from({ length: 110 }, () => reasonOf(atoll("patch", ["users", key, {}])));
    await until("all writes are waiting", () => way.log.filter(({ isOpen }) => isOpen).length >= writes.length);
    await atoll("put", ["pages", key, 1]);
    assert.equal(await atoll("value", ["pages", key]), 1);
    release("WriteConcernTimeout");
    assert.deepEqual(new Set(await Promise.all(writes)), new Set(["WriteConcernTimeout"]));
  },
};
