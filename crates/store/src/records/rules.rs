//! The rules of a collection, within the record of the collections. Absent where there are none.

use bytes::Bytes;
use prost::Message;

use atoll_core::Path;
use atoll_core::collection::Rules;
use atoll_core::field::{Field, FieldType};
use atoll_core::generated::{IdRange, Ids};
use atoll_core::wire::{pb, read_all};

use super::{BadRecord, damaged, slot_key};

const KIND: &str = "rules";

pub(super) fn to_pb(rules: &Rules) -> Option<RulesPb> {
    let Rules {
        fields,
        homes,
        writes_when_away,
        has_soft_deletes,
        ids,
        merge,
        keeps_base,
        expires_after_ms,
        is_dropped_with_object,
        keeps_deleted_content,
        by_majority,
        has_minimum,
        protects_databases,
    } = rules;
    let range = |IdRange { region, from, to }: &IdRange| RangePb {
        region: region.to_string(),
        from: *from,
        to: *to,
    };
    (!rules.is_empty()).then(|| RulesPb {
        fields: fields.iter().map(Into::into).collect(),
        homes: homes.as_ref().map(Into::into),
        writes_when_away: *writes_when_away,
        has_soft_deletes: *has_soft_deletes,
        has_region_ids: *ids == Ids::Region,
        ranges: match ids {
            Ids::Ranges(ranges) => ranges.iter().map(range).collect(),
            Ids::Uuid | Ids::Region => Vec::new(),
        },
        merge: merge.as_deref().map(Into::into),
        keeps_base: *keeps_base,
        expires_after_ms: *expires_after_ms,
        is_dropped_with_object: *is_dropped_with_object,
        keeps_deleted_content: *keeps_deleted_content,
        by_majority: *by_majority,
        has_minimum: *has_minimum,
        protects_databases: *protects_databases,
    })
}

pub(super) fn from_pb(message: Option<RulesPb>) -> Result<Rules, BadRecord> {
    let RulesPb {
        fields,
        homes,
        writes_when_away,
        has_soft_deletes,
        has_region_ids,
        ranges,
        merge,
        keeps_base,
        expires_after_ms,
        is_dropped_with_object,
        keeps_deleted_content,
        by_majority,
        has_minimum,
        protects_databases,
    } = message.unwrap_or_default();
    let range = |RangePb { region, from, to }| {
        Ok(IdRange {
            region: region.parse().map_err(|e| damaged(KIND, e))?,
            from,
            to,
        })
    };
    Ok(Rules {
        fields: read_all(fields, TryInto::try_into)?,
        homes: homes
            .map(TryInto::try_into)
            .transpose()
            .map_err(|e| damaged(KIND, e))?,
        writes_when_away,
        has_soft_deletes,
        ids: match (has_region_ids, ranges.is_empty()) {
            (true, _) => Ids::Region,
            (false, true) => Ids::Uuid,
            (false, false) => Ids::Ranges(read_all(ranges, range)?),
        },
        merge: merge.map(Into::into),
        keeps_base,
        expires_after_ms,
        is_dropped_with_object,
        keeps_deleted_content,
        by_majority,
        has_minimum,
        protects_databases,
    })
}

impl From<&Field> for FieldPb {
    fn from(
        Field {
            path,
            is_unique,
            references,
            is_enforced,
            kind,
            is_required,
            has_elements,
            then,
        }: &Field,
    ) -> Self {
        FieldPb {
            path: path.bytes(),
            is_unique: *is_unique,
            references: references.as_ref().map(ToString::to_string),
            is_enforced: *is_enforced,
            kind: kind.map_or(0, |kind| kind as u32),
            is_required: *is_required,
            has_elements: *has_elements,
            then: then.as_ref().map(Path::bytes),
        }
    }
}

impl TryFrom<FieldPb> for Field {
    type Error = BadRecord;
    fn try_from(
        FieldPb {
            path,
            is_unique,
            references,
            is_enforced,
            kind,
            is_required,
            has_elements,
            then,
        }: FieldPb,
    ) -> Result<Self, BadRecord> {
        let references = references
            .map(|name| name.parse())
            .transpose()
            .map_err(|e| damaged(KIND, e))?;
        Ok(Field {
            path: slot_key::decode_path(&path)?,
            is_unique,
            references,
            is_enforced,
            kind: FieldType::ALL.into_iter().find(|one| *one as u32 == kind),
            is_required,
            has_elements,
            then: then.map(|then| slot_key::decode_path(&then)).transpose()?,
        })
    }
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct RulesPb {
    #[prost(message, repeated, tag = "1")]
    fields: Vec<FieldPb>,
    #[prost(message, optional, tag = "2")]
    homes: Option<pb::Homes>,
    #[prost(bool, tag = "3")]
    writes_when_away: bool,
    #[prost(bool, tag = "4")]
    has_soft_deletes: bool,
    #[prost(bool, tag = "5")]
    has_region_ids: bool,
    #[prost(message, repeated, tag = "6")]
    ranges: Vec<RangePb>,
    #[prost(string, optional, tag = "7")]
    merge: Option<String>,
    #[prost(bool, tag = "8")]
    keeps_base: bool,
    #[prost(uint64, optional, tag = "9")]
    expires_after_ms: Option<u64>,
    #[prost(bool, tag = "10")]
    is_dropped_with_object: bool,
    #[prost(bool, tag = "11")]
    keeps_deleted_content: bool,
    #[prost(bool, tag = "12")]
    by_majority: bool,
    #[prost(bool, tag = "13")]
    has_minimum: bool,
    #[prost(bool, tag = "14")]
    protects_databases: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct FieldPb {
    #[prost(bytes = "bytes", tag = "1")]
    path: Bytes,
    #[prost(bool, tag = "2")]
    is_unique: bool,
    #[prost(string, optional, tag = "3")]
    references: Option<String>,
    #[prost(bool, tag = "4")]
    is_enforced: bool,
    #[prost(uint32, tag = "5")]
    kind: u32,
    #[prost(bool, tag = "6")]
    is_required: bool,
    #[prost(bool, tag = "7")]
    has_elements: bool,
    #[prost(bytes = "bytes", optional, tag = "8")]
    then: Option<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
struct RangePb {
    #[prost(string, tag = "1")]
    region: String,
    #[prost(uint64, tag = "2")]
    from: u64,
    #[prost(uint64, tag = "3")]
    to: u64,
}
