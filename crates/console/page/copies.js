// One key side by side in all regions. A region that cannot be read is unknown, and never counts as equal.
import { ask, askIfSupported, request } from "./api.js";
import { element, fill } from "./element.js";
import { changes } from "./json.js";
import { SHOWN_MAX, badge, button, code, download, excerpt, form, input, labelled, later, moment, muted, select, value } from "./parts.js";
import { describeRedis } from "./redis.js";
import { currentRegion, session } from "./session.js";
import { versionTable, versionsAt } from "./writing.js";

/** Longer than a node waits for the other regions. */
const DIRECT_READ_MS = 6000;

/** @param {Collection} collection @param {string} key */
export function copies(collection, key) {
  const box = element("div");
  const compare = () => fill(box, later(async () => comparison(await read(collection, key))));
  compare();
  return [box, element("div.row", {}, button("Compare again", compare))];
}

/** @param {Collection} collection @param {string} key @returns {Promise<KeyCopy[]>} */
async function read(collection, key) {
  const query = { collection: collection.name, key };
  const found = /** @type {{regions: KeyCopy[]} | undefined} */ (await askIfSupported("GET", "inspect/copies", { query }));
  if (!found) throw new Error("Comparing regions needs Atoll 0.4.0 or later on this node.");
  // `atoll console` can reach a region from which the node is partitioned.
  const retry = async (/** @type {KeyCopy} */ copy) => {
    if (copy.failure?.reason !== "Unreachable" || !session.host.regions?.includes(copy.region)) return copy;
    const own = /** @type {{regions: KeyCopy[]}} */ (await ask("GET", "inspect/copies", { query, region: copy.region, withinMs: DIRECT_READ_MS }).catch(() => found));
    return own.regions.find(({ region }) => region === copy.region) ?? copy;
  };
  return Promise.all(found.regions.map(retry));
}

/** Equal for equal copies, and undefined for an unknown one. @param {KeyCopy} copy */
function fingerprint({ item, summary }) {
  if (item?.found === false) return "absent";
  if (summary?.redis) return JSON.stringify(summary.redis);
  return item && JSON.stringify([item.etag, item.value, item.valueBase64, item.expiresAt, summary?.conflict]);
}

/** @param {KeyCopy[]} all */
function comparison(all) {
  const local = all.find(({ region }) => region === currentRegion());
  const known = all.flatMap((copy) => fingerprint(copy) ?? []);
  const verdict = new Set(known).size > 1 ? badge("warn", "Regions differ") : known.length < all.length ? badge("unknown", "Not all regions could be read") : badge("good", "Same in all regions");
  return [element("p", {}, verdict), element("div.versions", {}, all.map((copy) => column(copy, local)))];
}

/** @param {KeyCopy} copy @param {KeyCopy | undefined} local */
function column(copy, local) {
  const { region, item, summary, failure } = copy;
  const [own, reference] = [fingerprint(copy), local && fingerprint(local)];
  const differs = Boolean(own && reference && own !== reference);
  const fields = differs ? changes(local?.item?.value, item?.value).map(({ path }) => path).join(", ") : "";
  const expiresAt = item?.expiresAt ?? summary?.redis?.expiresAt;
  const hasValue = item && ("value" in item || "valueBase64" in item);
  return element(
    "div.version",
    { role: "group", "aria-label": `Copy in ${region}` },
    element("h3", {}, region, " ", copy === local && element("span.muted", {}, "this region"), differs && badge("warn", `Differs from ${local?.region}`)),
    fields !== "" && muted("Different fields: ", excerpt(fields)),
    !own && element("p", {}, badge("unknown", failure?.reason === "Forbidden" ? "No permission" : (failure?.reason ?? "Unknown"))),
    item?.found === false ? muted("Not in this region.") : summary?.redis && muted(describeRedis(summary.redis)),
    failure && muted(`Not shown: ${failure.detail}.`),
    hasValue && element("div.bounded", { tabindex: 0 }, value(item)),
    item?.siblings && versionTable(versionsAt(item)),
    summary?.conflict && muted("Has conflicting revisions."),
    expiresAt && muted("Expires ", moment(expiresAt)),
  );
}

/** A Yjs document in each region that the console reaches. The document does not record the types of its roots, so the user names one. @param {string} collection @param {string} key */
export function textViewer(collection, key) {
  const [kind, root, shown] = [select({ text: "Text", xml: "XML", map: "Map", array: "Array" }, "text"), input({ value: "quill", required: true }), element("div.versions")];
  const render = async (/** @type {string | undefined} */ region) => {
    const content = await (await request("GET", `collections/${collection}/keys/${encodeURIComponent(key)}`, { query: { [kind.value]: root.value }, region })).text();
    return content.length > SHOWN_MAX ? download(content, "text") : code(content);
  };
  const show = () => fill(shown, (session.host.regions ?? [undefined]).map((region) => element("div.version", {}, element("h3", {}, region ?? currentRegion()), later(() => render(region)))));
  return [muted("Text · read-only here; edit with a Yjs client"), element("div.inline", {}, form("Show", show, labelled("Root type", kind), labelled("Root name", root))), shown];
}
