//! Describes a slot write of a Mixed key for the change feed.

use bytes::Buf as _;

use super::decimal::Decimal;
use super::element::{self, Element};
use super::stream::{self, StreamId};
use super::{Kind, names};
use crate::types::written::{self, ESCAPE_BYTES, WriteEffect, Written};
use crate::{Dot, Path, SlotWrite, Value};

pub(super) fn describe(write: &SlotWrite, dot: Dot) -> Option<Written> {
    let Some(kind) = Kind::of(write.path()) else {
        return matches!(
            write,
            SlotWrite::Sweep { .. } | SlotWrite::DropElements { .. }
        )
        .then(|| written::of_whole(WriteEffect::Remove));
    };
    let (mut name, mut effect) = (element::id_in(write.path()), written::effect(write, dot)?);
    if let WriteEffect::Set(value) = &mut effect {
        if element::is_long(&name) {
            let length = usize::try_from(value.data.try_get_u64().ok()?).ok()?;
            let whole = value.data.split_to(length.min(value.data.len()));
            // A removal has only the id, and must name the same list element.
            if kind != Kind::List {
                name = whole;
            }
        }
        *value = if kind == Kind::Stream {
            let words = stream::fields(&Element {
                name: name.clone(),
                value: value.data.clone(),
            });
            Value::json(
                serde_json::Value::from_iter(words.iter().map(|word| names::text(word)))
                    .to_string(),
            )
        } else {
            string(&value.data)
        };
    }
    if let SlotWrite::Add {
        delta, fraction, ..
    } = write
    {
        effect = WriteEffect::Increment(Value::json(
            Decimal::new(i128::from(*delta), fraction.0).text(),
        ));
    }
    let effect = match (kind, effect) {
        (Kind::Set, WriteEffect::Set(_) | WriteEffect::AddElement(_)) => {
            WriteEffect::AddElement(string(&name))
        }
        (Kind::Set, WriteEffect::Remove | WriteEffect::RemoveElement(_)) => {
            WriteEffect::RemoveElement(string(&name))
        }
        (_, WriteEffect::RemoveElement(_)) => WriteEffect::Remove,
        (_, effect) => effect,
    };
    let field = match kind {
        Kind::String | Kind::Set => String::new(),
        Kind::Stream => format!("/{}", StreamId::of(&name)),
        Kind::StreamEnd => return None,
        Kind::Hash | Kind::SortedSet | Kind::List => {
            Path::root().child(names::text(&name).as_bytes()).pointer()
        }
    };
    Some(Written { field, effect })
}

/// Values become JSON strings. One that includes a long name counts in full, because a JSON Pointer is built from several copies.
pub(super) fn described_bytes(path: &Path, value: &[u8]) -> usize {
    if Kind::of(path).is_some() && element::is_long(&element::id_in(path)) {
        return ESCAPE_BYTES * value.len();
    }
    let escaped = |byte: &u8| -> usize {
        match *byte {
            0..0x20 => ESCAPE_BYTES,
            b'"' | b'\\' => 2,
            // See `names::text`.
            0x80..=0xFF => 3,
            _ => 1,
        }
    };
    value.iter().map(escaped).sum()
}

fn string(bytes: &[u8]) -> Value {
    Value::json(serde_json::Value::from(names::text(bytes)).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ReplicaId;
    use crate::counter::Fraction;

    #[test]
    fn the_estimate_of_a_value_covers_its_escapes() {
        let path: Path = Kind::Hash.path(b"field");
        for byte in 0..=u8::MAX {
            let value: [u8; 10] = [byte; 10];
            let quoted_bytes: usize = described_bytes(&path, &value) + 2;
            assert!(string(&value).data.len() <= quoted_bytes, "{byte}");
        }
        assert_eq!(described_bytes(&path, b"plain"), 5);
    }

    #[test]
    fn members_and_fractional_increments_are_described_by_name() {
        let described = |write: SlotWrite| describe(&write, Dot::new(ReplicaId(1), 1));
        let member = described(SlotWrite::Mark {
            path: Kind::Set.path(b"ann"),
        });
        assert_eq!(
            member,
            Some(written::of_whole(WriteEffect::AddElement(string(b"ann"))))
        );
        let increment = described(SlotWrite::Add {
            path: Kind::Hash.path(b"a/b"),
            delta: 1,
            fraction: Fraction(Fraction::SCALE / 2),
        });
        assert_eq!(
            increment,
            Some(Written {
                field: "/a~1b".into(),
                effect: WriteEffect::Increment(Value::json("1.5"))
            })
        );
        assert_eq!(described(SlotWrite::Mark { path: Path::root() }), None);
    }
}
