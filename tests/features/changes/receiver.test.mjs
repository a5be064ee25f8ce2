import assert from "node:assert/strict";
import { test } from "node:test";
import { ask } from "../../support/store.mjs";
import { AUTHORIZATION, WITH_POSTGRES, startReceiver } from "./postgres.mjs";

test("the receiver skips repeats, rejects gaps, and keeps old rows until a snapshot completes", WITH_POSTGRES, async (t) => {
  const receiver = await startReceiver(t);
  /** @type {(source: string, first: number, ...events: string[][]) => Promise<number>} */
  const post = async (source, first, ...events) => {
    const encoded = events.map(([type, key = "", value = "null"], n) =>
      `{"source":"${source}","sequence":"00${first + n}","type":"dev.atoll.${type}","data":{"collection":"c","key":"${key}","value":${value}}}`);
    return (await ask("POST", receiver.url, `[${encoded}]`, { authorization: AUTHORIZATION })).status;
  };
  const rows = async () => (await receiver.query("select key, value::text from atoll_mirror order by key")).map(Object.values);

  assert.equal((await ask("POST", receiver.url, [])).status, 401);
  await post("one", 1, ["snapshot.started"], ["key.written", "a", "1"], ["key.written", "b", "1"], ["snapshot.completed"]);
  await post("one", 5, ["key.written", "a", "9007199254740993"], ["key.deleted", "b"]);
  assert.equal(await post("one", 2, ["key.written", "a", "1"], ["key.written", "b", "1"]), 204);
  assert.equal(await post("one", 8, ["key.deleted", "a"]), 500);

  await post("two", 1, ["snapshot.started"]);
  assert.deepEqual(await rows(), [["a", "9007199254740993"]]);
  await post("two", 2, ["key.written", "c", String.raw`"\u0000 \\u0000 \ud83d \ud83d\ude00"`], ["snapshot.completed"]);
  assert.equal(await post("one", 7, ["key.deleted", "c"]), 500);
  assert.deepEqual(await rows(), [["c", JSON.stringify("\ufffd \\u0000 \ufffd 😀")]]);
});
