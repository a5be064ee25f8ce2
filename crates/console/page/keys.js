// The keys of one collection as a table, with a column for each field.
import { ask, askIfSupported } from "./api.js";
import { linkByKey } from "./conflict-links.js";
import { element, fill } from "./element.js";
import { filterForm, selectorOf } from "./filter.js";
import { isObject } from "./json.js";
import { pager, resetPager } from "./pager.js";
import { at, badge, card, excerpt, moment, muted, name, records } from "./parts.js";
import { prefixes } from "./session.js";

const PAGE = 25;
const DEFAULT_COLUMNS = 5;
/** Empty pages are skipped for this long. After that, the user decides whether the scan continues. */
const SCAN_MS = 200;

/** @typedef {Item & KeySummary} Row */
/** @typedef {{head: string, cell: (row: Row) => Child}} Column */

/** @param {Collection} collection @param {URLSearchParams} query */
export function keyTable(collection, query) {
  const [readable, results] = [prefixes("Read", collection.name).sort(), element("div")];
  const show = (/** @type {Record<string, string>} */ filter) => fill(results, pager((/** @type {string | undefined} */ start) => page(collection, filter, start)));
  const apply = (/** @type {Record<string, string>} */ filter) => {
    resetPager(at("Data", { collection: collection.name, ...filter }));
    show(filter);
  };
  const initial = { prefix: readable[0] ?? "", ...Object.fromEntries(query) };
  show(initial);
  return card(
    ["Keys ", element("span.muted", {}, collection.type)],
    !readable.includes("") && muted("You may read only keys that begin with ", readable.map((prefix, index) => [index > 0 && " or ", name(prefix)])),
    filterForm(collection, initial, apply),
    results,
  );
}

/** What a listing omits. Empty if there is nothing to add. @param {Collection} collection @param {string[]} keys @returns {Promise<KeySummary[]>} */
export async function summaries(collection, keys) {
  if (!["Mixed", "Revisions"].includes(collection.type) || keys.length === 0) return [];
  return (await askIfSupported("POST", "inspect/keys", { body: { keys: keys.map((key) => ({ collection: collection.name, key })) } }))?.items ?? [];
}

/** The address of a key's open conflicts. @param {string} collection @param {KeySummary} summary */
export const conflictsOf = (collection, { key, conflict }) => at("Conflicts", { tab: "open", collection, key, ...(conflict && linkByKey(conflict, collection, key)) });

/** @param {Collection} collection @param {Record<string, string>} filter @param {string | undefined} start */
async function page(collection, filter, start) {
  const query = { prefix: filter.prefix, filter: selectorOf(filter), limit: PAGE, values: !["Mixed", "Text"].includes(collection.type) };
  const deadline = performance.now() + SCAN_MS;
  /** @type {{items: Item[], next?: string, index?: string}} */
  let found = { items: [], next: start };
  do found = await ask("GET", `collections/${collection.name}/keys`, { query: { ...query, start: found.next } });
  while (found.items.length === 0 && found.next && performance.now() < deadline);

  const { items, next, index } = found;
  if (items.length === 0) {
    const none = start ? "No more keys." : query.prefix || query.filter ? "No keys match." : "This collection has no keys.";
    return { content: muted(next ? "No matches in this part of the collection. The next page continues the search." : none), next };
  }
  const details = await summaries(collection, items.map(({ key }) => key));
  const rows = items.map((item, position) => ({ expiresAt: details[position]?.redis?.expiresAt, ...item, ...details[position] }));
  const columns = [keyColumn(collection.name), ...valueColumns(collection, rows, filter.columns)];
  if (rows.some(({ expiresAt }) => expiresAt)) columns.push({ head: "Expires", cell: ({ expiresAt }) => (expiresAt ? moment(expiresAt) : "Never") });
  const cells = rows.map((row) => columns.map(({ cell }) => cell(row)));
  return { content: [records("Keys", columns.map(({ head }) => head), cells), index && muted("Sorted by the index ", name(index))], next };
}

/** @param {string} collection @returns {Column} */
function keyColumn(collection) {
  const cell = (/** @type {Row} */ row) => [
    element("a", { href: at("Data", { collection, key: row.key }) }, name(row.key)),
    Boolean(row.conflict || row.siblings?.length) && element("a.flag", { href: conflictsOf(collection, row) }, badge("warn", "Conflict")),
  ];
  return { head: "Key", cell };
}

/** @param {Collection} collection @param {Row[]} rows @param {string} chosen comma-separated paths; a backslash escapes a comma or dot @returns {Column[]} */
function valueColumns({ type }, rows, chosen = "") {
  if (type === "Text") return [];
  if (type === "Mixed") return [{ head: "Redis type", cell: ({ redis }) => redis?.type ?? "Unknown" }, { head: "Elements", cell: ({ redis }) => redis?.length.toLocaleString("en") ?? "Unknown" }];
  const segments = (/** @type {string} */ path) => (path.trim().match(/(?:\\.|[^.])+/g) ?? []).map((segment) => segment.replace(/\\(.)/g, "$1"));
  const given = (chosen.match(/(?:\\.|[^,])+/g) ?? []).map(segments);
  const paths = given.length > 0 ? given : commonFields(rows).map((field) => [field]);
  if (paths.length === 0) return [{ head: "Value", cell: (row) => (row.valueBase64 === undefined ? preview(row.value) : element("span.muted", {}, row.mediaType ?? "Binary")) }];
  return paths.map((path) => ({ head: path.join(".").trim() || '""', cell: (row) => preview(path.reduce(member, row.value)) }));
}

/** The most frequent fields, if all values are objects. @param {Row[]} rows */
function commonFields(rows) {
  if (!rows.every(({ value, siblings }) => isObject(value) || siblings)) return [];
  const uses = Map.groupBy(rows.flatMap(({ value }) => (isObject(value) ? Object.keys(value) : [])), (field) => field);
  return [...uses].sort(([, a], [, b]) => b.length - a.length).slice(0, DEFAULT_COLUMNS).map(([field]) => field);
}

/** @param {Json} value @param {string} field @returns {Json} */
const member = (value, field) => (isObject(value) || Array.isArray(value) ? Object.getOwnPropertyDescriptor(value, field)?.value : undefined);
const preview = (/** @type {Json} */ value) => (value === undefined ? element("span.muted", {}, "–") : excerpt(JSON.stringify(value)));
