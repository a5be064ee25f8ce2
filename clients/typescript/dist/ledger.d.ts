import { type BulkOptions, type Paging, type ReadOptions } from "./options.js";
import type { Regions } from "./regions.js";
export interface ConflictVersion {
    dot: string;
    region: string;
    time: string;
    value?: unknown;
    valueBase64?: string;
    mediaType?: string;
    deleted?: boolean;
    wins?: boolean;
    key?: string;
}
export interface Conflict {
    id: string;
    kind: string;
    collection: string;
    key: string;
    versions: ConflictVersion[];
    policy: string;
    outcome: string;
    detected: string;
    field?: string;
    resolved?: string;
    seenHere?: string;
    base?: unknown;
    failure?: string;
    keys?: number;
    replaced?: boolean;
}
export interface Question {
    conflict: Conflict;
    bothChanged: string[];
    /** Identifies these versions for `settle`. Absent if nothing is left to resolve. */
    tag?: string;
    suggestion?: unknown;
}
export interface Place {
    id: string;
    tag: string;
    key?: string;
    field?: string;
}
export interface Settled {
    settled: number;
    /** What a dry run would resolve. */
    places: Place[];
    skipped: {
        key: string;
        field?: string;
        reason: string;
    }[];
}
export interface Advice {
    collections: {
        collection: string;
        conflicts: number;
        keys: {
            name: string;
            conflicts: number;
        }[];
        prefixes: {
            name: string;
            conflicts: number;
        }[];
        remedies: {
            name: string;
            prevents: number;
            exact: boolean;
            summary: string;
            manifest: string;
            field?: string;
        }[];
    }[];
    next?: string;
}
export interface ConflictsOptions extends ReadOptions, Paging {
    collection?: string;
    kind?: string;
    state?: "open" | "resolved";
    since?: string | Date;
    /** Default: true. */
    values?: boolean;
    /** Yields the open conflicts and then new ones, and starts again after a lost connection. */
    follow?: boolean;
}
export interface SettleOptions extends BulkOptions {
    /** `latest`, `merge`, or the region or dot of a version. */
    take?: string;
    value?: unknown;
    delete?: boolean;
    kind?: string;
    field?: string;
    /** Resolve only these conflicts, unless they have changed. */
    places?: readonly Place[];
    since?: string;
    page?: number;
    dryRun?: boolean;
}
export declare function conflicts(regions: Regions, options: ConflictsOptions): AsyncGenerator<Conflict>;
export declare function lookUp<T>(regions: Regions, path: string, options: ReadOptions): Promise<T | undefined>;
export declare function settle(regions: Regions, collection: string, options: SettleOptions): Promise<Settled>;
