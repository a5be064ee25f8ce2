//! Collections that are declared differently, have no home, have broken constraints, or conflict far more often than usual.

use std::collections::{BTreeMap, BTreeSet};

use crate::http::{CollectionStatus, ConflictRate, MemberState, RulesStatus, Status};

use super::world::World;
use super::{Found, Kind, PATIENCE_SECONDS, Subject, named};

/// Conflicts a second below which nobody needs to look.
const RATE_MIN: f64 = 0.5;
const TIMES_USUAL: f64 = 4.0;

pub(super) fn look(world: &World<'_>) -> Vec<Found> {
    let mut found = declared_differently(world);
    found.extend(conflicting(world));
    found.extend(broken(world));
    found.extend(homeless(world));
    found.extend(without_majority(world));
    found
}

/// A region that has just started, or joins, is told of them in a moment.
pub(super) fn is_settled(status: &&Status) -> bool {
    status.uptime_seconds.is_none_or(|s| s >= PATIENCE_SECONDS)
        && status.state != Some(MemberState::Joining)
        && status.leaderless_seconds.is_none()
}

fn declared_differently(world: &World<'_>) -> Vec<Found> {
    let regions: Vec<&Status> = world.statuses().filter(is_settled).collect();
    let mut names: Vec<&str> = regions
        .iter()
        .flat_map(|status| &status.collections)
        .map(|collection| collection.name.as_str())
        .collect();
    names.sort_unstable();
    names.dedup();
    names
        .into_iter()
        .filter_map(|name| differing(name, &regions))
        .collect()
}

fn differing(name: &str, regions: &[&Status]) -> Option<Found> {
    let mut ways: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for status in regions {
        let declared = status.collections.iter().find(|c| c.name == name);
        ways.entry(declared.map_or_else(|| "not declared".to_owned(), way))
            .or_default()
            .push(&status.region);
    }
    if ways.len() < 2 {
        return None;
    }
    let subject = Subject::Collection(name.to_owned());
    let summary = format!("the definition of collection {name} differs between regions");
    let found = Found::new(Kind::CollectionsDiffer, subject, summary);
    let told = ways
        .iter()
        .map(|(way, regions)| format!("{way} in {}", named(regions)));
    let found = found.seen(told);
    if let Some(odd) = of_odd_type(name, regions) {
        return Some(found.remedy(format!(
            "export the data that was written in {odd}: `atoll export {name} --region {odd}`"
        ))
        .remedy(format!(
            "run `atoll region drain {odd}`, then rejoin {odd} with an empty disk so that it adopts the other regions' type. On \
             Kubernetes, remove the region from `regions`, wait until it is deleted, and add it again"
        )));
    }
    Some(found.remedy(
        "use the same definition everywhere: the same manifest in every cluster, or the same `collections` in every node's configuration file",
    ))
}

/// The region that has a collection with another type than most; of equally many, a later one. The type of a collection
/// never changes, so this region has to begin anew.
fn of_odd_type<'a>(name: &str, regions: &[&'a Status]) -> Option<&'a str> {
    let mut types: Vec<(&str, Vec<&str>)> = Vec::new();
    for status in regions {
        let declared = status.collections.iter().find(|c| c.name == name);
        let Some(declared) = declared.map(|declared| declared.data_type.name()) else {
            continue;
        };
        match types.iter_mut().find(|(known, _)| *known == declared) {
            Some((_, regions)) => regions.push(&status.region),
            None => types.push((declared, vec![&status.region])),
        }
    }
    let odd = types
        .iter()
        .rev()
        .min_by_key(|(_, regions)| regions.len())?;
    (types.len() > 1).then(|| odd.1[0])
}

fn way(collection: &CollectionStatus) -> String {
    let mut way = collection.data_type.name().to_owned();
    if let Some(conflicts) = &collection.conflicts {
        if let Some(policy) = conflicts.policy {
            way.push_str(&format!(", {policy:?}"));
        }
        for origin in conflicts.origins.iter().flatten() {
            way.push_str(&format!(" {origin}"));
        }
        if let Some(update_delete) = conflicts.update_delete {
            way.push_str(&format!(", {update_delete:?}"));
        }
    }
    if let Some(rules) = &collection.rules {
        way.push_str(&format!(", {}", serde_json::json!(rules.definition)));
    }
    way
}

/// Homes that are no active members are left out of those that are in force.
fn homeless(world: &World<'_>) -> Vec<Found> {
    let is_homeless = |collection: &&CollectionStatus| {
        let pending = collection
            .rules
            .as_ref()
            .and_then(|rules| rules.pending.as_deref());
        pending == Some(RulesStatus::NO_HOME)
    };
    let collections = world
        .statuses()
        .filter(is_settled)
        .flat_map(|status| &status.collections);
    let names = BTreeSet::from_iter(
        collections
            .filter(is_homeless)
            .map(|collection| &collection.name),
    );
    let found = |name: &String| {
        let summary = format!(
            "collection {name} rejects writes: none of its home regions is a member of the store"
        );
        Found::new(Kind::HomeAway, Subject::Collection(name.clone()), summary).remedy(format!(
            "add one of the home regions again, or declare other home regions for {name}"
        ))
    };
    names.into_iter().map(found).collect()
}

/// That a region which is cut off hears no majority follows from the cut, and is as declared.
fn without_majority(world: &World<'_>) -> Option<Found> {
    let all = world.statuses().flat_map(|status| &status.collections);
    let all = all.filter_map(|collection| collection.rules.as_ref());
    let all = Vec::from_iter(all.filter(|rules| rules.is_by_majority()));
    let first = all
        .first()
        .filter(|_| all.iter().all(|rules| rules.lacks_majority()))?;
    let names = BTreeSet::from_iter(all.iter().map(|rules| rules.definition.name.as_str()));
    let summary = format!(
        "no responding region can reach a working majority of regions: writes to {} are rejected",
        named(&Vec::from_iter(names))
    );
    let subject = Subject::Collection(first.definition.name.to_string());
    let found = Found::new(Kind::NoMajority, subject, summary);
    Some(found.remedy(
        "restore regions or connectivity until more than half of the regions can reach each other",
    ))
}

/// Every region comes to the same rows: the first that has any speaks.
fn broken(world: &World<'_>) -> Vec<Found> {
    let mut found = BTreeMap::new();
    for CollectionStatus { name, rules, .. } in
        world.statuses().flat_map(|status| &status.collections)
    {
        let broken = rules
            .iter()
            .flat_map(|rules| &rules.constraints)
            .filter(|constraint| constraint.broken > 0);
        let told: Vec<_> = broken.map(ToString::to_string).collect();
        if !told.is_empty() {
            found.entry(name).or_insert_with(|| {
                Found::new(
                    Kind::ConstraintBroken,
                    Subject::Collection(name.clone()),
                    format!("a constraint of collection {name} is violated"),
                )
                .seen(told)
                .remedy(format!(
                    "list the affected keys: `atoll conflicts list --collection {name} --state open`"
                ))
            });
        }
    }
    found.into_values().collect()
}

/// Every region counts the same conflicts: the one that has seen most speaks.
fn conflicting(world: &World<'_>) -> Vec<Found> {
    let mut most: BTreeMap<&str, (ConflictRate, &str)> = BTreeMap::new();
    for status in world.nodes() {
        let Some(recent) = &status.recent else {
            continue;
        };
        for (name, rate) in &recent.conflicts {
            let known = most.entry(name).or_insert((*rate, &status.region));
            if rate.per_second > known.0.per_second {
                *known = (*rate, &status.region);
            }
        }
    }
    let jumps = |(_, (rate, _)): &(&str, (ConflictRate, &str))| {
        rate.per_second > RATE_MIN && rate.per_second > TIMES_USUAL * rate.usual_per_second
    };
    let found = |(name, (rate, region)): (&str, (ConflictRate, &str))| {
        let summary = format!(
            "{name} has {:.1} conflicts per second, far more than usual",
            rate.per_second
        );
        let subject = Subject::Collection(name.to_owned());
        Found::new(Kind::ConflictRateJump, subject, summary)
            .seen([format!(
                "the usual rate in {region} is {:.2} per second",
                rate.usual_per_second
            )])
            .remedy(format!(
                "list the affected keys: `atoll conflicts list --collection {name}`"
            ))
    };
    most.into_iter().filter(jumps).map(found).collect()
}
