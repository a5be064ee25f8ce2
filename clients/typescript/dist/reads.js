// Reads of keys and listings.
import { encoded, isJson, keyPath, keysPath, limitOf, queryOf } from "./arguments.js";
import { Limits } from "./call.js";
import { AtollError } from "./errors.js";
import { optional } from "./responses.js";
import { Item } from "./shapes.js";
export const PAGE_SIZE = 1000;
export async function read(regions, keys, options, limits) {
    const { response, text } = await regions.send({ method: "POST", path: "/v1/read", options, body: keyRefs(keys) }, limits);
    return JSON.parse(text).items.map((shown) => (shown.found ? new Item(shown, response.headers.get("atoll-context")) : undefined));
}
export function keyRefs(keys) {
    if (!Array.isArray(keys) || !keys.every((pair) => Array.isArray(pair) && pair.length === 2))
        throw new TypeError("keys must be [collection, key] pairs");
    return encoded({ keys: keys.map(([collection, key]) => ({ collection, key })) });
}
/** Reads with a GET, which has more options than /v1/read, and returns the metadata in headers. */
export async function readKey(regions, collection, key, options) {
    const query = queryOf(options);
    const answer = await optional(regions, { method: "GET", path: keyPath(collection, key), options, query, reads: "bytes" });
    if (!answer)
        return undefined;
    const { response, bytes } = answer;
    const header = (name) => response.headers.get(name) ?? undefined;
    const text = () => new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
    let shown;
    if (query.siblings || response.status === 300) {
        const { siblings } = JSON.parse(text());
        // The merged value of a Document or Map comes first.
        const hasValue = siblings.length === 1 || siblings.some(({ field }) => field !== undefined);
        shown = { ...(hasValue && siblings[0]), siblings };
    }
    else if (isJson(header("content-type") ?? "")) {
        shown = { value: JSON.parse(text()) };
    }
    else {
        shown = { value: "text" in query || "xml" in query ? text() : bytes, mediaType: header("content-type") };
    }
    return new Item({ ...shown, key, etag: etagOf(response), expiresAt: header("atoll-expires-at") }, response.headers.get("atoll-context"));
}
export async function* listed(regions, collection, { page, limit, ...options }) {
    const cancellation = new Limits({ signal: options.signal });
    for (let remaining = limitOf(limit); remaining > 0;) {
        const { items, next } = await fetchPage(regions, collection, { ...options, limit: Math.min(page ?? PAGE_SIZE, remaining) });
        for (const item of items) {
            cancellation.check();
            yield item;
        }
        if (next === undefined)
            return;
        options.start = next;
        remaining -= items.length;
    }
}
export async function fetchPage(regions, collection, options) {
    const { response, text } = await sendListing(regions, { method: "GET", path: keysPath(collection), options, query: queryOf(options) });
    const body = JSON.parse(text);
    const [deleted, context] = [new Set(body.deleted), response.headers.get("atoll-context")];
    const items = body.items.map((shown) => new Item(shown, context, deleted.has(shown.key)));
    return { items, next: body.next ?? undefined, scanned: body.scanned, index: body.index };
}
/** Asks for ETags along with values. Nodes before 0.4.0 reject that parameter, and their items have no ETag. */
async function sendListing(regions, call) {
    const limits = new Limits(call.options);
    try {
        if (call.query?.values)
            return await regions.send({ ...call, query: { ...call.query, etags: "true" } }, limits);
    }
    catch (error) {
        if (!(error instanceof AtollError && error.reason === "InvalidValue" && error.detail.includes("etags")))
            throw error;
    }
    return regions.send(call, limits);
}
/** Without quotes, as in response bodies. */
export function etagOf(response) {
    return response.headers.get("etag")?.replace(/^W\/|"/g, "");
}
