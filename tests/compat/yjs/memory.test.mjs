// Updates draw from the memory budget, like all other writes.
import assert from "node:assert/strict";
import { test } from "node:test";

import * as Y from "yjs";

import { call, processes, until } from "../../support/store.mjs";
import { encoded, keyAt, leaveAll, metric, open, stored, textAt } from "./editors.mjs";

test("a node that is too small for an update rejects it before it is logged", async (t) => {
  process.env.ATOLL_MEMORY_LIMIT = "160Mi";
  const store = await processes({ nodes: ["eu"], collections: [{ name: "pads", type: "Text" }] });
  t.after(() => {
    leaveAll();
    store.stop();
  });
  const { eu } = store.servers;
  const editor = await open("y-websocket", eu, "large");
  editor.text.insert(0, "Tea");
  await until("the small update is stored", async () => (await textAt(eu, "large")) === "Tea");
  editor.text.insert(0, "x".repeat(9 << 20));
  await until("the socket is closed", () => editor.closes.length > 0);
  editor.leave();
  assert.match(JSON.stringify(editor.closes), /needs a node with at least/);
  assert.equal(await textAt(eu, "large"), "Tea");
});

// A snapshot needs 768 bytes for each deleted range.
function withManyDeletions(doc, updates) {
  const [holes, start] = [100_000, Y.getState(doc.store, doc.clientID)];
  doc.getText("quill").insert(0, "x".repeat(2 * holes));
  // An update without content that deletes every second character.
  const ranges = Array.from({ length: holes }, (_, n) => encoded(start + 2 * n, 1));
  updates.push(Buffer.concat([encoded(0, 1, doc.clientID, holes), ...ranges]));
}

// Writing a snapshot needs twice as much memory as building it.
function withMuchContent(doc) {
  for (let n = 0; n < 3 * 64; n++) doc.getText("quill").insert(0, "x".repeat(53_000));
}

for (const [step, fill, pool, clients] of [["built", withManyDeletions, "reads", 32], ["written", withMuchContent, "requests", 1]]) {
  test(`a text whose snapshot cannot be ${step} still has its updates merged`, async (t) => {
    process.env.ATOLL_MEMORY_LIMIT = "160Mi";
    const store = await processes({ nodes: ["eu"], collections: [{ name: "pads", type: "Text" }] });
    t.after(() => store.stop());
    const { eu } = store.servers;
    const write = (update) => until("the update is written", () => call("POST", `${keyAt(eu, "large")}/ops`, { update: Buffer.from(update).toString("base64") }));
    const [doc, updates] = [new Y.Doc(), []];
    doc.on("update", (update) => updates.push(update));
    const typeUntil = (count) => {
      while (updates.length < count) doc.getText("other").insert(0, "y");
    };
    typeUntil(61 * 64);
    fill(doc, updates);
    typeUntil(68 * 64);
    // A snapshot is due after 64 bundles of 64 updates.
    for (const update of updates.splice(0, 64 * 64)) await write(update);
    await Promise.all(Array.from({ length: clients }, async () => {
      while (updates.length > 0) await write(updates.shift());
    }));
    const { pieces } = await stored(eu, "large");
    assert.ok(pieces > 64 && pieces <= 68 + 64 + clients, `${pieces} pieces`);
    const rejections = await metric(eu, "atoll_memory_rejections_total", `pool="${pool}"`);
    t.diagnostic(`${rejections} rejected snapshots`);
    assert.ok(rejections > 0 && rejections < 16, `${rejections} rejections`);
  });
}
