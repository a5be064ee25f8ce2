// Writes from the Data page. Each asks before it discards anything, and fails if the key has changed since it was read.
import { Problem, ask } from "./api.js";
import { confirmAction } from "./confirm.js";
import { element } from "./element.js";
import { button, excerpt, form, input, labelled, muted, name, notify, table } from "./parts.js";
import { overlaps } from "./patch.js";
import { collections, regionNames } from "./session.js";

export const KEY_CHANGED = "Not saved: the key has changed since you opened it. Copy your edits, and open the key again.";

/** @param {string} path @param {object} body */
export async function send(path, body) {
  await ask("POST", path, { body }).catch((error) => {
    throw error instanceof Problem && error.status === 412 ? new Error(KEY_CHANGED) : error;
  });
}

/** @param {Collection} collection @param {Item} item as it was read @param {() => void} onChange @returns {Write} */
export function writer(collection, item, onChange) {
  return async (change, paths = [], nulls = undefined) => {
    const discarded = versionsAt(item, paths);
    if (discarded.length > 0 && !(await confirmAction("Resolve conflicts by saving?", "Save and resolve", "Your value replaces these conflicting versions in all regions:", versionTable(discarded)))) return;
    // Operations on Counters and Sets commute, so they need no condition.
    const commutes = "ops" in change && ["Counter", "Set"].includes(collection.type);
    const condition = commutes ? {} : { ...(item.found ? { ifMatch: item.etag } : { ifNoneMatch: "*" }), ...keptExpiry(collection, item, change) };
    const parts = [{ ...condition, ...change }, ...(nulls ? [{ ops: { merge: nulls }, ...keptExpiry(collection, item, change) }] : [])];
    await send("batch", { operations: parts.map((part) => ({ collection: collection.name, key: item.key, ...part })) });
    notify("delete" in change ? "Deleted." : "Saved.");
    onChange();
  };
}

/** A `put` would remove the expiry, and any write would restart the collection's default. @param {Collection} collection @param {Item} item @param {object} change */
function keptExpiry(collection, item, change) {
  const hasDefault = Boolean(collection.rules?.definition.expiresAfter);
  if (!item.found || "delete" in change || "touch" in change || !(hasDefault || "put" in change)) return {};
  return item.expiresAt ? { expiresAt: item.expiresAt } : hasDefault ? { expiresAfter: "never" } : {};
}

/** The conflicting versions that a write to `paths` would replace. @param {Item} item */
export function versionsAt({ siblings = [] }, paths = [""]) {
  // Beside versions of fields, the sibling without a field is only the merged value.
  const ofFields = siblings.filter(({ field }) => field !== undefined);
  return (ofFields.length > 0 ? ofFields : siblings).filter(({ field = "" }) => paths.some((path) => overlaps(path, field)));
}

/** @param {Version[]} versions */
export function versionTable(versions) {
  const row = (/** @type {Version} */ one) => [one.field ? name(one.field) : "Whole key", one.region, one.deleted ? "Deleted" : one.field === "" ? "Updated" : excerpt(JSON.stringify(one.value) ?? one.mediaType ?? "")];
  return table("Conflicting versions", ["Field", "Region", "Version"], versions.map(row));
}

/** @param {string} part a field or element @param {string} key @param {Child[]} effects */
export const confirmRemoval = (part, key, ...effects) => confirmAction(["Remove ", excerpt(part), " from ", name(key), "?"], "Remove", ...effects, `The removal applies to all regions: ${regionNames()}.`);

/** The controls that set a key's expiry and delete the key. @param {Collection} collection @param {Item} item @param {Write} write @param {() => Child} content what would be lost */
export function lifetime(collection, item, write, content) {
  const referrers = collections().filter(({ rules }) => rules?.definition.fields?.some(({ references }) => references === collection.name)).map((one) => one.name).join(", ");
  const effects = (/** @type {string} */ when) => [`The key will be deleted from ${collection.name} ${when}, in all regions: ${regionNames()}.`, content(), item.siblings && versionTable(versionsAt(item))];
  const remove = async () => {
    const references = referrers !== "" && `The delete fails if a Document in ${referrers} refers to this key.`;
    if (await confirmAction(["Delete ", name(item.key), "?"], "Delete key", ...effects("now"), references)) await write({ delete: true });
  };
  const given = input({ required: true, placeholder: "7d or 2030-01-31T12:00:00Z" });
  const expire = async () => {
    const text = given.value.trim();
    const isTime = /^\d{4}-/.test(text);
    if (isTime && Date.parse(text) <= Date.now()) throw new Error("That time has passed. To remove the key now, use Delete.");
    const references = referrers !== "" && `References from ${referrers} do not prevent the expiry.`;
    if (text !== "never" && !(await confirmAction(["Let ", name(item.key), " expire?"], "Set expiry", ...effects(`${isTime ? "at" : "after"} ${text}`), references))) return;
    await write({ touch: true, [isTime ? "expiresAt" : "expiresAfter"]: text });
  };
  // A touch writes the key's root, and would resolve a conflict there.
  const mayTouch = versionsAt(item).every(({ field }) => field);
  return element(
    "div.lifetime",
    {},
    mayTouch ? element("div.inline", {}, form("Set expiry", expire, labelled("Expiry (duration or time)", given))) : muted("To change the expiry, resolve the conflict first."),
    mayTouch && item.expiresAt && button("Remove expiry", () => write({ touch: true, expiresAfter: "never" })),
    button("Delete", remove, "danger"),
  );
}
