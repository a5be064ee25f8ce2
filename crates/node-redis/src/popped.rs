//! What a pop has removed, according to its encoded reply.

use bytes::{Buf as _, Bytes};

use atoll_core::types::mixed::{Call, numbers};

use crate::refusals::lower;

/// Moves an element back, unless somebody has taken it from the target.
const MOVE_BACK: &str = "if redis.call('lrem', KEYS[2], ARGV[1], ARGV[3]) == 1 then redis.call(ARGV[2], KEYS[1], ARGV[3]) end";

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

    /// The command that puts the elements back in their order.
    pub(crate) fn undo(self) -> Vec<Bytes> {
        let Popped {
            key,
            end,
            target,
            values,
        } = self;
        let push = Bytes::from(end.push_command());
        let mut words: Vec<Bytes> = match (target, end) {
            (Some((target, at)), _) => {
                let count = if at == End::Left { "1" } else { "-1" };
                vec![
                    "eval".into(),
                    MOVE_BACK.into(),
                    "2".into(),
                    key,
                    target,
                    count.into(),
                    push,
                ]
            }
            (None, End::Min | End::Max) => vec![push, key, "nx".into()],
            (None, End::Left | End::Right | End::Any) => vec![push, key],
        };
        // This also puts each score before its member.
        words.extend(values.into_iter().rev());
        words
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
                "eval SCRIPT 2 q t -1 lpush a",
            ),
            ("lpop q", "$-1\r\n", ""),
            ("lpop q", "-WRONGTYPE\r\n", ""),
            ("get q", "$1\r\na\r\n", ""),
        ] {
            let call = refusals::call(command.split(' ').map(Bytes::from).collect()).unwrap();
            let words = Popped::of(&call, &Bytes::from(reply))
                .map(Popped::undo)
                .unwrap_or_default();
            let line = String::from_utf8(words.join(&b' ')).unwrap();
            assert_eq!(line.replace(MOVE_BACK, "SCRIPT"), expected);
        }
    }
}
