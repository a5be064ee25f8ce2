// Effects and disclosures stay within a grant, on a follower of a three-node region.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

import { client } from "../../compat/redis/wire.mjs";
import { bare, encoded, leaveAll, open } from "../../compat/yjs/editors.mjs";
import { takePort, until } from "../../support/store.mjs";
import { COLLECTIONS, admit, as, closed, key, leaderOf, may, signer } from "./people.mjs";

const NODES = ["eu", "eu-1", "eu-2"];
const MORE = [
  { name: "boards", type: "Revisions", databaseAdmins: "Administrators" },
  { name: "stock", type: "Counter", min: 0 },
  { name: "first", type: "Mixed" },
  { name: "second", type: "Mixed" },
];

test("identities", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "atoll-audit-"));
  const auditFile = (process.env.ATOLL_AUDIT_FILE = join(directory, "audit"));
  const audit = () => readFileSync(auditFile, "utf8").trim().split("\n").map((line) => JSON.parse(line));
  /** @type {Record<string, number>} */
  const ports = {};
  for (const node of NODES) ports[node] = await takePort();
  const ofNode = (/** @type {string} */ node) => ({ redis: { listen: `127.0.0.1:${ports[node]}`, databases: ["first", "second"] } });
  const store = await closed(t, { nodes: NODES, collections: [...COLLECTIONS, ...MORE], ofNode });
  t.after(leaveAll);
  t.after(() => rmSync(directory, { recursive: true }));
  const leader = await leaderOf(store);
  const [follower] = NODES.filter((node) => node !== leader);
  const by = (/** @type {string} */ token) => as(store, follower, token);
  const root = by(store.token);
  const { jwt, issuer } = signer();
  await store.call("PUT", "eu", "/v1/access/issuers/company", issuer);

  await t.test("a tenant's limit covers batches, and only the tenant's keys", async () => {
    const identities = [{ issuer: "company" }];
    await admit(store, "staff", { identities, permissions: [may("Write", "pages", "wiki/")] });
    await admit(store, "shop.staff", { identities, permissions: [may("Write", "pages", "shop/")], limits: { requestsPerSecond: 1 } });
    await store.settle();
    const ann = by(jwt());
    const burst = async (/** @type {string} */ name) => {
      const write = () => ann("POST", "/v1/batch", { operations: [{ collection: "pages", key: name, put: 1 }] });
      return [...new Set((await Promise.all(Array.from({ length: 30 }, write))).map(({ status }) => status))].sort();
    };
    assert.deepEqual([await burst("shop/a"), await burst("wiki/a")], [[200, 429], [200]]);
  });

  await t.test("the CLI explains a JWT", async () => {
    await admit(store, "ops", { administration: "Grant", identities: [{ issuer: "company", claims: { "realm_access.roles": "ops" } }] });
    writeFileSync(join(directory, "jwt"), jwt({ realm_access: { roles: ["dev"] } }));
    const output = await store.atoll("eu", "access", "explain", join(directory, "jwt"));
    assert.match(output, /users and roles: shop.staff, staff/);
    assert.match(output, /ops +the claim "realm_access.roles" does not contain "ops"/);
  });

  await t.test("tokens and passwords inherit an administrator's expiry, and are audited", async () => {
    const exp = Math.floor(Date.now() / 1000) + 900;
    const ops = by(jwt({ exp, realm_access: { roles: ["ops"] } }));
    const parent = (await ops("POST", "/v1/access/users/staff/tokens", { expiresIn: "24h" })).json;
    const child = (await by(parent.token)("POST", "/v1/access/users/staff/tokens", {})).json;
    await ops("PUT", "/v1/access/users/staff/password", { password: "long enough" });
    const { passwordExpiresAt } = (await root("GET", "/v1/access/users/staff")).json;
    assert.deepEqual([parent.expiresAt, child.expiresAt, passwordExpiresAt].map(Date.parse), Array(3).fill(exp * 1000));
    await ops("PUT", "/v1/access/users/root/password", { password: "somebody else's" });
    const other = (await root("GET", "/v1/access/users/root")).json;
    assert.deepEqual([other.hasPassword, Date.parse(other.passwordExpiresAt)], [true, exp * 1000]);
    assert.equal(audit().find(({ id }) => id === parent.id).who, "company#ann");
    await store.atoll("eu", "user", "token", "staff", "--revoke", parent.id, "--cascade");
    assert.equal((await by(child.token)("PUT", key("pages", "wiki/a"), 1)).status, 401);
  });

  await t.test("only an administrator deletes a protected database, or adds an index", async () => {
    const member = by(await admit(store, "member", { permissions: [may("Read Write", "boards")] }));
    const database = "/couch/boards/plans";
    const responses = [
      await member("PUT", database),
      await member("PUT", `${database}/a`, {}),
      await member("POST", `${database}/_index`, { index: { fields: ["day"] } }),
      await member("DELETE", database),
      await root("DELETE", database),
    ];
    assert.deepEqual(responses.map(({ status }) => status), [201, 201, 403, 403, 200]);
    assert.equal(audit().find((line) => line.database === "plans").who, "root");
  });

  await t.test("only readers see the stock in an error", async () => {
    const [till, path] = [by(await admit(store, "till", { permissions: [may("Write", "stock")] })), `${key("stock", "tea")}/ops`];
    await store.call("POST", "eu", path, { increment: 37 });
    const responses = [await root("POST", path, { decrement: 50 }), await till("POST", path, { decrement: 50 })];
    assert.deepEqual(responses.map(({ json }) => [json.reason, json.detail.includes("37")]), [["BoundReached", true], ["BoundReached", false]]);
  });

  await t.test("a team's channels are private to its database", async () => {
    const [one, two] = [await admit(store, "one", { permissions: [may("Read Write", "first")] }), await admit(store, "two", { permissions: [may("Read Write", "second")] })];
    const connect = async (/** @type {string} */ node, /** @type {string} */ token) => {
      const redis = await client(ports[node]);
      t.after(() => redis.socket.destroy());
      assert.deepEqual(await redis.pipeline([`auth ${token}`, "select 1"]), ["+OK", "+OK"]);
      return redis;
    };
    const subscribers = await Promise.all([one, two, store.token].map((token) => connect(follower, token)));
    for (const redis of subscribers) await redis("subscribe news");
    for (const [token, text] of [[store.token, "both"], [one, "one"], [two, "two"], [store.token, "end"]]) await (await connect(leader, token))(`publish news ${text}`);
    for (const [index, texts] of ["both one end", "both two end", "both one two end"].entries()) {
      for (const text of texts.split(" ")) assert.deepEqual(await subscribers[index].next(), ["message", "news", text]);
    }
  });

  await t.test("the audit log names who logs in by Redis or WebSocket, and who fails to", async () => {
    const [token, wrong] = [await admit(store, "lee", { permissions: [may("Read Write", ["first", "pads"])] }), `atoll_lee_${"0".repeat(64)}`];
    const redis = await client(ports[leader]);
    t.after(() => redis.socket.destroy());
    await redis.pipeline([`auth ${wrong}`, `auth ${token}`]);
    await open("y-websocket", store.servers[leader], "minutes", token);
    const socket = await bare(`${store.servers[leader].replace("http", "ws")}/live/pads/minutes?token=${wrong}`);
    socket.send(encoded(0, 0, new Uint8Array(1)));
    await socket.closed;
    assert.deepEqual(new Set(audit().filter(({ who, event }) => who === "lee" && event === "login").map(({ path }) => path)), new Set(["auth", "/live"]));
    const { refusals } = await store.call("GET", leader, "/v1/access");
    assert.deepEqual(refusals.filter(({ who }) => who === "lee").map(({ request }) => request), ["GET /live", "REDIS auth"]);
  });

  await t.test("y-websocket reconnects with a renewed token", async () => {
    const { token } = (await root("POST", "/v1/access/users/root/tokens", { expiresIn: "15s" })).json;
    const editor = await open("y-websocket", store.servers[follower], "draft", token);
    editor.provider.params.token = store.token;
    await until("the editor has reconnected", () => editor.closes[0]?.code === 3000 && editor.provider.synced);
  });
});
