// Seeded histories of Yjs: what an editor gets after a fold is what Yjs alone gives. HISTORIES=… for more of them.
import assert from "node:assert/strict";
import { after, test } from "node:test";

import WebSocket from "ws";
import { WebsocketProvider } from "y-websocket";
import * as Y from "yjs";

import { ask, call, dev, dice, until } from "../../support/store.mjs";
import { bare, keyAt, live, updateMessage } from "./editors.mjs";

const HISTORIES = Number(process.env.HISTORIES ?? 50);
const STRINGS = ["a", "tea ", "é", "😀", "x😀y", "\u0000", "\n", "中文", "\ufeff", "__proto__"];
const NUMBERS = [0, -0, -1, 0.1, 2 ** 31, 2 ** 53, 1e19, -1e19, 1e300, 5e-324];
const store = await dev();
after(() => store.stop());

/** Three editors, who now and then exchange what they have. Answers with all their updates. */
function history(below, hasSnapshots) {
  const pick = (list) => list[below(list.length)];
  const json = () => pick([pick(STRINGS), "😀".slice(0, 1), pick(NUMBERS), null, true, { a: [pick(NUMBERS), pick(STRINGS)] }]);
  const plain = () => pick([json(), json(), NaN, Infinity, new Uint8Array([0, 255]), [undefined, 2n ** 62n, {}]]);
  const value = () => pick([
    plain, plain, () => new Y.Map([["k", json()]]), () => Y.Array.from([json()]), () => new Y.Text(pick(STRINGS)),
    () => new Y.Doc({ guid: `sub${below(99)}`, meta: { title: json() }, autoLoad: below(2) === 0, gc: below(2) === 0 }),
  ])();
  const at = (type) => below(type.length + 1);
  const span = (type) => ((from) => [from, below(Math.min(4, type.length - from) + 1)])(at(type));
  const inner = (root, kind) => pick([root, ...[...(root.values?.() ?? root.toArray())].filter((one) => one?.constructor === kind)]);
  const text = (doc) => doc.getText("text");
  const list = (doc) => inner(doc.getArray("list"), Y.Array);
  const map = (doc) => inner(doc.getMap("map"), Y.Map);
  const xml = (doc) => inner(doc.getXmlFragment("xml"), Y.XmlElement);
  const edits = [
    (doc) => text(doc).insert(at(text(doc)), pick(STRINGS), pick([undefined, { mark: json() }])),
    (doc) => text(doc).insertEmbed(at(text(doc)), pick([{ value: json() }, new Y.Map([["k", plain()]])])),
    (doc) => text(doc).format(...span(text(doc)), { mark: json() }),
    (doc) => ((type) => type.delete(...span(type)))(pick([text, text, list, xml])(doc)),
    (doc) => ((type) => type.insert(at(type), [value(), plain()]))(list(doc)),
    (doc) => map(doc).set(pick(STRINGS.slice(0, 4)), value()),
    (doc) => map(doc).delete(pick(STRINGS.slice(0, 4))),
    (doc) => ((type) => type.insert(at(type), [pick([new Y.XmlElement("p"), new Y.XmlText(pick(STRINGS)), new Y.XmlHook("hook")])]))(xml(doc)),
    (doc) => xml(doc).setAttribute?.("class", pick(STRINGS)),
    (doc) => hasSnapshots && doc.getArray("snapshots").push([Y.encodeSnapshot(Y.snapshot(doc))]),
  ];
  const updates = [];
  const docs = [1, 2 ** 20, 2 ** 32 - 1].map((clientID) => Object.assign(new Y.Doc({ gc: !hasSnapshots }), { clientID }));
  docs.forEach((doc) => doc.on("update", (update, origin) => origin || updates.push(update)));
  for (let step = 0; step < 80; step++) {
    const doc = pick(docs);
    if (below(6) === 0) Y.applyUpdate(doc, Y.mergeUpdates(updates), "others");
    else pick(edits)(doc);
  }
  return updates;
}

function shown(value) {
  if (value instanceof Y.Doc) return { guid: value.guid, meta: value.meta, autoLoad: value.autoLoad, gc: value.gc };
  if (value instanceof Y.Text) return value.toDelta().map(({ insert, attributes }) => [shown(insert), attributes]);
  if (value instanceof Y.Map) return [value.hookName, new Map([...value].map(([key, one]) => [key, shown(one)]))];
  if (value instanceof Y.XmlFragment || value instanceof Y.Array) return [value.nodeName, value.getAttributes?.(), value.toArray().map(shown)];
  return value;
}

const contents = (doc) => [doc.getText("text"), doc.getArray("list"), doc.getMap("map"), doc.getXmlFragment("xml")].map(shown);

/** The document, and what each of its snapshots shows. */
function withItsPast(doc) {
  const past = doc.getArray("snapshots").map((snapshot) => contents(Y.createDocFromSnapshot(doc, Y.decodeSnapshot(snapshot))));
  return [contents(doc), Y.encodeStateVector(doc), past];
}

async function late(collection, name, options) {
  const provider = new WebsocketProvider(live(store.servers.us, collection), name, new Y.Doc({ gc: false }), { WebSocketPolyfill: WebSocket, disableBc: true, ...options });
  await until("the late editor syncs", () => provider.synced).finally(() => [provider, provider.awareness].forEach((one) => one.destroy()));
  return provider.doc;
}

/** Answers with the document that Yjs alone makes of the updates. */
async function written(collection, name, updates) {
  const [socket, alone] = [await bare(live(store.servers.eu, `${collection}/${name}`)), new Y.Doc({ gc: false })];
  for (const update of updates) {
    socket.send(updateMessage(update));
    Y.applyUpdate(alone, update);
  }
  // A second piece for certain, so that there is something to fold.
  const url = keyAt(store.servers.eu, name, collection);
  await call("POST", `${url}/ops`, updates[0], { "content-type": "application/octet-stream" });
  socket.close();
  assert.ok((await socket.closed).code < 4000, name);
  await until(`${name} is folded`, async () => {
    const { pieces, versions } = await call("GET", `${keyAt(store.servers.us, name, collection)}?versions=true`);
    return pieces === 1 && versions.length > 0;
  });
  return alone;
}

test(`${HISTORIES} histories`, async () => {
  const one = async (seed) => {
    const alone = await written("pads", `h${seed}`, history(dice(seed), seed % 2 === 0));
    assert.deepEqual(withItsPast(await late("pads", `h${seed}`)), withItsPast(alone), `seed ${seed}`);
  };
  for (let first = 0; first < HISTORIES; first += 50) {
    await Promise.all(Array.from({ length: Math.min(50, HISTORIES - first) }, (_, n) => one(first + n)));
  }
});

test("a collection that keeps deleted content serves snapshots that are stored elsewhere", async () => {
  const [doc, updates] = [new Y.Doc({ gc: false }), []];
  doc.on("update", (update) => updates.push(update));
  doc.getText("text").insert(0, "first draft");
  const snapshot = Y.snapshot(doc);
  doc.getText("text").delete(0, 6);
  for (const [collection, expected] of [["drafts", "first draft"], ["pads", "draft"]]) {
    await written(collection, "kept", updates);
    const past = Y.createDocFromSnapshot(await late(collection, "kept", { protocols: ["yjs", "a-token"] }), snapshot);
    assert.equal(past.getText("text").toString(), expected);
  }
});

test("a deleted text is purged in all regions, and comes back empty", async () => {
  await written("pads", "secret", history(dice(1), false));
  const url = keyAt(store.servers.eu, "secret");
  assert.equal((await ask("POST", `${url}/ops`, { purge: true })).status, 412);
  await call("DELETE", url);
  await call("POST", `${url}/ops`, { purge: true });
  await call("POST", `${url}/ops`, { restore: true });
  await store.settle();
  assert.deepEqual(withItsPast(await late("pads", "secret")), withItsPast(new Y.Doc({ gc: false })));
  const { bytes, versions } = await call("GET", `${keyAt(store.servers.ap, "secret")}?versions=true`);
  assert.ok(bytes < 10 && versions.length <= 1, `${bytes} bytes`);
});
