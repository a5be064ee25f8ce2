import type { CollectionTable, ConflictDetail, ConflictSearch, ElementChange, ElementPage, KeyCopy, KeySummary, ResolutionPreview } from "./inspection-types.js";
import { type PreviewOptions, type SearchOptions } from "./inspection.js";
import type { Advice, Conflict, ConflictsOptions, Question, SettleOptions, Settled } from "./ledger.js";
import type { BatchOperation, BulkOptions, CallOptions, FindOptions, GetOptions, KeyWriteOptions, ListOptions } from "./options.js";
import type { Paging, Projection, ReadOptions, Scalar, SubscribeOptions, TextOptions, UpdateOptions } from "./options.js";
import { type KeyPairs } from "./reads.js";
import { type Credentials, type Options } from "./regions.js";
import { type Change, type ChangesOptions, type FeedEvent, type Item, type Page, type Receipt, type WriteOptions } from "./shapes.js";
import { type Chooser, type Updater } from "./writes.js";
/** One store. */
export declare class Client {
    #private;
    /** `regions` are in order of preference; each is an address, or a list of its nodes' addresses. */
    constructor(regions: readonly (string | readonly string[])[], options?: Options);
    /** Covers all that this client has read and written. Another client can begin with it. */
    get session(): string | undefined;
    /** Returns a client with its own session that shares this client's connections and its record of failed servers. */
    withSession(session?: string | null, credentials?: Credentials): Client;
    get<T = unknown>(collection: string, key: string, options?: GetOptions): Promise<Item<T> | undefined>;
    /** Reads `[collection, key]` pairs from one snapshot, and returns the items in the same order. */
    getMany<T = unknown>(keys: KeyPairs, options?: ReadOptions): Promise<(Item<T> | undefined)[]>;
    /** Reads a Text: a string for `text` or `xml`, JSON for `map`, `array` or `versions`, and otherwise the Yjs update. */
    getText<T = unknown>(collection: string, key: string, options?: TextOptions): Promise<T | undefined>;
    /** `value` is JSON or, for a Register, bytes of `mediaType`: an `ArrayBuffer` or a view of one. JSON is always stored as `application/json`. */
    put(collection: string, key: string, value: unknown, options?: KeyWriteOptions & {
        mediaType?: string;
    }): Promise<Receipt>;
    /** Changes these fields of a Document; `null` removes one. */
    patch(collection: string, key: string, fields: object, options?: KeyWriteOptions): Promise<Receipt>;
    /** Changes a Counter, Set or Map, as in `{ increment: 1 }`. */
    operate(collection: string, key: string, operations: object, options?: KeyWriteOptions): Promise<Receipt>;
    /** Writes under a generated key, and returns that key. */
    create(collection: string, value: unknown, options?: WriteOptions & CallOptions & {
        mediaType?: string;
    }): Promise<string>;
    /** Returns whether the key existed. */
    delete(collection: string, key: string, options?: KeyWriteOptions): Promise<boolean>;
    /** Deletes the keys with this prefix, one page at a time, and returns their number. An error can leave some keys deleted. */
    deletePrefix(collection: string, prefix: string, options?: BulkOptions & Pick<Paging, "page"> & Pick<WriteOptions, "idempotencyKey">): Promise<number>;
    /** Applies all operations or none. */
    batch(operations: readonly BatchOperation[], options?: WriteOptions & CallOptions): Promise<Receipt>;
    /** Writes and returns `change(item)`, starting again if the key changes in between. The key keeps its expiry. */
    update<T = unknown>(collection: string, key: string, change: Updater<T>, options?: UpdateOptions): Promise<T>;
    /** Replaces a Register's siblings, if there are any, with `choose(siblings)`, and reads the key again. */
    resolve<T = unknown>(collection: string, key: string, choose: Chooser<T>, options?: UpdateOptions): Promise<Item<T> | undefined>;
    /** Iterates in order of key, or of the index that is used. */
    items<T = unknown>(collection: string, options?: ListOptions & Paging & Projection): AsyncGenerator<Item<T>>;
    /** Like `items`, without transferring values. */
    keys(collection: string, options?: ListOptions & Paging): AsyncGenerator<string>;
    /** Iterates over Documents whose indexed `field` has this value. `from` and `to` bound the second field of a compound index. */
    find<T = unknown>(collection: string, field: string, equals: Scalar, options?: FindOptions & Paging & Projection): AsyncGenerator<Item<T>>;
    /** Returns one page of `items`. To continue, repeat the call with the page's `next` as `start`. */
    page<T = unknown>(collection: string, options?: ListOptions & Pick<Paging, "limit"> & Projection): Promise<Page<T>>;
    /** Counts what `items` would return. */
    count(collection: string, options?: ListOptions): Promise<number>;
    /** After a lost connection, changes can repeat but are never missed. */
    changes<T = unknown>(options?: ChangesOptions & ReadOptions & Pick<Paging, "limit">): AsyncGenerator<Change<T>>;
    /**
     * Iterates over a snapshot and then its changes, without a gap. Without `follow`, the last event is `caughtUp`.
     * A `reset` can come at any time: discard the copy. To resume later, store each `cursor` atomically with its event, and pass it as `since`.
     */
    subscribe<T = unknown>(collection: string, options?: SubscribeOptions): AsyncGenerator<FeedEvent<T>>;
    /** Iterates over the conflict ledger. */
    conflicts(options?: ConflictsOptions): AsyncGenerator<Conflict>;
    /** Returns one row of the ledger. */
    conflict(id: string, options?: ReadOptions): Promise<Conflict | undefined>;
    /** Returns the current versions of a conflicting value, and a suggested merge. */
    question(id: string, options?: ReadOptions): Promise<Question | undefined>;
    /** Resolves all matching conflicts with one of `take`, `value` and `delete`. An error can leave some conflicts resolved. */
    settle(collection: string, options: SettleOptions): Promise<Settled>;
    /** Suggests settings that would have prevented one page of conflicts. To continue, pass `next` as `since`. */
    advice(options?: ReadOptions & Pick<ConflictsOptions, "collection" | "since">): Promise<Advice>;
    /** Returns one page of the ledger, newest first. A page can be empty without being the last. */
    searchConflicts(options?: SearchOptions & {
        collection?: string;
        values?: boolean;
    }): Promise<ConflictSearch>;
    /** Returns a conflict with its resolution and the caller's possible actions, or throws `NotFound`. */
    inspectConflict(id: string, options?: CallOptions): Promise<ConflictDetail>;
    /** Shows what `take` or `delete` would do to one page of conflicts. To apply the preview, pass its places to `settle`. */
    previewResolutions(collection: string, options: PreviewOptions): Promise<ResolutionPreview>;
    /** Lists collections with their settings and sizes. While a row has `counting`, repeat the call to continue the count. */
    inspectCollections(options?: ReadOptions & {
        collection?: string;
    }): Promise<CollectionTable>;
    /** Describes `[collection, key]` pairs of Redis keys or CouchDB documents, in the same order. */
    inspectKeys(keys: KeyPairs, options?: ReadOptions): Promise<KeySummary[]>;
    /** Reads a key in every region. */
    inspectCopies(collection: string, key: string, options?: CallOptions): Promise<KeyCopy[]>;
    /** Returns one page of a Redis key. To continue, pass `next` as `start`. */
    listElements(collection: string, key: string, options?: ReadOptions & {
        start?: string;
        limit?: number;
    }): Promise<ElementPage>;
    /** Sets or removes one element, if the Redis key still has the tag. A lost response throws `OutcomeUnknown`. */
    changeElement(change: ElementChange, options?: BulkOptions): Promise<Receipt>;
}
