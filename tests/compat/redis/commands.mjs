// Seeded commands. In a form, a capital word is drawn from WORDS, `a|b` is either, `[…]` may be missing, and `{…}` may repeat.
const LONG = "n".repeat(1500);
const KEYS = { STRING: ["a", "b", "", "\xff\0"], COUNTER: ["n", "m"], HASH: ["h", "g"], SET: ["s", "t", "u"], ZSET: ["z", "y", "x"], LIST: ["l", "k"], STREAM: ["e", "v"] };
const WORDS = {
  ...KEYS,
  KEY: Object.values(KEYS).flat(),
  NAME: [..."abcdefgh12", "10", "", "q\0", "\xfe\r\n", `1${LONG}`, `2${LONG}`],
  VALUE: ["x", "y", "hello world", "", "7", "-3", "2.5", "\x80\0\xff"],
  INDEX: [0, 0, 1, 2, 3, 7, 100, -1, -1, -2, -3, -100],
  COUNT: [0, 1, 1, 2, 3, 20],
  DELTA: [1, 2, -1, 40, -300, 0, "9223372036854775807", "-9223372036854775808"],
  SCORE: [0, 1, 1, 2, 3, -4, 1.5, 0.1, "1e3", "inf", "-inf"],
  FRACTION: [1, 0.5, -2.25, "1e2", "inf"],
  BOUND: ["-inf", "+inf", "-inf", "+inf", 0, 1, 3, "(1", "(3", 1.5],
  LEX: ["-", "+", "-", "+", "[a", "(a", "[e", "(e", "["],
  // So far ahead that nothing expires meanwhile, as seconds or as milliseconds.
  SECOND: [9e9, 9.1e9, 9.2e9, 1, -1],
  MILLISECOND: [9e12, 9.1e12 + 500, 1],
  PATTERN: ["*", "?", "[a-h]", "[^a-m]*", "\\a", "*1*"],
  ID: [0, 1, "1-1", 2, "2-1", "2-2", 3, "3-18446744073709551615", 4],
  NEWID: ["0-*", "1-*", "2-*", "2-*", "3-*", "4-*"],
  IDBOUND: ["-", "+", 1, 2, "2-1", 4, "(0-0", "(2", "(2-1"],
  BIT: [0, 1, 7, 8, 21, 70],
  FIELD: ["u1", "u4", "i5", "i8", "u16", "i64", "u63"],
};
// Redis takes the first two for bounds of scores, and nowhere else for numbers.
const WRONG = ["", " 1", "nan", "x", "1.5", "-1", "007", "99999999999999999999"];

const FORMS = `
get STRING|COUNTER; set STRING VALUE [nx|xx] [get] [keepttl]; set STRING VALUE [exat 9000000000|0] [pxat 9100000000500]; setnx STRING VALUE; getset STRING VALUE
getdel STRING; getex STRING [persist] [exat SECOND]; mget {KEY}; mset|msetnx {STRING VALUE}; append STRING VALUE; strlen STRING; setex|psetex STRING 0|x VALUE
getrange|substr STRING INDEX INDEX; setrange STRING INDEX VALUE; incr|decr COUNTER; incrby|decrby COUNTER DELTA; set COUNTER DELTA; incrbyfloat f FRACTION
lcs STRING STRING [len] [idx] [minmatchlen COUNT] [withmatchlen]; getbit STRING BIT; setbit STRING BIT 0|1; bitcount STRING; bitcount STRING INDEX INDEX [bit|byte]
bitpos STRING 0|1 [INDEX]; bitpos STRING 0|1 INDEX INDEX [bit|byte]; bitop and|or|xor|not STRING {STRING}; bitfield_ro STRING {get FIELD BIT|#1}
bitfield STRING [overflow wrap|sat|fail] {set|incrby FIELD BIT|#2 INDEX}
del|unlink {KEY}; exists|touch {KEY}; type KEY; rename|renamenx KEY KEY; copy KEY KEY [replace]; keys PATTERN; dbsize; persist KEY
expireat KEY SECOND [nx|xx] [gt|lt]; pexpireat KEY MILLISECOND; expire|pexpire KEY 0|-5|9223372036854775807 xx; expiretime|pexpiretime KEY
sort|sort_ro LIST|SET|ZSET [alpha] [desc] [limit INDEX INDEX] [get #|*|*->a] [store LIST]
hset|hmset HASH {NAME VALUE}; hsetnx HASH NAME VALUE; hget|hexists|hstrlen HASH NAME; hmget|hdel HASH {NAME}; hgetall|hkeys|hvals|hlen HASH
hincrby HASH NAME DELTA; hincrbyfloat HASH fraction FRACTION
sadd SET {NAME}; sadd|srem|smismember SET {NAME}; sismember SET NAME; smembers|scard SET; smove SET SET NAME; sinter|sunion|sdiff {SET}
sinterstore|sunionstore|sdiffstore SET {SET}; sintercard 2 SET SET [limit COUNT]
zadd ZSET {SCORE NAME}; zadd ZSET {SCORE NAME}; zadd ZSET [nx|xx] [gt|lt] [ch] [incr] {SCORE NAME}; zincrby ZSET SCORE NAME; zrem|zmscore ZSET {NAME}; zscore ZSET NAME
zcard ZSET; zrank|zrevrank ZSET NAME [withscore]; zcount|zremrangebyscore ZSET BOUND BOUND; zrange ZSET INDEX INDEX [rev] [withscores]
zrevrange|zremrangebyrank ZSET INDEX INDEX; zrangebyscore|zrevrangebyscore ZSET BOUND BOUND [withscores] [limit INDEX INDEX]
zrangestore ZSET ZSET BOUND BOUND byscore [rev] [limit COUNT INDEX]; zpopmin|zpopmax ZSET [COUNT]; zmpop 2 ZSET ZSET min|max [count COUNT]
zunion|zinter 2 ZSET ZSET|SET [weights SCORE SCORE] [aggregate sum|min|max] [withscores]; zdiff 2 ZSET ZSET|SET [withscores]
zunionstore|zinterstore|zdiffstore ZSET 2 ZSET ZSET; zintercard 2 ZSET ZSET [limit COUNT]
lpush|rpush LIST {VALUE}; lpush|rpush LIST {VALUE}; lpushx|rpushx LIST {VALUE}; lpop|rpop LIST [COUNT]; llen LIST; lindex LIST INDEX; lrange LIST 0 -1
lrange|ltrim LIST INDEX INDEX; lset|lrem LIST INDEX VALUE; linsert LIST before|after VALUE VALUE; lpos LIST VALUE [rank INDEX] [count COUNT] [maxlen COUNT]
xadd STREAM NEWID {VALUE VALUE}; xadd STREAM NEWID|ID {VALUE VALUE}; xadd STREAM [nomkstream] [maxlen COUNT] [minid = ID] NEWID VALUE VALUE; xlen STREAM
xtrim STREAM maxlen [=] COUNT [limit COUNT]; xtrim STREAM minid ID; xdel STREAM {ID}; xrange STREAM - +; xrange|xrevrange STREAM IDBOUND IDBOUND [count INDEX]
xread [count INDEX] streams STREAM ID; xread streams STREAM STREAM ID|$ ID
lmove LIST LIST left|right left|right; rpoplpush LIST LIST; lmpop 2 LIST LIST left|right [count COUNT]`;

// With another word, their answers would be up to chance: `names` has one score, and samples take all or nothing.
const UNSPOILED = `
zadd names {0 NAME}; zrangebylex|zrevrangebylex names LEX LEX [limit COUNT INDEX]; zlexcount|zremrangebylex names LEX LEX; zrange names LEX LEX bylex [rev]
spop|srandmember SET 0|99; hrandfield HASH 0|99; zrandmember ZSET 0|99; xtrim STREAM maxlen ~ 0|999`;

// They do not wait in a transaction.
const BLOCKING = `
blpop|brpop {LIST} 1|-1|x; bzpopmin|bzpopmax {ZSET} 1; blmove LIST LIST left|right left|right 1; brpoplpush LIST LIST 1; blmpop 1 1 LIST left [count COUNT]; bzmpop 1 1 ZSET max
xread block 0|-1|x streams STREAM ID|$`;

const [plain, unspoiled, blocking] = [FORMS, UNSPOILED, BLOCKING].map((text) => text.trim().split(/; |\n/));

/** A function that makes the next few commands: one, a pipeline, or a transaction. */
export function generator(below) {
  const pick = (all) => all[below(all.length)];
  const drawn = (form) => form
    .replaceAll(/ \[(.*?)\]/g, (_, part) => (below(3) ? "" : ` ${part}`))
    .replaceAll(/ \{(.*?)\}/g, (_, part) => ` ${part}`.repeat(1 + below(3)))
    .split(" ")
    .map((choice) => pick(choice.split("|")))
    .map((word) => String(WORDS[word] ? pick(WORDS[KEYS[word] && !below(20) ? "KEY" : word]) : below(9) || word.length < 3 || word === "names" ? word : word.toUpperCase()));
  const command = () => {
    if (!below(14)) return drawn(pick(unspoiled));
    const words = drawn(pick(plain));
    if (!below(16)) words.splice(1 + below(words.length), below(2), ...(below(2) ? [pick(/^z.*(range|count)/i.test(words[0]) ? WRONG.slice(2) : WRONG)] : []));
    // Redis rounds a sum of 20 digits.
    if (/float/i.test(words[0]) && words.includes(WRONG.at(-1))) return command();
    // Keys have a limit here, and Lua's numbers have 53 bits.
    if (words[1]?.length > LONG.length || (/^smove/i.test(words[0]) && words[2]?.length > LONG.length)) return command();
    return below(30) || /incr|decr|bitfield/i.test(words[0]) ? words : ["eval", "return redis.pcall(unpack(ARGV))", "0", ...words];
  };
  const several = (most) => Array.from({ length: 1 + below(most) }, command);
  return () => {
    if (!below(60)) return [["flushdb"]];
    return below(5) ? several(pick([1, 4, 30])) : [["multi"], ...several(6), drawn(pick(blocking)), [below(9) ? "exec" : "discard"]];
  };
}
