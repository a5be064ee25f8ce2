// The console in Chromium. Every page that is opened here fails its test on an error, on a violation of its content policy, and
// on a request to another host. PICTURES names a folder for screenshots of the states that the tests reach.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";

import { chromium } from "playwright-core";

import { CHROMIUM } from "../../support/needs.mjs";
import { until } from "../../support/store.mjs";

const AXE = readFileSync(join(import.meta.dirname, "node_modules/axe-core/axe.min.js"), "utf8");
export { WITH_BROWSER } from "../../support/needs.mjs";

export async function visit(test, address) {
  const browser = await chromium.launch({ executablePath: CHROMIUM, args: ["--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"] });
  const [page, faults] = [await browser.newPage({ viewport: { width: 1240, height: 760 }, locale: "en-GB", timezoneId: "UTC" }), []];
  test.after(async () => (await browser.close(), assert.deepEqual(faults, [])));
  page.setDefaultTimeout(60_000);
  page.on("pageerror", (error) => faults.push(error.message));
  page.on("console", (message) => /Content.Security.Policy|Trusted/i.test(message.text()) && faults.push(message.text()));
  page.on("request", (request) => new URL(request.url()).origin === new URL(address).origin || faults.push(request.url()));
  page.on("dialog", (dialog) => (dialog.type() === "confirm" ? dialog.accept() : (faults.push(dialog.message()), dialog.dismiss())));
  if (process.env.PAGE) await page.route(/console\/[\w.-]+\.(js|css)$/, (route) => route.fulfill({ path: join(process.env.PAGE, route.request().url().split("/").pop()) }));
  await page.goto(address);
  return Object.assign(page, {
    press: (name) => page.getByRole("button", { name, exact: typeof name === "string" }).first().click(),
    confirm: () => page.getByRole("alertdialog").getByRole("button").last().click(),
    /** Shows a page afresh, even if it is the current one. @param {string} hash */
    async open(hash) {
      await page.locator("h1").waitFor();
      await page.evaluate((to) => (history.pushState(null, "", `#${to}`), dispatchEvent(new HashChangeEvent("hashchange"))), hash);
      await loaded(page);
    },
    follow: (name) => page.getByRole("link", { name }).first().click(),
    shows: (text) => page.getByText(text).first().waitFor(),
    enter: (label, text) => page.getByLabel(label).fill(text),
  });
}

/** Waits until no part of the page is loading. @param {import("playwright-core").Page} page @returns {Promise<number>} milliseconds since the navigation */
export const loaded = (page) => until("the page has loaded", () => page.evaluate(() => document.querySelector("h1, dialog[open]") !== null && !document.body.textContent.includes("Loading…") && performance.now()));

/** No finding of axe-core, in light and dark, and nothing wider than a phone. */
export async function inspect(page, picture) {
  await loaded(page);
  if (await page.evaluate(() => !window.axe)) await page.evaluate(AXE);
  if (picture) await page.evaluate(() => document.querySelector("#notice").replaceChildren());
  for (const colorScheme of ["dark", "light"]) {
    await page.emulateMedia({ colorScheme });
    const { violations } = await page.evaluate(() => window.axe.run());
    assert.deepEqual(violations.map(({ id, nodes }) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`), []);
    if (picture && process.env.PICTURES) await page.screenshot({ path: join(process.env.PICTURES, `${picture}-${colorScheme}.png`), fullPage: true });
  }
  const size = page.viewportSize();
  await page.setViewportSize({ width: 360, height: 700 });
  assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= 360));
  if (picture && process.env.PICTURES) await page.screenshot({ path: join(process.env.PICTURES, `${picture}-phone.png`), fullPage: true });
  await page.setViewportSize(size);
}

/** The address that `atoll console` prints for a dev store. */
export function relay(store) {
  store.run("console", ["console", "--no-open"]);
  return until("it prints its address", () => readFileSync(join(store.directory, "console.log"), "utf8").match(/http:\S+/)[0]);
}
