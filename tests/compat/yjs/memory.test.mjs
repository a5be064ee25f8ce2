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

test("a text that is too large for a snapshot still has its updates merged", async (t) => {
  process.env.ATOLL_MEMORY_LIMIT = "160Mi";
  const store = await processes({ nodes: ["eu"], collections: [{ name: "pads", type: "Text" }] });
  t.after(() => store.stop());
  const { eu } = store.servers;
  const write = (update) => call("POST", `${keyAt(eu, "holes")}/ops`, { update: Buffer.from(update).toString("base64") });
  const [doc, updates, holes] = [new Y.Doc(), [], 100_000];
  doc.on("update", (update) => updates.push(update));
  doc.getText("quill").insert(0, "x".repeat(2 * holes));
  // An update without content that deletes every second character. A snapshot needs 768 bytes for each deleted range.
  const ranges = Array.from({ length: holes }, (_, n) => encoded(2 * n, 1));
  updates.push(Buffer.concat([encoded(0, 1, doc.clientID, holes), ...ranges]));
  // A snapshot is due after 64 bundles of 64 updates.
  while (updates.length < 67 * 64) doc.getText("other").insert(0, "y");
  for (const update of updates) await write(update);
  const { pieces } = await stored(eu, "holes");
  assert.ok(pieces > 64 && pieces <= 67 + 64, `${pieces} pieces`);
  const rejections = await metric(eu, "atoll_memory_rejections_total");
  assert.ok(rejections > 0 && rejections < 10, `${rejections} rejections`);
});
