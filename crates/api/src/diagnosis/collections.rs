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
fn is_settled(status: &&Status) -> bool {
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
    let summary = format!("{name} is not the same collection in all regions");
    let found = Found::new(Kind::CollectionsDiffer, subject, summary);
    let told = ways
        .iter()
        .map(|(way, regions)| format!("{way} in {}", named(regions)));
    let found = found.seen(told);
    if let Some(odd) = of_odd_type(name, regions) {
        return Some(found.remedy(format!(
            "save what was written in {odd}: `atoll export {name} --region {odd}`"
        ))
        .remedy(format!(
            "let {odd} leave, `atoll region drain {odd}`, and rejoin with an empty disk: it then takes the type that the \
             others have. On Kubernetes: take it out of `regions`, and declare it again when it is gone"
        )));
    }
    Some(found.remedy(
        "declare it alike everywhere: the same manifest in every cluster, or the same `collections` in every node's file",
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
        let summary = format!("no home of {name} is a member: its keys take no writes");
        Found::new(Kind::HomeAway, Subject::Collection(name.clone()), summary).remedy(format!(
            "bring one of its homes back, or declare other homes for {name}"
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
        "no region that answers hears a majority: no writes to {}",
        named(&Vec::from_iter(names))
    );
    let subject = Subject::Collection(first.definition.name.to_string());
    let found = Found::new(Kind::NoMajority, subject, summary);
    Some(found.remedy("bring regions back until more than half of them hear each other"))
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
                    format!("a constraint of {name} is broken"),
                )
                .seen(told)
                .remedy(format!(
                    "see which keys: `atoll conflicts list --collection {name} --state open`"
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
            "{name} has {:.1} conflicts a second, far more than usual",
            rate.per_second
        );
        let subject = Subject::Collection(name.to_owned());
        Found::new(Kind::ConflictRateJump, subject, summary)
            .seen([format!(
                "usually {:.2} a second, in {region}",
                rate.usual_per_second
            )])
            .remedy(format!(
                "see which keys: `atoll conflicts list --collection {name}`"
            ))
    };
    most.into_iter().filter(jumps).map(found).collect()
}
