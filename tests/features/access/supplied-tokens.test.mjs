// Tokens that an administrator supplies in POST /v1/access/users/NAME/tokens.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";

import { admit, as, closed, key, may } from "./people.mjs";

const TOKENS = "/v1/access/users/ann/tokens";
const newSecret = () => randomBytes(32).toString("hex");

test("supplied tokens", async (t) => {
  const store = await closed(t, { nodes: ["eu", "us"] });
  const ann = await admit(store, "ann", { permissions: [may("Read Write", "pages")] });
  const supply = (body, caller = store.token) => as(store, "eu", caller)("POST", TOKENS, body);
  const write = async (region, token) => (await as(store, region, token)("PUT", key("pages", "a"), 1)).status;
  const listed = async () => (await store.call("GET", "eu", "/v1/access/users/ann")).tokens;

  await t.test("a token works in another region until it is revoked, and a retry adds no second token", async () => {
    const secret = `${newSecret()}-+/=`;
    const { id, token } = (await supply({ token: `${secret}\n`, note: "vault" })).json;
    assert.equal(token, `atoll_ann_${secret}`);
    assert.equal((await supply({ token, note: "vault" })).json.id, id);
    assert.deepEqual((await listed()).filter(({ note }) => note === "vault").map((one) => one.id), [id]);
    await store.settle();
    assert.equal(await write("us", token), 200);
    await store.call("DELETE", "eu", `${TOKENS}/${id}`);
    assert.equal(await write("eu", token), 401);
  });

  await t.test("supplying a token needs Grant, even for one's own user", async () => {
    const token = `atoll_ann_${newSecret()}`;
    for (const caller of [ann, await admit(store, "ops", { administration: "Operate" })]) {
      assert.equal((await supply({ token }, caller)).status, 403);
    }
    assert.equal(await write("eu", token), 401);
    assert.equal(await write("eu", (await supply({}, ann)).json.token), 200);
  });

  await t.test("invalid input changes nothing, and the error does not quote the token", async () => {
    const [secret, existing] = [newSecret(), (await supply({})).json];
    const before = await listed();
    for (const [body, detail] of [
      ...["", secret.slice(0, 31), `${secret.repeat(4)}a`, `${secret}_a`, `${secret} a`, `${secret}é`].map((token) => [{ token }, /32 to 256/]),
      ...[null, 7, [secret]].map((token) => [{ token }, /must be a string/]),
      [{ token: `atoll_root_${secret}` }, /another user/],
      [{ token: secret, expiresIn: "0s" }, /expiresIn/],
      [{ token: existing.token, replaces: [existing.id] }, /cannot replace itself/],
    ]) {
      const response = await supply(body);
      assert.equal(response.status, 400, JSON.stringify(body));
      assert.match(response.json.detail, detail);
      assert.ok(!response.bytes.includes(secret.slice(0, 31)));
    }
    assert.deepEqual(await listed(), before);
  });
});
