// A webhook for `atoll changes --to` that mirrors collections into PostgreSQL. It acknowledges a batch only after the commit.
// Environment: DATABASE_URL, HOST, PORT, and AUTHORIZATION, the value that requests must have in that header.
import { createHash, timingSafeEqual } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import pg from "pg";

const { DATABASE_URL, HOST = "127.0.0.1", PORT = "8080", AUTHORIZATION = "" } = process.env;

/** @type {(value: string) => Buffer} */
const digest = (value) => createHash("sha256").update(value).digest();

/**
 * PostgreSQL rejects NUL and unpaired surrogates, so one such character would block the feed. They become U+FFFD.
 * The JSON is not parsed here, because JavaScript would round large numbers.
 * @type {(json: string) => string}
 */
const storable = (json) =>
  json.replace(/\\\\|\\ud[89ab]\w\w\\ud[c-f]\w\w|(\\u0000|\\ud[89a-f]\w\w)/gi, (escape, invalid) => (invalid ? "\\ufffd" : escape));

const pool = new pg.Pool({ connectionString: DATABASE_URL }).on("error", (error) => console.error(error.message));
await pool.query(readFileSync(new URL("schema.sql", import.meta.url), "utf8"));

createServer(async (request, response) => {
  if (!timingSafeEqual(digest(request.headers.authorization ?? ""), digest(AUTHORIZATION))) return response.writeHead(401).end();
  if (request.method !== "POST") return response.writeHead(405).end();
  try {
    await pool.query("select atoll_apply($1)", [storable(await text(request))]);
    response.writeHead(204).end();
  } catch (error) {
    console.error(error.message);
    response.writeHead(500).end(error.message);
  }
}).listen(Number(PORT), HOST);
