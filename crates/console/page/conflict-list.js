// The ledger rows that match a filter, newest first, and the selection for a bulk resolution.
import { batches } from "./conflict-bulk.js";
import { DERIVED_KINDS, linkTo } from "./conflict-links.js";
import { searchConflicts } from "./conflict-reads.js";
import { placeName } from "./conflict-values.js";
import { element, fill } from "./element.js";
import { at, badge, button, counted, input, moment, muted } from "./parts.js";
import { collections, prefixes, session } from "./session.js";

const PAGE = 50;
/** The node bounds the work of each request. After this long, a search continues only if the user asks. */
const FIRST_SEARCH_MS = 150;
/** Keeps URLs short enough for proxies. */
const IDS_MAX = 100;
/** Their resolutions cannot be overridden. */
const FINAL_KINDS = ["drop", ...DERIVED_KINDS];

/**
 * @typedef {object} Listener
 * @property {(link: import("./conflict-links.js").ConflictLink) => void} onOpen
 * @property {(first: import("./conflict-links.js").ConflictLink) => void} onRows
 * @property {() => void} onSelect
 * @property {(title: string, filters: LedgerFilter[], regions: string[]) => void} onBulk
 */

const isWritable = (/** @type {string} */ collection) => prefixes("Write", collection).length > 0;

/** Loading stops when the list leaves the page. @param {LedgerFilter} filter @param {Listener} listener */
export function conflictList(filter, { onOpen, onRows, onSelect, onBulk }) {
  const [list, foot] = [element("ul.conflict-list"), element("div.stack", { role: "status" })];
  const [known, selected] = [new Set(), /** @type {Set<Conflict>} */ (new Set())];
  /** Those with a listed version, which are offered first. @type {Set<string>} */
  const regions = new Set();
  const allRegions = () => [...new Set([...[...regions].sort(), ...(session.overview?.regions.map(({ region }) => region) ?? [])])];
  const bulkTitle = () => `${filter.state === "resolved" ? "Override" : "Resolve"} ${selected.size > 0 ? counted(selected.size, "selected conflict") : "all matching conflicts"}`;
  const bulkFilters = () => {
    if (selected.size > 0) return batches([...selected], IDS_MAX).map(({ collection, rows }) => ({ collection, ids: rows.map(({ id }) => id).join() }));
    return filter.collection ? [filter] : collections().map(({ name }) => ({ ...filter, collection: name }));
  };
  const bulkButton = Object.assign(button(`${bulkTitle()}…`, () => onBulk(bulkTitle(), bulkFilters(), allRegions())), { hidden: true });

  const add = (/** @type {Conflict} */ row) => {
    const { id, collection, key, field, kind, resolved } = row;
    // The open rows of one key or field share one set of versions.
    if (known.size === known.add(resolved || row.keys ? id : JSON.stringify([collection, key, field])).size) return;
    for (const { region } of row.versions) regions.add(region);
    const onchange = () => {
      if (!selected.delete(row)) selected.add(row);
      fill(bulkButton, `${bulkTitle()}…`);
      onSelect();
    };
    const onclick = (/** @type {MouseEvent} */ event) => {
      if (event.ctrlKey || event.metaKey || event.shiftKey) return;
      event.preventDefault();
      onOpen(linkTo(row));
    };
    const disabled = Boolean(resolved && FINAL_KINDS.includes(kind)) || !isWritable(collection);
    bulkButton.hidden &&= disabled;
    const title = element("span", {}, placeName(row), " ", !filter.state && !resolved && badge("warn", "Open"));
    const link = element("a", { href: at("Conflicts", linkTo(row)), "data-id": id, onclick }, title, element("small", {}, `${collection} · ${kind}`), element("small", {}, moment(row.detected)));
    list.append(element("li", {}, input({ type: "checkbox", "aria-label": `Select ${key}${field ?? ""} in ${collection}`, disabled, onchange }), link));
  };

  const load = async (/** @type {string | undefined} */ since) => {
    const wanted = list.children.length + PAGE;
    const deadline = since ? Infinity : performance.now() + FIRST_SEARCH_MS;
    const more = (/** @type {string} */ label) => button(label, () => (list.lastElementChild?.querySelector("a")?.focus(), load(since)));
    fill(foot, muted("Loading…"));
    try {
      /** @type {ConflictSearch} */
      let page;
      // A page of a search can be empty although more rows match.
      do {
        page = await searchConflicts({ ...filter, since, limit: PAGE });
        if (!list.isConnected) return;
        page.conflicts.forEach(add);
        if (page.isLegacy) bulkButton.replaceWith(muted("This node is older than 0.4.0, and lists the oldest conflicts first. For bulk resolution, use “atoll conflicts settle”."));
        if (page.conflicts[0]) onRows(linkTo(page.conflicts[0]));
        since = page.next;
      } while (since && list.children.length < wanted && performance.now() < deadline);
      const rest = list.children.length < wanted ? [muted("Only a part of the ledger has been searched."), more("Continue the search")] : more("Show more");
      fill(foot, since && rest, page.restricted ? muted("Only conflicts that you may read are listed. There may be others.") : !since && list.children.length === 0 && none(filter));
    } catch (error) {
      fill(foot, element("p.failure", {}, /** @type {Error} */ (error).message), more("Retry"));
    }
  };
  load(undefined);
  return [bulkButton, list, foot];
}

/** @param {LedgerFilter} filter */
function none({ state, ...rest }) {
  const decided = element("a", { href: at("Conflicts", { tab: "resolved", collection: rest.collection ?? "" }) }, "See the conflicts that a policy decided.");
  return muted(`No ${state ? `${state} ` : ""}conflicts${Object.values(rest).some(Boolean) ? " match these filters" : ""}. `, state === "open" && decided);
}
