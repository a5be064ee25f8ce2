// Conflicts: the ledger as a list of places, one question beside it, and advice.
import { advice } from "./advice.js";
import { ask } from "./api.js";
import { element, fill } from "./element.js";
import { at, card, choice, labelled, later, muted, name, pages, select } from "./parts.js";
import { question } from "./question.js";
import { collections, session } from "./session.js";

const PAGE = 50;
const TABS = { open: "Open", resolved: "Resolved", advice: "Advice" };

/** @type {Page} */
export function conflicts(main, query) {
  const [tab, collection] = [query.get("tab") ?? "open", query.get("collection") ?? ""];
  const link = (/** @type {[string, string]} */ [to, text]) => element("a", { href: at("Conflicts", { tab: to, collection }), "aria-current": to === tab && "true" }, text);
  const names = Object.fromEntries([["", "All"], ...collections().map((one) => [one.name, one.name])]);
  const filter = labelled("Collection", select(names, collection, (chosen) => (location.hash = at("Conflicts", { tab, collection: chosen }))));
  const bar = element("div.bar", {}, element("nav", { "aria-label": "Conflicts" }, Object.entries(TABS).map(link)), filter);
  if (tab === "advice") return fill(main, bar, later(() => advice(collection)));

  const [list, detail] = [element("div"), element("div.stack", { tabindex: -1 })];
  const show = (/** @type {Conflict} */ row) => fill(detail, later(() => question(row.id, detail, () => showList(false))));
  const showList = (/** @type {boolean} */ opensFirst) => {
    const known = new Set();
    /** One place has several rows when a side has written twice. @param {Conflict} row */
    const isNew = ({ collection: of, key, field, keys, id, resolved }) => known.size < known.add(JSON.stringify([of, key, field, keys && id, resolved])).size;
    const item = (/** @type {Conflict} */ row) =>
      choice(() => (show(row), detail.focus()), name(row.key + (row.field ?? "") || "All keys"), element("span.muted", {}, `${row.collection} · ${row.kind}`));
    const load = async (/** @type {string | undefined} */ since) => {
      const page = await ask("GET", "conflicts", { query: { state: tab, collection, since, limit: PAGE, values: false } });
      const rows = /** @type {Conflict[]} */ (page.conflicts).filter(isNew);
      const items = rows.map(item);
      if (opensFirst && !since && rows[0]) show(rows[0]);
      if (opensFirst && !since) items[0]?.setAttribute("aria-current", "true");
      return { items, next: page.next };
    };
    fill(list, pages(load, tab === "open" ? "No open conflicts." : "No resolved conflicts."));
  };
  fill(detail, muted(tab === "open" ? "Conflicts that a policy resolved are listed under “Resolved”, with the losing versions." : "A conflict is resolved by the collection’s policy or by a later write."));
  const repaired = session.overview?.regions.filter((one) => one.status?.compared?.repaired) ?? [];
  const notes = repaired.map(({ region }) => muted(`Anti-entropy repair in ${region} replaced data within the last day. Run “atoll differences --region ${region}” to see the old values.`));
  fill(main, bar, ...notes, element("div.split", {}, card("Oldest first", list), detail));
  showList(true);
}
