//! Slots: the siblings of one register, field or element, or a counter's sums. Family `state`, key
//! [`super::slot_key`].
//!
//! A slot that is written from level 7 on has the format byte 2, and ends with the CRC32C of all before it (4).

use bytes::Bytes;
use prost::Message;
use prost::encoding::{self, WireType};

use atoll_core::content::{Class, Content, Value};
use atoll_core::counter::{
    Contribution, Counter, Discount, DiscountTotal, Discounts, Fraction, Position,
};
use atoll_core::provenance::Provenance;
use atoll_core::slot::{ConflictMark, HistoryEnd, Partner, Slot, Version};
use atoll_core::wire::{pb, read_all};
use atoll_core::{Dot, ReplicaId, Timestamp};

use super::provenance::{self, DigestPb, ProvenancePb};
use super::{BadRecord, damaged};

const KIND: &str = "slot";

/// The format byte of a record with a checksum.
const CHECKED: u8 = 2;
/// The first field of [`SlotPb`], and the last of [`VersionPb`].
const SIBLINGS_TAG: u32 = 1;
const PROVENANCE_TAG: u32 = 9;

/// The bytes of a slot before level 7.
#[must_use]
pub fn encode(slot: &Slot) -> Vec<u8> {
    super::encode(&to_pb(slot))
}

/// Its bytes with a checksum. That of a damaged slot does not fit again.
#[must_use]
pub fn encode_checked(slot: &Slot) -> Vec<u8> {
    let message = to_pb(slot);
    let mut out = Vec::with_capacity(5 + message.encoded_len());
    out.push(CHECKED);
    message.encode(&mut out).expect("a Vec grows");
    append_checksum(slot, &mut out);
    out
}

/// Passes the bytes of [`encode_checked`] to `write` in parts, each with at most one sibling.
pub(crate) fn write_checked(slot: &Slot, mut write: impl FnMut(&[u8])) {
    let (mut part, mut sum) = (vec![CHECKED], 0_u32);
    for version in &slot.siblings {
        let message: VersionPb = version_to_pb(version, provenance::to_pb(&version.provenance));
        part.reserve_exact(encoding::message::encoded_len(SIBLINGS_TAG, &message));
        encoding::message::encode(SIBLINGS_TAG, &message, &mut part);
        sum = crc32c::crc32c_append(sum, &part);
        write(&part);
        part.clear();
    }
    with_siblings(slot, Vec::new()).encode_raw(&mut part);
    write(&part);
    write(&stored_checksum(slot, crc32c::crc32c_append(sum, &part)));
}

/// Encodes many slots with one buffer. The slots of an operation share their provenance, so that is encoded only when it changes.
#[derive(Default)]
pub(crate) struct Encoder {
    record: Vec<u8>,
    provenance: Provenance,
    /// The encoded field of `provenance`. The default has none.
    field: Vec<u8>,
}

impl Encoder {
    /// The bytes of [`encode_checked`], or else those of [`encode`].
    pub(crate) fn encode(&mut self, slot: &Slot, has_checksum: bool) -> &[u8] {
        self.record.clear();
        self.record
            .push(if has_checksum { CHECKED } else { super::FORMAT });
        for version in &slot.siblings {
            if version.provenance != self.provenance {
                self.provenance.clone_from(&version.provenance);
                self.field.clear();
                if let Some(message) = provenance::to_pb(&version.provenance) {
                    encoding::message::encode(PROVENANCE_TAG, &message, &mut self.field);
                }
            }
            let head = version_to_pb(version, None);
            let length = head.encoded_len() + self.field.len();
            // The margin usually holds the rest of the slot, so that a long value is not moved.
            self.record
                .reserve(length + slot.inline_history.len() + 128);
            encoding::encode_key(SIBLINGS_TAG, WireType::LengthDelimited, &mut self.record);
            encoding::encode_varint(length as u64, &mut self.record);
            head.encode_raw(&mut self.record);
            self.record.extend_from_slice(&self.field);
        }
        with_siblings(slot, Vec::new()).encode_raw(&mut self.record);
        if has_checksum {
            append_checksum(slot, &mut self.record);
        }
        &self.record
    }
}

fn append_checksum(slot: &Slot, record: &mut Vec<u8>) {
    let sum = crc32c::crc32c(record.as_slice());
    record.extend_from_slice(&stored_checksum(slot, sum));
}

fn stored_checksum(slot: &Slot, sum: u32) -> [u8; 4] {
    if slot.is_damaged { !sum } else { sum }.to_le_bytes()
}

fn to_pb(slot: &Slot) -> SlotPb {
    let siblings = slot
        .siblings
        .iter()
        .map(|version| version_to_pb(version, provenance::to_pb(&version.provenance)));
    with_siblings(slot, siblings.collect())
}

fn with_siblings(slot: &Slot, siblings: Vec<VersionPb>) -> SlotPb {
    let Slot {
        siblings: _,
        history,
        inline_history,
        counter,
        swept,
        is_due,
        is_damaged: _,
    } = slot;
    SlotPb {
        siblings,
        history: history
            .iter()
            .map(|end| HistoryEndPb {
                class: end.class.ordinal().into(),
                replica: end.last.replica.0,
                seq: end.last.seq,
                first: end.first,
            })
            .collect(),
        contributions: counter
            .contributions
            .iter()
            .map(contribution_to_pb)
            .collect(),
        discounts: counter.discounts.iter().map(discount_to_pb).collect(),
        external_discounts: counter.discounts.external.iter().map(total_to_pb).collect(),
        swept: (!swept.is_empty()).then(|| swept.into()),
        is_due: *is_due,
        inline_history: inline_history.clone(),
    }
}

/// Reads a slot.
///
/// # Errors
/// [`BadRecord`].
pub fn decode(bytes: Bytes) -> Result<Slot, BadRecord> {
    let slot = decode_or_mark(bytes)?;
    if slot.is_damaged {
        Err(BadRecord::Checksum)
    } else {
        Ok(slot)
    }
}

/// The same, where a record that does not fit its checksum gives what can be read of it, marked as damaged.
///
/// # Errors
/// [`BadRecord`].
pub fn decode_or_mark(bytes: Bytes) -> Result<Slot, BadRecord> {
    let Some(([CHECKED, message @ ..], _)) = bytes.split_last_chunk::<4>() else {
        return from_pb(super::decode(KIND, bytes)?);
    };
    let slot = SlotPb::decode(bytes.slice_ref(message))
        .map_err(|e| damaged(KIND, e))
        .and_then(from_pb);
    if check(&bytes).is_ok() {
        return slot;
    }
    let mut slot = slot.unwrap_or_default();
    slot.is_damaged = true;
    super::inline_history::salvage(&mut slot);
    Ok(slot)
}

/// Refuses a record that has a checksum and does not fit it.
pub(crate) fn check(record: &[u8]) -> Result<(), BadRecord> {
    match record.split_last_chunk() {
        Some((checked @ [CHECKED, ..], sum))
            if crc32c::crc32c(checked) != u32::from_le_bytes(*sum) =>
        {
            Err(BadRecord::Checksum)
        }
        _ => Ok(()),
    }
}

fn from_pb(slot: SlotPb) -> Result<Slot, BadRecord> {
    let history = read_all(slot.history, |end| {
        Ok(HistoryEnd {
            class: class(KIND, end.class)?,
            first: end.first,
            last: Dot::new(ReplicaId(end.replica), end.seq),
        })
    });
    let mut discounts: Discounts = slot
        .discounts
        .iter()
        .map(discount_from_pb)
        .collect::<Result<Discounts, BadRecord>>()?;
    for total in &slot.external_discounts {
        discounts.external.push(total_from_pb(total)?);
    }
    Ok(Slot {
        siblings: read_all(slot.siblings, version_from_pb)?,
        history: history?,
        inline_history: slot.inline_history,
        swept: slot
            .swept
            .map(|swept| super::vector(KIND, swept))
            .transpose()?
            .unwrap_or_default(),
        is_due: slot.is_due,
        is_damaged: false,
        counter: Counter {
            contributions: read_all(slot.contributions, contribution_from_pb)?,
            discounts,
        },
    })
}

pub(crate) fn class(kind: &'static str, ordinal: u32) -> Result<Class, BadRecord> {
    u8::try_from(ordinal)
        .ok()
        .and_then(Class::from_ordinal)
        .ok_or_else(|| damaged(kind, format!("class {ordinal}")))
}

pub(crate) fn mark_to_pb(mark: &ConflictMark) -> Option<MarkPb> {
    let ConflictMark {
        partner,
        met,
        compared,
        equal_until,
    } = mark;
    if *mark == ConflictMark::default() {
        return None;
    }
    Some(MarkPb {
        partner: partner.as_ref().map(partner_to_pb),
        met: met.iter().map(|r| r.0).collect(),
        compared: compared
            .iter()
            .map(|&(ReplicaId(replica), digest)| ComparedPb {
                replica,
                digest: digest.into(),
            })
            .collect(),
        equal_until: *equal_until,
    })
}

pub(crate) fn mark_from_pb(mark: Option<MarkPb>) -> ConflictMark {
    let mark = mark.unwrap_or_default();
    ConflictMark {
        partner: mark.partner.as_ref().map(partner_from_pb),
        met: mark.met.into_iter().map(ReplicaId).collect(),
        compared: mark
            .compared
            .iter()
            .map(|one| (ReplicaId(one.replica), one.digest.into()))
            .collect(),
        equal_until: mark.equal_until,
    }
}

pub(crate) fn partner_to_pb(partner: &Partner) -> PartnerPb {
    PartnerPb {
        time: partner.time.0,
        replica: partner.dot.replica.0,
        seq: partner.dot.seq,
    }
}

pub(crate) fn partner_from_pb(partner: &PartnerPb) -> Partner {
    Partner {
        time: Timestamp(partner.time),
        dot: Dot::new(ReplicaId(partner.replica), partner.seq),
    }
}

fn version_to_pb(version: &Version, provenance: Option<ProvenancePb>) -> VersionPb {
    let Version {
        dot,
        time,
        content,
        creates,
        provenance: _,
        conflict,
    } = version;
    let (media, data) = match content {
        Content::Value(value) => (
            value.media.as_deref().unwrap_or_default().to_owned(),
            value.data.clone(),
        ),
        Content::Object | Content::Tombstone => (String::new(), Bytes::new()),
    };
    VersionPb {
        replica: dot.replica.0,
        seq: dot.seq,
        time: time.0,
        class: content.class().ordinal().into(),
        media,
        data,
        creates: *creates,
        mark: mark_to_pb(conflict),
        provenance,
    }
}

fn version_from_pb(version: VersionPb) -> Result<Version, BadRecord> {
    let content = match class(KIND, version.class)? {
        Class::Value => Content::Value(Value {
            media: (!version.media.is_empty()).then(|| version.media.into()),
            data: version.data,
        }),
        Class::Object => Content::Object,
        Class::Tombstone => Content::Tombstone,
        Class::Swept => return Err(damaged(KIND, "a sibling is a garbage collection marker")),
    };
    Ok(Version {
        dot: Dot::new(ReplicaId(version.replica), version.seq),
        time: Timestamp(version.time),
        content,
        creates: version.creates,
        provenance: provenance::from_pb(KIND, version.provenance)?,
        conflict: mark_from_pb(version.mark),
    })
}

fn contribution_to_pb(c: &Contribution) -> ContributionPb {
    ContributionPb {
        replica: c.replica.0,
        seq: c.position.seq,
        index: c.position.index,
        total: c.total.to_le_bytes().to_vec(),
        floor_seq: c.floor.seq,
        floor_index: c.floor.index,
        floor_total: c.floor_total.to_le_bytes().to_vec(),
        fraction: c.fraction.to_bytes(),
        floor_fraction: c.floor_fraction.to_bytes(),
    }
}

fn contribution_from_pb(c: ContributionPb) -> Result<Contribution, BadRecord> {
    let sum = |bytes: Vec<u8>| {
        let bytes = bytes
            .try_into()
            .map_err(|_| damaged(KIND, "a sum that is not 16 bytes"))?;
        Ok(i128::from_le_bytes(bytes))
    };
    Ok(Contribution {
        replica: ReplicaId(c.replica),
        position: Position {
            seq: c.seq,
            index: c.index,
        },
        total: sum(c.total)?,
        floor: Position {
            seq: c.floor_seq,
            index: c.floor_index,
        },
        floor_total: sum(c.floor_total)?,
        fraction: fraction_from_pb(&c.fraction)?,
        floor_fraction: fraction_from_pb(&c.floor_fraction)?,
    })
}

pub(super) fn discount_to_pb(discount: &Discount) -> DiscountPb {
    let Discount {
        replica,
        position,
        delta,
        fraction,
    } = discount;
    DiscountPb {
        replica: replica.0,
        seq: position.seq,
        index: position.index,
        delta: *delta,
        fraction: fraction.to_bytes(),
    }
}

pub(super) fn discount_from_pb(discount: &DiscountPb) -> Result<Discount, BadRecord> {
    Ok(Discount {
        replica: ReplicaId(discount.replica),
        position: Position {
            seq: discount.seq,
            index: discount.index,
        },
        delta: discount.delta,
        fraction: fraction_from_pb(&discount.fraction)?,
    })
}

fn total_to_pb(total: &DiscountTotal) -> DiscountTotalPb {
    let DiscountTotal {
        replica,
        count,
        delta,
        fraction,
    } = *total;
    DiscountTotalPb {
        replica: replica.0,
        count,
        delta: delta.to_le_bytes().to_vec(),
        fraction: fraction.to_bytes(),
    }
}

fn total_from_pb(total: &DiscountTotalPb) -> Result<DiscountTotal, BadRecord> {
    let delta = <[u8; 16]>::try_from(total.delta.as_slice())
        .map_err(|_| damaged(KIND, "a sum that is not 16 bytes"))?;
    Ok(DiscountTotal {
        replica: ReplicaId(total.replica),
        count: total.count,
        delta: i128::from_le_bytes(delta),
        fraction: fraction_from_pb(&total.fraction)?,
    })
}

fn fraction_from_pb(bytes: &[u8]) -> Result<Fraction, BadRecord> {
    Fraction::from_bytes(bytes).ok_or_else(|| damaged(KIND, "a fraction that is not 16 bytes"))
}

#[derive(Clone, PartialEq, Message)]
struct SlotPb {
    #[prost(message, repeated, tag = "1")]
    siblings: Vec<VersionPb>,
    #[prost(message, repeated, tag = "2")]
    history: Vec<HistoryEndPb>,
    #[prost(message, repeated, tag = "3")]
    contributions: Vec<ContributionPb>,
    #[prost(message, repeated, tag = "4")]
    discounts: Vec<DiscountPb>,
    #[prost(message, optional, tag = "5")]
    swept: Option<pb::Vector>,
    #[prost(bool, tag = "6")]
    is_due: bool,
    #[prost(bytes = "bytes", tag = "7")]
    inline_history: Bytes,
    #[prost(message, repeated, tag = "8")]
    external_discounts: Vec<DiscountTotalPb>,
}

#[derive(Clone, PartialEq, Message)]
struct VersionPb {
    #[prost(fixed64, tag = "1")]
    replica: u64,
    #[prost(uint64, tag = "2")]
    seq: u64,
    #[prost(fixed64, tag = "3")]
    time: u64,
    #[prost(uint32, tag = "4")]
    class: u32,
    #[prost(string, tag = "5")]
    media: String,
    #[prost(bytes = "bytes", tag = "6")]
    data: Bytes,
    #[prost(bool, tag = "7")]
    creates: bool,
    #[prost(message, optional, tag = "8")]
    mark: Option<MarkPb>,
    #[prost(message, optional, tag = "9")]
    provenance: Option<ProvenancePb>,
}

/// What a version carries of its conflicts.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct MarkPb {
    #[prost(message, optional, tag = "1")]
    partner: Option<PartnerPb>,
    #[prost(fixed64, repeated, tag = "2")]
    met: Vec<u64>,
    #[prost(message, repeated, tag = "3")]
    compared: Vec<ComparedPb>,
    #[prost(uint64, tag = "4")]
    equal_until: u64,
}

#[derive(Clone, PartialEq, Message)]
struct ComparedPb {
    #[prost(fixed64, tag = "1")]
    replica: u64,
    #[prost(message, required, tag = "2")]
    digest: DigestPb,
}

/// A version as another one's partner.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct PartnerPb {
    #[prost(fixed64, tag = "1")]
    time: u64,
    #[prost(fixed64, tag = "2")]
    replica: u64,
    #[prost(uint64, tag = "3")]
    seq: u64,
}

#[derive(Clone, PartialEq, Message)]
struct HistoryEndPb {
    #[prost(uint32, tag = "1")]
    class: u32,
    #[prost(fixed64, tag = "2")]
    replica: u64,
    #[prost(uint64, tag = "3")]
    seq: u64,
    #[prost(uint64, tag = "4")]
    first: u64,
}

#[derive(Clone, PartialEq, Message)]
struct ContributionPb {
    #[prost(fixed64, tag = "1")]
    replica: u64,
    #[prost(uint64, tag = "2")]
    seq: u64,
    #[prost(uint32, tag = "3")]
    index: u32,
    #[prost(bytes = "vec", tag = "4")]
    total: Vec<u8>,
    #[prost(uint64, tag = "5")]
    floor_seq: u64,
    #[prost(uint32, tag = "6")]
    floor_index: u32,
    #[prost(bytes = "vec", tag = "7")]
    floor_total: Vec<u8>,
    #[prost(bytes = "vec", tag = "14")]
    fraction: Vec<u8>,
    #[prost(bytes = "vec", tag = "15")]
    floor_fraction: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct DiscountTotalPb {
    #[prost(fixed64, tag = "1")]
    replica: u64,
    #[prost(uint64, tag = "2")]
    count: u64,
    #[prost(bytes = "vec", tag = "3")]
    delta: Vec<u8>,
    #[prost(bytes = "vec", tag = "4")]
    fraction: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct DiscountPb {
    #[prost(fixed64, tag = "1")]
    replica: u64,
    #[prost(uint64, tag = "2")]
    seq: u64,
    #[prost(uint32, tag = "3")]
    index: u32,
    #[prost(sint64, tag = "4")]
    delta: i64,
    #[prost(bytes = "vec", tag = "5")]
    fraction: Vec<u8>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::checks::{self, dot, hex, holds};
    use proptest::prelude::*;

    fn check(slot: &Slot) -> String {
        checks::check(KIND, slot, encode, decode)
    }

    fn version(seq: u64, content: Content) -> Version {
        Version {
            dot: dot(0xA1, seq),
            time: Timestamp(0x0102_0304_0506_0708),
            content,
            creates: false,
            conflict: ConflictMark::default(),
            provenance: Provenance::default(),
        }
    }

    fn one(content: Content) -> Slot {
        Slot {
            siblings: vec![version(7, content)],
            ..Slot::default()
        }
    }

    #[test]
    fn a_value_is_pinned() {
        let mut slot = one(Content::Value(Value::json(r#"{"a":1}"#)));
        slot.siblings[0].creates = true;
        insta::assert_snapshot!(check(&slot), @r"
        010a2109a1000000000000001007190807060504030201200132077b2261223a
        317d3801
        ");
    }

    #[test]
    fn a_value_of_a_media_type_is_pinned() {
        let slot = one(Content::Value(Value {
            media: Some("image/png".into()),
            data: Bytes::from_static(b"\x89PNG"),
        }));
        insta::assert_snapshot!(check(&slot), @r"
        010a2709a100000000000000100719080706050403020120012a09696d616765
        2f706e67320489504e47
        ");
    }

    #[test]
    fn an_object_or_element_mark_is_pinned() {
        insta::assert_snapshot!(check(&one(Content::Object)), @"010a1609a10000000000000010071908070605040302012002");
    }

    #[test]
    fn a_tombstone_is_pinned() {
        insta::assert_snapshot!(check(&one(Content::Tombstone)), @"010a1609a10000000000000010071908070605040302012003");
    }

    #[test]
    fn siblings_in_conflict_and_ends_of_history_are_pinned() {
        let partner = |seq| {
            Some(Partner {
                time: Timestamp(9),
                dot: dot(0xB2, seq),
            })
        };
        let mut slot = one(Content::Value(Value::json("1")));
        slot.siblings.push(version(8, Content::Tombstone));
        slot.siblings[0].conflict = ConflictMark {
            partner: partner(3),
            met: vec![ReplicaId(0xB2), ReplicaId(0xC3)],
            compared: Vec::new(),
            equal_until: 0,
        };
        slot.siblings[1].conflict.partner = partner(4);
        slot.history = [
            (Class::Value, 0, 5),
            (Class::Object, 0, 4),
            (Class::Tombstone, 299, 300),
        ]
        .map(|(class, first, seq)| HistoryEnd {
            class,
            first,
            last: dot(0xB2, seq),
        })
        .to_vec();
        insta::assert_snapshot!(check(&slot), @r"
        010a4309a1000000000000001007190807060504030201200132013142280a14
        09090000000000000011b20000000000000018031210b200000000000000c300
        0000000000000a2e09a100000000000000100819080706050403020120034216
        0a1409090000000000000011b2000000000000001804120d080111b200000000
        0000001805120d080211b20000000000000018041211080311b2000000000000
        0018ac0220ab02
        ");
    }

    #[test]
    fn a_counter_is_pinned() {
        let position = |seq, index| Position { seq, index };
        let contribution = |replica, total, floor_total| Contribution {
            replica: ReplicaId(replica),
            position: position(300, 2),
            total,
            floor: position(299, 1),
            floor_total,
            fraction: Fraction::ZERO,
            floor_fraction: Fraction::ZERO,
        };
        let slot = Slot {
            counter: Counter {
                contributions: vec![
                    contribution(1, 5, -7),
                    contribution(2, i128::MAX, i128::MIN),
                ],
                ..Counter::default()
            },
            ..Slot::default()
        };
        insta::assert_snapshot!(check(&slot), @r"
        011a3709010000000000000010ac021802221005000000000000000000000000
        00000028ab0230013a10f9ffffffffffffffffffffffffffffff1a3709020000
        000000000010ac0218022210ffffffffffffffffffffffffffffff7f28ab0230
        013a1000000000000000000000000000000080
        ");
    }

    #[test]
    fn a_total_of_discounts_is_pinned() {
        let mut slot = Slot::default();
        slot.counter.discounts.external.push(DiscountTotal {
            replica: ReplicaId(1),
            count: 2,
            delta: 3,
            fraction: Fraction::ZERO,
        });
        let record: Vec<u8> = encode(&slot);
        assert_eq!(
            hex(&record),
            "01421d09010000000000000010021a1003000000000000000000000000000000"
        );
        assert_eq!(decode(Bytes::from(record)).unwrap(), slot);
    }

    #[test]
    fn a_discount_is_pinned() {
        let discount = |replica, delta| Discount {
            replica: ReplicaId(replica),
            position: Position { seq: 300, index: 2 },
            delta,
            fraction: Fraction::ZERO,
        };
        let slot = Slot {
            counter: Counter {
                contributions: vec![],
                discounts: [discount(1, 5), discount(2, i64::MIN)]
                    .into_iter()
                    .collect(),
            },
            ..Slot::default()
        };
        insta::assert_snapshot!(check(&slot), @r"
        01221009010000000000000010ac021802200a221909020000000000000010ac
        02180220ffffffffffffffffff01
        ");
    }

    #[test]
    fn an_empty_slot_is_its_format() {
        assert_eq!(hex(&encode(&Slot::default())), "01");
    }

    #[test]
    fn every_slot_comes_back() {
        holds(&checks::slots(), |slot| {
            prop_assert_eq!(decode(encode(&slot).into()), Ok(slot));
            Ok(())
        });
    }

    #[test]
    fn an_encoder_writes_the_same_bytes_after_any_other_slot() {
        let shared = std::cell::RefCell::new(Encoder::default());
        holds(&checks::slots(), |slot| {
            let mut encoder = shared.borrow_mut();
            prop_assert_eq!(encoder.encode(&slot, false).to_vec(), encode(&slot));
            prop_assert_eq!(encoder.encode(&slot, true).to_vec(), encode_checked(&slot));
            Ok(())
        });
    }

    #[test]
    fn an_unknown_class_is_damage() {
        let mut unknown = encode(&one(Content::Tombstone));
        *unknown.last_mut().unwrap() = 9;
        let refused = decode(unknown.into()).unwrap_err();
        assert!(
            matches!(refused, BadRecord::Damaged { kind: KIND, .. }),
            "{refused}"
        );
    }
}
