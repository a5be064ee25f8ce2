//! Reports keys when readers start to hide them. Garbage collection would be too late, and stops during a partition.
//!
//! The expiry index is scanned twice: just behind the clock, and seconds later for keys that replicated after they had expired.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;

use atoll_core::state::SlotName;
use atoll_core::types::mixed::names;
use atoll_node_data::DataError;

use super::Event;
use crate::Redis;

const SCAN_EVERY: Duration = Duration::from_millis(100);
/// Gives a renewal that was accepted just before the expiry the time to commit.
const DELAY_MS: u64 = 100;
/// Below the ten seconds after which garbage collection starts.
const SECOND_SCAN_DELAY_MS: u64 = 5000;
/// After a larger burst, the second scan is skipped.
const REPORTED_MAX: usize = 200_000;

struct Scanner {
    /// The times that only the first scan has passed.
    pending_ms: Range<u64>,
    /// The times and key hashes of events that a scan can find again.
    reported: BTreeSet<(u64, u64)>,
}

/// Never returns.
pub(crate) async fn watch(redis: &Redis) {
    let mut scanner = None;
    loop {
        tokio::time::sleep(SCAN_EVERY).await;
        if !redis.notifications.enabled().publishes("x") || !redis.channels.has_listeners() {
            scanner = None;
            continue;
        }
        let end_ms = redis.data.expiry_time_ms().saturating_sub(DELAY_MS);
        // The first subscriber came during the pause.
        let start_ms = end_ms.saturating_sub(DELAY_MS);
        let scanner = scanner.get_or_insert_with(|| Scanner {
            pending_ms: start_ms..start_ms,
            reported: BTreeSet::new(),
        });
        if let Err(error) = Box::pin(scanner.advance(redis, end_ms)).await {
            tracing::debug!(%error, "cannot scan for expired keys; retrying");
        }
    }
}

impl Scanner {
    async fn advance(&mut self, redis: &Redis, end_ms: u64) -> Result<(), DataError> {
        self.scan(redis, self.pending_ms.end..end_ms).await?;
        // A corrected clock moves both scans back.
        self.pending_ms = self.pending_ms.start.min(end_ms)..end_ms;
        if self.reported.len() >= REPORTED_MAX {
            self.pending_ms.start = end_ms;
        }
        let settled_ms = end_ms
            .saturating_sub(SECOND_SCAN_DELAY_MS)
            .max(self.pending_ms.start);
        self.scan(redis, self.pending_ms.start..settled_ms).await?;
        self.pending_ms.start = settled_ms;
        self.reported = self.reported.split_off(&(settled_ms, 0));
        Ok(())
    }

    async fn scan(&mut self, redis: &Redis, times_ms: Range<u64>) -> Result<(), DataError> {
        let (data, mut cursor) = (&redis.data, Vec::new());
        if times_ms.is_empty()
            || data
                .expiring_keys(times_ms.clone(), &mut Vec::new())
                .await?
                .is_empty()
        {
            return Ok(());
        }
        // A lagging follower may lack a renewal.
        Box::pin(data.catch_up()).await?;
        loop {
            let page = data.expiring_keys(times_ms.clone(), &mut cursor).await?;
            if page.is_empty() {
                return Ok(());
            }
            for (at_ms, root) in data.fully_expired(page).await? {
                let id = (
                    at_ms,
                    BuildHasherDefault::<DefaultHasher>::default().hash_one(&root),
                );
                let Some((database, key)) = redis
                    .name_of(&root)
                    .filter(|_| !self.reported.contains(&id))
                else {
                    continue;
                };
                if self.reported.len() < REPORTED_MAX {
                    self.reported.insert(id);
                }
                let event = Event {
                    class: 'x',
                    name: "expired",
                    key,
                };
                for message in event.messages(redis.notifications.enabled(), database) {
                    redis.channels.deliver(data, &message, false);
                }
            }
        }
    }
}

impl Redis {
    /// The database and name of a key. Keys with a mapped prefix count as part of database 0.
    fn name_of(&self, root: &SlotName) -> Option<(usize, Bytes)> {
        let name = names::bytes(root.key.as_str());
        if let Some(number) = self
            .databases
            .iter()
            .position(|scope| scope.database == root.collection)
        {
            return Some((number, name));
        }
        let (prefix, _) = self.databases[0]
            .prefixes
            .iter()
            .find(|(_, collection)| **collection == root.collection)?;
        Some((0, [prefix.as_bytes(), &name[..]].concat().into()))
    }
}
