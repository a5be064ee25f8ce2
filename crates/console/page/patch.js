// Turns an edited Document into the smallest write, so that conflicts in other fields stay open.
import { changes, isObject } from "./json.js";

/**
 * A batch operation, and the JSON Pointers that it overwrites. In a merge patch (RFC 7396) `null` removes a field, so a second operation stores nulls.
 * @param {Item} item @param {Json} after
 * @returns {{change: object, paths: string[], nulls?: Json}}
 */
export function documentWrite({ value: before, siblings }, after) {
  const changed = changes(before, after);
  const nulls = newNulls(before, after);
  // Unlike the operation `merge`, a `put` works at every feature level.
  if (!isObject(before) || !isObject(after) || (nulls && !siblings)) return { change: { put: after }, paths: [""] };
  return { change: { patch: mergePatch(before, after) }, nulls, paths: changed.map(({ path }) => path) };
}

export const pointerTo = (/** @type {string} */ field) => `/${field.replaceAll("~", "~0").replaceAll("/", "~1")}`;

/** Whether two JSON Pointers are equal, or one contains the other. @param {string} a @param {string} b */
export const overlaps = (a, b) => `${a}/`.startsWith(`${b}/`) || `${b}/`.startsWith(`${a}/`);

/** `after` with only its new nulls, or undefined. A patch stores arrays verbatim, so their elements do not count. @param {Json} before @param {Json} after @returns {Json} */
function newNulls(before, after) {
  if (!isObject(after)) return after === null && before !== null ? null : undefined;
  const was = new Map(isObject(before) ? Object.entries(before) : []);
  const members = Object.entries(after).map(([field, value]) => [field, newNulls(was.get(field), value)]).filter(([, nulls]) => nulls !== undefined);
  return members.length > 0 ? Object.fromEntries(members) : undefined;
}

/** `undefined` if nothing differs. @param {Json} before @param {Json} after @returns {Json} */
function mergePatch(before, after) {
  if (!isObject(before) || !isObject(after)) return JSON.stringify(before) === JSON.stringify(after) ? undefined : (after ?? null);
  const [was, now] = [new Map(Object.entries(before)), new Map(Object.entries(after))];
  const members = [...new Set([...was.keys(), ...now.keys()])].map((field) => [field, mergePatch(was.get(field), now.get(field))]).filter(([, patch]) => patch !== undefined);
  return members.length > 0 ? Object.fromEntries(members) : undefined;
}
