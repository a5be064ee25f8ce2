// Store: is it well, what is wrong, and how regions reach each other.
import { element, update } from "./element.js";
import { findingLink } from "./findings.js";
import { MAPPED_MAX, isDown, map, matrix } from "./map.js";
import { partitionControls } from "./partitions.js";
import { at, badge, card, code, counted, muted, records, span } from "./parts.js";
import { inline, runbook } from "./runbook.js";
import { isSignedOut, session } from "./session.js";

const allLinks = () => session.overview?.regions.flatMap(({ links = [] }) => links).filter(({ state }) => state !== "Standby") ?? [];

/** What is not known is never green. */
export function health() {
  const { overview, silence } = session;
  if (!overview || silence) return badge("unknown", isSignedOut() ? "Signed out" : "Unreachable");
  if (overview.findings.length > 0) return badge("bad", counted(overview.findings.length, "finding"));
  if (overview.regions.some(({ status }) => !status)) return badge("unknown", "Some regions unreachable");
  const down = allLinks().filter(isDown).length;
  if (down > 0) return badge("warn", `${counted(down, "link")} down`);
  return overview.regions.some(({ error }) => error) ? badge("unknown", "Health unknown") : badge("good", "Healthy");
}

/** @type {Page} */
export function store(main, query) {
  const show = () => update(main, content(partitions.render()));
  const partitions = partitionControls(show);
  const refresh = () => {
    show();
    partitions.refresh();
  };
  refresh();
  // Runs after the frame has focused the page's heading.
  if (query.get("focus") === "Links") queueMicrotask(() => /** @type {HTMLElement | null} */ (main.querySelector('[aria-label="Links"]'))?.focus());
  return refresh;
}

/** @param {Child} cuts */
function content(cuts) {
  const { overview, silence, heardAt, me } = session;
  const stale = silence && element("p.failure", {}, silence.message, overview && ` Showing data from ${span((Date.now() - heardAt) / 1000)} ago.`);
  if (!overview) return stale;
  const regions = overview.regions.map((region) => (silence ? { region: region.region } : region));
  const names = regions.map(({ region }) => region);
  const tables = [
    card("Links", muted("Replication lag from the source region (row) to the receiving region (column)."), matrix(regions, overview.findings)),
    card("Regions", records("Regions", ["Region", "State", "Nodes", "Lag", "Conflicts", "Disk", "Version"], regions.map(row))),
  ];
  const mapped = () => element("div.atlas", {}, card("Map", map(regions, regionState), cuts), element("div.stack", {}, tables));
  const seesAll = !me.closed || me.administration || me.permissions.some(({ collections }) => collections.includes("*"));
  const hidden = !seesAll && muted("You may not see findings about collections that your permissions do not cover.");
  return [stale, hidden, overview.findings.map(finding), figures(regions), names.length > MAPPED_MAX ? [tables, cuts] : mapped()];
}

/** @param {Finding} one */
function finding({ name, subject, summary, seconds, evidence = [], explains = [], remedies = [] }) {
  const list = (/** @type {string[]} */ facts) => element("ul", {}, facts.map((fact) => element("li", {}, inline(fact))));
  return element(
    "section.card.finding",
    { "data-key": `${name} ${subject}` },
    element("h2", {}, badge("bad", name), " ", summary, seconds !== undefined && element("span.muted", {}, ` for ${span(seconds)}`)),
    evidence.length > 0 && list(evidence),
    remedies.length > 0 && element("h3", {}, "What to do"),
    remedies.map((remedy) => (/^(atoll|kubectl) /.test(remedy) ? code(remedy) : element("p", {}, inline(remedy)))),
    explains.length > 0 && element("details", { "data-key": "explains" }, element("summary", {}, `Root cause of ${counted(explains.length, "other finding")}`), list(explains.map((other) => other.summary))),
    element("p", { "data-key": "link" }, findingLink(name, subject)),
    runbook(name),
  );
}

/** @param {Region[]} regions */
function figures(regions) {
  const heard = regions.flatMap(({ status }) => status ?? []);
  const isWhole = regions.every(({ status, error }) => status && status.leads !== false && !error);
  const isCut = regions.some(({ links = [] }) => links.some(isDown));
  const most = (/** @type {(status: Status) => number} */ of) => Math.max(...heard.map(of));
  const archive = most(({ backup }) => (backup ? (backup.ageSeconds ?? Infinity) : -1));
  // Only the archiving region knows the age. The others report their last contact with that region.
  const hasWriter = heard.some(({ backup }) => backup?.until);
  const figure = (/** @type {string} */ label, /** @type {Child} */ shown) => element("div.card", {}, element("dt", {}, label), element("dd", {}, heard.length > 0 ? shown : "Unknown"));
  const agreed = heard.flatMap(({ collections }) => collections).flatMap(({ rules }) => (rules?.definition.writes?.at === "Majority" ? [rules] : []));
  const leader = agreed.flatMap(({ homes = [] }) => homes)[0];
  return element(
    "dl.figures",
    {},
    figure("Reachable regions", `${heard.length} of ${regions.length}`),
    figure("Maximum lag", isWhole && !isCut ? span(most(({ convergence }) => convergence.lagSeconds ?? 0)) : "Unknown"),
    figure("Open conflicts", element("a", { href: at("Conflicts") }, openConflicts(heard))),
    figure("Backup age", element("a", { href: at("Backups") }, archive < 0 ? "No backups" : archive === Infinity || !hasWriter ? "Unknown" : span(archive))),
    agreed.length > 0 && figure("Consensus leader", leader ?? "None"),
  );
}

/** The highest count. Counting does not run merge functions, so they make it an upper bound. @param {Status[]} statuses */
function openConflicts(statuses) {
  const count = Math.max(...statuses.map(({ convergence }) => convergence.openConflicts));
  const merges = statuses.some(({ collections }) => collections.some(({ rules }) => rules?.definition.conflicts?.policy === "Custom"));
  return (merges && count > 0 ? "≤ " : "") + count.toLocaleString("en");
}

/** @param {Region} region @returns {{tone: Tone, text: string}} */
export function regionState({ region, status, error }) {
  if (status?.writesStopped) return { tone: "bad", text: `Rejects writes: ${status.writesStopped.reason}` };
  const isNamed = session.overview?.findings.some(({ subject }) => subject.split(/[ ,]+/).includes(region));
  if (status && error) return { tone: isNamed ? "warn" : "unknown", text: "Incomplete status" };
  const links = allLinks().filter(({ from, to }) => from === region || to === region);
  if (status?.state === "Active" && links.length > 0 && links.every(isDown)) return { tone: "bad", text: "All links down" };
  const allDown = (/** @type {"from" | "to"} */ end) => links.some((link) => link[end] === region) && links.every((link) => link[end] !== region || isDown(link));
  if (status?.state === "Active" && (allDown("to") || allDown("from"))) return { tone: "warn", text: allDown("to") ? "Not receiving" : "Not sending" };
  if (status) return { tone: status.state === "Active" && !isNamed ? "good" : "warn", text: status.role === "ReadOnly" ? `${status.state}, read-only` : status.state };
  const byOthers = [...session.known.values()].flatMap(({ status: other, at: then }) =>
    other.peers.flatMap((peer) => (peer.region === region && peer.heardSecondsAgo !== undefined ? [then - 1000 * peer.heardSecondsAgo] : [])),
  );
  const last = Math.max(session.known.get(region)?.at ?? 0, ...byOthers);
  return { tone: "unknown", text: last > 0 ? `Last seen ${span((Date.now() - last) / 1000)} ago` : "Never seen" };
}

/** Of a silent region, the figures that it last told. @param {Region} region */
function row(region) {
  const [{ tone, text }, last] = [regionState(region), session.known.get(region.region)?.status];
  const disk = last?.disk && `${Math.round((100 * last.disk.usedBytes) / last.disk.sizeBytes)} %`;
  const figures = [region.nodes?.length || undefined, last && (last.leads === false ? "Unknown" : span(last.convergence.lagSeconds ?? 0)), last && openConflicts([last]), disk, last?.version];
  return [region.region, badge(tone, text), ...figures.map((figure) => element(region.status ? "span" : "span.muted", {}, figure ?? "–"))];
}
