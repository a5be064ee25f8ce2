// What several pages are made of.
import { element, fill } from "./element.js";
import { pretty } from "./json.js";

/** Of what is shown and edited; more is offered as a download. */
export const SHOWN_MAX = 64 << 10;
const EXCERPT_MAX = 120;
/** Colour is never the only sign. */
const SIGNS = { good: "✓", warn: "!", bad: "✕", unknown: "?" };

export const counted = (/** @type {number} */ count, /** @type {string} */ noun) => `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;

/** @param {number} seconds */
export function span(seconds) {
  if (seconds < 1) return `${Math.round(1000 * seconds)} ms`;
  if (seconds < 120) return `${Math.round(seconds)} s`;
  return seconds < 7200 ? `${Math.round(seconds / 60)} min` : seconds < 172_800 ? `${Math.round(seconds / 3600)} h` : `${Math.round(seconds / 86_400)} days`;
}

/** @param {number} bytes */
export function size(bytes) {
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), 4);
  return `${(bytes / 1024 ** power).toLocaleString("en", { maximumFractionDigits: 1 })} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

export const moment = (/** @type {string} */ time) => element("time", { datetime: time, title: time }, new Date(time).toLocaleString([], { dateStyle: "medium", timeStyle: "medium" }));

/** The address of a page. @param {string} page @param {Record<string, string>} query */
export const at = (page, query = {}) => `#${page}?${new URLSearchParams(query)}`;

/** @param {Tone} tone @param {Child} text */
export const badge = (tone, text) => element(`span.badge.${tone}`, {}, element("span", { "aria-hidden": "true" }, SIGNS[tone]), text);

/** A user's text, which cannot reorder what stands around it. @param {string} text */
export const name = (text) => element("bdi.name", {}, text);
export const excerpt = (/** @type {string} */ text) => name(text.length > EXCERPT_MAX ? `${text.slice(0, EXCERPT_MAX).toWellFormed()}…` : text);

/** @param {Child} title @param {Child[]} children */
export const card = (title, ...children) => element("section.card", { "data-key": typeof title === "string" && title }, element("h2", {}, title), children);

export const muted = (/** @type {Child[]} */ ...text) => element("p.muted", {}, text);
export const failure = (/** @type {Error} */ error) => element("p.failure", { role: "alert" }, error.message);
export const code = (/** @type {string} */ text) => element("pre", {}, text);

/** The first cell of a row is its header. @param {string} label @param {string[]} heads @param {Child[][]} rows */
export function table(label, heads, rows) {
  const row = (/** @type {Child[]} */ [first, ...rest]) => element("tr", {}, element("th", { scope: "row" }, first), rest.map((cell) => element("td", {}, cell)));
  const head = element("thead", {}, element("tr", {}, heads.map((text) => element("th", { scope: "col" }, text))));
  return element("div.scroll", { tabindex: 0, role: "group", "aria-label": label }, element("table", {}, head, element("tbody", {}, rows.map(row))));
}

/** A table whose rows stay on one line where possible. @type {typeof table} */
export const records = (label, heads, rows) => element("div.records", {}, table(label, heads, rows));

/** @param {string} label @param {HTMLElement} control */
export const labelled = (label, control) => element("label", {}, element("span", {}, label), control);
export const input = (/** @type {Record<string, unknown>} */ attributes = {}) => /** @type {HTMLInputElement} */ (element("input", { autocomplete: "off", spellcheck: "false", ...attributes }));
export const editor = (/** @type {string} */ text) =>
  /** @type {HTMLTextAreaElement} */ (element("textarea", { rows: Math.min(Math.max(text.split("\n").length + 1, 3), 20), spellcheck: "false" }, text));

/** @param {Record<string, string>} texts by their values @param {string} chosen @param {(value: string) => void} choose */
export function select(texts, chosen, choose = () => {}) {
  const options = Object.entries(texts).sort(([a], [b]) => Number(a !== "") - Number(b !== ""));
  const onchange = (/** @type {Event} */ event) => choose(/** @type {HTMLSelectElement} */ (event.target).value);
  return /** @type {HTMLSelectElement} */ (element("select", { onchange }, options.map(([value, text]) => element("option", { value, selected: value === chosen }, text))));
}

/** Tells how something came out. A failure stays until the next outcome: a warning, which can arrive at any time, never replaces one. @param {string} text @param {Tone} tone */
export function notify(text, tone = "good") {
  const place = /** @type {HTMLElement} */ (document.getElementById("notice"));
  const close = () => notice.remove();
  const notice = element(`div.notice.${tone}`, {}, element("span", {}, text), element("button", { type: "button", onclick: close }, "Close"));
  place.querySelector(tone === "warn" ? ".warn" : ".notice:not(.warn)")?.remove();
  place.prepend(notice);
  if (tone !== "bad") setTimeout(close, 8000);
}

/** A handler that runs once at a time, and tells why it failed. @param {() => unknown} deed */
function guarded(deed) {
  let isRunning = false;
  return async (/** @type {Event} */ event) => {
    event.preventDefault();
    if (isRunning) return;
    isRunning = true;
    try {
      await deed();
    } catch (error) {
      notify(/** @type {Error} */ (error).message, "bad");
    }
    isRunning = false;
  };
}

/** @param {Child} text @param {() => unknown} deed */
export const button = (text, deed, look = "") => element(`button.${look}`, { type: "button", onclick: guarded(deed) }, text);

/** @param {string} verb @param {() => unknown} deed @param {Child[]} children */
export const form = (verb, deed, ...children) => element("form", { onsubmit: guarded(deed) }, children, element("button.primary", {}, verb));

/** A box with what `load` answers, or why it failed. @param {() => Promise<Child>} load */
export function later(load) {
  const box = element("div.stack", {}, muted("Loading…"));
  load().then((loaded) => fill(box, loaded), (error) => fill(box, failure(error)));
  return box;
}

/** A list that grows page by page. @param {(next?: string) => Promise<{items: Child[], next?: string}>} load @param {string} none */
export function pages(load, none) {
  const [list, foot] = [element("ul.list"), element("div")];
  const more = async (/** @type {string | undefined} */ from) => {
    const { items, next } = await load(from);
    list.append(...items.map((item) => element("li", {}, item)));
    fill(foot, next ? button("Show more", () => more(next)) : list.children.length === 0 && muted(none));
  };
  return later(async () => (await more(undefined), [list, foot]));
}

/** An item of a list, marked while it is the chosen one. @param {() => void} choose @param {Child[]} children */
export function choice(choose, ...children) {
  const onclick = () => {
    made.closest("ul")?.querySelector("[aria-current]")?.removeAttribute("aria-current");
    made.setAttribute("aria-current", "true");
    choose();
  };
  const made = element("button.choice", { type: "button", onclick }, children);
  return made;
}

/** Never as its own media type, which a browser might run. @param {BlobPart} content @param {string} what */
export function download(content, what) {
  const blob = new Blob([content], { type: "application/octet-stream" });
  return button(`Download ${what}, ${counted(blob.size, "byte")}`, () => {
    const href = URL.createObjectURL(blob);
    element("a", { href, download: "value" }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60_000);
  });
}

/** A value as text, or as a download. @param {Value} shown */
export function value(shown) {
  if (shown.valueBase64 !== undefined) return download(Uint8Array.from(atob(shown.valueBase64), (byte) => byte.charCodeAt(0)), shown.mediaType ?? "bytes");
  if (!("value" in shown)) return muted("The value is not available.");
  const text = pretty(shown.value);
  return text.length > SHOWN_MAX ? download(JSON.stringify(shown.value), "JSON") : code(text);
}
