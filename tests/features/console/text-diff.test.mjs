// The console's text comparison, without a browser.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { diffText } from "../../../crates/console/page/text-diff.js";
import { dice } from "../../support/store.mjs";
import { many } from "./ledger.mjs";

test("the embedded jsdiff is that of the pinned package", () => {
  const embedded = readFileSync("../../../crates/console/page/jsdiff.js", "utf8");
  assert.ok(embedded.endsWith(["LICENSE", "libesm/diff/base.js"].map((file) => readFileSync(`node_modules/diff/${file}`, "utf8")).join("*/\n")));
});

test("changes are whole words or phrases", () => {
  const changed = diffText("Grüße from the old town.\n今日は晴れ", "Größe from a new town.\n明日は晴れ").filter((one) => one.isChanged);
  assert.deepEqual(changed.map(({ before, after }) => `${before}>${after}`), ["Grüße>Größe", "the old>a new", "今>明"]);
});

test("the passages contain both texts exactly, also beyond the limit of edits", () => {
  const [roll, tokens] = [dice(1), ["a", "bc", " ", " ", "\n", "\r\n", "🍵", "\u0301", "日", ".", "\0", "\ud800"]];
  for (const length of [...many(300, () => roll(30)), 5000]) {
    const texts = many(2, () => many(length + roll(3), () => tokens[roll(tokens.length)]).join(""));
    const passages = diffText(...texts);
    assert.deepEqual(["before", "after"].map((side) => passages.map((one) => one[side]).join("")), texts);
    assert.ok(passages.every(({ isChanged, before, after }) => isChanged || before === after));
  }
});
