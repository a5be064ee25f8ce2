// The training mix: a visitor of a web shop, who uses every protocol. It shares no keys, values or proportions with a benchmark.
import assert from "node:assert/strict";

import { CLOSED, client } from "../../tests/compat/redis/wire.mjs";
import { Editor, KINDS } from "../../tests/compat/yjs/editors.mjs";
import { dice } from "../../tests/support/store.mjs";

const key = (collection, name) => `/v1/collections/${collection}/keys/${name}`;
const times = (count, make) => Array.from({ length: count }, (_, n) => make(n));

/**
 * @param {number} id @param {import("./stores.mjs").Endpoint} endpoint
 * @returns {Promise<{ visit: (n: number) => Promise<void>, leave: () => void }>}
 */
export async function visitor(id, { call, server, redisPort, token }) {
  const draw = dice(id + 1);
  const prose = () => times(1 << draw(8), () => (7919 * draw(5000)).toString(36)).join(" ");
  const visits = [];
  const earlier = () => visits[draw(visits.length)];
  const editor = await new Editor(KINDS[id % KINDS.length], `review-${id % 7}`, token).connect(server).synced();
  const connection = await client(redisPort);
  if (token) await pipeline([["auth", token]]);

  async function pipeline(commands) {
    for (const reply of (await connection.pipeline(commands)).flat()) {
      assert(reply !== CLOSED && !/^-[A-Z]/.test(reply), `${commands[0]}: ${reply}`);
    }
  }

  async function http(n) {
    const { session } = JSON.parse((await call("PUT", key("pages", n), prose())).body);
    const { etag } = (await call("GET", key("pages", n), undefined, { "atoll-session": session })).headers;
    if (n % 4 === 0) await call("PUT", key("pages", n), prose(), { "if-match": etag, "atoll-write-concern": "majority" });
    // All regions write these keys, so some writes conflict.
    await call("PUT", key("pages", `banner-${draw(200)}`), prose());
    await call("PUT", key("articles", n), { title: prose(), price: draw(9999) / 100, tags: ["new"], stock: { eu: draw(50), us: draw(50) } });
    await call("PATCH", key("articles", earlier()), { stock: { eu: draw(50) } }, { "content-type": "application/merge-patch+json" });
    for (let reads = 0; reads < 6; reads++) await call("GET", key(reads % 2 ? "pages" : "articles", earlier()));
    const [collection, operations] = [
      ["votes", { increment: 1 }],
      ["carts", { add: [`item-${draw(20)}`], remove: [`item-${20 + draw(20)}`] }],
      ["profiles", { put: { name: prose() }, increment: { visits: 1 } }],
    ][n % 3];
    await call("POST", `${key(collection, id)}/ops`, operations, { "idempotency-key": `visit-${n}` });
    await call("GET", key(collection, id));
  }

  async function httpBulk(n) {
    const lines = times(1 + draw(60), (line) => ({ collection: "pages", key: `line-${draw(1e6)}-${n}-${line}` }));
    const order = { collection: "orders", key: `${n}`, put: { customer: `c${id}`, note: prose() } };
    const batch = await call("POST", "/v1/batch", { operations: [order, ...lines.map((line) => ({ ...line, put: prose() }))] });
    await call("POST", "/v1/read", { keys: lines });
    await call("DELETE", key("pages", lines[0].key));
    await call("GET", `/v1/changes?values=true&limit=30&since=${JSON.parse(batch.body).session}`);
    await call("GET", `/v1/collections/articles/keys?start=${earlier()}&limit=25&values=true`);
    await call("GET", `/v1/collections/orders/keys?field=/customer&equals=c${id}&limit=10`);
  }

  async function redis(n) {
    const commands = [
      ["set", `fragment:${n}`, prose()], ["set", `session:${draw(500)}`, prose(), "ex", 5 + draw(60)], `get fragment:${earlier()}`, `get session:${draw(500)}`,
      `incr views:${draw(300)}`, ["hset", `user:${id}`, `f${draw(12)}`, prose()], `hgetall user:${id}`, `sadd seen:${id} ${draw(99)}`,
      `zadd ranking ${draw(1e4)} ${n}`, "zrevrange ranking 0 4 withscores", `lpush jobs:${id} ${n} ${n}`, `rpop jobs:${id}`,
    ];
    for (const command of commands) await pipeline([command]);
    await pipeline(times(1 + draw(24), () => `get fragment:${draw(n + 1)}`));
    if (n % 4 > 0) return;
    await pipeline(["multi", `incr rate:${id}`, `expire rate:${id} 30`, `del fragment:${earlier()}`, "exec", `publish news ${n}`]);
    await pipeline([["eval", "return redis.call('incrby', KEYS[1], ARGV[1])", 1, `quota:${id}`, 2]]);
  }

  async function couch(n) {
    const database = "/couch/notes/shop";
    const note = () => ({ text: prose(), stars: draw(5) });
    const { rev } = JSON.parse((await call("PUT", `${database}/note-${n}`, note())).body);
    await call("POST", `${database}/_bulk_docs`, { docs: [{ _id: `note-${n}`, _rev: rev, ...note() }, ...times(draw(6), note)] });
    await call("POST", `${database}/_revs_diff`, { [`note-${n}`]: [rev] });
    await call("GET", `${database}/note-${n}?revs=true`);
    await call("GET", `${database}/_changes?limit=15&include_docs=true`);
    if (n % 25 === 1) await call("GET", `${database}/_design/notes/_view/stars?key=${draw(5)}&limit=10`);
  }

  return {
    async visit(n) {
      visits.push(n);
      for (const letter of "ok ") editor.text.insert(draw(editor.text.length + 1), letter);
      await http(n);
      await redis(n);
      if (n % 5 === 0) await httpBulk(n);
      if (n % 5 === 1) await couch(n);
      if (n % 200 === 0) await call("GET", "/metrics");
      await editor.synced();
    },
    leave() {
      editor.leave();
      connection.socket.destroy();
    },
  };
}
