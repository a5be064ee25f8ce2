// The Conflicts page: tabs, filters, the list, and one conflict or a bulk resolution beside the list.
import { advice } from "./advice.js";
import { bulk } from "./conflict-bulk.js";
import { collectionSelect, filterForm, ledgerFilter } from "./conflict-filters.js";
import { conflictList } from "./conflict-list.js";
import { element, fill } from "./element.js";
import { at, button, card, labelled, muted } from "./parts.js";
import { question } from "./question.js";
import { session } from "./session.js";

const TABS = { open: "Open", resolved: "Resolved", all: "All", advice: "Advice" };
const NO_LINK = { id: "", about: "", detected: "" };

/** @typedef {import("./conflict-links.js").ConflictLink} ConflictLink */

/** @type {Page} */
export function conflicts(main, query) {
  const settings = Object.fromEntries(query);
  if (!Object.hasOwn(TABS, settings.tab ?? "")) settings.tab = settings.id ? "all" : "open";
  const [tabs, list, detail] = [element("nav", { "aria-label": "Conflicts" }), element("div.stack"), element("div.stack.conflict", { tabindex: -1 })];
  const address = (/** @type {Record<string, string>} */ changed) => at("Conflicts", Object.fromEntries(Object.entries({ ...settings, ...changed }).filter(([, value]) => value)));
  const showTabs = () => fill(tabs, Object.entries(TABS).map(([tab, text]) => element("a", { href: address({ tab, ...NO_LINK }), "aria-current": tab === settings.tab && "true" }, text)));
  /** Unlike a change of `location`, this keeps the focus and the loaded rows. @param {Record<string, string>} changed */
  const remember = (changed) => {
    history.pushState(null, "", address(Object.assign(settings, changed)));
    showTabs();
  };
  showTabs();
  if (settings.tab === "advice") {
    const choose = (/** @type {string} */ collection) => (remember({ collection }), fill(detail, advice(collection)));
    fill(detail, advice(settings.collection ?? ""));
    return fill(main, element("div.bar", {}, tabs, labelled("Collection", collectionSelect(settings.collection ?? "", choose))), detail);
  }

  let shownId = "";
  const markShown = () => list.querySelectorAll("a").forEach((link) => (link.ariaCurrent = link.dataset.id === shownId ? "true" : null));
  /** @returns {Child} */
  const nextButton = () => {
    const next = /** @type {HTMLElement | null} */ (list.querySelector("li:has([aria-current]) + li a"));
    return next && element("div.row", {}, button("Next conflict", () => next.click(), "primary"));
  };
  const show = (/** @type {ConflictLink} */ link, /** @type {Child} */ content = question(link, showList, nextButton)) => {
    shownId = link.id;
    fill(detail, content);
    markShown();
  };
  /** @type {import("./conflict-list.js").Listener} */
  const listener = {
    onOpen: (link) => (remember({ ...NO_LINK, ...link }), show(link), detail.focus()),
    onRows: (first) => (detail.hasChildNodes() ? markShown() : show(first)),
    // A bulk resolution belongs to the selection that it was opened with.
    onSelect: () => shownId || fill(detail, muted("The selection has changed. Use the button above the list to continue.")),
    onBulk: (title, filters, regions) => (show(NO_LINK, bulk(title, filters, regions, showList)), detail.focus()),
  };
  const showList = () => fill(list, conflictList(ledgerFilter(settings), listener));
  const filters = filterForm(settings, (changed) => (remember({ ...changed, ...NO_LINK }), show(NO_LINK, null), showList()));
  const repaired = session.overview?.regions.filter((one) => one.status?.compared?.repaired) ?? [];
  const notes = repaired.map(({ region }) => muted(`Anti-entropy repair in ${region} replaced data within the last day. Run “atoll differences --region ${region}” to see the old values.`));
  fill(main, tabs, filters, notes, element("div.conflict-layout", {}, card("Newest first", list), detail));
  if (settings.id) show({ ...NO_LINK, ...settings });
  showList();
}
