// Updates draw from the memory budget, like all other writes.
import assert from "node:assert/strict";
import { test } from "node:test";

import { processes, until } from "../../support/store.mjs";
import { leaveAll, open, textAt } from "./editors.mjs";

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
