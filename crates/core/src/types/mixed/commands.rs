//! Redis' commands: one [`table`] of them, and a file for those of each kind.

mod arguments;
mod bits;
mod combining;
mod common_part;
mod expiring;
mod hashes;
mod keys;
mod lists;
mod popping;
mod ranges;
mod sampling;
mod scanning;
mod sets;
mod sorted_sets;
mod sorting;
mod stream_reads;
mod streams;
mod strings;
mod table;

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use bytes::Bytes;

use self::arguments::Arguments;
use super::{Call, Draft, Kind, Outcome, Reply, numbers};
use crate::Level;

pub use self::table::COMMANDS;

const NAME_BYTES_MAX: usize = 32;

static BY_NAME: LazyLock<BTreeMap<&[u8], &Command>> = LazyLock::new(|| {
    COMMANDS
        .iter()
        .map(|one| (one.name.as_bytes(), one))
        .collect()
});

type Run = fn(&mut Draft<'_>, &mut Arguments<'_>) -> Outcome<Reply>;

/// A line of the table.
#[derive(Debug, Clone)]
pub struct Command {
    /// In lower case.
    pub name: &'static str,
    /// Its words with its name; below zero: at least so many.
    pub arity: i8,
    /// What it does.
    pub effect: Effect,
    /// Which of its arguments are keys.
    pub keys: Keys,
    /// The feature level that introduced the command.
    pub level: Level,
    run: Run,
}

/// What a command does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// It changes nothing.
    Reads,
    /// It may change its keys.
    Writes,
    /// The same; its connection waits until one of them has elements of this kind.
    Blocks(Kind),
    /// It runs other commands.
    Script,
    /// The node answers it, without a draft.
    Node,
}

/// Which arguments are keys, counted from 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Keys {
    /// So many at the beginning.
    First(usize),
    /// The one after a subcommand.
    Second,
    /// All from this one on.
    From(usize),
    /// All before a timeout.
    AllButLast,
    /// Every other one.
    Pairs,
    /// This argument says how many follow.
    Counted(usize),
    /// A target, and then a count.
    TargetAndCounted,
    /// The first, that after `STORE`, and whatever patterns name.
    Sorted,
    /// The first half of those after `STREAMS`.
    Streams,
    /// It concerns all keys of the database.
    Database,
}

impl Command {
    /// In any letter case.
    #[must_use]
    pub fn named(name: &[u8]) -> Option<&'static Command> {
        let mut buffer = [0; NAME_BYTES_MAX];
        let lower = buffer.get_mut(..name.len())?;
        lower.copy_from_slice(name);
        lower.make_ascii_lowercase();
        BY_NAME.get(&*lower).copied()
    }

    /// Whether it can have so many arguments.
    #[must_use]
    pub fn takes(&self, arguments: usize) -> bool {
        let least = usize::from(self.arity.unsigned_abs()) - 1;
        arguments == least || (self.arity < 0 && arguments > least)
    }

    /// What it answers when it cannot.
    #[must_use]
    pub fn wrong_arity(&self) -> String {
        format!("ERR wrong number of arguments for '{}' command", self.name)
    }

    pub(super) fn run(&'static self, draft: &mut Draft<'_>, arguments: &[Bytes]) -> Outcome<Reply> {
        (self.run)(draft, &mut Arguments::new(self, arguments))
    }
}

impl Call {
    /// The keys that it names.
    pub fn keys(&self) -> impl Iterator<Item = &Bytes> {
        let all = &self.arguments[..];
        let counted = |at: usize| {
            let count = usize::try_from(numbers::integer(all.get(at)?)?).ok()?;
            all[at + 1..].get(..count)
        };
        let (run, other) = match self.command.keys {
            Keys::First(count) => (all.get(..count), None),
            Keys::Second => (all.get(1..2), None),
            Keys::From(first) => (all.get(first..), None),
            Keys::AllButLast => (all.split_last().map(|(_, keys)| keys), None),
            Keys::Pairs => (Some(all), None),
            Keys::Counted(at) => (counted(at), None),
            Keys::TargetAndCounted => (counted(1), all.first()),
            Keys::Sorted => (all.get(..1), self.sort().and_then(|sort| sort.target)),
            Keys::Streams => (
                stream_reads::StreamRead::of(self).map(|read| read.names),
                None,
            ),
            Keys::Database => (None, None),
        };
        let step = if self.command.keys == Keys::Pairs {
            2
        } else {
            1
        };
        run.unwrap_or_default().iter().step_by(step).chain(other)
    }

    /// Whether it may change keys by itself.
    #[must_use]
    pub fn writes(&self) -> bool {
        matches!(self.command.effect, Effect::Writes | Effect::Blocks(_))
            && self.sort().is_none_or(|sort| sort.target.is_some())
    }

    /// Whether it removes given elements, or its key. Omits commands such as `DEL`, which clear even an absent key.
    pub(super) fn is_removal(&self, now_ms: u64) -> bool {
        let is_not_positive = || {
            let time = self.arguments.get(1);
            time.and_then(|text| numbers::integer(text))
                .is_some_and(|number| number <= 0)
        };
        let has_passed = || self.absolute_expiry_ms().is_some_and(|at| at <= now_ms);
        match self.command.name {
            "hdel" | "lrem" | "ltrim" | "srem" | "xdel" | "xtrim" | "zrem" | "zremrangebylex"
            | "zremrangebyrank" | "zremrangebyscore" => true,
            "expire" | "pexpire" | "expireat" | "pexpireat" => is_not_positive() || has_passed(),
            _ => has_passed(),
        }
    }

    /// Whether a value that it assigns, or its reply, depends on the stored value. Two such calls are two changes, even if
    /// their results are equal.
    pub(super) fn is_read_modify_write(&self) -> bool {
        let has_option = |first: usize, options: [&str; 2]| {
            let mut words = self.arguments.iter().skip(first).take(6);
            words.any(|word| {
                options
                    .iter()
                    .any(|option| word.eq_ignore_ascii_case(option.as_bytes()))
            })
        };
        match self.command.name {
            "append" | "setrange" | "setbit" | "bitfield" | "bitop" | "getset" | "setnx"
            | "msetnx" | "hsetnx" | "incr" | "incrby" | "incrbyfloat" | "decr" | "decrby"
            | "hincrby" | "hincrbyfloat" | "zincrby" | "zunionstore" | "zinterstore" => true,
            "set" => has_option(2, ["nx", "get"]),
            "zadd" => has_option(1, ["nx", "incr"]),
            _ => false,
        }
    }

    /// Whether it may reach keys of the database that it does not name.
    #[must_use]
    pub fn reaches_all_keys(&self) -> bool {
        self.command.keys == Keys::Database || self.sort().is_some_and(|sort| sort.has_patterns())
    }

    /// For a call that [reaches all keys](Call::reaches_all_keys), the prefix of every key that the call can reveal or change.
    #[must_use]
    pub fn key_prefix(&self) -> &[u8] {
        let pattern = match (self.command.name, &self.arguments[..]) {
            ("keys", [pattern]) => Some(pattern),
            // Every option has one value, and the last `MATCH` wins.
            ("scan", [_, options @ ..]) => options
                .chunks(2)
                .rfind(|option| option[0].eq_ignore_ascii_case(b"match"))
                .and_then(|option| option.get(1)),
            _ => None,
        };
        pattern
            .map(|pattern| super::glob::prefix(pattern))
            .unwrap_or_default()
    }

    /// Whether it may compute for long over little that is stored.
    #[must_use]
    pub fn may_take_long(&self) -> bool {
        matches!(
            self.command.name,
            "lcs" | "srandmember" | "hrandfield" | "zrandmember" | "hscan" | "sscan" | "zscan"
        ) || self.reaches_all_keys()
    }

    /// Whether loading a Set or Map at once is faster than streaming it. No result depends on this.
    pub(super) fn needs_all_members(&self) -> bool {
        self.writes()
            || matches!(
                self.command.name,
                "hgetall" | "hkeys" | "hvals" | "smembers" | "sunion" | "zunion"
            )
    }

    /// How long one that blocks is to wait; `None`: for ever.
    ///
    /// # Errors
    /// When that is no time.
    pub fn timeout(&self) -> Outcome<Option<Duration>> {
        Arguments::new(self.command, &self.arguments).timeout()
    }

    fn sort(&self) -> Option<sorting::Sort<'_>> {
        (self.command.keys == Keys::Sorted).then_some(())?;
        sorting::Sort::read(&mut Arguments::new(self.command, &self.arguments)).ok()
    }
}
