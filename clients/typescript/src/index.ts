// A client for Atoll that keeps a session, retries safely and moves between regions.
export { Client } from "./client.js";
export { AtollError } from "./errors.js";
export type { Advice, Conflict, ConflictVersion, ConflictsOptions, Place, Question, SettleOptions, Settled } from "./ledger.js";
export type { BatchOperation, BulkOptions, CallOptions, FindOptions, GetOptions, ListOptions, Paging, ReadOptions, TextOptions, UpdateOptions } from "./options.js";
export type { Options } from "./regions.js";
export type { Change, ChangesOptions, Item, Operation, Page, Receipt, Sibling, WriteOptions } from "./shapes.js";
