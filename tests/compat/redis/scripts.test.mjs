// The libraries of scripts give what Redis' give.
import assert from "node:assert/strict";
import { test } from "node:test";

import { needs } from "../../support/needs.mjs";
import { besideRedis, nodes, program } from "./servers.mjs";

const EDGES = [4, 5, 7, 8, 15, 16, 31, 32, 53, 62].flatMap((power) => [-1, 0, 1].flatMap((off) => [`2^${power}+${off}`, `-2^${power}+${off}`]));
const SIZES = [0, 1, 15, 16, 31, 32, 255, 256, 1000];
const VALUES = [
  ...EDGES,
  "0", "-1", "0.5", "0.1", "1e300", "2^63", "math.huge", "true", "false", "nil", "type", "{ a = { 1, { b = 'c' } } }", "{ [2] = 1 }", "{ [0.5] = 1 }", "circle",
  ...SIZES.map((size) => `list(${size})`),
  ...[...SIZES, 65_535, 65_536].map((size) => `string.rep('\\255', ${size})`),
];
const GIVEN = "local function list(n) local all = {} for i = 1, n do all[i] = i end return all end local circle = {} circle[1] = circle";
const SCRIPTS = [
  ...VALUES.map((value) => `local packed = cmsgpack.pack(${value}) return { packed, cmsgpack.pack(cmsgpack.unpack(packed)) }`),
  ...SIZES.map((size) => `local map = {} for i = 1, ${size} do map['k' .. i] = i end local packed = cmsgpack.pack(map) return { #packed, packed:byte(), cmsgpack.unpack(packed).k1 }`),
  "return { cmsgpack.unpack(cmsgpack.pack(1, 'a', { 2 })) }",
  ...[0, 1, 3, 4, 5, -1].flatMap((offset) => [`return { cmsgpack.unpack_one('\\1\\161a\\3', ${offset}) }`, `return { cmsgpack.unpack_limit('\\1\\161a\\3', 2, ${offset}) }`]),
  ...["\\193", "\\205\\1", "\\163a", "\\146\\1", "\\221\\255\\255\\255\\255", "\\196\\1a", "\\129\\192\\1"].map((bytes) => `return cmsgpack.unpack('${bytes}')`),
  "return #cmsgpack.pack(list(65536))",
  "return cmsgpack.pack()",
  "cmsgpack.pack = nil",
  ...["bB", ">hH", "<i3I3", "!4 b x l", ">!bd", "fL", "iT", "sc1", "Bc0", "!3b", "?", "c9"].flatMap((format) => [
    `return struct.size('${format}')`,
    ...["2, '70'", "-1, 70000.5", "1"].map((values) => `local packed = struct.pack('${format}', ${values}) return { packed, cjson.encode({ struct.unpack('${format}', packed) }) }`),
  ]),
  ...[0, 2, 4].map((position) => `return { struct.unpack('h', 'abcd', ${position}) }`),
  "return cjson.encode({ 1, 'a/\\n', { b = cjson.null }, {}, 1 / 3 })",
  "return cjson.encode(cjson.decode('[1.5, {\"a\": [true, null]}]'))",
  "return cjson.encode(circle)",
  "return cjson.encode(math.huge)",
  "return cjson.encode_max_depth('deep')",
  // Redis keeps a setting for later scripts, so each is put back.
  ...[["encode_max_depth", 1], ["encode_max_depth", 2], ["decode_max_depth", 1], ["decode_max_depth", 2], ["encode_number_precision", 3], ["encode_keep_buffer", "'off'"]].map(
    ([name, value]) => `local before = cjson.${name}() cjson.${name}(${value})
      local fits, text = pcall(function() return cjson.encode(cjson.decode('[[1.23456]]')) end)
      cjson.${name}(before) return { before, fits and text }`,
  ),
  "cjson.encode_invalid_numbers(true) local text = cjson.encode(math.huge) cjson.encode_invalid_numbers(false) return text",
];

test("cjson, cmsgpack and struct answer as in Redis", needs(program("redis-server")), async (t) => {
  const store = await nodes();
  t.after(() => store.stop());
  const servers = [await store.client(), await besideRedis(store)];
  for (const script of SCRIPTS) {
    const replies = await Promise.all(servers.map((server) => server("eval", `${GIVEN} ${script}`, 0)));
    const [ours, theirs] = replies.map((reply) => (String(reply).startsWith("-ERR") ? "an error" : reply));
    assert.deepEqual(ours, theirs, `${script}: ${replies.map((reply) => JSON.stringify(reply).slice(0, 200)).join(" but ")}`);
  }
  assert.match(await servers[0]("info memory"), new RegExp(`number_of_cached_scripts:${new Set(SCRIPTS).size}\r`));
});
