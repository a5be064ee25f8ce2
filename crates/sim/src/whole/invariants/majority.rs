//! Majority: at the moment when a client is told that its write stands, the write is on the disks of a majority
//! of its region's nodes, in what a loss of all power would leave.
//!
//! So a leader that was replaced acknowledges nothing: those that replaced it are a majority, too, and what
//! they do not have is on no majority's disks.
//!
//! A disk can be lost while the acknowledgement is in transit, which no node can prevent. A lost disk therefore counts for
//! the writes that were durable on it. `acknowledged` checks that those writes survive.
//!
//! Seen to fail: disks that say that they sync and do not (`Mischief::LyingDisks`, kept as a test).

use std::ops::Bound;
use std::rc::Rc;

use atoll_store::engine::{Direction, Family, MemoryEngine, Read};

use super::super::machine::Machine;
use crate::Violation;

const NAME: &str = "on-a-majority";

/// Checks a write that was just acknowledged, by the idempotency key in its bytes. `voters` is the smallest
/// number that the region's group had lately.
pub(in crate::whole) fn check(
    machines: &[Rc<Machine>],
    region: usize,
    voters: usize,
    idempotency_key: &str,
) -> Result<(), Violation> {
    let nodes = machines.iter().filter(|machine| machine.region == region);
    let holders: Vec<&str> = nodes
        .filter(|machine| machine.has_persisted(|disk| holds(disk, idempotency_key.as_bytes())))
        .map(|machine| machine.name.as_str())
        .collect();
    if holders.len() > voters / 2 {
        return Ok(());
    }
    let what = format!(
        "{idempotency_key} was acknowledged, and of {voters} nodes only {holders:?} have it"
    );
    Err(Violation::new(NAME, what))
}

fn holds(durable: &MemoryEngine, needle: &[u8]) -> bool {
    [Family::Raft, Family::Arrival].into_iter().any(|family| {
        let mut is_there = false;
        let (all, back) = (Bound::Unbounded, Direction::Backward);
        // What is in memory cannot fail to be read.
        let _ = durable.scan(family, all, all, back, &mut |_, value| {
            is_there = value.windows(needle.len()).any(|part| part == needle);
            if is_there {
                std::ops::ControlFlow::Break(())
            } else {
                std::ops::ControlFlow::Continue(())
            }
        });
        is_there
    })
}

#[cfg(test)]
mod tests {
    use atoll_store::engine::Batch;

    use super::*;
    use crate::dice::Dice;
    use crate::whole::store::Plan;

    const KEY: &str = "request-1";

    fn region() -> Vec<Rc<Machine>> {
        let plan = Plan::region_of_three();
        plan.machines(&mut Dice::new(1), false).unwrap()
    }

    fn append(machine: &Machine, sync: bool) {
        let mut batch = Batch::new();
        batch.put(Family::Raft, b"1", KEY.as_bytes());
        machine.disk().append(&batch, sync).unwrap();
    }

    #[test]
    fn a_lost_disk_counts_only_for_writes_that_it_had_synced() {
        for sync in [true, false] {
            let machines = region();
            append(&machines[0], true);
            append(&machines[1], sync);
            machines[1].lose_disk();
            assert_eq!(check(&machines, 0, 3, KEY).is_ok(), sync);
        }
    }

    #[test]
    fn two_disks_of_one_node_are_not_a_majority() {
        let machines = region();
        append(&machines[0], true);
        machines[0].lose_disk();
        append(&machines[0], true);
        assert!(check(&machines, 0, 3, KEY).is_err());
    }
}
