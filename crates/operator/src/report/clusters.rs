//! Whether clusters declare the same.

use atoll_api::manifest::RegionName;
use atoll_api::manifest::conditions::{ConditionKind, ConditionReason};

use super::conditions::Holds;
use super::{ConditionState, Found};
use crate::observe::NodeReport;
use crate::plan::agrees;

pub(super) fn agreed(found: &Found<'_>) -> ConditionState {
    let kind = ConditionKind::SpecAgreed;
    let declared = found.declared;
    let regions = &declared.manifest.regions;
    if regions.iter().all(|region| declared.is_here(region)) {
        let message = "all regions are in this cluster";
        return ConditionState::new(kind, Holds::True, ConditionReason::OneCluster, message);
    }
    let others = regions.iter().filter(|region| !declared.is_here(region));
    let unreachable = others
        .clone()
        .find(|region| found.observed.said(&region.name).is_none());
    let told = others.filter_map(|region| {
        let said = found.observed.said(&region.name)?;
        let topology = said.topology.as_ref()?;
        (topology.revision > 0).then_some((&region.name, said))
    });
    let mut told = told.peekable();
    if told.peek().is_none() {
        let message = "no region in another cluster has reported its topology";
        return ConditionState::new(kind, Holds::Unknown, ConditionReason::NotKnown, message);
    }
    match told.find_map(|(region, said)| difference(found, region, said)) {
        Some(difference) => {
            let message = format!("{difference}: apply the same manifests in every cluster");
            ConditionState::new(kind, Holds::False, ConditionReason::SpecsDiffer, message)
        }
        None => {
            if let Some(region) = unreachable {
                let message = format!("region {} is unreachable", region.name);
                return ConditionState::new(
                    kind,
                    Holds::Unknown,
                    ConditionReason::NotKnown,
                    message,
                );
            }
            let message = "the regions in other clusters have the topology and collections that are declared here";
            ConditionState::new(kind, Holds::True, ConditionReason::AsDeclared, message)
        }
    }
}

/// What a region has otherwise than it is declared here. Its other collections stay when nobody declares them any more.
fn difference(found: &Found<'_>, region: &RegionName, said: &NodeReport) -> Option<String> {
    if !agrees(found.declared, found.observed, said.topology.as_ref()?) {
        return Some(format!(
            "region {region} has a different topology than is declared here"
        ));
    }
    let mut declared = found.declared.collections.iter();
    let name = &declared
        .find(|wanted| !said.collections.contains(wanted))?
        .name;
    Some(if said.collection(name).is_some() {
        format!(
            "region {region} has a different definition of collection {name} than is declared here"
        )
    } else {
        format!("region {region} has no collection {name}, which is declared here")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::plan;
    use crate::plan::scenarios::{STORE, at_rest, declared_in, settings, world};
    use crate::settings::Settings;

    /// Caught: a collection that one cluster declared as a counter and the other as a set, and both as agreed.
    #[test]
    fn clusters_agree_on_collections_too() {
        let two = STORE
            .replace("{ name: us }", "{ name: us, location: { cluster: west } }")
            .replace("replicas: 3", "replicas: 3, location: { cluster: east }");
        let text = format!(
            "{two}---\napiVersion: atoll.dev/v1alpha1\nkind: Collection\nmetadata: {{ name: votes }}\n\
             spec: {{ storeRef: {{ name: shop }}, type: Counter }}\n"
        );
        let settings = Settings {
            cluster: Some("east".to_owned()),
            ..settings()
        };
        let declared = declared_in(&text, &settings);
        let told = |collections: &str| {
            let has = format!("isConverged: true\n      collections: [{collections}]");
            let observed = world(&at_rest().replace("isConverged: true", &has));
            let state = agreed(&Found::of(
                &declared,
                &observed,
                &plan(&declared, &observed),
            ));
            (state.holds, state.message)
        };
        let (holds, message) = told("{name: votes, type: Counter}, {name: old, type: Set}");
        assert_eq!(holds, Holds::True, "{message}");
        let (holds, message) = told("{name: votes, type: Set}");
        assert_eq!(holds, Holds::False);
        assert!(
            message.starts_with("region us has a different definition of collection votes"),
            "{message}"
        );
        let (holds, message) = told("");
        assert_eq!(holds, Holds::False);
        assert!(
            message.starts_with("region us has no collection votes"),
            "{message}"
        );
    }
}
