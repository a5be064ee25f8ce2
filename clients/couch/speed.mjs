// How long PouchDB takes to push and to pull 10,000 documents: against one of three regions, and by turns against the
// server whose address is the argument. ATOLL names the program.
import assert from "node:assert/strict";

import { PouchDB, device } from "./devices.mjs";
import { processes } from "./store.mjs";

const [DOCUMENTS, RUNS] = [10_000, 3];
const store = await processes();
const servers = { atoll: store.couch("eu"), other: `${process.argv[2]}/` };
const source = device();
await source.bulkDocs(Array.from({ length: DOCUMENTS }, (_, n) => ({ _id: `note${n}`, text: String(n).padEnd(100, "x") })));

async function seconds(from, to) {
  const began = performance.now();
  assert.equal((await PouchDB.replicate(from, to)).docs_written, DOCUMENTS);
  return ((performance.now() - began) / 1000).toFixed(1);
}

for (let run = 0; run < RUNS; run++) {
  for (const [name, server] of Object.entries(servers)) {
    const remote = new PouchDB(`${server}speed${Date.now()}`);
    console.log(`${name}: push ${await seconds(source, remote)} s, pull ${await seconds(remote, device())} s`);
    await remote.destroy();
  }
}
process.exit();
