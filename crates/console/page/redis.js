// A Redis key of any size, which is read by pages and written one element at a time.
import { ask } from "./api.js";
import { confirmAction } from "./confirm.js";
import { element, fill } from "./element.js";
import { pretty, typed } from "./json.js";
import { summaries } from "./keys.js";
import { pager, resetPager } from "./pager.js";
import { button, code, counted, editor, excerpt, form, input, labelled, muted, name, notify, records } from "./parts.js";
import { mayWrite } from "./session.js";
import { KEY_CHANGED, confirmRemoval, lifetime, send, writer } from "./writing.js";

const PAGE = 25;
/** The headings of an element's name and value. @type {Record<string, [string, string?]>} */
const HEADS = { hash: ["Field", "Value"], set: ["Member"], zset: ["Member", "Score"], list: ["Index", "Value"], stream: ["ID", "Entry"] };

/** `offset` is valid only while the key has this `tag`. @typedef {{start: string, offset: number, tag: string}} Cursor */
/** @typedef {(change: {name?: string, value?: string, delete?: true, tag?: string}) => Promise<void>} Assign */

export const describeRedis = (/** @type {RedisKey} */ { type, length }) => `Redis ${type}${type === "string" ? "" : ` with ${counted(length, "element")}`}`;

/** @param {Collection} collection @param {string} key @param {RedisKey} redis @param {() => void} onChange */
export function redisEditor(collection, key, redis, onChange) {
  const item = { key, found: true, expiresAt: redis.expiresAt };
  /** An ETag would need a read of the whole key, so a delete compares the tag just before. @type {Write} */
  const write = async (change) => {
    if ("delete" in change && (await summaries(collection, [key]))[0]?.redis?.tag !== redis.tag) throw new Error(KEY_CHANGED);
    resetPager();
    await writer(collection, item, onChange)(change);
  };
  return [
    pager((/** @type {Cursor | undefined} */ cursor) => page(collection.name, key, cursor, onChange)),
    mayWrite(collection.name, key) && lifetime(collection, item, write, () => `The key is a ${describeRedis(redis)}.`),
  ];
}

/** @param {string} collection @param {string} key @param {Cursor | undefined} cursor @param {() => void} onChange */
async function page(collection, key, cursor, onChange) {
  const { redis, elements, next } = /** @type {ElementPage} */ (await ask("GET", "inspect/elements", { query: { collection, key, start: cursor?.start, limit: PAGE } }));
  const { offset = 0, tag = redis.tag } = cursor ?? {};
  const isList = redis.type === "list";
  const hasShifted = isList && tag !== redis.tag;
  /** @type {Assign} */
  const assign = async (change) => {
    await send("inspect/elements", { collection, key, type: redis.type, tag: redis.tag, ...change });
    notify(change.delete ? "Removed." : "Saved.");
    if (isList) resetPager();
    onChange();
  };
  // An append overwrites nothing, so it need not fail because the key has changed.
  const append = async (/** @type {string} */ value) => assign({ name: "*", value, tag: (await summaries({ name: collection, type: "Mixed" }, [key]))[0]?.redis?.tag });
  const permitted = mayWrite(collection, key) && !hasShifted ? assign : undefined;
  if (redis.type === "string") return { content: elements.map((one) => valueEditor("Value", one, permitted)) };
  const named = isList ? elements.map((one, index) => ({ ...one, name: hasShifted ? "?" : String(offset + index) })) : elements;
  // The node returns these in hash order.
  if (["hash", "set"].includes(redis.type)) named.sort((a, b) => (a.name ?? "").localeCompare(b.name ?? ""));
  const content = [
    hasShifted && muted("The list has changed, so these indexes are unknown. To edit, start again from the first page."),
    permitted && ["hash", "set", "zset"].includes(redis.type) && addForm(redis.type, permitted),
    mayWrite(collection, key) && (isList || redis.type === "stream") && appendForm(isList, append),
    named.length > 0 ? elementTable(key, redis.type, named, permitted) : muted("No elements on this page."),
  ];
  return { content, next: next ? { start: next, offset: offset + elements.length, tag } : undefined };
}

/** @param {string} key @param {string} type @param {RedisElement[]} elements @param {Assign | undefined} assign */
function elementTable(key, type, elements, assign) {
  const [nameHead, valueHead] = HEADS[type] ?? ["Name", "Value"];
  const opened = element("div.stack", { tabindex: -1 });
  const row = (/** @type {RedisElement} */ one) => {
    const edit = type === "stream" || one.truncated || !valueHead ? undefined : assign;
    const open = () => {
      fill(opened, element("h3", {}, `${nameHead} `, name(one.name ?? "")), valueHead && valueEditor(`${valueHead} of this element`, one, edit));
      (opened.querySelector("textarea") ?? opened).focus();
    };
    const remove = async () => (await confirmRemoval(one.name ?? "", key, one.value !== undefined && excerpt(one.value))) && assign?.({ name: one.name, delete: true });
    return [excerpt(one.name || '""'), ...(valueHead ? [excerpt(one.value ?? "")] : []), [button(edit ? "Edit" : "View", open), assign && !one.truncated && button("Remove", remove)]];
  };
  return [records("Elements", [nameHead, ...(valueHead ? [valueHead] : []), "Actions"], elements.map(row)), opened];
}

/** @param {string} label @param {RedisElement} one @param {Assign | undefined} assign */
function valueEditor(label, { name: member, value = "", truncated }, assign) {
  if (!assign || truncated) return [code(value), truncated && muted("Only the first 64 KiB are shown. To change this value, use a Redis client.")];
  // A textarea would normalise carriage returns.
  const isQuoted = value.includes("\r");
  const area = editor(isQuoted ? pretty(value) : value);
  const save = () => assign({ name: member, value: isQuoted ? /** @type {string} */ (typed(area.value)) : area.value });
  return form("Save", save, labelled(isQuoted ? `${label}, as a JSON string` : label, area));
}

/** @param {string} type @param {Assign} assign */
function addForm(type, assign) {
  const [nameHead = "", valueHead] = (HEADS[type] ?? []).map((head) => head?.toLowerCase());
  const [member, value] = [input({ required: true }), input()];
  const add = async () => {
    const warning = `If this ${nameHead} already exists, its ${valueHead} is replaced in all regions.`;
    if (!valueHead || (await confirmAction(["Set ", excerpt(member.value), "?"], `Set ${nameHead}`, warning))) await assign({ name: member.value, value: value.value });
  };
  return element("div.inline", {}, form("Add", add, labelled(`New ${nameHead}`, member), valueHead && labelled(`New ${valueHead}`, value)));
}

/** @param {boolean} isList @param {(value: string) => Promise<void>} append */
function appendForm(isList, append) {
  const value = input(isList ? {} : { required: true, placeholder: '["field", "value"]' });
  return element("div.inline", {}, form("Append", () => append(value.value), labelled(isList ? "New last element" : "New entry, as a JSON array", value)));
}
