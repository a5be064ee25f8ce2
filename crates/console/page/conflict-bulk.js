// Resolves or overrides many conflicts. Only previewed places are written, and only if they have not changed since the preview.
import { Problem, ask, connection } from "./api.js";
import { confirmAction } from "./confirm.js";
import { linkByKey } from "./conflict-links.js";
import { placeName } from "./conflict-values.js";
import { element, fill } from "./element.js";
import { at, button, card, counted, form, labelled, muted, name, notify, select, table } from "./parts.js";

const REQUEST_ROWS = 250;
const TABLE_ROWS = 20;

/** @typedef {PlannedResolution & {collection: string}} Change */
/** @typedef {{changes: Change[], skipped: Skipped[], superseded: number, restricted: boolean}} Plan */

const describe = (/** @type {Reply} */ { take }) => (take === undefined ? "Delete the key or field" : take === "merge" ? "Merge" : take === "latest" ? "Keep the latest version" : `Keep the version from ${take}`);

/** @param {string} title @param {LedgerFilter[]} filters each names a collection @param {string[]} regions @param {() => void} onChange */
export function bulk(title, filters, regions, onChange) {
  /** @type {Reply[]} */
  const replies = [...[...regions, "latest", "merge"].map((take) => ({ take })), { delete: true }];
  const output = element("div");
  const choice = select(Object.fromEntries(replies.map(describe).entries()), "0", () => fill(output));
  const start = () => preview(output, filters, replies[Number(choice.value)] ?? {}, onChange);
  return card(title, muted("Nothing is written until you apply the preview."), element("div.conflict-form", {}, form("Preview", start, labelled("Resolution", choice))), output);
}

/** Offers to repeat a resolution for the conflicts of the same kind and field. @param {Conflict} conflict @param {Reply} reply @param {() => void} onChange */
export function similar({ collection, kind, field = "", resolved }, reply, onChange) {
  const output = element("div");
  fill(output, button("Preview the same for similar conflicts", () => preview(output, [{ collection, kind, field, state: resolved ? "resolved" : "open" }], reply, onChange)));
  return output;
}

/** @param {HTMLElement} output @param {LedgerFilter[]} filters @param {Reply} reply @param {() => void} onChange */
function preview(output, filters, reply, onChange) {
  const [status, body] = [element("p", { role: "status", tabindex: -1 }, "Loading…"), element("div.stack")];
  fill(output, element("div.stack", {}, status, body));
  status.focus();
  const row = (/** @type {Change} */ { collection, place, current, result }) => [
    [element("a", { href: at("Conflicts", linkByKey(place.id, collection, place.key ?? "")) }, placeName(place)), filters.length > 1 && muted(collection)],
    name(current),
    name(result),
  ];
  const show = (/** @type {Plan} */ { changes, skipped, superseded, restricted }) => {
    const count = counted(changes.length, "conflict");
    const start = async () => {
      const scope = [...new Set(changes.map(({ collection }) => collection))].join(", ");
      if (await confirmAction(`Resolve ${count}?`, "Apply", element("p", {}, `“${describe(reply)}” will be applied to ${count} in ${scope}, in all regions.`))) await apply(changes, reply, status, body, onChange);
    };
    fill(status, `“${describe(reply)}” applies to ${count}.`);
    fill(
      body,
      superseded > 0 && muted(`Left out: ${counted(superseded, "conflict")} whose value was written or deleted later.`),
      restricted && muted("Conflicts that you may not read are not included."),
      changes.length > 0 && [pagedTable("Preview", ["Key", "Current value", "Result"], changes, row), element("div.row", {}, button(`Apply to ${count}`, start, reply.delete ? "danger" : "primary"))],
      skippedTable(skipped, "cannot be resolved this way"),
    );
  };
  plan(filters, reply, status).then(show, (error) => fill(status, element("span.failure", {}, `The preview failed: ${error.message}`)));
}

/** Stops when `status` leaves the page. @param {LedgerFilter[]} filters @param {Reply} reply @param {HTMLElement} status */
async function plan(filters, reply, status) {
  /** @type {Plan} */
  const found = { changes: [], skipped: [], superseded: 0, restricted: false };
  const known = new Set();
  for (const filter of filters) {
    const { collection = "" } = filter;
    // Empty parameters are not sent, so the filter for whole values is applied here.
    const isWanted = (/** @type {Place | Skipped} */ { key, field = "" }, /** @type {string} */ state) =>
      field === (filter.field ?? field) && known.size < known.add(JSON.stringify([collection, key, field, state])).size;
    let since;
    do {
      if (!status.isConnected) return found;
      /** @type {ResolutionPreview} */
      const page = await ask("GET", "inspect/resolutions", { query: { ...filter, take: reply.take, delete: reply.delete, since, limit: REQUEST_ROWS } }).catch((error) => {
        if (error instanceof Problem && error.status === 403) return { items: [], skipped: [], superseded: 0, restricted: true };
        throw error;
      });
      found.changes.push(...page.items.filter(({ place }) => isWanted(place, place.tag)).map((item) => ({ ...item, collection })));
      found.skipped.push(...page.skipped.filter((one) => isWanted(one, one.reason)));
      found.superseded += page.superseded;
      found.restricted ||= page.restricted;
      since = page.next;
      fill(status, `Loading… ${counted(found.changes.length, "conflict")} so far.`);
    } while (since);
  }
  return found;
}

/** Continues if the user opens another page. @param {Change[]} changes @param {Reply} reply @param {HTMLElement} status @param {HTMLElement} body @param {() => void} onChange */
async function apply(changes, reply, status, body, onChange) {
  const { region } = connection;
  const pending = batches(changes, REQUEST_ROWS);
  const done = { settled: 0, skipped: /** @type {Skipped[]} */ ([]) };
  const progress = () => `Resolved ${done.settled.toLocaleString("en")} of ${counted(changes.length, "conflict")}.`;
  const run = async () => {
    const stopping = new AbortController();
    let failure = "";
    fill(status, progress());
    fill(body, element("div.row", {}, button("Stop", () => stopping.abort())));
    status.focus();
    try {
      while (pending[0] && !stopping.signal.aborted) {
        const { collection, rows } = pending[0];
        const page = /** @type {Settled} */ (await ask("POST", "conflicts/settle", { region, body: { collection, places: rows.map(({ place }) => place), ...reply } }));
        pending.shift();
        done.settled += page.settled;
        done.skipped.push(...page.skipped);
        fill(status, progress());
      }
    } catch (error) {
      failure = `Interrupted: ${/** @type {Error} */ (error).message} (More conflicts may have been resolved. Continuing skips those.)`;
    }
    if (body.contains(document.activeElement)) status.focus();
    fill(body, failure && element("p.failure", { role: "alert" }, failure), pending.length > 0 && element("div.row", {}, button("Continue", run, "primary")), skippedTable(done.skipped, "skipped"));
    if (!status.isConnected) notify(`${progress()} ${failure}`, done.settled === changes.length ? "good" : "bad");
    onChange();
  };
  await run();
}

/** A request concerns one collection. @template {{collection: string}} T @param {T[]} all @param {number} size */
export function batches(all, size) {
  return [...Map.groupBy(all, (one) => one.collection)].flatMap(([collection, rows]) =>
    Array.from({ length: Math.ceil(rows.length / size) }, (_, n) => ({ collection, rows: rows.slice(n * size, (n + 1) * size) })));
}

/** @param {Skipped[]} all @param {string} outcome */
function skippedTable(all, outcome) {
  return all.length > 0 && [element("h3", {}, `${all.length.toLocaleString("en")} ${outcome}`), pagedTable("Skipped", ["Key", "Reason"], all, (one) => [placeName(one), one.reason])];
}

/** @template T @param {string} label @param {string[]} heads @param {T[]} all @param {(one: T) => Child[]} row */
function pagedTable(label, heads, all, row) {
  const [rows, position] = [element("div.conflict-table"), element("span.muted")];
  let first = 0;
  const move = (/** @type {number} */ by) => {
    if (first + by >= 0 && first + by < all.length) first += by;
    fill(rows, table(label, heads, all.slice(first, first + TABLE_ROWS).map(row)));
    fill(position, `${first + 1}–${Math.min(first + TABLE_ROWS, all.length)} of ${all.length.toLocaleString("en")}`);
  };
  move(0);
  return [rows, all.length > TABLE_ROWS && element("div.row", {}, button("Previous", () => move(-TABLE_ROWS)), button("Next", () => move(TABLE_ROWS)), position)];
}
