// Simulated partitions of a dev store. Links do not show which region was partitioned, so every region keeps a list.
import { ask } from "./api.js";
import { element } from "./element.js";
import { button } from "./parts.js";
import { hear, session } from "./session.js";

const RESPONSE_MS = 3000;

/** @param {() => void} onChange */
export function partitionControls(onChange) {
  const regions = (session.host.isDev && session.host.regions) || [];
  const everywhere = (/** @type {string} */ method, below = "") => Promise.allSettled(regions.map((region) => ask(method, `admin/partitions${below}`, { region, withinMs: RESPONSE_MS })));
  /** @type {string[] | undefined} */
  let partitioned;
  let [requested, shown] = [0, 0];

  const refresh = async () => {
    const sequence = ++requested;
    const lists = (await everywhere("GET")).flatMap((result) => (result.status === "fulfilled" ? [result.value.regions] : []));
    if (sequence < shown || lists.length === 0) return;
    [partitioned, shown] = [lists.flat(), sequence];
    onChange();
  };
  const change = async (/** @type {string} */ method, /** @type {string} */ region) => {
    const results = await everywhere(method, `/${region}`);
    await refresh();
    await hear();
    onChange();
    const failed = results.flatMap((result, index) => (result.status === "rejected" ? [`Not confirmed by ${regions[index]}: ${result.reason.message}`] : []));
    if (failed.length > 0) throw new Error(failed.join(" "));
  };
  const control = (/** @type {string} */ region) => (partitioned?.includes(region) ? button(`Heal ${region}`, () => change("DELETE", region), "primary") : button(`Partition ${region}`, () => change("PUT", region)));
  return { refresh, render: () => partitioned && element("div.row", { role: "group", "aria-label": "Simulate a network partition" }, regions.map(control)) };
}
