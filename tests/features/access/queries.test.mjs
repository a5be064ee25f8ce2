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
