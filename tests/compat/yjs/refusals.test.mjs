// Bad input is closed with a code and a reason, or answered. An editor in the same text notices nothing of it.
import assert from "node:assert/strict";
import { after, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import * as Y from "yjs";

import { ask, call, dev, until } from "../../support/store.mjs";
import { Editor, KINDS, bare, encoded, folded, keyAt, leaveAll, live, onOneSocket, open, textAt, updateMessage } from "./editors.mjs";

// Otherwise, the memory for large messages would depend on the machine.
process.env.ATOLL_MEMORY_LIMIT = "512Mi";
const store = await dev();
const { eu } = store.servers;
const bystander = await open("y-websocket", eu, "home");
bystander.text.insert(0, "Tea");
// They need half a minute, beside the others.
const began = Date.now();
const silent = await bare(live(eu, "pads/home"));
const alone = await Promise.all(KINDS.map((kind) => open(kind, eu, `quiet ${kind}`)));
alone.forEach((editor) => editor.provider.awareness.setLocalState(null));
after(() => {
  leaveAll();
  store.stop();
});

const bytes = (...parts) => Buffer.concat(parts.map((part) => Buffer.from(part)));
/** An update of client 9 with one item in the root `other`. */
const item = (kind, ...content) => bytes(encoded(1, 1, 9, 0), [kind], encoded(1, "other"), ...content, [0]);
const good = item(4, encoded("abc"));
const cursor = (json) => encoded(1, encoded(1, 5, 1, json));
/** A frame as a client masks it, with a mask of zeros. */
const frame = (first, payload) => bytes([first, 0x80 | payload.length, 0, 0, 0, 0], payload);

function typed(text, { client, root = "other" } = {}) {
  const doc = new Y.Doc();
  doc.clientID = client ?? doc.clientID;
  doc.getText(root).insert(0, text);
  return Y.encodeStateAsUpdate(doc);
}

async function unharmed() {
  assert.deepEqual([bystander.closes, bystander.text.toString(), await textAt(eu, "home")], [[], "Tea", "Tea"]);
}

const UPDATES = [
  ["that is cut off", good.subarray(0, -3), /truncated/],
  ["without a byte", [], /truncated/],
  ["with bytes behind it", bytes(good, [1]), /trailing/],
  ["in the encoding v2", Y.convertUpdateFormatV1ToV2(good), /trailing|truncated/],
  ["that claims four billion clients", encoded(2 ** 32 - 1), /truncated/],
  ["that claims four billion items", encoded(1, 2 ** 32 - 1, 9, 0), /2,000,000/],
  ["with a map of four billion members", item(8, [1, 118], encoded(2 ** 32 - 1)), /truncated/],
  ["with a value 100,000 levels deep", item(8, [1], Buffer.alloc(200_000, Buffer.from([117, 1])), [126]), /100 levels/],
  ["with a string that is no UTF-8", item(4, [2, 0xc3, 0x28]), /UTF-8/],
  ["with an empty string", item(4, [0]), /empty/],
  ["with an item of an unknown kind", item(15, [0]), /unknown kind/],
  ["with a format that is no JSON", item(6, encoded("bold", "{")), /not valid JSON/],
  ["with a subdocument whose options are null", item(9, encoded("id"), [126]), /not an object/],
  ["with a subdocument whose guid is null", item(9, encoded("id", 118, 1, "guid", 126)), /guid/],
  ["with bytes as a prototype", item(8, encoded(1, 118, 1, "__proto__", 116, "a")), /__proto__/],
  ["with a client id of 70 bits", bytes([1, 1], Buffer.alloc(9, 0xff), [1, 0, 0, 1, 0]), /53 bits/],
  ["with a clock that overflows", encoded(1, 1, 9, 2 ** 32 - 1, 0, 5, 0), /too high/],
  ["that rests on itself", bytes(encoded(1, 1, 9, 0), [0x84], encoded(9, 0, "a", 0)), /itself/],
  ["that names a client twice", encoded(2, 1, 9, 0, 0, 1, 1, 9, 1, 0, 1, 0), /twice/],
  ["whose deletes are out of order", encoded(0, 1, 9, 2, 5, 1, 0, 1), /order/],
];

const MESSAGES = [
  ...UPDATES.map(([what, update, reason]) => [`an update ${what}`, updateMessage(Buffer.from(update)), 4400, reason]),
  ["an empty message", Buffer.alloc(0), 4400, /truncated/],
  ["a message of an unknown kind", encoded(99), 4400, /unknown message type/],
  ["an unknown step of syncing", encoded(0, 7, good), 4400, /step/],
  ["a message shorter than it says", bytes([0, 2], encoded(2 ** 40)), 4400, /truncated/],
  ["a state vector of four billion clients", encoded(0, 0, encoded(2 ** 32 - 1)), 4400, /truncated/],
  ["an awareness state that is no JSON", cursor("{"), 4400, /not valid JSON/],
  ["an awareness state of 1 MB", cursor(JSON.stringify("x".repeat(1e6))), 1009, /32 KiB/],
  ["a message of 17 MiB", Buffer.alloc(17 << 20), 1009, /16 MiB/],
  ["a text frame", "hello", 1003, /binary/],
];

const FRAMES = [
  ["a frame of an unknown kind", frame(0x83, [0]), 1002, /opcode/],
  ["a frame without a mask", [0x82, 1, 3], 1002, /unmasked/],
  ["a fragment that continues nothing", frame(0x80, [3]), 1002, /continue/i],
  ["a frame that claims 4 EiB", [0x82, 0xff, 0x40, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0], 1009, /16 MiB/],
];

const ADDRESSES = [
  ["a name of 10 KB", `pads/${"n".repeat(10_000)}`, {}, 4400, /1,024 bytes/],
  ["a name that is no UTF-8", "pads/%ff", {}, 4400, /UTF-8/],
  ["the name of a version", `pads/${encodeURIComponent("\u{10ffff}")}a`, {}, 4400, /name/],
  ["a collection that is not declared", "none/home", {}, 4404, /collection "none" does not exist/],
  ["a collection of another type", "pages/home", {}, 4404, /Register/],
  ["another origin", "pads/home", { origin: "https://evil.example.org" }, 4403, /browserOrigins/],
];

describe("closed with a code and a reason", () => {
  const closed = async (socket, code, reason) => {
    const close = await socket.closed;
    assert.equal(close.code, code, close.reason);
    assert.match(close.reason, reason);
    await unharmed();
  };
  const sending = (send, ...told) => async () => {
    const socket = await bare(live(eu, "pads/home"));
    await send(socket);
    await closed(socket, ...told);
  };
  for (const [what, message, ...told] of MESSAGES) test(what, sending((socket) => socket.send(message), ...told));
  for (const [what, raw, ...told] of FRAMES) test(what, sending((socket) => socket._socket.write(Buffer.from(raw)), ...told));
  for (const [what, path, options, ...told] of ADDRESSES) test(what, async () => closed(await bare(live(eu, path), options), ...told));

  test("fragments without an end", sending((socket) => {
    for (let n = 0; n < 18; n++) socket.send(Buffer.alloc(1 << 20), { fin: false });
  }, 1009, /16 MiB/));

  test("short fragments with pings between them, on more sockets than the node has memory for", { timeout: 120_000 }, async (t) => {
    // The client skips the work of a mask of zeros.
    const options = { generateMask: (/** @type {Buffer} */ mask) => mask.fill(0) };
    const [fragment, sockets] = [Buffer.alloc(50_000), await Promise.all(Array.from({ length: 18 }, () => bare(live(eu, "pads/home"), options)))];
    t.after(() => sockets.forEach((socket) => socket.terminate()));
    for (const socket of sockets) socket.send(encoded(3));
    for (let n = 0; n < 320 && sockets.every((socket) => socket.readyState === socket.OPEN); n++) {
      await Promise.all(sockets.map((socket) => {
        socket.send(fragment, { fin: false });
        socket.ping();
        return new Promise((resolve) => socket.once("pong", resolve).closed.then(resolve));
      }));
    }
    await closed({ closed: Promise.race(sockets.map((socket) => socket.closed)) }, 1013, /memory limit for large messages/);
  });

  test("a client id that two clients use", sending(async (socket) => {
    const first = await bare(live(eu, "pads/home"));
    first.send(updateMessage(typed("mine", { client: 77 })));
    await until("the first one's stands", () => bystander.doc.getText("other").toString() === "mine");
    first.close();
    socket.send(updateMessage(typed("yours", { client: 77 })));
  }, 4409, /client id/));

  for (const [what, messages, reason] of [
    ["a name of 10 KB by Hocuspocus", [encoded("n".repeat(10_000), 3)], /1,024 bytes/],
    ["300 texts on one socket", Array.from({ length: 300 }, (_, n) => encoded(`many${n}`, 3)), /256 texts/],
  ]) {
    test(what, async () => {
      const socket = await bare(live(eu));
      messages.forEach((message) => socket.send(message));
      await closed(socket, 4400, reason);
    });
  }

  test("a text over its size, which takes more again once some is deleted", async () => {
    const writer = await open("Hocuspocus", eu, "full");
    writer.text.insert(0, "x".repeat(15 << 20));
    await writer.synced();
    const more = typed("y".repeat(2 << 20));
    // On a busy machine, the compaction that precedes each decision can time out.
    /** @type {(reason: string) => boolean} */
    const isPostponed = (reason) => reason.includes("could not be compacted");
    const post = () => until("the text is compacted", async () => {
      const answer = await ask("POST", `${keyAt(eu, "full")}/ops`, more, { "content-type": "application/octet-stream" });
      return !(answer.status === 503 && isPostponed(answer.json.detail)) && answer;
    }, 240);
    const socket = await until("the text is compacted", async () => {
      const attempt = await bare(live(eu, "pads/full"));
      attempt.send(updateMessage(more));
      const { code, reason } = await attempt.closed;
      return !(code === 1013 && isPostponed(reason)) && attempt;
    }, 240);
    await closed(socket, 1009, /16 MiB/);
    assert.equal((await post()).status, 413);
    writer.text.delete(0, 14 << 20);
    await writer.synced();
    assert.deepEqual([(await post()).status, writer.closes], [200, []]);
    writer.leave();
  });

  test("a client that never reads", async () => {
    const [writer, deaf] = await Promise.all([open("Hocuspocus", eu, "loud"), bare(live(eu, "pads/loud"))]);
    deaf.send(encoded(3));
    deaf.pause();
    // The first update fills the kernel's buffers. Few follow, because a send that is blocked for 20 s also closes the socket.
    for (const length of [9 << 20, 2 << 20, 3 << 20, 1]) {
      // It cannot see the node's pings, and must not count as idle.
      deaf.pong();
      writer.text.insert(0, "x".repeat(length));
      await writer.synced();
    }
    deaf.resume();
    await closed(deaf, 1013, /queued for this client/);
    assert.deepEqual(writer.closes, []);
    writer.leave();
  });
});

describe("answered", () => {
  test("a frame that is cut off by the end of its connection", async () => {
    const socket = await bare(live(eu, "pads/home"));
    socket._socket.end(frame(0x82, updateMessage(good)).subarray(0, 12));
    await socket.closed;
    await unharmed();
  });

  test("an update that rests on one that nobody has is kept through a fold, and shown when that one comes", async () => {
    const [doc, updates] = [new Y.Doc(), []];
    doc.on("update", (update) => updates.push(update));
    for (const word of ["one", "two", "three"]) doc.getText("quill").insert(0, word);
    const socket = await bare(live(eu, "pads/gap"));
    for (const n of [0, 2]) socket.send(updateMessage(updates[n]));
    socket.close();
    await until("it has a version", async () => (await ask("GET", `${keyAt(eu, "gap")}?versions=true`)).json.versions?.length === 1);
    assert.equal(await textAt(eu, "gap"), "one");
    const editor = new Editor("y-websocket", "gap");
    Y.applyUpdate(editor.doc, Y.mergeUpdates(updates.slice(0, 2)));
    await editor.connect(eu).shows("threetwoone");
    editor.leave();
  });

  test("100,000 updates at once from one socket", async () => {
    const [reader, socket] = await Promise.all([open("y-websocket", eu, "flood"), bare(live(eu, "pads/flood"))]);
    socket.send(updateMessage(typed("x", { client: 9, root: "quill" })));
    for (let clock = 1; clock < 100_000; clock++) {
      socket.send(updateMessage(bytes(encoded(1, 1, 9, clock), [0x84], encoded(9, clock - 1, "x", 0))));
      // The other editors of this process disconnect if they cannot read for 30 seconds.
      if (clock % 2000 === 0) await sleep(0);
    }
    await until("all arrive", () => reader.text.length === 100_000, 400);
    assert.ok(reader.received < 25_000 && reader.closes.length === 0, `${reader.received} messages`);
    reader.leave();
    socket.close();
    await folded(eu, "flood");
  });

  test("items that contradict a text cost its editors nothing", async () => {
    /** @type {(update: Uint8Array) => Promise<unknown>} */
    const post = (update) => call("POST", `${keyAt(eu, "contradicted")}/ops`, update, { "content-type": "application/octet-stream" });
    // "ab" in the text, and in `list` a map with one key.
    await post(encoded(1, 3, 5, 0, 4, 1, "quill", "ab", 7, 1, "list", 1, 0x28, 0, 5, 2, "k", 1, 120, 0));
    // "?" between "b" and that key's value.
    await post(bytes(encoded(1, 1, 8, 0), [0xc4], encoded(5, 1, 5, 3, "?", 0)));
    // Two values of one key, of which the last is deleted.
    await post(encoded(1, 1, 9, 0, 0x28, 0, 5, 2, "j", 2, 120, 121, 1, 9, 1, 1, 1));

    const first = await open("Hocuspocus", eu, "contradicted");
    first.text.insert(3, "c");
    first.doc.getArray("list").delete(0);
    await first.synced();
    first.leave();
    await folded(eu, "contradicted");
    const second = await open("y-websocket", eu, "contradicted");
    assert.deepEqual([second.text.toString(), await textAt(eu, "contradicted")], ["ab?c", "ab?c"]);
    second.leave();
  });

  test("types that are nested 100,000 levels deep are shown and folded", async () => {
    const inner = Array.from({ length: 99_999 }, (_, parent) => encoded(7, 0, 9, parent, 0));
    const socket = await bare(live(eu, "pads/deep"));
    socket.send(updateMessage(bytes(encoded(1, 100_000, 9, 0, 7, 1, "list", 0), Buffer.concat(inner), [0])));
    await until("it is shown", async () => (await ask("GET", `${keyAt(eu, "deep")}?array=list`)).bytes.length === 200_002);
    socket.send(updateMessage(encoded(0, 1, 9, 1, 0, 1)));
    socket.close();
    await until("it is collected", async () => (await call("GET", `${keyAt(eu, "deep")}?versions=true`)).bytes < 100);
  });

  test("a token of nobody, as a store has no users; and a declared origin", async () => {
    const { providers: [provider], leave } = onOneSocket(eu, ["home"], { token: "of nobody" });
    await until("it is let in", () => provider.isAuthenticated && provider.synced);
    leave();
    const socket = await bare(live(eu, "pads/home"), { origin: "https://pads.example.org" });
    await until("the node speaks", () => socket.heard.length > 0);
    socket.close();
  });

  const home = keyAt(eu, "home");
  for (const [what, method, url, body, status, detail] of [
    ["no WebSocket", "GET", `${eu}/live/pads/home`, undefined, 400, /accepts only WebSockets/],
    ["a PUT", "PUT", home, "1", 409, /\/live/],
    ["a batch", "POST", `${eu}/v1/batch`, { operations: [{ collection: "pads", key: "home", ops: { restore: true } }] }, 409, /one update at a time/],
    ["no base64", "POST", `${home}/ops`, { update: "!" }, 400, /base64/],
    ["a damaged update", "POST", `${home}/ops`, { update: "AQE=" }, 400, /truncated/],
    ["an operation of a Counter", "POST", `${home}/ops`, { increment: 1 }, 400, /increment/],
    ["two roots", "GET", `${home}?text=a&map=b`, undefined, 400, /one of/],
    ["a time that is none", "GET", `${home}?at=yesterday`, undefined, 400, /with a time zone/],
    ["a root of a Register", "GET", `${keyAt(eu, "a", "pages")}?text=quill`, undefined, 400, /text/],
  ]) {
    test(`${what} by HTTP`, async () => {
      const answer = await ask(method, url, body);
      assert.equal(answer.status, status, String(answer.bytes));
      assert.match(answer.json.detail, detail);
    });
  }
});

describe("silence", () => {
  test("a socket that says nothing is closed", async () => {
    assert.equal((await silent.closed).code, 1008);
  });

  test("an editor who is alone hears enough to stay", async () => {
    await sleep(Math.max(0, began + 37_000 - Date.now()));
    assert.deepEqual(alone.flatMap((editor) => editor.closes), []);
    await unharmed();
  });
});
