//! Derives the events of write commands from their replies.
//!
//! A reply does not say which keys were created or emptied. The batch therefore runs `EXISTS` for each key before and after each write,
//! which needs no support from apply, or from the version that decides the write.

use std::collections::BTreeSet;

use bytes::Bytes;

use atoll_core::types::mixed::{Batch, Call};

use super::Event;
use crate::popped::{End, Popped};
use crate::probes::{bytes_for, integer, probe};

/// The classes of these events.
pub(crate) const CLASSES: &str = "g$lshztn";

/// The size of the arguments that [`with_probes`] adds.
pub(crate) fn probe_bytes(batch: &Batch) -> usize {
    let of_call = |call: &Call| -> usize { bytes_for(probed_keys(call).chain(stream_of(call))) };
    2 * batch.calls.iter().map(of_call).sum::<usize>()
}

pub(crate) fn with_probes(batch: &Batch) -> Batch {
    let mut probed = batch.clone();
    for call in std::mem::take(&mut probed.calls) {
        let length = stream_of(&call).map(|key| probe("xlen", key, 0));
        let probes = Vec::from_iter(
            probed_keys(&call)
                .map(|key| probe("exists", key, 0))
                .chain(length),
        );
        probed.calls.extend_from_slice(&probes);
        probed.calls.push(call);
        probed.calls.extend(probes);
    }
    probed
}

/// Turns the replies to [`with_probes`] into the replies to `batch`, and its events.
pub(crate) fn split(batch: &Batch, probed_replies: Vec<Bytes>) -> (Vec<Bytes>, Vec<Event>) {
    let (mut rest, mut replies, mut events) = (probed_replies.into_iter(), Vec::new(), Vec::new());
    for call in &batch.calls {
        let before = existing(call, &mut rest);
        let old_length = stream_of(call).and_then(|_| integer(&rest.next()?));
        let Some(reply) = rest.next() else {
            break;
        };
        let after = existing(call, &mut rest);
        let new_length = stream_of(call).and_then(|_| integer(&rest.next()?));
        if call.writes() && !reply.starts_with(b"-") {
            Outcome {
                call,
                reply: &reply,
                before,
                after,
                has_trimmed: old_length.is_some() && new_length <= old_length,
            }
            .report(&mut events);
        }
        replies.push(reply);
    }
    (replies, events)
}

/// The key of an `XADD`.
fn stream_of(call: &Call) -> Option<&Bytes> {
    call.arguments
        .first()
        .filter(|_| call.command.name == "xadd")
}

fn probed_keys(call: &Call) -> impl Iterator<Item = &Bytes> {
    call.keys().take(if call.writes() { usize::MAX } else { 0 })
}

fn existing<'a>(call: &'a Call, replies: &mut impl Iterator<Item = Bytes>) -> BTreeSet<&'a [u8]> {
    probed_keys(call)
        .filter(|_| replies.next().is_some_and(|reply| reply == ":1\r\n"))
        .map(|key| &key[..])
        .collect()
}

/// A successful write, and which of its keys existed.
struct Outcome<'a> {
    call: &'a Call,
    reply: &'a Bytes,
    before: BTreeSet<&'a [u8]>,
    after: BTreeSet<&'a [u8]>,
    /// Whether an `XADD` has not made its stream longer.
    has_trimmed: bool,
}

impl Outcome<'_> {
    fn report(mut self, events: &mut Vec<Event>) {
        let call = self.call;
        let mut emit = |class: char, name: &'static str, key: &[u8]| {
            events.push(Event {
                class,
                name,
                key: Bytes::copy_from_slice(key),
            });
        };
        for key in self.after.difference(&self.before) {
            emit('n', "new", key);
        }
        if let Some(Popped {
            key, end, target, ..
        }) = Popped::of(call, self.reply)
        {
            if let Some((target, end)) = target {
                emit('l', end.push_command(), &target);
            }
            match end {
                End::Left => emit('l', "lpop", &key),
                End::Right => emit('l', "rpop", &key),
                End::Min => emit('z', "zpopmin", &key),
                End::Max => emit('z', "zpopmax", &key),
                End::Any => emit('s', "spop", &key),
            }
        }
        match (call.command.name, &call.arguments[..]) {
            ("rename" | "renamenx", [from, to]) if from != to && self.is_positive() => {
                emit('g', "rename_from", from);
                emit('g', "rename_to", to);
                return;
            }
            ("smove", [from, to, _]) if from != to && self.is_positive() => {
                emit('s', "srem", from);
                emit('s', "sadd", to);
            }
            ("copy", [_, to, ..]) if self.is_positive() => emit('g', "copy_to", to),
            ("bitop", [_, to, ..]) if self.is_positive() => emit('$', "set", to),
            ("sort", _) if self.is_positive() => call
                .keys()
                .skip(1)
                .for_each(|to| emit('l', "sortstore", to)),
            ("mset" | "msetnx" | "setnx", _) if self.is_positive() => {
                call.keys().for_each(|key| emit('$', "set", key));
            }
            (command, [key, ..]) => {
                if let Some((class, name)) = self.of_first_key(key) {
                    emit(class, name, key);
                    if self.has_trimmed {
                        emit('t', "xtrim", key);
                    }
                    if command.ends_with("setex")
                        || (command == "set" && self.has_option(2, &["ex", "px", "exat", "pxat"]))
                    {
                        emit('g', "expire", key);
                    }
                }
            }
            _ => {}
        }
        for key in call.keys() {
            if self.before.remove(&key[..]) && !self.after.contains(&key[..]) {
                emit('g', "del", key);
            }
        }
    }

    fn of_first_key(&self, key: &[u8]) -> Option<(char, &'static str)> {
        let (name, arguments) = (self.call.command.name, &self.call.arguments);
        let (existed, exists, is_positive) = (
            self.before.contains(key),
            self.after.contains(key),
            self.is_positive(),
        );
        let (class, event, has_changed) = match name {
            "set" => (
                '$',
                name,
                !self.has_option(2, &[if existed { "nx" } else { "xx" }]),
            ),
            "getset" | "setex" | "psetex" => ('$', "set", true),
            "incr" | "incrby" | "decr" | "decrby" => ('$', "incrby", true),
            "append" | "incrbyfloat" | "setbit" => ('$', name, true),
            "setrange" => ('$', name, !arguments[2].is_empty()),
            "bitfield" => ('$', "setbit", self.has_option(1, &["set", "incrby"])),
            "getex" if self.has_option(1, &["persist"]) => ('g', "persist", exists),
            "getex" => ('g', "expire", exists && arguments.len() > 1),
            "expire" | "pexpire" | "expireat" | "pexpireat" => {
                ('g', "expire", is_positive && exists)
            }
            "persist" => ('g', name, is_positive),
            "hset" | "hmset" => ('h', "hset", true),
            "hsetnx" => ('h', "hset", is_positive),
            "hincrby" | "hincrbyfloat" => ('h', name, true),
            "hdel" => ('h', name, is_positive),
            "sadd" | "srem" | "sdiffstore" | "sinterstore" | "sunionstore" => {
                ('s', name, is_positive)
            }
            // Without `CH`, the reply does not count changed scores.
            "zadd" if self.reply.starts_with(b":") => {
                let mut options = arguments[1..]
                    .iter()
                    .take_while(|word| word.iter().all(u8::is_ascii_alphabetic));
                let is_exact = options.any(|word| {
                    word.eq_ignore_ascii_case(b"nx") || word.eq_ignore_ascii_case(b"ch")
                });
                ('z', name, is_positive || (exists && !is_exact))
            }
            "zadd" | "zincrby" => ('z', "zincr", is_positive),
            "zrem" | "zremrangebylex" | "zremrangebyrank" | "zremrangebyscore" | "zdiffstore"
            | "zinterstore" | "zunionstore" | "zrangestore" => ('z', name, is_positive),
            "lpush" | "lpushx" | "rpush" | "rpushx" => {
                ('l', name.trim_end_matches('x'), is_positive)
            }
            "linsert" | "lrem" | "lset" | "ltrim" => ('l', name, is_positive && existed),
            "xadd" | "xdel" | "xtrim" => ('t', name, is_positive),
            _ => return None,
        };
        has_changed.then_some((class, event))
    }

    /// Whether the reply is neither nil, nor an integer below one.
    fn is_positive(&self) -> bool {
        !matches!(
            &self.reply[..],
            [b':', b'0', ..] | [b':' | b'$' | b'*', b'-', ..] | [b'_', ..]
        )
    }

    fn has_option(&self, first: usize, names: &[&str]) -> bool {
        let mut words = self.call.arguments.iter().skip(first);
        words.any(|word| {
            names
                .iter()
                .any(|name| word.eq_ignore_ascii_case(name.as_bytes()))
        })
    }
}
