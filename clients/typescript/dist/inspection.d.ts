import { type ReadOptions } from "./options.js";
import type { Regions } from "./regions.js";
export interface SearchOptions extends ReadOptions {
    kind?: string;
    state?: "open" | "resolved";
    key?: string;
    /** Part of a key or field, or a whole ID. */
    search?: string;
    detectedFrom?: string | Date;
    /** Exclusive. */
    detectedTo?: string | Date;
    order?: "newest" | "oldest";
    /** The `next` of the previous page. */
    since?: string;
    limit?: number;
}
export declare const SEARCH: string[];
export interface PreviewOptions extends SearchOptions {
    take?: string;
    delete?: boolean;
    field?: string;
    /** Exactly these conflicts, instead of a search. */
    ids?: readonly string[];
}
export declare const PREVIEW: string[];
export declare function inspect<T>(regions: Regions, route: string, options: SearchOptions & {
    collection?: string;
}): Promise<T>;
