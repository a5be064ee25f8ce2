import { Limits } from "./call.js";
import type { GetOptions, ListOptions, Paging, Projection, ReadOptions, TextOptions } from "./options.js";
import type { Regions } from "./regions.js";
import { Item, type Page } from "./shapes.js";
export declare const PAGE_SIZE = 1000;
export type KeyPairs = readonly (readonly [collection: string, key: string])[];
type Listing = ListOptions & Paging & Projection & {
    values?: boolean;
};
export declare function read<T>(regions: Regions, keys: KeyPairs, options: ReadOptions, limits?: Limits): Promise<(Item<T> | undefined)[]>;
export declare function keyRefs(keys: KeyPairs): string;
/** Reads with a GET, which has more options than /v1/read, and returns the metadata in headers. */
export declare function readKey<T>(regions: Regions, collection: string, key: string, options: GetOptions & TextOptions): Promise<Item<T> | undefined>;
export declare function listed<T>(regions: Regions, collection: string, { page, limit, ...options }: Listing): AsyncGenerator<Item<T>>;
export declare function fetchPage<T>(regions: Regions, collection: string, options: Omit<Listing, "page">): Promise<Page<T>>;
/** Without quotes, as in response bodies. */
export declare function etagOf(response: Response): string | undefined;
export {};
