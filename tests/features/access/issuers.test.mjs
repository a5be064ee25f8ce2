// JWTs: of a real provider where Go has built one, and wrong ones.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";

import { needs } from "../../support/needs.mjs";
import { call, takePort, until } from "../../support/store.mjs";
import { OWN, as, basic, closed, key, may, signer } from "./people.mjs";

const PROVIDER = "node_modules/.bin/provider";

/** The ID token of one of the provider's people, by the flow that a browser takes. */
async function idToken(url, client = "web") {
  const step = async (to, form) => new URL((await fetch(to, { redirect: "manual", ...(form && { method: "POST", body: new URLSearchParams(form) }) })).headers.get("location"), url);
  const redirect_uri = `${url}back`;
  const login = await step(`${url}auth?${new URLSearchParams({ client_id: client, redirect_uri, response_type: "code", scope: "openid" })}`);
  const back = await step(await step(`${url}login/username`, { id: login.searchParams.get("authRequestID"), username: "test-user2", password: "verysecure" }));
  const body = new URLSearchParams({ grant_type: "authorization_code", code: back.searchParams.get("code"), redirect_uri });
  return (await (await fetch(`${url}oauth/token`, { method: "POST", body, headers: basic(client, "secret") })).json()).id_token;
}

test("a provider's tokens count while it is away, and stop when it has new keys", needs(PROVIDER), async (t) => {
  const store = await closed(t, { nodes: ["eu", "us"] });
  const url = `http://127.0.0.1:${await takePort()}/`;
  const provide = () => (store.run("provider", [new URL(url).host], PROVIDER), until("it answers", () => call("GET", `${url}.well-known/openid-configuration`)));
  await provide();
  await store.call("PUT", "eu", "/v1/access/issuers/company", { url, audience: "web" });
  await store.call("PUT", "eu", "/v1/access/users/staff", { permissions: OWN, identities: [{ issuer: "company" }] });
  await store.settle();
  const statuses = async (token) => String(await Promise.all(store.regions.map(async (region) => (await as(store, region, token)("PUT", key("pages", "id2/a"), 1)).status)));
  const old = await idToken(url);
  assert.deepEqual([await statuses(old), await statuses(await idToken(url, "other"))], ["200,200", "401,401"]);

  await Promise.all(["provider", ...store.regions].map((name) => store.kill(name)));
  store.regions.forEach((region) => store.start(region));
  await store.ready();
  assert.equal(await statuses(old), "200,200");

  await provide();
  const began = Date.now();
  await until("old tokens stop", async () => (await statuses(old)) === "401,401", 60);
  t.diagnostic(`old tokens stopped after ${Date.now() - began} ms`);
  assert.equal(await statuses(await idToken(url)), "200,200");
});

test("a wrong token is refused with its reason", async (t) => {
  const store = await closed(t, { nodes: ["eu"] });
  const [{ jwt, issuer }, stranger, now] = [signer(), signer(), Date.now() / 1000];
  await store.call("PUT", "eu", "/v1/access/issuers/company", issuer);
  await store.call("PUT", "eu", "/v1/access/users/staff", { permissions: OWN, identities: [{ issuer: "company", claims: { groups: "staff" } }] });
  const right = (claims, header) => jwt({ groups: ["all", "staff"], ...claims }, header);
  const write = (token, name = "ann/a") => as(store, "eu", token)("PUT", key("pages", name), 1);
  assert.equal((await write(right())).status, 200);
  const [head, , signature] = right().split(".");
  for (const [token, reason] of [
    [right({ iss: "https://other.example.org" }), /this store does not trust/],
    [right({ iss: undefined }), /has no issuer/],
    [right({ aud: "shop" }), /another audience/],
    [right({ aud: undefined }), /another audience/],
    [right({ exp: now - 1 }), /has expired/],
    [right({ exp: undefined }), /has no expiry time/],
    [right({ nbf: now + 300 }), /not valid yet/],
    [right({ sub: "" }), /has no subject/],
    [right({}, { alg: "none" }), /unsupported algorithm none/],
    [right({}, { alg: "HS256" }), /unsupported algorithm HS256/],
    [right({}, { alg: "ES256" }), /does not match its signing key/],
    [right({}, { kid: "two" }), /signed with an unknown key/],
    [right({}, { crit: ["b64"] }), /requires unsupported extensions/],
    [stranger.jwt({ groups: "staff" }), /invalid signature/],
    [[head, right({ sub: "bob" }).split(".")[1], signature].join("."), /invalid signature/],
    [right({ filler: "x".repeat(12_288) }), /longer than 16 KiB/],
    [right({}, { typ: "application/Logout+JWT" }), /is a logout token/],
    [right({ cnf: { jkt: "x" } }), /bound to a sender/],
    ["eyJ.x.y", /is malformed/],
    ["letmein", /neither a token/],
    [`atoll_root_${"0".repeat(64)}`, /invalid or revoked/],
  ]) {
    const { status, json, headers } = await write(token);
    assert.match(json.detail, reason);
    assert.deepEqual([status, headers.has("www-authenticate")], [401, true], json.detail);
  }

  assert.match((await write(right({ groups: "guests" }))).json.detail, /is valid, but no user/);
  assert.equal((await write(right({ sub: "ann/x" }), "ann/x/a")).status, 403);
  assert.equal((await write(right({ sub: "ann/x" }), "ann%2Fx/a")).status, 200);
  await store.call("PUT", "eu", "/v1/access/users/readers", { permissions: [may("Read", "hits")], identities: [{ issuer: "company" }] });
  assert.deepEqual((await as(store, "eu", right())("GET", "/v1/access/me")).json.users, ["readers", "staff"]);

  const brief = right({ exp: Date.now() / 1000 + 2 });
  await assert.rejects(as(store, "eu", brief)("GET", "/v1/changes?follow=true"), /terminated/);
  assert.match((await write(brief)).json.detail, /expired/);
});

test("a partitioned read-only region follows the provider's keys, also for cookies", async (t) => {
  const store = await closed(t, { ofNode: (/** @type {string} */ node) => (node === "ap" ? { role: "ReadOnly" } : {}) });
  const [old, rotated, port] = [signer(), signer(), await takePort()];
  let published = old.issuer.jwks;
  const provider = createServer((_, response) => response.end(JSON.stringify(published)));
  await once(provider.listen(port, "127.0.0.1"), "listening");
  t.after(() => provider.close().closeAllConnections());
  await store.call("PUT", "eu", "/v1/access/issuers/company", { url: old.issuer.url, audience: "atoll", jwksUrl: `http://127.0.0.1:${port}/` });
  await store.call("PUT", "eu", "/v1/access/users/staff", { permissions: OWN, identities: [{ issuer: "company" }] });
  await store.settle();
  const status = async (/** @type {string | {cookie: string}} */ who) => (await as(store, "ap", who)("GET", "/v1/access/me")).status;
  const logIn = async (/** @type {string} */ jwt) => ({ cookie: (await as(store, "eu", jwt)("POST", "/v1/access/session")).headers.get("set-cookie").split(";")[0] });
  const before = await logIn(old.jwt());
  await until("ap accepts the cookie", async () => (await status(before)) === 200);
  await store.links("pause");

  published = rotated.issuer.jwks;
  const after = await until("eu accepts the new key", () => logIn(rotated.jwt()));
  await until("ap accepts the new key", async () => (await status(after)) === 200);
  assert.deepEqual([await status(before), await status(old.jwt())], [401, 401]);
});
