// Requests of the inspection API.
import { queryOf } from "./arguments.js";
import { READ, type ReadOptions } from "./options.js";
import type { Regions } from "./regions.js";

export interface SearchOptions extends ReadOptions {
  kind?: string;
  state?: "open" | "resolved";
  key?: string;
  /** Part of a key or field, or a whole ID. */
  search?: string;
  detectedFrom?: string | Date;
  /** Exclusive. */
  detectedTo?: string | Date;
  order?: "newest" | "oldest";
  /** The `next` of the previous page. */
  since?: string;
  limit?: number;
}
export const SEARCH = [...READ, "kind", "state", "key", "search", "detectedFrom", "detectedTo", "order", "since", "limit"];

export interface PreviewOptions extends SearchOptions {
  take?: string;
  delete?: boolean;
  field?: string;
  /** Exactly these conflicts, instead of a search. */
  ids?: readonly string[];
}
export const PREVIEW = [...SEARCH, "take", "delete", "field", "ids"];

export async function inspect<T>(regions: Regions, route: string, options: SearchOptions & { collection?: string }): Promise<T> {
  const { detectedFrom, detectedTo, ...query } = queryOf(options);
  if (detectedFrom !== undefined) query.from = detectedFrom;
  if (detectedTo !== undefined) query.to = detectedTo;
  return JSON.parse((await regions.send({ method: "GET", path: `/v1/inspect/${route}`, options, query })).text);
}
