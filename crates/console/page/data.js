// The Data page: all collections, the keys of one collection, or one key.
import { collectionTable } from "./collections.js";
import { copies } from "./copies.js";
import { element, fill } from "./element.js";
import { keyTable } from "./keys.js";
import { at, card, failure, form, input, labelled, later, muted, name } from "./parts.js";
import { collections, prefixes, session } from "./session.js";
import { keyCard } from "./value.js";

/** @type {Page} */
export function data(main, query) {
  const [wanted, key] = [query.get("collection"), query.get("key")];
  if (!wanted) return fill(main, collectionTable());
  if (!session.overview && session.silence) return fill(main, failure(session.silence));
  const collection = collections().find((one) => one.name === wanted);
  const path = element(
    "nav.path",
    { "aria-label": "Breadcrumb" },
    element("a", { href: at("Data") }, "Collections"),
    element("span.muted", { "aria-hidden": "true" }, "/"),
    key ? element("a", { href: at("Data", { collection: wanted }) }, wanted) : element("strong", {}, wanted),
  );
  if (prefixes("Read", wanted).length === 0) return fill(main, path, muted("You do not have permission to read ", name(wanted), "."));
  if (!collection) return fill(main, path, muted("The collection ", name(wanted), " does not exist."));
  fill(main, element("div.bar", {}, path, keyForm(collection)), key ? keyDetail(collection, key) : keyTable(collection, query));
}

/** @param {Collection} collection */
function keyForm(collection) {
  const mayCreate = prefixes("Write", collection.name).length > 0 && !["Revisions", "Text"].includes(collection.type);
  const key = input({ required: true, placeholder: mayCreate && "Existing or new" });
  const open = () => {
    const address = at("Data", { collection: collection.name, key: key.value });
    if (address === location.hash) dispatchEvent(new HashChangeEvent("hashchange"));
    else location.hash = address;
  };
  return element("div.inline.opener", {}, form("Open", open, labelled("Key name", key)));
}

/** @param {Collection} collection @param {string} key */
function keyDetail(collection, key) {
  const detail = element("div.stack", { tabindex: -1 });
  const onChange = () => {
    show();
    detail.focus();
  };
  const show = () => fill(detail, later(() => keyCard(collection, key, onChange)), card("In all regions", copies(collection, key)));
  show();
  return detail;
}
