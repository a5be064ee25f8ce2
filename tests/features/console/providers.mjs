// OIDC providers on loopback. Each has the client `console`, and the person `kim` with the group `staff` and the realm role `reader`.
import { spawn } from "node:child_process";
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";

import OidcProvider from "oidc-provider";

import { call, takePort, until } from "../../support/store.mjs";

/**
 * @typedef {object} Provider
 * @property {string} url
 * @property {() => Promise<void>} rotate Replaces the signing key, and withdraws the old one.
 * @property {(popup: import("playwright-core").Page) => Promise<void>} logIn
 */
/** @typedef {(test: import("node:test").TestContext, redirectUri: string, secret?: string) => Promise<Provider>} Start */

const PASSWORD = "a long password";

/** @type {Start} */
export async function oidcProvider(test, redirectUri, secret) {
  const port = await takePort();
  const url = `http://127.0.0.1:${port}`;
  const withNewKey = () =>
    new OidcProvider(url, {
      clients: [{ client_id: "console", redirect_uris: [redirectUri], ...(secret ? { client_secret: secret } : { token_endpoint_auth_method: "none" }) }],
      jwks: { keys: [generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" })] },
      cookies: { keys: [randomUUID()] },
      pkce: { required: () => true },
      claims: { openid: ["sub"], profile: ["groups", "realm_access"] },
      conformIdTokenClaims: false,
      findAccount: (/** @type {unknown} */ _, /** @type {string} */ sub) => ({
        accountId: sub,
        claims: () => ({ sub, realm_access: { roles: ["reader"] }, groups: ["staff", ...Array.from({ length: 199 }, () => randomUUID())] }),
      }),
    }).callback();
  let handle = withNewKey();
  const server = createServer((request, response) => handle(request, response));
  await once(server.listen(port, "127.0.0.1"), "listening");
  test.after(() => server.close().closeAllConnections());
  return {
    url,
    async rotate() {
      handle = withNewKey();
    },
    async logIn(popup) {
      await popup.locator("[name=login]").fill("kim");
      await popup.locator("[name=password]").fill(PASSWORD);
      await popup.getByRole("button", { name: "Sign-in" }).click();
      await popup.getByRole("button", { name: "Continue" }).click({ noWaitAfter: true });
    },
  };
}

/** Runs the distribution in KEYCLOAK_HOME. @type {Start} */
export async function keycloak(test, redirectUri, secret) {
  const port = await takePort();
  const base = `http://127.0.0.1:${port}`;
  const server = spawn(join(process.env.KEYCLOAK_HOME, "bin/kc.sh"), ["start-dev", "--db=dev-mem", "--http-host=127.0.0.1", `--http-port=${port}`], {
    env: { ...process.env, KC_BOOTSTRAP_ADMIN_USERNAME: "admin", KC_BOOTSTRAP_ADMIN_PASSWORD: PASSWORD },
    stdio: ["ignore", "inherit", "inherit"],
    detached: true,
  });
  test.after(() => server.exitCode ?? process.kill(-server.pid, "SIGKILL"));
  /** @param {string} method @param {string} path @param {unknown} [body] */
  const admin = async (method, path, body) => {
    const form = String(new URLSearchParams({ grant_type: "password", client_id: "admin-cli", username: "admin", password: PASSWORD }));
    const tokens = await call("POST", `${base}/realms/master/protocol/openid-connect/token`, form, { "content-type": "application/x-www-form-urlencoded" });
    return call(method, `${base}/admin/realms${path}`, body, { authorization: `Bearer ${tokens.access_token}` });
  };
  await until("Keycloak has started", () => admin("GET", ""), 600);
  const groups = { name: "groups", protocol: "openid-connect", protocolMapper: "oidc-group-membership-mapper", config: { "claim.name": "groups", "full.path": "false", "id.token.claim": "true" } };
  const roles = { name: "roles", protocol: "openid-connect", protocolMapper: "oidc-usermodel-realm-role-mapper", config: { "claim.name": "realm_access.roles", multivalued: "true", "id.token.claim": "true" } };
  await admin("POST", "", {
    realm: "company",
    enabled: true,
    roles: { realm: [{ name: "reader" }] },
    groups: [{ name: "staff" }],
    clients: [{ clientId: "console", publicClient: !secret, secret, redirectUris: [redirectUri], attributes: { "pkce.code.challenge.method": "S256" }, protocolMappers: [groups, roles] }],
    users: [{ username: "kim", enabled: true, email: "kim@example.org", firstName: "Kim", lastName: "Lee", groups: ["/staff"], realmRoles: ["reader"], credentials: [{ type: "password", value: PASSWORD }] }],
  });
  return {
    url: `${base}/realms/company`,
    async rotate() {
      const providerType = "org.keycloak.keys.KeyProvider";
      const old = await admin("GET", `/company/components?type=${providerType}`);
      await admin("POST", "/company/components", { name: randomUUID(), providerType, providerId: "rsa-generated", config: { priority: ["200"] } });
      for (const { id, providerId } of old) if (providerId === "rsa-generated") await admin("DELETE", `/company/components/${id}`);
    },
    async logIn(popup) {
      await popup.locator("#username").fill("kim");
      await popup.locator("#password").fill(PASSWORD);
      await popup.locator("#kc-login").click({ noWaitAfter: true });
    },
  };
}
