// People: who you are, all users with their rights and tokens, and who was refused.
import { ask } from "./api.js";
import { confirmAction } from "./confirm.js";
import { element, fill } from "./element.js";
import { changes, pretty, typed } from "./json.js";
import { badge, button, card, choice, code, counted, editor, form, input, labelled, later, moment, muted, name, notify, pages, records, table } from "./parts.js";
import { confirmUserRemoval, pendingRemovals } from "./removals.js";
import { session } from "./session.js";

const FIRST_SPEC = { permissions: [{ collections: ["pages"], keys: "", verbs: ["Read"] }] };
const pathOf = (/** @type {string} */ user) => `access/users/${encodeURIComponent(user)}`;
const grants = () => session.me.administration === "Grant";

/** @type {Page} */
export function people(main) {
  const { me } = session;
  const you = card(
    me.name ? ["Signed in as ", name(me.name)] : "You are not signed in",
    element("p", {}, me.closed ? badge("good", "Authentication required") : badge("warn", "Authentication disabled"), me.closed ? " Users have only the permissions that were granted to them." : " Anyone who can connect to this store can read and write all data."),
    me.closed && rights(me),
  );
  const [list, detail] = [element("div"), element("div.stack", { tabindex: -1 })];
  const show = (/** @type {string} */ user) => fill(detail, later(() => userCard(user, (isGone) => (isGone ? fill(detail) : show(user), grants() && (showList(), removals.refresh()), detail.focus()))));
  const showList = () => {
    const item = (/** @type {User} */ user) =>
      choice(() => (show(user.name), detail.focus()), name(user.name), element("span.muted", {}, user.administration ? `Administration level: ${user.administration}` : counted(user.tokens.length, "token")));
    const load = async (/** @type {string | undefined} */ start) => {
      const { users, next } = await ask("GET", "access/users", { query: { start, limit: 50 } });
      return { items: users.map(item), next };
    };
    fill(list, pages(load, "No users."));
  };
  if (!grants()) {
    if (me.name && me.users.includes(me.name)) show(me.name);
    return fill(main, you, detail, muted("You may not see other users, pending removals or denied requests. That needs the administration level Grant."));
  }
  const removals = pendingRemovals();
  const fresh = input({ required: true });
  const create = async () => {
    const isThere = await ask("GET", pathOf(fresh.value)).then(() => true, (error) => (error.status === 404 ? false : Promise.reject(error)));
    if (!isThere) await ask("PUT", pathOf(fresh.value), { body: {} });
    show(fresh.value);
    showList();
  };
  fill(detail, muted("Select a user."));
  fill(main, you, element("div.split", {}, card("Users", list, element("div.inline", {}, form("Add", create, labelled("New user name", fresh)))), detail), removals.card, later(refusals));
  showList();
  return removals.refresh;
}

/** @param {{permissions?: Permission[], roles?: string[], administration?: string}} of */
function rights({ permissions = [], roles = [], administration }) {
  const row = (/** @type {Permission} */ one) => [one.collections.join(", "), one.keys ? name(`${one.keys}…`) : "All", one.verbs.join(", ")];
  return [
    permissions.length > 0 ? table("Permissions", ["Collections", "Keys", "Verbs"], permissions.map(row)) : muted("No direct permissions."),
    roles.length > 0 && element("p", {}, `Inherits the permissions of ${roles.join(", ")}.`),
    administration && element("p", {}, `Administration level: ${administration}.`),
  ];
}

/** The ways to authenticate as a user, apart from tokens. @param {User} user */
function identityTable({ identities = [], hasPassword, versions }) {
  const row = (/** @type {Identity} */ { serviceAccount, certificate, issuer, claims = {} }) => {
    if (!issuer) return [serviceAccount ? "Service account" : "Client certificate", name(serviceAccount ?? certificate ?? "")];
    const required = Object.entries(claims).map(([claim, value]) => `${claim} = ${value}`).join("\n");
    return [["JWT from ", name(issuer)], required ? name(required) : "Any subject"];
  };
  const rows = [...(hasPassword ? [["Password", "The user’s name and password"]] : []), ...identities.map(row)];
  return rows.length > 0 ? table("Identities", ["Identity", "Matches"], rows) : muted(versions ? "The identities depend on the conflicting versions." : "This user authenticates only with tokens.");
}

/** @param {string} userName @param {(isGone?: boolean) => void} onChange */
async function userCard(userName, onChange) {
  const path = pathOf(userName);
  const user = /** @type {User} */ (await ask("GET", path));
  const specOf = (/** @type {User} */ { permissions, roles, administration, identities, limits }) => pretty({ permissions, roles, administration, identities, limits });
  const change = async (/** @type {string} */ method, /** @type {string} */ below, /** @type {unknown} */ body = undefined) => {
    await ask(method, path + below, { body });
    notify("Applied in this region. The change replicates to the other regions asynchronously.");
    onChange(method === "DELETE" && below === "");
  };
  const area = editor(specOf(user) === "{}" ? pretty(FIRST_SPEC) : specOf(user));
  const save = async () => {
    const shown = (/** @type {Json} */ value) => (value === undefined ? "–" : name(JSON.stringify(value)));
    const rows = changes(typed(specOf(user)), typed(area.value)).map(({ path, was, now }) => [path.slice(1) || "All", shown(was), shown(now)]);
    const effects = ["The change applies in all regions, and to all users that inherit from this one.", rows.length > 0 && table("Changes", ["Setting", "Before", "After"], rows)];
    if (!(await confirmAction(["Change the user ", name(userName), "?"], "Change user", ...effects))) return;
    if (specOf(await ask("GET", path)) !== specOf(user)) throw new Error("Not saved: the user was modified after you opened this form. Select the user again, and repeat your change.");
    await change("PUT", "", typed(area.value));
  };
  const tokens = element("div.stack");
  const revoke = async (/** @type {string} */ id, /** @type {string | undefined} */ note) => {
    const effect = element("p", {}, "Clients that use this token of ", name(userName), note && [" (", name(note), ")"], " will lose access in all regions. You cannot undo this.");
    if (await confirmAction(`Revoke the token ${id}?`, "Revoke token", effect)) await change("DELETE", `/tokens/${id}`);
  };
  const remove = async () => (await confirmUserRemoval(user, rights(user), identityTable(user))) && change("DELETE", "");
  const token = (/** @type {Token} */ { id, note, expiresAt, session: isSession }) =>
    [name(id), isSession ? "Session" : name(note ?? ""), expiresAt ? moment(expiresAt) : "Never", button("Revoke", () => revoke(id, note))];
  const showTokens = (/** @type {Token[]} */ all, /** @type {Child} */ made) => fill(tokens, all.length > 0 && records("Tokens", ["Token", "Note", "Expires", "Actions"], all.map(token)), made);
  const [note, life] = [input(), input({ placeholder: "24h" })];
  const mint = async () => {
    const made = await ask("POST", `${path}/tokens`, { body: { note: note.value, expiresIn: life.value || undefined } });
    showTokens([...user.tokens, { ...made, note: note.value }], element("div", { role: "status" }, muted("Copy the token now. You cannot view the token again."), code(made.token)));
    user.tokens.push({ id: made.id, expiresAt: made.expiresAt, note: note.value });
  };
  showTokens(user.tokens, false);
  const mayEdit = grants() && !user.managedBy;
  return card(
    name(userName),
    user.versions ? element("p.failure", {}, "This user was edited concurrently in several regions. Until you save the user again, only the permissions that all versions grant apply.") : rights(user),
    ...(user.warnings ?? []).map((warning) => element("p.failure", {}, `Warning: ${warning}.`)),
    user.managedBy && muted(`This user is managed by ${user.managedBy}. To change the user, edit the manifest.`),
    mayEdit && element("details", {}, element("summary", {}, "Edit permissions"), form("Save", save, labelled("StoreUser spec, as JSON", area))),
    element("h3", {}, "Identities"),
    identityTable(user),
    element("h3", {}, "Tokens"),
    tokens,
    element("div.inline", {}, form("Create token", mint, labelled("Note", note), labelled("Expires in", life))),
    mayEdit && element("div.row", {}, button("Remove user", remove, "danger")),
  );
}

async function refusals() {
  const { refusals: all, withoutCredentials: uses } = /** @type {Access} */ (await ask("GET", "access"));
  const rows = all.map((one) => [moment(one.time), one.who ? name(one.who) : "Anonymous", one.request, one.collection ?? "–", one.status, one.count]);
  return [
    card("Recently denied requests", muted("Recorded by this region’s leader."), rows.length > 0 ? table("Denied requests", ["Last seen", "User", "Request", "Collection", "Status", "Count"], rows) : muted("None.")),
    uses.length > 0 && card("Unauthenticated requests", table("Unauthenticated requests", ["Collection", "Verb", "In the last hour"], uses.map((one) => [one.collection, one.verb, one.count]))),
  ];
}
