// The Nodes page: roles from the overview, joined with what each node reports about itself.
import { askIfSupported } from "./api.js";
import { element, update } from "./element.js";
import { badge, card, counted, failure, muted, records, size, span } from "./parts.js";
import { session } from "./session.js";
import { regionState } from "./store.js";

const REFRESH_MS = 5000;

/** @typedef {{nodes: NodeSummary[], error?: Error}} NodeReport */

/** @type {Page} */
export function nodes(main) {
  /** @type {Map<string, NodeReport>} */
  const reports = new Map();
  /** When each region is to be asked again. @type {Map<string, number>} */
  const due = new Map();
  const show = () => update(main, session.silence ? failure(session.silence) : session.overview?.regions.map((region) => regionCard(region, reports.get(region.region))));
  const load = async (/** @type {string} */ region) => {
    due.set(region, Infinity);
    const report = await askIfSupported("GET", "inspect/nodes", { query: { region }, isQuiet: true, withinMs: 2 * REFRESH_MS }).catch((error) => ({ nodes: [], error }));
    reports.set(region, report ?? { nodes: [], error: new Error("The details of nodes need Atoll 0.4.0 or later.") });
    due.set(region, performance.now() + REFRESH_MS);
    show();
  };
  const refresh = () => {
    for (const { region } of session.overview?.regions ?? []) if ((due.get(region) ?? 0) <= performance.now()) load(region);
    show();
  };
  refresh();
  return refresh;
}

/** @param {Region} region @param {NodeReport | undefined} report */
function regionCard(region, report) {
  const { tone, text } = regionState(region);
  const names = [...new Set([...(region.nodes ?? []), ...(report?.nodes ?? [])].map(({ name }) => name))].sort();
  const rows = names.map((node) => row(node, region.nodes?.find(({ name }) => name === node), report?.nodes.find(({ name }) => name === node)));
  const heads = ["Node", "Role", "State", "Version", "Disk", "Memory", "Uptime"];
  return card(
    [region.region, " ", badge(tone, text)],
    region.error && muted(region.error),
    report?.error && failure(report.error),
    !report ? muted("Loading…") : rows.length > 0 ? records(`Nodes of ${region.region}`, heads, rows) : muted("The nodes of this region are unknown, because none responded."),
  );
}

/** @param {string} name @param {RegionNode | undefined} member @param {NodeSummary | undefined} summary */
function row(name, member, summary) {
  const { version, disk, memory, uptimeSeconds } = summary ?? {};
  const cells = [
    member?.role,
    nodeState(member, summary),
    version,
    disk && usage(`Disk of ${name}`, disk.usedBytes, disk.sizeBytes, ""),
    memory && usage(`Memory of ${name}`, memory.residentBytes, memory.limitBytes ?? memory.budgetBytes, memory.limitBytes ? " limit" : " budget"),
    uptimeSeconds === undefined ? undefined : span(uptimeSeconds),
  ];
  return [name, ...cells.map((cell) => cell ?? element("span.muted", {}, "Unknown"))];
}

/** @param {RegionNode | undefined} member @param {NodeSummary | undefined} summary */
function nodeState(member, summary) {
  if (member?.silentSeconds !== undefined) return badge("bad", `Unreachable for ${span(member.silentSeconds)}`);
  if (!summary) return badge("unknown", "No response");
  return [badge("good", "Responding"), member?.commandsBehind ? muted(`${counted(member.commandsBehind, "command")} behind`) : undefined];
}

/** @param {string} label @param {number | undefined} used @param {number} total @param {string} suffix */
function usage(label, used, total, suffix) {
  if (used === undefined) return `${size(total)}${suffix}`;
  return element("div.usage", {}, `${size(used)} of ${size(total)}${suffix}`, element("meter", { value: used, max: total, low: 0.8 * total, high: 0.9 * total, optimum: 0, "aria-label": label }));
}
