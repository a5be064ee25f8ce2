//! What a pop has removed, according to its encoded reply.

use std::collections::BTreeSet;

use bytes::{Buf as _, Bytes};

use atoll_core::types::mixed::{Call, numbers};

use crate::refusals::lower;

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Popped {
    pub(crate) key: Bytes,
    pub(crate) end: End,
    /// Where a move has put the element.
    pub(crate) target: Option<(Bytes, End)>,
    /// Of a sorted set, members alternate with scores.
    values: Vec<Bytes>,
}

/// Where elements are taken or added.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    Left,
    Right,
    Min,
    Max,
    /// Of a set.
    Any,
}

impl End {
    pub(crate) fn push_command(self) -> &'static str {
        match self {
            End::Left => "lpush",
            End::Right => "rpush",
            End::Min | End::Max => "zadd",
            End::Any => "sadd",
        }
    }

    fn of(call: &Call) -> Option<End> {
        let position = match call.command.name {
            "lpop" | "blpop" => return Some(End::Left),
            "rpop" | "brpop" | "rpoplpush" | "brpoplpush" => return Some(End::Right),
            "zpopmin" | "bzpopmin" => return Some(End::Min),
            "zpopmax" | "bzpopmax" => return Some(End::Max),
            "spop" => return Some(End::Any),
            "lmove" | "blmove" => 2,
            "lmpop" | "zmpop" => 1 + call.keys().count(),
            "blmpop" | "bzmpop" => 2 + call.keys().count(),
            _ => return None,
        };
        End::named(call.arguments.get(position)?)
    }

    fn named(word: &[u8]) -> Option<End> {
        match &*lower(word) {
            "left" => Some(End::Left),
            "right" => Some(End::Right),
            "min" => Some(End::Min),
            "max" => Some(End::Max),
            _ => None,
        }
    }
}

pub(crate) fn is_pop(call: &Call) -> bool {
    End::of(call).is_some()
}

impl Popped {
    /// `None` if the call is no pop, or has removed nothing.
    pub(crate) fn of(call: &Call, reply: &Bytes) -> Option<Popped> {
        let (end, name) = (End::of(call)?, call.command.name);
        let target = match name {
            "rpoplpush" | "brpoplpush" => Some(End::Left),
            "lmove" | "blmove" => End::named(&call.arguments[3]),
            _ => None,
        };
        let mut values = strings(reply.clone()).filter(|all| !all.is_empty())?;
        let names_key = target.is_none() && (name.starts_with('b') || name.ends_with("mpop"));
        Some(Popped {
            key: if names_key {
                values.remove(0)
            } else {
                call.arguments[0].clone()
            },
            end,
            target: target.map(|end| (call.arguments[1].clone(), end)),
            values,
        })
    }

    /// Copies its strings, which are slices of larger buffers. Returns their memory.
    pub(crate) fn detach(&mut self) -> usize {
        let (target, mut bytes) = (self.target.as_mut().map(|(name, _)| name), 0);
        for word in self.values.iter_mut().chain([&mut self.key]).chain(target) {
            *word = Bytes::copy_from_slice(word);
            bytes += size_of::<Bytes>() + word.len();
        }
        bytes
    }

    /// Forgets these elements. Returns whether others remain.
    pub(crate) fn exclude(&mut self, removed: &BTreeSet<&[u8]>) -> bool {
        if self.values.iter().any(|value| removed.contains(&value[..])) {
            let width = 1 + usize::from(matches!(self.end, End::Min | End::Max));
            self.values = self
                .values
                .chunks(width)
                .filter(|one| !removed.contains(&one[0][..]))
                .flatten()
                .cloned()
                .collect();
        }
        !self.values.is_empty()
    }

    /// The commands that put the elements back in their order. Each runs only if the previous one had an effect.
    pub(crate) fn undo(self) -> Vec<Vec<Bytes>> {
        let Popped {
            key,
            end,
            target,
            values,
        } = self;
        let removal = target.map(|(target, at)| {
            let count = if at == End::Left { "1" } else { "-1" };
            vec!["lrem".into(), target, count.into(), values[0].clone()]
        });
        let mut push = vec![Bytes::from(end.push_command()), key];
        if matches!(end, End::Min | End::Max) {
            push.push("nx".into());
        }
        // This also puts each score before its member.
        push.extend(values.into_iter().rev());
        removal.into_iter().chain([push]).collect()
    }
}

/// The bulk strings and doubles of a reply, at any depth.
fn strings(mut reply: Bytes) -> Option<Vec<Bytes>> {
    let mut all = Vec::new();
    while let Some(length) = reply.windows(2).position(|pair| pair == b"\r\n") {
        let line = reply.split_to(length);
        reply.advance(2);
        match &line[..] {
            [b',', ..] => all.push(line.slice(1..)),
            [b'$', digits @ ..] if digits != b"-1" => {
                let length = usize::try_from(numbers::integer(digits)?).ok()?;
                reply.get(..length)?;
                all.push(reply.split_to(length));
            }
            _ => {}
        }
    }
    Some(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::refusals;

    #[test]
    fn an_undo_restores_the_key_the_end_and_the_order() {
        for (command, reply, expected) in [
            (
                "lpop q 2",
                "*2\r\n$1\r\na\r\n$2\r\n\r\n\r\n",
                "lpush q \r\n a",
            ),
            ("brpop p q 0", "*2\r\n$1\r\nq\r\n$1\r\na\r\n", "rpush q a"),
            (
                "bzmpop 0 2 p q MAX",
                "*2\r\n$1\r\nq\r\n*1\r\n*2\r\n$1\r\na\r\n,1.5\r\n",
                "zadd q nx 1.5 a",
            ),
            ("spop q", "$1\r\na\r\n", "sadd q a"),
            (
                "blmove q t LEFT RIGHT 0",
                "$1\r\na\r\n",
                "lrem t -1 a lpush q a",
            ),
            ("lpop q", "$-1\r\n", ""),
            ("lpop q", "-WRONGTYPE\r\n", ""),
            ("get q", "$1\r\na\r\n", ""),
        ] {
            let call = refusals::call(command.split(' ').map(Bytes::from).collect()).unwrap();
            let words = Popped::of(&call, &Bytes::from(reply))
                .map(Popped::undo)
                .unwrap_or_default();
            let line = String::from_utf8(words.concat().join(&b' ')).unwrap();
            assert_eq!(line, expected);
        }
    }
}
