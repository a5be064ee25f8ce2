// What `atoll changes --to` posts, without PostgreSQL.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { call, processes } from "../../support/store.mjs";

/**
 * Starts a region, and a receiver that accepts two events at a time. `deliver` runs the sender, and returns the new events.
 * @param {import("node:test").TestContext} t
 * @param {string} type
 */
async function start(t, type) {
  const store = await processes({ collections: [{ name: "things", type }], nodes: ["eu"] });
  t.after(() => store.stop());
  /** @type {{ sequence: string, subject?: string, data: { writes?: Record<string, any>[] } }[]} */
  const events = [];
  const receiver = createServer(async (request, response) => {
    const batch = /** @type {typeof events} */ (await json(request));
    if (batch.length <= 2) events.push(...batch);
    response.writeHead(batch.length <= 2 ? 204 : 413).end();
  });
  await once(receiver.listen(0, "127.0.0.1"), "listening");
  t.after(() => receiver.close());
  const deliver = async () => {
    const [url, checkpoint] = [`http://127.0.0.1:${receiver.address().port}`, join(store.directory, "checkpoint")];
    await store.atoll("eu", "changes", "--collection", "things", "--writes", "--to", url, "--checkpoint", checkpoint);
    return events.splice(0);
  };
  return { store, deliver };
}

test("a batch that is too large arrives in smaller ones, in order and once", async (t) => {
  const [{ store, deliver }, keys] = [await start(t, "Register"), [..."abcdefg"]];
  await store.call("POST", "eu", "/v1/batch", { operations: keys.map((key) => ({ collection: "things", key, put: 1 })) });
  const expected = [undefined, ...keys, undefined].map((key, n) => [n + 1, key]);
  assert.deepEqual((await deliver()).map(({ sequence, subject }) => [Number(sequence), subject]), expected);
  assert.deepEqual(await deliver(), []);
});

test("the writes of a Text are its updates", async (t) => {
  const [{ store, deliver }, update] = [await start(t, "Text"), "AQEBAAQBAXQBYQA="];
  await deliver();
  await store.call("POST", "eu", "/v1/collections/things/keys/k/ops", { update });
  await store.call("DELETE", "eu", "/v1/collections/things/keys/k");
  const writes = (await deliver()).flatMap(({ data }) => data.writes ?? []);
  assert.deepEqual(writes.map(({ op, valueBase64 }) => [op, valueBase64]), [["update", update], ["remove", undefined]]);
});

test("the writes of a CouchDB document are its revisions", async (t) => {
  const { store, deliver } = await start(t, "Revisions");
  const database = `${store.servers.eu}/couch/things/shop`;
  await call("PUT", database);
  await deliver();
  const { rev } = await call("PUT", `${database}/order`, { state: "open" });
  await call("PUT", `${database}/order`, { _rev: rev, state: "paid" });
  const writes = (await deliver()).flatMap(({ data }) => data.writes ?? []);
  assert.deepEqual(writes.map(({ value }) => value.state), ["open", "paid"]);
});
