// Every page with markup in its data: axe-core, narrow screens and the keyboard.
import assert from "node:assert/strict";
import { test } from "node:test";

import { WITH_BROWSER, inspect, loaded, visit } from "./browser.mjs";
import { emptyStore, populate } from "./sample.mjs";

const MARKUP = '"><img src=x onerror=alert(1)>&amp;';
const WITHOUT_USER_TEXT = ["store", "collections", "nodes", "backups"];
const TAB_STOPS_MAX = 60;

test("the console is accessible", WITH_BROWSER, async (t) => {
  const store = await emptyStore(t);
  const views = await populate(store, MARKUP);
  const page = await visit(t, `${store.servers.eu}/console/`);

  for (const [name, [address, prepare]] of Object.entries(views)) {
    await t.test(`${name} passes axe-core, names its store and region, and shows markup as text`, async () => {
      await page.open(address);
      await prepare?.(page);
      await inspect(page);
      assert.match(await page.locator("body > header").textContent(), /shop.*Region eu/);
      assert.equal(await page.locator("main img, dialog img, main .failure:not(:empty)").count(), 0);
      assert.equal((await page.locator("main").textContent()).includes(MARKUP), !WITHOUT_USER_TEXT.includes(name));
    });
  }

  await t.test("the keyboard alone finds, edits and deletes a key", async () => {
    const focused = () => page.evaluate(() => (document.activeElement.labels?.[0] ?? document.activeElement).textContent);
    const tabTo = async (/** @type {RegExp} */ label, key = "Tab") => {
      for (let stops = 0; stops < TAB_STOPS_MAX; stops++) {
        await page.keyboard.press(key);
        if (label.test(await focused())) return;
      }
      assert.fail(`${key} does not reach ${label}`);
    };
    const key = `customer-0${MARKUP}`;
    await page.open("Nodes");
    for (const [label, direction, next] of [[/^Data$/, "Shift+Tab", "Conflict policy"], [/^customers$/, "Tab", key], [/^customer-0/, "Tab", "Value, as JSON"]]) {
      await tabTo(label, direction);
      await page.keyboard.press("Enter");
      await page.shows(next);
    }
    await tabTo(/^Value/);
    await page.keyboard.press("ControlOrMeta+A");
    await page.keyboard.type('{"a":1}');
    await tabTo(/^Save$/);
    await page.keyboard.press("Enter");
    await page.shows("Saved.");
    await loaded(page);

    await tabTo(/^Delete$/);
    for (const cancel of ["Escape", "Enter"]) {
      await page.keyboard.press("Enter");
      assert.equal(await focused(), "Cancel");
      await page.keyboard.press(cancel);
      await page.locator("dialog").waitFor({ state: "detached" });
      assert.equal(await focused(), "Delete");
    }
    assert.deepEqual((await store.read("customers", key, "eu")).value, { a: 1 });
    for (const stroke of ["Enter", "Tab", "Enter"]) await page.keyboard.press(stroke);
    await page.shows("key does not exist");
  });
});
