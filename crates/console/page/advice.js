// Advice: where conflicts are, and which declaration would have prevented them.
import { ask } from "./api.js";
import { searchConflicts } from "./conflict-reads.js";
import { element, fill } from "./element.js";
import { at, button, card, code, counted, later, muted, name, table } from "./parts.js";

/** Analyzing a large ledger takes long, so the page starts with the newest rows. */
const RECENT_ROWS = 1000;

/** @param {string} collection empty for all */
export function advice(collection) {
  const box = element("div", { tabindex: -1 });
  /** @type {(isRecent: boolean) => Promise<Child>} */
  const analyze = async (isRecent) => {
    const recent = await searchConflicts({ collection, limit: isRecent ? RECENT_ROWS : 1 });
    const since = isRecent && !recent.isLegacy ? recent.next : undefined;
    const { collections, next } = /** @type {{collections: CollectionAdvice[], next?: string}} */ (await ask("GET", "advice", { query: { collection, since } }));
    const analyzeAll = () => (fill(box, later(() => analyze(false))), box.focus());
    return [
      since && element("div.bar", {}, muted("This advice covers only the newest conflicts."), button("Analyze the whole ledger", analyzeAll)),
      next && muted("This advice covers only the oldest rows of the conflict ledger."),
      recent.restricted ? muted("This advice covers only conflicts that you may read.") : collections.length === 0 && !since && muted("There are no conflicts to analyze."),
      collections.map(ofCollection),
    ];
  };
  fill(box, later(() => analyze(true)));
  return box;
}

/** @param {CollectionAdvice} one */
function ofCollection({ collection, conflicts, keys, prefixes, remedies }) {
  const link = (/** @type {string} */ filter, /** @type {string} */ text) => element("a", { href: at("Conflicts", { tab: "all", collection, [filter]: text }) }, name(text || "All keys"));
  const hot = (/** @type {string} */ what, /** @type {Hot[]} */ all, /** @type {string} */ filter) =>
    all.length > 0 && table(`${what} of ${collection}`, [what, "Conflicts"], all.map((one) => [link(filter, one.name), one.conflicts.toLocaleString("en")]));
  const remedy = (/** @type {Remedy} */ { name: kind, prevents, exact, summary, manifest }) =>
    element(
      "div.conflict-panel",
      {},
      element("h3", {}, `A ${kind === "Home" ? "home region" : kind} prevents ${exact ? "" : "up to "}${counted(prevents, "conflict")}`),
      element("meter", { max: Math.max(conflicts, prevents), value: prevents, "aria-label": `Share of conflicts that a ${kind} prevents` }),
      element("p", {}, summary),
      code(manifest.trim()),
    );
  return card(
    `${collection}: ${counted(conflicts, "conflict")}`,
    remedies.length > 0 ? element("div.conflict-versions", {}, remedies.map(remedy)) : muted("No collection setting would have prevented these conflicts."),
    element("div.halves", {}, hot("Hot keys", keys, "key"), hot("Hot prefixes", prefixes, "search")),
  );
}
