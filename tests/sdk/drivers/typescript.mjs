// The conformance driver for the TypeScript SDK. See ../README.md.
import { createInterface } from "node:readline";

import { Client } from "atoll-client";

const CALLBACKS = {
  sort: (siblings) => siblings.map((one) => one.value).sort(),
  increment: (item) => ({ n: item ? item.value.n + 1 : 1 }),
  same: (item) => item.value,
  nothing: () => {},
};
const [clients, cancellations] = [new Map(), new Map()];

const decode = (_, value) => (value?.bytes ? Uint8Array.from(value.bytes) : value?.callback ? CALLBACKS[value.callback] : value);

function encode(_, value) {
  if (value instanceof Uint8Array) return { bytes: [...value] };
  if (!value?.siblings) return value ?? null;
  const { key, etag, context, mediaType, deleted = false, expiresAt, siblings } = value;
  const shown = siblings.length > 0 ? { siblings: siblings.map((one) => one.value) } : { value: value.value };
  return { key, etag, context, mediaType, deleted, expires: expiresAt?.getTime(), ...shown };
}

async function run({ id, client: handle, name, args, options: { cancellable, ...options }, take }) {
  const client = clients.get(handle);
  if (name === "open" || name === "withSession") {
    clients.set(id, client ? client.withSession(...args, options) : new Client(...args, options));
    return id;
  }
  if (name === "cancel") return cancellations.get(args[0]).abort();
  if (name === "session") return client.session;
  if (name === "value") return (await client.get(...args, options)).value;
  if (cancellable) options.signal = cancellations.set(id, new AbortController()).get(id).signal;
  const result = await client[name](...args, options);
  if (!result?.[Symbol.asyncIterator]) return result;
  const taken = [];
  for await (const one of result) if (taken.push(one) === take) break;
  return taken;
}

createInterface({ input: process.stdin }).on("close", () => process.exit()).on("line", async (line) => {
  const request = JSON.parse(line, decode);
  const response = await run(request).then(
    (result) => ({ result }),
    (error) => ({ reason: error.reason ?? (error instanceof TypeError ? "InvalidArgument" : "Bug"), message: error.message }),
  );
  // Some line readers also split at the Unicode line separators.
  console.log(JSON.stringify({ id: request.id, ...response }, encode).replaceAll("\u2028", "\\u2028"));
});
