// The form that selects keys and columns. Its values are parameters of the page's address.
import { element } from "./element.js";
import { parse, typed } from "./json.js";
import { form, input, labelled, select } from "./parts.js";

const OPERATORS = { $eq: "equals", $ne: "is not", $lt: "<", $lte: "≤", $gt: ">", $gte: "≥", $beginsWith: "begins with", $all: "has element" };

/** @param {Collection} collection @param {Record<string, string>} filter @param {(filter: Record<string, string>) => void} apply */
export function filterForm(collection, filter, apply) {
  const text = (/** @type {string} */ label, /** @type {string} */ name, placeholder = "") => labelled(label, input({ name, value: filter[name], placeholder }));
  const operator = Object.assign(select(OPERATORS, filter.operator ?? "$eq"), { name: "operator" });
  const isDocument = collection.type === "Document";
  const submit = () => apply(Object.fromEntries([...new FormData(made)].flatMap(([name, value]) => (value ? [[name, String(value)]] : []))));
  const controls = [
    text("Key prefix", "prefix"),
    isDocument && [text("Where field", "field", "address.city"), labelled("Comparison", operator), text("Compared with", "operand"), text("Selector, as JSON", "selector", '{"age": 18}')],
    ["Document", "Map", "Register", "Revisions"].includes(collection.type) && text("Columns", "columns", "name, email"),
  ];
  const made = /** @type {HTMLFormElement} */ (form("Find", submit, controls));
  return element("div.inline", {}, made);
}

/** The `filter` parameter of a listing. @param {Record<string, string>} filter */
export function selectorOf({ field, operator = "$eq", operand = "", selector }) {
  const value = operator === "$beginsWith" ? operand : jsonOrString(operand);
  const conditions = [...(field ? [{ [field]: { [operator]: operator === "$all" ? [value] : value } }] : []), ...(selector ? [typed(selector)] : [])];
  return JSON.stringify(conditions.length > 1 ? { $and: conditions } : conditions[0]);
}

/** @param {string} text @returns {Json} */
function jsonOrString(text) {
  try {
    return parse(text);
  } catch {
    return text;
  }
}
