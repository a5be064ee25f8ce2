//! Whole nodes under simulation: a fault put in by hand is caught, and a bug of the past stays away.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use atoll_sim::whole::{Played, process::play_apart};

fn play(seed: u64, more: &[&str]) -> Played {
    let mut arguments = vec!["--whole".to_owned(), "--seed".to_owned(), seed.to_string()];
    arguments.extend(more.iter().map(|&argument| argument.to_owned()));
    let program = Path::new(env!("CARGO_BIN_EXE_atoll-sim"));
    play_apart(program, &arguments, seed, |_| {}).unwrap()
}

/// Plays schedules with a fault until an invariant notices it: not every schedule has an occasion for it.
fn check(more: &[&str], first_seed: u64, invariant: &str) {
    for seed in first_seed..first_seed + 20 {
        let played = play(seed, more);
        if let Some(violation) = played.violation
            && violation.invariant == invariant
        {
            return;
        }
    }
    panic!("{invariant} does not notice {more:?}");
}

#[test]
fn on_a_majority_notices_disks_that_do_not_sync() {
    check(&["--mischief", "lying-disks"], 14, "on-a-majority");
}

#[test]
fn acknowledged_notices_disks_that_do_not_sync() {
    let unwatched = ["--mischief", "lying-disks-unwatched"];
    check(&unwatched, 14, "acknowledged-is-kept");
}

#[test]
fn equal_notices_a_lost_record() {
    check(&["--mischief", "lost-record"], 37, "nodes-are-equal");
}

#[test]
fn sessions_notice_answers_that_did_not_wait() {
    let stale = [
        "--scenario",
        "isolated-leader",
        "--mischief",
        "stale-sessions",
    ];
    check(&stale, 5, "sessions-hold");
}

#[test]
fn linearizable_notices_leader_reads_of_any_node() {
    let stale = [
        "--scenario",
        "isolated-leader",
        "--mischief",
        "stale-leaders",
    ];
    check(&stale, 29, "linearizable");
}

/// Caught: sessions answered as the node that is asked stands, by the test above.
#[test]
fn a_leader_that_is_cut_off_shows_nothing_old() {
    for seed in [2, 4] {
        let played = play(seed, &["--scenario", "isolated-leader"]);
        assert_eq!(played.violation, None, "seed {seed}");
        assert!(played.report.faults > 3, "{:?}", played.report);
    }
}

/// A leader that was killed and was back before its followers missed it led on in its old term, and showed to
/// `leader` reads what it had flushed: less than it had acknowledged.
///
/// Caught: `enable_leader_restore: Some(true)` in the node's Raft configuration, as two entries of one dot.
#[test]
fn a_leader_that_comes_back_shows_nothing_old() {
    for seed in 1..=4 {
        let played = play(seed, &["--scenario", "restarted-leader"]);
        assert_eq!(played.violation, None, "seed {seed}");
        assert!(played.report.kills > 3, "{:?}", played.report);
    }
}

#[test]
fn a_schedule_settles_after_late_topologies_that_name_a_departed_region() {
    let played = play(1, &["--scenario", "late-topology"]);
    assert_eq!(played.violation, None);
    assert_eq!(played.report.drained + played.report.removed, 1);
}

/// Everything that is said of a schedule. With `stalls`, its process stands still again and again.
fn trace(seed: u64, stalls: bool) -> String {
    let program = Command::new(env!("CARGO_BIN_EXE_atoll-sim"))
        .args(["--whole", "--trace", "--seed", &seed.to_string()])
        .env("ATOLL_SIM_CHANCE", seed.to_string())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let process = program.id().to_string();
    let signal = |name: &str| Command::new("kill").args([name, &process]).status();
    for _ in 0..if stalls { 10 } else { 0 } {
        std::thread::sleep(Duration::from_millis(60));
        signal("-STOP").unwrap();
        std::thread::sleep(Duration::from_millis(150));
        signal("-CONT").unwrap();
    }
    let output = program.wait_with_output().unwrap();
    assert!(output.status.success(), "{}", output.status);
    String::from_utf8(output.stdout).unwrap()
}

/// Caught: the system's clock left to the libraries. Timers were a millisecond off from the first election on.
#[test]
fn a_seed_gives_the_same_trace_on_a_machine_that_stands_still() {
    std::thread::scope(|scope| {
        for seed in [12, 37] {
            let runs = [false, true].map(|stalls| scope.spawn(move || trace(seed, stalls)));
            let [one, other] = runs.map(|run| run.join().unwrap());
            assert!(one.lines().count() > 100, "{one}");
            let mut lines = one.lines().zip(other.lines());
            assert_eq!(lines.find(|(one, other)| one != other), None);
            assert_eq!(one.len(), other.len());
        }
    });
}

/// A full disk; another region is away at the return; both sides have removed each other; two regions, one on an old copy.
#[test]
fn regions_come_back_from_every_kind_of_absence() {
    for seed in [2, 3, 6, 57] {
        let played = play(seed, &["--scenario", "absence"]);
        assert_eq!(played.violation, None, "seed {seed}");
    }
}

/// Regression tests for partial failures. Each fault affects the region that leads cross-region consensus.
mod features {
    use super::play;

    fn check(fault: &str, seed: u64) {
        let played = play(seed, &["--scenario", "features", "--fault", fault]);
        assert_eq!(played.violation, None);
        assert!(played.report.acknowledged > 10, "{:?}", played.report);
    }

    #[test]
    fn consensus_continues_when_its_leader_loses_raft_quorum() {
        check("quorum-loss", 6);
    }

    #[test]
    fn consensus_continues_when_its_leader_restarts_without_the_collection() {
        check("old-configuration", 6);
    }

    #[test]
    fn a_region_with_hung_disks_is_replaced_as_leader_and_reported() {
        check("hung-disk", 4);
    }

    #[test]
    fn consensus_continues_when_its_leader_hangs_in_a_ring() {
        check("hung-disk", 60);
    }

    #[test]
    fn consensus_continues_when_its_leader_hangs_as_the_hub_of_a_star() {
        check("hung-disk", 18);
    }

    #[test]
    fn raft_leadership_leaves_a_node_with_a_hung_disk() {
        check("hung-leader-disk", 5);
    }

    #[test]
    fn a_region_that_restarts_with_a_wrong_clock_discards_no_live_key() {
        let played = play(
            4,
            &[
                "--scenario",
                "features",
                "--defect",
                "expiry-with-wrong-clock",
            ],
        );
        assert_eq!(played.violation, None);
    }

    #[test]
    fn a_slow_link_causes_no_clock_skew_and_stops_no_majority() {
        for (defect, seed) in [("delay-as-clock-skew", 9), ("slow-leader", 3)] {
            let played = play(seed, &["--scenario", "features", "--defect", defect]);
            assert_eq!(played.violation, None, "{defect}");
        }
    }

    #[test]
    fn doctor_does_not_call_an_unreachable_store_healthy() {
        check("total-outage", 6);
    }

    #[test]
    fn home_majority_and_escrow_requests_are_relayed() {
        check("pair-partition", 7);
        check("one-way-partition", 8);
    }

    /// Every partition schedule also restocks without the first region, and declares `min` for an expiring key.
    #[test]
    fn stock_is_sold_exactly_once_despite_partitions_competition_and_expiry() {
        let played = play(
            3,
            &["--scenario", "features", "--defect", "competing-orders"],
        );
        assert_eq!(played.violation, None);
    }

    #[test]
    fn an_isolated_region_sells_its_share_under_a_new_raft_leader() {
        check("stale-disk", 3);
    }

    #[test]
    fn doctor_reports_that_backups_stopped_with_the_evicted_region() {
        check("backup-region-loss", 9);
    }

    #[test]
    fn a_joining_region_returns_only_temporary_errors() {
        check("disk-loss", 4);
    }

    #[test]
    fn verification_succeeds_after_a_rejoin_if_temporary_errors_are_retried() {
        check("eviction", 16);
    }

    #[test]
    fn a_forced_removal_does_not_understate_the_loss() {
        check("forced-removal", 12);
    }

    #[test]
    fn consensus_covers_drops_rules_and_expiry() {
        // Every partition also checks `expired-unique-value` and `leader-without-range`.
        for (defect, seed) in [("majority-drop", 3), ("outdated-rules", 5)] {
            let played = play(seed, &["--scenario", "features", "--defect", defect]);
            assert_eq!(played.violation, None, "{defect}");
        }
    }

    #[test]
    fn increments_expiries_and_deletes_merge_as_the_model_says() {
        for (defect, seed) in [
            ("fractional-increments", 3),
            ("redis-key-lifetimes", 3),
            ("redis-does-not-renew", 3),
            ("deleted-field-returns", 6),
        ] {
            let played = play(seed, &["--scenario", "features", "--defect", defect]);
            assert_eq!(played.violation, None, "{defect}");
        }
    }

    #[test]
    fn a_request_that_is_retried_in_another_region_is_one_write() {
        for (defect, seed) in [
            ("retry-then-delete", 6),
            ("retry-across-drop", 10),
            ("retried-stock-reset", 3),
        ] {
            let played = play(seed, &["--scenario", "features", "--defect", defect]);
            assert_eq!(played.violation, None, "{defect}");
        }
    }

    #[test]
    fn a_retried_drop_keeps_later_writes() {
        let played = play(3, &["--scenario", "features", "--defect", "retried-drop"]);
        assert_eq!(played.violation, None);
    }

    #[test]
    fn regions_declare_their_collections_after_recovering_a_store_with_a_drop() {
        assert_eq!(play(974, &["--scenario", "features"]).violation, None);
    }

    #[test]
    fn a_deposed_leader_does_not_report_a_rollback() {
        assert_eq!(play(709, &["--scenario", "features"]).violation, None);
    }

    #[test]
    fn an_empty_region_does_not_report_its_feature_level_as_final() {
        assert_eq!(play(1183, &["--scenario", "features"]).violation, None);
    }

    /// These seeds restore from the archive, which uses real files and threads.
    #[test]
    fn a_seed_gives_the_same_trace_twice() {
        for seed in [1, 14] {
            let [one, other] = [(); 2].map(|()| play(seed, &["--scenario", "features"]));
            assert_eq!(one.violation, None);
            assert_eq!(one, other);
        }
    }
}
