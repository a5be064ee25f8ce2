// The public methods.
import { bytesOf, checkNames, content, encoded, keyPath, keysPath, limitOf, queryOf, segment, text } from "./arguments.js";
import { Limits } from "./call.js";
import type { CollectionTable, ConflictDetail, ConflictSearch, ElementChange, ElementPage, KeyCopy, KeySummary, ResolutionPreview } from "./inspection-types.js";
import { PREVIEW, type PreviewOptions, SEARCH, type SearchOptions, inspect } from "./inspection.js";
import type { Advice, Conflict, ConflictsOptions, Question, SettleOptions, Settled } from "./ledger.js";
import { conflicts, lookUp, settle } from "./ledger.js";
import type { BatchOperation, BulkOptions, CallOptions, FindOptions, GetOptions, KeyWriteOptions, ListOptions } from "./options.js";
import type { Paging, Projection, ReadOptions, Scalar, SubscribeOptions, TextOptions, UpdateOptions } from "./options.js";
import { BULK, CALL, CHANGES, FIND, GET, LIST, PAGING, READ, SUBSCRIBE, TEXT, WRITE } from "./options.js";
import { type KeyPairs, PAGE_SIZE, fetchPage, keyRefs, listed, read, readKey } from "./reads.js";
import { type Credentials, type Options, Regions } from "./regions.js";
import { optional, stream, total } from "./responses.js";
import { type Change, type ChangesOptions, type FeedEvent, type Item, type Page, type Receipt, type Shown, type WriteOptions, changeOf } from "./shapes.js";
import { type Chooser, type Updater, batchCall, conditional, idempotent, resolve, resolveThrough, update, write } from "./writes.js";

/** One store. */
export class Client {
  readonly #regions: Regions;

  /** `regions` are in order of preference; each is an address, or a list of its nodes' addresses. */
  constructor(regions: readonly (string | readonly string[])[], options: Options = {}) {
    // Only `withSession` can pass a Regions, which the package does not export.
    this.#regions = options instanceof Regions ? options : Regions.of(regions, options);
  }

  /** Covers all that this client has read and written. Another client can begin with it. */
  get session(): string | undefined {
    return this.#regions.session;
  }

  /** Returns a client with its own session that shares this client's connections and its record of failed servers. */
  withSession(session?: string | null, credentials: Credentials = {}): Client {
    return new Client([], this.#regions.withSession(session, credentials));
  }

  async get<T = unknown>(collection: string, key: string, options: GetOptions = {}): Promise<Item<T> | undefined> {
    checkNames(options, GET);
    if (Object.keys(queryOf(options)).length > 0) return readKey(this.#regions, collection, key, options);
    return (await read<T>(this.#regions, [[collection, key]], options))[0];
  }

  /** Reads `[collection, key]` pairs from one snapshot, and returns the items in the same order. */
  async getMany<T = unknown>(keys: KeyPairs, options: ReadOptions = {}): Promise<(Item<T> | undefined)[]> {
    checkNames(options, READ);
    return read(this.#regions, keys, options);
  }

  /** Reads a Text: a string for `text` or `xml`, JSON for `map`, `array` or `versions`, and otherwise the Yjs update. */
  async getText<T = unknown>(collection: string, key: string, options: TextOptions = {}): Promise<T | undefined> {
    checkNames(options, TEXT);
    return (await readKey<T>(this.#regions, collection, key, options))?.value;
  }

  /** `value` is JSON or, for a Register, bytes of `mediaType`: an `ArrayBuffer` or a view of one. JSON is always stored as `application/json`. */
  async put(collection: string, key: string, value: unknown, options: KeyWriteOptions & { mediaType?: string } = {}): Promise<Receipt> {
    checkNames(options, WRITE, "if", "mediaType");
    const { mediaType, ...rest } = options;
    return write(this.#regions, { method: "PUT", path: keyPath(collection, key), ...conditional(rest), ...content(value, bytesOf(value) && mediaType) });
  }

  /** Changes these fields of a Document; `null` removes one. */
  async patch(collection: string, key: string, fields: object, options: KeyWriteOptions = {}): Promise<Receipt> {
    return write(this.#regions, { method: "PATCH", path: keyPath(collection, key), ...conditional(options), body: encoded(fields) });
  }

  /** Changes a Counter, Set or Map, as in `{ increment: 1 }`. */
  async operate(collection: string, key: string, operations: object, options: KeyWriteOptions = {}): Promise<Receipt> {
    return write(this.#regions, { method: "POST", path: `${keyPath(collection, key)}/ops`, ...conditional(options), body: encoded(operations) });
  }

  /** Writes under a generated key, and returns that key. */
  async create(collection: string, value: unknown, options: WriteOptions & CallOptions & { mediaType?: string } = {}): Promise<string> {
    checkNames(options, WRITE, "mediaType");
    const { mediaType, ...rest } = options;
    const call = idempotent({ method: "POST", path: keysPath(collection), options: rest, ...content(value, mediaType), repeat: "same region" });
    return JSON.parse((await this.#regions.send(call)).text).key;
  }

  /** Returns whether the key existed. */
  async delete(collection: string, key: string, options: KeyWriteOptions = {}): Promise<boolean> {
    return (await optional(this.#regions, idempotent({ method: "DELETE", path: keyPath(collection, key), ...conditional(options) }))) !== undefined;
  }

  /** Deletes the keys with this prefix, one page at a time, and returns their number. An error can leave some keys deleted. */
  async deletePrefix(collection: string, prefix: string, options: BulkOptions & Pick<Paging, "page"> & Pick<WriteOptions, "idempotencyKey"> = {}): Promise<number> {
    checkNames(options, BULK, "page", "idempotencyKey");
    const query = queryOf({ prefix, limit: options.page });
    // Stores below feature level 10 ignore the key, so only the caller can know that a repeat is safe.
    const repeat = options.idempotencyKey ? undefined : "never";
    return total(this.#regions, { method: "DELETE", path: keysPath(collection), options, query, writes: true, repeat }, "deleted");
  }

  /** Applies all operations or none. */
  async batch(operations: readonly BatchOperation[], options: WriteOptions & CallOptions = {}): Promise<Receipt> {
    return write(this.#regions, batchCall(operations, options));
  }

  /** Writes and returns `change(item)`, starting again if the key changes in between. The key keeps its expiry. */
  async update<T = unknown>(collection: string, key: string, change: Updater<T>, options: UpdateOptions = {}): Promise<T> {
    return update(this.#regions, collection, key, change, options);
  }

  /** Replaces a Register's siblings, if there are any, with `choose(siblings)`, and reads the key again. */
  async resolve<T = unknown>(collection: string, key: string, choose: Chooser<T>, options: UpdateOptions = {}): Promise<Item<T> | undefined> {
    if (this.get !== originalGet || this.put !== originalPut) return resolveThrough(this, collection, key, choose, options);
    return resolve(this.#regions, collection, key, choose, options);
  }

  /** Iterates in order of key, or of the index that is used. */
  items<T = unknown>(collection: string, options: ListOptions & Paging & Projection = {}): AsyncGenerator<Item<T>> {
    checkNames(options, LIST, PAGING, "fields");
    return listed(this.#regions, collection, { ...options, values: true });
  }

  /** Like `items`, without transferring values. */
  async *keys(collection: string, options: ListOptions & Paging = {}): AsyncGenerator<string> {
    checkNames(options, LIST, PAGING);
    for await (const { key } of listed(this.#regions, collection, options)) yield key;
  }

  /** Iterates over Documents whose indexed `field` has this value. `from` and `to` bound the second field of a compound index. */
  find<T = unknown>(collection: string, field: string, equals: Scalar, options: FindOptions & Paging & Projection = {}): AsyncGenerator<Item<T>> {
    checkNames(options, FIND, PAGING, "fields");
    return listed(this.#regions, collection, { ...options, field, equals, values: true });
  }

  /** Returns one page of `items`. To continue, repeat the call with the page's `next` as `start`. */
  async page<T = unknown>(collection: string, options: ListOptions & Pick<Paging, "limit"> & Projection = {}): Promise<Page<T>> {
    checkNames(options, LIST, "limit", "fields");
    return fetchPage(this.#regions, collection, { ...options, limit: options.limit ?? PAGE_SIZE, values: true });
  }

  /** Counts what `items` would return. */
  async count(collection: string, options: ListOptions = {}): Promise<number> {
    checkNames(options, LIST);
    return total(this.#regions, { method: "GET", path: keysPath(collection), options, query: queryOf({ ...options, count: true }) }, "count");
  }

  /** After a lost connection, changes can repeat but are never missed. */
  async *changes<T = unknown>(options: ChangesOptions & ReadOptions & Pick<Paging, "limit"> = {}): AsyncGenerator<Change<T>> {
    checkNames(options, CHANGES);
    const limit = limitOf(options.limit);
    const filters = { since: options.since || null, collection: options.collection || null, prefix: options.prefix || null };
    const query = queryOf({ ...options, ...filters, limit: limit <= PAGE_SIZE ? limit : null });
    for await (const line of stream<Shown & Change>(this.#regions, { method: "GET", path: "/v1/changes", options, query }, limit)) yield changeOf<T>(line);
  }

  /**
   * Iterates over a snapshot and then its changes, without a gap. Without `follow`, the last event is `caughtUp`.
   * A `reset` can come at any time: discard the copy. To resume later, store each `cursor` atomically with its event, and pass it as `since`.
   */
  async *subscribe<T = unknown>(collection: string, options: SubscribeOptions = {}): AsyncGenerator<FeedEvent<T>> {
    checkNames(options, SUBSCRIBE);
    const query = queryOf({ ...options, since: options.since || null, collection: text("collection", collection), snapshot: "true" });
    const lines = stream<Shown & Change & { event: string; time: string }>(this.#regions, { method: "GET", path: "/v1/changes", options, query }, Infinity);
    for await (const line of lines) {
      yield { ...changeOf<T>(line), event: line.event, time: new Date(line.time) };
      if (line.event === "caughtUp" && !query.follow) return;
    }
    // A cancelled snapshot must not look complete.
    new Limits({ signal: options.signal }).check();
  }

  /** Iterates over the conflict ledger. */
  conflicts(options: ConflictsOptions = {}): AsyncGenerator<Conflict> {
    return conflicts(this.#regions, options);
  }

  /** Returns one row of the ledger. */
  async conflict(id: string, options: ReadOptions = {}): Promise<Conflict | undefined> {
    return lookUp(this.#regions, `/v1/conflicts/${segment("id", id)}`, options);
  }

  /** Returns the current versions of a conflicting value, and a suggested merge. */
  async question(id: string, options: ReadOptions = {}): Promise<Question | undefined> {
    return lookUp(this.#regions, `/v1/conflicts/${segment("id", id)}/question`, options);
  }

  /** Resolves all matching conflicts with one of `take`, `value` and `delete`. An error can leave some conflicts resolved. */
  async settle(collection: string, options: SettleOptions): Promise<Settled> {
    return settle(this.#regions, collection, options);
  }

  /** Suggests settings that would have prevented one page of conflicts. To continue, pass `next` as `since`. */
  async advice(options: ReadOptions & Pick<ConflictsOptions, "collection" | "since"> = {}): Promise<Advice> {
    checkNames(options, READ, "collection", "since");
    return JSON.parse((await this.#regions.send({ method: "GET", path: "/v1/advice", options, query: queryOf(options) })).text);
  }

  /** Returns one page of the ledger, newest first. A page can be empty without being the last. */
  async searchConflicts(options: SearchOptions & { collection?: string; values?: boolean } = {}): Promise<ConflictSearch> {
    checkNames(options, SEARCH, "collection", "values");
    return inspect(this.#regions, "conflicts", options);
  }

  /** Returns a conflict with its resolution and the caller's possible actions, or throws `NotFound`. */
  async inspectConflict(id: string, options: CallOptions = {}): Promise<ConflictDetail> {
    checkNames(options, CALL);
    return inspect(this.#regions, `conflicts/${segment("id", id)}`, options);
  }

  /** Shows what `take` or `delete` would do to one page of conflicts. To apply the preview, pass its places to `settle`. */
  async previewResolutions(collection: string, options: PreviewOptions): Promise<ResolutionPreview> {
    checkNames(options, PREVIEW);
    return inspect(this.#regions, "resolutions", { ...options, collection });
  }

  /** Lists collections with their settings and sizes. While a row has `counting`, repeat the call to continue the count. */
  async inspectCollections(options: ReadOptions & { collection?: string } = {}): Promise<CollectionTable> {
    checkNames(options, READ, "collection");
    return inspect(this.#regions, "collections", options);
  }

  /** Describes `[collection, key]` pairs of Redis keys or CouchDB documents, in the same order. */
  async inspectKeys(keys: KeyPairs, options: ReadOptions = {}): Promise<KeySummary[]> {
    checkNames(options, READ);
    return JSON.parse((await this.#regions.send({ method: "POST", path: "/v1/inspect/keys", options, body: keyRefs(keys) })).text).items;
  }

  /** Reads a key in every region. */
  async inspectCopies(collection: string, key: string, options: CallOptions = {}): Promise<KeyCopy[]> {
    checkNames(options, CALL);
    return (await inspect<{ regions: KeyCopy[] }>(this.#regions, "copies", { ...options, collection, key })).regions;
  }

  /** Returns one page of a Redis key. To continue, pass `next` as `start`. */
  async listElements(collection: string, key: string, options: ReadOptions & { start?: string; limit?: number } = {}): Promise<ElementPage> {
    checkNames(options, READ, "start", "limit");
    return inspect(this.#regions, "elements", { ...options, collection, key });
  }

  /** Sets or removes one element, if the Redis key still has the tag. A lost response throws `OutcomeUnknown`. */
  async changeElement(change: ElementChange, options: BulkOptions = {}): Promise<Receipt> {
    checkNames(options, BULK);
    const answer = await this.#regions.send({ method: "POST", path: "/v1/inspect/elements", options, body: encoded(change), writes: true, repeat: "never" });
    return JSON.parse(answer.text);
  }
}

const { get: originalGet, put: originalPut } = Client.prototype;
