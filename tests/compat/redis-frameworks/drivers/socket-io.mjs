// Runs one Socket.IO server and client for each Redis URL in the arguments.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";

import { createAdapter } from "@socket.io/redis-adapter";
import { Redis } from "ioredis";
import { Server } from "socket.io";
import { io } from "socket.io-client";

import { until } from "../../../support/store.mjs";

/** @param {string} url @param {number} index */
async function start(url, index) {
  const [publisher, subscriber] = [new Redis(url), new Redis(url)];
  const http = createServer();
  const server = new Server(http, { adapter: createAdapter(publisher, subscriber) });
  await once(http.listen(0, "127.0.0.1"), "listening");
  const [client, received] = [io(`http://127.0.0.1:${http.address().port}`), /** @type {unknown[]} */ ([])];
  client.on("news", (message) => received.push(message)).on("identify", (reply) => reply(index));
  await once(client, "connect");
  return { server, client, received };
}

const sites = await Promise.all(process.argv.slice(2).map(start));
for (const { server } of sites) {
  await until("the server counts its peers", async () => (await server.of("/").adapter.serverCount()) === sites.length);
}
const messages = [...Array(200).keys(), Buffer.alloc(200_000, 0xfe)];
for (const { server } of sites) {
  for (const message of messages) server.emit("news", message);
  // The acknowledgements follow the messages, so nothing is still in flight.
  assert.deepEqual((await server.timeout(60_000).emitWithAck("identify")).sort(), [...sites.keys()]);
  for (const { received } of sites) assert.deepEqual(received.splice(0), messages);
}
const [{ server }, { client }] = sites;
server.in(client.id).socketsJoin("room");
assert.deepEqual((await server.in("room").fetchSockets()).map((socket) => socket.id), [client.id]);
process.exit(0);
