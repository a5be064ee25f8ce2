// Every SDK behaves as docs/clients.md describes, and covers the data API of the OpenAPI document.
import assert from "node:assert/strict";
import { test } from "node:test";

import { uncovered } from "./conformance/coverage.mjs";
import data from "./conformance/data.mjs";
import failover from "./conformance/failover.mjs";
import feed from "./conformance/feed.mjs";
import { eu, store } from "./conformance/fixture.mjs";
import inspection from "./conformance/inspection.mjs";
import queries from "./conformance/queries.mjs";
import serving from "./conformance/serving.mjs";
import { DRIVERS, WITH_GO, startDriver } from "./languages.mjs";
import { relay } from "./relay.mjs";

/** There was no Go SDK in 0.3.0. */
const INAPPLICABLE = { go: ["arguments that worked in 0.3.0 are accepted"] };

const document = await store.call("GET", "eu", "/v1/openapi.json");

for (const [language, command] of Object.entries(DRIVERS)) {
  test(language, language === "go" ? WITH_GO : {}, async (suite) => {
    const open = startDriver(suite, command);
    const { address, log: recorded } = await relay(suite, eu);
    const atoll = open([address]);
    for (const [n, [name, run]] of Object.entries({ ...data, ...queries, ...feed, ...inspection, ...failover, ...serving }).entries()) {
      if (INAPPLICABLE[language]?.includes(name)) continue;
      await suite.test(name, { timeout: 120_000 }, (t) => run({ t, language, key: `${language}-${n}-`, open, atoll, recorded }));
    }
    await suite.test("the SDK covers the data API", () => {
      assert.deepEqual(uncovered(document, recorded), []);
      const withoutAdvice = recorded.filter(({ url }) => !url.startsWith("/v1/advice"));
      assert.ok(uncovered(document, withoutAdvice).includes("getAdvice"), "the check detects a missing operation");
    });
  });
}
