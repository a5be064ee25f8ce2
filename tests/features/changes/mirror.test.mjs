// `atoll changes --to` keeps PostgreSQL equal to a collection. CHANGES sets the size of the backlog whose delivery rate is printed.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { ask, call, dice, processes, takePort, until } from "../../support/store.mjs";
import { cut, remove } from "../majority/regions.mjs";
import { AUTHORIZATION, WITH_POSTGRES, startReceiver } from "./postgres.mjs";

const CHANGES = Number(process.env.CHANGES ?? 20_000);
const KEYS = "/v1/collections/orders/keys";

/**
 * Starts three regions, the receiver, and a sender that knows only eu.
 * @param {import("node:test").TestContext} t
 * @param {string} type
 */
async function start(t, type) {
  const [receiver, port] = [await startReceiver(t), await takePort()];
  const store = await processes({ collections: [{ name: "orders", type }], failoverAfter: "1s" });
  t.after(() => store.stop());
  /** @type {(servers?: string) => unknown} */
  const startSender = (servers = Object.values(store.servers).join()) => store.run("sender", [
    "changes", "--collection", "orders", "--follow", "--writes", "--to", receiver.url, "--to-authorization", AUTHORIZATION,
    "--checkpoint", join(store.directory, "checkpoint"), "--metrics-listen", `127.0.0.1:${port}`, "--server", servers,
  ]);
  /** @type {(name: string) => Promise<number>} */
  const metric = async (name) => Number(`${(await ask("GET", `http://127.0.0.1:${port}/metrics`)).bytes}`.split(`\natoll_changes_${name} `)[1].split("\n")[0]);
  /** @type {(region: string) => Promise<void>} */
  const equals = (region) => until(`the mirror equals ${region}`, async () => {
    const { items } = await store.call("GET", region, `${KEYS}?values=true&limit=1000`);
    assert.deepEqual(await receiver.query("select key, value from atoll_rows order by key"), items.map(({ key, value }) => ({ key, value })));
  });
  startSender(store.servers.eu);
  await until("the empty snapshot is delivered", async () => (await metric("delivered_total")) >= 2);
  return { store, receiver, startSender, metric, equals };
}

test("the mirror survives conflicts, a partition, and kills of the sender, its region and the receiver", WITH_POSTGRES, async (t) => {
  const [{ store, receiver, startSender, metric, equals }, below] = [await start(t, "Document"), dice(1)];
  /** @type {(...regions: string[]) => Promise<void>} */
  const write = async (...regions) => {
    for (let n = 0; n < 150; n++) {
      const [region, method] = [regions[below(regions.length)], ["PUT", "PATCH", "DELETE"][below(3)]];
      const body = method === "DELETE" ? undefined : { [region]: n, total: below(1000) };
      const { status } = await ask(method, `${store.servers[region]}${KEYS}/k${below(200)}`, body);
      assert.ok(status === 200 || (status === 404 && !body), `${method} in ${region}: ${status}`);
    }
  };
  await write("eu", "us", "ap");
  await store.kill("sender");
  await write("eu", "us", "ap");
  startSender(store.servers.eu);
  await cut(store, "eu", "pause");
  await write("eu", "us", "ap");
  await equals("eu");
  await until("the lag shows the partition", async () => (await metric("lag_seconds")) > (await metric("delivery_lag_seconds")) + 12);

  await receiver.kill();
  await write("eu", "us");
  await until("the metrics show the outage", async () => (await metric('failures_total{side="receiver"}')) > 0 && (await metric("delivery_lag_seconds")) > 6);
  await store.kill("sender");
  startSender(store.servers.eu);
  await receiver.start();
  await equals("eu");

  // The mirror now has writes that only eu has, and must still make progress without eu.
  /** @type {(region: string) => Promise<void>} */
  const follows = async (region) => {
    await write(region);
    await store.call("PUT", region, `${KEYS}/${region}`, {});
    await until(`the sender has the changes of ${region}`, async () => (await receiver.query(`select from atoll_rows where key = '${region}'`)).length === 1);
  };
  await store.kill("sender");
  startSender();
  await follows("us");
  await store.kill("us");
  await follows("ap");
  store.start("us");
  await until("the partition ends", () => cut(store, "eu", "resume"));
  await store.ready();
  for (const region of store.regions) await equals(region);
  assert.notDeepEqual((await store.call("GET", "us", "/v1/conflicts")).conflicts, []);
  assert.deepEqual(await receiver.query("select generation::int from atoll_streams"), [{ generation: 1 }], "no second snapshot hid a missed change");

  await store.kill("sender");
  const count = async () => Number((await receiver.query("select count(*) from atoll_rows where key like 'bulk%'"))[0].count);
  for (let first = 0; first < CHANGES; first += 500) {
    const put = (_, n) => ({ collection: "orders", key: `bulk${first + n}`, put: { state: "paid", total: n } });
    await store.call("POST", "eu", "/v1/batch", { operations: Array.from({ length: Math.min(500, CHANGES - first) }, put) });
  }
  await store.settle();
  const began = performance.now();
  startSender();
  await until("the backlog is delivered", async () => (await count()) === CHANGES, 600);
  t.diagnostic(`${Math.round((1000 * CHANGES) / (performance.now() - began))} changes per second`);
});

test("a write that is lost with a removed region disappears from the mirror", WITH_POSTGRES, async (t) => {
  const { store, startSender, equals } = await start(t, "Register");
  await store.call("PUT", "eu", `${KEYS}/kept`, 1);
  await store.settle();
  await cut(store, "eu", "pause");
  await store.call("PUT", "eu", `${KEYS}/lost`, 1);
  await equals("eu");
  await store.kill("eu");
  await store.kill("sender");
  startSender();
  await remove(store, "eu", "us");
  assert.equal((await ask("GET", `${store.servers.us}${KEYS}/lost`)).status, 404);
  await equals("us");
});

test("the documents of a deleted database disappear from the mirror", WITH_POSTGRES, async (t) => {
  const { store, equals } = await start(t, "Revisions");
  const couch = `${store.servers.eu}/couch/orders`;
  for (const database of ["ann", "bob"]) {
    await call("PUT", `${couch}/${database}`);
    await call("PUT", `${couch}/${database}/order`, { state: "open" });
  }
  await equals("eu");
  await call("DELETE", `${couch}/ann`);
  await equals("eu");
});
