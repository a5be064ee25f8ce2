//! From the cached objects of a store to what plans are made of.

use std::collections::BTreeMap;

use atoll_api::manifest::RegionName;

use crate::cache::Children;
use crate::cache::kept::{KeptPod, KeptSet};
use crate::kinds::Kind;
use crate::observe::{Observed, PodSeen, RegionObjects, RegionSeen};
use crate::validate::Declared;

/// What there is of a store's regions; nobody was asked anything yet.
pub(crate) fn observe(declared: &Declared, children: &Children) -> Observed {
    let mut regions = BTreeMap::<RegionName, RegionSeen>::new();
    for region in &declared.manifest.regions {
        regions.entry(region.name.clone()).or_default();
    }
    for ((kind, _), kept) in &children.made {
        let region = kept.region.as_ref();
        let region = region.and_then(|region| region.parse::<RegionName>().ok());
        let seen = region.and_then(|region| regions.get_mut(&region));
        if let Some(seen) = seen.filter(|_| *kind == Kind::ConfigMap && declared.made(kept)) {
            (seen.was_made, seen.joined) = (true, kept.joined);
        }
    }
    let begins = format!("{}-", declared.name);
    let all = children.stateful_sets.iter();
    for (name, set) in all.filter(|(_, set)| declared.made(&set.kept)) {
        // By its name, which stays; somebody may have changed its labels.
        let region = name.strip_prefix(&begins).and_then(|r| r.parse().ok());
        let Some(region): Option<RegionName> = region else {
            continue;
        };
        let seen = regions.entry(region.clone()).or_default();
        seen.joined = seen.joined.or(set.kept.joined);
        seen.objects = Some(of_region(name, set, &region, children));
    }
    for (name, claim) in &children.claims {
        // Of a region that is not declared, volumes alone say nothing.
        let region = claim.region.as_ref();
        let Some(seen) = region.and_then(|region| regions.get_mut(region)) else {
            continue;
        };
        let is_left = seen.objects.is_none();
        if is_left && claim.is_passing {
            seen.remains = Some(format!("PersistentVolumeClaim {name}"));
        } else if is_left && claim.seen.is_unbound {
            seen.remains = Some(format!("PersistentVolumeClaim {name}"));
            seen.empty_claims.push(claim.seen.clone());
        } else if claim.seen.may_hold_data() {
            (seen.was_made, seen.has_volumes) = (true, true);
        }
    }
    let pods = children.pods.iter();
    for (name, pod) in pods.filter(|(_, pod)| pod.seen.is_some() && pod.is_passing) {
        let region = pod.region.as_ref();
        let seen = region.and_then(|region| regions.get_mut(region));
        if let Some(seen) = seen.filter(|seen| seen.objects.is_none()) {
            seen.remains = Some(format!("Pod {name}"));
        }
    }
    Observed {
        regions,
        ..Observed::default()
    }
}

fn of_region(name: &str, set: &KeptSet, region: &RegionName, children: &Children) -> RegionObjects {
    let of_set = |pod: &str| pod.rsplit_once('-').is_some_and(|(set, _)| set == name);
    let pods = children.pods.iter();
    // Those of a StatefulSet that was deleted, and made again at once, are on their way out.
    let is_its = |pod: &KeptPod| pod.set.as_ref().is_none_or(|uid| *uid == set.kept.uid);
    let pods = pods
        .filter(|(name, pod)| pod.region.as_ref() == Some(region) && of_set(name) && is_its(pod));
    let mut pods: Vec<PodSeen> = pods.filter_map(|(_, pod)| pod.seen.clone()).collect();
    pods.sort_by_key(|pod| pod.ordinal);
    let claims = children.claims.iter();
    let claims = claims.filter(|(_, claim)| claim.region.as_ref() == Some(region));
    RegionObjects {
        pods,
        // By name, as they are kept.
        claims: claims.map(|(_, claim)| claim.seen.clone()).collect(),
        ..set.objects.clone()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use std::sync::Arc;

    use serde_json::{Value, json};

    use super::*;
    use crate::cache::kept::{Kept, KeptClaim};
    use crate::plan::plan;
    use crate::plan::scenarios::{STORE, declared};

    /// Caught: a store that was deleted and made again at once took the volumes that were going for its own: all
    /// regions were to join it, and none was there that could let them in.
    #[test]
    fn a_store_made_again_at_once_waits_until_the_last_one_is_gone() {
        let declared = declared(STORE);
        let meta = |owner: Option<&str>| -> Value {
            let owner = owner.map(
                |kind| json!({ "apiVersion": "v1", "kind": kind, "name": "shop", "uid": "before" }),
            );
            let labels = json!({ "atoll.dev/region": "eu", "atoll.dev/joined": "true" });
            json!({ "labels": labels, "ownerReferences": owner.as_slice() })
        };
        let with = |claims: &[Option<&str>]| {
            let config = Kept::of(&serde_json::from_value(meta(Some("GeoStore"))).unwrap());
            let claim = |owner: &Option<&str>| {
                let claim = json!({ "metadata": meta(*owner), "status": { "phase": "Bound" } });
                let claim = KeptClaim::of(&serde_json::from_value(claim).unwrap());
                ("data-shop-eu-0".into(), Arc::new(claim))
            };
            let children = Children {
                claims: claims.iter().map(claim).collect(),
                made: [((Kind::ConfigMap, "shop-eu".into()), config)].into(),
                ..Children::default()
            };
            let plan = plan(&declared, &observe(&declared, &children));
            let joined: Vec<bool> = plan.regions.iter().map(|region| region.joined).collect();
            (joined, format!("{:?}", plan.next))
        };
        let (made, next) = with(&[Some("StatefulSet")]);
        assert!(
            made.is_empty() && next.contains("PersistentVolumeClaim data-shop-eu-0"),
            "{next}"
        );
        assert_eq!(with(&[]).0, [false, false]);
        // A volume that stays has what was written.
        assert_eq!(with(&[None]).0, [true]);
    }
}
