//! What a hot key costs: hundreds of versions in flight from each of three regions make work in proportion
//! to their number, not to the pairs of them.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use atoll_core::{Policy, UpdateDelete};
use atoll_store::engine::{Engine, Family};
use atoll_store::{Command, Region};
use bytes::Bytes;

use super::commands::{all_types, at, configure, intent, put};
use super::counting::Counting;
use super::engines::{identity, remote};
use super::regions::Regions;
use super::shown::conflicts;

/// Changes and reads for each version, in hundredths, when so many are in flight from each of three regions
/// and arrive one by one.
fn cost(in_flight: u64) -> (usize, usize) {
    let specs = all_types(&Policy::LastWriterWins, UpdateDelete::UpdateWins);
    let mut others = Regions::of(3, &specs);
    for n in 0..in_flight {
        for place in 0..3 {
            others.write(place, n, &[intent("r", "k", put(&n.to_string()))]);
        }
    }
    let engine = Arc::new(Counting::default());
    Region::form(&*engine, &identity(4)).unwrap();
    let mut region = Region::open(Arc::clone(&engine) as Arc<dyn Engine>)
        .unwrap()
        .unwrap();
    let mut apply = |command| region.apply(&[command], Bytes::new()).unwrap();
    apply(configure(specs));
    for place in 0..3 {
        for frame in others.frames(place) {
            apply(Command::Remote {
                now: at(0),
                sender: identity(place).replica,
                frames: vec![frame.into()],
            });
        }
    }
    let versions = 3 * in_flight as usize;
    let rows = region.applied().ledger_rows as usize;
    assert!(
        rows > 0 && rows <= versions,
        "{rows} rows of {versions} versions"
    );
    let changes = engine.changes(Family::History) + engine.changes(Family::Ledger);
    let reads = engine.reads.load(Ordering::Relaxed);
    (100 * changes / versions, 100 * reads / versions)
}

/// Caught: a scan of history that goes on when its visitor has enough.
#[test]
fn versions_in_flight_cost_as_much_as_there_are_of_them() {
    let costs = [100, 300, 900].map(cost);
    for (changes, reads) in costs {
        assert!(changes <= 800 && reads <= 2000, "{costs:?}");
    }
    let (first, last) = (costs[0], costs[2]);
    assert!(last.0 <= first.0 + first.0 / 10, "changes grow: {costs:?}");
    assert!(last.1 <= first.1 + first.1 / 10, "reads grow: {costs:?}");
}

#[test]
fn listing_the_ledger_reads_each_batch_once() {
    let specs = all_types(&Policy::KeepSiblings, UpdateDelete::KeepBoth);
    let mut regions = Regions::of(2, &specs);
    let batch = |value: &str| {
        Vec::from_iter((0..100).map(|key| intent("r", &format!("k{key}"), put(value))))
    };
    regions.write(0, 1, &batch("0"));
    regions.write(1, 1, &batch("1"));
    regions.settle();
    regions.write(0, 2, &batch("2"));

    let engine = Arc::new(Counting::default());
    Region::form(&*engine, &identity(4)).unwrap();
    let mut region = Region::open(Arc::clone(&engine) as Arc<dyn Engine>)
        .unwrap()
        .unwrap();
    region
        .apply(&[remote(0, regions.frames(0))], Bytes::new())
        .unwrap();
    engine.entries_read.store(0, Ordering::Relaxed);
    assert_eq!(conflicts(&*engine, specs).len(), 100);
    assert!((1..=3).contains(&engine.entries_read.load(Ordering::Relaxed)));
}
