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

test("the Python tests pass", () => promisify(execFile)(PYTHON, [here("native.py")], { env: {}, timeout: 120_000 }));
