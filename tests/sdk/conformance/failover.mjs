// Retries and failover.
import assert from "node:assert/strict";

import { call, until } from "../../support/store.mjs";
import { relay } from "../relay.mjs";
import { eu, keys, partitioned, rejects, three, us } from "./fixture.mjs";

/** For a call that must succeed on a slow machine, although its client has a short timeout. */
const PATIENT = { timeoutMs: 60_000 };

export default {
  async "an increment whose answers are lost counts once, also in two regions"({ open, key, t }) {
    const way = await relay(t, eu);
    way.losing = 2;
    await open([way.address])("operate", ["votes", key, { increment: 1 }]);
    way.losing = 1;
    await partitioned(() => open([way.address, us])("operate", ["votes", key, { increment: 10 }]));
    assert.deepEqual([way.requests, await open([us])("value", ["votes", key])], [4, 11]);
  },

  async "a key that the store chooses is not made in a second region"({ open, key, t }) {
    const way = await relay(t, eu);
    const atoll = open([way.address, us], { timeoutMs: 1000 });
    way.losing = Infinity;
    await partitioned(() => rejects(atoll("create", ["users", { zip: key }]), "OutcomeUnknown"));
    assert.equal((await atoll("find", ["users", "/zip", key], PATIENT)).length, 1);
  },

  async "a refusal elsewhere does not hide a write that may have happened"({ open, key, t }) {
    const way = await relay(t, eu);
    await partitioned(async () => {
      await open([eu])("put", ["pages", key, 1]);
      way.losing = 1;
      await rejects(open([way.address, us])("delete", ["pages", key]), "OutcomeUnknown");
    });
  },

  async "a client that moves waits for its session or goes on, and comes back"({ open, key, t }) {
    const way = await relay(t, eu);
    const [waits, goesOn] = ["wait", "continue"].map((onMove) => open([way.address, us], { onMove, timeoutMs: 2000, returnAfterMs: 300 }));
    await partitioned(async () => {
      await waits("put", ["pages", key, "waits"], PATIENT);
      await goesOn("put", ["pages", `${key}!`, "goes on"], PATIENT);
      way.isDown = true;
      await assert.rejects(waits("get", ["pages", key]), ({ reason }) => ["SessionNotReached", "Unreachable"].includes(reason));
      assert.equal(await goesOn("get", ["pages", `${key}!`], PATIENT), null);
      await goesOn("put", ["pages", `${key}?`, "away"], PATIENT);
      way.isDown = false;
      assert.equal(await until("the first region responds", () => waits("value", ["pages", key])), "waits");
      await until("it is back", async () => (await goesOn("get", ["pages", `${key}!`])) !== null);
    });
    way.isDown = true;
    assert.equal(await waits("value", ["pages", key], PATIENT), "waits");
    // This one is made of the sessions of both regions.
    const next = open([us], { session: await goesOn("session") });
    assert.deepEqual(keys(await next("items", ["pages"], { prefix: key })), [key, `${key}!`, `${key}?`]);
  },

  async "writes find the leader among a region's nodes, and stay there"({ open, key, t }) {
    const nodes = Object.values(three.servers);
    // An election during an attempt changes the counts.
    await until("the writes stay at the leader", async () => {
      const leading = await Promise.all(nodes.map(async (node) => (await (await fetch(`${node}/v1/status`)).json()).leads));
      const leader = nodes[leading.indexOf(true)];
      const ways = await Promise.all([...nodes.filter((node) => node !== leader), leader].map((node) => relay(t, node)));
      const atoll = open([ways.map(({ address }) => address)]);
      for (let n = 0; n < 6; n++) await atoll("put", ["pages", key, n]);
      assert.deepEqual(ways.map(({ requests }) => requests), [1, 1, 4]);
    });
  },

  async "changes go on in another region, also before the first has come"({ open, key, t }) {
    const [first, second] = [await relay(t, eu), await relay(t, us)];
    const put = (n) => call("PUT", `${us}/v1/collections/pages/keys/${key}${n}`, n);
    const followed = open([first.address, second.address])("changes", [], { since: "now", prefix: key, follow: true }, 2);
    await until("it follows", () => first.streams > 0);
    await partitioned(async () => {
      await put(1);
      first.isDown = true;
      first.breakStreams();
      await until("it has moved", () => second.streams > 0);
      await put(2);
    });
    assert.deepEqual(keys(await followed), [`${key}1`, `${key}2`]);
  },

  async "a session stays where its write missed the write concern"({ open, key, t }) {
    const [first, second] = [await relay(t, eu), await relay(t, us)];
    const atoll = open([first.address, second.address], { onMove: "continue", returnAfterMs: 600_000 });
    first.intercept = () => "OutcomeUnknown";
    second.intercept = ({ method }) => method === "PUT" && "WriteConcernTimeout";
    await rejects(atoll("put", ["pages", key, 1]), "WriteConcernTimeout");
    await atoll("get", ["pages", key]);
    assert.equal(first.requests, 1);
  },

  async "a batch that generates a key is retried only in its region"({ open, t }) {
    const [first, second] = [await relay(t, eu), await relay(t, us)];
    first.losing = 1;
    await open([first.address, second.address])("batch", [[{ collection: "pages", create: 1 }]]);
    assert.deepEqual([first.requests, second.requests], [2, 0]);
  },

  async "a bulk write that may have been applied is not repeated"({ open, key, t }) {
    const way = await relay(t, eu);
    const atoll = open([way.address]);
    way.losing = 2;
    await rejects(atoll("deletePrefix", ["pages", key]), "OutcomeUnknown");
    await rejects(atoll("settle", ["notes"], { take: "latest" }), "OutcomeUnknown");
    assert.equal(way.requests, 2);
  },

  async "an update starts again after a competing write, but not after a lost response"({ open, key, t }) {
    const way = await relay(t, eu);
    const faults = [() => call("PUT", `${eu}/v1/collections/users/keys/${key}`, { n: 10 }), () => way.losing++];
    way.intercept = async ({ url }) => {
      if (url === "/v1/batch") await faults.shift()?.();
    };
    const atoll = open([way.address]);
    assert.deepEqual([await atoll("update", ["users", key, { callback: "increment" }]), await atoll("value", ["users", key])], [{ n: 11 }, { n: 11 }]);
    way.intercept = ({ url }) => url === "/v1/batch" && "PreconditionFailed";
    const impatient = open([way.address], { timeoutMs: 100 });
    await until("the update gives up", () => rejects(impatient("update", ["users", key, { callback: "increment" }]), "PreconditionFailed"));
  },
};
