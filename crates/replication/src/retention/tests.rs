use atoll_core::Timestamp;

use super::*;

const MAX_AGE: Duration = Duration::from_secs(20);

fn s(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn name(region: u64) -> RegionName {
    format!("r{region}").parse().unwrap()
}

/// Regions 0, 1, …, admitted in that order.
fn members(count: u64) -> Regions {
    let mut members = Regions::default();
    for region in 0..count {
        members.admit(
            ReplicaId(region),
            name(region),
            Timestamp::from_millis(region),
        );
    }
    members
}

/// When a region first lets whom go, within a minute. `hears` says whose rows change in which second.
fn first(
    members: &Regions,
    stable: &VersionVector,
    hears: impl Fn(u64, u64) -> bool,
) -> Option<(u64, u64)> {
    let mut silence = Silence::new(s(0));
    (0..60).find_map(|now| {
        let heard = members.iter().filter(|(replica, _)| hears(replica.0, now));
        let row = |region: &RegionName| Row {
            region: region.clone(),
            beat: now,
            hears: vec![],
            silent: vec![],
            offer: None,
        };
        silence.note(
            &heard.map(|(_, region)| row(region)).collect::<Vec<_>>(),
            s(now),
        );
        Some((now, silence.lets_go(members, stable, MAX_AGE, s(now))?.0))
    })
}

#[test]
fn of_two_sides_exactly_one_lets_go() {
    for count in 2..=7 {
        let all = (1_u64 << count) - 1;
        for side in 1..all {
            let lets_go = |side: u64| {
                first(&members(count), &VersionVector::new(), |region, now| {
                    now <= 10 || side >> region & 1 == 1
                })
            };
            let (size, other) = (side.count_ones(), (all - side).count_ones());
            let expected = (size, side & 1) > (other, 0);
            assert_eq!(
                lets_go(side),
                expected.then_some((30, side.trailing_ones().into())),
                "{side:b} of {count}"
            );
            assert_ne!(lets_go(all - side).is_some(), expected);
        }
    }
}

#[test]
fn a_region_that_comes_back_lets_nobody_go_whose_row_is_a_little_late() {
    let hears = |region, now| region == 2 || now >= 40 + 3 * region;
    assert_eq!(first(&members(3), &VersionVector::new(), hears), None);
}

#[test]
fn a_leader_that_stood_still_listens_first() {
    let hears = |region, now| now < 10 || now >= 40 + 3 * region;
    assert_eq!(first(&members(2), &VersionVector::new(), hears), None);
}

/// 0 has let 2 go, and is cut off before 1 hears of it. 1 and 2 are a majority then.
#[test]
fn a_removed_region_is_counted_until_all_know() {
    let mut members = members(3);
    members.merge(
        &members
            .change(ReplicaId(2), MemberState::Retired, 0)
            .unwrap(),
    );
    members.removed(ReplicaId(2), Dot::new(ReplicaId(0), 7));
    let alone = |stable| {
        first(
            &members,
            &[(ReplicaId(0), stable)].into_iter().collect(),
            |region, _| region == 0,
        )
    };
    assert_eq!((alone(6), alone(7)), (None, Some((20, 1))));
}

#[test]
fn a_region_that_joins_makes_no_majority() {
    let mut members = members(3);
    let change = members
        .change(ReplicaId(2), MemberState::Draining, 0)
        .unwrap();
    members.merge(&atoll_core::MemberChange {
        state: MemberState::Joining,
        ..change
    });
    assert_eq!(
        first(&members, &VersionVector::new(), |region, _| region > 0),
        None
    );
}

#[test]
fn entries_age_from_when_they_are_seen_to_be_stable() {
    let mut ages = Ages::default();
    let mut old = |stable, now| {
        ages.note(
            &[(ReplicaId(1), stable)].into_iter().collect(),
            s(10),
            s(now),
        )
        .total()
    };
    assert_eq!(
        [
            old(5, 100),
            old(8, 109),
            old(8, 110),
            old(8, 118),
            old(9, 119)
        ],
        [0, 0, 5, 5, 8]
    );
}

/// When region 0 first lets whom go, though all are heard. It writes an entry a second; `takes` says who has taken it.
fn first_that_takes_nothing(count: u64, takes: impl Fn(u64, u64) -> bool) -> Option<(u64, u64)> {
    let (members, mut silence) = (members(count), Silence::new(s(0)));
    let vector = |entries| VersionVector::from_iter([(ReplicaId(0), entries)]);
    (1..60).find_map(|now| {
        let row = |(_, region): (_, &RegionName)| Row {
            region: region.clone(),
            beat: now,
            hears: vec![],
            silent: vec![],
            offer: None,
        };
        silence.note(&Vec::from_iter(members.iter().map(row)), s(now));
        for member in 1..count {
            let has = (1..now).rfind(|second| takes(member, *second)).unwrap_or(0);
            silence.note_taken(ReplicaId(member), &vector(has), &vector(now), s(now));
        }
        let gone = silence.takes_nothing(&members, &VersionVector::new(), MAX_AGE, s(now))?;
        Some((now, gone.0))
    })
}

#[test]
fn a_member_that_takes_nothing_is_let_go_by_a_majority_that_does() {
    let stops_at =
        |who: &'static [u64], at| move |member, second| !who.contains(&member) || second < at;
    assert_eq!(
        first_that_takes_nothing(3, stops_at(&[2], 10)),
        Some((30, 2))
    );
    assert_eq!(first_that_takes_nothing(3, stops_at(&[1, 2], 10)), None);
    assert_eq!(
        first_that_takes_nothing(3, |_, second| second % 15 == 0),
        None,
        "slow"
    );
}
