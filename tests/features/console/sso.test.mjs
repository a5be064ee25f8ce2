// Single sign-on in Chromium against oidc-provider, or against Keycloak if KEYCLOAK_HOME is set.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

import { until } from "../../support/store.mjs";
import { as, closed, may } from "../access/people.mjs";
import { WITH_BROWSER, inspect, visit } from "./browser.mjs";
import { keycloak, oidcProvider } from "./providers.mjs";

/** @param {import("node:test").TestContext} t @param {string[]} nodes @param {string} [clientSecret] */
async function setUp(t, nodes, clientSecret) {
  const secrets = (process.env.ATOLL_SSO_SECRETS_DIR = mkdtempSync(join(tmpdir(), "atoll-sso-")));
  t.after(() => rmSync(secrets, { recursive: true }));
  if (clientSecret) writeFileSync(join(secrets, "console"), `${clientSecret}\n`);
  const store = await closed(t, { nodes });
  const address = `${store.servers.eu}/console/`;
  const provider = await (process.env.KEYCLOAK_HOME ? keycloak : oidcProvider)(t, address, clientSecret);
  await store.call("PUT", "eu", "/v1/access/issuers/company", { url: provider.url, audience: "console", sso: { clientId: "console", clientSecretFile: clientSecret && "console", scopes: ["profile"] } });
  await store.call("PUT", "eu", "/v1/access/users/staff", { permissions: [may("Read", "pages")], identities: [{ issuer: "company", claims: { groups: "staff", "realm_access.roles": "reader" } }] });
  await store.settle();
  const page = await visit(t, address);

  /** Starts without a session at the provider, and returns the new cookie. @returns {Promise<string>} */
  async function logIn() {
    await page.context().clearCookies();
    await page.reload();
    const [popup] = await Promise.all([page.waitForEvent("popup"), page.press("Sign in with company")]);
    const [response] = await Promise.all([page.waitForResponse(/sso\/callback$/), provider.logIn(popup)]);
    assert.equal(response.status(), 200, await response.text());
    await page.shows("Sign out");
    const cookie = await response.headerValue("set-cookie");
    assert.ok(cookie.length < 4096);
    return cookie.split(";")[0];
  }
  const me = (/** @type {string} */ cookie) => as(store, "eu", { cookie })("GET", "/v1/access/me");
  return { store, provider, page, logIn, me };
}

test("a confidential client logs in and out, a code works once, and the secret is not logged", WITH_BROWSER, async (t) => {
  const { store, page, logIn, me } = await setUp(t, ["eu"], "MARK: a+secret/100%");
  await page.shows("Sign in with company");
  await inspect(page);
  const [callback, cookie] = await Promise.all([page.waitForRequest(/sso\/callback$/), logIn()]);
  assert.deepEqual((await me(cookie)).json.users, ["staff"]);
  for (const [changes, detail] of [[{}, /invalid_grant/], [{ iss: "another" }, /iss parameter/]]) {
    const { status, json } = await as(store, "eu")("POST", "/v1/access/session/sso/callback", { ...callback.postDataJSON(), ...changes });
    assert.equal(status, 401);
    assert.match(json.detail, detail);
  }
  await page.press(/Sign out/);
  await page.shows("Sign in with company");
  assert.equal((await me(cookie)).status, 401);
  assert.match(store.printed("eu"), /"event":"login","who":"company#/);
  assert.doesNotMatch(store.printed("eu"), /MARK/);
});

test("a public client logs in after both kinds of keys have rotated, and without a quorum", WITH_BROWSER, async (t) => {
  const { store, provider, logIn, me } = await setUp(t, ["eu", "eu-1", "eu-2"]);
  const first = await logIn();
  await store.call("DELETE", "eu", "/v1/access/session/keys");
  await store.settle();
  assert.equal((await me(first)).status, 401);

  for (const node of ["eu-1", "eu-2"]) await store.kill(node);
  const second = await logIn();
  assert.equal((await me(second)).status, 200);

  await provider.rotate();
  // A node fetches unknown keys at most once in five seconds.
  const third = await until("the new signing key is accepted", logIn);
  assert.deepEqual((await me(third)).json.users, ["staff"]);
  assert.notEqual((await me(second)).status, 200);
});
