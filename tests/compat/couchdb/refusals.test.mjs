// Bad requests: each gets CouchDB's status and error, a reason, and changes nothing.
import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync } from "node:zlib";

import { ask, call, dev, processes } from "../../support/store.mjs";

const store = await dev();
const url = store.couch("eu", "db");
await call("PUT", url);
await call("PUT", `${url}/doc`, { n: 1 });
const functions = {
  loops: "function () { for (;;) {} }",
  greedy: "function () { for (var list; ; ) list = [list, {}] }",
  recurses: "function f() { return f() + 1 }",
  broken: "function ( {",
  misspelt: "function (doc) { return dco.n }",
};
const views = Object.fromEntries(Object.entries(functions).map(([name, map]) => [name, { map }]));
views.sum = { map: "function (doc) { emit(doc.n, doc.n) }", reduce: "_sum" };
// A client's own edit would be refused.
await call("PUT", `${url}/_design/app?new_edits=false`, { _rev: "1-a", filters: functions, views });
const before = await call("GET", url);

const other = await processes();
await call("PUT", other.couch("eu", "db"));
const foreign = (await call("GET", other.couch("eu", "db"))).update_seq;
other.stop();

const deep = (levels, open, close) => `${open.repeat(levels)}1${close.repeat(levels)}`;
const replicated = (doc) => ({ new_edits: false, docs: [{ _id: "good", _rev: "1-a" }, { _id: "a", ...doc }] });
const attached = (attachment, name = "file") => ({ _attachments: { [name]: attachment } });
const related = (length, data) => [
  `--x\r\n\r\n${JSON.stringify(attached({ follows: true, length }))}\r\n--x\r\n\r\n${data}`,
  { "content-type": "multipart/related; boundary=x" },
];

// What, method, path below the collection, status, error, a part of the reason, body, headers.
const TABLE = [
  ["no JSON", "PUT", "db/a", 400, "bad_request", "JSON", "{text}"],
  ["no body", "PUT", "db/a", 400, "bad_request", "JSON object", ""],
  ["no object", "PUT", "db/a", 400, "bad_request", "JSON object", "[1]"],
  ["cut off", "PUT", "db/a", 400, "bad_request", "JSON", '{"a": "b'],
  ["two objects", "PUT", "db/a", 400, "bad_request", "trailing", "{}{}"],
  ["too deep", "PUT", "db/a", 400, "bad_request", "deeper", deep(100_000, '{"a":', "}")],
  ["UTF-16", "PUT", "db/a", 400, "bad_request", "UTF-16", Buffer.from("{}", "utf16le")],
  ["Latin-1", "PUT", "db/a", 400, "bad_request", "UTF-8", Buffer.from('{"a":"é"}', "latin1")],
  ["packed JSON", "PUT", "db/a", 415, "bad_content_type", "Content-Encoding", "{}", { "content-encoding": "br" }],
  ["a large document", "PUT", "db/a", 413, "document_too_large", "attachments", { text: "x".repeat(8_000_001) }],
  ["a large request", "POST", "db/_bulk_docs", 413, "too_large", "longer", " ".repeat(65 << 20)],
  ["an unknown special member", "PUT", "db/a", 400, "doc_validation", "_secret", { _secret: 1 }],
  ["a reserved id", "PUT", "db/_a", 400, "illegal_docid", "underscore", {}],
  ["an id like a chunk's key", "POST", "db", 400, "illegal_docid", "underscore", { _id: "_chunk/a/0" }],
  ["an id that is a number", "POST", "db", 400, "illegal_docid", "string", { _id: 1 }],
  ["an empty id", "POST", "db", 400, "illegal_docid", "empty", { _id: "" }],
  ["an endless id", "POST", "db", 400, "illegal_docid", "longer", { _id: "x".repeat(100_000) }],
  ["an id that is no UTF-8", "GET", "db/%ff", 400, "bad_request", "UTF-8"],
  ["a revision without a number", "PUT", "db/a", 400, "bad_request", "Invalid rev format", { _rev: "x-1" }],
  ["a revision that is a number", "PUT", "db/a", 400, "bad_request", "Invalid rev format", { _rev: 1 }],
  ["a generation beyond doubles", "GET", "db/doc?rev=99999999999999999999-a", 400, "bad_request", "Invalid rev format"],
  ["a stale revision", "PUT", "db/doc", 409, "conflict", "Document update conflict.", { _rev: "1-a" }],
  ["a delete without revision", "DELETE", "db/doc", 409, "conflict", "Document update conflict."],
  ["a delete without id", "DELETE", "db/?rev=1-a", 400, "bad_request", "cannot delete a database"],
  ["open_revs that are no list", "GET", "db/doc?open_revs=some", 400, "bad_request", "Invalid rev format"],
  ["docs that are no list", "POST", "db/_bulk_docs", 400, "bad_request", "array", { docs: {} }],
  ["one of many that is no object", "POST", "db/_bulk_docs", 400, "bad_request", "JSON object", { docs: [{ _id: "good" }, 1] }],
  ["too many documents", "POST", "db/_bulk_docs", 413, "too_large", "fewer", { docs: Array(20_001).fill({}) }],
  ["replicated without revision", "POST", "db/_bulk_docs", 400, "bad_request", "_rev", replicated({})],
  ["a history of numbers", "POST", "db/_bulk_docs", 400, "doc_validation", "_revisions", replicated({ _revisions: { start: 1, ids: [1] } })],
  ["a history of 100,000", "POST", "db/_bulk_docs", 413, "too_large", "fewer", replicated({ _revisions: { start: 100_000, ids: Array(100_000).fill("a") } })],
  ["a stub of nothing", "PUT", "db/a", 412, "missing_stub", "send its data", attached({ stub: true })],
  ["a stub among many", "POST", "db/_bulk_docs", 412, "missing_stub", "send its data", replicated({ _rev: "1-a", ...attached({ stub: true, digest: "md5-x" }) })],
  ["data that is no base64", "PUT", "db/a", 400, "bad_request", "base64", attached({ data: "%%%" })],
  ["a reserved name of an attachment", "PUT", "db/a", 400, "bad_request", "prohibited", attached({ data: "" }, "_file")],
  ["an attachment that never follows", "PUT", "db/a", 400, "bad_request", "multipart/related", attached({ follows: true, length: 1 })],
  ["a part longer than it says", "PUT", "db/a", 400, "bad_request", "does not match its declared length", ...related(2, "long\r\n--x--")],
  ["a part that is cut off", "PUT", "db/a", 400, "bad_request", "does not match its declared length", ...related(200, "short")],
  ["a part of a terabyte", "PUT", "db/a", 413, "attachment_too_large", "split", ...related(1e12, "")],
  ["an attachment that is no gzip", "PUT", "db/a/file", 400, "bad_request", "encoded", "plain text, and more of it", { "content-encoding": "gzip" }],
  ["an attachment of a local document", "PUT", "db/_local/a/file", 400, "bad_request", "do not accept attachments", "x"],
  ["since of another store", "GET", `db/_changes?since=${foreign}`, 400, "bad_request", "another store; start again"],
  ["a damaged since", "GET", `db/_changes?since=${before.update_seq.slice(0, -3)}`, 400, "bad_request", "malformed; start again"],
  ["an unknown feed", "GET", "db/_changes?feed=push", 400, "bad_request", "longpoll"],
  ["a negative limit", "GET", "db/_all_docs?limit=-1", 400, "query_parse_error", "positive integer"],
  ["a key that is no JSON", "GET", "db/_all_docs?startkey=a", 400, "bad_request", "JSON"],
  ["keys with a range", "POST", 'db/_all_docs?startkey="a"', 400, "query_parse_error", "incompatible", { keys: [] }],
  ["a filter without its design", "GET", "db/_changes?filter=loops", 400, "bad_request", "designname/filtername"],
  ["an unknown filter", "GET", "db/_changes?filter=app/none", 404, "not_found", "none"],
  ["a filter that loops", "GET", "db/_changes?filter=app/loops", 500, "function_error", "steps"],
  ["a filter that fills memory", "GET", "db/_changes?filter=app/greedy", 500, "function_error", "memory"],
  ["a filter that does not compile", "GET", "db/_changes?filter=app/broken", 500, "compilation_error", "name expected"],
  ["a filter with a misspelt name", "GET", "db/_changes?filter=app/misspelt", 500, "function_error", "dco"],
  ["a filter that recurses", "GET", "db/_changes?filter=app/recurses", 500, "function_error", "stack"],
  ["a view that fills memory", "GET", "db/_design/app/_view/greedy", 500, "function_error", "memory"],
  ["a view that does not compile", "PUT", "db/_design/a", 400, "compilation_error", "'broken' view", { views: { broken: views.broken } }],
  ["an unknown reduce", "PUT", "db/_design/a", 400, "invalid_design_doc", "_median", { views: { a: { ...views.sum, reduce: "_median" } } }],
  ["documents of a sum", "GET", "db/_design/app/_view/sum?include_docs=true", 400, "query_parse_error", "invalid for reduce"],
  ["a range that runs backwards", "GET", "db/_design/app/_view/sum?startkey=2&endkey=1", 400, "query_parse_error", "No rows can match"],
  ["queries at the address of one", "POST", "db/_all_docs", 400, "bad_request", "/queries", { queries: [] }],
  ["gzip that unpacks to 100 MiB", "POST", "db/_bulk_docs", 413, "too_large", "longer", gzipSync(Buffer.alloc(100 << 20, 32)), { "content-encoding": "gzip" }],
  ["gzip that is cut off", "PUT", "db/a", 400, "bad_request", "encoded", gzipSync("{}").subarray(0, -4), { "content-encoding": "gzip" }],
  ["all or nothing", "POST", "db/_bulk_docs", 417, "not_implemented", "all_or_nothing", { docs: [{}], all_or_nothing: true }],
  ["a partitioned database", "PUT", "parts?partitioned=true", 501, "not_implemented", "partitions"],
  ["a misspelt member of a query", "POST", "db/_find", 400, "invalid_key", "limt", { selector: {}, limt: 1 }],
  ["a selector 1,000 levels deep", "POST", "db/_find", 400, "bad_request", "deeper", `{"selector":${deep(1000, '{"$not":', "}")}}`],
  ["a selector that is text", "POST", "db/_changes?filter=_selector", 400, "bad_request", "expected a JSON object", { selector: "a" }],
  ["an unknown operator", "POST", "db/_find", 400, "invalid_operator", "$like", { selector: { n: { $like: 1 } } }],
  ["an expression that explodes", "POST", "db/_find", 400, "bad_arg", "$regex", { selector: { n: { $regex: "(a{1000}){1000}" } } }],
  ["a damaged bookmark", "POST", "db/_find", 400, "invalid_bookmark", "previous response", { selector: {}, bookmark: "%" }],
  ["an index of words", "POST", "db/_index", 501, "not_implemented", "$regex", { index: { fields: ["n"] }, type: "text" }],
  ["a database above", "PUT", "..%2fpages", 400, "illegal_database_name", "a-z"],
  ["a database in capitals", "PUT", "Notes", 400, "illegal_database_name", "a-z"],
  ["a database with a colon", "PUT", "db:a", 400, "illegal_database_name", "a-z"],
  ["a database twice", "PUT", "db", 412, "file_exists", "already exists"],
  ["no such database", "PUT", "none/a", 404, "not_found", "Database does not exist.", {}],
  ["a collection of another type", "GET", "../pages/db", 404, "not_found", "is a Register"],
  ["a wrong method", "GET", "db/_bulk_docs", 405, "method_not_allowed", "POST"],
  ["purging", "POST", "db/_purge", 501, "not_implemented", "delete the document", {}],
];

for (const [what, method, path, status, error, reason, body, headers] of TABLE) {
  test(what, async () => {
    const answer = await ask(method, store.couch("eu", path), body, headers);
    assert.deepEqual([answer.status, answer.json.error], [status, error], answer.json.reason);
    assert.ok(answer.json.reason.includes(reason), answer.json.reason);
    assert.deepEqual(await call("GET", url), before);
  });
}

test("filters that hang in a built-in function are stopped, and free their workers", async () => {
  const database = store.couch("eu", "built-ins");
  await call("PUT", database);
  const hangs = "function () { return [].flatMap.call({ length: 2 ** 52 }, String) }";
  await call("PUT", `${database}/_design/app`, { filters: { hangs, passes: "function () { return true }" } });
  // A node has two workers for design functions. The error is retryable, because time depends on the machine.
  for (const { status, json } of await Promise.all([1, 2].map(() => ask("GET", `${database}/_changes?filter=app/hangs`)))) {
    assert.deepEqual([status, json.error], [503, "service_unavailable"], json.reason);
  }
  assert.equal((await call("GET", `${database}/_changes?filter=app/passes`)).results.length, 1);
});
