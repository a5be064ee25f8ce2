//! Clients that never rest.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use atoll_client::{Client, Content, ReadOptions, WriteOptions};
use serde_json::json;
use tokio::task::JoinSet;

use crate::support::{PATIENCE, until};

/// In each region: raises the counters `all` and `also` and one of the region's name, and notes what it has read of `all`.
pub(crate) struct Counting {
    stop: Arc<AtomicBool>,
    rounds: Arc<AtomicU64>,
    tasks: JoinSet<()>,
}

pub(crate) fn collections() -> serde_json::Value {
    json!([{"name": "counts", "type": "Counter"}, {"name": "pages", "type": "Register"}])
}

/// A number; 0 for a key that is absent.
pub(crate) async fn read(client: &Client, collection: &str, key: &str) -> Option<u64> {
    match client
        .get(collection, key, &ReadOptions::default())
        .await
        .ok()?
        .content
    {
        Content::Value { bytes, .. } => serde_json::from_slice(&bytes).ok(),
        _ => Some(0),
    }
}

impl Counting {
    pub(crate) fn start(regions: impl IntoIterator<Item = (String, Client)>) -> Counting {
        let mut counting = Counting {
            stop: Arc::default(),
            rounds: Arc::default(),
            tasks: JoinSet::new(),
        };
        for (region, client) in regions {
            let (stop, rounds) = (Arc::clone(&counting.stop), Arc::clone(&counting.rounds));
            let raise =
                |key: &str| json!({"collection": "counts", "key": key, "ops": {"increment": 1}});
            let batch = serde_json::from_str(
                &json!({"operations": [raise("all"), raise("also"), raise(&region)]}).to_string(),
            )
            .unwrap();
            counting.tasks.spawn(async move {
                let options = WriteOptions::default();
                while !stop.load(Ordering::Relaxed) {
                    if client.batch(&batch, &options).await.is_ok()
                        && let Some(seen) = read(&client, "counts", "all").await
                        && client
                            .put(
                                "pages",
                                &region,
                                "application/json",
                                seen.to_string(),
                                &options,
                            )
                            .await
                            .is_ok()
                    {
                        rounds.fetch_add(1, Ordering::Relaxed);
                    }
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
            });
        }
        counting
    }

    pub(crate) async fn more(&self, rounds: u64) {
        let wanted = self.rounds.load(Ordering::Relaxed) + rounds;
        until("clients go on", async || {
            (self.rounds.load(Ordering::Relaxed) >= wanted).then_some(())
        })
        .await;
    }

    pub(crate) async fn end(self) {
        self.stop.store(true, Ordering::Relaxed);
        tokio::time::timeout(PATIENCE, self.tasks.join_all())
            .await
            .unwrap();
    }
}
