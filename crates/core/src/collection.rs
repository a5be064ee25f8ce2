//! Collections: a named set of keys with one data type and one conflict policy.

use std::sync::Arc;

use crate::field::Field;
use crate::generated::Ids;
use crate::home::Homes;
use crate::ids::{CollectionName, RegionName};

use crate::level::Level;
pub use crate::member::Regions;

/// What the keys of a collection hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum DataType {
    /// Any JSON value or bytes, replaced as a whole.
    Register,
    /// A JSON object, merged field by field.
    Document,
    /// An integer whose increments all survive.
    Counter,
    /// A set of JSON values in which a concurrent add survives a remove.
    Set,
    /// Named fields, each a register, a counter or a set.
    Map,
    /// Databases of documents with CouchDB's revision trees.
    Revisions,
    /// What Yjs shares: texts, maps, arrays and XML that several people edit at once.
    Text,
    /// Strings, hashes, sets, sorted sets, lists and streams, as Redis has them.
    Mixed,
}

impl DataType {
    /// All types, in their stored order.
    pub const ALL: [DataType; 8] = [
        DataType::Register,
        DataType::Document,
        DataType::Counter,
        DataType::Set,
        DataType::Map,
        DataType::Revisions,
        DataType::Text,
        DataType::Mixed,
    ];

    /// The types whose keys are written one by one, by puts, patches and operations.
    pub const OF_KEYS: [DataType; 5] = [
        DataType::Register,
        DataType::Document,
        DataType::Counter,
        DataType::Set,
        DataType::Map,
    ];

    /// Whether a key is just its slots, so that it can be checked, and can expire.
    #[must_use]
    pub const fn has_plain_keys(self) -> bool {
        !matches!(self, DataType::Revisions | DataType::Text)
    }

    /// The name used in manifests and the stored form.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            DataType::Register => "Register",
            DataType::Document => "Document",
            DataType::Counter => "Counter",
            DataType::Set => "Set",
            DataType::Map => "Map",
            DataType::Revisions => "Revisions",
            DataType::Text => "Text",
            DataType::Mixed => "Mixed",
        }
    }

    /// The level that a node has to know to have a collection of it. Every version applies and relays its entries.
    #[must_use]
    pub const fn level(self) -> Level {
        match self {
            DataType::Register
            | DataType::Document
            | DataType::Counter
            | DataType::Set
            | DataType::Map => Level::FIRST,
            DataType::Revisions => Level::FIFTH,
            DataType::Text => Level::SIXTH,
            DataType::Mixed => Level::MIXED,
        }
    }

    /// From the name used in manifests.
    #[must_use]
    pub fn from_name(name: &str) -> Option<DataType> {
        DataType::ALL.into_iter().find(|t| t.name() == name)
    }
}

/// How concurrent values of one slot are shown. A view: it changes no stored version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Policy {
    /// The greatest (time, replica id).
    LastWriterWins,
    /// The value from the region that comes first in the list; regions not listed come last; within
    /// a region the greatest time.
    OriginPriority(Vec<RegionName>),
    /// All of them.
    KeepSiblings,
}

impl Policy {
    /// The name used in manifests and ledger rows.
    #[must_use]
    pub fn name(&self) -> &'static str {
        match self {
            Policy::LastWriterWins => "LastWriterWins",
            Policy::OriginPriority(_) => "OriginPriority",
            Policy::KeepSiblings => "KeepSiblings",
        }
    }
}

/// How a delete and a concurrent update of one slot are shown. A view, too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UpdateDelete {
    /// The update is shown.
    UpdateWins,
    /// The slot is absent.
    DeleteWins,
    /// Both are shown, as siblings.
    KeepBoth,
}

impl UpdateDelete {
    /// All of them.
    pub const ALL: [UpdateDelete; 3] = [
        UpdateDelete::UpdateWins,
        UpdateDelete::DeleteWins,
        UpdateDelete::KeepBoth,
    ];

    /// The name used in manifests and ledger rows.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            UpdateDelete::UpdateWins => "UpdateWins",
            UpdateDelete::DeleteWins => "DeleteWins",
            UpdateDelete::KeepBoth => "KeepBoth",
        }
    }

    /// From the name used in manifests.
    #[must_use]
    pub fn from_name(name: &str) -> Option<UpdateDelete> {
        UpdateDelete::ALL.into_iter().find(|u| u.name() == name)
    }
}

/// A collection as declared.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CollectionSpec {
    /// Its name.
    pub name: CollectionName,
    /// What its keys hold; never changes.
    pub data_type: DataType,
    /// How concurrent values are shown.
    pub policy: Policy,
    /// How a delete against an update is shown.
    pub update_delete: UpdateDelete,
    /// What else it declares.
    pub rules: Rules,
}

impl CollectionSpec {
    /// The settings that decide how concurrent versions are shown, as comparable text. `None` for the defaults.
    #[must_use]
    pub fn view_settings(&self) -> Option<String> {
        let is_default = self.policy == Policy::LastWriterWins
            && self.update_delete == UpdateDelete::UpdateWins
            && self.rules.merge.is_none();
        if is_default || self.data_type.merges() {
            return None;
        }
        let origins = match &self.policy {
            Policy::OriginPriority(origins) => origins.iter().map(ToString::to_string).collect(),
            Policy::LastWriterWins | Policy::KeepSiblings => Vec::<String>::new(),
        };
        Some(format!(
            "{} {} {} {} {}",
            self.policy.name(),
            origins.join(","),
            self.update_delete.name(),
            self.rules.keeps_base,
            self.rules.merge.as_deref().unwrap_or_default()
        ))
    }

    /// The level that a node has to know to read this declaration.
    #[must_use]
    pub fn level(&self) -> Level {
        let of_rules = if self.rules.is_empty() {
            Level::FIRST
        } else if self.rules.protects_databases {
            Level::DATABASE_ADMINS
        } else if self.rules.by_majority || self.rules.has_minimum {
            Level::MAJORITY
        } else if self.rules.is_dropped_with_object {
            Level::DROPS
        } else if self.rules.keeps_deleted_content {
            Level::EXACT_TEXTS
        } else if self.rules.fields.iter().any(Field::is_typed) {
            Level::TYPED_FIELDS
        } else if self.rules.expires_after_ms.is_some() {
            Level::EXPIRY
        } else {
            Level::FOURTH
        };
        self.data_type.level().max(of_rules)
    }
}

/// What a collection may declare from level 4 on.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Rules {
    /// Fields of its Documents that are indexed.
    pub fields: Vec<Field>,
    /// Where writes are decided; `None`: anywhere.
    pub homes: Option<Homes>,
    /// Whether any region takes the writes of a home that is away.
    pub writes_when_away: bool,
    /// Whether a deleted Document can be restored.
    pub has_soft_deletes: bool,
    /// Which keys it gives out.
    pub ids: Ids,
    /// The source of its merge function. The policy decides where that does not.
    pub merge: Option<Arc<str>>,
    /// Whether versions keep their ancestors, also without a function.
    pub keeps_base: bool,
    /// How long a key lives after a write that does not say; from level 7 on.
    pub expires_after_ms: Option<u64>,
    /// Whether whoever declares collections drops this one when its manifest is gone; from level 9 on.
    pub is_dropped_with_object: bool,
    /// Whether folds of its texts keep what editors have deleted; from level 9 on.
    pub keeps_deleted_content: bool,
    /// Whether a majority of the regions decides its writes; from level 9 on.
    pub by_majority: bool,
    /// Whether its Counters stay at zero or above; from level 9 on.
    pub has_minimum: bool,
    /// Whether only administrators may delete databases and change design documents; from level 10 on.
    pub protects_databases: bool,
}

impl Rules {
    /// Whether none is declared.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Rules::default()
    }
}
