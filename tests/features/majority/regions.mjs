// A store that has collections of the majority and with a minimum, and what is done to its regions.
import { processes, until } from "../../support/store.mjs";
import { as, key } from "../access/people.mjs";

export const MAJORITY = { writes: { at: "Majority" } };
export const COLLECTIONS = [
  { name: "accounts", type: "Document", ...MAJORITY, fields: [{ path: "/iban", unique: true }] },
  { name: "orders", type: "Document", ...MAJORITY, fields: [{ path: "/account", references: "accounts" }] },
  { name: "hits", type: "Counter", ...MAJORITY },
  { name: "tickets", type: "Counter", min: 0 },
  { name: "plain", type: "Counter" },
];
export const HOME = { "atoll-consistency": "home" };

export { as as at, key };
export const reason = ({ status, json }) => `${status} ${json?.reason ?? ""}`.trim();
export const majority = async (store, region) => (await store.call("GET", region, "/v1/status")).majority;
export const everywhere = (store, path) => Promise.all(store.regions.map((region) => store.call("GET", region, path)));

/** Without a `test`, the caller stops it. */
export async function started(test, settings) {
  const store = await processes({ collections: COLLECTIONS, failoverAfter: "1s", ...settings });
  test?.after(() => store.stop());
  for (const region of store.regions) await until(`${region} reaches the majority`, () => store.call("POST", region, `${key("hits", "start")}/ops`, { increment: 1 }));
  return store;
}

/** `action` is pause or resume. */
export function cut(store, region, action) {
  const others = store.regions.filter((other) => other !== region);
  return Promise.all(others.flatMap((other) => [store.link(other, region, action), store.link(region, other, action)]));
}

/** Removes a region by force, whatever is lost with it. */
export function remove(store, region, by) {
  const run = (...more) => store.atoll(by, "region", "remove", region, "--force", ...more);
  return until(`${region} is removed`, () => run().catch(({ stderr }) => run("--lost", stderr.match(/(\d+) entries of/)[1])));
}
