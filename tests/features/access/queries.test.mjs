// Filters, selector conditions and snapshots reveal only what the caller may read.
import assert from "node:assert/strict";
import { test } from "node:test";

import { OWN, admit, as, closed, key, may } from "./people.mjs";

test("selectors respect permissions", async (t) => {
  const store = await closed(t, { nodes: ["eu"] });
  const ann = as(store, "eu", await admit(store, "ann", { permissions: OWN }));
  const writer = as(store, "eu", await admit(store, "writer", { permissions: [may("Write", "people")] }));
  for (const name of ["ann", "bob"]) await store.call("PUT", "eu", key("people", `${name}/a`), { email: name });
  const selector = encodeURIComponent(JSON.stringify({ email: { $in: ["ann", "bob"] } }));
  const listing = `/v1/collections/people/keys?limit=1&filter=${selector}`;

  assert.equal((await ann("GET", listing)).status, 403);
  for (const scope of ["prefix=ann/", "field=/email"]) {
    const { items, scanned, next, index } = (await ann("GET", `${listing}&${scope}`)).json;
    assert.deepEqual([items, scanned, next, index], [[{ key: "ann/a" }], 1, undefined, "/email"]);
  }
  const conditional = `${key("people", "ann/a")}?if=${selector}`;
  assert.equal((await writer("DELETE", conditional)).status, 403);
  assert.equal((await ann("DELETE", conditional)).status, 200);
});

test("a change of permissions resets a consumer of the change feed", async (t) => {
  const store = await closed(t, { nodes: ["eu"] });
  const ann = as(store, "eu", await admit(store, "ann", { permissions: OWN }));
  for (const name of ["ann", "bob"]) await store.call("PUT", "eu", key("pages", `${name}/a`), 1);
  let since = "";
  /** @type {() => Promise<string[]>} */
  const read = async () => {
    const { bytes } = await ann("GET", `/v1/changes?collection=pages&snapshot=true${since}`);
    const lines = `${bytes}`.trim().split("\n").map((line) => JSON.parse(line));
    since = `&since=${lines.at(-1).cursor}`;
    return lines.filter(({ event }) => ["reset", "change"].includes(event)).map((line) => line.key || line.event);
  };
  assert.deepEqual(await read(), ["reset", "ann/a"]);
  assert.deepEqual(await read(), []);
  await store.call("PUT", "eu", "/v1/access/users/ann", { permissions: [...OWN, may("Read", "pages", "bob/")] });
  assert.deepEqual(await read(), ["reset", "ann/a", "bob/a"]);
});

test("a lookup pages through a user's keys among many unreadable ones", async (t) => {
  const store = await closed(t, { nodes: ["eu"], collections: [{ name: "people", type: "Document", fields: [{ path: "/n" }] }] });
  const ann = as(store, "eu", await admit(store, "ann", { permissions: OWN }));
  // Both gaps exceed what a lookup skips before it turns to the user's own keys.
  const own = [0, 1, 2500, 2501, 5000];
  const operations = Array.from({ length: 5001 }, (_, n) => ({ collection: "people", key: `${own.includes(n) ? "ann" : "bob"}/${9000 - n}`, put: { n } }));
  await store.call("POST", "eu", "/v1/batch", { operations });
  const even = `filter=${encodeURIComponent(JSON.stringify({ n: { $mod: [2, 0] } }))}`;
  const cases = { "from=0": own, "reverse=true": own.toReversed(), "from=1&to=4999": [1, 2500, 2501], "equals=2500": [2500], "equals=7": [], [even]: [0, 2500, 5000] };
  for (const [query, expected] of Object.entries(cases)) {
    const found = [];
    for (let [page, start] = [0, ""]; start !== undefined && page <= own.length; page++) {
      const { items, next } = (await ann("GET", `/v1/collections/people/keys?field=/n&values=true&limit=2&${query}${start}`)).json;
      found.push(...items.map(({ value }) => value.n));
      assert.ok(!Buffer.from(next ?? "", "base64url").includes("bob/"), query);
      start = next && `&start=${next}`;
    }
    assert.deepEqual(found, expected, query);
  }
});
