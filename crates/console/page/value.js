// One key, shown and changed as its type has it. Keys go in bodies, since an address cannot hold every one.
import { ask } from "./api.js";
import { textViewer } from "./copies.js";
import { element } from "./element.js";
import { isObject, pretty, typed } from "./json.js";
import { conflictsOf, summaries } from "./keys.js";
import { SHOWN_MAX, badge, button, card, editor, excerpt, form, input, labelled, moment, muted, name, notify, records, select, value } from "./parts.js";
import { documentWrite, pointerTo } from "./patch.js";
import { describeRedis, redisEditor } from "./redis.js";
import { mayWrite } from "./session.js";
import { confirmRemoval, lifetime, versionTable, versionsAt, writer } from "./writing.js";

/** @typedef {(item: Item, write: Write | undefined, type: string) => Child} Face */

/** @param {Collection} collection @param {string} key @param {() => void} onChange */
export async function keyCard(collection, key, onChange) {
  if (collection.type === "Text") return card(name(key), textViewer(collection.name, key));
  const expiry = (/** @type {{expiresAt?: string}} */ { expiresAt }) => (expiresAt ? [" · expires ", moment(expiresAt)] : " · does not expire");
  const { redis, conflict } = (await summaries(collection, [key]))[0] ?? {};
  if (redis && redis.type !== "none") return card(name(key), muted(describeRedis(redis), expiry(redis)), redisEditor(collection, key, redis, onChange));

  const [item] = /** @type {[Item]} */ ((await ask("POST", "read", { body: { keys: [{ collection: collection.name, key }] } })).items);
  const write = mayWrite(collection.name, key) && collection.type !== "Revisions" ? writer(collection, item, onChange) : undefined;
  const resolve = element("a", { href: conflictsOf(collection.name, { key, conflict }) }, "Resolve the conflict.");
  return card(
    name(key),
    muted(collection.type, item.found ? expiry(item) : " · key does not exist", !write && " · read-only"),
    (conflict || item.siblings) && element("p", {}, badge("warn", "Conflict"), " This key has conflicting versions. ", resolve),
    item.siblings && versionTable(versionsAt(item)),
    (FACES[collection.type] ?? whole)(item, write, collection.type),
    write && item.found && lifetime(collection, item, write, () => "value" in item && excerpt(JSON.stringify(item.value))),
  );
}

/** @type {Face} */
function whole(item, write, type) {
  const json = "value" in item ? pretty(item.value) : "";
  const isShownOnly = !write || item.valueBase64 !== undefined || json.length > SHOWN_MAX;
  if (isShownOnly) return ("value" in item || item.valueBase64 !== undefined) && value(item);
  const area = editor(json);
  if (type === "Mixed") area.placeholder = '{"string": "a"}, {"hash": {"a": "b"}}, {"list": ["a"]}, {"set": ["a"]} or {"zset": {"a": "1.5"}}';
  const save = () => {
    const edited = typed(area.value);
    const { change, paths, nulls } = type === "Document" ? documentWrite(item, edited) : { change: { put: edited }, paths: [""] };
    return paths.length > 0 ? write(change, paths, nulls) : notify("Nothing to save: no field has changed.");
  };
  return form("Save", save, labelled("Value, as JSON", area));
}

/** @type {Face} */
function counter(item, write) {
  const step = input({ value: "1", pattern: "-?[0-9]+", required: true });
  const adding = write && form("Add", () => write({ ops: { increment: typed(step.value) } }), labelled("Amount (negative to subtract)", step));
  return [element("p.count", {}, pretty(item.value ?? 0)), element("div.inline", {}, adding)];
}

/** @type {Face} */
function set(item, write) {
  const [elements, added] = [Array.isArray(item.value) ? item.value : [], input({ required: true })];
  const row = (/** @type {Json} */ one) => [name(pretty(one)), ...(write ? [button("Remove", async () => (await confirmRemoval(JSON.stringify(one), item.key)) && write({ ops: { remove: [one] } }))] : [])];
  return [
    pretty(elements).length > SHOWN_MAX ? value(item) : records("Elements", write ? ["Element", "Actions"] : ["Element"], elements.map(row)),
    write && element("div.inline", {}, form("Add", () => write({ ops: { add: [typed(added.value)] } }), labelled("New element, as JSON", added))),
  ];
}

/** @type {Face} */
function fields(item, write) {
  const all = isObject(item.value) ? item.value : {};
  const [field, given, how] = [input({ required: true }), input({ required: true }), select({ put: "Set to", increment: "Increment by", add: "Add element" }, "put")];
  const remove = async (/** @type {string} */ key, /** @type {Json} */ one) => {
    const versions = versionsAt(item, [pointerTo(key)]);
    if (await confirmRemoval(key, item.key, versions.length > 0 ? versionTable(versions) : excerpt(JSON.stringify(one)))) await write?.({ ops: { remove: [key] } });
  };
  const row = (/** @type {[string, Json]} */ [key, one]) => [name(key), name(JSON.stringify(one)), ...(write ? [button("Remove", () => remove(key, one))] : [])];
  const change = () => write?.({ ops: { [how.value]: { [field.value]: how.value === "add" ? [typed(given.value)] : typed(given.value) } } }, [pointerTo(field.value)]);
  return [
    pretty(all).length > SHOWN_MAX ? value(item) : records("Fields", ["Field", "Value", ...(write ? ["Actions"] : [])], Object.entries(all).map(row)),
    write && element("div.inline", {}, form("Change", change, labelled("Field", field), labelled("Operation", how), labelled("JSON", given))),
  ];
}

/** @type {Record<string, Face>} */
const FACES = { Counter: counter, Set: set, Map: fields };
