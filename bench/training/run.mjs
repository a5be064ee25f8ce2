// Trains a profile-guided build: ATOLL=BINARY node run.mjs [VISITS]. Any failed request fails the training.
import assert from "node:assert/strict";
import { once } from "node:events";

import { plainStore, secureStore } from "./stores.mjs";
import { visitor } from "./visitor.mjs";

const VISITS = Number(process.argv[2] ?? 2400);
const VISITORS = 24;
assert(Number.isInteger(VISITS) && VISITS > 0, "the number of visits must be a positive integer");

// Exiting kills the nodes.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));
setTimeout(() => assert.fail("the training did not finish within an hour"), 3_600_000).unref();

for (const start of [plainStore, secureStore]) {
  const { store, endpoints } = await start();
  await endpoints[0].call("PUT", "/couch/notes/shop");
  await endpoints[0].call("PUT", "/couch/notes/shop/_design/notes", { views: { stars: { map: "function (doc) { emit(doc.stars, 1); }" } } });
  await store.settle();
  const visitors = await Promise.all(Array.from({ length: VISITORS }, (_, id) => visitor(id, endpoints[id % endpoints.length])));

  // A busy node groups commands and an idle node does not, so train both.
  let next = 0;
  for (const [active, end] of [[1, VISITS / 10], [VISITORS, VISITS]]) {
    await Promise.all(visitors.slice(0, active).map(async ({ visit }) => {
      while (next < end) await visit(next++);
    }));
  }
  for (const { leave } of visitors) leave();
  await store.settle();

  // A process writes its profile only when it exits normally.
  await Promise.all(Object.entries(store.processes).map(async ([name, node]) => {
    node.ref();
    assert(node.kill("SIGTERM"), `${name} exited during the training`);
    assert.deepEqual(await once(node, "exit"), [0, null], `${name} did not shut down cleanly`);
  }));
  console.log(`training: ${VISITS} visits to ${endpoints.length} nodes`);
}
