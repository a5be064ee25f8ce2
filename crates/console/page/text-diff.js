// Compares texts by line, and changed lines by word. The work is bounded: beyond the limits, a whole passage counts as changed.
import Diff from "./jsdiff.js";

const EDITS_MAX = 1500;
const TIMEOUT_MS = 2000;
const PASSAGE_CHARS_MAX = 2 << 20;
const LINES = /[^\n]*\n|[^\n]+/g;
/** Chinese and Japanese have no spaces, so each character counts as a word. */
const WORDS = /[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}]|[\p{L}\p{M}\p{N}]+|\s+|[^\s\p{L}\p{N}]+/gu;

/** @typedef {{isChanged: boolean, before: string, after: string}} Passage */

/** Changed and unchanged passages alternate, and together contain both texts exactly. @param {string} before @param {string} after */
export function diffText(before, after) {
  const budget = { edits: EDITS_MAX };
  const byWord = (/** @type {Passage} */ one) => (one.isChanged && one.before.length + one.after.length <= PASSAGE_CHARS_MAX ? split(one, WORDS, budget) : [one]);
  return coalesce(split({ isChanged: before !== after, before, after }, LINES, { edits: EDITS_MAX }).flatMap(byWord).flatMap(withoutSharedSpace));
}

/** @param {Passage} one @returns {Passage[]} */
function withoutSharedSpace(one) {
  if (!one.isChanged || !one.before.endsWith(" ") || !one.after.endsWith(" ")) return [one];
  return [{ isChanged: true, before: one.before.slice(0, -1), after: one.after.slice(0, -1) }, { isChanged: false, before: " ", after: " " }];
}

/** @param {Passage} whole @param {RegExp} tokens @param {{edits: number}} budget @returns {Passage[]} */
function split(whole, tokens, budget) {
  if (!whole.before || !whole.after || budget.edits <= 0) return [whole];
  const differ = Object.assign(new Diff(), { tokenize: (/** @type {string} */ text) => text.match(tokens) ?? [] });
  /** @type {{value: string, count: number, added: boolean, removed: boolean}[] | undefined} */
  const parts = differ.diff(whole.before, whole.after, { maxEditLength: budget.edits, timeout: TIMEOUT_MS });
  budget.edits -= parts?.reduce((sum, { count, added, removed }) => sum + (added || removed ? count : 0), 0) ?? budget.edits;
  return parts ? coalesce(parts.map(({ value, added, removed }) => ({ isChanged: added || removed, before: added ? "" : value, after: removed ? "" : value }))) : [whole];
}

/** A space between two changes joins them, so that a replaced phrase reads as one. @param {Passage[]} passages */
function coalesce(passages) {
  /** @type {Passage[]} */
  const joined = [];
  for (const [index, one] of passages.entries()) {
    const last = joined.at(-1);
    if (last && (last.isChanged === one.isChanged || (last.isChanged && one.after === " " && passages[index + 1]?.isChanged))) {
      last.before += one.before;
      last.after += one.after;
    } else {
      joined.push({ ...one });
    }
  }
  return joined;
}
