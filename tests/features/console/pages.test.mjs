// Each page and action of the console.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { test } from "node:test";

import { admit, may } from "../access/people.mjs";
import { ask, dev, until } from "../../support/store.mjs";
import { WITH_BROWSER, inspect, relay, visit } from "./browser.mjs";
import { many, shop } from "./ledger.mjs";

const MARKUP = '<img src=x onerror="alert(1)"><script>alert(2)</script>';

test("the tour, by hand: cut, write on both sides, heal, and decide", WITH_BROWSER, async (t) => {
  const store = await dev("../../../manifests/samples/three-regions.yaml", "--wan", "40ms");
  t.after(() => store.stop());
  const address = await relay(store);
  const page = await visit(t, address);
  await page.shows(/^✓Healthy$/);
  assert.deepEqual([(await ask("GET", address)).status, (await ask("GET", new URL("/wrong/eu/v1/status", address))).status], [403, 403]);
  await inspect(page, "well");

  await page.evaluate(() => (window.isSamePage = true));
  await page.press("Partition ap");
  await page.locator(".finding").first().filter({ hasText: /\bap\b/ }).waitFor();
  await until("the map shows it", async () => (await page.locator(".map .link.warn").count()) === 4);
  await until("it is announced", async () => /New finding/.test(await page.locator("#notice").textContent()));
  assert.deepEqual(await page.evaluate(() => [window.isSamePage, document.activeElement.textContent]), [true, "Heal ap"]);
  await inspect(page, "store");
  await page.getByText("Runbook").first().click();
  await page.shows("Meaning.");
  await inspect(page);

  await page.follow("Data");
  await page.follow("pages");
  for (const [region, text] of [["eu", "Hello from Europe"], ["ap", "Hello from Asia"]]) {
    await page.getByLabel("Region").selectOption(region);
    await page.enter("Key name", "home");
    await page.press("Open");
    await page.shows("key does not exist");
    await page.enter("Value", `"${text}"`);
    await page.press("Save");
    await page.getByRole("button", { name: "Delete" }).waitFor();
  }
  await page.follow("Store");
  await page.press("Heal ap");
  await page.shows(/^✓Healthy$/);
  await store.settle();
  await page.follow("Conflicts");
  await page.follow("Resolved");
  await page.shows("Resolved by the policy");
  await page.press("Keep the version from eu");
  await until("all show it", async () => (await store.call("GET", "us", "/v1/collections/pages/keys/home")) === "Hello from Europe");
});

test("what is absent is never green, also behind a proxy with a prefix", WITH_BROWSER, async (t) => {
  const store = await shop(t, { nodes: ["eu", "us", "ap"] });
  const proxy = createServer((asked, answer) => {
    if (!asked.url.startsWith("/tools/atoll/")) return answer.writeHead(404).end();
    const passed = request(store.servers.eu + asked.url.slice("/tools/atoll".length), { method: asked.method, headers: asked.headers });
    return asked.pipe(passed).on("response", (got) => got.pipe(answer.writeHead(got.statusCode, got.headers))).on("error", () => answer.writeHead(502).end());
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => (proxy.close(), proxy.closeAllConnections()));
  const page = await visit(t, `http://127.0.0.1:${proxy.address().port}/tools/atoll/`);
  await page.shows(/^✓Healthy$/);
  assert.equal(await page.getByRole("button", { name: /Partition/ }).count(), 0);
  store.processes.ap.kill("SIGKILL");
  await page.shows(/Last seen .* ago/);
  await page.shows("RegionSilent");
  await inspect(page, "silent");
  store.processes.eu.kill("SIGKILL");
  await page.shows(/Showing data from/);
  assert.equal(await page.locator(".good").count(), 0);
});

test("sixteen regions are a table", WITH_BROWSER, async (t) => {
  const store = await shop(t);
  const page = await visit(t, `${store.servers.eu}/console/`);
  const [{ status, links: [link] }] = await until("a link streams", async () => {
    const { regions } = await store.call("GET", "eu", "/v1/overview");
    return regions[0].links[0].state === "Streaming" && regions;
  });
  const names = many(16, (n) => `region-${n}`);
  const regions = names.map((to) => ({ region: to, status, links: names.filter((from) => from !== to).map((from) => ({ ...link, from, to })) }));
  await page.route("**/v1/overview", (route) => route.fulfill({ json: { findings: [], regions } }));
  await page.shows("16 of 16");
  assert.deepEqual([await page.locator(".map").count(), await page.getByRole("group", { name: "Links" }).locator(".good").count()], [0, 240]);
  await inspect(page, "sixteen");
  regions[0].error = "region region-0 currently has no leader";
  await page.shows(/Health unknown/);
  await page.shows(/Incomplete status/);
  regions[0].status = { ...status, leads: false };
  await page.getByRole("group", { name: "Regions" }).getByText("Unknown", { exact: true }).waitFor();
});

test("of 1,000 conflicts of two kinds, one is resolved, and then the rest of its kind in the same way", WITH_BROWSER, async (t) => {
  const store = await shop(t);
  const [expiresAt, order] = ["2099-01-01T00:00:00.000Z", { customer: "Ann", items: { tea: 1, milk: 1 }, address: "1 Reef Road", gift: false }];
  const keys = many(1000, (n) => `order-${1000 + n}`);
  await store.write("eu", "orders", keys.map((key) => ({ key, put: order, expiresAt })));
  await store.apart(async () => {
    await store.write("eu", "orders", keys.map((key) => ({ key, put: { ...order, items: { tea: 3, milk: 1 } }, expiresAt })));
    await store.write("us", "orders", keys.slice(0, 500).map((key) => ({ key, put: { ...order, address: "7 Lagoon Lane", gift: true }, expiresAt })));
    await store.write("us", "orders", keys.slice(500).map((key) => ({ key, delete: true })));
  });
  const page = await visit(t, `${store.servers.eu}/console#Conflicts?kind=write-write`);
  await page.shows("Which is correct?");
  await page.shows("/items/tea");
  assert.deepEqual(JSON.parse(await page.getByLabel("New value").inputValue()), { ...order, items: { tea: 3, milk: 1 }, address: "7 Lagoon Lane", gift: true });
  await inspect(page, "fields");
  await page.press("Keep the version from us");
  await page.press(/similar conflicts/);
  await page.shows("applies to 499 conflicts");
  await inspect(page);
  const changed = (await store.open("kind=write-write")).slice(0, 2).map(({ key }) => key);
  await store.write("eu", "orders", changed.map((key) => ({ key, put: "meanwhile" })));
  await page.press("Apply to 499 conflicts");
  await page.confirm();
  await page.shows("Resolved 497 of 499 conflicts.");
  for (const key of changed) await page.getByRole("row", { name: `${key} the conflict has changed since it was read` }).waitFor();

  await store.settle();
  await store.atoll("eu", "verify");
  assert.deepEqual([(await store.open("kind=write-write")).length, (await store.open("kind=update-delete")).length], [0, 500]);
  const { items } = await store.call("GET", "us", "/v1/collections/orders/keys?values=true&limit=500");
  const found = items.map((item) => (changed.includes(item.key) ? item.value : `${item.value.address} ${item.expiresAt}`));
  assert.deepEqual(new Set(found), new Set(["meanwhile", `7 Lagoon Lane ${expiresAt}`]));

  await page.getByLabel("Kind").selectOption("update-delete");
  await page.shows("A delete conflicts with a concurrent update");
  await store.write("us", "orders", [{ key: await page.locator(".conflict-list [aria-current] .name").textContent(), put: "meanwhile" }]);
  await store.settle();
  await page.press("Delete the key");
  await page.confirm();
  await page.shows("Not resolved: the conflict has changed since it was read");
  await page.follow("Advice");
  await page.shows("A Document prevents");
  await inspect(page, "advice");
});

test("values survive editing, and nothing that is stored runs", WITH_BROWSER, async (t) => {
  const store = await shop(t);
  const address = `${store.servers.eu}/v1/collections/pages/keys`;
  await ask("PUT", `${address}/a%2Fb`, '{"id":9223372036854775807,"price":1.50,"note":"🍵"}', { "atoll-expires-after": "1h" });
  await ask("PUT", `${address}/page`, MARKUP, { "content-type": "text/html" });
  await ask("PUT", `${address}/picture`, '<svg xmlns="http://www.w3.org/2000/svg" onload="alert(3)"/>', { "content-type": "image/svg+xml" });
  await store.write("eu", "pages", [{ key: "large", put: "x".repeat(70_000) }, { key: "..", put: 1 }]);
  await store.call("PUT", "eu", "/couch/notes/ann");
  await store.apart(async () => {
    for (const region of ["eu", "us"]) {
      await store.write(region, "articles", [{ key: MARKUP, put: { [MARKUP]: MARKUP + region } }]);
      await store.write(region, "people", [{ key: region + MARKUP, put: { email: MARKUP } }]);
      await store.call("PUT", region, "/couch/notes/ann/a", { region });
    }
  });
  const page = await visit(t, `${store.servers.eu}/console/#Data?collection=pages`);
  const open = async (key) => (await page.enter("Key name", key), await page.press("Open"), page.getByRole("heading", { name: key, exact: true }).waitFor());

  const { expiresAt } = await store.read("pages", "a/b");
  await page.follow("a/b");
  await page.enter("Value", (await page.getByLabel("Value").inputValue()).replace("🍵", "🍵🥛"));
  await inspect(page, "data");
  await page.press("Save");
  await page.shows("Saved.");
  assert.equal(String((await ask("GET", `${address}/a%2Fb`)).bytes), '{"id":9223372036854775807,"price":1.50,"note":"🍵🥛"}');
  assert.equal((await store.read("pages", "a/b", "eu")).expiresAt, expiresAt);

  await open("..");
  await store.write("eu", "pages", [{ key: "..", put: 2 }]);
  for (const [text, refusal] of [["three", "Invalid JSON"], ["3", "the key has changed since"]]) {
    await page.enter("Value", text);
    await page.press("Save");
    await page.shows(refusal);
  }
  await open("large");
  await page.shows("Download JSON, 70,002 bytes");
  await page.press("Delete");
  await page.confirm();
  await page.shows("key does not exist");
  await open("picture");
  await open("page");
  const [download] = await Promise.all([page.waitForEvent("download"), page.press(/Download text\/html/)]);
  assert.equal(readFileSync(await download.path(), "utf8"), MARKUP);

  for (const [collection, fields, verb, expected] of [
    ["votes", { Amount: "9007199254740993" }, "Add", "9007199254740993"],
    ["carts", { "New element": '"tea"' }, "Add", '"tea"'],
    ["profiles", { Field: "name", JSON: '"Bob"' }, "Change", '"Bob"'],
  ]) {
    await page.open(`Data?collection=${collection}`);
    await open("a");
    for (const [label, text] of Object.entries(fields)) await page.getByRole("textbox", { name: label }).fill(text);
    await page.press(verb);
    await page.locator(".count, table").getByText(expected).or(page.locator(".count", { hasText: expected })).waitFor();
    await inspect(page);
    if (collection === "votes") continue;
    await page.press("Remove");
    await page.confirm();
    await until("it is removed", async () => !JSON.stringify((await store.read(collection, "a", "eu")).value ?? "").includes(expected));
  }
  await page.open("Data?collection=pads");
  await open("home");
  await page.press("Show");
  await page.locator(".version .failure").waitFor();
  await page.open("Data?collection=people");
  await page.enter("Where field", "email");
  await page.enter("Compared with", MARKUP);
  await page.press("Find");
  await page.shows("Sorted by the index");
  await page.follow(`us${MARKUP}`);
  await page.open("Data?collection=articles");
  await page.follow(MARKUP);
  await page.shows("This key has conflicting versions");

  await page.follow("Conflicts");
  await page.follow("Advice");
  await page.shows("Hot keys");
  await page.follow("Open");
  for (const [kind, answer] of [[/unique/, `Keep the value in eu${MARKUP}`], [/revisions/, "Keep the version from us"], [/articles/, "Write value"]]) {
    await page.follow(kind);
    await inspect(page);
    await page.press(answer);
    if (kind.test("unique")) await page.confirm();
    await page.shows("The resolution replicates to all regions.");
  }
  await page.shows("No open conflicts.");
  assert.equal(await page.locator("main img, main script").count(), 0);
});

test("people sign in, see what they may, and keep what they typed", WITH_BROWSER, async (t) => {
  const store = await shop(t);
  store.token = await admit(store, "root", { administration: "Grant", permissions: [may("Read Write", "*")] });
  const reader = await admit(store, "reporting", { permissions: [may("Read", "*")] });
  await admit(store, "checkout", { permissions: [may("Read Write", ["carts", "orders"], "eu/")] });
  await store.call("PUT", "eu", "/v1/access/users/root/password", { password: "long enough" });
  await store.call("PUT", "eu", "/v1/access", { closed: true });
  await store.apart(() => Promise.all(["eu", "us"].map((region) => store.write(region, "orders", [{ key: "1", put: region }]))));
  const page = await visit(t, `${store.servers.eu}/console/`);
  const signIn = async (user, password) => {
    await page.getByRole("dialog").getByLabel("User").fill(user);
    await page.enter("Password", password);
    await page.keyboard.press("Enter");
  };
  await signIn("root", "a guess");
  await page.shows("incorrect user name or password");
  await inspect(page);
  await signIn("", reader);
  await page.shows("Reachable regions");
  const buttons = () => page.locator("main button:not(.choice)").allTextContents();
  await page.follow("Conflicts");
  await page.shows("Which is correct?");
  assert.deepEqual(await page.getByRole("main").getByRole("button").allTextContents(), ["Search"]);
  await page.goto(`${store.servers.eu}/console/#Data?collection=orders&key=1`);
  await page.shows("This key has conflicting versions");
  assert.deepEqual(await buttons(), ["Open", "Compare again"]);
  await ask("PUT", `${store.servers.eu}/v1/collections/orders/keys/1`, 1, { authorization: `Bearer ${reader}` });
  await page.press("Sign out reporting");

  await signIn("root", "long enough");
  await page.enter("Value", '"typed"');
  for (const { id, session } of (await store.call("GET", "eu", "/v1/access/users/root")).tokens) if (session) await store.call("DELETE", "eu", `/v1/access/users/root/tokens/${id}`);
  await page.press("Save");
  await page.confirm();
  await page.shows("Your session has ended");
  await signIn("root", "long enough");
  await page.shows("Saved.");
  assert.equal((await store.read("orders", "1", "eu")).value, "typed");

  await page.follow("Users");
  await page.getByRole("row", { name: /reporting PUT .* orders 403/ }).waitFor();
  await page.press(/checkout/);
  await page.shows("eu/…");
  await inspect(page, "people");
  await page.enter("New user name", "eve");
  await page.press("Add");
  await page.getByRole("heading", { name: "eve" }).waitFor();
  await page.getByText("Edit permissions").click();
  await page.press("Save");
  await page.confirm();
  await page.getByRole("rowheader", { name: "pages" }).waitFor();
  await page.press("Create token");
  const token = await page.getByText(/^atoll_eve_/).textContent();
  const status = async () => (await ask("GET", `${store.servers.eu}/v1/collections/pages/keys`, undefined, { authorization: `Bearer ${token}` })).status;
  assert.equal(await status(), 200);
  await page.press("Revoke");
  await page.confirm();
  await until("it is revoked", async () => (await status()) === 401);
  await page.press("Remove user");
  await page.confirm();
  await page.getByRole("button", { name: /^eve/ }).waitFor({ state: "detached" });
});
