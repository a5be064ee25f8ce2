//! A collection without the envelope of its manifest: as the admin API, a node's file and its status have it.

use serde::{Deserialize, Serialize};

use atoll_core::collection::Rules;
use atoll_core::field::Field;
use atoll_core::generated::{IdRange, Ids};
use atoll_core::home::{self, Homes};

use super::collection::{CollectionSpec, ConflictsSpec, DataType};
use super::collection_rules::{
    Deletes, FieldSpec, HomeBy, HomeSpec, IdKind, IdsSpec, MergeSpec, PolicyKind, RangeSpec,
    ResolutionSpec, WhenAway, WritesAt, WritesSpec,
};
use super::collections::CollectionSettings;
use super::declared::DeclaredCollection;
use super::names::CollectionName;
use super::time_span::TimeSpan;

/// A collection with all that it may declare. The fields are those of [`CollectionSpec`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct CollectionDefinition {
    /// Its name.
    pub name: CollectionName,
    /// What its keys hold.
    #[serde(rename = "type")]
    pub data_type: DataType,
    /// What is shown of concurrent writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conflicts: Option<ResolutionSpec>,
    /// Where writes are decided.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writes: Option<WritesSpec>,
    /// Fields that keys can be found by.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fields: Option<Vec<FieldSpec>>,
    /// What a delete does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deletes: Option<Deletes>,
    /// Which keys the store chooses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ids: Option<IdsSpec>,
    /// How long a key lives after a write that gives no expiry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_after: Option<TimeSpan>,
}

impl CollectionSpec {
    /// Under the name that it has in its store.
    #[must_use]
    pub fn definition(&self, name: CollectionName) -> CollectionDefinition {
        let CollectionSpec {
            store_ref: _,
            name: _,
            data_type,
            conflicts,
            writes,
            fields,
            deletes,
            ids,
            expires_after,
        } = self.clone();
        CollectionDefinition {
            name,
            data_type,
            conflicts,
            writes,
            fields,
            deletes,
            ids,
            expires_after,
        }
    }
}

impl From<CollectionSettings> for CollectionDefinition {
    fn from(
        CollectionSettings {
            name,
            data_type,
            conflicts,
        }: CollectionSettings,
    ) -> Self {
        CollectionDefinition {
            name,
            data_type,
            conflicts: conflicts.map(Into::into),
            writes: None,
            fields: None,
            deletes: None,
            ids: None,
            expires_after: None,
        }
    }
}

/// Equal declarations are written alike. Rules that have their defaults are left out, so older versions take the rest.
impl From<DeclaredCollection> for CollectionDefinition {
    fn from(
        DeclaredCollection {
            name,
            data_type,
            conflicts,
            rules,
        }: DeclaredCollection,
    ) -> Self {
        let Rules {
            fields,
            homes,
            writes_when_away,
            has_soft_deletes,
            ids,
            merge,
            keeps_base,
            expires_after_ms,
        } = rules;
        let built_in = ConflictsSpec::from(conflicts);
        let mut conflicts = ResolutionSpec {
            base: keeps_base.then_some(true),
            ..built_in.clone().into()
        };
        if let Some(source) = merge {
            conflicts.policy = Some(PolicyKind::Custom);
            conflicts.merge = Some(MergeSpec {
                engine: None,
                source: source.to_string(),
                otherwise: built_in.policy,
            });
        }
        CollectionDefinition {
            name,
            data_type,
            conflicts: (!data_type.merges()).then_some(conflicts),
            writes: homes.map(|homes| WritesSpec {
                at: Some(WritesAt::Home),
                home: Some(home(homes)),
                when_away: writes_when_away.then_some(WhenAway::WriteHere),
            }),
            fields: (!fields.is_empty()).then(|| fields.into_iter().map(field).collect()),
            deletes: has_soft_deletes.then_some(Deletes::Soft),
            expires_after: expires_after_ms.map(TimeSpan::from_millis),
            ids: match ids {
                Ids::Uuid => None,
                Ids::Region => Some(IdsSpec {
                    kind: Some(IdKind::Region),
                    ranges: None,
                }),
                Ids::Ranges(ranges) => Some(IdsSpec {
                    kind: Some(IdKind::Range),
                    ranges: Some(ranges.into_iter().map(range).collect()),
                }),
            },
        }
    }
}

fn home(Homes { by, regions }: Homes) -> HomeSpec {
    let (by, separator, field) = match by {
        home::HomeBy::Key => (HomeBy::Key, None, None),
        home::HomeBy::Prefix(separator) => (HomeBy::Prefix, Some(separator), None),
        home::HomeBy::Field(path) => (HomeBy::Field, None, Some(path.pointer())),
    };
    HomeSpec {
        by: Some(by),
        separator,
        field,
        regions: (!regions.is_empty()).then(|| regions.into_iter().map(Into::into).collect()),
    }
}

fn field(
    Field {
        path,
        is_unique,
        references,
        is_enforced,
    }: Field,
) -> FieldSpec {
    FieldSpec {
        path: path.pointer(),
        unique: is_unique.then_some(true),
        references: references.map(Into::into),
        enforce: (!is_enforced).then_some(false),
    }
}

fn range(IdRange { region, from, to }: IdRange) -> RangeSpec {
    RangeSpec {
        region: region.into(),
        from: from.cast_signed(),
        to: to.cast_signed(),
    }
}
