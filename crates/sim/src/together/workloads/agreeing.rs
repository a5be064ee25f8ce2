//! What a region's leader does for the agreement, for the workloads that leave collections to the majority.

use atoll_core::agreement::{Failover, Situation, Step};
use atoll_core::{Dot, ReplicaId};
use atoll_store::region::Proposed;
use atoll_store::{Command, Outcome, Request, Upkeep};

use super::super::trio::{REGIONS, Trio};
use crate::Violation;

/// More than an election and the changes of all voters take.
const STEPS_MAX: usize = 40;

/// Declares, votes, decides and changes the scope, as far as it can alone. Answers whether it wrote anything.
pub(super) fn agree(store: &mut Trio, place: usize) -> Result<bool, Violation> {
    let (before, now, is_read_only) = (store.applied(place).total(), store.now(), false);
    store.finish(place, &Upkeep::Declare { now, is_read_only })?;
    for _ in 0..STEPS_MAX {
        let Some(step) = next_command(store, place) else {
            break;
        };
        store.finish(place, &step)?;
    }
    Ok(store.applied(place).total() > before)
}

/// The regions that reach each other do so until nothing is left to do.
pub(in super::super) fn agree_on_all(store: &mut Trio) -> Result<(), Violation> {
    for _ in 0..STEPS_MAX {
        store.settle()?;
        let mut has_worked = false;
        for place in 0..REGIONS {
            has_worked |= agree(store, place)?;
            store.tell_stable(place)?;
        }
        if !has_worked {
            return Ok(());
        }
    }
    Err(Violation::new(
        "comes-to-rest",
        "the agreement does not end",
    ))
}

/// A region takes the leader for silent, and stands itself.
pub(super) fn stand(store: &mut Trio, place: usize) -> Result<(), Violation> {
    let region = store.region(place);
    let (now, term) = (
        store.now(),
        region.catalog().agreement.term_of(region.replica()),
    );
    store.finish(place, &Upkeep::Vote { now, term })
}

/// `None` unless it is that region's turn.
pub(super) fn propose(
    store: &mut Trio,
    place: usize,
    requests: Vec<Request>,
) -> Result<Option<Proposed>, Violation> {
    let now = store.now();
    let outcome = store.apply(place, Command::Upkeep(Upkeep::Propose { now, requests }))?;
    let Outcome::Proposed(proposed) = outcome else {
        return Ok(None);
    };
    store.report.operations += proposed.written.len() as u64;
    Ok(Some(*proposed))
}

/// The place of the region that leads, as another one knows, if that can reach it.
pub(super) fn leader(store: &Trio, place: usize) -> Option<usize> {
    let term = store.region(place).catalog().agreement.term()?;
    heard(store, place, term.leader)
}

fn heard(store: &Trio, place: usize, replica: ReplicaId) -> Option<usize> {
    (0..REGIONS).find(|at| store.region(*at).replica() == replica && store.reaches(*at, place))
}

fn next_command(store: &Trio, place: usize) -> Option<Upkeep> {
    let (region, now) = (store.region(place), store.now());
    let catalog = region.catalog();
    let has_safely = |voter: ReplicaId, dot: Dot| {
        let theirs = heard(store, place, voter).map(|at| store.applied(at));
        theirs.is_some_and(|theirs| {
            theirs.covers(dot) && theirs.get(voter) <= store.applied(place).get(voter)
        })
    };
    let step = catalog.agreement.next_step(&Situation {
        me: region.replica(),
        members: &catalog.regions,
        claims: &catalog.claims,
        accepts_writes: true,
        failover: Failover::IfUnreachable,
        is_reachable: &|replica| heard(store, place, replica).is_some(),
        has_safely: &has_safely,
    });
    let requests = Vec::new();
    match step {
        Step::Follow | Step::Wait => None,
        Step::Vote(term) => Some(Upkeep::Vote { now, term }),
        Step::Decide(proposal) => Some(Upkeep::Decide { now, proposal }),
        Step::Open => Some(Upkeep::Propose { now, requests }),
        Step::Propose { changes_scope } => {
            changes_scope.then_some(Upkeep::Propose { now, requests })
        }
    }
}
