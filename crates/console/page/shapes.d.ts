// What the page reads of HTTP v1. A `Json` keeps its numbers as they were written: see json.js.
interface JSON {
  rawJSON(text: string): object;
  isRawJSON(value: unknown): boolean;
}
type Json = unknown;
type Child = Node | string | number | false | null | undefined | Child[];
type Tone = "good" | "warn" | "bad" | "unknown";
/** A page shows itself in `main`, and may answer with what is to happen when the store's state is heard. */
type Page = (main: HTMLElement, query: URLSearchParams) => void | (() => void);

interface Value { value?: Json; valueBase64?: string; mediaType?: string }
interface Version extends Value { dot: string; region: string; time: string; deleted?: boolean; wins?: boolean; key?: string; field?: string }
interface Item extends Value { found?: boolean; key: string; etag?: string; expiresAt?: string; siblings?: Version[] }
interface Conflict {
  id: string; kind: string; collection: string; key: string; field?: string; versions: Version[]; policy: string; outcome: string;
  detected: string; resolved?: string; base?: Json; failure?: string; keys?: number;
}
interface Question { conflict: Conflict; tag?: string; suggestion?: Json; bothChanged: string[] }
interface Reply { take?: string; value?: Json; delete?: boolean }
interface Place { id: string; tag: string; key?: string; field?: string }
interface Skipped { key: string; field?: string; reason: string }
interface Settled { settled: number; places: Place[]; skipped: Skipped[]; next?: string }
interface Hot { name: string; conflicts: number }
interface Remedy { name: string; field?: string; prevents: number; exact: boolean; summary: string; manifest: string }
interface CollectionAdvice { collection: string; conflicts: number; keys: Hot[]; prefixes: Hot[]; remedies: Remedy[] }

interface Collection {
  name: string; type: string; conflicts?: { policy?: string };
  rules?: { definition: { conflicts?: { policy?: string }; fields?: { path: string; references?: string }[]; expiresAfter?: string; writes?: { at?: string } }; homes?: string[] };
}
interface Status {
  compared?: { repaired: number };
  /** Only a leader measures the lag. */
  leads?: boolean;
  store: string; region: string; state: string; role: string; version?: string; collections: Collection[];
  peers: { region: string; heardSecondsAgo?: number }[];
  convergence: { lagSeconds?: number; openConflicts: number };
  writesStopped?: { reason: string }; disk?: { usedBytes: number; sizeBytes: number }; backup?: { ageSeconds?: number; until?: string; problem?: string };
}
interface Link { from: string; to: string; state: string; lagSeconds?: number; silentSeconds?: number }
interface Region { region: string; status?: Status; links?: Link[]; nodes?: RegionNode[]; error?: string }
interface Finding { name: string; subject: string; summary: string; seconds?: number; evidence?: string[]; explains?: { name: string; summary: string }[]; remedies?: string[] }
interface Overview { findings: Finding[]; regions: Region[] }

interface Unavailable { reason: string; detail: string }
interface CollectionSummary {
  name: string; type: string; writes: string; homes: string[]; indexes: string[]; counting: boolean; policy?: string;
  keys?: number; bytes?: number; countedSecondsAgo?: number; openConflicts?: number; failure?: Unavailable;
}
interface CollectionTable { collections: CollectionSummary[]; restricted: boolean }
interface RedisKey { type: string; length: number; tag: string; expiresAt?: string }
interface RedisElement { name?: string; value?: string; truncated: boolean }
interface ElementPage { redis: RedisKey; elements: RedisElement[]; next?: string }
interface KeySummary { key: string; conflict?: string; redis?: RedisKey }
interface KeyCopy { region: string; item?: Item; summary?: KeySummary; failure?: Unavailable }
/** Applies a batch operation to a key. Asks first if there are conflicts at `paths`, the JSON Pointers that it overwrites. `nulls` are merged in by the same write. */
type Write = (change: object, paths?: string[], nulls?: Json) => Promise<void>;

interface RegionNode { name: string; role: string; commandsBehind?: number; silentSeconds?: number }
interface NodeSummary { name: string; version: string; uptimeSeconds?: number; disk?: Status["disk"]; memory?: { budgetBytes: number; residentBytes?: number; limitBytes?: number } }
interface Archive {
  archive: string; encrypted: boolean; from?: string; until?: string; backups: { name: string; time: string }[];
  partial?: Record<string, string[]>; gaps?: { region: string; from: string; until: string }[];
}

interface Identity { serviceAccount?: string; certificate?: string; issuer?: string; claims?: Record<string, string> }
interface Permission { collections: string[]; keys?: string; verbs: string[] }
interface Me { name?: string; by: string; users: string[]; permissions: Permission[]; administration?: string; closed: boolean }
interface Token { id: string; note?: string; expiresAt?: string; session?: boolean }
interface User {
  name: string; permissions?: Permission[]; roles?: string[]; administration?: string; identities?: Identity[]; limits?: object; versions?: unknown[];
  managedBy?: string; hasPassword: boolean; warnings?: string[]; tokens: Token[];
}
interface Access {
  closed: boolean; withoutCredentials: { collection: string; verb: string; count: number }[];
  refusals: { time: string; who?: string; request: string; collection?: string; status: number; count: number }[];
}
