// Login sessions where nothing can be written.
import assert from "node:assert/strict";
import { test } from "node:test";

import { until } from "../../support/store.mjs";
import { OWN, admit, as, closed, key, leaderOf } from "./people.mjs";

/** @typedef {Awaited<ReturnType<typeof closed>>} Store */
/** @typedef {{cookie: string}} Cookie */

const SESSION = "/v1/access/session";
const COUCH_SESSION = "/couch/notes/_session";
const PASSWORD = "a long password";

/** @param {Store} store @param {string} node @param {string} password @returns {Promise<Cookie>} */
async function logIn(store, node, password, path = SESSION) {
  const { status, headers, bytes } = await as(store, node)("POST", path, { name: "kim", password });
  assert.equal(status, 200, String(bytes));
  return { cookie: headers.get("set-cookie").split(";")[0] };
}

/** @param {Store} store @param {string} node @param {Cookie} cookie @returns {Promise<number>} */
const statusAt = async (store, node, cookie) => (await as(store, node, cookie)("GET", "/v1/access/me")).status;

/** @param {Store} store @param {Cookie} cookie */
async function endsEverywhere(store, cookie) {
  for (const node of Object.keys(store.servers)) await until(`${node} rejects the cookie`, async () => (await statusAt(store, node, cookie)) === 401);
}

test("cookies work across a partition, after a restart and in a read-only region, and end everywhere", async (t) => {
  const store = await closed(t, { ofNode: (/** @type {string} */ node) => (node === "ap" ? { role: "ReadOnly" } : {}) });
  const token = await admit(store, "kim", { permissions: OWN });
  await store.settle();
  assert.equal((await as(store, "ap", token)("PUT", key("pages", "kim/a"), 1)).status, 409);
  const [first, listed] = [await logIn(store, "ap", token), await logIn(store, "eu", token)];
  for (const cookie of [first, listed]) await until("us has the public key", async () => (await statusAt(store, "us", cookie)) === 200);
  await until("a writable region stores the logout", async () => (await as(store, "ap", first)("DELETE", SESSION)).status === 204);
  await store.settle();
  await store.links("pause");
  const cookies = [await logIn(store, "ap", token, COUCH_SESSION)];
  await store.kill("ap");
  store.start("ap");
  cookies.push(await until("ap has restarted", () => logIn(store, "ap", token)));
  for (const cookie of cookies) assert.equal((await as(store, "us", cookie)("PUT", key("pages", "kim/a"), 1)).status, 200);
  const [loggedOut, unlisted] = cookies;

  const unstored = await as(store, "ap", loggedOut)("DELETE", COUCH_SESSION);
  assert.equal(unstored.status, 503);
  assert.match(unstored.headers.get("set-cookie"), /Max-Age=0/);
  assert.equal(await statusAt(store, "ap", loggedOut), 401);
  await store.links("resume");
  await endsEverywhere(store, loggedOut);

  const { tokens: [credential, session] } = await store.call("GET", "eu", "/v1/access/users/kim");
  for (const [{ id }, cookie] of [[session, listed], [credential, unlisted]]) {
    assert.equal(await statusAt(store, "eu", cookie), 200);
    await store.call("DELETE", "eu", `/v1/access/users/kim/tokens/${id}`);
    await endsEverywhere(store, cookie);
  }
  assert.match(store.printed("ap"), /"event":"login","who":"kim".*_session/);
});

test("a node without a quorum logs users in and out, and audits failed logins", async (t) => {
  const nodes = ["eu", "eu-1", "eu-2"];
  const store = await closed(t, { nodes });
  await admit(store, "kim", { permissions: OWN });
  await store.call("PUT", "eu", "/v1/access/users/kim/password", { password: PASSWORD });
  const survivor = await leaderOf(store);
  for (const name of ["kim", "a-misplaced-password"]) assert.equal((await as(store, survivor)("POST", COUCH_SESSION, { name, password: "wrong" })).status, 401);
  const { refusals } = await store.call("GET", survivor, "/v1/access");
  assert.deepEqual([refusals[0].who, refusals[1].who], [undefined, "kim"]);

  const others = nodes.filter((node) => node !== survivor);
  for (const node of others) await store.kill(node);
  const [kept, ended] = await Promise.all([logIn(store, survivor, PASSWORD), logIn(store, survivor, PASSWORD)]);
  const logOut = async () => (await as(store, survivor, ended)("DELETE", SESSION)).status;
  assert.deepEqual([await logOut(), await logOut()], [503, 503]);
  assert.deepEqual(await Promise.all([kept, ended].map((cookie) => statusAt(store, survivor, cookie))), [200, 401]);

  for (const node of others) store.start(node);
  await store.ready();
  await endsEverywhere(store, ended);
  assert.equal(await logOut(), 204);
  for (const node of nodes) assert.equal((await as(store, node, kept)("PUT", key("pages", "kim/a"), 1)).status, 200);
  await store.call("DELETE", "eu", `${SESSION}/keys`);
  await endsEverywhere(store, kept);
});
