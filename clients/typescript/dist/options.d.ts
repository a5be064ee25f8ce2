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
export declare const CALL: string[];
export interface ReadOptions extends CallOptions {
    consistency?: "leader" | "session" | "any" | "home";
}
export declare const READ: string[];
export interface GetOptions extends ReadOptions {
    /** Also read a soft-deleted Document. */
    deleted?: boolean;
    /** Return all concurrent versions, regardless of the conflict policy. */
    siblings?: boolean;
}
export declare const GET: string[];
export interface TextOptions extends ReadOptions {
    text?: string;
    map?: string;
    array?: string;
    xml?: string;
    at?: string | Date;
    versions?: boolean;
}
export declare const TEXT: string[];
export interface FindOptions extends ReadOptions {
    /** `from` and `to` are inclusive bounds on an indexed field. */
    from?: Scalar;
    to?: Scalar;
    /** The first key, or the `next` of a page. */
    start?: string;
    reverse?: boolean;
    filter?: Selector;
}
export declare const FIND: string[];
export interface ListOptions extends FindOptions {
    prefix?: string;
    /** The key to stop before. */
    end?: string;
    deleted?: boolean;
    /** The secondary index to query, such as `/email`. */
    field?: string;
    equals?: Scalar;
}
export declare const LIST: string[];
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
export declare const PAGING: string[];
export interface BulkOptions extends CallOptions, Pick<WriteOptions, "writeConcern"> {
}
export declare const BULK: string[];
export interface UpdateOptions extends BulkOptions, ReadOptions, Pick<WriteOptions, "expiresAfter"> {
}
export declare const UPDATE: string[];
export interface KeyWriteOptions extends WriteOptions, CallOptions {
    /** Write only if the Document exists and matches. */
    if?: Selector;
}
export declare const WRITE: string[];
export declare const CHANGES: string[];
export interface SubscribeOptions extends ReadOptions, Pick<ChangesOptions, "since" | "prefix" | "writes" | "follow"> {
}
export declare const SUBSCRIBE: string[];
type KeyChange = {
    put: unknown;
    mediaType?: string;
} | {
    putBase64: string;
    mediaType?: string;
} | {
    patch: object;
} | {
    ops: object;
} | {
    delete: true;
} | {
    check: true;
} | {
    touch: true;
};
/** Any operation of a batch. One `create` in a batch can omit the key. */
export type BatchOperation = {
    collection: string;
    expiresAt?: string | Date;
    if?: Selector;
} & Omit<WriteOptions, "writeConcern" | "idempotencyKey"> & (({
    key: string;
} & KeyChange) | {
    key?: string;
    create: unknown;
});
export {};
