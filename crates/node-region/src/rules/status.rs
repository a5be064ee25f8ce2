//! How the rules of collections stand, for people, the operator and metrics.

use std::collections::BTreeMap;
use std::sync::PoisonError;

use atoll_api::http::{ConstraintStatus, RulesStatus};
use atoll_api::manifest::DeclaredCollection;
use atoll_core::constraint::Constraint;
use atoll_core::field::Field;
use atoll_core::{CollectionName, CollectionSpec, MemberState, RegionName};
use atoll_store::records::index::Index;
use atoll_store::{Catalog, StoreError, violations};

use crate::majority::Consensus;
use crate::node::LocalRegion;
use crate::raft_node::readings;

impl LocalRegion {
    /// Counts the rows of broken constraints anew, and answers with their sum for each collection.
    pub(crate) fn count_violations(&self) -> Result<BTreeMap<CollectionName, u64>, StoreError> {
        let mut sums = BTreeMap::<CollectionName, u64>::new();
        let (catalog, mut counts) = (self.catalog(), BTreeMap::new());
        for index in &catalog.indexes {
            self.raft.engine.snapshot(|read| {
                violations::of_index(read, &catalog, index, Default::default(), &mut |row| {
                    *sums.entry(row.collection.clone()).or_default() += 1;
                    *counts
                        .entry((row.collection, row.path, row.constraint))
                        .or_default() += 1;
                    true
                })
            })?;
        }
        *self.broken.lock().unwrap_or_else(PoisonError::into_inner) = counts;
        Ok(sums)
    }

    /// Every collection, with the status of its rules if it has any.
    pub(crate) fn rules_statuses<'a>(
        &'a self,
        catalog: &'a Catalog,
    ) -> impl Iterator<Item = (&'a CollectionSpec, Option<RulesStatus>)> {
        let mut building = BTreeMap::<&CollectionName, &Index>::new();
        for index in catalog.indexes.iter().filter(|one| one.building.is_some()) {
            building.entry(&index.collection).or_insert(index);
        }
        catalog.collections.values().map(move |spec| {
            let index = building.get(&spec.name).copied();
            (spec, self.rules_status(catalog, spec, index))
        })
    }

    fn rules_status(
        &self,
        catalog: &Catalog,
        spec: &CollectionSpec,
        building: Option<&Index>,
    ) -> Option<RulesStatus> {
        if spec.rules.is_empty() {
            return None;
        }
        let homes = catalog.claims.homes(self.replica(), &spec.name);
        let leader = catalog.consensus_leader().filter(|_| {
            catalog.agreement.holds(&spec.name) && self.consensus.has_working_majority(catalog)
        });
        let constraints = spec.rules.fields.iter().flat_map(|field| {
            field
                .constraints()
                .map(move |constraint| (field, constraint))
        });
        let constraints = constraints.map(|(field, constraint)| {
            let broken = self.broken.lock().unwrap_or_else(PoisonError::into_inner);
            ConstraintStatus {
                field: field.path.pointer(),
                kind: constraint.name().to_owned(),
                exact: is_exact(catalog, spec, field, constraint)
                    && is_agreed(catalog, spec, field, constraint)
                    && !(constraint == Constraint::Reference && self.may_expire(catalog, field)),
                broken: broken
                    .get(&(spec.name.clone(), field.path.clone(), constraint))
                    .copied()
                    .unwrap_or(0),
            }
        });
        Some(RulesStatus {
            definition: DeclaredCollection::from(spec.clone()).into(),
            homes: homes
                .iter()
                .flat_map(|homes| &homes.regions)
                .chain(leader)
                .map(ToString::to_string)
                .collect(),
            pending: self
                .unsettled_homes(catalog, spec)
                .or_else(|| Some(building?.progress()))
                .or_else(|| why_overruled(catalog, spec)),
            constraints: constraints.collect(),
        })
    }

    /// Whether a key that a field refers to may end by itself, which nothing refuses.
    fn may_expire(&self, catalog: &Catalog, field: &Field) -> bool {
        let target = (field.references.as_ref()).and_then(|name| catalog.collections.get(name));
        target.is_some_and(|target| {
            target.rules.expires_after_ms.is_some()
                || readings::has_expiry(&self.raft, &target.name).unwrap_or(true)
        })
    }

    /// Why some keys of a collection may have no home now, with the regions that are waited for.
    pub fn unsettled_homes(&self, catalog: &Catalog, spec: &CollectionSpec) -> Option<String> {
        if let Some(why) = Consensus::unsettled_majority(catalog, spec) {
            return Some(why);
        }
        if !catalog.claims.concern(spec) {
            return None;
        }
        let (me, name) = (self.replica(), &spec.name);
        let mine = catalog.claims.homes(me, name);
        let wanted = catalog.declaration_due(me, self.members.takes_writes().is_err());
        if mine.is_some() != spec.rules.homes.is_some()
            || wanted.is_some_and(|wanted| wanted.homes.get(name) != mine)
        {
            return Some(format!(
                "{} has not declared its home regions yet",
                self.raft.identity.region
            ));
        }
        if mine.is_some_and(|homes| homes.regions.is_empty()) {
            return Some(RulesStatus::NO_HOME.into());
        }
        let active = || {
            catalog
                .regions
                .present()
                .filter(|member| member.state == MemberState::Active)
        };
        let differ: Vec<_> = active()
            .filter(|member| catalog.claims.homes(member.replica, name) != mine)
            .map(|member| member.region.as_str())
            .collect();
        if !differ.is_empty() {
            return Some(format!(
                "different home regions are declared in {}",
                differ.join(", ")
            ));
        }
        let (seq, _) = catalog.claims.latest(me)?;
        if readings::stable(&self.raft).is_some_and(|stable| stable.get(me) >= *seq) {
            return None;
        }
        let lacks = |replica| {
            replica != me
                && self
                    .peers
                    .durable(replica)
                    .is_none_or(|has| has.get(me) < *seq)
        };
        let unaware: Vec<_> = catalog
            .regions
            .present()
            .filter(|member| lacks(member.replica))
            .map(|member| member.region.as_str())
            .collect();
        Some(match unaware.as_slice() {
            [] => "the home regions are not stable yet".into(),
            names => format!("the home regions are not known in {} yet", names.join(", ")),
        })
    }
}

/// Why consensus does not enforce this region's rules, with the regions that declare others.
fn why_overruled(catalog: &Catalog, spec: &CollectionSpec) -> Option<String> {
    if !catalog.is_overruled(spec) {
        return None;
    }
    let members = catalog.regions.present();
    let others = members
        .filter(|one| one.state == MemberState::Active && !catalog.has_declared(one.replica, spec));
    Some(
        match Vec::from_iter(others.map(|one| one.region.as_str())).as_slice() {
            [] => "a majority of regions has not committed these rules yet".into(),
            names => format!(
                "these rules apply once a majority of regions declares them; they are not declared in {}",
                names.join(", ")
            ),
        },
    )
}

/// False if consensus writes the collection without this constraint.
fn is_agreed(
    catalog: &Catalog,
    spec: &CollectionSpec,
    field: &Field,
    constraint: Constraint,
) -> bool {
    let enforces = |agreed: &Field| {
        agreed.is_enforced
            && match constraint {
                Constraint::Unique => agreed.is_unique,
                Constraint::Reference => agreed.references == field.references,
            }
    };
    !catalog.is_overruled(spec)
        || catalog
            .agreed_spec(&spec.name)
            .is_some_and(|agreed| agreed.field(&field.path).is_some_and(enforces))
}

/// Whether one region decides all that a constraint concerns.
fn is_exact(
    catalog: &Catalog,
    spec: &CollectionSpec,
    field: &Field,
    constraint: Constraint,
) -> bool {
    let target = field
        .references
        .as_ref()
        .and_then(|name| catalog.collections.get(name));
    let has_one_decider = match constraint {
        Constraint::Unique => {
            spec.rules.by_majority
                || only_home(spec).is_some()
                || spec.guarded_field() == Some(&field.path)
        }
        Constraint::Reference => {
            (only_home(spec).is_some() && only_home(spec) == target.and_then(only_home))
                || (spec.rules.by_majority && target.is_some_and(|it| it.rules.by_majority))
        }
    };
    has_one_decider && field.is_enforced && !spec.rules.writes_when_away
}

fn only_home(spec: &CollectionSpec) -> Option<&RegionName> {
    match &spec.rules.homes.as_ref()?.regions[..] {
        [home] if !spec.rules.writes_when_away => Some(home),
        _ => None,
    }
}
