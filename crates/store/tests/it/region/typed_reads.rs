//! Redis reads of a Set or Map that do not load the whole key, and the memory that Redis reads reserve.

use std::ops::Bound;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;

use atoll_core::expand::Failure;
use atoll_core::intent::{Action, Rejection};
use atoll_core::types::mixed::Reply;
use atoll_core::{Allowance, Level, UpdateDelete};
use atoll_dice::Dice;
use atoll_store::engine::{Direction, EngineError, Family, Read, Visit};
use atoll_store::mixed::Space;
use atoll_store::{Command, Outcome};

use super::commands::{at, intent, ops};
use super::deferred_deletes::{has_slices, write};
use super::engines::Seat;
use super::large::regions_with;
use super::redis_clients::{Pair, batch};
use super::regions::Regions;

const STRINGS: &str = r#""1" "1\uf77f" "\uf77f1" "1.0" "0" "true" "[1]" "é" "\uf7c3\uf7a9" "\uf7ff" "" "\"1\"" "LONG" "LONGer""#;
const OTHERS: &str = "1 1.0 0 0.0 -0.0 1.5 true [1] [1.0]";
const NAMES: &str = r#"1 1.0 0 0.0 -0.0 1.5 true [1] [1.0] é  "1" LONG LONGer LONGest absent"#;
/// Makes a draft load both keys.
const LOAD: &str = "hkeys m:k, smembers s:k, exists s:pad";
/// Does so much work that a draft streams even small keys. Needs [`pad`].
const STREAM: &str = "srandmember s:pad -1000";
/// Leaves the choice to the size of the key.
const BY_SIZE: &str = "exists s:pad";

#[test]
fn streamed_reads_equal_those_of_the_whole_key() {
    let line: String = lengthen(&format!(
        "hlen m:k, scard s:k, exists m:k s:k, type m:k, pttl m:k, pttl s:k, hmget m:k {NAMES}, smismember s:k {NAMES}, \
         hscan m:k 0, sscan s:k 0, hrandfield m:k 2 withvalues, srandmember s:k, hgetall m:k, smembers s:k"
    ));
    let mut has_deferred = false;
    for seed in 0..u64::from(atoll_dice::cases(40).max(20)) {
        let mut dice = Dice::new(seed);
        let mut regions = Regions::announced(2);
        pad(&mut regions);
        // Only level 1 stores several spellings of a number.
        for element in OTHERS.split(' ') {
            if dice.one_in(2) {
                let add: Action = ops(&format!(r#"{{"add": [{element}]}}"#));
                regions.write(0, 2, &[intent("s", "k", add)]);
            }
        }
        regions.settle();
        regions.apply(
            0,
            Command::Level {
                now: at(3),
                level: Level::NEWEST,
            },
        );
        regions.settle();
        for seat in &mut regions.seats {
            seat.set_deferred_deletes_min(2);
        }
        for step in 1..=60_u64 {
            let (place, ms) = (dice.index(2), 10 * step);
            play(&mut regions, place, ms, &mut dice);
            let seat: &Seat = &regions.seats[place];
            let expected = run(seat, &**seat.engine(), ms, LOAD, &line).unwrap();
            for prelude in [STREAM, BY_SIZE] {
                let found = run(seat, &**seat.engine(), ms, prelude, &line).unwrap();
                assert_eq!(found, expected, "seed {seed}, step {step}, {prelude}");
            }
            has_deferred |= has_slices(seat);
        }
    }
    assert!(has_deferred);
}

#[test]
fn short_replies_need_less_memory_than_the_key() {
    let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
    pad(&mut regions);
    for start in (0..8000_u32).step_by(1000) {
        let names = Vec::from_iter((start..start + 1000).map(|n| format!(r#""{n:01000}""#)));
        let set: Action = ops(&format!(r#"{{"add": [1, "1", {}]}}"#, names.join(",")));
        let map: Action = ops(&format!(
            r#"{{"put": {{{}: 1, "1": 2}}}}"#,
            names.join(": 1,")
        ));
        regions.write(0, 1, &[intent("s", "k", set), intent("m", "k", map)]);
    }
    let seat: &Seat = &regions.seats[0];
    let within = |limit_mib: usize, line: &str| {
        let read = Budget {
            read: &**seat.engine(),
            limit_bytes: limit_mib << 20,
            kept_bytes: AtomicUsize::new(0),
        };
        run(seat, &read, 2, STREAM, line).map(|(replies, _)| replies)
    };
    assert_eq!(
        within(4, "hlen m:k, scard s:k"),
        Some(vec![Reply::Integer(8001); 2])
    );
    for (limit_mib, line) in [
        (
            4_usize,
            "exists m:k s:k, type s:k, ttl m:k, hget m:k 1, hexists m:k x, hstrlen m:k 1, smismember s:k 1 x",
        ),
        (14, "hscan m:k 99999999999999"),
        (14, "srandmember s:k"),
        // These need several windows, and then all names.
        (
            128,
            "sscan s:k 0 count 7000, srandmember s:k 20, hscan m:k 0 count 7000",
        ),
    ] {
        let (expected, _) = run(seat, &**seat.engine(), 2, LOAD, line).unwrap();
        assert!(within(limit_mib, line) == Some(expected), "{line}");
    }
    for line in ["hgetall m:k", "smembers s:k", "scard s:k, smembers s:k"] {
        assert!(within(14, line).is_none(), "{line}");
    }
    let line = "hlen m:k, scard s:k";
    assert!(kept_bytes(seat, BY_SIZE, line) < kept_bytes(seat, LOAD, line) / 4);
    assert_eq!(
        run(seat, &**seat.engine(), 2, BY_SIZE, line),
        run(seat, &**seat.engine(), 2, LOAD, line)
    );
}

#[test]
fn reads_of_a_large_set_reserve_each_member_once() {
    const MEMBERS: usize = 8000;
    let filled = |level: Level| {
        let mut regions = regions_with(1, level, UpdateDelete::UpdateWins);
        pad(&mut regions);
        let names = Vec::from_iter((0..MEMBERS).map(|n| format!(r#""m{n}""#)));
        let add: Action = ops(&format!(r#"{{"add": [{}]}}"#, names.join(",")));
        regions.write(0, 1, &[intent("s", "k", add)]);
        regions
    };

    let rendered = filled(Level::MIXED);
    let seat: &Seat = &rendered.seats[0];
    let read = Budget {
        read: &**seat.engine(),
        limit_bytes: kept_bytes(seat, BY_SIZE, "scard s:k") * 3 / 2,
        kept_bytes: AtomicUsize::new(0),
    };
    assert_eq!(
        run(seat, &read, 2, BY_SIZE, "scard s:k").map(|(replies, _)| replies),
        Some(vec![Reply::Integer(8000)])
    );

    let streamed = filled(Level::NEWEST);
    let kept = |line: &str| kept_bytes(&streamed.seats[0], STREAM, line);
    assert!(kept("sdiff s:k") < kept("sscan s:k 0 count 1") + 100 * MEMBERS);
}

#[test]
fn small_keys_and_repeated_fields_are_read_once() {
    let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
    pad(&mut regions);
    let map: Action = ops(r#"{"put": {"a": 1}, "increment": {"b": 1}}"#);
    regions.write(0, 1, &[intent("m", "k", map)]);
    let seat: &Seat = &regions.seats[0];
    assert_eq!(
        kept_bytes(seat, BY_SIZE, "hmget m:k a b c, hscan m:k 0"),
        kept_bytes(seat, BY_SIZE, "hgetall m:k")
    );
    // So many lookups list all names.
    let absent: String = Vec::from_iter((0..600_u32).map(|n| n.to_string())).join(" ");
    assert_eq!(
        kept_bytes(seat, STREAM, &format!("hmget m:k {absent} a b a b")),
        kept_bytes(seat, STREAM, &format!("hmget m:k {absent} a b"))
    );
}

#[test]
fn reads_of_small_keys_reserve_their_working_memory() {
    let (mut pair, value) = (Pair::new(None), "v".repeat(1000));
    pair.run(
        0,
        2,
        &format!("sadd s a, zadd z 1 a, hset h a {value}, rpush l {value}, set k {value}"),
    );
    let seat: &Seat = &pair.0.seats[0];
    let fits = |limit_mib: usize, line: &str| {
        let read = Budget {
            read: &**seat.engine(),
            limit_bytes: limit_mib << 20,
            kept_bytes: AtomicUsize::new(0),
        };
        run(seat, &read, 3, "exists k", line).is_some()
    };
    let rejection = |line: &str| {
        let commands = batch(line, 0);
        let space = Space::stored(&**seat.engine(), seat.region().catalog()).within(Allowance(1));
        let result = space.draft(&commands.scope, at(3).millis(), |mut draft| {
            commands.run(&mut draft)
        });
        let Err(Failure::Rejected(rejection)) = result else {
            panic!("{line:.30} was not rejected");
        };
        rejection
    };
    for line in [
        "srandmember s -10000".to_owned(),
        "zrandmember z -10000".to_owned(),
        "hrandfield h -500".to_owned(),
        "lcs k k".to_owned(),
        format!("sort_ro l alpha{}", " get #".repeat(1000)),
        format!("mget{}", " k".repeat(1000)),
        format!("hmget h{}", " a".repeat(500)),
    ] {
        assert!(!fits(1, &line) && fits(4, &line), "{line:.30}");
        assert!(matches!(rejection(&line), Rejection::NeedsMemory(_)));
    }
    // The calls of a script do not add up.
    assert!(fits(1, &["srandmember s -1000"; 20].join(", ")));
    assert!(matches!(
        rejection("srandmember s -8000000"),
        Rejection::TooLarge(_)
    ));
}

#[test]
fn set_operations_distinguish_long_members_with_a_common_prefix() {
    let mut pair = Pair::new(None);
    pair.run(
        0,
        2,
        &lengthen("sadd a LONG1 LONG2, sadd b LONG2 LONG3, sdiffstore d a x b x"),
    );
    for (line, expected) in [
        ("smembers d", "LONG1"),
        ("sdiff b x a x", "LONG3"),
        ("sinter a b a", "LONG2"),
    ] {
        assert_eq!(pair.read(0, 3, line), lengthen(expected), "{line}");
    }
}

fn pad(regions: &mut Regions) {
    let add: Action = ops(&format!(r#"{{"add": ["{}"]}}"#, "p".repeat(1000)));
    regions.write(0, 1, &[intent("s", "pad", add)]);
}

fn kept_bytes(seat: &Seat, prelude: &str, line: &str) -> usize {
    let read = Budget {
        read: &**seat.engine(),
        limit_bytes: usize::MAX,
        kept_bytes: AtomicUsize::new(0),
    };
    assert!(run(seat, &read, 2, prelude, line).is_some(), "{line}");
    read.kept_bytes.into_inner()
}

fn lengthen(text: &str) -> String {
    text.replace("LONG", &"n".repeat(1100))
}

fn play(regions: &mut Regions, place: usize, ms: u64, dice: &mut Dice) {
    let [name, other]: [String; 2] = [STRINGS, OTHERS].map(|all| {
        let words: Vec<&str> = all.split(' ').collect();
        lengthen(words[dice.index(words.len())])
    });
    let either: &str = if dice.one_in(2) { "m" } else { "s" };
    let change = |collection: &str, text: &str| vec![intent(collection, "k", ops(text))];
    let intents = match dice.below(14) {
        0..=2 => change("s", &format!(r#"{{"add": [{name}, {other}]}}"#)),
        3 => change("s", &format!(r#"{{"remove": [{name}, {other}]}}"#)),
        4..=6 => change(
            "m",
            &format!(r#"{{"remove": [{name}], "put": {{{name}: {ms}}}}}"#),
        ),
        7 => change(
            "m",
            &format!(r#"{{"remove": [{name}], "increment": {{{name}: 1}}}}"#),
        ),
        8 => change(
            "m",
            &format!(r#"{{"remove": [{name}], "add": {{{name}: [{other}]}}}}"#),
        ),
        9 => change("m", &format!(r#"{{"remove": [{name}]}}"#)),
        10 => batch(&format!("pexpire {either}:k 55"), 0).intents(),
        11 => batch(&format!("del {either}:k"), 0).intents(),
        _ => {
            regions.deliver(1 - place, place, usize::MAX);
            return;
        }
    };
    let (_, outcome) = write(regions, place, ms, &intents);
    assert!(
        matches!(&outcome, Outcome::Written(results) if results[0].is_ok()),
        "{outcome:?}"
    );
}

/// The replies, and the tags for `WATCH`. `None` if a read fails.
fn run(
    seat: &Seat,
    read: &dyn Read,
    ms: u64,
    prelude: &str,
    line: &str,
) -> Option<(Vec<Reply>, Vec<u64>)> {
    let (first, commands) = (batch(prelude, 0), batch(line, ms));
    let space = Space::stored(read, seat.region().catalog());
    let result = space.draft(&commands.scope, at(ms).millis(), |mut draft| {
        for call in &first.calls {
            draft.run(call)?;
        }
        let mut replies = Vec::<Reply>::new();
        for call in &commands.calls {
            replies.push(draft.run(call)?);
        }
        let tags: Vec<u64> = draft.seen().iter().map(|key| key.tag).collect();
        Ok((replies, tags))
    });
    result.ok()
}

/// Like a node's meter, adds up all records except those of uncached scans.
struct Budget<'a> {
    read: &'a dyn Read,
    limit_bytes: usize,
    kept_bytes: AtomicUsize,
}

impl Read for Budget<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        let value: Option<Bytes> = self.read.get(family, key)?;
        self.keep_memory(2 * (key.len() + value.as_ref().map_or(0, Bytes::len)))?;
        Ok(value)
    }

    fn reserve_memory(&self, bytes: usize) -> Result<(), EngineError> {
        if self.kept_bytes.load(Ordering::Relaxed) + bytes > self.limit_bytes {
            return Err(EngineError::OverBudget);
        }
        Ok(())
    }

    fn keep_memory(&self, bytes: usize) -> Result<(), EngineError> {
        self.kept_bytes.fetch_add(bytes, Ordering::Relaxed);
        self.reserve_memory(0)
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        let mut bytes = 0_usize;
        self.read
            .scan(family, from, to, direction, &mut |key, value| {
                bytes += 2 * (key.len() + value.len());
                visit(key, value)
            })?;
        self.keep_memory(bytes)
    }

    fn scan_uncached(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.read.scan_uncached(family, from, to, visit)
    }
}
