// Long attachments pass through nodes without staying in their memory.
import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { needs } from "../../support/needs.mjs";
import { ask, call, processes } from "../../support/store.mjs";

/** Without early flushes and with the allocator's defaults, it is over 100 MB. docs/feature-costs.md has what is measured. */
const GROWTH_MB_MAX = 48;
const store = await processes({ nodes: ["eu", "us"] });
await call("PUT", store.couch("eu", "files"));
await store.settle();

const put = (region, id, data) => call("PUT", store.couch(region, `files/${id}/file`), data, { "content-type": "application/octet-stream" });
const md5 = (data) => createHash("md5").update(data).digest("base64");

async function has(region, id, data) {
  const { headers, bytes } = await ask("GET", store.couch(region, `files/${id}/file`));
  assert.deepEqual([md5(bytes), headers.get("etag")], [md5(data), `"${md5(data)}"`]);
}

test("100 MB go in at one region and out at another", needs("/proc/self/status", { name: "/proc", advice: "run this test on Linux", optional: true }), async (t) => {
  const megabytes = (region, figure) => readFileSync(`/proc/${store.processes[region].pid}/status`, "utf8").match(`${figure}:\\s*(\\d+)`)[1] / 1000;
  const [data, before] = [randomBytes(100e6), store.regions.map((region) => megabytes(region, "VmRSS"))];
  await put("eu", "long", data);
  await store.settle();
  await has("us", "long", data);
  const grown = store.regions.map((region, n) => Math.round(megabytes(region, "VmHWM") - before[n]));
  t.diagnostic(`the nodes grew by ${grown.join(" and ")} MB`);
  assert.ok(Math.max(...grown) < GROWTH_MB_MAX, String(grown));
});

test("many at once, in both regions, all arrive", async () => {
  const all = Array.from({ length: 16 }, (_, n) => [store.regions[n % 2], `many${n}`, randomBytes(2e6)]);
  await Promise.all(all.map((one) => put(...one)));
  await store.settle();
  for (const [, id, data] of all) await Promise.all(store.regions.map((region) => has(region, id, data)));
});

test("a content type with non-ASCII characters is returned as UTF-8", async () => {
  const type = 'application/pdf; name="Größe.pdf"';
  await call("PUT", store.couch("eu", "files/named"), { _attachments: { file: { content_type: type, data: "aGk=" } } });
  const { headers } = await ask("GET", store.couch("eu", "files/named/file"));
  assert.equal(Buffer.from(headers.get("content-type"), "latin1").toString(), type);
});
