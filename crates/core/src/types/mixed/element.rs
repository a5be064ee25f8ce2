//! One slot of a Mixed key: a string, a field, a member or a list's element.

use std::sync::{Arc, LazyLock};

use bytes::{Buf as _, Bytes};
use twox_hash::XxHash3_128;

use super::decimal::Decimal;
use super::stream::StreamId;
use super::{Reply, numbers};
use crate::counter::Fraction;
use crate::path::read_segment;
use crate::{Content, Path, Slot, SlotWrite, Value};

/// The longest value.
pub const VALUE_BYTES_MAX: usize = 8 << 20;
/// A longer name does not fit into a path. It lies before the value, and the path has its beginning and a digest.
const NAME_BYTES_MAX: usize = 1024;
/// Begins every path below the root. It is no UTF-8, so no field of another type has it.
const SIGN: u8 = 0xFF;

static TEXT: LazyLock<Arc<str>> = LazyLock::new(|| "text/plain".into());
pub(super) static BYTES: LazyLock<Arc<str>> = LazyLock::new(|| "application/octet-stream".into());

/// What a key holds. One that regions have made several at once shows the first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// One element without a name.
    String,
    /// Names with values.
    Hash,
    /// Names alone.
    Set,
    /// Names with scores.
    SortedSet,
    /// Values, named by their positions.
    List,
    /// Entries, named by their IDs.
    Stream,
    /// A stream's last ID, which outlasts its entry. Readers see a stream.
    StreamEnd,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Element {
    pub(super) name: Bytes,
    pub(super) value: Bytes,
}

/// What is done to an element, in this order.
#[derive(Debug, Clone, Default)]
pub(super) struct Edit {
    pub(super) name: Bytes,
    /// Whether what was there goes.
    pub(super) resets: bool,
    pub(super) assigned: Option<Bytes>,
    pub(super) added: Option<i64>,
    /// In place of `added`: the result of increments that need not be integers.
    pub(super) sum: Option<Bytes>,
}

impl Kind {
    /// In their stored order.
    pub const ALL: [Kind; 7] = [
        Kind::String,
        Kind::Hash,
        Kind::Set,
        Kind::SortedSet,
        Kind::List,
        Kind::Stream,
        Kind::StreamEnd,
    ];

    /// That of a slot; `None` for the root, and for slots of other types.
    #[must_use]
    pub fn of(path: &Path) -> Option<Kind> {
        match path.as_bytes() {
            [SIGN, digit @ b'0'..=b'9', ..] => Kind::ALL.get(usize::from(digit - b'0')).copied(),
            _ => None,
        }
    }

    /// The bytes that start the paths of this kind, and no others.
    #[must_use]
    pub fn path_prefix(self) -> [u8; 2] {
        [SIGN, b'0' + self as u8]
    }

    /// As `TYPE` says it.
    #[must_use]
    pub fn name(self) -> &'static str {
        ["string", "hash", "set", "zset", "list", "stream"][self.shown() as usize]
    }

    pub(super) fn shown(self) -> Kind {
        if self == Kind::StreamEnd {
            Kind::Stream
        } else {
            self
        }
    }

    /// Whether each element has a unique name, and is written only once.
    #[must_use]
    pub fn is_sequence(self) -> bool {
        matches!(self.shown(), Kind::List | Kind::Stream)
    }

    /// The name for a copy of an element, given a new list position.
    pub(super) fn copied_name(self, name: &Bytes, position: Bytes) -> Bytes {
        match self {
            Kind::List => position,
            Kind::Stream | Kind::StreamEnd => StreamId::of(name).name(&position),
            Kind::String | Kind::Hash | Kind::Set | Kind::SortedSet => name.clone(),
        }
    }

    pub(super) fn path(self, id: &[u8]) -> Path {
        match self {
            Kind::String => Path::from_static(&[SIGN, b'0', 0, 1]),
            _ => Path::root().child(&[&[SIGN, b'0' + self as u8], id].concat()),
        }
    }
}

/// What stands for a name in paths and rows.
pub(super) fn id(name: &Bytes) -> Bytes {
    if !is_long(name) {
        return name.clone();
    }
    [
        &name[..NAME_BYTES_MAX],
        &XxHash3_128::oneshot(name).to_be_bytes(),
    ]
    .concat()
    .into()
}

/// Of a name, or of its id.
pub(super) fn is_long(name: &[u8]) -> bool {
    name.len() > NAME_BYTES_MAX
}

pub(super) fn id_in(path: &Path) -> Bytes {
    let id = path.as_bytes().get(2..).and_then(read_segment);
    id.map(|(id, _)| id.into()).unwrap_or_default()
}

pub(super) fn is_live(slot: &Slot) -> bool {
    slot.has_live_sibling() || slot.counter.is_live()
}

impl Element {
    /// The latest value, with all that was counted on top of it.
    pub(super) fn of(kind: Kind, id: &Bytes, slot: &Slot) -> Option<Element> {
        let mut value = latest_value(slot);
        if slot.counter.is_live() {
            let base = value.unwrap_or_else(|| "0".into());
            value = Some(
                Decimal::of(&slot.counter)
                    .on_top_of(kind, &base)
                    .map_or(base, Bytes::from),
            );
        }
        let (mut name, mut value) = (id.clone(), value?);
        if is_long(id) {
            let length = usize::try_from(value.try_get_u64().ok()?).ok()?;
            name = value.split_to(length.min(value.len()));
        }
        Some(Element { name, value })
    }

    /// Its name and its value or score.
    pub(super) fn pair(self, kind: Kind) -> [Reply; 2] {
        let score = (kind == Kind::SortedSet).then(|| numbers::float(&self.value));
        [
            self.name.into(),
            score.flatten().map_or(self.value.into(), Reply::Double),
        ]
    }
}

pub(super) fn listed(kind: Kind, elements: Vec<Element>, with_values: bool) -> Reply {
    match with_values {
        true => Reply::Pairs(
            elements
                .into_iter()
                .flat_map(|one| one.pair(kind))
                .collect(),
        ),
        false => Reply::array(elements.into_iter().map(|one| one.name)),
    }
}

/// The value that increments are added to.
pub(super) fn latest_value(slot: &Slot) -> Option<Bytes> {
    let live = slot.visible().filter(|one| one.content.is_live());
    let latest = live.max_by_key(|one| (one.written().millis(), one.as_partner().rank()))?;
    Some(match &latest.content {
        Content::Value(value) => value.data.clone(),
        Content::Object | Content::Tombstone => Bytes::new(),
    })
}

impl Edit {
    pub(super) fn replacing(name: Bytes, assigned: Option<Bytes>) -> Edit {
        Edit {
            name,
            resets: true,
            assigned,
            added: None,
            sum: None,
        }
    }

    /// A value that may be in conflict leaves a tombstone, or the ledger would depend on the order of arrival.
    pub(super) fn write(&self, kind: Kind, path: &Path, slot: &Slot, writes: &mut Vec<SlotWrite>) {
        let mut added = self.added.map(|delta| (delta, Fraction::ZERO));
        if let Some(sum) = &self.sum {
            added = self.step_to(kind, slot, sum);
            if added.is_none() {
                Edit::replacing(self.name.clone(), Some(sum.clone()))
                    .write(kind, path, slot, writes);
                return;
            }
        }
        let is_mark = kind == Kind::Set && !is_long(&self.name);
        let assign = |content| SlotWrite::Assign {
            path: path.clone(),
            content,
            clear: false,
            creates: !slot.has_live_sibling(),
            births: Default::default(),
            keeps: Default::default(),
        };
        let path = || path.clone();
        if self.resets && slot.counter.is_live() {
            writes.push(SlotWrite::Reset {
                path: path(),
                floors: slot.counter.floors(),
            });
        }
        writes.extend(match &self.assigned {
            Some(_) if is_mark => Some(SlotWrite::Mark { path: path() }),
            Some(value) => Some(assign(self.content(value))),
            None if !(self.resets && slot.has_live_sibling()) => None,
            None if is_mark || kind.is_sequence() => Some(SlotWrite::Drop { path: path() }),
            None => Some(assign(Content::Tombstone)),
        });
        writes.extend(added.map(|(delta, fraction)| SlotWrite::Add {
            path: path(),
            delta,
            fraction,
        }));
    }

    fn step_to(&self, kind: Kind, slot: &Slot, sum: &[u8]) -> Option<(i64, Fraction)> {
        let (base, amount) = match self.resets {
            true => (self.assigned.clone(), Decimal::default()),
            false => (latest_value(slot), Decimal::of(&slot.counter)),
        };
        amount.step_to(kind, &base.unwrap_or_else(|| "0".into()), sum)
    }

    fn content(&self, value: &Bytes) -> Content {
        let data: Bytes = match is_long(&self.name) {
            true => [
                &(self.name.len() as u64).to_be_bytes()[..],
                &self.name,
                value,
            ]
            .concat()
            .into(),
            false => value.clone(),
        };
        let media = if str::from_utf8(&data).is_ok() {
            &TEXT
        } else {
            &BYTES
        };
        Content::Value(Value {
            media: Some(Arc::clone(media)),
            data,
        })
    }
}
