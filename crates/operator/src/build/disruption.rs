//! Disruption budgets: one for each region of several nodes, and one that the single-node regions share.
//!
//! Every pod matches exactly one budget, because Kubernetes refuses to evict a pod that matches two. Selectors use only labels that
//! pods have always had, so changing a budget restarts nothing.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{Built, Kind, Parts, body};
use crate::names;
use crate::plan::SharedBudget;
use crate::validate::Declared;

pub(super) fn for_region(parts: &Parts<'_>, shared: &SharedBudget) -> Option<Built> {
    if shared.regions.contains(&parts.region.name) {
        return None;
    }
    let selector = json!({ "matchLabels": parts.names.selector() });
    let rest = spec("maxUnavailable", 1, &selector);
    Some(parts.object(Kind::PodDisruptionBudget, parts.names.object(), &[], rest))
}

pub(super) fn shared(declared: &Declared, shared: &SharedBudget) -> Option<Built> {
    let mut pod_labels = declared.names(shared.regions.first()?).selector();
    pod_labels.remove(names::REGION);
    let selector = json!({
        "matchLabels": pod_labels,
        "matchExpressions": [{ "key": names::REGION, "operator": "In", "values": shared.regions }],
    });
    // Not `maxUnavailable`: Kubernetes finds the total through the pods that exist, and would overlook a region whose only pod is gone.
    let rest = spec("minAvailable", shared.min_available, &selector);

    let mut labels = BTreeMap::new();
    for region in declared.here() {
        if shared.regions.contains(&region.name) {
            labels.extend(region.template.labels.clone().unwrap_or_default());
        }
    }
    labels.extend(names::store_labels(&declared.name));
    // Store and region names have no dots, so this name cannot collide with a region's budget.
    let name = format!("{}.single-node", declared.name);
    let kind = Kind::PodDisruptionBudget;
    Some(Built {
        kind,
        region: None,
        body: body(declared, kind, &name, &labels, rest),
        name,
    })
}

fn spec(limit: &str, pods: usize, selector: &Value) -> Value {
    json!({
        "spec": {
            limit: pods,
            "selector": selector,
            // A pod that is already down must not block a drain.
            "unhealthyPodEvictionPolicy": "AlwaysAllow",
        },
    })
}
