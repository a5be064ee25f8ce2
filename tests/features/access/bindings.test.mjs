// The sample under `atoll dev`, and programs that have nothing but its bindings.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync, readFileSync, statSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { promisify } from "node:util";

import { PYTHON } from "../../sdk/languages.mjs";
import { dev } from "../../support/store.mjs";
import { as, key } from "./people.mjs";

test("the command line and both packages sign in by a binding, or by a password", async (t) => {
  const store = await dev("../../../manifests/samples/users.yaml");
  t.after(() => store.stop());
  const env = { SERVICE_BINDING_ROOT: join(store.directory, "data", "bindings") };
  const run = async (program, ...words) => (await promisify(execFile)(program, words, { env, cwd: "../../sdk" })).stdout.trim();
  assert.equal(statSync(join(env.SERVICE_BINDING_ROOT, "cart-shop", "password")).mode & 0o77, 0);
  assert.ok(!existsSync(join(env.SERVICE_BINDING_ROOT, "cart-shop", "redis-uri")));
  assert.equal((await as(store, "us")("GET", key("carts", "a"))).status, 401);
  await store.call("PUT", "eu", "/v1/access/users/reporting/password", { password: "grün und lang" });

  await run(process.env.ATOLL, "--binding", "cart", "put", "carts", "a", '{"tea":1}');
  await assert.rejects(run(process.env.ATOLL, "--binding", "reporting", "put", "carts", "a", "{}"), /reporting may not write in carts/);
  assert.equal(await run(PYTHON, "-c", `
from atoll import Client
Client.bound("cart").patch("carts", "a", {"milk": 2})
print(Client("${store.servers.eu}", user="reporting", token="grün und lang").get("carts", "a").value["tea"])`), "1");
  assert.equal(await run(process.execPath, "--input-type=module", "-e", `
import { Client } from "atoll-client";
import { bound } from "atoll-client/binding";
await bound("cart-shop").patch("carts", "a", { tea: 3 });
const reporting = new Client("${store.servers.eu}", { user: "reporting", token: async () => "grün und lang" });
console.log(JSON.stringify((await reporting.get("carts", "a")).value));`), '{"milk":2,"tea":3}');
  await assert.rejects(run(PYTHON, "-c", "import atoll; atoll.Client.bound()"), /cannot select an atoll service binding.*cart-shop/);
});

test("a binding has the HTTP and Redis addresses of the preferred region", async (t) => {
  const store = await dev("bindings.yaml");
  t.after(() => store.stop());
  await store.links("pause");
  for (const [user, first, second] of [["near", "us", "eu"], ["supplied", "eu", "us"]]) {
    const file = (name) => readFileSync(join(store.directory, "data", "bindings", `${user}-shop`, name), "utf8");
    assert.equal(file("uri"), store.servers[first]);
    assert.equal(file("endpoints"), `${store.servers[first]},${store.servers[second]}`);
    assert.equal(file("redis-uri"), `redis://${user}:${file("password")}@${file("redis-host")}:${file("redis-port")}`);

    const socket = connect({ host: file("redis-host"), port: Number(file("redis-port")), signal: AbortSignal.timeout(60_000) });
    socket.write(`AUTH ${user} ${file("password")}\r\nSET ${user} 1\r\nQUIT\r\n`);
    assert.equal(await text(socket), "+OK\r\n".repeat(3));
    const status = async (region) => (await as(store, region, file("password"))("GET", key("cache", user))).status;
    assert.deepEqual([await status(first), await status(second)], [200, 404]);
  }
});
