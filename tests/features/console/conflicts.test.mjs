// Finding, reading and overriding conflicts in the browser.
import assert from "node:assert/strict";
import { test } from "node:test";

import { OWN, admit, may } from "../access/people.mjs";
import { ask, until } from "../../support/store.mjs";
import { WITH_BROWSER, inspect, loaded, visit } from "./browser.mjs";
import { conflictStore } from "./conflict-store.mjs";
import { many } from "./ledger.mjs";

const MARKUP = '<img src=x onerror="alert(1)">';
const ARTICLE = ["The ferry leaves at nine every morning.", ...many(30, (n) => `Stop ${n + 1} has a pier and a small shop.`), "Tickets are sold on board."].join("\n");
const EDITED = { eu: ARTICLE.replace("nine", "half past ten"), us: ARTICLE.replace("on board", "online") };

test("the Conflicts page", WITH_BROWSER, async (t) => {
  const store = await conflictStore(t, ["eu", "us"]);
  const keys = many(55, (n) => `page-${10 + n}`);
  await store.write("eu", "articles", [{ key: "ferry", put: { body: ARTICLE } }]);
  await store.apart(async () => {
    for (const region of ["eu", "us"]) {
      await store.write(region, "people", [{ key: region, put: { email: "same" } }]);
      await store.write(region, "pages", keys.map((key) => ({ key, put: region })));
      await store.write(region, "pages", [{ key: "ann/home", put: region }]);
      await store.write(region, "orders", [{ key: "readme", putBase64: btoa(MARKUP + EDITED[region]), mediaType: "text/html" }]);
      await ask("PUT", `${store.servers[region]}/v1/collections/orders/keys/exact`, `{"id":9223372036854775807,"by":"${region}"}`);
      await store.write(region, "votes", [{ key: "merges", ops: { increment: 1 } }]);
      await store.write(region, "carts", [{ key: "merges", ops: { add: [region] } }]);
      await store.redis(region, ["SET", "visits", region === "eu" ? "10" : "20"], ["SADD", "merges:set", region], ["RPUSH", "merges:list", region]);
      await store.call("PUT", region, "/couch/notes/ann/list", { region });
      await store.write(region, "articles", [{ key: "ferry", patch: { body: EDITED[region] } }]);
    }
  });
  const page = await visit(t, `${store.servers.eu}/console/#Conflicts`);
  const open = (/** @type {string} */ query) => page.open(`Conflicts?${query}`);
  const answer = (/** @type {string | RegExp} */ name) => page.getByRole("alertdialog").getByRole("button", { name }).click();
  const listed = (/** @type {number} */ count) => until(`${count} rows are listed`, async () => (await page.locator(".conflict-list li").count()) === count);
  const texts = (/** @type {string} */ selector) => loaded(page).then(() => page.locator(`.conflict-versions ${selector}`).allTextContents());
  const stored = async (/** @type {string} */ collection, /** @type {string} */ key) => (await store.settle(), (await store.read(collection, key)).value);

  await t.test("compares long text with its base by word, and folds the rest", async () => {
    await page.shows("Which is correct?");
    assert.deepEqual([await texts("del"), await texts("ins")], [["nine", "on board"], ["half past ten", "online"]]);
    assert.doesNotMatch((await texts("pre")).join(), /Stop 15/);
    await inspect(page, "conflicts");
    await page.press(/unchanged lines/);
    assert.equal((await texts("pre"))[0].replace("nine", ""), EDITED.eu);
  });

  await t.test("shows markup as text, and keeps a draft when the conflict has changed", async () => {
    await page.follow(/^readme/);
    await page.shows(MARKUP);
    assert.deepEqual([await texts("mark"), await texts("img")], [["half past ten", "on board", "nine", "online"], []]);
    await page.enter("New value", "draft");
    await store.write("eu", "orders", [{ key: "readme", put: "meanwhile" }]);
    await page.press("Write value");
    await page.shows("Not resolved: the conflict has changed");
    assert.deepEqual([await page.getByLabel("New value").inputValue(), await stored("orders", "readme")], ["draft", "meanwhile"]);
  });

  await t.test("never rounds a number", async () => {
    await page.follow(/^exact/);
    await page.press("Write value");
    await page.shows("Resolved by a write in eu");
    assert.match(String((await ask("GET", `${store.servers.eu}/v1/collections/orders/keys/exact`)).bytes), /9223372036854775807/);
    await page.press("Next conflict");
    await page.getByRole("heading", { name: /^readme.*Resolved/ }).waitFor();
  });

  await t.test("lists decisions newest first, and keeps the filters in the URL", async () => {
    await open("tab=all&search=merges");
    await page.shows("No conflicts match");
    await open("tab=resolved&collection=pages");
    await page.press("Show more");
    await listed(56);
    assert.equal(await page.locator(".conflict-list .name").first().textContent(), "ann/home");
    await page.getByRole("searchbox").fill("PAGE-2");
    await page.getByLabel("Time").selectOption("Last hour");
    await listed(10);
    await page.getByLabel("Time").selectOption("Custom range");
    await page.enter("Until", "2020-01-01T00:00");
    await page.press("Search");
    await page.shows("No resolved conflicts match");
    await page.goBack();
    await listed(10);
  });

  await t.test("overrides only what was previewed, spares later writes, and continues after a failure", async () => {
    await store.write("eu", "pages", [{ key: "page-20", put: "later" }]);
    await open("tab=resolved&search=page-2&hours=24");
    await page.press("Override all matching conflicts…");
    await page.press("Preview");
    await page.getByRole("row", { name: 'page-22 pages "us" "eu"' }).waitFor();
    await page.shows("Left out: 1 conflict");
    await inspect(page, "override");
    await store.write("eu", "pages", [{ key: "page-21", delete: true }]);
    await page.route("**/conflicts/settle", (route) => route.abort(), { times: 1 });
    await page.press("Apply to 9 conflicts");
    await answer("Apply");
    await page.press("Continue");
    await page.shows("Resolved 8 of 9 conflicts.");
    await page.getByRole("row", { name: "page-21 the conflict has changed" }).waitFor();
    assert.deepEqual(await Promise.all([20, 21, 22, 30].map((n) => stored("pages", `page-${n}`))), ["later", undefined, "eu", "us"]);
  });

  await t.test("overrides a selection, and repeats a resolution for similar conflicts", async () => {
    await open("tab=resolved&search=page-3");
    await page.getByLabel("Select page-31").press("Space");
    await page.press("Override 1 selected conflict…");
    await page.getByLabel("Resolution").selectOption("Delete the key or field");
    await page.press("Preview");
    await page.press("Apply to 1 conflict");
    await answer("Apply");
    await page.shows("Resolved 1 of 1");
    assert.deepEqual([await stored("pages", "page-31"), await stored("pages", "page-32")], [undefined, "us"]);
    await page.follow(/^page-32/);
    await page.press("Keep the version from eu");
    await page.press(/similar conflicts/);
    await page.press("Next");
    await page.shows("21–40 of 44");
  });

  await t.test("asks before it discards increments or a later write", async () => {
    await store.redis("eu", ["INCRBY", "visits", "5"]);
    await open("tab=resolved&key=visits");
    await page.press("Keep the version from eu");
    await page.shows("increments, which will be discarded");
    await answer("Cancel");
    assert.deepEqual(await stored("cache", "visits"), { string: "25" });
    await inspect(page, "decided");
    await open("tab=resolved&key=page-20");
    await page.press("Restore the version from eu");
    await page.getByRole("alertdialog").getByText('"later"').waitFor();
    await answer(/^Restore/);
    await page.shows("The resolution replicates");
    assert.equal(await stored("pages", "page-20"), "eu");
  });

  await t.test("resolves a conflict on a node without the inspection API", async () => {
    await page.route("**/v1/inspect/**", (route) => route.fulfill({ status: 404, json: {} }));
    await open("tab=resolved&collection=pages");
    await page.shows("older than 0.4.0");
    await page.press("Show more");
    await page.follow(/^page-40/);
    await page.press("Keep the version from eu");
    await page.shows("The resolution replicates");
    assert.equal(await stored("pages", "page-40"), "eu");
    await page.unroute("**/v1/inspect/**");
  });

  await t.test("explains a drop and a dead link, and links advice to conflicts", async () => {
    await store.call("DELETE", "eu", "/v1/admin/collections/carts?keepDeclared=true");
    await open("tab=all&kind=drop");
    await page.shows("The collection was dropped in eu");
    await open(`id=${"0".repeat(32)}`);
    await page.shows("Conflict not found");
    await open("tab=advice&collection=articles");
    await page.shows("Hot keys");
    await page.follow("ferry");
    await listed(1);
  });

  await t.test("pauses a long search, and does not report it as empty", async () => {
    await page.route("**/inspect/conflicts?*", (route) => route.fulfill({ json: { conflicts: [], restricted: false, next: "2020-01-01T00:00:00Z" } }));
    await open("tab=open&collection=articles");
    await page.shows("Only a part of the ledger");
    assert.equal(await page.getByText("No open conflicts").count(), 0);
    await page.unroute("**/inspect/conflicts?*");
    await page.press("Continue the search");
    await listed(1);
  });

  await t.test("links to the stored result of a conflict that an ordinary write ended, and not to an older record", async () => {
    const branch = (/** @type {string} */ name) => store.call("PUT", "eu", "/couch/notes/ann/ended?new_edits=false", { _rev: `1-${name}`, name });
    for (const name of ["a", "b"]) await branch(name);
    await store.atoll("eu", "conflicts", "resolve", (await store.open("collection=notes")).at(-1).id, "--take", "1-a");
    await branch("c");
    await open("tab=open&search=ended");
    await page.follow("Permalink");
    await store.call("DELETE", "eu", "/couch/notes/ann/ended?rev=1-a");
    await page.reload();
    await page.shows("Current result");
    assert.match((await texts("pre")).join(), /"name": "c"/);

    await open("tab=open&kind=unique");
    await page.follow(/unique/);
    await store.write("eu", "people", [{ key: "eu", delete: true }, { key: "us", patch: { email: "changed" } }]);
    await page.reload();
    assert.match((await texts(".conflict-panel")).join(), /^eu in people.*does not exist.*us in peopleWritten in eu on .*"changed"/s);
    const { siblings } = await store.call("GET", "eu", "/v1/collections/people/keys/us?siblings=true");
    assert.equal(await page.locator(".conflict-panel time").getAttribute("datetime"), siblings[0].time);
    await open("tab=open&key=ferry");
  });

  await t.test("lets an owner resolve, names the user, and never reports hidden conflicts as none", async () => {
    store.token = await admit(store, "root", { administration: "Grant", permissions: [may("Read Write", "*")] });
    const token = await admit(store, "ann", { permissions: [...OWN, may("Read", "articles")] });
    await store.call("PUT", "eu", "/v1/access", { closed: true });
    await page.reload();
    await page.enter("Password", token);
    await page.keyboard.press("Enter");
    await page.shows("You cannot resolve this conflict");
    await open("collection=notes");
    await page.press("Keep the version from eu");
    await page.shows("Resolved by ann in eu");
    await page.shows("There may be others.");
    assert.equal(await page.getByText("No open conflicts").count(), 0);
    await open("tab=resolved&collection=pages");
    await page.press("Keep the version from eu");
    await page.shows("Resolved by ann in eu");
    assert.equal(await stored("pages", "ann/home"), "eu");
    const { region, _conflicts } = await store.call("GET", "us", "/couch/notes/ann/list?conflicts=true");
    assert.deepEqual([region, _conflicts], ["eu", undefined]);
  });
});
