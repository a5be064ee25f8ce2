// Bad input gets an error that says what to do, and others notice nothing.
import assert from "node:assert/strict";
import { after, test } from "node:test";

import { admit, may } from "../../features/access/people.mjs";
import { until } from "../../support/store.mjs";
import { longScript, nodes } from "./servers.mjs";
import { CLOSED } from "./wire.mjs";

const store = await nodes();
const redis = await store.client();
after(() => store.stop());

test("what is not the protocol ends its connection", async () => {
  for (const [sent, said] of [
    ["*1\r\n$-5\r\n", "invalid bulk length"],
    ["*1\r\n$99999999999\r\n", "at most 8 MiB"],
    ["*1\r\n$2\r\nping\r\n", "count bytes"],
    ["*1000000\r\n", "250,000 arguments"],
    ["*x\r\n", "invalid multibulk length"],
    ['get "a\r\n', "unbalanced quotes"],
    ["x".repeat(70_000), "too big inline"],
    ["POST / HTTP/1.1\r\nHost: a\r\n\r\nset posted 1\r\n", "send HTTP requests to"],
    ["\x16\x03\x01\x02\0", "does not use TLS"],
  ]) {
    const { socket, next } = await store.client();
    socket.write(`ping\n${sent}`, "latin1");
    assert.equal(await next(), "+PONG");
    assert.match(await next(), new RegExp(`^-ERR Protocol error: .*${said}`));
    assert.equal(await next(), CLOSED);
  }
  assert.equal(await redis("exists posted"), 0);
});

test("a refused command names its way out, and spares its pipeline", async () => {
  for (const [line, said] of [
    ["xgroup create s workers $", /consumer groups are not supported/],
    ["no\r\n+such", /'no {2}\+such'/],
    ["config set maxmemory 1", /never evicted/],
    ["select 1", /redis.databases/],
    ["setrange a 9000000 x", /8 MiB/],
    [`mset half 1 ${"k".repeat(1025)} 2`, /1,024 bytes/],
    [`del n ${"k".repeat(1025)}`, /1,024 bytes/],
    ["srandmember s -999999999", /read in parts/],
  ]) {
    const [, , refused, after] = await redis.pipeline(["sadd s 1", "set n 1", line, "incr n"]);
    assert.match(refused, said);
    assert.equal(after, 2);
  }
  assert.match((await redis.pipeline(["multi", "set half 1", "get", "exec"])).at(-1), /^-EXECABORT/);
  assert.equal(await redis("exists half"), 0);
});

/** The node finds the commands of all these clients at once. */
async function atOnce(clients, line) {
  await Promise.all(clients.map((one) => one("ping")));
  store.processes.eu.kill("SIGSTOP");
  const replies = Promise.all(clients.map((one, n) => one(line(n))));
  store.processes.eu.kill("SIGCONT");
  return replies;
}

test("clients that write at once get their own replies and refusals", async () => {
  const clients = await Promise.all(Array.from({ length: 20 }, () => store.client()));
  const numbers = [...clients.keys()];
  assert.deepEqual(await atOnce(clients, (n) => `incrby own:${n} ${n}`), numbers);
  const [refused, ...others] = await atOnce(clients, (n) => (n ? `incrby own:${n} ${n}` : `del own:0 ${"k".repeat(1025)}`));
  assert.match(refused, /1,024 bytes/);
  assert.deepEqual(others, numbers.slice(1).map((n) => 2 * n));
  await clients[1]("hello 3");
  assert.deepEqual(await atOnce(clients.slice(0, 3), (n) => `zincrby own 2 ${n}`), ["2", ",2", "2"]);
});

test("a script beyond its bounds writes nothing", async () => {
  for (const [script, said] of [
    ["while true do pcall(function() while true do end end) end", /two seconds/],
    ["string.find(string.rep('a', 9000), '.*.*.*.*.*b')", /two seconds/],
    ["local s = 'a' while true do s = s .. s end", /32 MiB/],
    ["local t = {string.rep('a', 1e6)} for _ = 1, 50 do t = {t, t} end return t", /64 MiB/],
  ]) {
    const running = longScript(await store.client(), `redis.call('set', 'begun', 1) ${script}`);
    assert.equal(await Promise.race([redis("ping"), /seconds/.test(said) ? running : new Promise(() => {})]), "+PONG");
    assert.match(await running, said);
  }
  assert.equal(await redis("exists begun"), 0);
  assert.match(await redis("eval", "return os.time()", 0), /nonexistent global variable 'os'/);
  assert.match(await redis("eval", `return ${"(".repeat(100_000)}`, 0), /compiling/);
  assert.match(await redis("eval", `return 1${"+1".repeat(200_000)}`, 0), /compiling/);
  assert.match(await redis("eval", "local function f() string.gsub('a', '.', f) end f()", 0), /overflow/);
});

test("a subscriber that never reads is cut off", async () => {
  const deaf = await store.client();
  await deaf("subscribe news");
  deaf.socket.pause();
  await until("it is gone", async () => (await redis.pipeline(Array(100).fill(["publish", "news", "x".repeat(60_000)]))).includes(0));
  deaf.socket.destroy();
});

test("blocked pops are served in order, and none for a client that has left", async () => {
  const blocked = (count) => until(`${count} wait`, async () => (await redis("info clients")).includes(`blocked_clients:${count}`));
  const [workers, popped] = [[await store.client(), await store.client(), await store.client()], []];
  for (const worker of workers) await blocked(popped.push(worker("blpop jobs 0")));
  workers[0].socket.destroy();
  await blocked(2);
  await redis("rpush jobs a b c");
  assert.deepEqual(await Promise.all(popped), [CLOSED, ["jobs", "a"], ["jobs", "b"]]);
  assert.match(await (await fetch(`${store.servers.eu}/metrics`)).text(), /atoll_redis_command_duration_seconds_count\{.*command="blpop".*result="ok".*\} 2/);
});

test("a closed store lets users reach their own keys, for as long as they are users", async () => {
  store.token = await admit(store, "root", { administration: "Grant", permissions: [may("Read Write", "*")] });
  const token = await admit(store, "ann", { permissions: [may("Read Write", "cache", "ann:"), may("Read", "cache", "all:")] });
  await store.call("PUT", "eu", "/v1/access", { closed: true });
  const codes = async (lines) => (await redis.pipeline(lines)).map((reply) => String(reply).split(" ")[0]);
  assert.deepEqual(await codes(["get n", "info", "hello 3", "auth ann wrong", `auth ${token}`]), ["-NOAUTH", "-NOAUTH", "-NOAUTH", "-WRONGPASS", "+OK"]);
  assert.deepEqual(await codes(["rpush ann:l n", "set all:x 1", "exists all:x"]), ["1", "-NOPERM", "0"]);
  assert.deepEqual(await redis.pipeline(["scan 0 match ann:* count 100000", "keys ann:*"]), [["0", ["ann:l"]], ["ann:l"]]);
  for (const line of ["scan 0 count 100000", "scan 0 match * count 100000", ["eval", "return redis.call('scan', 0, 'count', 100000)", 0]]) {
    assert.deepEqual(await redis.pipeline([line]), [["0", ["ann:l"]]]);
  }
  // Apply runs this transaction, and cannot filter.
  assert.match(String((await redis.pipeline(["multi", "set ann:x 1", "scan 0 match ann:* match *", "exec"])).at(-1)), /NOPERM/);
  const others = ["get n", "copy n ann:n", "keys *", "flushall", "sort ann:l by x get *", "psubscribe *", "publish all:x 1", "blpop jobs 1", "watch n"];
  for (const line of [...others, ["eval", "return redis.call('get', 'n')", 0]]) assert.deepEqual(await codes([line]), ["-NOPERM"], line);
  const root = await store.client();
  await root(`auth ${store.token}`);
  const digest = await root("script", "load", "return 5");
  assert.deepEqual([await redis("script flush"), await root("evalsha", digest, 0)], ["+OK", 5]);
  assert.match(String(await atOnce([root, redis], () => "incr all:n")), /^1,-NOPERM/);
  await store.call("DELETE", "eu", "/v1/access/users/ann");
  assert.deepEqual(await codes(["llen ann:l"]), ["-NOAUTH"]);
});
