// A Counter with a minimum is never below zero, and all of it is sold.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

import { REGIONS, ask, dev, until } from "../../support/store.mjs";
import { at, cut, everywhere, key, reason, started } from "./regions.mjs";

const CONCERT = key("tickets", "concert");
const operate = (store, region, operations, headers) => at(store, region)("POST", `${CONCERT}/ops`, operations, headers);

test("1,000 are sold by three regions, of which one is let go and comes back", async (t) => {
  const store = await started(t);
  await operate(store, "us", { increment: 1000 });
  await store.settle();
  const shop = { sold: { eu: 0, us: 0, ap: 0 }, refused: { eu: 0, us: 0, ap: 0 }, lowest: 1000, mostInAp: 100, isOpen: true };
  const sold = () => shop.sold.eu + shop.sold.us + shop.sold.ap;
  const sellers = Promise.all([...REGIONS, ...REGIONS].map(async (region) => {
    while (shop.isOpen) {
      const answer = (region !== "ap" || shop.sold.ap < shop.mostInAp) && (await operate(store, region, { decrement: 1 }));
      if (answer.status === 200) shop.sold[region]++;
      if (answer.status === 409) shop.refused[region]++;
      const { status, json } = await at(store, region)("GET", CONCERT);
      if (status === 200) shop.lowest = Math.min(shop.lowest, json);
      await sleep(answer.status === 200 ? 10 : 100);
    }
  }));
  t.after(() => (shop.isOpen = false));

  await cut(store, "us", "pause");
  await until("some are sold", () => sold() > 150);
  await cut(store, "us", "resume");
  await cut(store, "ap", "pause");
  for (const region of ["eu", "us"]) await store.atoll(region, "settings", "changes=1s", "maxAge=3s");
  await until("ap is let go", async () => (await store.call("GET", "eu", "/v1/regions")).members.some(({ state }) => state === "Retired"));
  await until("the others have sold theirs", () => shop.refused.eu > 0 && shop.refused.us > 0);
  shop.mostInAp = 250;
  await until("ap goes on selling", () => shop.sold.ap >= 250);
  assert.match((await operate(store, "eu", { decrement: 1 })).json.detail, /0 left in this region, and [1-9]\d+ in other regions/);
  const stranded = /^atoll_stock_keys\{collection="tickets",state="stranded".* 1$/m;
  await until("the share of ap is reported", async () => stranded.test(String((await ask("GET", `${store.servers.eu}/metrics`)).bytes)));
  await cut(store, "ap", "resume");
  await until("the rest is sold", () => sold() >= 1000, 120);
  await sleep(1000);
  shop.isOpen = false;
  await sellers;
  await store.ready();
  assert.deepEqual([sold(), shop.lowest, await everywhere(store, CONCERT)], [1000, 0, [0, 0, 0]]);
  assert.match(String((await ask("GET", `${store.servers.eu}/metrics`)).bytes), /^atoll_rights_asked_total\{/m);
  t.diagnostic(`sold: ${JSON.stringify(shop.sold)}`);
});

test("an increment that two regions have taken is sold once", async (t) => {
  const store = await started(t);
  await store.links("pause");
  const restock = (region) => operate(store, region, { increment: 6 }, { "idempotency-key": "delivery" });
  assert.deepEqual((await Promise.all(REGIONS.map(restock))).map(reason), ["200", "200", "200"]);
  const sellOut = async (region) => {
    let sold = 0;
    while (sold < 20 && (await operate(store, region, { decrement: 1 }, { "atoll-timeout": "2s" })).status === 200) sold++;
    return sold;
  };
  let sold = (await Promise.all(REGIONS.map(sellOut))).reduce((sum, more) => sum + more);
  await store.links("resume");
  await store.settle();
  await until("all is sold", async () => (sold += await sellOut("ap")) >= 6);
  await store.settle();
  assert.deepEqual([sold, await everywhere(store, CONCERT)], [6, [0, 0, 0]]);
});

test("readers see nothing of rights; a reset and a restore need them, and a delete is refused", async (t) => {
  const store = await started(t);
  await store.call("PATCH", "eu", "/v1/admin/settings", { backup: { to: `file://${join(store.directory, "archive")}`, region: "eu" } });
  await operate(store, "eu", { increment: 90 });
  await store.settle();
  await until("it is archived", () => store.atoll("eu", "backup", "create", "before"));
  const tag = (await at(store, "us")("GET", CONCERT)).headers.get("etag");
  assert.equal(reason(await operate(store, "us", { decrement: 80 }, { "if-match": tag })), "200");
  assert.equal(String((await at(store, "us")("GET", "/v1/changes?collection=tickets")).bytes).trim().split("\n").length, 2);
  await store.settle();
  assert.equal(reason(await operate(store, "ap", { reset: true, increment: 200 })), "200");
  await store.settle();
  await store.atoll("eu", "restore", "--collection", "tickets", "--backup", "before", "--mode", "AsOf");
  await store.settle();
  assert.deepEqual(await everywhere(store, CONCERT), [90, 90, 90]);
  const refused = [
    await operate(store, "eu", { decrement: 91 }),
    await at(store, "eu")("DELETE", CONCERT),
    await operate(store, "eu", { increment: 1 }, { "atoll-expires-after": "1h" }),
    await operate(store, "eu", '{"share":["us",5]}'),
  ];
  assert.deepEqual(refused.map(reason), ["409 BoundReached", "409 TypeMismatch", "409 TypeMismatch", "400 InvalidValue"]);

  for (const region of REGIONS) await store.kill(region);
  store.start("ap");
  await until("ap answers", () => store.call("GET", "ap", CONCERT));
  assert.equal(reason(await operate(store, "ap", { decrement: 1 })), "503 NotInForce", "it might run on an old copy");
});

test("the commands of docs/majority.md answer as the page shows", async (t) => {
  const store = await dev(new URL("../../../manifests/samples/majority.yaml", import.meta.url).pathname);
  t.after(() => store.stop());
  const page = readFileSync(new URL("../../../docs/majority.md", import.meta.url), "utf8");
  const env = { PATH: `${dirname(process.env.ATOLL)}:${process.env.PATH}`, XDG_RUNTIME_DIR: store.directory, XDG_STATE_HOME: store.directory };
  const steps = [...page.matchAll(/^\$ (.*)\n(.*)$/gm)];
  assert.equal(steps.length, 5);
  for (const [, command, shown] of steps) {
    const { stdout } = await promisify(execFile)("sh", ["-c", command], { env });
    assert.match(stdout.trim(), new RegExp(`^${shown.replaceAll("…", ".+")}$`, "s"), command);
  }
});
