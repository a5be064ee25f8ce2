//! Archives with large entries and slots.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use super::*;
use crate::{ObjectTurns, Turn};

const VALUE_BYTES: usize = 6 << 20;

/// Counts the turns that an archive takes, and fails if it holds two at once.
fn count_turns(archive: &mut Archive) -> Arc<AtomicUsize> {
    let (count, lock) = (
        Arc::<AtomicUsize>::default(),
        Arc::<tokio::sync::Mutex<()>>::default(),
    );
    let counted = Arc::clone(&count);
    let turns: ObjectTurns = Arc::new(move || {
        counted.fetch_add(1, Relaxed);
        let held = Arc::clone(&lock).try_lock_owned().unwrap();
        Box::pin(async { Turn(Box::new(held)) })
    });
    archive.take_turns(turns);
    count
}

/// Writes one entry with a large value for each key.
fn put_large(shop: &mut Shop, keys: &[&str]) {
    shop.now_ms += 10;
    let intent = |key: &&str| {
        let value = Value::json(format!(r#""{}""#, key.repeat(VALUE_BYTES)));
        Intent::new(
            "pages".parse().unwrap(),
            key.parse().unwrap(),
            Action::Put(value),
        )
    };
    shop.apply(Command::Write {
        now: Timestamp::from_millis(shop.now_ms),
        requests: vec![Request::new(keys.iter().map(intent).collect())],
    });
}

#[tokio::test]
async fn a_full_backup_writes_large_slots_one_at_a_time() {
    let mut shop = Shop::new(None);
    for key in ["a", "b", "c"] {
        put_large(&mut shop, &[key]);
    }
    let mut writer = shop.writer().await;
    let turns = count_turns(&mut writer.archive);
    writer.catch_up(&shop.round()).await.unwrap();
    // The backup has each value in its slot and in its log entry.
    assert_eq!(turns.load(Relaxed), 6);
    assert_eq!(
        shop.restored(&Wanted::All).await.unwrap(),
        digest(&shop.region)
    );
}

#[tokio::test]
async fn a_huge_entry_is_loaded_in_turn_and_replayed_alone() {
    let mut shop = Shop::new(None);
    shop.catch_up().await;
    shop.put("before");
    put_large(&mut shop, &["a", "b", "c"]);
    shop.put("after");
    shop.catch_up().await;

    let mut archive = Archive::open(&shop.url, &shop.variables).await.unwrap();
    let turns = count_turns(&mut archive);
    archive.verify().await.unwrap();
    assert_eq!(turns.load(Relaxed), 1);

    let mut replay = archive.replay(&Wanted::All).await.unwrap();
    let mut steps = Vec::new();
    while let Some(step) = replay.next().await.unwrap() {
        if let Step::Entries(frames) = step {
            steps.push(frames.len() > 3 * VALUE_BYTES);
        }
    }
    assert_eq!(steps, [false, true, false]);
    assert!(turns.load(Relaxed) > 1);
    assert_eq!(
        shop.restored(&Wanted::All).await.unwrap(),
        digest(&shop.region)
    );
}
