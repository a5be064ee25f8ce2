// Regions and their links, drawn and as a table.
import { element } from "./element.js";
import { badge, span, table } from "./parts.js";

/** With more regions, only the table stays readable. */
export const MAPPED_MAX = 7;
const [WIDTH, HEIGHT, RADIUS, BEND] = [560, 380, 34, 26];

export const isDown = (/** @type {Link} */ { state, silentSeconds }) => state !== "Standby" && state !== "CatchingUp" && (state !== "Streaming" || silentSeconds !== undefined);

/** @param {Link} link @returns {{tone: Tone, text: string}} */
function stateOf({ state, lagSeconds, silentSeconds }) {
  if (state === "Streaming" && silentSeconds !== undefined) return { tone: "unknown", text: "No response" };
  if (state === "Streaming") return { tone: "good", text: span(lagSeconds ?? 0) };
  if (state === "CatchingUp") return { tone: "warn", text: `${span(lagSeconds ?? 0)} behind` };
  return { tone: state === "Standby" ? "unknown" : state === "Paused" ? "warn" : "bad", text: state === "BackingOff" ? "Down" : state };
}

/** A region tells of the links into it. @param {Region[]} regions @param {Finding[]} findings */
export function matrix(regions, findings) {
  const cell = (/** @type {string} */ from, /** @type {Region} */ to) => {
    const link = to.links?.find((one) => one.from === from);
    const isSlow = findings.some(({ name, subject }) => name === "LinkTooSlow" && subject === `${from}:${to.region}`);
    if (link && isSlow) return badge("warn", `Too slow, ${span(link.lagSeconds ?? 0)} behind`);
    if (link) return badge(stateOf(link).tone, stateOf(link).text);
    return from === to.region || (to.status && !to.error) ? "–" : badge("unknown", "Unknown");
  };
  return table("Links", ["From", ...regions.map(({ region }) => region)], regions.map(({ region }) => [region, ...regions.map((to) => cell(region, to))]));
}

/** On a circle, with a hub in its middle. @param {string[]} names @param {Link[]} links */
function layout(names, links) {
  const hub = names.length > 3 && links.length > 0 ? names.find((name) => links.every(({ from, to }) => name === from || name === to)) : undefined;
  const around = names.filter((name) => name !== hub);
  const place = (/** @type {string} */ name) => {
    const angle = (2 * Math.PI * around.indexOf(name)) / around.length - (around.length === 2 ? Math.PI : Math.PI / 2);
    const reach = name === hub || around.length === 1 ? 0 : 1;
    const lowered = around.length === 3 ? 28 : 0;
    return { x: WIDTH / 2 + reach * 205 * Math.cos(angle), y: HEIGHT / 2 + lowered + reach * (125 + lowered) * Math.sin(angle) };
  };
  return new Map(names.map((name) => [name, place(name)]));
}

/** Each bends to its right, so the two directions lie apart. @param {Link} link @param {{x: number, y: number}} from @param {{x: number, y: number}} to */
function arrow(link, from, to, hasLabel = true) {
  const [length, { tone, text }] = [Math.hypot(to.x - from.x, to.y - from.y), stateOf(link)];
  const [end, bend] = [length - RADIUS - 9, BEND / 2 + 9];
  const [cos, sin] = [(to.x - from.x) / length, (to.y - from.y) / length];
  const turned = { transform: `matrix(${cos} ${sin} ${-sin} ${cos} ${from.x} ${from.y})` };
  const aside = bend + 12 + 18 * Math.abs(sin);
  return element(
    `g.link.${tone}`,
    { "data-key": `${link.from}:${link.to}` },
    element("path.line", { ...turned, d: `M${RADIUS + 6} 9Q${length / 2} ${BEND + 9} ${end - 6} 10` }),
    element("path.head", { ...turned, d: `M${end + 3} 8l-12 -4l2 11z` }),
    (hasLabel || tone !== "good") && element("text", { x: (from.x + to.x) / 2 - aside * sin, y: (from.y + to.y) / 2 + aside * cos }, text),
  );
}

/** @param {Region[]} regions @param {(region: Region) => {tone: Tone, text: string}} stateOfRegion */
export function map(regions, stateOfRegion) {
  const links = regions.flatMap((region) => region.links ?? []).filter(({ state }) => state !== "Standby");
  const places = layout(regions.map(({ region }) => region), links);
  const drawn = (/** @type {Link} */ link) => {
    const [from, to] = [places.get(link.from), places.get(link.to)];
    return from && to && arrow(link, from, to, links.length <= 12);
  };
  const island = (/** @type {Region} */ region) => {
    const [{ x = 0, y = 0 } = {}, { tone, text }] = [places.get(region.region), stateOfRegion(region)];
    return element(
      `g.island.${tone}`,
      { "data-key": region.region, transform: `translate(${x} ${y})` },
      element("circle", { r: RADIUS }),
      element("text.title", region.region.length > 6 ? { textLength: 56, lengthAdjust: "spacingAndGlyphs" } : {}, region.region),
      element("text", { y: y < HEIGHT / 3 ? -RADIUS - 14 : RADIUS + 16 }, text),
    );
  };
  return element("svg.map", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, role: "img", "aria-label": "Map of regions and replication links. The tables contain the same information." }, links.map(drawn), regions.map(island));
}
