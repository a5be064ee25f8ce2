//! Apply reads small records from the cache, and loads a huge record only with permission.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use atoll_core::intent::{Intent, Precondition};
use atoll_core::{Level, Policy, UpdateDelete};
use atoll_store::engine::{Engine, HUGE_VALUE_BYTES, RocksEngine, Settings, cached};
use atoll_store::{Command, Outcome, Region, StoreError};

use super::commands::{all_types, at, configure, intent, provided, put, request};
use super::counting::Counting;
use super::engines::identity;

fn region_with(engine: Arc<dyn Engine>, collection: &str, json: &str) -> Region {
    Region::form(&*engine, &identity(0)).unwrap();
    let mut region = Region::open(engine).unwrap().unwrap();
    let (now, level) = (at(0), Level::NEWEST);
    let collections = all_types(&Policy::LastWriterWins, UpdateDelete::UpdateWins);
    for command in [Command::Level { now, level }, configure(collections)] {
        region.apply(&[command], Bytes::new()).unwrap();
    }
    write(&mut region, intent(collection, "k", put(json))).unwrap();
    region
}

fn write(region: &mut Region, intent: Intent) -> Result<(), StoreError> {
    let (now, requests) = (at(1), vec![request(&[intent])]);
    let group = region.apply_if_replies_fit(&[Command::Write { now, requests }], Bytes::new())?;
    let outcomes = group.unwrap().outcomes;
    assert!(matches!(&outcomes[..], [Outcome::Written(results)] if results[0].is_ok()));
    Ok(())
}

/// The precondition loads the key's root before the key is scanned.
fn overwrite(collection: &str) -> Intent {
    provided(
        Precondition::Present,
        intent(collection, "k", put(r#"{"a": 2}"#)),
    )
}

#[test]
fn repeated_overwrites_of_a_small_document_read_it_from_the_cache() {
    let engine = Arc::new(Counting::default());
    region_with(engine.clone(), "d", r#"{"a": 1}"#);
    let cache = cached(engine.clone(), 8 << 20);
    let mut region = Region::open(cache).unwrap().unwrap();
    let reads_engine = [(); 3].map(|()| {
        write(&mut region, overwrite("d")).unwrap();
        engine.slot_bytes_read.swap(0, Ordering::Relaxed) > 0
    });
    assert_eq!(reads_engine, [true, false, false]);
}

#[test]
fn an_overwrite_loads_a_large_record_once() {
    let engine = Arc::new(Counting::default());
    let mut region = region_with(engine.clone(), "r", &"1".repeat(2 << 20));
    write(&mut region, overwrite("r")).unwrap();
    assert_eq!(engine.slot_bytes_read.load(Ordering::Relaxed) >> 20, 2);
}

#[test]
fn the_limit_for_huge_records_survives_a_reload() {
    let directory = tempfile::tempdir().unwrap();
    let engine = RocksEngine::open(directory.path(), &Settings::default()).unwrap();
    let mut region = region_with(Arc::new(engine), "r", &"1".repeat(HUGE_VALUE_BYTES));
    region.permit_records(HUGE_VALUE_BYTES);
    region.reload().unwrap();
    let Err(StoreError::RecordNeedsMemory(bytes)) = write(&mut region, overwrite("r")) else {
        panic!("the record was loaded without permission");
    };
    region.permit_records(bytes);
    assert_eq!(write(&mut region, overwrite("r")), Ok(()));
}
