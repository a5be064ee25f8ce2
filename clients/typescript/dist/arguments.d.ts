import type { BatchOperation } from "./options.js";
export declare const JSON_TYPE = "application/json";
export declare function checkNames(options: object, ...accepted: (string | string[])[]): void;
/** Accepts identifiers such as numbers and objects with their own `toString`, but no value whose text would be accidental. */
export declare function text(name: string, value: unknown): string;
/** `fetch` reports some invalid headers as network errors, which would look like a failed server. */
export declare function header(name: string, value: unknown, reason?: string): string;
export declare function headersOf(options: object): Record<string, string>;
/** Encodes every option that is not a header or a limit on the call. */
export declare function queryOf(options: object): Record<string, string>;
/** Rejects members that JSON would omit, because the selector would then match more. */
export declare function selector(name: string, root: unknown): string;
export declare function flag(name: string, value: unknown): boolean;
export declare function limitOf(limit: number | undefined): number;
export declare function milliseconds(name: string, value: unknown): number;
/** Like `JSON.stringify`, but rejects what that would turn into `null` or `{}`. In a patch, `null` deletes a field. */
export declare function encoded(root: unknown, { keepsAll }?: {
    keepsAll?: boolean | undefined;
}): string;
/** A copy, so that a retry sends the same bytes even if the caller reuses the buffer. */
export declare function bytesOf(value: unknown): Uint8Array | undefined;
export declare function content(value: unknown, mediaType: string | undefined): {
    body: string | Uint8Array;
    mediaType?: string;
};
export declare function isJson(mediaType: string): boolean;
/** The server rejects unknown members, but would read a null or missing `ifMatch` as no condition. */
export declare function batchOperation(operation: BatchOperation): object;
export declare function segment(name: string, value: string): string;
export declare const keysPath: (collection: string) => string;
export declare const keyPath: (collection: string, key: string) => string;
