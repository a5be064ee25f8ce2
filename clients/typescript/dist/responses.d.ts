import { type Call, Limits } from "./call.js";
import type { Answer, Regions } from "./regions.js";
export declare function optional(regions: Regions, call: Call): Promise<Answer | undefined>;
/** Yields each body, and passes `next` as the parameter `token`. Without `limits`, the timeout restarts for each page. */
export declare function pages<T>(regions: Regions, call: Call, token: string, limits?: Limits): AsyncGenerator<T>;
/** Adds up one member of all pages. */
export declare function total(regions: Regions, call: Call, member: "count" | "deleted"): Promise<number>;
/**
 * Yields up to `limit` lines of JSON. After a lost connection, continues from the last cursor, if the route has cursors.
 * The signal ends the iteration without an error.
 */
export declare function stream<T>(regions: Regions, call: Call, limit: number): AsyncGenerator<T>;
