//! Dead regions, cuts, one-way cuts and returns, with the real sources and inboxes: there is a way again
//! within a bound, few copies travel, and nothing moves without a cause.

use std::time::Duration;

use atoll_replication::Now;
use atoll_replication::healing::{Healer, Role};
use atoll_replication::hearing::Row;
use atoll_replication::report::Connection;
use atoll_replication::steps::{self, Step};
use atoll_replication::topology::{CheckedTopology, Topology};

use super::healed::{Did, Healed, custom, declare, mesh, name, ring, star};
use super::topology::Random;

/// Silence noticed, the next tried, and the one after that.
const HEALS_WITHIN_MS: u64 = 6000;

fn settle(healed: &mut Healed) {
    healed.until("settled", 10_000, Healed::is_settled);
}

fn settled(seed: u64, topology: &CheckedTopology) -> Healed {
    let mut healed = Healed::new(seed, topology);
    settle(&mut healed);
    healed
}

/// Everyone writes while a region is dead: the live hear of each other, by these links, at few copies.
fn check_healed(healed: &mut Healed, links: &str) {
    healed.run(1500, 0.02);
    let took = healed.until("the live have a way", HEALS_WITHIN_MS, |h| {
        h.all_that_can_have_it_have_it() && h.links() == links
    });
    let copies = healed.copies_per_entry(3000);
    assert!(copies <= 1.1, "{copies} copies by {links}");
    healed.until(
        "the last arrives",
        1000,
        Healed::all_that_can_have_it_have_it,
    );
    println!(
        "healed after {} ms at {copies:.3} copies an entry: {links}",
        took + 1500
    );
}

fn check_returned(healed: &mut Healed, links: &str) {
    healed.run(500, 0.02);
    healed.until("back to what is declared", 10_000, |h| {
        h.is_settled() && h.links() == links
    });
    let copies = healed.copies_per_entry(3000);
    assert!(copies <= 1.1, "{copies} copies by {links}");
    println!("returned at {copies:.3} copies an entry: {links}");
}

#[test]
fn a_ring_of_six_closes_round_one_and_two_dead() {
    let whole = "r5:r0 r0:r1 r1:r2 r2:r3 r3:r4 r4:r5";
    let mut healed = settled(1, &ring(6));
    assert_eq!(healed.links(), whole);
    healed.kill(2);
    check_healed(&mut healed, "r5:r0 r0:r1 r1:r3 r2:r3 r3:r4 r4:r5");
    let stands_in = |p: &&atoll_replication::healing::Pull| p.from == name(1);
    let pull = healed.pulls(3).iter().find(stands_in).unwrap();
    let Role::StandsIn { down, .. } = &pull.role else {
        panic!("{pull:?}");
    };
    assert_eq!(*down, [(name(2), name(3))]);
    healed.kill(4);
    check_healed(&mut healed, "r5:r0 r0:r1 r1:r3 r2:r3 r3:r5 r4:r5");
    healed.revive(2);
    check_returned_with(&mut healed, "r5:r0 r0:r1 r1:r2 r2:r3 r3:r5 r4:r5");
    healed.revive(4);
    check_returned(&mut healed, whole);
}

/// As [`check_returned`], with another region still dead.
fn check_returned_with(healed: &mut Healed, links: &str) {
    healed.run(500, 0.02);
    healed.until("back", 10_000, |h| {
        h.links() == links && h.all_that_can_have_it_have_it()
    });
    let copies = healed.copies_per_entry(3000);
    assert!(copies <= 1.1, "{copies} copies by {links}");
}

#[test]
fn a_ring_closes_round_neighbours_that_are_dead() {
    let mut healed = settled(2, &ring(6));
    healed.kill(2);
    healed.kill(3);
    check_healed(&mut healed, "r5:r0 r0:r1 r1:r4 r3:r4 r4:r5");
    healed.revive(3);
    healed.revive(2);
    check_returned(&mut healed, "r5:r0 r0:r1 r1:r2 r2:r3 r3:r4 r4:r5");
}

#[test]
fn a_star_without_its_hub_goes_on_round_its_first_spoke() {
    let whole = "r0:r1 r1:r0 r1:r2 r1:r3";
    let whole_links = |h: &Healed| h.links().split(' ').count();
    let mut healed = settled(3, &star(4, 1));
    assert_eq!(whole_links(&healed), 6, "{whole} and its spokes");
    let links = healed.links();
    healed.kill(1);
    healed.run(1500, 0.02);
    healed.until("a stand-in hub", HEALS_WITHIN_MS, |h| {
        h.all_that_can_have_it_have_it() && h.links() == "r1:r0 r2:r0 r3:r0 r0:r2 r1:r2 r0:r3 r1:r3"
    });
    let copies = healed.copies_per_entry(3000);
    assert!(copies <= 1.1, "{copies}");
    healed.revive(1);
    check_returned(&mut healed, &links);
}

/// Spokes that try each other while the hub's silence does not count yet have a way, and keep it.
///
/// Caught: what was tried was dropped as long as the dead hub's link did not count as silent.
#[test]
fn a_way_that_was_found_is_kept_while_the_hub_falls_silent() {
    for seed in 0..40 {
        let mut healed = settled(seed, &star(4, 1));
        healed.run(3000 + 37 * seed, 0.02);
        healed.kill(1);
        let mut had_a_way = false;
        for _ in 0..120 {
            healed.run(50, 0.0);
            let has_a_way = healed.has_a_way();
            assert!(
                has_a_way || !had_a_way,
                "seed {seed}: the way was lost: {}",
                healed.links()
            );
            had_a_way |= has_a_way;
        }
        assert!(had_a_way, "seed {seed}");
    }
}

#[test]
fn a_star_without_its_hub_and_the_first_spoke_goes_on_round_the_second() {
    let mut healed = settled(4, &star(5, 2));
    healed.kill(0);
    healed.kill(2);
    check_healed(&mut healed, "r2:r1 r3:r1 r4:r1 r1:r3 r2:r3 r1:r4 r2:r4");
}

#[test]
fn a_mesh_passes_on_what_the_dead_wrote_and_what_a_cut_holds_up() {
    let mut healed = settled(5, &mesh(4));
    let links = healed.links();
    // One has what the dead wrote last, and the others have not.
    healed.net.blocked.extend([(3, 0), (3, 1)]);
    for _ in 0..5 {
        healed.net.write(3);
    }
    healed.run(60, 0.0);
    healed.kill(3);
    check_healed(
        &mut healed,
        &links
            .split(' ')
            .filter(|l| !l.ends_with("r3"))
            .collect::<Vec<_>>()
            .join(" "),
    );
    healed.net.blocked.clear();
    healed.revive(3);
    check_returned(&mut healed, &links);
    healed.net.blocked.insert((2, 1));
    healed.run(1500, 0.02);
    healed.until(
        "by others",
        HEALS_WITHIN_MS,
        Healed::all_that_can_have_it_have_it,
    );
    healed.run(1000, 0.05);
    let copies = healed.copies_per_entry(3000);
    assert!(copies <= 1.1, "{copies} copies round a one-way cut");
}

#[test]
fn a_ring_goes_round_a_one_way_cut_and_comes_back() {
    let mut healed = settled(6, &ring(5));
    let links = healed.links();
    healed.net.blocked.insert((2, 3));
    healed.run(1500, 0.02);
    healed.until(
        "round the cut",
        HEALS_WITHIN_MS,
        Healed::all_that_can_have_it_have_it,
    );
    healed.run(2000, 0.05);
    let copies = healed.copies_per_entry(3000);
    assert!(copies <= 1.1, "{copies} copies by {}", healed.links());
    healed.net.blocked.clear();
    check_returned(&mut healed, &links);
}

/// A try lasts longer than one decision, and the second one as long as the first.
///
/// Seen to fail: when a region that was tried in vain before is given until the next decision only, no answer
/// is in time, it counts as dead, and nobody goes to it when the last other source dies.
#[test]
fn what_was_tried_in_vain_gets_as_long_when_it_is_tried_again() {
    let mut healed = Healed::far(11, &ring(3), (60, 80));
    settle(&mut healed);
    healed.kill(0);
    healed.run(8000, 0.02);
    healed.revive(0);
    healed.run(8000, 0.02);
    healed.kill(1);
    healed.run(1500, 0.02);
    healed.until("the last two have a way", HEALS_WITHIN_MS, |h| {
        h.all_that_can_have_it_have_it() && h.links().contains("r0:r2")
    });
}

/// Caught: rows counted from what this run told last; those who remember a greater one take them for old.
#[test]
fn a_region_whose_clock_was_set_back_tells_later_rows_than_before() {
    let mut healer = Healer::new(name(0), mesh(2), Duration::from_secs(1), 1, Duration::ZERO);
    let now = |ms| Now {
        elapsed: Duration::from_millis(ms),
        wall_ms: 1000 + ms,
    };
    assert_eq!(healer.beat(&[], now(0)).unwrap().beat, 1000);
    assert_eq!(healer.beat(&[], now(1)), None, "not yet");
    let remembered = Row {
        beat: 5000,
        ..healer.beat(&[], now(200)).unwrap()
    };
    let mut beat = |rows: &[Row], ms| healer.beat(rows, now(ms)).unwrap().beat;
    assert_eq!(beat(&[remembered], 400), 5001);
    assert_eq!(beat(&[], 600), 5002);
    assert_eq!(beat(&[], 9000), 10_000);
}

/// A region that was away for long is far behind, and catches up slowly: those after it do not wait for it.
///
/// Seen to fail: when what has not caught up counts as whole, the stand-in goes at once, and all wait.
#[test]
fn a_region_that_is_far_behind_holds_nobody_up() {
    let mut healed = settled(10, &ring(4));
    let links = healed.links();
    healed.kill(1);
    healed.run(4000, 0.1);
    healed.revive(1);
    healed.net.slow_down(0, 1, 60);
    let others = [0, 2, 3];
    for _ in 0..40 {
        healed.run(100, 0.05);
        healed.until("not held up", 400, |h| h.have_each_others(&others));
    }
    healed.until("back", 40_000, |h| h.is_settled() && h.links() == links);
}

/// Within failoverAfter nothing moves; a link that comes and goes more slowly moves one link in and out a time.
#[test]
fn what_comes_and_goes_quickly_moves_nothing() {
    let mut healed = settled(7, &ring(4));
    healed.steps.clear();
    for _ in 0..10 {
        healed.net.blocked.insert((0, 1));
        healed.run(700, 0.02);
        healed.net.blocked.clear();
        healed.run(300, 0.02);
    }
    assert_eq!(healed.steps, []);
    healed.net.blocked.insert((0, 1));
    healed.run(4000, 0.02);
    healed.steps.clear();
    for _ in 0..10 {
        healed.net.blocked.clear();
        healed.run(200, 0.02);
        healed.net.blocked.insert((0, 1));
        healed.run(600, 0.02);
    }
    assert_eq!(
        healed.steps,
        [],
        "the stand-in stays until the link is steady"
    );
}

#[test]
fn a_partition_is_reported_with_its_sides_and_ends_by_itself() {
    let mut healed = settled(8, &ring(5));
    assert_eq!(healed.connection(0), Some(Connection::Redundant));
    let sides = [vec![0, 1], vec![2, 3, 4]];
    for (a, b) in sides[0]
        .iter()
        .flat_map(|a| sides[1].iter().map(move |b| (*a, *b)))
    {
        healed.net.blocked.extend([(a, b), (b, a)]);
    }
    healed.run(8000, 0.02);
    let named = |side: &[usize]| side.iter().map(|r| name(*r)).collect::<Vec<_>>();
    let [left, right] = sides;
    let seen = |own: &[usize], other: &[usize]| Connection::Partitioned {
        sides: vec![named(own), named(other)],
    };
    assert_eq!(healed.connection(0), Some(seen(&left, &right)));
    assert_eq!(healed.connection(4), Some(seen(&right, &left)));
    healed.until(
        "each side by itself",
        1000,
        Healed::all_that_can_have_it_have_it,
    );
    healed.net.blocked.clear();
    healed.until("joined again", HEALS_WITHIN_MS, |h| h.net.is_converged());
    check_returned(&mut healed, "r4:r0 r0:r1 r1:r2 r2:r3 r3:r4");
    healed.net.blocked.extend((0..4).map(|from| (from, 4)));
    healed.run(8000, 0.02);
    let alone = seen(&[0, 1, 2, 3], &[4]);
    assert_eq!(
        healed.connection(1),
        Some(alone),
        "it is heard, and hears nothing"
    );
}

/// Caught: a region that was added and whose first node had not started cut the store in two.
#[test]
fn a_region_that_is_still_to_come_is_no_side() {
    let mut healed = settled(9, &ring(5));
    healed.kill(4);
    healed.run(8000, 0.02);
    let named = |side: &[usize]| side.iter().map(|r| name(*r)).collect::<Vec<_>>();
    let seen = |sides: &[&[usize]]| {
        let sides = sides.iter().map(|side| named(side)).collect();
        Some(Connection::Partitioned { sides })
    };
    assert_eq!(healed.connection(0), seen(&[&[0, 1, 2, 3], &[4]]));
    assert_eq!(healed.connection_without(0, &[4]), None);
    healed.kill(2);
    healed.run(8000, 0.02);
    let without = healed.connection_without(0, &[4]);
    assert_eq!(without, seen(&[&[0, 1, 3], &[2]]), "that one is cut off");
}

/// Seen to fail: with `add_tries` left out, two halves whose declared links are cut for good never meet.
#[test]
fn whatever_can_reach_each_other_has_a_way_within_a_bound() {
    let mut most = 0;
    for seed in 0..40 {
        let mut random = Random(seed);
        let mut pick = |n: usize| usize::try_from(random.within((0, n as u64 - 1))).unwrap();
        let regions = 3 + pick(4);
        let more: Vec<_> = (0..pick(5))
            .map(|_| (pick(regions), pick(regions)))
            .collect();
        let topology = match pick(4) {
            0 => mesh(regions),
            1 => ring(regions),
            2 => star(regions, pick(regions)),
            _ => custom(regions, &more),
        };
        let mut healed = settled(seed, &topology);
        let declared = healed.links();
        for _ in 0..3 {
            if pick(2) == 0 {
                healed.kill(pick(regions));
            }
            for _ in 0..pick(regions) {
                let (a, b) = (pick(regions), pick(regions));
                healed.net.blocked.insert((a, b));
                if pick(2) == 0 {
                    healed.net.blocked.insert((b, a));
                }
            }
            healed.run(1500, 0.02);
            let what = format!("seed {seed}: a way round");
            let took = healed.until(
                &what,
                3 * HEALS_WITHIN_MS,
                Healed::all_that_can_have_it_have_it,
            );
            most = most.max(took + 1500);
            if pick(3) == 0 {
                for dead in std::mem::take(&mut healed.net.dead.clone()) {
                    healed.revive(dead);
                }
                healed.net.blocked.clear();
                healed.run(300, 0.02);
            }
        }
        for dead in healed.net.dead.clone() {
            healed.revive(dead);
        }
        healed.net.blocked.clear();
        healed.run(300, 0.02);
        let what = format!("seed {seed}: as declared");
        healed.until(&what, 20_000, |h| {
            h.is_settled() && h.links() == declared && h.net.is_converged()
        });
        let copies = healed.copies_per_entry(2000);
        assert!(copies <= 1.1, "seed {seed}: {copies} copies afterwards");
    }
    println!("the longest took {most} ms");
}

/// What is done is what is printed, in that order; and there is a way all the time.
///
/// Seen to fail: with `may_drop` always true, the old ring is gone before the new one is closed.
#[test]
fn a_topology_changes_by_the_printed_steps() {
    let reversed = {
        let order = (0..6).rev().map(name).collect();
        declare(6, Topology::Ring { order })
    };
    let several = custom(6, &[(0, 3), (4, 1)]);
    let path = [
        mesh(6),
        ring(6),
        star(6, 2),
        mesh(6),
        reversed,
        several,
        mesh(6),
    ];
    let mut healed = settled(9, &path[0]);
    for (old, new) in path.iter().zip(&path[1..]) {
        healed.run(500, 0.05);
        healed.steps.clear();
        healed.declare(new);
        let printed = steps::plan(old, new, false).unwrap();
        // A link that is to be added comes late.
        let added = did(&printed).into_iter().find_map(|did| match did {
            Did::Add(from, to) => Some((from, to)),
            Did::Widen(..) | Did::Narrow(..) | Did::Drop(..) => None,
        });
        healed.net.blocked.extend(added);
        for round in 0..50 {
            healed.run(100, 0.05);
            if round == 3 {
                healed.net.blocked.clear();
            }
            // Where several links bring an origin, the tree of those that do is found anew: `graft_after`.
            let most_ms = match new.shape() {
                Topology::Custom { .. } => 1500,
                Topology::AllToAll | Topology::Ring { .. } | Topology::Star { .. } => 250,
            };
            healed.until(
                "always a way",
                most_ms,
                Healed::all_that_can_have_it_have_it,
            );
        }
        assert!(healed.is_settled(), "{}", healed.links());
        let catch_up = printed.iter().position(|step| *step == Step::CatchUp);
        let (first, last) = printed.split_at(catch_up.unwrap_or(printed.len()));
        let (mut first, mut last) = (did(first), did(last));
        let mut done: Vec<Did> = healed.steps.iter().map(|(_, did)| did.clone()).collect();
        let mut dropped = done.split_off(first.len().min(done.len()));
        for steps in [&mut first, &mut last, &mut done, &mut dropped] {
            steps.sort();
        }
        assert_eq!((done, dropped), (first, last));
        let copies = healed.copies_per_entry(2000);
        assert!(copies <= 1.1, "{copies} by {}", healed.links());
    }
}

fn did(steps: &[Step]) -> Vec<Did> {
    let number = |name: &atoll_core::RegionName| name.as_str()[1..].parse::<usize>().unwrap();
    let did = |step: &Step| match step {
        Step::Add { from, to, .. } => Some(Did::Add(number(from), number(to))),
        Step::Widen { from, to } => Some(Did::Widen(number(from), number(to))),
        Step::Narrow { from, to } => Some(Did::Narrow(number(from), number(to))),
        Step::Drop { from, to } => Some(Did::Drop(number(from), number(to))),
        Step::CatchUp => None,
    };
    steps.iter().filter_map(did).collect()
}
