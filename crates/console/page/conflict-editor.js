// The editor for a conflict's new value. Strings are edited as plain text where that preserves them.
import { textOf } from "./conflict-values.js";
import { element } from "./element.js";
import { isObject, pretty, typed } from "./json.js";
import { SHOWN_MAX, editor, labelled, muted, name, select } from "./parts.js";

const FIELDS_MAX = 50;

/** A textarea would remove carriage returns. @param {Json} value @returns {value is string} */
const isPlain = (value) => typeof value === "string" && !value.includes("\r");

/** `mediaType` is set if the draft is a text that is not stored as JSON. @param {ConflictDetail} detail */
export function valueEditor({ question, current }) {
  const { conflict, bothChanged } = question;
  const suggested = "suggestion" in question && !conflict.resolved;
  /** @type {(ConflictValue | undefined)[]} */
  const candidates = conflict.kind === "reference" ? [{ value: {} }] : suggested ? [{ value: question.suggestion }] : [current, ...conflict.versions];
  const source = candidates.find((one) => one && !one.deleted) ?? {};
  const draft = textOf(source) ?? source.value;
  const content = isPlain(draft) ? draft : (pretty(draft) ?? "");
  const isTooLong = content.length > 16 * SHOWN_MAX;
  const area = editor(isTooLong ? "" : content);
  area.required = isTooLong;
  let isText = isPlain(draft);
  const read = () => (isText ? area.value : typed(area.value));
  const convert = (/** @type {string} */ format) => {
    try {
      const parsed = read();
      if (format === "json") area.value = pretty(parsed);
      else if (isPlain(parsed)) area.value = parsed;
    } catch {
      // Invalid JSON becomes the text as it is.
    }
    isText = format === "text";
  };
  const disputed = suggested && isObject(draft) ? bothChanged.filter(Boolean).slice(0, FIELDS_MAX) : [];
  const fields = [
    labelled(conflict.kind === "reference" ? "The missing Document" : "New value", area),
    isText ? element("div.bar", {}, labelled("Format", select({ text: "Plain text", json: "JSON" }, "text", convert))) : muted("Enter JSON."),
    isTooLong && muted("The existing value is too large to edit here."),
    suggested && bothChanged.length > 0 && muted("Where the versions disagree, this draft uses the later one", disputed.length > 0 && [": ", name(disputed.join(", "))], "."),
  ];
  return { fields, read, mediaType: "value" in source || draft === undefined ? undefined : source.mediaType };
}
