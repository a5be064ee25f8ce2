// A client for Atoll that keeps a session, retries safely and moves between regions.
export { Client } from "./client.js";
export { AtollError } from "./errors.js";
export type { Options } from "./regions.js";
export type { Change, ChangesOptions, Item, Operation, Receipt, Sibling, WriteOptions } from "./shapes.js";
