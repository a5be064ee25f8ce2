//! A seeded log of every Redis write command at level 9, with a digest of the state after each command.
//!
//! The size of the replies is pinned too, because apply rejects a batch whose replies exceed [`Batch::REPLIES_BYTES_MAX`].
//! A fix that only changes a reply, and keeps its length, needs no new level.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use twox_hash::XxHash3_128;

use atoll_core::collection::Rules;
use atoll_core::types::mixed::{self, Batch, COMMANDS, Call, Effect, Protocol, Scope, Watched};
use atoll_core::{DataType, Level};
use atoll_dice::Dice;
use atoll_store::mixed::Space;
use atoll_store::{Command, Outcome};

use super::super::commands::{START_MS, at, name, request};
use super::super::regions::Regions;
use super::{collection, two_regions};

const GRAMMAR: &str = include_str!("redis_commands.txt");
/// How often the log has each line of the grammar.
const REPEATS: usize = 24;
/// The log then continues on a new store, because commands empty their keys and digests get slower.
const COMMANDS_PER_STORE: usize = 32;
const INITIAL_KEYS: &str = "mset s1 10 s2 text r:s 5 c:s 7; hset h1 a 1 b x c 2.5; hset m:h a 1 b x; sadd e1 a b c 1; sadd e2 b c d; \
    sadd s:e a b; zadd z1 1 a 2 b 2.5 c -1 d; zadd z2 0 a 0 b 0 c; rpush l1 a b a c d; rpush l2 3 1 2 10; pexpire s2 2000; pexpire e2 2000";

#[test]
fn every_redis_write_command_keeps_its_effect() {
    let mut log = Log::default();
    let mut dice = Dice::new(9);
    let mut templates = Vec::from_iter(
        GRAMMAR
            .lines()
            .filter(|line| line.starts_with(char::is_alphabetic)),
    )
    .repeat(REPEATS);
    dice.shuffle(&mut templates);
    for templates in templates.chunks(COMMANDS_PER_STORE) {
        log.play(templates, &mut dice);
    }
    let writing = COMMANDS
        .iter()
        .filter(|command| command.level == Level::NINTH)
        .filter(|command| matches!(command.effect, Effect::Writes | Effect::Blocks(_)));
    let missing = Vec::from_iter(
        writing
            .map(|command| command.name)
            .filter(|name| !log.have_written.contains(name)),
    );
    assert!(missing.is_empty(), "no log pins a write by {missing:?}");
    assert!(log.errors > templates.len() / 20, "{} errors", log.errors);
    insta::assert_snapshot!(log.lines.join("\n"));
}

#[derive(Default)]
struct Log {
    lines: Vec<String>,
    have_written: BTreeSet<&'static str>,
    errors: usize,
}

impl Log {
    /// Two regions write concurrently, and exchange their entries now and then.
    fn play(&mut self, templates: &[&str], dice: &mut Dice) {
        let (mut regions, mut ms) = (store(), 10);
        regions
            .write(0, ms, &batch(INITIAL_KEYS, dice).intents())
            .unwrap();
        regions.settle();
        self.lines.push(format!("{} new store", digest(&regions)));
        let mut watched = watch(&regions, 0, ms);
        for template in templates {
            ms += dice.below(200);
            let (place, line) = (dice.index(2), draw(template, dice));
            let mut batch = batch(&line, dice);
            if batch.calls.len() > 1 && dice.one_in(2) {
                batch.watched = std::mem::replace(&mut watched, watch(&regions, place, ms));
            }
            let reply_bytes = self.apply(&mut regions, place, ms, &batch);
            if dice.one_in(6) {
                regions.settle();
            }
            self.lines.push(format!(
                "{} {place} {line} -> {reply_bytes}",
                digest(&regions)
            ));
        }
        regions.rest(&[0, 1]);
        self.lines.push(format!("{} truncated", digest(&regions)));
    }

    /// Returns the size of the replies.
    fn apply(&mut self, regions: &mut Regions, place: usize, ms: u64, batch: &Batch) -> usize {
        let write = Command::Write {
            now: at(ms),
            requests: vec![request(&batch.intents())],
        };
        let group = regions.apply(place, Command::decode(&write.encode()).unwrap());
        let [Outcome::Written(results)] = &group.outcomes[..] else {
            panic!("{:?}", group.outcomes);
        };
        match (&results[0], &batch.calls[..]) {
            (Ok(written), [call]) if written.entry.is_some() => {
                self.have_written.insert(call.command.name);
            }
            (Ok(written), _) => {
                self.errors += written
                    .output
                    .replies()
                    .iter()
                    .filter(|reply| reply.starts_with(b"-"))
                    .count();
            }
            (Err(_), _) => self.errors += 1,
        }
        results[0]
            .iter()
            .flat_map(|written| written.output.replies())
            .map(Bytes::len)
            .sum()
    }
}

/// A database, and a typed collection for each key prefix.
fn store() -> Regions {
    let typed = ["r", "d", "c", "s", "m"].into_iter().zip(DataType::OF_KEYS);
    let all = typed.chain([("db", DataType::Mixed)]);
    two_regions(&Vec::from_iter(all.map(|(name, data_type)| {
        collection(name, data_type, Rules::default())
    })))
}

/// Parses commands that are separated by semicolons.
fn batch(line: &str, dice: &mut Dice) -> Batch {
    let call = |text: &str| {
        let mut words = text
            .split_whitespace()
            .map(|word| Bytes::from(word.replace("''", "")));
        let command = mixed::Command::named(&words.next().unwrap()).unwrap();
        let arguments = Vec::from_iter(words);
        assert!(command.takes(arguments.len()), "{text}");
        Call {
            command,
            arguments,
            seed: dice.draw(),
        }
    };
    let prefixes = ["r", "d", "c", "s", "m"].map(|typed| (format!("{typed}:"), name(typed)));
    Batch {
        scope: Arc::new(Scope {
            database: name("db"),
            prefixes: prefixes.into(),
        }),
        calls: line.split(';').map(call).collect(),
        watched: Vec::new(),
        protocol: *dice.pick(&[Protocol::Resp2, Protocol::Resp3]),
    }
}

/// The tags that `WATCH` sends along. All versions must compute the same tags.
fn watch(regions: &Regions, place: usize, ms: u64) -> Vec<Watched> {
    let (region, read) = (
        regions.seats[place].region(),
        batch("exists h1 c:s absent", &mut Dice::new(0)),
    );
    let space = Space::stored(&**region.engine(), region.catalog());
    let seen = space.draft(&read.scope, START_MS + ms, |mut draft| {
        read.run(&mut draft).map(|_| draft.seen())
    });
    seen.ok().unwrap()
}

/// Expands a line of the grammar, sometimes with one invalid argument.
fn draw(template: &str, dice: &mut Dice) -> String {
    let command = |template: &str| {
        let mut words = expand(template, dice);
        if words.len() > 1 && dice.one_in(6) {
            let place = 1 + dice.index(words.len() - 1);
            words[place] = expand("$invalid", dice).concat();
        }
        words.join(" ")
    };
    Vec::from_iter(template.split(';').map(command)).join("; ")
}

fn expand(template: &str, dice: &mut Dice) -> Vec<String> {
    let mut words = Vec::new();
    for alternatives in template.split_whitespace() {
        let alternatives = Vec::from_iter(alternatives.split('|'));
        for word in dice.pick(&alternatives).split_terminator(',') {
            match GRAMMAR
                .lines()
                .find_map(|line| line.strip_prefix(word)?.strip_prefix(" = "))
            {
                Some(definition) => words.extend(expand(definition, dice)),
                None => words.push(word.to_owned()),
            }
        }
    }
    words
}

/// Covers each region's stored records, its log of entries among them, and its last command.
fn digest(regions: &Regions) -> String {
    let mut all = Vec::new();
    for (seat, commands) in regions.seats.iter().zip(&regions.commands) {
        all.extend(commands.last().unwrap().encode());
        for (family, key, value) in seat.state() {
            for part in [family.name().as_bytes(), &key, &value] {
                all.extend((part.len() as u64).to_be_bytes());
                all.extend(part);
            }
        }
    }
    format!("{:08x}", XxHash3_128::oneshot(&all) as u32)
}
