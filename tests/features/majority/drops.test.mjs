// Drops and bulk deletes during a network partition, as clients see them.
import assert from "node:assert/strict";
import { test } from "node:test";

import { REGIONS, until } from "../../support/store.mjs";
import { HOME, at, cut, everywhere, key, majority, reason, started } from "./regions.mjs";

const ONE = { increment: 1 };
const PATIENT = { "atoll-timeout": "30s" };

test("only a majority drops its collections, and a retried drop keeps later writes", async (t) => {
  // A short pause of a busy machine must not cost the connected regions their majority.
  const store = await started(t, { failoverAfter: "4s" });
  const { leader } = await majority(store, "eu");
  const [isolated, connected] = REGIONS.filter((region) => region !== leader);
  const [alone, other] = [at(store, isolated), at(store, connected)];
  const truncate = async (send, name) =>
    reason(await send("DELETE", `/v1/admin/collections/${name}?keepDeclared=true`, undefined, { ...PATIENT, "idempotency-key": name }));
  const increment = async (send, name) => reason(await send("POST", `${key(name, "k")}/ops`, ONE, PATIENT));
  await cut(store, isolated, "pause");
  await until("the region notices", async () => (await majority(store, isolated)).missing.length === 2);

  assert.equal(await truncate(alone, "hits"), "503 HomeAway");
  assert.equal(reason(await alone("DELETE", "/v1/collections/hits/keys?prefix=k")), "503 HomeAway");
  for (const [send, name] of [[other, "hits"], [other, "plain"], [alone, "plain"]]) {
    assert.deepEqual([await truncate(send, name), await increment(send, name)], ["200", "200"]);
  }
  assert.equal(reason(await other("GET", key("hits", "start"), undefined, { ...HOME, ...PATIENT })), "404 NotFound");
  for (const [name, expected] of [["accounts", "409 StillReferenced"], ["orders", "200"], ["orders", "404 UnknownCollection"]]) {
    assert.equal(reason(await other("DELETE", `/v1/admin/collections/${name}`, undefined, PATIENT)), expected);
  }

  await cut(store, isolated, "resume");
  await until("the retry is accepted", async () => (await truncate(alone, "hits")) === "200");
  await store.settle();
  assert.deepEqual(await everywhere(store, key("hits", "k")), [1, 1, 1]);
  assert.deepEqual(await everywhere(store, key("plain", "k")), [2, 2, 2]);
  for (const send of [alone, other]) {
    const lines = String((await send("GET", "/v1/changes?collection=plain")).bytes).split("\n").filter(Boolean);
    assert.deepEqual(lines.map((line) => JSON.parse(line).key), ["", "k", "k"]);
  }
});
