// The table of collections. Sizes are lower bounds until the node has finished counting.
import { askIfSupported } from "./api.js";
import { element, update } from "./element.js";
import { at, card, failure, muted, records, size } from "./parts.js";
import { collections } from "./session.js";

const COUNT_PAUSE_MS = 500;
/** The node counts open conflicts in the background, so any one response can be outdated. */
const REFRESH_MS = 3000;
const HEADS = ["Collection", "Type", "Keys", "Size", "Conflict policy", "Writes decided", "Indexes", "Open conflicts"];

export function collectionTable() {
  const box = element("div.stack", {}, muted("Loading…"));
  const load = async (/** @type {boolean} */ isQuiet) => {
    let pauseMs = REFRESH_MS;
    try {
      const found = /** @type {CollectionTable | undefined} */ (await askIfSupported("GET", "inspect/collections", { isQuiet }));
      update(box, found ? content(found) : namesOnly());
      if (found?.collections.some(({ counting }) => counting)) pauseMs = COUNT_PAUSE_MS;
    } catch (error) {
      update(box, failure(/** @type {Error} */ (error)), collections().length > 0 && namesOnly());
    }
    setTimeout(resume, pauseMs);
  };
  const resume = () => {
    if (!box.isConnected) return;
    if (document.hidden) setTimeout(resume, COUNT_PAUSE_MS);
    else load(true);
  };
  load(false);
  return card("Collections", box);
}

const link = (/** @type {string} */ collection) => element("a", { href: at("Data", { collection }) }, collection);
const namesOnly = () => [records("Collections", HEADS.slice(0, 2), collections().map((one) => [link(one.name), one.type])), muted("This node did not report sizes and settings.")];

/** @param {CollectionTable} found */
function content({ collections: all, restricted }) {
  if (all.length === 0) return muted(restricted ? "Your permissions cover none of this store’s collections." : "This store has no collections.");
  return [
    records("Collections", HEADS, all.map(row)),
    muted("Keys and sizes are estimates for this region, before compression.", all.some(({ counting }) => counting) && " Counting continues.", restricted && " Your permissions may hide other collections."),
  ];
}

/** @param {CollectionSummary} one */
function row(one) {
  const missing = () => element("span.muted", { title: one.failure?.detail }, one.failure?.reason === "Forbidden" ? "No permission" : one.counting ? "Counting" : "Unknown");
  const bound = one.countedSecondsAgo === undefined ? "≥ " : "";
  // The count does not run merge functions.
  const atMost = one.policy === "Custom" ? "≤ " : "";
  const writes = { Anywhere: "In any region", Home: `Home: ${one.homes.join(", ") || "unknown"}`, Majority: "By consensus" }[one.writes];
  return [
    link(one.name),
    one.type,
    one.keys === undefined ? missing() : bound + one.keys.toLocaleString("en"),
    one.bytes === undefined ? missing() : bound + size(one.bytes),
    one.policy ?? { Revisions: "Keeps revisions", Mixed: "By Redis type" }[one.type] ?? "Always merges",
    writes ?? one.writes,
    element("span.wrapped", {}, one.indexes.join(", ") || "–"),
    one.openConflicts ? element("a", { href: at("Conflicts", { tab: "open", collection: one.name }) }, atMost + one.openConflicts.toLocaleString("en")) : (one.openConflicts ?? missing()),
  ];
}
