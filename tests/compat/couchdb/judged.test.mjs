// The same seeded requests to Atoll and to CouchDB. REQUESTS=10000 for more of them, SEED=… for others.
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";

import { needs } from "../../support/needs.mjs";
import { ask, call, dice, processes } from "../../support/store.mjs";
import { AS_ADMIN, COUCHDB, couchdb } from "./judge.mjs";
import { DESIGN, requests } from "./requests.mjs";

const [REQUESTS, SEED, FOR_A_DATABASE] = [Number(process.env.REQUESTS ?? 500), Number(process.env.SEED ?? 1), 250];
const store = await processes({ nodes: ["eu"] });

/** One server's database, and what a client remembers of it. */
class Side {
  revs = {};
  seqs = [];

  constructor(url, headers) {
    Object.assign(this, { url, headers });
  }

  async send([method, path, body, headers]) {
    const answer = await ask(method, this.url + path, body, { accept: "application/json", ...this.headers, ...headers });
    for (const { ok, id, rev } of [answer.json ?? []].flat()) {
      if (ok === true && rev) this.revs[id] = method === "DELETE" ? undefined : rev;
    }
    if (answer.json?.last_seq) this.seqs.push(answer.json.last_seq);
    return { status: answer.status, body: answer.json ? JSON.parse(answer.bytes, comparable) : String(answer.bytes) };
  }
}

/** Without what is each server's own: hashes, tokens, the words of errors, how much a query has examined, and the order of leaves. */
function comparable(name, value) {
  if (["seq", "last_seq", "pending", "bookmark", "reason", "ref"].includes(name)) return undefined;
  if (name === "warning") return value.replace(/\n?The number of documents examined.*/, "") || undefined;
  if (typeof value === "string") return value.replace(/(^|-)[0-9a-f]{32}$/, "$1#");
  const isOfLeaves = Array.isArray(value) && (["changes", "possible_ancestors"].includes(name) || value[0]?.ok?._rev);
  return isOfLeaves ? value.sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1)) : value;
}

const sameBut = (member, ...answers) => new Set(answers.map((answer) => JSON.stringify(answer, (name, value) => (name === member ? 0 : sorted(value))))).size === 1;
const sorted = (value) => (value?.constructor === Object ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))) : value);

// Each is in docs/offline.md.
const KNOWN = {
  "a sort needs no index": (_, ours, theirs) => theirs.body.error === "no_usable_index" && ours.status === 200,
  "offset with keys": (request, ours, theirs) => /keys[="]/.test(request) && sameBut("offset", ours, theirs),
  "equal keys of one document descend": (request, ours, theirs) => /_view\/tags.*descending/.test(request) && sameBut("value", ours, theirs) || /_view\/tags.*keys.*descending/.test(request) && sameBut("value", ours.body.rows, theirs.body.rows),
  "revpos after COPY": (_, ours, theirs) => sameBut("revpos", ours, theirs),
  "CouchDB takes a range for empty": (request, ours, theirs) => /_find/.test(request) && ours.body.warning && isDeepStrictEqual(theirs.body, { docs: [] }),
  "CouchDB fails": (_, ours, theirs) => theirs.status === 500 && ours.status < 500,
};

test(`${REQUESTS} requests get CouchDB's answers`, needs(COUCHDB), async (t) => {
  const judge = await couchdb();
  const [counts, differences] = [{}, []];
  const count = (what) => (counts[what] = (counts[what] ?? 0) + 1);
  for (let seed = SEED; seed < SEED + REQUESTS / FOR_A_DATABASE; seed++) {
    const sides = [new Side(store.couch("eu", `db${seed}`)), new Side(`${judge}/db${seed}`, AS_ADMIN)];
    for (const { url, headers } of sides) {
      await call("PUT", url, undefined, headers);
      await call("POST", `${url}/_bulk_docs`, { new_edits: false, docs: [DESIGN] }, headers);
    }
    const next = requests(dice(seed));
    for (let n = 0; n < FOR_A_DATABASE; n++) {
      const { kind, make } = next();
      const request = make(sides[0]);
      const [ours, theirs] = await Promise.all(sides.map((side) => side.send(make(side))));
      count(kind);
      if (isDeepStrictEqual(ours, theirs)) continue;
      const known = Object.keys(KNOWN).find((name) => KNOWN[name](JSON.stringify(request), ours, theirs));
      if (known) count(known);
      else differences.push(`seed ${seed}, request ${n}: ${[request, ours, theirs].map((one) => JSON.stringify(one)).join("\n  ")}`);
    }
  }
  t.diagnostic(JSON.stringify(counts));
  assert.equal(differences.length, 0, `${differences.length} differ:\n${differences.slice(0, 200).join("\n")}`);
});
