export interface WriteOptions {
    /** An item's `etag`, or `*` for any value. */
    ifMatch?: string;
    ifNoneMatch?: "*";
    /** An item's `context`: only the versions that were read are replaced. */
    context?: string;
    /** Such as `30m`, or `never`. */
    expiresAfter?: string;
    writeConcern?: "region" | "majority" | "all" | `regions=${number}`;
    /** Default: a new one for each call. */
    idempotencyKey?: string;
}
/** One change of a batch. */
export type Operation = {
    collection: string;
    key: string;
} & Omit<WriteOptions, "writeConcern" | "idempotencyKey"> & ({
    put: unknown;
} | {
    patch: object;
} | {
    ops: object;
} | {
    delete: true;
});
export interface ChangesOptions {
    /** A cursor, a session or `now`. */
    since?: string;
    collection?: string;
    prefix?: string;
    values?: boolean;
    /** Include what each change wrote. */
    writes?: boolean;
    follow?: boolean;
    /** Ends the iteration. */
    signal?: AbortSignal;
}
export interface Receipt {
    /** Covers the write. */
    session: string;
    /** After an increment at a Counter's home: its new value. */
    value?: number;
    /** The key that a batch's `create` generated. */
    key?: string;
    /** The key's new ETag, if the server reports one. */
    etag?: string;
    /** With a write concern beyond `region`: the regions known to have the write. */
    seenBy?: string[];
}
/** Items from one snapshot. A page can be empty without being the last. */
export interface Page<T = unknown> {
    items: Item<T>[];
    /** The `start` of the next page. Absent on the last page. */
    next?: string;
    /** With a filter: the number of keys that this page examined. */
    scanned?: number;
    /** With a filter: the index that was used, if any. */
    index?: string;
}
/** One of several concurrent versions. */
export interface Sibling<T = unknown> {
    value: T | undefined;
    region: string;
    deleted: boolean;
    /** Of a Document or Map: the field that has several versions. */
    field?: string;
}
export interface Change<T = unknown> {
    collection: string;
    key: string;
    deleted: boolean;
    region: string;
    /** Where to go on after this change, in any region. */
    cursor: string;
    /** With `values`: what the key holds by now. */
    item?: Item<T>;
    /** With `writes`: what the change wrote, unless it only reports the key's state. */
    writes?: Write[];
}
/** One step of what a change wrote. A write can lose a conflict, so use the change's `item` to maintain a copy. */
export interface Write {
    /** Such as `set`, `remove` or `increment`. */
    op: string;
    /** A JSON Pointer, which is empty for the whole value. */
    path: string;
    /** JSON, or a `Uint8Array` of `mediaType`. */
    value?: unknown;
    mediaType?: string;
}
/** An event of `subscribe`. Only a `change` has a key. */
export interface FeedEvent<T = unknown> extends Change<T> {
    /** For `progress` and unknown events, only store the cursor. */
    event: "reset" | "change" | "snapshotEnd" | "caughtUp" | "progress" | (string & {});
    time: Date;
}
interface ShownValue {
    value?: unknown;
    valueBase64?: string;
}
/** A key as HTTP has it. */
export interface Shown extends ShownValue {
    key: string;
    found?: boolean;
    etag?: string;
    mediaType?: string;
    expiresAt?: string;
    siblings?: (ShownValue & {
        region: string;
        deleted?: boolean;
        field?: string;
    })[];
}
/** A key that holds something. */
export declare class Item<T = unknown> {
    #private;
    readonly key: string;
    /** Empty unless the collection keeps concurrent versions, and there are some. */
    readonly siblings: Sibling<T>[];
    /** Absent in the change feed, and in listings from nodes before 0.4.0. */
    readonly etag?: string;
    readonly context?: string;
    /** Of a value that is bytes. */
    readonly mediaType?: string;
    readonly expiresAt?: Date;
    /** Set if a listed Document is soft-deleted. */
    readonly deleted?: true;
    constructor(shown: Shown, context: string | null, deleted?: boolean);
    /** JSON, or a `Uint8Array`. Throws `Siblings` when there are several to choose from. */
    get value(): T;
}
export declare function changeOf<T>(line: Shown & Change): Change<T>;
export declare function fromBase64(text: string): Uint8Array;
export {};
