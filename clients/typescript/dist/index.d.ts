export { Client } from "./client.js";
export { AtollError } from "./errors.js";
export type { CollectionTable, ConflictDetail, ConflictSearch, ElementChange, ElementPage, KeyCopy, KeySummary, ResolutionPreview } from "./inspection-types.js";
export type { PreviewOptions, SearchOptions } from "./inspection.js";
export type { Advice, Conflict, ConflictVersion, ConflictsOptions, Place, Question, SettleOptions, Settled } from "./ledger.js";
export type { BatchOperation, BulkOptions, CallOptions, FindOptions, GetOptions, KeyWriteOptions, ListOptions } from "./options.js";
export type { Paging, Projection, ReadOptions, Selector, SubscribeOptions, TextOptions, UpdateOptions } from "./options.js";
export type { Options } from "./regions.js";
export type { Change, ChangesOptions, FeedEvent, Item, Operation, Page, Receipt, Sibling, Write, WriteOptions } from "./shapes.js";
