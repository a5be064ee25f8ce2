//! Plan: from what is declared and what was seen to what is to be there, and to the one thing to do next.
//!
//! Pure. Objects are made for all regions at once; what moves nodes, regions or the topology of a store that
//! runs is done one at a time, each when the one before is over. Whoever does not answer is waited for, never
//! acted on as if it were down.
//!
//! The questions are asked in this order, and the first that is not settled says what is next:
//! lost? mended? formed? scaled? linked? joined? left? up to date?

pub(crate) mod collections;
pub(crate) mod deletion;
mod disruption;
mod forming;
mod leaving;
mod lost;
mod rolling;
mod scaling;
mod settings;
mod topology;
mod volumes;

use std::collections::{BTreeMap, BTreeSet};

use atoll_api::http::{DefinitionList, RegionSettings, TopologyDeclaration};
use atoll_api::manifest::conditions::ConditionReason;
use atoll_api::manifest::{ByteSize, DeclaredRegion, RegionName};
use serde::Serialize;

pub use self::disruption::SharedBudget;

use crate::observe::{Answer, ClaimTemplate, Observed, RegionSeen};
pub use crate::validate::Declared;

/// What is to be there, and what is to be done.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Plan {
    /// The regions whose objects are made or kept as declared.
    pub regions: Vec<RegionPlan>,
    /// Regions that leave, and may be declared again: their objects stay as they are.
    pub kept: BTreeSet<RegionName>,
    /// Regions that have left: their objects and volumes go.
    pub dropped: BTreeSet<RegionName>,
    /// The disruption budget of the single-node regions.
    #[serde(skip)]
    pub shared_budget: SharedBudget,
    /// What may be done at any time.
    pub chores: Vec<Chore>,
    /// The one thing that is next.
    pub next: Next,
}

/// What a region's objects are to be like.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RegionPlan {
    /// Its name.
    pub name: RegionName,
    /// Nodes, those included that are still to be removed from the region.
    pub nodes: u8,
    /// Whether it joins a store that is there.
    pub joined: bool,
    /// What its volumes are made with: the StatefulSet's template cannot change.
    pub claims: ClaimTemplate,
    /// Whether its pods get default requests.
    pub has_defaults: bool,
}

/// What may be done at any time, without risk.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub enum Chore {
    /// Tell a region its collections.
    PutCollections {
        /// Whom.
        region: RegionName,
        /// All of them.
        collections: DefinitionList,
    },
    /// Tell a region its settings.
    PutSettings {
        /// Whom.
        region: RegionName,
        /// All of them.
        settings: Box<RegionSettings>,
    },
    /// Let a volume grow.
    GrowClaim {
        /// The claim.
        claim: String,
        /// To this size.
        size: ByteSize,
    },
    /// Note at a claim that there is data behind it from now on.
    MarkClaim {
        /// The claim.
        claim: String,
    },
    /// Remove the StatefulSet of nodes that never got a volume, and whose volumes are declared otherwise by now: it is made
    /// again.
    RemakeNodes {
        /// The StatefulSet.
        set: String,
        /// Exactly this one.
        uid: String,
    },
    /// Remove the volume of a node that has left its region, or a claim that never got one.
    RemoveClaim {
        /// The claim.
        claim: String,
        /// Exactly this one.
        uid: String,
    },
}

/// The one thing that is next.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub enum Next {
    /// Nothing: all is as declared.
    Nothing,
    /// Something is under way, or waits for something.
    Wait(Explanation),
    /// Nothing more will happen before somebody does something.
    Blocked(Explanation),
    /// One change of the running store.
    Act {
        /// The change.
        action: Action,
        /// What it is for.
        told: Explanation,
    },
}

/// A reason with its words.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Explanation {
    /// The condition's reason.
    #[serde(serialize_with = "reason_word")]
    pub reason: ConditionReason,
    /// What, of whom, how far, and what to do.
    pub message: String,
}

/// A change of the running store, by its admin API or by a pod's restart.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub enum Action {
    /// Declare the topology.
    DeclareTopology {
        /// The region that is asked to.
        by: RegionName,
        /// What is declared, on top of which revision.
        declaration: TopologyDeclaration,
    },
    /// Let a region leave.
    DrainRegion {
        /// The region that is asked to.
        by: RegionName,
        /// The region that leaves.
        region: RegionName,
    },
    /// Let a region that was leaving stay.
    CancelDrain {
        /// The region that is asked to.
        by: RegionName,
        /// The region that stays.
        region: RegionName,
    },
    /// Remove a node from its region.
    RemoveNode {
        /// The region.
        region: RegionName,
        /// The node.
        node: String,
    },
    /// Delete a pod, which is made again as its StatefulSet says now.
    RestartPod {
        /// Its region.
        region: RegionName,
        /// The pod.
        pod: String,
        /// Exactly this one.
        uid: String,
    },
}

fn reason_word<S: serde::Serializer>(
    reason: &ConditionReason,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(reason.as_str())
}

impl Next {
    fn wait(reason: ConditionReason, message: String) -> Next {
        Next::Wait(Explanation { reason, message })
    }

    fn blocked(reason: ConditionReason, message: String) -> Next {
        Next::Blocked(Explanation { reason, message })
    }

    /// The same once the objects were made: when nodes were changed, nothing is settled until that was seen.
    pub(crate) fn after_making(self, are_nodes_as_seen: bool) -> Next {
        match self {
            Next::Nothing if !are_nodes_as_seen => {
                let message = "the node specification has changed".to_owned();
                Next::wait(ConditionReason::Applying, message)
            }
            next => next,
        }
    }

    fn act(action: Action, reason: ConditionReason, message: String) -> Next {
        let told = Explanation { reason, message };
        Next::Act { action, told }
    }
}

impl Plan {
    /// How many nodes have certificates in each region: those that are to be there, and those that leave.
    #[must_use]
    pub fn nodes(&self, observed: &Observed) -> BTreeMap<RegionName, u8> {
        let made = self.regions.iter();
        let made = made.map(|region| (region.name.clone(), region.nodes));
        let kept = self.kept.iter().map(|region| {
            let seen = observed.regions.get(region);
            let objects = seen.and_then(|seen| seen.objects.as_ref());
            (
                region.clone(),
                objects.map_or(0, |objects| objects.replicas),
            )
        });
        made.chain(kept).collect()
    }
}

/// Makes the plan.
#[must_use]
pub fn plan(declared: &Declared, observed: &Observed) -> Plan {
    let world = World { declared, observed };
    let leavers: BTreeSet<RegionName> = world.leavers().into_iter().collect();
    let (dropped, kept): (BTreeSet<_>, BTreeSet<_>) = leavers
        .into_iter()
        .partition(|region| world.has_left(region));
    let questions: [fn(&World<'_>) -> Next; 7] = [
        lost::next,
        rolling::mending,
        forming::next,
        scaling::next,
        topology::next,
        leaving::next,
        rolling::next,
    ];
    let mut answers = questions.iter().map(|ask| ask(&world));
    let next = answers.find(|next| *next != Next::Nothing);
    let regions = world.regions();
    Plan {
        shared_budget: disruption::shared_budget(&world, &regions, &kept),
        regions,
        kept,
        dropped,
        chores: world.chores(),
        next: next.unwrap_or(Next::Nothing),
    }
}

/// Whether a running store is linked as declared.
#[must_use]
pub(crate) fn agrees(
    declared: &Declared,
    observed: &Observed,
    is: &atoll_api::http::TopologyStatus,
) -> bool {
    let world = World { declared, observed };
    topology::agrees(&world, is, &topology::declaration(&world))
}

/// What all questions are about.
pub(crate) struct World<'a> {
    declared: &'a Declared,
    observed: &'a Observed,
}

impl World<'_> {
    fn seen(&self, region: &RegionName) -> Option<&RegionSeen> {
        self.observed.regions.get(region)
    }

    fn has_objects(&self, region: &RegionName) -> bool {
        self.seen(region).is_some_and(|seen| seen.objects.is_some())
    }

    fn was_made(&self, region: &RegionName) -> bool {
        let seen = self.seen(region);
        seen.is_some_and(|seen| seen.objects.is_some() || seen.was_made)
    }

    /// Whether the store is about to be made: no node of it is here, nor was. Configurations alone make none: the rest
    /// could not be made yet.
    fn is_new(&self) -> bool {
        let mut seen = self.observed.regions.values();
        !seen.any(|seen| seen.objects.is_some() || seen.has_volumes)
    }

    /// Whether a region's nodes wait until nothing is left of earlier ones, which they would take for their neighbours,
    /// and whose volumes go. Those that a store begins with begin together.
    fn is_held(&self, region: &RegionName) -> bool {
        let here = self.declared.here().map(|region| &region.name);
        let mut together = here.filter(|other| *other == region || self.is_new());
        together.any(|region| {
            let seen = self.seen(region);
            seen.is_some_and(|seen| seen.remains.is_some() && !seen.has_volumes)
        })
    }

    /// Whether the region was ever a member, as far as anyone who answers knows.
    fn is_member(&self, region: &RegionName) -> bool {
        self.observed.member(region).is_some()
    }

    /// Whether the running store links a region: then its nodes may be started.
    fn is_linked(&self, region: &RegionName) -> bool {
        let topologies = self.observed.answering();
        topologies
            .filter_map(|(_, said)| said.topology.as_ref())
            .any(|topology| {
                topology.revision > 0 && topology.regions.iter().any(|r| r.name == *region)
            })
    }

    fn regions(&self) -> Vec<RegionPlan> {
        let here = self.declared.here();
        let made = here.filter(|region| {
            let name = &region.name;
            let is_due = self.is_new() || self.was_made(name) || self.is_linked(name);
            is_due && self.stays(name) && !self.is_held(name)
        });
        made.map(|region| self.region(region)).collect()
    }

    fn region(&self, region: &DeclaredRegion) -> RegionPlan {
        let seen = self.seen(&region.name);
        let objects = seen.and_then(|seen| seen.objects.as_ref());
        let wanted = || ClaimTemplate::of(&region.template);
        RegionPlan {
            name: region.name.clone(),
            nodes: scaling::nodes(self, region),
            // Who is a member already and begins anew has lost its volumes, and takes in what the others have.
            joined: self.is_member(&region.name)
                || seen
                    .and_then(|seen| seen.joined)
                    .unwrap_or_else(|| !self.is_new()),
            has_defaults: objects.is_none_or(|objects| objects.has_defaults),
            claims: objects.map_or_else(wanted, |objects| objects.template.clone()),
        }
    }

    fn chores(&self) -> Vec<Chore> {
        let is_restoring = |name| {
            self.observed
                .said(name)
                .is_some_and(|said| said.restoring.is_some())
        };
        let here = self
            .declared
            .here()
            .filter(|region| !is_restoring(&region.name));
        here.flat_map(|region| {
            collections::declaring(self, region)
                .into_iter()
                .chain(settings::declaring(self, region))
                .chain(volumes::chores(self, region))
                .chain(scaling::left(self, region))
        })
        .collect()
    }

    /// Somebody who can be asked to change the store: a region of this cluster that takes part; one that is to leave
    /// only when there is no other.
    fn speaker(&self) -> Option<&RegionName> {
        let takes_part = |region: &&RegionName| {
            let seen = self.seen(region);
            seen.is_some_and(|seen| {
                seen.is_active() && seen.said().is_some_and(|said| said.leader.is_some())
            })
        };
        let stays = self.declared.here().map(|region| &region.name);
        let seen = self.observed.regions.iter();
        let mut here = seen.filter_map(|(name, seen)| seen.objects.as_ref().map(|_| name));
        // A change made on the small side of a partition would reach few regions.
        let best = stays
            .filter(takes_part)
            .min_by_key(|region| std::cmp::Reverse(self.observed.side(region).len()));
        best.or_else(|| here.find(takes_part))
    }
}

/// Why a region is not there, as far as it can be told, in brackets.
fn trouble(world: &World<'_>, region: &RegionName) -> String {
    let Some(seen) = world.seen(region) else {
        return String::new();
    };
    if let Some(remains) = &seen.remains {
        return format!(" ({remains} belongs to deleted nodes; waiting for its deletion)");
    }
    let pods = seen.objects.iter().flat_map(|objects| &objects.pods);
    let mut troubles = pods.filter_map(|pod| {
        let trouble = pod.trouble.as_ref()?;
        let names = world.declared.names(region);
        Some(format!("{}: {trouble}", names.pod(pod.ordinal)))
    });
    let missing = seen.objects.as_ref().filter(|objects| {
        let is_seen = objects.update_revision.is_some();
        is_seen && objects.pods.len() < usize::from(objects.replicas)
    });
    match (troubles.next(), missing, &seen.answer) {
        (Some(trouble), _, _) => format!(" ({trouble})"),
        (None, Some(objects), _) => {
            let (set, pods) = (world.declared.names(region).object(), objects.pods.len());
            let all = objects.replicas;
            format!(" ({pods} of {all} pods exist; see `kubectl describe statefulset {set}`)")
        }
        (None, None, Answer::Silent(why)) => format!(" ({why})"),
        (None, None, Answer::Nobody | Answer::NodeReport(_)) => String::new(),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
pub(crate) mod scenarios;
