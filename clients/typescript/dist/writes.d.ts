import { type Call, Limits } from "./call.js";
import type { Client } from "./client.js";
import { type BatchOperation, type KeyWriteOptions, type UpdateOptions } from "./options.js";
import type { Regions } from "./regions.js";
import type { Item, Receipt, Sibling } from "./shapes.js";
export type Updater<T> = (item: Item<T> | undefined) => T | Promise<T>;
export type Chooser<T> = (siblings: Sibling<T>[]) => T | Promise<T>;
export declare function write(regions: Regions, call: Call, limits?: Limits): Promise<Receipt>;
/** Moves `if` to the query. `null` and `undefined` are rejected, because they would remove the condition. */
export declare function conditional(options: KeyWriteOptions): Pick<Call, "options" | "query">;
export declare function idempotent(call: Call): Call;
export declare function batchCall(operations: readonly BatchOperation[], options: Call["options"]): Call;
export declare function update<T>(regions: Regions, collection: string, key: string, change: Updater<T>, options: UpdateOptions): Promise<T>;
export declare function resolve<T>(regions: Regions, collection: string, key: string, choose: Chooser<T>, options: UpdateOptions): Promise<Item<T> | undefined>;
/** An override of `get` or `put` can rename keys or encrypt values, so it must not be bypassed. `put` accepts only a relative expiry. */
export declare function resolveThrough<T>(client: Client, collection: string, key: string, choose: Chooser<T>, options: UpdateOptions): Promise<Item<T> | undefined>;
