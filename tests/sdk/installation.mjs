// The install commands of docs/clients.md work outside the checkout. They download packages, so only `make nightly-clients` runs them.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { promisify } from "node:util";

import { readPage } from "./examples.mjs";
import { here } from "./languages.mjs";

const directory = mkdtempSync(join(tmpdir(), "atoll-install-"));
after(() => rmSync(directory, { recursive: true }));
const ATOLL = join(directory, "checkout");
const PATH = `${directory}/node_modules/.bin:${process.env.PATH}`;
const env = { ...process.env, PATH, ATOLL, URL: `file://${ATOLL}`, SOURCE: here("../.."), XDG_DATA_HOME: directory };

/** @type {(script: string, cwd: string) => Promise<{ stdout: string }>} */
const shell = (script, cwd) => promisify(execFile)("sh", ["-ec", script], { cwd, env, timeout: 300_000 });

await shell(`npm install --prefix . pnpm@10
  git init --quiet checkout && cd checkout
  tar -c -C "$SOURCE" --exclude node_modules --exclude __pycache__ clients | tar -x
  git add . && git -c user.name=test -c user.email=test@example.com commit --quiet --message SDKs`, directory);

const blocks = [...readPage("clients.md").matchAll(/^```sh\n(.*?)^```/gms)].map(([, block]) => block.trim());
assert.ok(blocks.length > 0, "the page has no install commands");

for (const commands of new Set(blocks.flatMap((block) => [block.replace(/ +# or: .*/, ""), block.replace(/.*# or: /, "")]))) {
  test(commands.split("\n").at(-1), async () => {
    const [prepare, use] = commands.startsWith("pip")
      ? ["python3 -m venv venv && . venv/bin/activate", "python -c 'import atoll; print(atoll.Client.__name__)'"]
      : ["echo {} > package.json", `node -e 'import("atoll-client").then(({ Client }) => console.log(Client.name))'`];
    const { stdout } = await shell([prepare, commands, use].join("\n"), mkdtempSync(join(directory, "project-")));
    assert.match(stdout, /^Client\n$/m);
  });
}
