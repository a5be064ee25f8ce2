// Filters and selector conditions reveal only what the caller may read.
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
