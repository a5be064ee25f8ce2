// Each data type × kind of conflict × action in the browser, and the stored result in every region.
// Without ALL_CONFLICTS=1, which `make nightly` sets, only a sample of the combinations runs.
import assert from "node:assert/strict";
import { test } from "node:test";

import { REGIONS, ask } from "../../support/store.mjs";
import { WITH_BROWSER, visit } from "./browser.mjs";
import { conflictStore } from "./conflict-store.mjs";

/** A prime, so that the sample has every kind and action. */
const SAMPLE_STEP = 7;
const EXPIRES_AT = "2099-01-01T00:00:00.000Z";
const KINDS = ["write-write", "create-create", "update-delete"];
const TEXTS = { base: "a\nb\nc\n", eu: "ä\nb\nc\n", us: "a\nb\nç\n", merge: "ä\nb\nç\n", value: "new\n🍵" };
const SCORES = { base: "1", eu: "2", us: "3.5", value: "4" };
const BUTTONS = { eu: /^Keep .*(from |-)eu$/, us: /^Keep .*(from |-)us$/, merge: /^Merge$/, value: /^(Write value|Create the Document)$/, delete: /^(Delete|Remove) the/ };

/** @typedef {Awaited<ReturnType<typeof conflictStore>>} Store */
/**
 * @typedef {object} Case
 * @property {string} key
 * @property {string} kind
 * @property {string} action
 * @property {string[]} offered
 * @property {string} input for the action `value`
 * @property {boolean} asks whether the console must ask first
 * @property {() => unknown} prepare
 * @property {(region: string) => unknown} diverge
 * @property {(region: string) => Promise<unknown>} read
 * @property {unknown} expected
 */

/** How each type writes a text, or deletes it if undefined, and what is then stored. @param {Store} store */
function dataTypes(store) {
  const batch = (operation) => (region, collection, key, text) => store.write(region, collection, [{ key, ...(text === undefined ? { delete: true } : { ...operation(text), expiresAt: EXPIRES_AT }) }]);
  const field = (operation) => (region, collection, key, text) => store.write(region, collection, [{ key, ...operation(text), expiresAt: EXPIRES_AT }]);
  const base64 = (/** @type {string} */ text) => Buffer.from(text).toString("base64");
  const media = (/** @type {string} */ mediaType) => batch((text) => ({ putBase64: base64(text), mediaType }));
  const redis = (command) => (region, _, key, text) => store.redis(region, command(key, text), ["PEXPIREAT", key, String(Date.parse(EXPIRES_AT))]);
  const both = (/** @type {string} */ type) => [`${type}-open`, `${type}-policy`];
  const json = { write: batch((put) => ({ put })), stored: (text) => text };
  const withOther = (text) => ({ other: 1, ...(text && { "a/b": text }) });
  return [
    { name: "json", collections: both("register"), merges: true, ...json },
    { name: "function", collections: ["merged", "failed"], kinds: ["write-write"], merges: true, ...json },
    { name: "text", collections: both("register"), write: media("text/markdown"), stored: (text) => text && `text/markdown ${base64(text)}` },
    { name: "bytes", collections: both("register"), write: media("image/png"), input: '"json"', stored: (text) => (text === TEXTS.value ? "json" : text && `image/png ${base64(text)}`) },
    { name: "field", collections: both("document"), merges: true, write: field((text) => ({ patch: { other: 1, "a/b": text ?? null } })), stored: withOther },
    { name: "whole", collections: [...both("document"), "delete-wins"], kinds: ["update-delete"], write: batch((text) => ({ patch: { text } })), input: JSON.stringify({ text: TEXTS.value }), stored: (text) => text && { text } },
    { name: "entry", collections: both("map"), merges: true, write: field((text) => ({ ops: text ? { put: withOther(text) } : { remove: ["a/b"] } })), stored: withOther },
    { name: "string", collections: ["cache"], write: redis((key, text) => (text ? ["SET", key, text] : ["DEL", key])), stored: (string) => string && { string } },
    { name: "hash", collections: ["cache"], write: redis((key, text) => (text ? ["HSET", key, "f", text, "other", "1"] : ["HDEL", key, "f"])), stored: (f) => ({ hash: { other: "1", ...(f && { f }) } }) },
    { name: "zset", collections: ["cache"], texts: SCORES, write: redis((key, text) => (text ? ["ZADD", key, text, "m", "1", "other"] : ["ZREM", key, "m"])), stored: (m) => ({ zset: { other: "1", ...(m && { m }) } }) },
  ];
}

/** @param {Store} store @returns {Generator<Case>} */
function* versionCases(store) {
  for (const { name, collections, kinds = KINDS, texts = TEXTS, merges, input, write, stored } of dataTypes(store)) {
    for (const [collection, kind] of collections.flatMap((one) => kinds.map((other) => [one, other]))) {
      const offered = Object.keys(BUTTONS).filter((action) => action !== "merge" || (merges && kind === "write-write" && !collection.endsWith("policy")));
      const results = { ...texts, ...(kind === "update-delete" && { us: undefined }) };
      for (const action of offered) {
        const [key, value] = [`${collection}-${name}-${kind}-${action}`, stored(results[action])];
        yield {
          key, kind, action, offered,
          input: input ?? texts.value,
          asks: results[action] === undefined || (action === "value" && input !== undefined),
          prepare: () => kind === "create-create" || write("eu", collection, key, texts.base),
          diverge: (region) => write(region, collection, key, results[region]),
          async read(region) {
            const item = await store.read(collection, key, region);
            return [item.siblings ?? (item.valueBase64 ? `${item.mediaType} ${item.valueBase64}` : item.value), item.expiresAt];
          },
          expected: [value, value && EXPIRES_AT],
        };
      }
    }
  }
}

/** @param {Store} store @returns {Generator<Case>} */
function* revisionAndConstraintCases(store) {
  const cases = (/** @type {string} */ kind, /** @type {object} */ results, /** @type {(key: string, action: string) => Partial<Case>} */ make) =>
    Object.entries(results).map(([action, expected]) => {
      const key = `${kind}-${action}`;
      return { key, kind, action, expected, offered: Object.keys(results), input: '{"by":"both"}', asks: action !== "value", prepare() {}, ...make(key, action) };
    });
  const fields = (/** @type {string[]} */ ...keys) => (region) => Promise.all(keys.map(async (key) => Object.keys((await store.read("people", key, region)).value ?? {}).join()));
  yield* cases("revisions", { eu: "eu", us: "us", value: "both", delete: "not_found" }, (key, action) => ({
    asks: action === "delete",
    diverge: (region) => store.call("PUT", region, `/couch/notes/ann/${key}`, { by: region }),
    read: (region) => ask("GET", store.couch(region, `ann/${key}?conflicts=true`)).then(({ json }) => json._conflicts ?? json.by ?? json.error),
  }));
  yield* cases("unique", { eu: ["email,name", "name"], us: ["name", "email,name"], delete: ["name", "name"] }, (key) => ({
    diverge: (region) => store.write(region, "people", [{ key: `${key}-${region}`, put: { email: key, name: region } }]),
    read: fields(`${key}-eu`, `${key}-us`),
  }));
  yield* cases("reference", { value: ["by", "boss,name"], delete: ["", "name"] }, (key) => ({
    prepare: () => store.write("eu", "people", [{ key, put: {} }]),
    diverge: (region) => store.write(region, "people", [region === "eu" ? { key, delete: true } : { key: `${key}-us`, put: { boss: key, name: region } }]),
    read: fields(key, `${key}-us`),
  }));
}

test("every offered action stores its result in all regions", WITH_BROWSER, async (t) => {
  const store = await conflictStore(t, REGIONS);
  const cases = [...[...versionCases(store)].filter((_, n) => process.env.ALL_CONFLICTS || n % SAMPLE_STEP === 0), ...revisionAndConstraintCases(store)];
  await Promise.all(cases.map((one) => one.prepare()));
  await store.apart(async () => {
    for (const region of ["eu", "us"]) await Promise.all(cases.map((one) => one.diverge(region)));
  });
  const { conflicts } = await store.call("GET", "ap", "/v1/inspect/conflicts?limit=1000&order=oldest");
  const page = await visit(t, `${store.servers.ap}/console/#Conflicts`);
  const buttons = page.locator("main .conflict button").filter({ hasNotText: /^Download/ });

  /** @type {string[]} */
  const ids = [];
  for (const { key, kind, action, offered, input, asks } of cases) {
    await t.test(key, async () => {
      // A deleted Document also has rows for its fields.
      const [row] = conflicts.filter((one) => one.key.includes(key)).sort((a, b) => (a.field ?? "").length - (b.field ?? "").length);
      assert.equal(row?.kind, kind);
      ids.push(row.id);
      await page.evaluate((hash) => (location.hash = hash), `Conflicts?id=${row.id}&search=${row.id}`);
      await page.locator(`.conflict a[href$="${row.id}"]`).waitFor();
      assert.deepEqual((await buttons.allTextContents()).map((label) => Object.keys(BUTTONS).find((one) => BUTTONS[one].test(label))), offered);
      if (action === "value") {
        if (!(await page.locator("textarea").isVisible())) await page.getByText("Enter a value").press("Enter");
        await page.locator("textarea").fill(input);
      }
      await buttons.filter({ hasText: BUTTONS[action] }).press("Enter");
      if (asks) await page.locator("dialog button").filter({ hasText: BUTTONS[action] }).press("Enter");
      assert.match(await page.locator(".conflict [role=alert], .conflict h2:has-text('Saved'), dialog[open]").first().textContent(), /Saved/);
    });
  }

  await store.settle();
  for (const region of REGIONS) {
    assert.deepEqual(await Promise.all(cases.map(async ({ key, read }) => [region, key, await read(region)])), cases.map(({ key, expected }) => [region, key, expected]));
    assert.deepEqual((await store.call("GET", region, "/v1/inspect/conflicts?state=open")).conflicts, []);
    for (const id of ids) {
      const { question, resolution } = await store.call("GET", region, `/v1/inspect/conflicts/${id}`);
      assert.deepEqual([resolution?.region, Boolean(resolution?.result)], ["ap", true], `the record of ${question.conflict.key} in ${region}`);
    }
  }
});
