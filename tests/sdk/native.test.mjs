// Behavior that the conformance protocol cannot express. The transport is a mock.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { promisify } from "node:util";
import { runInNewContext } from "node:vm";

import { Client } from "atoll-client";

import { PYTHON, here } from "./languages.mjs";

function mocked(options = {}) {
  const sent = [];
  const fetch = async (_, { body }) => {
    sent.push(body);
    return new Response('{"session": "s"}');
  };
  return { sent, atoll: new Client(["http://127.0.0.1"], { fetch, ...options }) };
}

test("values that JSON would corrupt are rejected", async () => {
  const { sent, atoll } = mocked();
  const values = [NaN, -Infinity, new Date(NaN), new Map([[1, 2]]), new Set([1]), new ArrayBuffer(1), new Blob(["a"]), Promise.resolve(), [() => {}], 1n, Symbol()];
  for (const value of values) {
    await assert.rejects(atoll.patch("c", "k", { value }), TypeError);
    await assert.rejects(atoll.batch([{ collection: "c", key: "k", patch: { value } }]), TypeError);
  }
  await atoll.put("c", 7, { at: new Date(0), omitted: undefined, empty: {}, list: [undefined] }, { context: undefined });
  assert.deepEqual(sent, ['{"at":"1970-01-01T00:00:00.000Z","empty":{},"list":[null]}']);
});

test("an undefined key, value, condition or filter is rejected", async () => {
  const { sent, atoll } = mocked();
  await assert.rejects(atoll.put("c", undefined, 1), TypeError);
  await assert.rejects(atoll.put("c", "k", undefined), TypeError);
  await assert.rejects(atoll.delete("c", "k", { ifMatch: undefined }), TypeError);
  await assert.rejects(atoll.batch([{ collection: "c", key: "k", delete: true, ifMatch: undefined }]), TypeError);
  for (const selector of [undefined, { owner: undefined }, { $or: [{ owner: () => {} }] }, { owner: /a/ }]) {
    await assert.rejects(atoll.delete("c", "k", { if: selector }), TypeError);
    await assert.rejects(atoll.batch([{ collection: "c", key: "k", delete: true, if: selector }]), TypeError);
  }
  await assert.rejects(atoll.count("c", { filter: { owner: undefined } }), TypeError);
  await assert.rejects(atoll.find("c", "/f", undefined).next(), TypeError);
  assert.deepEqual(sent, []);
});

test("every kind of buffer is stored as bytes", async () => {
  const { sent, atoll } = mocked();
  const values = [Uint8Array.of(1, 2).buffer, new DataView(Uint8Array.of(0, 1, 2, 3).buffer, 1, 2), Buffer.from([1, 2]), runInNewContext("Uint8Array.of(1, 2).buffer")];
  for (const value of values) await atoll.put("c", "k", value);
  assert.deepEqual(sent, values.map(() => Uint8Array.of(1, 2)));
});

test("a call that ends before its request sends nothing, and leaves no listener", async () => {
  const { sent, atoll } = mocked({ token: () => new Promise(() => {}) });
  const { signal } = new AbortController();
  await assert.rejects(atoll.put("c", "k", 1, { timeoutMs: 1, signal }), { reason: "Timeout" });
  await assert.rejects(atoll.put("c", "k", 1, { signal: AbortSignal.abort("gone") }), { reason: "Cancelled", cause: "gone" });
  assert.deepEqual([sent, getEventListeners(signal, "abort")], [[], []]);
});

test("resolve uses the get and put of a subclass", async () => {
  const sent = [];
  const fetch = async (url, { body, headers }) => {
    sent.push(url.endsWith("/read") ? JSON.parse(body).keys[0].key : [url.split("/").at(-1), headers.get("atoll-context")]);
    return new Response('{"items": [{"found": true, "siblings": [{"value": 1}]}]}', { headers: { "atoll-context": "seen" } });
  };
  class Tenant extends Client {
    get(collection, key) {
      return super.get(collection, `t-${key}`);
    }
    put(collection, key, ...rest) {
      return super.put(collection, `t-${key}`, ...rest);
    }
  }
  await new Tenant(["http://127.0.0.1"], { fetch }).resolve("c", "k", () => 1);
  assert.deepEqual(sent, ["t-k", ["t-k", "seen"], "t-k"]);
});

/**
 * Runs one attempt of a call on a simulated clock, and returns the reason of its error. The stall timeout is 1.1 s.
 * @param {import("node:test").TestContext} t
 * @param {(method: string, wait: (seconds: number) => Promise<void>) => Promise<Response>} respond
 * @param {(atoll: Client) => Promise<unknown>} call
 * @returns {Promise<string | undefined>}
 */
async function simulated(t, respond, call) {
  const timers = new Set();
  let now = 0;
  t.mock.method(globalThis, "setTimeout", (run, ms) => [...timers.add({ run, at: now + ms })].at(-1));
  t.mock.method(globalThis, "clearTimeout", (timer) => timers.delete(timer));
  const fetch = (_, { method, signal }) => respond(method, (seconds) => new Promise((resolve, reject) => {
    setTimeout(resolve, 1000 * seconds);
    signal.onabort = reject;
  }));
  let outcome;
  call(new Client(["http://127.0.0.1"], { fetch, timeoutMs: 0 })).then(() => (outcome = "none"), ({ reason }) => (outcome = reason));
  for (; !outcome && now < 100_000; now += 100) {
    await new Promise(setImmediate);
    for (const timer of timers) if (timer.at <= now && timers.delete(timer)) timer.run();
  }
  t.mock.reset();
  return outcome;
}

test("only a stalled response times out", async (t) => {
  for (const [seconds, reason] of [[0.5, "none"], [2, "Unreachable"]]) {
    const bytes = [...Buffer.from('{"count": 1}')];
    const send = (body) => (bytes.length > 0 ? body.enqueue(Uint8Array.of(bytes.shift())) : body.close());
    const respond = async (_, wait) => new Response(new ReadableStream({ pull: (body) => wait(seconds).then(() => send(body)) }));
    assert.equal(await simulated(t, respond, (atoll) => atoll.count("c")), reason);
  }
});

test("a large upload continues for a bounded time while the server responds to probes", async (t) => {
  for (const [PUT, POST, reason] of [[20, 0, "none"], [20, 20, "OutcomeUnknown"], [90, 0, "OutcomeUnknown"]]) {
    const respond = (method, wait) => wait({ PUT, POST }[method]).then(() => new Response("{}"));
    assert.equal(await simulated(t, respond, (atoll) => atoll.put("c", "k", new Uint8Array(200_000))), reason);
  }
});

test("the Python tests pass", () => promisify(execFile)(PYTHON, [here("native.py")], { env: {}, timeout: 120_000 }));
