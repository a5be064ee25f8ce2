// The Backups page: the points in time that can be restored, and which of them are incomplete.
import { ask } from "./api.js";
import { element, fill } from "./element.js";
import { pager } from "./pager.js";
import { badge, card, code, failure, later, moment, muted, name, records } from "./parts.js";
import { currentRegion, session } from "./session.js";

const PAGE = 25;

/** @type {Page} */
export function backups(main) {
  const findings = session.overview?.findings.flatMap((one) => [one, ...(one.explains ?? [])]).filter((one) => one.name === "BackupBehind") ?? [];
  fill(main, findings.map(({ summary }) => element("p.failure", {}, summary)), later(() => ask("GET", "admin/backups").then(archive, unavailable)));
}

/** @param {import("./api.js").Problem} error */
function unavailable(error) {
  if (error.status === 403) return card("No permission", muted("You may not see this store’s backups. That needs the administration level Operate."), muted(error.message));
  const status = session.known.get(currentRegion() ?? "")?.status;
  if (error.status !== 409 || !status || status.backup) return card("The archive could not be read", failure(error));
  return card("Backups are not configured", element("p", {}, "To archive all writes continuously, add a destination to the Store:"), code("spec:\n  backup:\n    to: s3://BUCKET/PATH"));
}

/** @param {Archive} contents */
function archive({ archive: url, encrypted, from, until, backups: named, partial = {}, gaps = [] }) {
  const figure = (/** @type {string} */ label, /** @type {string} */ time) => element("div", {}, element("dt", {}, label), element("dd", {}, moment(time)));
  const row = (/** @type {{name: string, time: string}} */ one) => [
    name(one.name),
    moment(one.time),
    Object.hasOwn(partial, one.name) ? badge("warn", `May lack writes from ${partial[one.name]?.join(", ")}`) : badge("good", "Complete"),
  ];
  const page = async (offset = 0) => ({
    content: records("Named backups", ["Name", "Time", "Contents"], named.toReversed().slice(offset, offset + PAGE).map(row)),
    next: offset + PAGE < named.length ? offset + PAGE : undefined,
  });
  return [
    card(
      "Restorable range",
      from && until ? element("dl.figures.range", {}, figure("Earliest", from), figure("Latest", until)) : element("p.failure", {}, "Nothing can be restored until the first full backup is complete."),
      muted(name(url), encrypted ? " · encrypted" : " · not encrypted"),
      gaps.length > 0 && records("Gaps", ["May lack writes from", "From", "Until"], gaps.map((gap) => [badge("warn", gap.region), moment(gap.from), moment(gap.until)])),
      from && until && [element("h3", {}, "Preview a restore"), code(`atoll restore --collection NAME --at ${until} --plan`)],
    ),
    card("Named backups", named.length > 0 ? pager(page) : muted("There are no named backups. To create one, run “atoll backup create NAME”.")),
  ];
}
