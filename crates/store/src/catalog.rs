//! The catalog: collections, regions, topology and level, as the log has declared them.

use std::collections::BTreeMap;

use atoll_core::agreement::Agreement;
use atoll_core::collection::Regions;
use atoll_core::field::Field;
use atoll_core::home::Claims;
use atoll_core::topology::AgreedTopology;
use atoll_core::view::Lens;
use atoll_core::{CollectionName, CollectionSpec, DataType, Level};

use crate::engine::{Batch, Family, Read};
use crate::error::StoreError;
use crate::records::drops::{self, DropRecord};
use crate::records::index::{self, Index};
use crate::records::{agreement, claims, collections, level, topology};

/// What readers need to interpret the state: shared, replaced as a whole when it changes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Catalog {
    /// The collections, by name.
    pub collections: BTreeMap<CollectionName, CollectionSpec>,
    /// Which replica id is which region, and how far each is.
    pub regions: Regions,
    /// The topology that was declared last; `None` while none was.
    pub declared_topology: Option<AgreedTopology>,
    /// The greatest level of an applied entry: what apply may do.
    pub level: Level,
    /// The homes that each region goes by.
    pub claims: Claims,
    /// Votes and proposals.
    pub agreement: Agreement,
    /// The indexes that this region keeps.
    pub indexes: Vec<Index>,
    /// The collections that were dropped.
    pub dropped: DropRecord,
}

impl Catalog {
    pub(crate) fn read(engine: &dyn Read) -> Result<Catalog, StoreError> {
        let read = |key| engine.get(Family::Meta, key);
        let regions = read(collections::REGIONS_KEY)?.map(collections::decode_regions);
        let specs = read(collections::KEY)?
            .map(collections::decode)
            .transpose()?
            .unwrap_or_default();
        Ok(Catalog {
            collections: by_name(specs),
            level: read(level::KEY)?
                .map(level::decode)
                .transpose()?
                .unwrap_or_default(),
            regions: regions.transpose()?.unwrap_or_default(),
            declared_topology: read(topology::KEY)?.map(topology::decode).transpose()?,
            claims: claims::decode(read(claims::KEY)?)?,
            agreement: agreement::decode(read(agreement::KEY)?)?,
            indexes: index::decode(read(index::KEY)?)?,
            dropped: drops::read(engine)?,
        })
    }

    /// Writes what differs from the one that is `stored`.
    pub(crate) fn write(&self, stored: &Catalog, batch: &mut Batch) {
        if self.collections != stored.collections {
            let specs: Vec<CollectionSpec> = self.collections.values().cloned().collect();
            batch.put(Family::Meta, collections::KEY, &collections::encode(&specs));
        }
        if self.regions != stored.regions {
            let bytes = collections::encode_regions(&self.regions);
            batch.put(Family::Meta, collections::REGIONS_KEY, &bytes);
        }
        if let Some(agreed) = &self.declared_topology
            && self.declared_topology != stored.declared_topology
        {
            batch.put(Family::Meta, topology::KEY, &topology::encode(agreed));
        }
        if self.level != stored.level {
            batch.put(Family::Meta, level::KEY, &level::encode(self.level));
        }
        if self.claims != stored.claims {
            batch.put(Family::Meta, claims::KEY, &claims::encode(&self.claims));
        }
        if self.agreement != stored.agreement {
            batch.put(
                Family::Meta,
                agreement::KEY,
                &agreement::encode(&self.agreement),
            );
        }
        if self.dropped != stored.dropped {
            batch.put(Family::Meta, drops::KEY, &drops::encode(&self.dropped));
        }
        if self.indexes != stored.indexes {
            batch.put(Family::Meta, index::KEY, &index::encode(&self.indexes));
        }
    }

    /// Whether an index has to be built or dropped.
    #[must_use]
    pub fn needs_indexing(&self) -> bool {
        self.indexes != self.declared_indexes()
    }

    pub(crate) fn declared_indexes(&self) -> Vec<Index> {
        let mut indexes = indexes_of(self.collections.values());
        self.add_agreed_indexes(&mut indexes);
        indexes
    }

    pub(crate) fn mixed_index(&self, collection: &CollectionName) -> Option<&Index> {
        (self.indexes.iter()).find(|index| index.is_mixed() && index.collection == *collection)
    }

    /// The collections of type Revisions. Their fields are in [their own index](crate::revisions).
    pub fn of_revisions(&self) -> impl Iterator<Item = &CollectionSpec> {
        self.collections
            .values()
            .filter(|spec| spec.data_type == DataType::Revisions)
    }

    /// Whether a collection is one of those.
    #[must_use]
    pub fn has_revisions(&self, collection: &CollectionName) -> bool {
        self.is_of(collection, DataType::Revisions)
    }

    /// Whether a collection is of type Text.
    #[must_use]
    pub fn has_texts(&self, collection: &CollectionName) -> bool {
        self.is_of(collection, DataType::Text)
    }

    fn is_of(&self, collection: &CollectionName, data_type: DataType) -> bool {
        self.collections
            .get(collection)
            .is_some_and(|spec| spec.data_type == data_type)
    }

    /// The level that a node of this region has to know. It may be above the store's.
    #[must_use]
    pub fn level_of_nodes(&self) -> Level {
        self.collections
            .values()
            .map(|spec| spec.data_type.level())
            .fold(self.level, Level::max)
    }

    /// How to look at a collection; `None` when there is none of that name.
    #[must_use]
    pub fn lens(&self, collection: &CollectionName) -> Option<Lens<'_>> {
        let spec = self.collections.get(collection)?;
        Some(Lens {
            spec,
            regions: &self.regions,
            level: self.level,
        })
    }

    /// Whether all members know of every forced removal and eviction.
    pub(crate) fn is_every_removal_stable(&self, stable: &atoll_core::VersionVector) -> bool {
        let mut removals = self
            .regions
            .members()
            .filter_map(|member| member.removed_by);
        removals.all(|by| stable.covers(by))
    }

    /// Like [`Catalog::lens`], also for the collection of users.
    pub(crate) fn lens_to_write(&self, collection: &CollectionName) -> Option<Lens<'_>> {
        self.lens(collection).or_else(|| {
            (collection.is_access() && self.level >= Level::ACCESS).then(|| Lens {
                spec: &atoll_core::permission::COLLECTION,
                regions: &self.regions,
                level: self.level,
            })
        })
    }
}

pub(crate) fn indexes_of<'a>(
    specs: impl Iterator<Item = &'a CollectionSpec> + Clone,
) -> Vec<Index> {
    let fields = specs
        .clone()
        .filter(|spec| !spec.data_type.has_own_field_index())
        .flat_map(|spec| spec.rules.fields.iter().map(move |field| (spec, field)));
    let mut indexes = Vec::new();
    for (spec, field) in fields {
        let plain = Field {
            path: field.path.clone(),
            has_elements: field.has_elements,
            ..Field::default()
        };
        let index = |field, is_guarded| Index {
            collection: spec.name.clone(),
            field,
            is_guarded,
            building: None,
        };
        // Lookups take the first. Constraints need one row for each key.
        if field.then.is_some() {
            let then = field.then.clone();
            let ordered = Field {
                then,
                ..plain.clone()
            };
            indexes.push(index(ordered, false));
        }
        if field.then.is_none() || field.constraints().next().is_some() {
            let constrained = Field {
                is_unique: field.is_unique,
                references: field.references.clone(),
                ..plain
            };
            let is_guarded = spec.guarded_field() == Some(&field.path);
            indexes.push(index(constrained, is_guarded));
        }
    }
    let by_key = specs.filter(|spec| spec.data_type.has_key_index());
    indexes.extend(by_key.map(|spec| Index {
        collection: spec.name.clone(),
        field: Field::default(),
        is_guarded: false,
        building: None,
    }));
    indexes
}

pub(crate) fn by_name(specs: Vec<CollectionSpec>) -> BTreeMap<CollectionName, CollectionSpec> {
    specs
        .into_iter()
        .map(|spec| (spec.name.clone(), spec))
        .collect()
}
