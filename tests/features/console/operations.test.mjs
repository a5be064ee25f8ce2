// Partitions, nodes, backups and users.
import assert from "node:assert/strict";
import { test } from "node:test";

import { admit, bearer, may } from "../access/people.mjs";
import { dev, until } from "../../support/store.mjs";
import { WITH_BROWSER, relay, visit } from "./browser.mjs";
import { backUp, emptyStore } from "./sample.mjs";

test("partitions heal separately, and a key can be compared across them", WITH_BROWSER, async (t) => {
  const store = await dev("../../../manifests/samples/three-regions.yaml");
  t.after(() => store.stop());
  const page = await visit(t, await relay(store));
  const isolated = (/** @type {string} */ regions) =>
    until(`${regions} have no links`, async () => (await page.locator(".island.bad .title").allTextContents()).sort().join() === regions);
  await page.press("Partition ap");
  await page.press("Partition us");
  await isolated("ap,eu,us");
  await page.shows("Partition eu");
  await page.press("Heal us");
  await isolated("ap");
  await page.follow("Check the links");
  await page.locator('[aria-label="Links"]:focus').waitFor();

  await store.call("PUT", "ap", "/v1/collections/pages/keys/home", { only: "in ap" });
  await page.open("Data?collection=pages&key=home");
  await page.shows("Regions differ");
  assert.match(await page.getByRole("group", { name: "Copy in ap" }).textContent(), /"in ap"/);
});

test("operations", WITH_BROWSER, async (t) => {
  const store = await emptyStore(t, ["eu", "us", "us-1", "us-2"]);
  const page = await visit(t, `${store.servers.eu}/console/`);

  await t.test("backups show the range that can be restored, and its gaps", async () => {
    await page.open("Backups");
    await page.shows("Backups are not configured");
    await backUp(store);
    const archive = await store.call("GET", "eu", "/v1/admin/backups");
    await page.open("Backups");
    assert.equal(await page.locator("dd time").first().getAttribute("datetime"), archive.from);
    const json = { ...archive, partial: { "before-migration": ["us"] }, gaps: [{ region: "us", from: archive.from, until: archive.until }] };
    await page.route("**/admin/backups", (route) => route.fulfill({ json }), { times: 1 });
    await page.open("Backups");
    await page.getByRole("row", { name: /before-migration .* May lack writes from us/ }).waitFor();
    await page.getByRole("group", { name: "Gaps" }).waitFor();
  });

  await t.test("a removal shows what it affects, and the regions that it has not reached", async () => {
    await admit(store, "staff", { identities: [{ certificate: "staff.example.org" }] });
    await admit(store, "intern", { roles: ["staff"] });
    await store.settle();
    await store.links("pause");
    await page.open("Users");
    await page.press(/^staff/);
    await page.getByRole("cell", { name: "staff.example.org" }).waitFor();
    await page.press("Remove user");
    assert.match(await page.getByRole("alertdialog").textContent(), /1 token.*1 other user.*intern/);
    await page.confirm();
    await page.getByRole("row", { name: /^staff user .* us$/ }).waitFor();
    await store.links("resume");
    await page.shows("All regions have confirmed");
  });

  await t.test("nodes show role, version, disk and memory, and a stopped node stays listed", async () => {
    await page.open("Nodes");
    await page.getByRole("row", { name: /^us\S* Leader Responding.* \d+\.\d+\.\d+.* of .*iB (budget|limit)/ }).waitFor();
    const { name } = (await store.call("GET", "us", "/v1/nodes")).nodes.find(({ role }) => role === "Follower");
    await store.kill(name);
    await page.getByRole("row", { name: new RegExp(`^${name} Follower (Unreachable|No response)`) }).waitFor();
  });

  await t.test("what a user may not see is never shown as absent", async () => {
    const token = await admit(store, "ann", { permissions: [may("Read", "pages", "ann/")] });
    store.token = await admit(store, "root", { administration: "Grant" });
    await store.call("PUT", "eu", "/v1/access", { closed: true });
    await page.setExtraHTTPHeaders(bearer(token));
    await page.reload();
    for (const [address, text] of [
      ["Data", /No permission.*may hide other collections/],
      ["Data?collection=pages", /You may read only keys that begin with ann\//],
      ["Data?collection=customers", /You do not have permission/],
      ["Backups", /You may not see/],
      ["Users", /You may not see/],
    ]) {
      await page.open(address);
      assert.match(await page.locator("main").textContent(), text);
    }
  });
});
