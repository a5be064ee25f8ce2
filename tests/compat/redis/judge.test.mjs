// The same seeded commands go to Redis and to one region. COMMANDS=… SEED=… choose others.
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";

import { needs } from "../../support/needs.mjs";
import { dice } from "../../support/store.mjs";
import { generator } from "./commands.mjs";
import { besideRedis, nodes, program } from "./servers.mjs";

const COMMANDS = Number(process.env.COMMANDS ?? 5000);
const UNORDERED = /^(keys|hgetall|hkeys|hvals|smembers|sinter|sunion|sdiff|spop|.rand.*)$/;
const isError = (reply) => typeof reply === "string" && /^-[A-Z]/.test(reply);

/** Without what docs/redis.md says may differ: an order that Redis does not promise, and how a score is spelt. */
function plain(name, reply) {
  if (typeof reply === "string") return /^b?z/.test(name) ? reply.replace(/^(,?)(-0|-?[\d.]+e[+-]\d+|-?[\d.]{8,})$/, (_, sign, score) => sign + Number(score)) : reply;
  if (reply === null || typeof reply !== "object") return reply;
  if (!Array.isArray(reply)) return Object.entries(reply).map(([sign, items]) => [sign, plain(name, items)]);
  const items = name === "hgetall" ? reply.flatMap((field, at) => (at % 2 ? [] : [`${field}=${reply[at + 1]}`])) : reply.map((item) => plain(name, item));
  return UNORDERED.test(name) ? items.sort() : items;
}

function agree(words, ours, theirs) {
  const name = words[words[0] === "eval" ? 3 : 0].toLowerCase();
  return isError(theirs) ? isError(ours) && ours.startsWith(theirs) : isDeepStrictEqual(plain(name, ours), plain(name, theirs));
}

function* differences(commands, ours, theirs) {
  for (const [at, words] of commands.entries()) {
    if (words[0] === "exec" && Array.isArray(ours[at]) && Array.isArray(theirs[at])) yield* differences(commands.slice(1, -1), ours[at], theirs[at]);
    else if (!agree(words, ours[at], theirs[at])) yield JSON.stringify({ words, ours: ours[at], theirs: theirs[at] }).replaceAll(/n{99,}/g, "n…");
  }
}

test("a region answers as Redis does", needs(program("redis-server")), async (t) => {
  const store = await nodes();
  t.after(() => store.stop());
  const servers = [await store.client(), await besideRedis(store)];
  const both = (commands) => Promise.all(servers.map((server) => server.pipeline(commands)));
  const below = dice(Number(process.env.SEED ?? 1));
  const [next, found] = [generator(below), []];
  let [sent, errors] = [0, 0];
  while (sent < COMMANDS && found.length < 40) {
    if (!below(20)) await both([["hello", 2 + below(2)]]);
    const commands = next();
    const [ours, theirs] = await both(commands);
    const [first] = differences(commands, ours, theirs);
    if (first) {
      found.push(first);
      await both(["flushdb"]);
    }
    sent += commands.length;
    errors += theirs.filter(isError).length;
  }
  t.diagnostic(`${sent} commands, of which ${errors} are errors in Redis`);
  assert.ok(found.length === 0, found.join("\n"));
});
