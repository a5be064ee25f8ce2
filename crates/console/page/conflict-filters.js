// The filters of the Conflicts page, which are kept in the URL.
import { element } from "./element.js";
import { button, form, input, labelled, name, select } from "./parts.js";
import { collections } from "./session.js";

const KINDS = ["write-write", "create-create", "update-delete", "unique", "reference", "revisions", "drop"];
const PERIODS = { "": "Any time", 1: "Last hour", 24: "Last 24 hours", 168: "Last 7 days", range: "Custom range" };
const HOUR_MS = 3_600_000;

/** @typedef {Record<string, string>} Settings The query of the page's URL. */

/** @param {Settings} settings @returns {LedgerFilter} */
export function ledgerFilter({ tab, collection, kind, key, search, hours, from, to }) {
  const start = Number(hours) > 0 ? new Date(Math.max(Date.now() - Number(hours) * HOUR_MS, 0)).toISOString() : from;
  return { state: tab === "all" ? undefined : tab, collection, kind, key, search, from: start, to };
}

const options = (/** @type {string[]} */ names) => ({ ...Object.fromEntries(names.map((one) => [one, one])), "": "All" });

/** @param {string} chosen @param {(collection: string) => void} choose */
export const collectionSelect = (chosen, choose) => select(options([...collections().map((one) => one.name), chosen]), chosen, choose);

/** @param {Settings} settings @param {(changed: Settings) => void} onChange */
export function filterForm(settings, onChange) {
  const submit = () => {
    const isRange = period.value === "range";
    const time = (/** @type {HTMLInputElement} */ { value }) => (isRange && value ? new Date(value).toISOString() : "");
    for (const label of range) label.hidden = !isRange;
    onChange({ search: search.value, collection: collection.value, kind: kind.value, hours: isRange ? "" : period.value, from: time(from), to: time(to) });
  };
  const search = input({ type: "search", value: settings.search, placeholder: "Key, field or conflict ID" });
  const collection = collectionSelect(settings.collection ?? "", submit);
  const kind = select(options(KINDS), settings.kind ?? "", submit);
  const period = select(PERIODS, settings.from || settings.to ? "range" : (settings.hours ?? ""), submit);
  const [from, to] = [timeInput(settings.from), timeInput(settings.to)];
  const range = [labelled("From", from), labelled("Until", to)];
  for (const label of range) label.hidden = period.value !== "range";
  const allKeys = button("Show all keys", () => (oneKey.remove(), search.focus(), onChange({ key: "" })));
  const oneKey = element("div.row", {}, element("span", {}, "Only the key ", name(settings.key ?? "")), allKeys);
  const fields = [labelled("Search", search), labelled("Collection", collection), labelled("Kind", kind), labelled("Time", period), range];
  return element("div.conflict-form.stack", { role: "search" }, form("Search", submit, fields), settings.key && oneKey);
}

/** The input uses the browser's time zone. */
function timeInput(time = "") {
  const date = new Date(time);
  return input({ type: "datetime-local", step: 1, value: new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toJSON()?.slice(0, 19) });
}
