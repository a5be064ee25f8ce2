//! The writes of an operation, which stay encoded in a large entry: decoded, they take several times the memory.
//!
//! Invariant: packed bytes are a run of valid `writes` fields of an operation's message.

use std::borrow::Cow;
use std::convert::Infallible;
use std::fmt;
use std::ops::{Deref, DerefMut};
use std::sync::{Arc, OnceLock};

use bytes::{Buf as _, Bytes};
use prost::Message;

use super::pb;
use crate::content::Content;
use crate::entry::SlotWrite;
use crate::path::Path;

/// Of [`pb::Operation::writes`].
const WRITES_TAG: u32 = 4;
/// The first byte of that field: its tag, and the length-delimited wire type.
const WRITES_KEY: u8 = 0x22;
/// The same for the fields that precede the writes.
const EARLIER_KEYS: [u8; 3] = [0x0A, 0x12, 0x1A];
/// Fewer writes take less memory decoded.
const PACKED_MIN: usize = 8;

/// A list of slot writes.
///
/// Using it as a `Vec` decodes all writes and keeps them. Code that can meet a large entry uses the methods below instead.
#[derive(Clone, Default)]
pub struct SlotWrites {
    /// Empty while the writes are packed.
    decoded: Vec<SlotWrite>,
    packed: Option<Arc<Packed>>,
}

struct Packed {
    bytes: Bytes,
    count: usize,
    contents: Contents,
    first: SlotWrite,
    last: SlotWrite,
    /// The offsets of the writes, ordered by path.
    by_path: OnceLock<Vec<usize>>,
    additions: OnceLock<u32>,
    unpacked: OnceLock<Vec<SlotWrite>>,
}

/// The rare kinds of writes that a packed list may contain. A search for an absent kind decodes nothing.
#[derive(Clone, Copy, Default)]
struct Contents {
    non_versions: bool,
    object_deletes: bool,
}

/// Writes that are encoded as they are made.
#[derive(Default)]
pub(crate) struct EncodedWrites {
    bytes: Vec<u8>,
    count: usize,
    /// Where the last write starts.
    last: usize,
}

#[derive(Message)]
struct PathPb {
    #[prost(bytes = "bytes", tag = "1")]
    path: Bytes,
}

impl SlotWrites {
    /// The number of writes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.packed
            .as_ref()
            .map_or(self.decoded.len(), |packed| packed.count)
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.packed.is_none() && self.decoded.is_empty()
    }

    /// The first write.
    #[must_use]
    pub fn first(&self) -> Option<&SlotWrite> {
        self.packed
            .as_ref()
            .map(|packed| &packed.first)
            .or(self.decoded.first())
    }

    /// The last write.
    #[must_use]
    pub fn last(&self) -> Option<&SlotWrite> {
        self.packed
            .as_ref()
            .map(|packed| &packed.last)
            .or(self.decoded.last())
    }

    /// The writes in order, decoded one at a time.
    pub fn stream(&self) -> impl Iterator<Item = Cow<'_, SlotWrite>> {
        let (mut decoded, mut packed) = (self.decoded.iter(), self.packed_bytes().cloned());
        std::iter::from_fn(move || match &mut packed {
            Some(rest) => next_write(rest).map(Cow::Owned),
            None => decoded.next().map(Cow::Borrowed),
        })
    }

    /// The write at an offset, and the offset of the next one. The first offset is 0.
    pub(crate) fn read_at(&self, offset: usize) -> Option<(Cow<'_, SlotWrite>, usize)> {
        let Some(bytes) = self.packed_bytes() else {
            return Some((Cow::Borrowed(self.decoded.get(offset)?), offset + 1));
        };
        let mut rest = bytes.slice(offset..);
        let write = next_write(&mut rest)?;
        Some((Cow::Owned(write), bytes.len() - rest.len()))
    }

    /// Replaces each write with any number of writes. Packed writes stay packed.
    pub(crate) fn flat_map<I: IntoIterator<Item = SlotWrite>, E>(
        &self,
        mut change: impl FnMut(SlotWrite) -> Result<I, E>,
    ) -> Result<SlotWrites, E> {
        let (mut changed, mut encoded) = (SlotWrites::default(), EncodedWrites::default());
        if self.packed.is_none() {
            changed.decoded.reserve_exact(self.len());
        }
        for write in self.stream() {
            for kept in change(write.into_owned())? {
                if self.packed.is_some() {
                    encoded.push(&kept);
                } else {
                    changed.decoded.push(kept);
                }
            }
        }
        changed.insert_after_first(encoded);
        Ok(changed)
    }

    /// Changes each write, and removes those for which `keep` returns `false`. Packed writes stay packed, and others are not copied.
    pub(crate) fn edit(&mut self, mut keep: impl FnMut(&mut SlotWrite) -> bool) {
        if self.packed.is_none() {
            return self.decoded.retain_mut(keep);
        }
        let Ok(edited) = self.flat_map(|mut write: SlotWrite| {
            Ok::<Option<SlotWrite>, Infallible>(keep(&mut write).then_some(write))
        });
        *self = edited;
    }

    /// Adds writes at both ends. Packed writes stay packed.
    pub fn surround(&mut self, before: Option<SlotWrite>, after: Vec<SlotWrite>) {
        let own = std::mem::take(self);
        let all = before
            .into_iter()
            .chain(own.stream().map(Cow::into_owned))
            .chain(after);
        if own.packed.is_none() {
            self.decoded.extend(all);
            return;
        }
        let mut encoded = EncodedWrites::default();
        for write in all {
            encoded.push(&write);
        }
        self.insert_after_first(encoded);
    }

    /// The writes other than assignments and marks. Most large operations have none, and then nothing is decoded.
    pub fn without_versions(&self) -> impl Iterator<Item = Cow<'_, SlotWrite>> {
        let has_none = self
            .packed
            .as_ref()
            .is_some_and(|packed| !packed.contents.non_versions);
        self.stream()
            .take(if has_none { 0 } else { usize::MAX })
            .filter(|write| !stores_version(write))
    }

    /// The writes that delete an object, or replace it with a value.
    pub(crate) fn object_deletes(&self) -> impl Iterator<Item = Cow<'_, SlotWrite>> {
        let has_none = self
            .packed
            .as_ref()
            .is_some_and(|packed| !packed.contents.object_deletes);
        self.stream()
            .take(if has_none { 0 } else { usize::MAX })
            .filter(|write| deletes_object(write))
    }

    /// The number of additions to counters. Packed writes are decoded for this only once.
    pub(crate) fn additions(&self) -> u32 {
        let count = || {
            self.without_versions()
                .map(|write| u32::from(matches!(*write, SlotWrite::Add { .. })))
                .sum::<u32>()
        };
        match &self.packed {
            Some(packed) => *packed.additions.get_or_init(count),
            None => count(),
        }
    }

    /// The writes to one slot, in order.
    #[must_use]
    pub fn at(&self, path: &Path) -> Vec<Cow<'_, SlotWrite>> {
        self.matching(path, |other| other == path.as_bytes())
    }

    /// The writes to a slot and to those below it, in order. Omits the deletes below, which can be millions.
    #[must_use]
    pub fn within(&self, path: &Path) -> Vec<Cow<'_, SlotWrite>> {
        self.matching(path, |other| other.starts_with(path.as_bytes()))
    }

    /// Encodes the writes, if that saves memory.
    pub fn pack(&mut self) {
        let count = self.decoded.len();
        if let [first, .., last] = &self.decoded[..]
            && count >= PACKED_MIN
        {
            let mut bytes = Vec::new();
            for write in &self.decoded {
                encode_write(write, &mut bytes);
            }
            *self = SlotWrites::from_packed(
                bytes.into_boxed_slice().into(),
                count,
                self.decoded
                    .iter()
                    .fold(Contents::default(), Contents::with),
                first.clone(),
                last.clone(),
            );
        }
    }

    /// Packs the list with further writes, if there are any.
    pub(crate) fn insert_after_first(&mut self, mut more: EncodedWrites) {
        if more.count == 0 {
            return;
        }
        let mut own = self.decode_all().into_iter();
        let mut head = Vec::new();
        if let Some(first) = own.next() {
            encode_write(&first, &mut head);
            more.count += 1;
        }
        more.last += head.len();
        more.bytes.splice(..0, head);
        for write in own {
            more.push(&write);
        }
        let bytes = Bytes::from(more.bytes);
        let ends = [0, more.last].map(|offset| next_write(&mut bytes.slice(offset..)));
        if let [Some(first), Some(last)] = ends {
            *self = SlotWrites::from_packed(bytes, more.count, Contents::UNKNOWN, first, last);
        }
    }

    #[cfg(test)]
    pub(crate) fn is_decoded(&self) -> bool {
        (self.packed.as_ref()).is_none_or(|packed| packed.unpacked.get().is_some())
    }

    pub(crate) fn packed_bytes(&self) -> Option<&Bytes> {
        self.packed.as_ref().map(|packed| &packed.bytes)
    }

    /// Splits an operation's message into its validated writes and its other fields. `None` leaves the message to the ordinary decoder.
    pub(super) fn split(message: &Bytes) -> Option<(SlotWrites, pb::Operation)> {
        let mut rest = message.clone();
        while EARLIER_KEYS.contains(rest.first()?) {
            next_field(&mut rest)?;
        }
        let start = message.len() - rest.len();
        let (first, mut last, mut count) = (next_write(&mut rest)?, None, 1);
        let mut contents = Contents::default().with(&first);
        while rest.first() == Some(&WRITES_KEY) {
            let write = next_write(&mut rest)?;
            contents = contents.with(&write);
            last = Some(write);
            count += 1;
        }
        let last = last.filter(|_| count >= PACKED_MIN)?;
        let bytes = message.slice(start..message.len() - rest.len());
        let mut others = pb::Operation::decode(message.slice(..start)).ok()?;
        others.merge(rest).ok()?;
        if !others.writes.is_empty() {
            return None;
        }
        Some((
            SlotWrites::from_packed(bytes, count, contents, first, last),
            others,
        ))
    }

    fn from_packed(
        bytes: Bytes,
        count: usize,
        contents: Contents,
        first: SlotWrite,
        last: SlotWrite,
    ) -> SlotWrites {
        let packed = Packed {
            bytes,
            count,
            contents,
            first,
            last,
            by_path: OnceLock::new(),
            additions: OnceLock::new(),
            unpacked: OnceLock::new(),
        };
        SlotWrites {
            decoded: Vec::new(),
            packed: Some(Arc::new(packed)),
        }
    }

    /// `matches` must select a range of paths that starts at `least`.
    fn matching(&self, least: &Path, matches: impl Fn(&[u8]) -> bool) -> Vec<Cow<'_, SlotWrite>> {
        let is_wanted = |write: &SlotWrite| write.path() == least || !write.deletes();
        let Some(packed) = &self.packed else {
            let found = self
                .decoded
                .iter()
                .filter(|write| matches(write.path().as_bytes()) && is_wanted(write));
            return found.map(Cow::Borrowed).collect();
        };
        let by_path = packed.by_path.get_or_init(|| packed.sorted_offsets());
        let start = by_path.partition_point(|&offset| packed.path_at(offset) < least.bytes());
        let found = by_path[start..].iter().copied();
        let mut offsets =
            Vec::from_iter(found.take_while(|&offset| matches(&packed.path_at(offset))));
        offsets.sort_unstable();
        let writes = offsets
            .into_iter()
            .filter_map(|offset| next_write(&mut packed.bytes.slice(offset..)));
        writes.filter(is_wanted).map(Cow::Owned).collect()
    }

    fn decode_all(&self) -> Vec<SlotWrite> {
        let mut all = Vec::with_capacity(self.len());
        all.extend(self.stream().map(Cow::into_owned));
        all
    }
}

impl Packed {
    fn sorted_offsets(&self) -> Vec<usize> {
        let (mut offsets, mut rest) = (Vec::with_capacity(self.count), self.bytes.clone());
        for _ in 0..self.count {
            offsets.push(self.bytes.len() - rest.len());
            next_field(&mut rest);
        }
        offsets.sort_by_cached_key(|&offset| self.path_at(offset));
        offsets
    }

    fn path_at(&self, offset: usize) -> Bytes {
        let write = next_field(&mut self.bytes.slice(offset..)).unwrap_or_default();
        PathPb::decode(write).unwrap_or_default().path
    }
}

impl Contents {
    const UNKNOWN: Contents = Contents {
        non_versions: true,
        object_deletes: true,
    };

    fn with(self, write: &SlotWrite) -> Contents {
        Contents {
            non_versions: self.non_versions || !stores_version(write),
            object_deletes: self.object_deletes || deletes_object(write),
        }
    }
}

impl EncodedWrites {
    pub(crate) fn push(&mut self, write: &SlotWrite) {
        self.last = self.bytes.len();
        encode_write(write, &mut self.bytes);
        self.count += 1;
    }
}

fn encode_write(write: &SlotWrite, bytes: &mut Vec<u8>) {
    prost::encoding::message::encode(WRITES_TAG, &pb::SlotWrite::from(write), bytes);
}

fn stores_version(write: &SlotWrite) -> bool {
    matches!(write, SlotWrite::Assign { .. } | SlotWrite::Mark { .. })
}

fn deletes_object(write: &SlotWrite) -> bool {
    matches!(write, SlotWrite::Assign { content, births, .. } if *content != Content::Object && !births.is_empty())
}

/// Splits off a length-delimited field with a key of one byte, and returns its content.
fn next_field(rest: &mut Bytes) -> Option<Bytes> {
    rest.try_get_u8().ok()?;
    let length = usize::try_from(prost::encoding::decode_varint(rest).ok()?).ok()?;
    (length <= rest.len()).then(|| rest.split_to(length))
}

fn next_write(rest: &mut Bytes) -> Option<SlotWrite> {
    if rest.first() != Some(&WRITES_KEY) {
        return None;
    }
    pb::SlotWrite::decode(next_field(rest)?)
        .ok()?
        .try_into()
        .ok()
}

impl Deref for SlotWrites {
    type Target = Vec<SlotWrite>;

    fn deref(&self) -> &Vec<SlotWrite> {
        match &self.packed {
            Some(packed) => packed.unpacked.get_or_init(|| self.decode_all()),
            None => &self.decoded,
        }
    }
}

impl DerefMut for SlotWrites {
    fn deref_mut(&mut self) -> &mut Vec<SlotWrite> {
        if self.packed.is_some() {
            *self = self.decode_all().into();
        }
        &mut self.decoded
    }
}

impl<'a> IntoIterator for &'a SlotWrites {
    type Item = &'a SlotWrite;
    type IntoIter = std::slice::Iter<'a, SlotWrite>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

impl From<Vec<SlotWrite>> for SlotWrites {
    fn from(decoded: Vec<SlotWrite>) -> Self {
        SlotWrites {
            decoded,
            packed: None,
        }
    }
}

impl FromIterator<SlotWrite> for SlotWrites {
    fn from_iter<I: IntoIterator<Item = SlotWrite>>(writes: I) -> Self {
        Vec::from_iter(writes).into()
    }
}

impl PartialEq for SlotWrites {
    fn eq(&self, other: &Self) -> bool {
        self.stream().eq(other.stream())
    }
}

impl Eq for SlotWrites {}

impl fmt::Debug for SlotWrites {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.stream()).finish()
    }
}

#[cfg(test)]
mod tests {
    use crate::provenance::{Births, Keeps};
    use crate::state::SlotName;
    use crate::wire::{decode_entry, encode_entry};
    use crate::{
        Content, Dot, Entry, Level, Operation, Path, ReplicaId, SlotWrite, Timestamp, VersionVector,
    };

    #[test]
    fn a_large_entry_stays_packed_and_keeps_its_bytes_and_meaning() {
        let parent = |n: u32| Path::root().child(&(n % 100).to_be_bytes());
        let path = |n: u32| parent(n).child(&n.to_le_bytes());
        let root = SlotName::root(&"c".parse().unwrap(), &"k".parse().unwrap());
        let writes = (0..20_000)
            .map(|n| SlotWrite::Mark { path: path(n) })
            .collect();
        let mut entry = Entry::next(
            ReplicaId(1),
            &VersionVector::new(),
            Timestamp(0),
            Timestamp(1),
            Level::NEWEST,
        );
        entry.operations.push(Operation {
            context: Some(VersionVector::new()),
            expires: Some(7),
            ..root.operation(writes)
        });
        let frame = encode_entry(&entry);

        let decoded = decode_entry(&frame).unwrap();
        let (packed, plain) = (&decoded.operations[0].writes, &entry.operations[0].writes);
        assert!(packed.packed_bytes().is_some());
        assert!(decoded == entry && encode_entry(&decoded) == frame);
        assert_eq!(
            (packed.len(), packed.first(), packed.last()),
            (20_000, plain.first(), plain.last())
        );
        assert_eq!(
            (packed.at(&path(777)).len(), packed.at(&parent(7)).len()),
            (1, 0)
        );
        assert_eq!(packed.within(&parent(7)), plain.within(&parent(7)));

        entry.operations[0].writes.pack();
        assert!(encode_entry(&entry) == frame);
    }

    #[test]
    fn packed_writes_report_a_deleted_object_at_any_position() {
        for deleted in 0..=10_u8 {
            let write = |n: u8| SlotWrite::Assign {
                path: Path::root().child(&[n]),
                content: if n == deleted {
                    Content::Tombstone
                } else {
                    Content::Object
                },
                clear: false,
                creates: false,
                births: Births::from_iter([Dot::new(ReplicaId(1), 1)]),
                keeps: Keeps::Nothing,
            };
            let mut packed: super::SlotWrites = (0..10_u8).map(write).collect();
            packed.pack();
            let (received, _) = super::SlotWrites::split(packed.packed_bytes().unwrap()).unwrap();
            let mut rebuilt = packed.clone();
            rebuilt.surround(None, Vec::new());
            for writes in [packed, received, rebuilt] {
                assert_eq!(writes.object_deletes().count(), usize::from(deleted < 10));
            }
        }
    }

    #[test]
    fn packed_writes_stay_packed_when_writes_are_added() {
        let mark = |n: u8| SlotWrite::Mark {
            path: Path::root().child(&[n]),
        };
        let expected: super::SlotWrites = (0..40_u8).map(|n| mark(n / 2)).collect();
        for is_packed in [false, true] {
            let mut writes: super::SlotWrites = (1..19_u8).map(mark).collect();
            if is_packed {
                writes.pack();
            }
            writes.surround(Some(mark(0)), vec![mark(19)]);
            let doubled = writes
                .flat_map(|write| Ok::<_, ()>([write.clone(), write]))
                .unwrap();
            assert_eq!(doubled, expected);
            assert_eq!((doubled.len(), doubled.last()), (40, expected.last()));
            assert_eq!(doubled.packed_bytes().is_some(), is_packed);
        }
    }
}
