// What CouchDB's own replicator asks for beyond PouchDB, and files of documents.
import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { join } from "node:path";
import { test } from "node:test";
import { gzipSync } from "node:zlib";

import { PouchDB, contents, fresh } from "./devices.mjs";
import { ask, call, dev } from "../../support/store.mjs";

const store = await dev();

async function database() {
  const url = store.couch("ap", fresh());
  await call("PUT", url);
  return url;
}

test("a continuous feed has heartbeats, and a line for each change", async () => {
  const url = await database();
  const feed = await fetch(`${url}/_changes?feed=continuous&heartbeat=50&limit=2&style=all_docs`);
  let text = "";
  for await (const bytes of feed.body) {
    if (text === "") await call("POST", `${url}/_bulk_docs`, { docs: [{ _id: "a" }, { _id: "b" }] });
    text += Buffer.from(bytes);
  }
  assert.ok(text.startsWith("\n"));
  assert.deepEqual(text.split("\n").filter(Boolean).map((line) => JSON.parse(line).id ?? "end"), ["a", "b", "end"]);
  assert.equal((await call("POST", `${url}/_ensure_full_commit`)).instance_start_time, "0");
});

test("a feed has heartbeats while its filter rejects changes", async () => {
  const url = await database();
  const filters = { slow: "function (doc) { for (var n = 0; n < 100000; n++); return doc.last; }" };
  await call("POST", `${url}/_bulk_docs`, { docs: [{ _id: "_design/f", filters }, ...Array.from({ length: 500 }, () => ({}))] });
  await call("PUT", `${url}/last`, { last: true });
  const text = await (await fetch(`${url}/_changes?feed=continuous&heartbeat=50&limit=1&filter=f/slow`)).text();
  assert.ok(text.startsWith("\n"));
  assert.deepEqual(text.split("\n").filter(Boolean).map((line) => JSON.parse(line).id ?? "end"), ["last", "end"]);
});

test("attachments come as multipart/related, also packed, and go as multipart/mixed", async () => {
  const [url, data, packed] = [await database(), randomBytes(900_000), gzipSync("text ".repeat(1000))];
  const _attachments = {
    plain: { content_type: "image/png", follows: true, length: data.length },
    packed: { content_type: "text/plain", follows: true, length: 5000, encoding: "gzip", encoded_length: packed.length },
  };
  const parts = [`--x\r\ncontent-type: application/json\r\n\r\n${JSON.stringify({ _rev: "1-a", _attachments })}\r\n--x\r\n\r\n`, data, "\r\n--x\r\n\r\n", packed, "\r\n--x--"];
  await call("PUT", `${url}/a?new_edits=false`, Buffer.concat(parts.map((part) => Buffer.from(part))), { "content-type": 'multipart/related; boundary="x"' });
  assert.equal((await call("GET", `${url}/a`))._attachments.plain.digest, `md5-${createHash("md5").update(data).digest("base64")}`);
  const { headers, bytes } = await ask("GET", `${url}/a?revs=true&open_revs=["1-a","2-b"]`, undefined, { accept: "multipart/mixed" });
  assert.match(headers.get("content-type"), /^multipart\/mixed; boundary=/);
  assert.ok([data, "text ".repeat(1000), '{"missing":"2-b"}'].every((part) => bytes.includes(part)));
});

test("an export and an import keep all leaves, histories, attachments and empty databases", { timeout: 120_000 }, async () => {
  const source = new PouchDB(store.couch("eu", "ex%2F1"));
  const leaf = (_id, ids, more) => ({ _id, _rev: `${ids.length}-${ids[0]}`, _revisions: { start: ids.length, ids }, ...more });
  const large = randomBytes(9_000_000);
  await source.bulkDocs([leaf("a", ["b", "a"], { n: 1 }), leaf("a", ["c", "a"], { n: 2 }), leaf("gone", ["b", "a"], { _deleted: true })], { new_edits: false });
  await source.bulkDocs([{ _id: "_design/app", validate_doc_update: "function (doc) { if (doc.n) throw { forbidden: 'n' } }" }, { _id: "x:é".repeat(400) }]);
  await source.bulkDocs([{ _id: "later", _attachments: { small: { content_type: "text/plain", data: "aGk=" } } }, ...Array.from({ length: 30 }, () => ({}))]);
  await source.putAttachment("large", "a b/c", large, "image/png");
  await call("PUT", store.couch("eu", "ex-empty"));
  const file = join(store.directory, "notes.ndjson");
  await store.atoll("eu", "export", "notes", file, "--prefix", "ex", "--page", "7");
  for (let again = 0; again < 2; again++) await store.atoll("eu", "import", "copies", file, "--batch", "3");
  const copy = new PouchDB(`${store.servers.eu}/couch/copies/ex%2F1`);
  assert.deepEqual(await call("GET", `${store.servers.eu}/couch/copies/_all_dbs`), ["ex-empty", "ex/1"]);
  assert.deepEqual(await contents(copy), await contents(source));
  assert.deepEqual((await copy.get("a", { revs: true }))._revisions.ids, ["c", "a"]);
  assert.ok(large.equals(await copy.getAttachment("large", "a b/c")));
});
