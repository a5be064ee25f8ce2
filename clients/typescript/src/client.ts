// The public methods.
import { bytesOf, checkNames, content, encoded, keyPath, keysPath, limitOf, queryOf, segment } from "./arguments.js";
import type { Advice, Conflict, ConflictsOptions, Question, SettleOptions, Settled } from "./ledger.js";
import { conflicts, lookUp, settle } from "./ledger.js";
import type { BatchOperation, BulkOptions, CallOptions, FindOptions, GetOptions, ListOptions, Paging, ReadOptions, Scalar, TextOptions, UpdateOptions } from "./options.js";
import { BULK, CHANGES, FIND, GET, LIST, PAGING, READ, TEXT, WRITE } from "./options.js";
import { type KeyPairs, PAGE_SIZE, fetchPage, listed, read, readKey } from "./reads.js";
import { type Credentials, type Options, Regions } from "./regions.js";
import { optional, stream, total } from "./responses.js";
import { type Change, type ChangesOptions, type Item, type Page, type Receipt, type Shown, type WriteOptions, changeOf } from "./shapes.js";
import { type Chooser, type Updater, batchCall, idempotent, resolve, resolveThrough, update, write } from "./writes.js";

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
  async put(collection: string, key: string, value: unknown, options: WriteOptions & CallOptions & { mediaType?: string } = {}): Promise<Receipt> {
    checkNames(options, WRITE, "mediaType");
    const { mediaType, ...rest } = options;
    return write(this.#regions, { method: "PUT", path: keyPath(collection, key), options: rest, ...content(value, bytesOf(value) && mediaType) });
  }

  /** Changes these fields of a Document; `null` removes one. */
  async patch(collection: string, key: string, fields: object, options: WriteOptions & CallOptions = {}): Promise<Receipt> {
    return write(this.#regions, { method: "PATCH", path: keyPath(collection, key), options, body: encoded(fields) });
  }

  /** Changes a Counter, Set or Map, as in `{ increment: 1 }`. */
  async operate(collection: string, key: string, operations: object, options: WriteOptions & CallOptions = {}): Promise<Receipt> {
    return write(this.#regions, { method: "POST", path: `${keyPath(collection, key)}/ops`, options, body: encoded(operations) });
  }

  /** Writes under a generated key, and returns that key. */
  async create(collection: string, value: unknown, options: WriteOptions & CallOptions & { mediaType?: string } = {}): Promise<string> {
    checkNames(options, WRITE, "mediaType");
    const { mediaType, ...rest } = options;
    const call = idempotent({ method: "POST", path: keysPath(collection), options: rest, ...content(value, mediaType), repeat: "same region" });
    return JSON.parse((await this.#regions.send(call)).text).key;
  }

  /** Returns whether the key existed. */
  async delete(collection: string, key: string, options: WriteOptions & CallOptions = {}): Promise<boolean> {
    return (await optional(this.#regions, idempotent({ method: "DELETE", path: keyPath(collection, key), options }))) !== undefined;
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

  /** Iterates in order of key, or of the indexed `field`. */
  items<T = unknown>(collection: string, options: ListOptions & Paging = {}): AsyncGenerator<Item<T>> {
    checkNames(options, LIST, PAGING);
    return listed(this.#regions, collection, { ...options, values: true });
  }

  /** Like `items`, without transferring values. */
  async *keys(collection: string, options: ListOptions & Paging = {}): AsyncGenerator<string> {
    checkNames(options, LIST, PAGING);
    for await (const { key } of listed(this.#regions, collection, options)) yield key;
  }

  /** Iterates over Documents whose indexed `field` has this value. `from` and `to` bound the second field of a compound index. */
  find<T = unknown>(collection: string, field: string, equals: Scalar, options: FindOptions & Paging = {}): AsyncGenerator<Item<T>> {
    checkNames(options, FIND, PAGING);
    return listed(this.#regions, collection, { ...options, field, equals, values: true });
  }

  /** Returns one page of `items`. To continue, repeat the call with the page's `next` as `start`. */
  async page<T = unknown>(collection: string, options: ListOptions & Pick<Paging, "limit"> = {}): Promise<Page<T>> {
    checkNames(options, LIST, "limit");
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
}

const { get: originalGet, put: originalPut } = Client.prototype;
