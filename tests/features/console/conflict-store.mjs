// A store with Redis listeners, and a collection for each type and way of deciding conflicts.
import assert from "node:assert/strict";
import { connect } from "node:net";
import { text } from "node:stream/consumers";

import { takePort } from "../../support/store.mjs";
import { COLLECTIONS, shop } from "./ledger.mjs";

const custom = (/** @type {string} */ body) => ({ policy: "Custom", merge: { otherwise: "KeepSiblings", source: `function merge() { ${body}; }` } });
const ADDED = [
  ...["Register", "Document", "Map"].flatMap((type) => [
    { name: `${type.toLowerCase()}-open`, type, conflicts: { policy: "KeepSiblings", updateDelete: "KeepBoth", base: true } },
    { name: `${type.toLowerCase()}-policy`, type },
  ]),
  { name: "delete-wins", type: "Document", conflicts: { updateDelete: "DeleteWins" } },
  { name: "merged", type: "Register", conflicts: custom("return 'merged'") },
  { name: "failed", type: "Register", conflicts: custom("throw new Error('no rule')") },
  { name: "cache", type: "Mixed" },
];

/** @param {import("node:test").TestContext} test @param {string[]} nodes */
export async function conflictStore(test, nodes) {
  const ports = Object.fromEntries(await Promise.all(nodes.map(async (node) => [node, await takePort()])));
  const collections = [...new Map([...COLLECTIONS, ...ADDED].map((one) => [one.name, one])).values()];
  const store = await shop(test, { nodes, collections, ofNode: (node) => ({ redis: { listen: `127.0.0.1:${ports[node]}`, databases: ["cache"] } }) });
  await store.call("PUT", "eu", "/couch/notes/ann");
  return Object.assign(store, {
    /** @param {string} node @param {string[][]} commands */
    async redis(node, ...commands) {
      const socket = connect(ports[node], "127.0.0.1");
      socket.write([...commands, ["QUIT"]].map((words) => `${words.map((word) => JSON.stringify(word)).join(" ")}\r\n`).join(""));
      assert.doesNotMatch(await text(socket), /^-/m);
    },
  });
}
