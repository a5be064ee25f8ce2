//! The definitions that consensus enforces, whatever the leading region's own configuration says.
//!
//! [`atoll_core::agreement::rules`] chooses them. They contain what decides the outcome of a write. Conflict policies and
//! merge functions only affect reads, and stay local. Every region keeps the indexes that they need, so any region can lead.

use std::collections::BTreeMap;

use bytes::Bytes;

use atoll_core::agreement::Scope;
use atoll_core::collection::Rules;
use atoll_core::{CollectionName, CollectionSpec, Level, Policy, ReplicaId, UpdateDelete};

use crate::catalog::{Catalog, indexes_of};
use crate::records::collections;
use crate::records::index::{Building, Index};

impl Catalog {
    /// The definition that consensus has decided for a collection.
    #[must_use]
    pub fn agreed_spec(&self, name: &CollectionName) -> Option<CollectionSpec> {
        self.spec_in(&self.agreement.decided.as_ref()?.round.scope, name)
    }

    /// Whether consensus writes a collection by other rules than those of `spec`, or has not agreed on any.
    #[must_use]
    pub fn is_overruled(&self, spec: &CollectionSpec) -> bool {
        self.level >= Level::AGREED_RULES
            && self.agreement.holds(&spec.name)
            && self.agreed_spec(&spec.name) != Some(shared_part(spec))
    }

    /// Whether a region has declared the rules of `spec`.
    #[must_use]
    pub fn has_declared(&self, region: ReplicaId, spec: &CollectionSpec) -> bool {
        self.claims.rules(region, &spec.name) == Some(&encode(spec))
    }

    /// The rules for a region's next declaration. Changed rules wait for their indexes, so that writes need not.
    pub(crate) fn wanted_rules(&self, me: ReplicaId) -> BTreeMap<CollectionName, Bytes> {
        let is_shared =
            |spec: &&CollectionSpec| spec.rules.by_majority && self.level >= Level::AGREED_RULES;
        let wanted = |spec: &CollectionSpec| {
            let is_building =
                |index: &Index| index.collection == spec.name && index.building.is_some();
            let rules = match self.indexes.iter().any(is_building) {
                true => self.claims.rules(me, &spec.name)?.clone(),
                false => encode(spec),
            };
            Some((spec.name.clone(), rules))
        };
        self.collections
            .values()
            .filter(is_shared)
            .filter_map(wanted)
            .collect()
    }

    /// Adds what the agreed rules need to the indexes of the region's own definitions.
    pub(crate) fn add_agreed_indexes(&self, indexes: &mut Vec<Index>) {
        let specs = self.agreement.scope().map(|scope| self.specs_in(scope));
        for agreed in indexes_of(specs.iter().flatten()) {
            let prefix = agreed.prefix();
            match indexes.iter_mut().find(|own| own.prefix() == prefix) {
                Some(own) if has_same_rows(own, &agreed) => {
                    own.field.is_unique |= agreed.field.is_unique;
                    own.field.references = agreed.field.references.or(own.field.references.take());
                }
                Some(own) => *own = agreed,
                None => indexes.push(agreed),
            }
        }
    }

    /// The catalog on which a round's writes are drafted. It must not be stored.
    pub(crate) fn for_round(&self, scope: &Scope) -> Catalog {
        let mut catalog = self.clone();
        for mut spec in self.specs_in(scope) {
            catalog
                .indexes
                .retain(|index| index.collection != spec.name);
            for index in indexes_of([&spec].into_iter()) {
                let stored = self.indexes.iter().find(|own| has_same_rows(own, &index));
                let building = stored.map_or(Some(Building::default()), |own| own.building.clone());
                // The constraint is in force, so a write that needs an incomplete index has to wait.
                let building = building.map(|progress| Building {
                    is_inherited: true,
                    ..progress
                });
                catalog.indexes.push(Index { building, ..index });
            }
            if let Some(own) = catalog.collections.remove(&spec.name) {
                (spec.policy, spec.update_delete) = (own.policy, own.update_delete);
                (spec.rules.merge, spec.rules.keeps_base) = (own.rules.merge, own.rules.keeps_base);
            }
            catalog.collections.insert(spec.name.clone(), spec);
        }
        catalog
    }

    fn specs_in(&self, scope: &Scope) -> Vec<CollectionSpec> {
        scope
            .rules
            .keys()
            .filter_map(|name| self.spec_in(scope, name))
            .collect()
    }

    fn spec_in(&self, scope: &Scope, name: &CollectionName) -> Option<CollectionSpec> {
        collections::decode(scope.rules_of(name, &self.claims)?.clone())
            .ok()?
            .pop()
    }
}

fn encode(spec: &CollectionSpec) -> Bytes {
    collections::encode(&[shared_part(spec)]).into()
}

/// What regions have to agree on, in a canonical form.
fn shared_part(spec: &CollectionSpec) -> CollectionSpec {
    let mut rules = Rules {
        merge: None,
        keeps_base: false,
        is_dropped_with_object: false,
        ..spec.rules.clone()
    };
    rules.fields.sort_by(|a, b| a.path.cmp(&b.path));
    CollectionSpec {
        name: spec.name.clone(),
        data_type: spec.data_type,
        policy: Policy::LastWriterWins,
        update_delete: UpdateDelete::UpdateWins,
        rules,
    }
}

/// The rows of an index do not depend on its constraints.
fn has_same_rows(a: &Index, b: &Index) -> bool {
    a.collection == b.collection
        && a.is_guarded == b.is_guarded
        && a.field.path == b.field.path
        && a.field.then == b.field.then
        && a.field.has_elements == b.field.has_elements
}
