// Advice: where conflicts are, and which declaration would have prevented them.
import { ask } from "./api.js";
import { element } from "./element.js";
import { card, code, counted, muted, name, table } from "./parts.js";

/** @param {string} collection empty for all */
export async function advice(collection) {
  const { collections, next } = /** @type {{collections: CollectionAdvice[], next?: string}} */ (await ask("GET", "advice", { query: { collection } }));
  return [collections.map(ofCollection), collections.length === 0 && muted("The conflict ledger is empty."), next && muted("This advice covers only the oldest rows of the conflict ledger.")];
}

/** @param {CollectionAdvice} one */
function ofCollection({ collection, conflicts, keys, prefixes, remedies }) {
  const hot = (/** @type {string} */ what, /** @type {Hot[]} */ all) =>
    all.length > 0 && table(`${what} of ${collection}`, [what, "Conflicts"], all.map((one) => [name(one.name), one.conflicts.toLocaleString("en")]));
  const remedy = (/** @type {Remedy} */ { name: kind, prevents, exact, summary, manifest }) =>
    element(
      "div.version",
      {},
      element("h3", {}, `A ${kind === "Home" ? "home region" : kind} prevents ${exact ? "" : "up to "}${counted(prevents, "conflict")}`),
      element("meter", { max: Math.max(conflicts, prevents), value: prevents, "aria-label": `Share of conflicts that a ${kind} prevents` }),
      element("p", {}, summary),
      code(manifest.trim()),
    );
  return card(
    `${collection}: ${counted(conflicts, "conflict")}`,
    remedies.length > 0 ? element("div.versions", {}, remedies.map(remedy)) : muted("No collection setting would have prevented these conflicts."),
    element("div.halves", {}, hot("Hot keys", keys), hot("Hot prefixes", prefixes)),
  );
}
