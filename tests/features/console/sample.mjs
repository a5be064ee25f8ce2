// A store with content on every page of the console, and the list of those pages.
import { join } from "node:path";

import { admit, may } from "../access/people.mjs";
import { until } from "../../support/store.mjs";
import { many, shop } from "./ledger.mjs";

/** @typedef {Awaited<ReturnType<typeof shop>>} Shop */
/** @typedef {Awaited<ReturnType<typeof import("./browser.mjs").visit>>} Browser */

const KEPT = { policy: "KeepSiblings", updateDelete: "KeepBoth", base: true };
const COLLECTIONS = [
  { name: "customers", type: "Document", conflicts: KEPT, fields: [{ path: "/email", unique: true }] },
  { name: "profiles", type: "Map", conflicts: { policy: "KeepSiblings" } },
  { name: "sessions", type: "Document", conflicts: KEPT, expiresAfter: "1h" },
  { name: "pages", type: "Register" },
  { name: "cache", type: "Mixed" },
  { name: "notes", type: "Revisions" },
];
const NAMES = ["Ann Berg", "Bo Chen", "Carla Diaz", "Dev Patel", "Emi Sato", "Femi Ade", "Greta Lind", "Hugo Roy"];
const CITIES = ["Oslo", "Taipei", "Lima"];

/** @param {{after: (cleanUp: () => unknown) => void}} test @param {string[]} nodes */
export const emptyStore = (test, nodes = ["eu", "us"]) => shop(test, { nodes, collections: COLLECTIONS });

/** @param {number} n @param {string} suffix */
export const customer = (n, suffix = "") => ({ name: NAMES[n % NAMES.length] + suffix, email: `c${n}@example.org`, address: { city: CITIES[n % CITIES.length] }, orders: n, [`plan${suffix}`]: "basic" });

/** @param {Shop} store */
export async function backUp(store, seconds = 60) {
  await store.call("PATCH", "eu", "/v1/admin/settings", { backup: { to: `file://${join(store.directory, "archive")}`, region: "eu" } });
  await until("the backup is complete", () => store.atoll("eu", "backup", "create", "before-migration"), seconds);
}

/**
 * Fills the store, and returns how to reach each page: an address, and the steps after it has loaded.
 * @param {Shop} store @param {string} suffix is appended to the text that users supply
 * @returns {Promise<Record<string, [string, ((page: Browser) => Promise<unknown>)?]>>}
 */
export async function populate(store, suffix = "") {
  const key = `customer-1${suffix}`;
  await store.write("eu", "customers", many(8, (n) => ({ key: `customer-${n}${suffix}`, put: customer(n, suffix) })));
  await store.write("eu", "cache", [{ key, put: { hash: Object.fromEntries(many(30, (n) => [`product-${100 + n}${suffix}`, `${n} in cart${suffix}`])) }, expiresAfter: "7d" }]);
  await admit(store, "checkout", { permissions: [may("Read Write", ["customers", "cache"], `eu/${suffix}`)], identities: [{ certificate: "checkout.example.org" }] });
  await store.call("POST", "eu", "/v1/access/users/checkout/tokens", { note: `CI${suffix}` });
  await store.apart(async () => {
    for (const [region, plan] of [["eu", "family"], ["us", "business"]]) {
      await store.write(region, "customers", [key, `customer-5${suffix}`].map((one) => ({ key: one, patch: { [`plan${suffix}`]: plan + suffix } })));
      await store.write(region, "pages", ["home", "pricing"].map((one) => ({ key: one + suffix, put: `Try the ${plan} plan.${suffix}` })));
    }
  });
  await backUp(store);
  const address = (/** @type {string} */ collection) => `Data?${new URLSearchParams({ collection, key })}`;
  return {
    store: ["Store"],
    conflicts: ["Conflicts?tab=open"],
    resolved: ["Conflicts?tab=resolved"],
    override: ["Conflicts?tab=resolved&collection=pages", (page) => page.press(/…$/).then(() => page.press("Preview"))],
    advice: ["Conflicts?tab=advice"],
    collections: ["Data"],
    data: ["Data?collection=customers"],
    key: [address("customers")],
    delete: [address("customers"), (page) => page.press("Delete")],
    redis: [address("cache"), (page) => page.press("Edit")],
    nodes: ["Nodes"],
    backups: ["Backups"],
    people: ["Users", (page) => page.press(/checkout/)],
  };
}
