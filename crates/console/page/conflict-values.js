// Displays the values of a conflict, and how they differ.
import { ask } from "./api.js";
import { element } from "./element.js";
import { changes, isObject, pretty } from "./json.js";
import { SHOWN_MAX, button, counted, later, muted, name, value } from "./parts.js";

const SHORT_CHARS = 60;
const UNFOLDED_CHARS = 600;
const CONTEXT_CHARS = 100;
const FIELDS_MAX = 50;
const PREVIEW_BYTES = 64;
const TEXT_MEDIA = /^text\/|[/+](json|xml|yaml|javascript)\b/i;

/** The content of a string, or of a UTF-8 value with a textual media type. @param {Value} one */
export function textOf(one) {
  if ("value" in one) return typeof one.value === "string" ? one.value : undefined;
  if (one.valueBase64 === undefined || !TEXT_MEDIA.test(one.mediaType ?? "")) return undefined;
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(Uint8Array.from(atob(one.valueBase64), (byte) => byte.charCodeAt(0)));
  } catch {
    return undefined;
  }
}

const identity = (/** @type {ConflictValue} */ one) => (one.deleted ? "" : JSON.stringify("value" in one ? [one.value] : [one.mediaType, one.valueBase64]));
export const isSame = (/** @type {ConflictValue} */ a, /** @type {ConflictValue} */ b) => identity(a) === identity(b);

const hex = (/** @type {string} */ byte) => (byte.charCodeAt(0) & 0xff).toString(16).padStart(2, "0");
const isLong = (/** @type {string} */ text) => text.length > SHORT_CHARS || text.includes("\n");

/**
 * @param {ConflictValue} one
 * @param {string | undefined} type of the collection
 * @param {ConflictValue} [other] to compare with
 * @param {boolean} [isBase] whether `one` descends from `other`, so that missing words were removed
 * @returns {Child}
 */
export function showValue(one, type, other = {}, isBase = false) {
  if (one.deleted) return element("p.conflict-absent", {}, "Deleted");
  // The API represents Redis bytes that are not UTF-8 as U+F700 to U+F7FF.
  const [text, before] = [one, other].map((any) => (type === "Mixed" ? textOf(any)?.replace(/[\uf700-\uf7ff]/g, (byte) => `\\x${hex(byte)}`) : textOf(any)));
  const isJson = "value" in one;
  if (text !== undefined && (!isJson || type === "Mixed" || isLong(text) || isLong(before ?? ""))) {
    return [text || (isBase && before) ? showText(before ?? text, text, isBase) : element("p.conflict-absent", {}, "Empty text"), (!isJson || text.length > SHOWN_MAX) && value(one)];
  }
  if (!isJson) {
    const start = atob(one.valueBase64?.slice(0, 4 * PREVIEW_BYTES) ?? "");
    return [start && element("pre", {}, Array.from(start.slice(0, PREVIEW_BYTES), hex).join(" "), start.length > PREVIEW_BYTES && " …"), value(one)];
  }
  const json = pretty(one.value);
  const fields = isObject(one.value) && isObject(other.value) ? changes(other.value, one.value).filter(({ path }) => type !== "Revisions" || path !== "/_rev") : [];
  const whole = [showText(Array.isArray(one.value) && Array.isArray(other.value) ? pretty(other.value) : json, json, isBase), json.length > SHOWN_MAX && value(one)];
  if (fields.length === 0) return whole;
  return [
    json.length > UNFOLDED_CHARS ? element("details", {}, element("summary", {}, "Whole value"), whole) : whole,
    muted(isBase ? "Changed fields" : "Fields that differ"),
    element("ul.conflict-fields", {}, fields.slice(0, FIELDS_MAX).map((field) => showField(field, isBase))),
    fields.length > FIELDS_MAX && muted(`And ${counted(fields.length - FIELDS_MAX, "more field")}.`),
  ];
}

/** @param {{path: string, was: Json, now: Json}} field @param {boolean} isBase */
function showField({ path, was, now }, isBase) {
  const [before, after] = [JSON.stringify(was) ?? "(not set)", JSON.stringify(now) ?? "(not set)"];
  const areTexts = [was, now].every((any) => any === undefined || typeof any === "string");
  const spelled = (/** @type {Json} */ any) => (any === undefined ? "" : areTexts ? String(any) : pretty(any));
  const needsDiff = (isBase || now !== undefined) && (areTexts ? [was, now].map(spelled) : [before, after]).some(isLong);
  return element("li", {}, name(path), " ", needsDiff ? showText(spelled(was), spelled(now), isBase) : [isBase && [removed(name(before)), " → "], marked(name(after), isBase)]);
}

const removed = (/** @type {Child} */ text) => element("del.bad", {}, text);
const marked = (/** @type {Child} */ text, /** @type {boolean} */ isBase) => element(isBase ? "ins.good" : "mark.warn", {}, text);

/** @param {string} before @param {string} after @param {boolean} isBase */
function showText(before, after, isBase) {
  const plain = () => element("pre", {}, folded(after, UNFOLDED_CHARS, 0, "more"));
  if (before === after) return plain();
  // A change of line breaks alone would be invisible.
  const change = (/** @type {string} */ text) => folded(text.trim() ? text : text.replaceAll("\r", "␍").replaceAll("\n", "↵\n"), UNFOLDED_CHARS, CONTEXT_CHARS, "changed");
  const compared = (/** @type {{passages: {before: string, after: string}[]}} */ { passages }) =>
    element("pre", {}, passages.map((one, index) => {
      if (one.before !== one.after) return [isBase && one.before && removed(change(one.before)), one.after && marked(change(one.after), isBase)];
      return folded(one.after, index === 0 ? 0 : CONTEXT_CHARS, index === passages.length - 1 ? 0 : CONTEXT_CHARS, "unchanged");
    }));
  const body = { before: before.toWellFormed(), after: after.toWellFormed() };
  return later(() => ask("POST", "inspect/diff", { body, isQuiet: true }).then(compared, () => [plain(), muted("Changes are not marked, because the node could not compare the texts.")]));
}

/** Replaces the middle of a text with a button. @param {string} text @param {number} headChars @param {number} tailChars @param {string} adjective @returns {Child} */
function folded(text, headChars, tailChars, adjective) {
  if (text.length < headChars + tailChars + 2 * CONTEXT_CHARS) return text;
  const [start, end] = [headChars && boundary(text, headChars), boundary(text, text.length - tailChars)];
  const hidden = text.slice(start, end);
  const lines = hidden.trimEnd().split("\n").length;
  const unfold = () => {
    const shown = element("span", { tabindex: -1 }, folded(hidden, SHOWN_MAX, 0, adjective));
    control.replaceWith(shown);
    shown.focus({ preventScroll: true });
  };
  const control = button(`Show ${lines > 2 ? counted(lines, `${adjective} line`) : counted(hidden.length, `${adjective} character`)}`, unfold, "conflict-fold");
  return [text.slice(0, start), control, text.slice(end)];
}

/** The start of a line near `index`, or else of a word or character. @param {string} text @param {number} index */
function boundary(text, index) {
  const near = text.slice(index, index + SHORT_CHARS);
  return index + (near.indexOf("\n") + 1 || near.indexOf(" ") + 1 || Number(/^[\udc00-\udfff]/.test(near)));
}

/** The key and field of a conflict. @param {{key?: string, field?: string}} place */
export const placeName = ({ key, field }) => [key ? name(key) : "All keys", field && [" ", element("span.muted", {}, name(field))]];
