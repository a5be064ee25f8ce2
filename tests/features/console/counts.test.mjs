// Counts of open conflicts in the browser.
import { test } from "node:test";

import { WITH_BROWSER, visit } from "./browser.mjs";
import { conflictStore } from "./conflict-store.mjs";

test("a count of open conflicts is an upper bound where a merge function applies", WITH_BROWSER, async (t) => {
  const store = await conflictStore(t, ["eu", "us"]);
  await store.apart(async () => {
    for (const region of ["eu", "us"]) for (const collection of ["stock", "orders"]) await store.write(region, collection, [{ key: "k", put: region }]);
  });
  const page = await visit(t, `${store.servers.eu}/console/`);
  await page.getByRole("link", { name: "≤ 2", exact: true }).waitFor();
  await page.getByRole("row", { name: /^eu .* ≤ 2 / }).waitFor();
  await page.open("Data");
  await page.getByRole("row", { name: /^stock .* – ≤ 1$/ }).waitFor();
  await page.getByRole("row", { name: /^orders .* – 1$/ }).waitFor();
});
