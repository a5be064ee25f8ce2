// What calls take and give.
import { AtollError } from "./errors.js";
/** The latest time that servers accept. Nodes before 0.4.0 can report a later expiry, which a Redis client has set. */
const LATEST_TIME = "9999-12-30T22:00:00.000Z";
/** A key that holds something. */
export class Item {
    key;
    /** Empty unless the collection keeps concurrent versions, and there are some. */
    siblings;
    /** Absent in the change feed, and in listings from nodes before 0.4.0. */
    etag;
    context;
    /** Of a value that is bytes. */
    mediaType;
    expiresAt;
    #value;
    constructor(shown, context, deleted = false) {
        this.key = shown.key;
        this.siblings = (shown.siblings ?? []).map((one) => ({ value: valueOf(one), region: one.region, deleted: one.deleted ?? false, field: one.field }));
        this.etag = shown.etag;
        this.context = context ?? undefined;
        this.mediaType = shown.mediaType;
        this.expiresAt = shown.expiresAt === undefined ? undefined : expiryOf(shown.expiresAt);
        if (deleted)
            this.deleted = true;
        this.#value = valueOf(shown);
    }
    /** JSON, or a `Uint8Array`. Throws `Siblings` when there are several to choose from. */
    get value() {
        if (this.#value === undefined) {
            throw new AtollError("Siblings", `${JSON.stringify(this.key)} has ${this.siblings.length} concurrent values: read \`siblings\`, or call \`resolve\``);
        }
        return this.#value;
    }
}
export function changeOf(line) {
    const { collection, key, deleted, region, cursor } = line;
    const holds = "value" in line || "valueBase64" in line || "siblings" in line;
    const writes = line.writes?.map((one) => ({ op: one.op, path: one.path, value: valueOf(one), mediaType: one.mediaType }));
    return { collection, key, deleted, region, cursor, item: holds ? new Item(line, null) : undefined, ...(writes && { writes }) };
}
export function fromBase64(text) {
    return Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
}
function expiryOf(text) {
    return new Date(/^\d{5}/.test(text) || text > LATEST_TIME ? LATEST_TIME : text);
}
function valueOf(shown) {
    return (shown.valueBase64 === undefined ? shown.value : fromBase64(shown.valueBase64));
}
