// Removing users: what a removal affects, and the regions that it has not reached.
import { ask } from "./api.js";
import { confirmAction } from "./confirm.js";
import { element, update } from "./element.js";
import { badge, card, counted, moment, muted, name, records } from "./parts.js";
import { currentRegion, session } from "./session.js";

const RESPONSE_MS = 5000;
const HEIRS_SHOWN = 20;

/** @param {User} user @param {Child[]} details */
export async function confirmUserRemoval(user, ...details) {
  const heirs = [];
  /** @type {{users: User[], next?: string}} */
  let page = { users: [] };
  do {
    page = await ask("GET", "access/users", { query: { start: page.next, limit: 1000 } });
    heirs.push(...page.users.filter(({ roles }) => roles?.includes(user.name)).map((heir) => heir.name));
  } while (page.next);
  return confirmAction(
    ["Remove the user ", name(user.name), "?"],
    "Remove user",
    session.me.users.includes(user.name) && element("p.failure", {}, "You are signed in with this user’s permissions, and will lose them."),
    `${counted(user.tokens.length, "token")}${user.hasPassword ? " and the password" : ""} will stop working in all regions.`,
    heirs.length > 0 && `${counted(heirs.length, "other user")} will lose these permissions: ${heirs.slice(0, HEIRS_SHOWN).join(", ")}${heirs.length > HEIRS_SHOWN ? ", …" : "."}`,
    details,
  );
}

/** A card, and the function that refreshes it. */
export function pendingRemovals() {
  const box = element("div.stack", {}, muted("Loading…"));
  let [requested, shown] = [0, 0];
  const refresh = async () => {
    const sequence = ++requested;
    const unknown = (/** @type {Error} */ error) => element("p.failure", {}, `Pending removals are unknown: ${error.message}`);
    const content = await ask("GET", "inspect/removals", { isQuiet: true, withinMs: RESPONSE_MS }).then(removalTable, unknown);
    if (sequence < shown) return;
    shown = sequence;
    update(box, content);
  };
  refresh();
  return { refresh, card: card("Pending removals", box) };
}

/** @param {{removals: {kind: string, name: string, time: string, notYet: string[]}[], total: number}} pending */
function removalTable({ removals, total }) {
  if (total === 0) return muted(`All regions have confirmed the removals that ${currentRegion() ?? "this region"} knows of.`);
  const rows = removals.map((one) => [name(one.name), one.kind, moment(one.time), badge("warn", one.notYet.join(", "))]);
  return [records("Pending removals", ["Name", "Kind", "Removed", "May still be accepted in"], rows), total > rows.length && muted(`These are the newest of ${counted(total, "removal")}.`)];
}
