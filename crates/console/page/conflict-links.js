// Links to conflicts. A constraint or revision conflict leaves no record if an ordinary write ends it, and its ID is a hash.
// Its link therefore also names the keys, whose stored values are the result.
import { Problem, request } from "./api.js";
import { showValue } from "./conflict-values.js";
import { collectionOf } from "./conflict-writes.js";
import { element } from "./element.js";
import { parse } from "./json.js";
import { at, card, later, moment, muted, name } from "./parts.js";
import { collections } from "./session.js";

export const DERIVED_KINDS = ["unique", "reference", "revisions"];
const KEYS_MAX = 6;

/** @typedef {{id: string, about?: string, detected?: string}} ConflictLink `about` is a query string of collections and keys. */

/** @param {Conflict} conflict @returns {ConflictLink} */
export function linkTo(conflict) {
  const { id, collection, kind, field, detected, versions } = conflict;
  if (!DERIVED_KINDS.includes(kind)) return { id };
  const keys = [...new Set(versions.map(({ key }) => key ?? conflict.key))].map((key) => [collection, key]);
  const target = kind === "reference" && collectionOf(conflict)?.rules?.definition.fields?.find(({ path }) => path === field)?.references;
  if (target && typeof versions[0]?.value === "string") keys.unshift([target, versions[0].value]);
  return { about: String(new URLSearchParams(keys.slice(0, KEYS_MAX))), detected, id };
}

/** The link to a conflict of which only one key is known. @param {string} id @param {string} collection @param {string} key @returns {ConflictLink} */
export const linkByKey = (id, collection, key) => ({ about: String(new URLSearchParams([[collection, key]])), id });

/** What a link shows if the region has no row for it. @param {ConflictLink} link */
export function withoutRecord({ about }) {
  const hasDocuments = (/** @type {string} */ collection) => collections().some((one) => one.name === collection && ["Document", "Revisions"].includes(one.type));
  const keys = [...new URLSearchParams(about)].filter(([collection, key]) => key && hasDocuments(collection)).slice(0, KEYS_MAX);
  const reasons = muted("An application’s own write may have resolved this conflict. Otherwise, the conflict has not reached this region, its record has expired, or you lack permission to read it.");
  if (keys.length === 0) return card("Conflict not found", reasons);
  const panel = (/** @type {[string, string]} */ [collection, key]) =>
    element("div.conflict-panel", {}, element("h3", {}, element("a", { href: at("Data", { collection, key }) }, name(key)), ` in ${collection}`), later(() => stored(collection, key)));
  return card("Current result", reasons, element("div.conflict-versions", {}, keys.map(panel)));
}

/** @param {string} collection @param {string} key @returns {Promise<Child>} */
async function stored(collection, key) {
  // A browser removes these segments from a URL.
  if (key === "." || key === "..") return muted("Follow the link to see this key.");
  try {
    const response = await request("GET", `collections/${collection}/keys/${encodeURIComponent(key)}`, { query: { siblings: true } });
    const { siblings } = /** @type {{siblings: Version[]}} */ (/** @type {unknown} */ (parse(await response.text())));
    return siblings.filter(({ field }) => field === undefined).map((one) => [muted(`Written in ${one.region} on `, moment(one.time)), showValue(one, undefined)]);
  } catch (error) {
    if (error instanceof Problem && error.status === 404) return muted("This key does not exist in this region.");
    throw error;
  }
}
