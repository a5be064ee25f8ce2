// The options of each method: their types, and the names that are accepted at run time.
import type { ChangesOptions, WriteOptions } from "./shapes.js";

export type Scalar = string | number | boolean | null;
/** Describes Documents, as in `{ price: { $lt: 50 } }`. */
export type Selector = object;

export interface CallOptions {
  /** For the whole call, including retries. For an iterator: for each page or connection. */
  timeoutMs?: number;
  signal?: AbortSignal;
  traceparent?: string;
}
export const CALL = ["timeoutMs", "signal", "traceparent"];

export interface ReadOptions extends CallOptions {
  consistency?: "leader" | "session" | "any" | "home";
}
export const READ = [...CALL, "consistency"];

export interface GetOptions extends ReadOptions {
  /** Also read a soft-deleted Document. */
  deleted?: boolean;
  /** Return all concurrent versions, regardless of the conflict policy. */
  siblings?: boolean;
}
export const GET = [...READ, "deleted", "siblings"];

export interface TextOptions extends ReadOptions {
  text?: string;
  map?: string;
  array?: string;
  xml?: string;
  at?: string | Date;
  versions?: boolean;
}
export const TEXT = [...READ, "text", "map", "array", "xml", "at", "versions"];

export interface FindOptions extends ReadOptions {
  /** `from` and `to` are inclusive bounds on an indexed field. */
  from?: Scalar;
  to?: Scalar;
  /** The first key, or the `next` of a page. */
  start?: string;
  reverse?: boolean;
  filter?: Selector;
}
export const FIND = [...READ, "from", "to", "start", "reverse", "filter"];

export interface ListOptions extends FindOptions {
  prefix?: string;
  /** The key to stop before. */
  end?: string;
  deleted?: boolean;
  /** The secondary index to query, such as `/email`. */
  field?: string;
  equals?: Scalar;
}
export const LIST = [...FIND, "prefix", "end", "deleted", "field", "equals"];

export interface Projection {
  /** Return only these fields of each Document, such as `place.row`. */
  fields?: readonly string[];
}

export interface Paging {
  /** Results per request. */
  page?: number;
  /** Results in total. */
  limit?: number;
}
export const PAGING = ["page", "limit"];

export interface BulkOptions extends CallOptions, Pick<WriteOptions, "writeConcern"> {}
export const BULK = [...CALL, "writeConcern"];

export interface UpdateOptions extends BulkOptions, ReadOptions, Pick<WriteOptions, "expiresAfter"> {}
export const UPDATE = [...BULK, "consistency", "expiresAfter"];

export interface KeyWriteOptions extends WriteOptions, CallOptions {
  /** Write only if the Document exists and matches. */
  if?: Selector;
}
export const WRITE = [...BULK, "ifMatch", "ifNoneMatch", "context", "expiresAfter", "idempotencyKey"];

export const CHANGES = [...READ, "since", "collection", "prefix", "values", "writes", "follow", "limit"];

export interface SubscribeOptions extends ReadOptions, Pick<ChangesOptions, "since" | "prefix" | "writes" | "follow"> {}
export const SUBSCRIBE = [...READ, "since", "prefix", "writes", "follow"];

type KeyChange =
  | { put: unknown; mediaType?: string }
  | { putBase64: string; mediaType?: string }
  | { patch: object }
  | { ops: object }
  | { delete: true }
  | { check: true }
  | { touch: true };

/** Any operation of a batch. One `create` in a batch can omit the key. */
export type BatchOperation = { collection: string; expiresAt?: string | Date; if?: Selector } & Omit<WriteOptions, "writeConcern" | "idempotencyKey"> &
  (({ key: string } & KeyChange) | { key?: string; create: unknown });
