// One conflict: its versions, how it was resolved, and the actions that the node allows this user.
import { Problem } from "./api.js";
import { similar } from "./conflict-bulk.js";
import { valueEditor } from "./conflict-editor.js";
import { linkTo, withoutRecord } from "./conflict-links.js";
import { readConflict } from "./conflict-reads.js";
import { isSame, placeName, showValue } from "./conflict-values.js";
import { collectionOf, resolve } from "./conflict-writes.js";
import { element, fill } from "./element.js";
import { at, badge, button, card, counted, form, later, moment, muted, name } from "./parts.js";

/** @typedef {import("./conflict-writes.js").Decision} Decision */
/** @typedef {(decision: Decision) => Promise<void>} Decide */

/** @type {Record<string, string>} */
const QUESTIONS = {
  "update-delete": "A delete conflicts with a concurrent update. Which is correct?",
  unique: "Several keys have the same value in a unique field. Which key should keep the value?",
  reference: "These keys reference a Document that does not exist.",
  revisions: "This document has conflicting revisions. Which is correct? The others will be deleted.",
};

/** @param {import("./conflict-links.js").ConflictLink} link @param {() => void} onChange @param {() => Child} nextButton */
export function question(link, onChange, nextButton) {
  const { id, detected = "" } = link;
  const box = element("div.stack", { tabindex: -1 });
  const load = (/** @type {() => Child} */ ifGone) =>
    later(async () => {
      if (!/^[\da-f]{32}$/i.test(id)) throw new Error("This link is invalid: a conflict ID has 32 hexadecimal digits.");
      try {
        const detail = await readConflict(id);
        // An earlier conflict of the same document or value has the same ID.
        return detail.resolution && Date.parse(detail.resolution.time) < Date.parse(detected) ? ifGone() : show(detail);
      } catch (error) {
        if (error instanceof Problem && error.status === 404) return ifGone();
        throw error;
      }
    });
  const reload = () => fill(box, load(() => withoutRecord(link)));
  const show = (/** @type {ConflictDetail} */ detail) => {
    const { conflict } = detail.question;
    const failure = element("div.stack", { tabindex: -1 });
    /** @type {Decide} */
    const decide = async (decision) => {
      try {
        if (!(await resolve(detail, decision))) return;
      } catch (error) {
        // The rest stays, so that a draft is not lost.
        fill(failure, element("p.failure", { role: "alert" }, /** @type {Error} */ (error).message), element("div.row", {}, button("Reload the conflict", () => (reload(), box.focus()))));
        return failure.focus();
      }
      const { reply, version } = decision;
      const others = detail.question.tag && !detail.isLegacy && !("value" in reply) && similar(conflict, version ? { take: version.region } : reply, onChange);
      fill(box, card([badge("good", "Saved"), " ", placeName(conflict)], muted("The resolution replicates to all regions."), nextButton(), others), load(() => unrecorded(conflict, decision)));
      box.focus();
      onChange();
    };
    return [summary(detail, decide), failure, otherActions(detail, decide)];
  };
  reload();
  return box;
}

const dataLink = (/** @type {string} */ collection, /** @type {string} */ key) => element("a", { href: at("Data", { collection, key }) }, "View the key");
const panel = (/** @type {Child} */ title, /** @type {Child[]} */ ...children) => element("div.conflict-panel", {}, element("h3", {}, title), children);

/** The result of a resolution that left no record, as below feature level 10. @param {Conflict} conflict @param {Decision} decision */
function unrecorded(conflict, { reply, version }) {
  const result = version ?? (reply.delete ? { deleted: true } : reply);
  const link = conflict.kind !== "reference" && dataLink(conflict.collection, version?.key ?? conflict.key);
  return card("Result", muted("Resolved by you on ", moment(new Date().toISOString()), ". ", link), version?.key && muted("Kept in ", name(version.key)), showValue(result, undefined));
}

/** @param {ConflictDetail} detail @param {Decide} decide */
function summary(detail, decide) {
  const { question: { conflict, tag }, current, resolution } = detail;
  const { collection, kind, key, keys, versions } = conflict;
  const type = collectionOf(conflict)?.type;
  const title = [placeName(conflict), " ", conflict.resolved ? badge("good", "Resolved") : badge("warn", "Open")];
  const links = element("div.row", {}, keys === undefined && dataLink(collection, key), element("a", { href: at("Conflicts", linkTo(conflict)) }, "Permalink"));
  const facts = element("div.bar", {}, muted(`${collection} · ${kind} · ${conflict.policy} · `, moment(conflict.detected)), links);
  if (kind === "drop") {
    return card(title, facts, element("p", {}, `The collection was dropped in ${versions[0]?.region}, which discarded at least ${counted(keys ?? 0, "concurrent write")}. The ledger does not keep their values.`));
  }
  const displayed = resolution ? [resolution.result ?? {}] : versions;
  const base = "base" in conflict ? { value: conflict.base } : undefined;
  return card(
    title,
    facts,
    conflict.failure && element("p.failure", {}, "The merge function failed: ", name(conflict.failure)),
    resolution ? showResolution(resolution, conflict, type) : !conflict.resolved && element("p", {}, QUESTIONS[kind] ?? "Multiple versions found. Which is correct?"),
    current && !displayed.some((one) => isSame(one, current)) && panel("Current value", tag ? type === "Mixed" && !current.deleted && muted("Includes increments.") : muted("The value was changed after the conflict."), showValue(current, type)),
    type === "Document" && !conflict.field && muted("Each version shows only the fields that were written."),
    element("div.conflict-versions", {}, showVersions(detail, base, decide)),
    keys !== undefined && keys > versions.length && muted(`Showing ${versions.length} of ${counted(keys, "key")}.`, tag && " An action changes only the keys shown."),
    base && element("details", {}, element("summary", {}, "Base: the value before the concurrent writes"), showValue(base, type)),
  );
}

/** @param {ConflictResolution} resolution @param {Conflict} conflict @param {string | undefined} type */
function showResolution({ by, time, region, user, result }, { policy, keys, outcome, versions }, type) {
  const author = by === "policy" ? `the policy ${policy}` : by === "function" ? "the merge function" : user ? name(user) : "a write";
  const kept = versions.find(({ wins }) => wins)?.key;
  const repair = { deleted: "The field was removed from these keys.", "target-created": "The missing Document was created." }[outcome] ?? ["Only ", kept ? name(kept) : "another key", " kept the value."];
  const shown = keys !== undefined ? element("p", {}, repair) : result ? showValue(result, type) : muted("The ledger does not have the result.");
  return panel("Result", muted("Resolved by ", author, region && ` in ${region}`, " on ", moment(time)), shown);
}

/** @param {ConflictDetail} detail @param {Value | undefined} base @param {Decide} decide */
function showVersions({ question: { conflict, tag }, actions, current }, base, decide) {
  const { collection, versions } = conflict;
  const type = collectionOf(conflict)?.type;
  const takes = actions.filter(({ action }) => action === "take");
  const show = (/** @type {Version} */ version, /** @type {number} */ index) => {
    const { key, region, time } = version;
    const { take, rejection } = takes[versions.indexOf(version)] ?? {};
    const isAmbiguous = versions.some((one) => one !== version && one.region === region);
    const label = key === undefined ? `${tag ? "Keep" : "Restore"} ${isAmbiguous ? `version ${index + 1}` : "the version"} from ${region}` : `Keep the value in ${key}`;
    // A row's winner can lose to a third version.
    const isCurrent = (tag || !current) && (current && versions.length > 2 ? conflict.resolved && isSame(version, current) : version.wins);
    return panel(
      [key !== undefined && [name(key), " in "], region, " ", isCurrent && badge("good", "Winner")],
      muted(moment(time), key !== undefined && [" · ", dataLink(collection, key)]),
      showValue(version, type, base ?? versions.find((one) => one !== version && !one.deleted), Boolean(base)),
      rejection ? rejection.reason !== "Forbidden" && conflict.kind !== "reference" && muted(`Unavailable: ${rejection.detail}.`) : take && button(label, () => decide({ label, reply: { take }, version }), tag ? "primary" : ""),
    );
  };
  return versions.toSorted((a, b) => a.region.localeCompare(b.region)).map(show);
}

/** @param {ConflictDetail} detail @param {Decide} decide */
function otherActions(detail, decide) {
  const { actions, question: { conflict, suggestion } } = detail;
  const isAllowed = (/** @type {string} */ wanted) => actions.some(({ action, rejection }) => action === wanted && !rejection);
  const obstacles = new Set(actions.flatMap(({ action, rejection }) => (rejection && (rejection.reason === "Forbidden" || action === "delete") ? [rejection.detail] : [])));
  const notes = [...obstacles].map((reason) => muted(`Not allowed: ${reason}.`));
  if (actions.every(({ rejection }) => rejection)) return notes.length > 0 && card("You cannot resolve this conflict", notes);

  const { fields, read, mediaType } = valueEditor(detail);
  const writing = conflict.kind === "reference" ? "Create the Document" : "Write value";
  const deleting = conflict.keys !== undefined ? "Remove the field from these keys" : conflict.field ? "Delete the field" : "Delete the key";
  const merge = () => decide({ label: "Merge", reply: { take: "merge" } });
  const merged = () => showValue({ value: suggestion }, collectionOf(conflict)?.type, "base" in conflict ? { value: conflict.base } : undefined, true);
  const canMerge = isAllowed("merge") && suggestion !== undefined;
  const editing = form(writing, () => decide({ label: writing, reply: { value: read() }, mediaType }), fields);
  return card(
    "Other resolutions",
    canMerge && panel("Merged value", muted("The changes do not overlap."), merged(), button("Merge", merge, "primary")),
    isAllowed("value") && element("details", { open: !canMerge && !conflict.resolved }, element("summary", {}, "Enter a value"), editing),
    isAllowed("delete") && element("div.row", {}, button(deleting, () => decide({ label: deleting, reply: { delete: true } }), "danger")),
    notes,
  );
}
