// Writes the resolution of one conflict. A write applies only to the versions that the user saw, and asks first if it destroys anything else.
import { ask } from "./api.js";
import { confirmAction } from "./confirm.js";
import { readConflict } from "./conflict-reads.js";
import { isSame, placeName, showValue } from "./conflict-values.js";
import { element } from "./element.js";
import { counted, muted, name } from "./parts.js";
import { collections } from "./session.js";

/** @typedef {{label: string, reply: Reply, version?: Version, mediaType?: string}} Decision */

export const collectionOf = (/** @type {Conflict} */ conflict) => collections().find((one) => one.name === conflict.collection);
const tagOf = (/** @type {ConflictDetail} */ detail) => detail.question.tag ?? detail.replaceTag;

/** Returns false if the user cancels. @param {ConflictDetail} detail @param {Decision} decision */
export async function resolve(detail, decision) {
  const { id, collection } = detail.question.conflict;
  const { label, reply, mediaType } = decision;
  const warnings = consequences(detail, decision);
  if (warnings.length > 0 && !(await confirmAction(`${label}?`, label, element("div.stack.conflict", {}, warnings)))) return false;
  if (mediaType) {
    await writeText(detail, reply.value, mediaType);
  } else {
    const { skipped } = /** @type {Settled} */ (await ask("POST", "conflicts/settle", { body: { collection, places: [{ id, tag: tagOf(detail) }], ...reply } }));
    if (skipped[0]) throw new Error(`Not resolved: ${skipped[0].reason}.`);
  }
  return true;
}

/** @param {ConflictDetail} detail @param {Decision} decision @returns {Child[]} */
function consequences({ question: { conflict, tag }, current }, { reply, version, mediaType }) {
  const { versions, field, keys } = conflict;
  const type = collectionOf(conflict)?.type;
  const isNew = "value" in reply;
  if (keys !== undefined) {
    const affected = versions.filter((one) => one !== version).map((one) => element("li", {}, name(one.key ?? "")));
    return isNew ? [] : [element("p", {}, "This removes ", name(field ?? ""), ` from ${counted(affected.length, "key")}:`), element("ul", {}, affected)];
  }
  const reasons = [
    !tag && "This overwrites a change that was made after the conflict.",
    tag && type === "Mixed" && current && !current.deleted && !versions.some((one) => isSame(one, current)) && "The current value includes increments, which will be discarded.",
    (reply.delete || version?.deleted) && ["This deletes ", placeName(conflict), ` from ${conflict.collection} in all regions.`],
    isNew && type === "Document" && !field && "This replaces the whole Document, and resolves the conflicts of all its fields.",
    isNew && !mediaType && versions.some((one) => one.mediaType && !("value" in one)) && "The media type will be application/json.",
  ].flatMap((reason) => (reason ? [element("p", {}, reason)] : []));
  return reasons.length > 0 && current ? [reasons, muted("Current value"), showValue(current, type)] : reasons;
}

/** The settle route accepts only JSON, so a conditional write preserves the media type. @param {ConflictDetail} detail @param {Json} text @param {string} mediaType */
async function writeText(detail, text, mediaType) {
  if (typeof text !== "string") throw new Error(`A ${mediaType} value must be a string.`);
  const { conflict } = detail.question;
  const { id, collection, key } = conflict;
  // The ETag is read before the tag is checked, so it covers no write that the user has not seen.
  const { found, etag, expiresAt } = /** @type {Item} */ ((await ask("POST", "read", { body: { keys: [{ collection, key }] } })).items[0]);
  if (tagOf(await readConflict(id)) !== tagOf(detail)) throw new Error("Not resolved: the conflict has changed since it was read.");
  const putBase64 = btoa(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join(""));
  const expiry = expiresAt ? { expiresAt } : collectionOf(conflict)?.rules?.definition.expiresAfter && { expiresAfter: "never" };
  const unchanged = found ? { ifMatch: etag, ...expiry } : { ifNoneMatch: "*" };
  await ask("POST", "batch", { body: { operations: [{ collection, key, putBase64, mediaType, ...unchanged }] } });
}
