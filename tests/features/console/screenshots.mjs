// Saves a screenshot of each page: light and dark, wide and at 390 px. With --manual, replaces the pictures in docs/console instead.
import { existsSync } from "node:fs";
import { join } from "node:path";

import { loaded, visit } from "./browser.mjs";
import { emptyStore, populate } from "./sample.mjs";

const MANUAL = join(import.meta.dirname, "../../../docs/console");
/** conflicts.test.mjs takes these pictures of the manual. */
const FROM_TESTS = ["conflicts", "override"];
const [target, ...only] = process.argv.slice(2);
if (!target) throw new Error("usage: ATOLL=BINARY node screenshots.mjs FOLDER|--manual [PAGE…]");
const isManual = target === "--manual";
/** @type {(() => unknown)[]} */
const cleanUps = [];
const scope = { after: (/** @type {() => unknown} */ cleanUp) => cleanUps.push(cleanUp) };

try {
  const store = await emptyStore(scope, ["eu", "us", "ap"]);
  const { store: healthy, ...others } = await populate(store);
  const page = await visit(scope, `${store.servers.eu}/console/`);
  const partition = async () => {
    for (const region of store.regions) await store.call("PUT", region, "/v1/admin/partitions/ap");
    await page.shows("All links down");
    await page.shows("Check the links");
    await page.press("Close");
  };
  for (const [name, [address, prepare]] of Object.entries({ healthy, ...others, store: ["Store", partition] })) {
    const picture = join(MANUAL, `${name}.png`);
    if (only.length > 0 ? !only.includes(name) : isManual && (!existsSync(picture) || FROM_TESTS.includes(name))) continue;
    await page.open(address);
    await prepare?.(page);
    await loaded(page);
    for (const width of isManual ? [1240] : [390, 1240]) {
      await page.setViewportSize({ width, height: 760 });
      for (const colorScheme of isManual ? ["light"] : ["dark", "light"]) {
        await page.emulateMedia({ colorScheme });
        await page.screenshot({ path: isManual ? picture : join(target, `${name}-${colorScheme}-${width}.png`), fullPage: true });
      }
    }
  }
} finally {
  await Promise.all(cleanUps.map((cleanUp) => cleanUp()));
}
