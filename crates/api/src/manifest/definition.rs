//! A collection without the envelope of its manifest: as the admin API, a node's file and its status have it.

use serde::{Deserialize, Serialize};

use atoll_core::collection::Rules;
use atoll_core::generated::{IdRange, Ids};
use atoll_core::home::{self, Homes};

use super::collection::{CollectionDeletionPolicy, DatabaseAdmins, DeletedContent};
use super::collection::{CollectionSpec, ConflictsSpec, DataType};
use super::collection_rules::{
    Deletes, HomeBy, HomeSpec, IdKind, IdsSpec, MergeSpec, PolicyKind, RangeSpec, ResolutionSpec,
    WhenAway, WritesAt, WritesSpec,
};
use super::declared::DeclaredCollection;
use super::field::FieldDefinition;
use super::names::CollectionName;
use super::time_span::TimeSpan;
use super::{CollectionSettings, FieldSpec};

/// A collection with all that it may declare. The fields are those of [`CollectionSpec`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Written", into = "Written")]
#[non_exhaustive]
pub struct CollectionDefinition {
    /// Its name.
    pub name: CollectionName,
    /// What its keys hold.
    pub data_type: DataType,
    /// What is shown of concurrent writes.
    pub conflicts: Option<ResolutionSpec>,
    /// Where writes are decided.
    pub writes: Option<WritesSpec>,
    /// Fields that keys can be found by; [`CollectionDefinition::field_definitions`] has all that they say.
    pub fields: Option<Vec<FieldSpec>>,
    /// What a delete does.
    pub deletes: Option<Deletes>,
    /// Which keys the store chooses.
    pub ids: Option<IdsSpec>,
    /// How long a key lives after a write that gives no expiry.
    pub expires_after: Option<TimeSpan>,
    /// What becomes of its keys when its manifest is gone.
    pub deletion_policy: Option<CollectionDeletionPolicy>,
    /// What becomes of content that editors delete.
    pub deleted_content: Option<DeletedContent>,
    /// What its Counters never fall below.
    pub min: Option<i64>,
    /// Who may delete a CouchDB database, or change its design documents.
    pub database_admins: Option<DatabaseAdmins>,
    /// Programs name every part of a [`FieldSpec`], so it cannot get another one.
    typed_fields: Vec<FieldDefinition>,
}

/// The same as JSON has it.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Written {
    name: CollectionName,
    #[serde(rename = "type")]
    data_type: DataType,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    conflicts: Option<ResolutionSpec>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    writes: Option<WritesSpec>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    fields: Option<Vec<FieldDefinition>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    deletes: Option<Deletes>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    ids: Option<IdsSpec>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    expires_after: Option<TimeSpan>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    deletion_policy: Option<CollectionDeletionPolicy>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    deleted_content: Option<DeletedContent>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    min: Option<i64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    database_admins: Option<DatabaseAdmins>,
}

impl CollectionDefinition {
    /// Its fields with all that they say.
    #[must_use]
    pub fn field_definitions(&self) -> Option<Vec<FieldDefinition>> {
        let whole = |plain: &FieldSpec| {
            let typed = self.typed_fields.iter().find(|one| one.path == plain.path);
            typed.cloned().unwrap_or_default().with(plain.clone())
        };
        Some(self.fields.as_ref()?.iter().map(whole).collect())
    }

    /// The same with these fields.
    #[must_use]
    pub fn with_fields(self, fields: Option<Vec<FieldDefinition>>) -> Self {
        let plain = |all: &Vec<FieldDefinition>| all.iter().map(FieldDefinition::plain).collect();
        CollectionDefinition {
            fields: fields.as_ref().map(plain),
            typed_fields: (fields.into_iter().flatten())
                .filter(FieldDefinition::is_typed)
                .collect(),
            ..self
        }
    }
}

impl From<Written> for CollectionDefinition {
    fn from(written: Written) -> Self {
        let definition = CollectionDefinition {
            name: written.name,
            data_type: written.data_type,
            conflicts: written.conflicts,
            writes: written.writes,
            deletes: written.deletes,
            ids: written.ids,
            expires_after: written.expires_after,
            deletion_policy: written.deletion_policy,
            deleted_content: written.deleted_content,
            database_admins: written.database_admins,
            min: written.min,
            fields: None,
            typed_fields: Vec::new(),
        };
        definition.with_fields(written.fields)
    }
}

impl From<CollectionDefinition> for Written {
    fn from(definition: CollectionDefinition) -> Self {
        Written {
            fields: definition.field_definitions(),
            name: definition.name,
            data_type: definition.data_type,
            conflicts: definition.conflicts,
            writes: definition.writes,
            deletes: definition.deletes,
            ids: definition.ids,
            expires_after: definition.expires_after,
            deletion_policy: definition.deletion_policy,
            deleted_content: definition.deleted_content,
            database_admins: definition.database_admins,
            min: definition.min,
        }
    }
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
            deletion_policy,
            deleted_content,
            database_admins,
            min,
        } = self.clone();
        CollectionDefinition::from(Written {
            name,
            data_type,
            conflicts,
            writes,
            fields,
            deletes,
            ids,
            expires_after,
            deletion_policy,
            deleted_content,
            database_admins,
            min,
        })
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
            deletion_policy: None,
            deleted_content: None,
            database_admins: None,
            min: None,
            typed_fields: Vec::new(),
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
            is_dropped_with_object,
            keeps_deleted_content,
            by_majority,
            has_minimum,
            protects_databases,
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
        CollectionDefinition::from(Written {
            deletion_policy: is_dropped_with_object.then_some(CollectionDeletionPolicy::Delete),
            deleted_content: keeps_deleted_content.then_some(DeletedContent::Keep),
            name,
            data_type,
            conflicts: (!data_type.merges()).then_some(conflicts),
            database_admins: protects_databases.then_some(DatabaseAdmins::Administrators),
            min: has_minimum.then_some(0),
            writes: (by_majority || homes.is_some()).then(|| WritesSpec {
                at: Some(if by_majority {
                    WritesAt::Majority
                } else {
                    WritesAt::Home
                }),
                home: homes.map(home),
                when_away: writes_when_away.then_some(WhenAway::WriteHere),
            }),
            fields: (!fields.is_empty()).then(|| fields.into_iter().map(Into::into).collect()),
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
        })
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

fn range(IdRange { region, from, to }: IdRange) -> RangeSpec {
    RangeSpec {
        region: region.into(),
        from: from.cast_signed(),
        to: to.cast_signed(),
    }
}
