// Writes, and the read-modify-write helpers.
import { batchOperation, bytesOf, checkNames, encoded, selector } from "./arguments.js";
import { Backoff, type Call, Limits } from "./call.js";
import type { Client } from "./client.js";
import { AtollError } from "./errors.js";
import { type BatchOperation, type KeyWriteOptions, UPDATE, type UpdateOptions, WRITE } from "./options.js";
import { etagOf, read } from "./reads.js";
import type { Regions } from "./regions.js";
import type { Item, Receipt, Sibling } from "./shapes.js";

export type Updater<T> = (item: Item<T> | undefined) => T | Promise<T>;
export type Chooser<T> = (siblings: Sibling<T>[]) => T | Promise<T>;

export async function write(regions: Regions, call: Call, limits?: Limits): Promise<Receipt> {
  const { response, text } = await regions.send(idempotent(call), limits);
  const etag = etagOf(response);
  return { ...JSON.parse(text), ...(etag && { etag }) };
}

/** Moves `if` to the query. `null` and `undefined` are rejected, because they would remove the condition. */
export function conditional(options: KeyWriteOptions): Pick<Call, "options" | "query"> {
  checkNames(options, WRITE, "if");
  const { if: condition, ...rest } = options;
  return "if" in options ? { options: rest, query: { if: selector("if", condition) } } : { options };
}

export function idempotent(call: Call): Call {
  checkNames(call.options, WRITE);
  return { ...call, writes: true, options: { ...call.options, idempotencyKey: call.options.idempotencyKey ?? randomName() } };
}

export function batchCall(operations: readonly BatchOperation[], options: Call["options"]): Call {
  const body = encoded({ operations: operations.map(batchOperation) });
  const generatesKey = operations.some(({ key }) => !key);
  return { method: "POST", path: "/v1/batch", options, body, repeat: generatesKey ? "same region" : undefined };
}

export async function update<T>(regions: Regions, collection: string, key: string, change: Updater<T>, options: UpdateOptions): Promise<T> {
  const { limits, get, replace } = editor<T>(regions, collection, key, options);
  const backoff = new Backoff(limits, regions.pool.timeoutMs, 10);
  for (;;) {
    const item = await get();
    const value = await limits.race(change(item));
    if (value == null) throw new TypeError(`change returned ${value}: return the new value, or throw to write nothing`);
    try {
      await replace(item, value, item ? { ifMatch: item.etag } : { ifNoneMatch: "*" });
      return value;
    } catch (error) {
      if (!(error instanceof AtollError && error.reason === "PreconditionFailed")) throw error;
      await backoff.pause();
      if (backoff.remainingMs === 0) throw error;
    }
  }
}

export async function resolve<T>(regions: Regions, collection: string, key: string, choose: Chooser<T>, options: UpdateOptions): Promise<Item<T> | undefined> {
  const { limits, get, replace } = editor<T>(regions, collection, key, options);
  const item = await get();
  if (!item?.siblings.length) return item;
  await replace(item, await limits.race(choose(wholeSiblings(item))), { context: item.context });
  return get();
}

/** An override of `get` or `put` can rename keys or encrypt values, so it must not be bypassed. `put` accepts only a relative expiry. */
export async function resolveThrough<T>(client: Client, collection: string, key: string, choose: Chooser<T>, options: UpdateOptions): Promise<Item<T> | undefined> {
  checkNames(options, UPDATE);
  const { consistency, writeConcern, expiresAfter, ...call } = options;
  const get = () => (Object.keys(options).length > 0 ? client.get<T>(collection, key, { ...call, consistency }) : client.get<T>(collection, key));
  const item = await get();
  if (!item?.siblings.length) return item;
  const value = await choose(wholeSiblings(item));
  const kept = item.expiresAt ? `${Math.max(item.expiresAt.getTime() - Date.now(), 1)}ms` : "never";
  await client.put(collection, key, value, { ...call, writeConcern, context: item.context, expiresAfter: expiresAfter ?? kept });
  return get();
}

function wholeSiblings<T>(item: Item<T>): Sibling<T>[] {
  if (item.siblings.some(({ field }) => field !== undefined)) {
    throw new AtollError("Siblings", `fields of ${JSON.stringify(item.key)} have concurrent versions: write each field with the item's context`);
  }
  return item.siblings;
}

/** Reads and replaces one key under one deadline, keeping the key's media type and expiry. */
function editor<T>(regions: Regions, collection: string, key: string, options: UpdateOptions) {
  checkNames(options, UPDATE);
  const { consistency, writeConcern, expiresAfter, traceparent } = options;
  const limits = new Limits(options);
  const get = async () => (await read<T>(regions, [[collection, key]], { consistency, traceparent }, limits))[0];
  const replace = (item: Item<T> | undefined, put: T, condition: Pick<BatchOperation, "ifMatch" | "ifNoneMatch" | "context">) => {
    // Only a batch accepts an absolute expiry, which does not depend on the client's clock.
    const kept = item?.expiresAt ? { expiresAt: item.expiresAt } : { expiresAfter: "never" };
    const operation = { collection, key, put, mediaType: bytesOf(put) && item?.mediaType, ...(item && expiresAfter == null && kept), ...condition };
    return write(regions, batchCall([operation], { writeConcern, expiresAfter, traceparent }), limits);
  };
  return { limits, get, replace };
}

/** Some runtimes, such as React Native, have no global `crypto`. */
function randomName(): string {
  const numbers = globalThis.crypto?.getRandomValues(new Uint32Array(4)) ?? [0, 0, 0, 0].map(() => Math.floor(Math.random() * 2 ** 32));
  return Array.from(numbers, (number) => number.toString(16)).join("-");
}
