// Advice: where conflicts are, and which declaration would have prevented them.
import { ask } from "./api.js";
import { element } from "./element.js";
import { card, code, counted, muted, name, table } from "./parts.js";

/** @param {string} collection empty for all */
export async function advice(collection) {
  const { collections, next } = /** @type {{collections: CollectionAdvice[], next?: string}} */ (await ask("GET", "advice", { query: { collection } }));
  return [collections.map(ofCollection), collections.length === 0 && muted("The ledger has no conflicts."), next && muted("This is of the ledger’s oldest rows; it has more.")];
}

/** @param {CollectionAdvice} one */
function ofCollection({ collection, conflicts, keys, prefixes, remedies }) {
  const hot = (/** @type {string} */ what, /** @type {Hot[]} */ all) =>
    all.length > 0 && table(`${what} of ${collection}`, [what, "Conflicts"], all.map((one) => [name(one.name), one.conflicts.toLocaleString("en")]));
  const remedy = (/** @type {Remedy} */ { name: kind, prevents, exact, summary, manifest }) =>
    element(
      "div.version",
      {},
      element("h3", {}, `A ${kind === "Home" ? "home" : kind} prevents ${exact ? "" : "up to "}${prevents.toLocaleString("en")}`),
      element("meter", { max: conflicts, value: prevents, "aria-label": `Share that a ${kind} prevents` }),
      element("p", {}, summary),
      code(manifest.trim()),
    );
  return card(
    `${collection}: ${counted(conflicts, "conflict")}`,
    remedies.length > 0 ? element("div.versions", {}, remedies.map(remedy)) : muted("No declaration would have prevented these."),
    element("div.halves", {}, hot("Hot keys", keys), hot("Hot prefixes", prefixes)),
  );
}
