// The conflict ledger. Results have the members of the HTTP API.
import { checkNames, encoded, flag, limitOf, queryOf } from "./arguments.js";
import { type Call, Limits } from "./call.js";
import { BULK, type BulkOptions, PAGING, type Paging, READ, type ReadOptions } from "./options.js";
import type { Regions } from "./regions.js";
import { optional, pages, stream } from "./responses.js";

export interface ConflictVersion {
  dot: string;
  region: string;
  time: string;
  value?: unknown;
  valueBase64?: string;
  mediaType?: string;
  deleted?: boolean;
  wins?: boolean;
  key?: string;
}

export interface Conflict {
  id: string;
  kind: string;
  collection: string;
  key: string;
  versions: ConflictVersion[];
  policy: string;
  outcome: string;
  detected: string;
  field?: string;
  resolved?: string;
  seenHere?: string;
  base?: unknown;
  failure?: string;
  keys?: number;
  replaced?: boolean;
}

export interface Question {
  conflict: Conflict;
  bothChanged: string[];
  /** Identifies these versions for `settle`. Absent if nothing is left to resolve. */
  tag?: string;
  suggestion?: unknown;
}

export interface Place {
  id: string;
  tag: string;
  key?: string;
  field?: string;
}

export interface Settled {
  settled: number;
  /** What a dry run would resolve. */
  places: Place[];
  skipped: { key: string; field?: string; reason: string }[];
}

export interface Advice {
  collections: {
    collection: string;
    conflicts: number;
    keys: { name: string; conflicts: number }[];
    prefixes: { name: string; conflicts: number }[];
    remedies: { name: string; prevents: number; exact: boolean; summary: string; manifest: string; field?: string }[];
  }[];
  next?: string;
}

export interface ConflictsOptions extends ReadOptions, Paging {
  collection?: string;
  kind?: string;
  state?: "open" | "resolved";
  since?: string | Date;
  /** Default: true. */
  values?: boolean;
  /** Yields the open conflicts and then new ones, and starts again after a lost connection. */
  follow?: boolean;
}

export interface SettleOptions extends BulkOptions {
  /** `latest`, `merge`, or the region or dot of a version. */
  take?: string;
  value?: unknown;
  delete?: boolean;
  kind?: string;
  field?: string;
  /** Resolve only these conflicts, unless they have changed. */
  places?: readonly Place[];
  since?: string;
  page?: number;
  dryRun?: boolean;
}

export async function* conflicts(regions: Regions, options: ConflictsOptions): AsyncGenerator<Conflict> {
  checkNames(options, READ, PAGING, "collection", "kind", "state", "since", "values", "follow");
  const { page, limit, values, ...filter } = options;
  const query = queryOf({ ...filter, limit: page });
  if (!flag("values", values ?? true)) query.values = "false";
  const call = { method: "GET", path: "/v1/conflicts", options, query };
  let remaining = limitOf(limit);
  if (remaining === 0) return;
  if (query.follow) return yield* stream<Conflict>(regions, call, remaining);
  const cancellation = new Limits({ signal: options.signal });
  for await (const body of pages<{ conflicts: Conflict[] }>(regions, call, "since")) {
    for (const row of body.conflicts) {
      cancellation.check();
      yield row;
      if (--remaining === 0) return;
    }
  }
}

export async function lookUp<T>(regions: Regions, path: string, options: ReadOptions): Promise<T | undefined> {
  checkNames(options, READ);
  const answer = await optional(regions, { method: "GET", path, options });
  return answer && JSON.parse(answer.text);
}

export async function settle(regions: Regions, collection: string, options: SettleOptions): Promise<Settled> {
  checkNames(options, BULK, "take", "value", "delete", "kind", "field", "places", "since", "page", "dryRun");
  const { take, value, kind, field, places, since, page } = options;
  if ("places" in options && !Array.isArray(places)) throw new TypeError("places must be an array: omit it to resolve all conflicts of the collection");
  const [limits, dryRun] = [new Limits(options), flag("dryRun", options.dryRun)];
  const request = { collection, take, value, delete: flag("delete", options.delete), kind, field, places, since, limit: page, dryRun };
  const total: Settled = { settled: 0, places: [], skipped: [] };
  do {
    const call: Call = { method: "POST", path: "/v1/conflicts/settle", options, body: encoded(request), writes: !dryRun, repeat: "never" };
    const body: Settled & { next?: string } = JSON.parse((await regions.send(call, limits)).text);
    total.settled += body.settled;
    total.places.push(...body.places);
    total.skipped.push(...body.skipped);
    request.since = body.next;
  } while (request.since);
  return total;
}
