// Reads the conflict ledger. `atoll console` can be newer than the nodes, and nodes of 0.3.0 have no /v1/inspect.
import { ask, askIfSupported } from "./api.js";
import { isObject } from "./json.js";
import { mayWrite, session } from "./session.js";

/** `isLegacy` pages are oldest first. @param {LedgerFilter & {since?: string, limit: number}} query @returns {Promise<ConflictSearch>} */
export async function searchConflicts(query) {
  const page = await askIfSupported("GET", "inspect/conflicts", { query });
  if (page) return page;
  const { key, search, from, to, ...supported } = query;
  const legacy = await ask("GET", "conflicts", { query: { ...supported, values: false } });
  if (key || search || from || to) throw new Error("Filtering by key or time needs nodes of version 0.4.0 or later.");
  return { ...legacy, restricted: session.me.closed, isLegacy: true };
}

/** @param {string} id @returns {Promise<ConflictDetail>} */
export async function readConflict(id) {
  return (await askIfSupported("GET", `inspect/conflicts/${id}`)) ?? legacyDetail(await ask("GET", `conflicts/${id}/question`));
}

/** @param {Question} question @returns {ConflictDetail} */
function legacyDetail(question) {
  const { collection, key, kind, versions } = question.conflict;
  const take = (/** @type {Version} */ one) => ({ action: "take", take: one.key ?? (kind === "revisions" && isObject(one.value) ? String(one.value._rev) : one.dot) });
  const actions = [...(kind === "reference" ? [] : versions.map(take)), ...(kind === "unique" ? [] : [{ action: "value" }]), { action: "delete" }];
  return { question, actions: question.tag && mayWrite(collection, key) ? actions : [], isLegacy: true };
}
