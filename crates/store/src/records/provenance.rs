//! What slots, history and ledger rows keep of a version's provenance. Of level 1 nothing is written.

use prost::Message;

use atoll_core::Timestamp;
use atoll_core::lifetime::Life;
use atoll_core::provenance::{Precedence, Provenance};
use atoll_core::retries::Retracted;
use atoll_core::wire::{self, pb};

use super::{BadRecord, damaged};

pub(super) fn to_pb(provenance: &Provenance) -> Option<ProvenancePb> {
    let Provenance {
        level,
        written,
        lineage,
        births,
        keeps,
        expires,
        retracted,
        life,
        is_derived,
        deletes,
    } = provenance;
    (*provenance != Provenance::default()).then(|| ProvenancePb {
        level: level.0.into(),
        written: written.map(|time| time.0),
        lineage: lineage.as_ref().map(Into::into),
        births: births.into(),
        keeps: keeps.into(),
        expires: *expires,
        life: life.as_ref().map(|life| {
            Box::new(LifePb {
                lifetime: life.lifetime.into(),
                seen: (!life.seen.is_empty()).then(|| (&life.seen).into()),
            })
        }),
        is_derived: *is_derived,
        deletes: *deletes,
        is_removed: retracted.map(|how| how == Retracted::Removed),
        is_kept: *retracted == Some(Retracted::Kept),
    })
}

pub(super) fn from_pb(
    kind: &'static str,
    message: Option<ProvenancePb>,
) -> Result<Provenance, BadRecord> {
    let Some(message) = message else {
        return Ok(Provenance::default());
    };
    Ok(Provenance {
        level: wire::known_level(message.level).map_err(|e| damaged(kind, e))?,
        written: message.written.map(Timestamp),
        lineage: message.lineage.map(|lineage| lineage.read()),
        births: message.births.into(),
        keeps: message.keeps.into(),
        expires: message.expires,
        life: message
            .life
            .map(|life| life_from_pb(kind, *life).map(Box::new))
            .transpose()?,
        is_derived: message.is_derived,
        deletes: message.deletes,
        retracted: message.is_removed.map(|is_removed| match is_removed {
            true => Retracted::Removed,
            false if message.is_kept => Retracted::Kept,
            false => Retracted::Replaced,
        }),
    })
}

fn life_from_pb(kind: &'static str, message: LifePb) -> Result<Life, BadRecord> {
    Ok(Life {
        lifetime: message.lifetime.into(),
        seen: super::vector(kind, message.seen.unwrap_or_default())?,
    })
}

pub(super) fn precedence_to_pb(precedence: Precedence) -> Option<PrecedencePb> {
    let Precedence { creation, written } = precedence;
    (precedence != Precedence::default()).then(|| PrecedencePb {
        creation: creation.map(Into::into),
        written: written.map(|time| time.0),
    })
}

pub(super) fn precedence_from_pb(message: Option<PrecedencePb>) -> Precedence {
    let PrecedencePb { creation, written } = message.unwrap_or_default();
    Precedence {
        creation: creation.map(Into::into),
        written: written.map(Timestamp),
    }
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ProvenancePb {
    #[prost(uint32, tag = "1")]
    level: u32,
    #[prost(fixed64, optional, tag = "2")]
    written: Option<u64>,
    #[prost(message, optional, boxed, tag = "3")]
    lineage: Option<Box<pb::Lineage>>,
    #[prost(message, repeated, tag = "4")]
    births: Vec<pb::Dot>,
    #[prost(message, optional, boxed, tag = "5")]
    keeps: Option<Box<pb::Keeps>>,
    #[prost(uint64, optional, tag = "6")]
    expires: Option<u64>,
    /// Present if the version is retracted.
    #[prost(bool, optional, tag = "10")]
    is_removed: Option<bool>,
    #[prost(uint32, tag = "11")]
    deletes: u32,
    #[prost(bool, tag = "12")]
    is_derived: bool,
    #[prost(message, optional, boxed, tag = "13")]
    life: Option<Box<LifePb>>,
    #[prost(bool, tag = "14")]
    is_kept: bool,
}

#[derive(Clone, PartialEq, Message)]
struct LifePb {
    #[prost(message, required, tag = "1")]
    lifetime: pb::Lifetime,
    #[prost(message, optional, tag = "2")]
    seen: Option<pb::Vector>,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub(super) struct PrecedencePb {
    #[prost(message, optional, tag = "1")]
    creation: Option<pb::Creation>,
    #[prost(fixed64, optional, tag = "2")]
    written: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub(super) struct DigestPb {
    #[prost(fixed64, tag = "1")]
    high: u64,
    #[prost(fixed64, tag = "2")]
    low: u64,
}

impl From<u128> for DigestPb {
    #[allow(clippy::cast_possible_truncation, reason = "its two halves")]
    fn from(digest: u128) -> Self {
        DigestPb {
            high: (digest >> 64) as u64,
            low: digest as u64,
        }
    }
}

impl From<DigestPb> for u128 {
    fn from(digest: DigestPb) -> Self {
        u128::from(digest.high) << 64 | u128::from(digest.low)
    }
}
