// Turns an edited Document into the smallest write, so that conflicts in other fields stay open.
import { changes, isObject } from "./json.js";

/**
 * A batch operation, and the JSON Pointers that it overwrites. In a merge patch (RFC 7396) `null` removes a field, so storing `null` needs a `put`.
 * @param {Json} before @param {Json} after
 * @returns {{change: object, paths: string[]}}
 */
export function documentWrite(before, after) {
  const changed = changes(before, after);
  if (!isObject(before) || !isObject(after) || changed.some(({ now }) => hasNull(now))) return { change: { put: after }, paths: [""] };
  return { change: { patch: mergePatch(before, after) }, paths: changed.map(({ path }) => path) };
}

export const pointerTo = (/** @type {string} */ field) => `/${field.replaceAll("~", "~0").replaceAll("/", "~1")}`;

/** Whether two JSON Pointers are equal, or one contains the other. @param {string} a @param {string} b */
export const overlaps = (a, b) => `${a}/`.startsWith(`${b}/`) || `${b}/`.startsWith(`${a}/`);

/** A patch stores arrays verbatim, so their elements do not count. @param {Json} value @returns {boolean} */
const hasNull = (value) => value === null || (isObject(value) && Object.values(value).some(hasNull));

/** `undefined` if nothing differs. @param {Json} before @param {Json} after @returns {Json} */
function mergePatch(before, after) {
  if (!isObject(before) || !isObject(after)) return JSON.stringify(before) === JSON.stringify(after) ? undefined : (after ?? null);
  const [was, now] = [new Map(Object.entries(before)), new Map(Object.entries(after))];
  const members = [...new Set([...was.keys(), ...now.keys()])].map((field) => [field, mergePatch(was.get(field), now.get(field))]).filter(([, patch]) => patch !== undefined);
  return members.length > 0 ? Object.fromEntries(members) : undefined;
}
