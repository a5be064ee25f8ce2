// A web server on Node.js and the TypeScript SDK. Arguments: the port, and the region's URL.
import { createServer } from "node:http";

import { Client } from "atoll-client";

const atoll = new Client([process.argv[3]]);

createServer({ keepAliveTimeout: 600_000 }, async ({ method, url }, response) => {
  const [user, key] = [atoll.withSession(), url.slice(1)];
  const call = method === "PUT" ? user.put("accounts", key, {}) : user.get("plain", key);
  response.end(await call.then(() => "ok", ({ reason }) => reason));
}).listen(Number(process.argv[2]), "127.0.0.1");
