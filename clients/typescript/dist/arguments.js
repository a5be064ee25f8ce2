// Converts arguments to the parts of a request. An argument that cannot be sent faithfully throws an error.
import { AtollError } from "./errors.js";
export const JSON_TYPE = "application/json";
const HEADERS = new Map([
    ["ifMatch", "if-match"],
    ["ifNoneMatch", "if-none-match"],
    ["context", "atoll-context"],
    ["expiresAfter", "atoll-expires-after"],
    ["writeConcern", "atoll-write-concern"],
    ["idempotencyKey", "idempotency-key"],
    ["consistency", "atoll-consistency"],
    ["traceparent", "traceparent"],
]);
const FLAGS = ["count", "delete", "deleted", "follow", "reverse", "siblings", "values", "versions", "writes"];
const NO_ETAG = "ifMatch has no value: omit it to write unconditionally, or use `get`: changes, and listings from nodes before 0.4.0, have no ETags";
/** Unlike `instanceof`, this also recognizes values from another realm, such as a test sandbox. */
const kindOf = (value) => Object.prototype.toString.call(value).slice(8, -1);
export function checkNames(options, ...accepted) {
    if (kindOf(options) !== "Object")
        throw new TypeError(`options must be a plain object, not ${kindOf(options)}`);
    const names = accepted.flat();
    const unknown = Object.keys(options).filter((name) => !names.includes(name));
    if (unknown.length > 0)
        throw new TypeError(`unknown option: ${unknown.join(", ")}. Use one of ${names.join(", ")}`);
}
/** The error that the server would return. */
function rejection(reason, detail) {
    return new AtollError(reason, detail, { status: reason === "Unauthorized" ? 401 : 400, reason, detail });
}
/** Accepts identifiers such as numbers and objects with their own `toString`, but no value whose text would be accidental. */
export function text(name, value) {
    if (typeof value === "string" && /\p{Surrogate}/u.test(value))
        throw new TypeError(`${name} contains an unpaired surrogate`);
    if (typeof value === "string")
        return value;
    const hasText = typeof value === "object" && value !== null && !String(value).startsWith("[object ");
    if (hasText || typeof value === "bigint" || Number.isFinite(value))
        return String(value);
    throw new TypeError(`${name} must be a string, not ${typeof value === "number" ? value : kindOf(value)}`);
}
/** `fetch` reports some invalid headers as network errors, which would look like a failed server. */
export function header(name, value, reason = "InvalidHeader") {
    const result = text(name, value).trim();
    if (!/^[ -~]{1,16384}$/.test(result))
        throw rejection(reason, `${name} must consist of 1 to 16,384 printable ASCII characters`);
    return result;
}
export function headersOf(options) {
    if ("ifMatch" in options && options.ifMatch === undefined)
        throw new TypeError(NO_ETAG);
    if ("ifMatch" in options && options.ifMatch === null)
        throw rejection("InvalidHeader", NO_ETAG);
    if ("context" in options && options.context === null)
        throw rejection("InvalidToken", "context is null: pass an item's context, or omit it");
    const given = Object.entries(options).filter(([name, value]) => HEADERS.has(name) && value != null);
    return Object.fromEntries(given.map(([name, value]) => [HEADERS.get(name), header(name, value)]));
}
/** Encodes every option that is not a header or a limit on the call. */
export function queryOf(options) {
    const query = {};
    for (const [name, value] of Object.entries(options)) {
        if (HEADERS.has(name) || name === "timeoutMs" || name === "signal" || (value == null && name !== "equals"))
            continue;
        if (FLAGS.includes(name)) {
            if (flag(name, value))
                query[name] = "true";
        }
        else if (name === "filter") {
            query[name] = selector(name, value);
        }
        else if (name === "fields" || name === "ids") {
            query[name] = commaSeparated(name, value);
        }
        else if (["equals", "from", "to"].includes(name)) {
            if (value === undefined || /^[[{]/.test(encoded(value)))
                throw new TypeError(`${name} must be a string, a number, a boolean or null`);
            query[name] = encoded(value);
        }
        else {
            query[name] = kindOf(value) === "Date" ? value.toISOString() : text(name, value);
        }
    }
    return query;
}
/** Rejects members that JSON would omit, because the selector would then match more. */
export function selector(name, root) {
    if (kindOf(root) !== "Object")
        throw new TypeError(`${name} must be a selector such as { state: "held" }, not ${kindOf(root)}`);
    return encoded(root, { keepsAll: true });
}
/** Keeps the caller's escapes, and escapes what would split or join names. */
function commaSeparated(name, values) {
    if (!Array.isArray(values) || values.length === 0 || values.some((value) => typeof value !== "string")) {
        throw new TypeError(`${name} must be a non-empty array of strings`);
    }
    return values.map((value) => text(name, value).replace(/\\(.)|([,\\])/gs, "\\$1$2")).join(",");
}
export function flag(name, value) {
    if (value != null && ![true, false, 1, 0, "true", ""].some((accepted) => accepted === value))
        throw new TypeError(`${name} must be true or false`);
    return Boolean(value);
}
export function limitOf(limit) {
    if (limit != null && !(Number.isInteger(limit) && limit >= 0))
        throw new TypeError(`limit must be a non-negative integer, not ${limit}`);
    return limit ?? Infinity;
}
export function milliseconds(name, value) {
    const ms = typeof value === "string" && value.trim() ? Number(value) : value;
    if (typeof ms !== "number" || Number.isNaN(ms))
        throw new TypeError(`${name} must be a number of milliseconds, not ${value}`);
    return Math.max(ms, 0);
}
/** Like `JSON.stringify`, but rejects what that would turn into `null` or `{}`. In a patch, `null` deletes a field. */
export function encoded(root, { keepsAll = false } = {}) {
    const json = JSON.stringify(root, function (name, value) {
        const isInvalidDate = value === null && kindOf(this[name]) === "Date";
        const isOmitted = value === undefined || typeof value === "function";
        if (isInvalidDate || (keepsAll && isOmitted) || isLostInJson(value, Array.isArray(this))) {
            const kind = isInvalidDate ? "an invalid Date" : typeof value === "number" ? value : kindOf(value);
            throw new TypeError(`${name ? `member ${JSON.stringify(name)}` : "the value"} cannot be represented in JSON: ${kind}`);
        }
        return value;
    });
    if (json === undefined)
        throw new TypeError(`the value cannot be represented in JSON: ${kindOf(root)}`);
    return json;
}
function isLostInJson(value, isElement) {
    if (typeof value === "function")
        return isElement;
    if (typeof value === "number" || value instanceof Number)
        return !Number.isFinite(Number(value));
    if (typeof value !== "object" || value === null)
        return typeof value === "symbol";
    return ArrayBuffer.isView(value) || (!["Object", "Array", "String", "Boolean"].includes(kindOf(value)) && Object.keys(value).length === 0);
}
/** A copy, so that a retry sends the same bytes even if the caller reuses the buffer. */
export function bytesOf(value) {
    if (ArrayBuffer.isView(value))
        return new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice();
    return kindOf(value).endsWith("ArrayBuffer") ? new Uint8Array(value).slice() : undefined;
}
export function content(value, mediaType) {
    const bytes = bytesOf(value);
    if (bytes)
        return { body: bytes, mediaType: header("mediaType", mediaType || "application/octet-stream") };
    if (mediaType && !isJson(mediaType))
        throw new TypeError("mediaType applies only to bytes: encode the value, or omit mediaType to store JSON");
    return { body: encoded(value) };
}
export function isJson(mediaType) {
    return /^application\/json\s*(;|$)/i.test(mediaType);
}
/** The server rejects unknown members, but would read a null or missing `ifMatch` as no condition. */
export function batchOperation(operation) {
    if ("ifMatch" in operation && operation.ifMatch == null && operation.ifNoneMatch == null)
        throw new TypeError(NO_ETAG);
    if ("if" in operation)
        selector("if", operation.if);
    if (Object.values(operation).some((member) => typeof member === "function"))
        throw new TypeError("a member of a batch operation is a function");
    if ("create" in operation && bytesOf(operation.create))
        throw new TypeError('create accepts only JSON: use put with ifNoneMatch: "*"');
    const bytes = "put" in operation && !("putBase64" in operation) && bytesOf(operation.put);
    return bytes ? { ...operation, put: undefined, putBase64: btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join("")) } : operation;
}
export function segment(name, value) {
    const quoted = encodeURIComponent(text(name, value));
    if (["", ".", ".."].includes(quoted)) {
        throw new AtollError("InvalidKey", "'', '.' and '..' are not valid in a URL path: use a batch to write the keys '.' and '..'");
    }
    return quoted;
}
export const keysPath = (collection) => `/v1/collections/${segment("collection", collection)}/keys`;
export const keyPath = (collection, key) => `${keysPath(collection)}/${segment("key", key)}`;
