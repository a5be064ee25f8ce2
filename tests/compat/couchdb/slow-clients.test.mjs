// A streamed response reserves the documents that it holds while its client does not read.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { ask, call, processes, until } from "../../support/store.mjs";

process.env.ATOLL_MEMORY_LIMIT = "512Mi";
const store = await processes({ nodes: ["eu"] });
after(() => store.stop());
const [url, text, ids] = [store.couch("eu", "large"), "x".repeat(7_900_000), ["a", "b", "c", "d"]];
const LEAVES = 7;

await call("PUT", url);
await call("PUT", `${url}/_design/app`, { views: { all: { map: "function (doc) { emit(doc._id); }" } } });
for (const id of ids) await call("PUT", `${url}/${id}?new_edits=false`, { _rev: "1-0", text });
for (let n = 1; n < LEAVES; n++) await call("PUT", `${url}/a?new_edits=false`, { _rev: `1-${n}`, text });

/** Resolves when the response starts, and leaves its body unread. */
const start = (path, body, headers) =>
  fetch(`${url}/${path}`, { method: body ? "POST" : "GET", body: JSON.stringify(body), headers: { "content-type": "application/json", ...headers } });

async function reserved(pool) {
  const metrics = `${(await ask("GET", `${store.servers.eu}/metrics`)).bytes}`;
  return Number(metrics.match(new RegExp(`^atoll_memory_reserved_bytes\\{pool="${pool}".* (\\S+)$`, "m"))[1]);
}

async function countDocuments(response) {
  assert.equal(response.status, 200);
  const [body, member] = [Buffer.from(await response.arrayBuffer()), Buffer.from(`"text":"${text}"`)];
  let count = 0;
  for (let at = body.indexOf('"text":'); at >= 0; at = body.indexOf('"text":', at + member.length)) {
    if (member.equals(body.subarray(at, at + member.length))) count++;
  }
  return count;
}

for (const [name, documents, ...request] of [
  ["_all_docs", ids.length, "_all_docs?include_docs=true"],
  ["_all_docs with keys", ids.length, "_all_docs?include_docs=true", { keys: ids }],
  ["_changes", ids.length, "_changes?include_docs=true"],
  ["_bulk_get", 3, "_bulk_get", { docs: ids.slice(1).map((id) => ({ id })) }],
  ["multipart open_revs", LEAVES, "a?open_revs=all", undefined, { accept: "multipart/mixed" }],
  ["_find", ids.length, "_find", { selector: {} }],
  ["a view", ids.length, "_design/app/_view/all?include_docs=true"],
]) {
  test(`an unread response of ${name} reserves its document, and holds no memory for reads`, async () => {
    const response = await start(...request);
    try {
      await until("only the document is reserved", async () => (await reserved("clients")) > 7e6 && (await reserved("reads")) === 0, 10);
      assert.equal(await countDocuments(response), documents);
    } finally {
      if (!response.bodyUsed) await response.body.cancel();
    }
    await until("the memory is free", async () => (await reserved("clients")) === 0, 10);
  });
}

test("a response waits until slow clients leave memory for its leaves", async () => {
  const leaves = () => start("_bulk_get", { docs: [{ id: "a" }, { id: "a" }] });
  // One fills the pool, and the other borrows.
  const slow = [await leaves(), await leaves()];
  const pages = Math.round((await reserved("clients")) / (LEAVES * text.length));
  const waiting = leaves();
  const early = await Promise.race([waiting, sleep(1000)]);
  for (const { body } of slow) await body.cancel();
  assert.deepEqual([slow.map(({ status }) => status), pages, early?.status], [[200, 200], 2, undefined]);
  assert.equal(await countDocuments(await waiting), 2 * LEAVES);
});
