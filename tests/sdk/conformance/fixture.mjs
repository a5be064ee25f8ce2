// The stores and helpers that all scenarios share.
import assert from "node:assert/strict";

import { processes } from "../../support/store.mjs";

export const store = await processes({
  nodes: ["eu", "us"],
  collections: [
    { name: "pages", type: "Register" },
    { name: "notes", type: "Register", conflicts: { policy: "KeepSiblings" } },
    { name: "users", type: "Document", fields: [{ path: "/zip" }] },
    // oxlint-disable-next-line unicorn/no-thenable -- `then` declares a compound index.
    { name: "orders", type: "Document", deletes: "Soft", fields: [{ path: "/customer", then: "/day" }] },
    { name: "cache", type: "Mixed" },
    { name: "pads", type: "Text" },
    { name: "votes", type: "Counter" },
  ],
});
export const three = await processes({ nodes: ["ap", "ap-1", "ap-2"], collections: [{ name: "pages", type: "Register" }] });
export const { eu, us } = store.servers;
export const keys = (items) => items.map(({ key }) => key);
/** @type {(request: { url: string }) => Record<string, string>} */
export const parameters = ({ url }) => Object.fromEntries(new URLSearchParams(url.split("?")[1]));
export const rejects = (promise, reason) => assert.rejects(promise, { reason });

/** Runs `during` while the regions cannot reach each other. */
export async function partitioned(during) {
  await store.settle();
  await store.links("pause");
  try {
    await during();
  } finally {
    await store.links("resume");
    await store.settle();
  }
}
