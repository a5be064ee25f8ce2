// The Go SDK's own tests, and the install commands and program of docs/go.md.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";

import { REGIONS } from "../support/store.mjs";
import { readPage, startStore } from "./examples.mjs";
import { WITH_GO, here } from "./languages.mjs";

const OPTIONS = { ...WITH_GO, timeout: 300_000 };
// The install script has compiled the standard library into this cache.
const GOCACHE = join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "atoll/go/build");
const env = { ...process.env, GOCACHE, GOPROXY: "off", GOFLAGS: "-buildvcs=false", ATOLL: here("../..") };

/** @type {(script: string, cwd: string) => Promise<{ stdout: string }>} */
const shell = (script, cwd) => promisify(execFile)("sh", ["-ec", script], { cwd, env });

// scripts/lint.py runs go vet.
test("the Go tests pass", OPTIONS, () => shell("go test -vet=off -count=1 . >&2", here("../../clients/go")));

test("the program of go.md installs outside the checkout, and prints the output shown", OPTIONS, async (t) => {
  const page = readPage("go.md");
  const block = (language) => page.match(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, "ms"))[1];
  const project = mkdtempSync(join(tmpdir(), "atoll-go-"));
  t.after(() => rmSync(project, { recursive: true }));
  const store = await startStore(page, project);
  t.after(() => store.stop());
  writeFileSync(join(project, "main.go"), block("go").replaceAll(/http:\/\/127\.0\.0\.1:740(\d)/g, (_, index) => store.servers[REGIONS[index]]));
  const { stdout } = await shell(`go mod init example\n${block("sh")}go run .`, project);
  assert.equal(stdout, block("text"));
});
