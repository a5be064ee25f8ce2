// The public methods.
import { bytesOf, checkNames, content, encoded, keyPath, keysPath, limitOf, queryOf, segment, text } from "./arguments.js";
import { Limits } from "./call.js";
import { PREVIEW, SEARCH, inspect } from "./inspection.js";
import { conflicts, lookUp, settle } from "./ledger.js";
import { BULK, CALL, CHANGES, FIND, GET, LIST, PAGING, READ, SUBSCRIBE, TEXT, WRITE } from "./options.js";
import { PAGE_SIZE, fetchPage, keyRefs, listed, read, readKey } from "./reads.js";
import { Regions } from "./regions.js";
import { optional, stream, total } from "./responses.js";
import { changeOf } from "./shapes.js";
import { batchCall, conditional, idempotent, resolve, resolveThrough, update, write } from "./writes.js";
/** One store. */
export class Client {
    #regions;
    /** `regions` are in order of preference; each is an address, or a list of its nodes' addresses. */
    constructor(regions, options = {}) {
        // Only `withSession` can pass a Regions, which the package does not export.
        this.#regions = options instanceof Regions ? options : Regions.of(regions, options);
    }
    /** Covers all that this client has read and written. Another client can begin with it. */
    get session() {
        return this.#regions.session;
    }
    /** Returns a client with its own session that shares this client's connections and its record of failed servers. */
    withSession(session, credentials = {}) {
        return new Client([], this.#regions.withSession(session, credentials));
    }
    async get(collection, key, options = {}) {
        checkNames(options, GET);
        if (Object.keys(queryOf(options)).length > 0)
            return readKey(this.#regions, collection, key, options);
        return (await read(this.#regions, [[collection, key]], options))[0];
    }
    /** Reads `[collection, key]` pairs from one snapshot, and returns the items in the same order. */
    async getMany(keys, options = {}) {
        checkNames(options, READ);
        return read(this.#regions, keys, options);
    }
    /** Reads a Text: a string for `text` or `xml`, JSON for `map`, `array` or `versions`, and otherwise the Yjs update. */
    async getText(collection, key, options = {}) {
        checkNames(options, TEXT);
        return (await readKey(this.#regions, collection, key, options))?.value;
    }
    /** `value` is JSON or, for a Register, bytes of `mediaType`: an `ArrayBuffer` or a view of one. JSON is always stored as `application/json`. */
    async put(collection, key, value, options = {}) {
        checkNames(options, WRITE, "if", "mediaType");
        const { mediaType, ...rest } = options;
        return write(this.#regions, { method: "PUT", path: keyPath(collection, key), ...conditional(rest), ...content(value, bytesOf(value) && mediaType) });
    }
    /** Changes these fields of a Document; `null` removes one. */
    async patch(collection, key, fields, options = {}) {
        return write(this.#regions, { method: "PATCH", path: keyPath(collection, key), ...conditional(options), body: encoded(fields) });
    }
    /** Changes a Counter, Set or Map, as in `{ increment: 1 }`. */
    async operate(collection, key, operations, options = {}) {
        return write(this.#regions, { method: "POST", path: `${keyPath(collection, key)}/ops`, ...conditional(options), body: encoded(operations) });
    }
    /** Writes under a generated key, and returns that key. */
    async create(collection, value, options = {}) {
        checkNames(options, WRITE, "mediaType");
        const { mediaType, ...rest } = options;
        const call = idempotent({ method: "POST", path: keysPath(collection), options: rest, ...content(value, mediaType), repeat: "same region" });
        return JSON.parse((await this.#regions.send(call)).text).key;
    }
    /** Returns whether the key existed. */
    async delete(collection, key, options = {}) {
        return (await optional(this.#regions, idempotent({ method: "DELETE", path: keyPath(collection, key), ...conditional(options) }))) !== undefined;
    }
    /** Deletes the keys with this prefix, one page at a time, and returns their number. An error can leave some keys deleted. */
    async deletePrefix(collection, prefix, options = {}) {
        checkNames(options, BULK, "page", "idempotencyKey");
        const query = queryOf({ prefix, limit: options.page });
        // Stores below feature level 10 ignore the key, so only the caller can know that a repeat is safe.
        const repeat = options.idempotencyKey ? undefined : "never";
        return total(this.#regions, { method: "DELETE", path: keysPath(collection), options, query, writes: true, repeat }, "deleted");
    }
    /** Applies all operations or none. */
    async batch(operations, options = {}) {
        return write(this.#regions, batchCall(operations, options));
    }
    /** Writes and returns `change(item)`, starting again if the key changes in between. The key keeps its expiry. */
    async update(collection, key, change, options = {}) {
        return update(this.#regions, collection, key, change, options);
    }
    /** Replaces a Register's siblings, if there are any, with `choose(siblings)`, and reads the key again. */
    async resolve(collection, key, choose, options = {}) {
        if (this.get !== originalGet || this.put !== originalPut)
            return resolveThrough(this, collection, key, choose, options);
        return resolve(this.#regions, collection, key, choose, options);
    }
    /** Iterates in order of key, or of the index that is used. */
    items(collection, options = {}) {
        checkNames(options, LIST, PAGING, "fields");
        return listed(this.#regions, collection, { ...options, values: true });
    }
    /** Like `items`, without transferring values. */
    async *keys(collection, options = {}) {
        checkNames(options, LIST, PAGING);
        for await (const { key } of listed(this.#regions, collection, options))
            yield key;
    }
    /** Iterates over Documents whose indexed `field` has this value. `from` and `to` bound the second field of a compound index. */
    find(collection, field, equals, options = {}) {
        checkNames(options, FIND, PAGING, "fields");
        return listed(this.#regions, collection, { ...options, field, equals, values: true });
    }
    /** Returns one page of `items`. To continue, repeat the call with the page's `next` as `start`. */
    async page(collection, options = {}) {
        checkNames(options, LIST, "limit", "fields");
        return fetchPage(this.#regions, collection, { ...options, limit: options.limit ?? PAGE_SIZE, values: true });
    }
    /** Counts what `items` would return. */
    async count(collection, options = {}) {
        checkNames(options, LIST);
        return total(this.#regions, { method: "GET", path: keysPath(collection), options, query: queryOf({ ...options, count: true }) }, "count");
    }
    /** After a lost connection, changes can repeat but are never missed. */
    async *changes(options = {}) {
        checkNames(options, CHANGES);
        const limit = limitOf(options.limit);
        const filters = { since: options.since || null, collection: options.collection || null, prefix: options.prefix || null };
        const query = queryOf({ ...options, ...filters, limit: limit <= PAGE_SIZE ? limit : null });
        for await (const line of stream(this.#regions, { method: "GET", path: "/v1/changes", options, query }, limit))
            yield changeOf(line);
    }
    /**
     * Iterates over a snapshot and then its changes, without a gap. Without `follow`, the last event is `caughtUp`.
     * A `reset` can come at any time: discard the copy. To resume later, store each `cursor` atomically with its event, and pass it as `since`.
     */
    async *subscribe(collection, options = {}) {
        checkNames(options, SUBSCRIBE);
        const query = queryOf({ ...options, since: options.since || null, collection: text("collection", collection), snapshot: "true" });
        const lines = stream(this.#regions, { method: "GET", path: "/v1/changes", options, query }, Infinity);
        for await (const line of lines) {
            yield { ...changeOf(line), event: line.event, time: new Date(line.time) };
            if (line.event === "caughtUp" && !query.follow)
                return;
        }
        // A cancelled snapshot must not look complete.
        new Limits({ signal: options.signal }).check();
    }
    /** Iterates over the conflict ledger. */
    conflicts(options = {}) {
        return conflicts(this.#regions, options);
    }
    /** Returns one row of the ledger. */
    async conflict(id, options = {}) {
        return lookUp(this.#regions, `/v1/conflicts/${segment("id", id)}`, options);
    }
    /** Returns the current versions of a conflicting value, and a suggested merge. */
    async question(id, options = {}) {
        return lookUp(this.#regions, `/v1/conflicts/${segment("id", id)}/question`, options);
    }
    /** Resolves all matching conflicts with one of `take`, `value` and `delete`. An error can leave some conflicts resolved. */
    async settle(collection, options) {
        return settle(this.#regions, collection, options);
    }
    /** Suggests settings that would have prevented one page of conflicts. To continue, pass `next` as `since`. */
    async advice(options = {}) {
        checkNames(options, READ, "collection", "since");
        return JSON.parse((await this.#regions.send({ method: "GET", path: "/v1/advice", options, query: queryOf(options) })).text);
    }
    /** Returns one page of the ledger, newest first. A page can be empty without being the last. */
    async searchConflicts(options = {}) {
        checkNames(options, SEARCH, "collection", "values");
        return inspect(this.#regions, "conflicts", options);
    }
    /** Returns a conflict with its resolution and the caller's possible actions, or throws `NotFound`. */
    async inspectConflict(id, options = {}) {
        checkNames(options, CALL);
        return inspect(this.#regions, `conflicts/${segment("id", id)}`, options);
    }
    /** Shows what `take` or `delete` would do to one page of conflicts. To apply the preview, pass its places to `settle`. */
    async previewResolutions(collection, options) {
        checkNames(options, PREVIEW);
        return inspect(this.#regions, "resolutions", { ...options, collection });
    }
    /** Lists collections with their settings and sizes. While a row has `counting`, repeat the call to continue the count. */
    async inspectCollections(options = {}) {
        checkNames(options, READ, "collection");
        return inspect(this.#regions, "collections", options);
    }
    /** Describes `[collection, key]` pairs of Redis keys or CouchDB documents, in the same order. */
    async inspectKeys(keys, options = {}) {
        checkNames(options, READ);
        return JSON.parse((await this.#regions.send({ method: "POST", path: "/v1/inspect/keys", options, body: keyRefs(keys) })).text).items;
    }
    /** Reads a key in every region. */
    async inspectCopies(collection, key, options = {}) {
        checkNames(options, CALL);
        return (await inspect(this.#regions, "copies", { ...options, collection, key })).regions;
    }
    /** Returns one page of a Redis key. To continue, pass `next` as `start`. */
    async listElements(collection, key, options = {}) {
        checkNames(options, READ, "start", "limit");
        return inspect(this.#regions, "elements", { ...options, collection, key });
    }
    /** Sets or removes one element, if the Redis key still has the tag. A lost response throws `OutcomeUnknown`. */
    async changeElement(change, options = {}) {
        checkNames(options, BULK);
        const answer = await this.#regions.send({ method: "POST", path: "/v1/inspect/elements", options, body: encoded(change), writes: true, repeat: "never" });
        return JSON.parse(answer.text);
    }
}
const { get: originalGet, put: originalPut } = Client.prototype;
