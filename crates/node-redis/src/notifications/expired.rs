//! Reports keys when readers start to hide them. Garbage collection would be too late, and stops during a partition.
//!
//! The expiry index is scanned just behind the clock. That misses keys that are overwritten at once, or replicate late, so the scanner also
//! remembers the keys that are about to expire, and follows the log.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use bytes::Bytes;

use atoll_core::state::SlotName;
use atoll_core::types::mixed::names;
use atoll_node_data::{DataError, RootWrite};

use super::Event;
use crate::Redis;

const SCAN_EVERY: Duration = Duration::from_millis(100);
/// Gives a renewal that was accepted just before the expiry the time to commit.
const DELAY_MS: u64 = 100;
const LOOKAHEAD_MS: u64 = 1000;
const UPCOMING_MAX: usize = 10_000;
const REPORTED_MAX: usize = 100_000;

#[derive(Default)]
struct Scanner {
    /// Where the scan behind the clock continues, and where the scan ahead of it does.
    scanned_ms: u64,
    horizon_ms: u64,
    /// The last arrival index that was read.
    position: u64,
    upcoming: BTreeMap<SlotName, Upcoming>,
    /// The times and key hashes of all events from `remembered_ms` on.
    reported: BTreeSet<(u64, u64)>,
    remembered_ms: u64,
}

struct Upcoming {
    at_ms: u64,
    /// A checked key stays for one more round, because the state can be ahead of the log's reader.
    is_checked: bool,
    /// A later expiry that the check found. The index has only the earliest lifetime of a key.
    then_ms: Option<u64>,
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
            scanned_ms: start_ms,
            horizon_ms: start_ms,
            remembered_ms: start_ms,
            position: last_arrival(redis),
            ..Scanner::default()
        });
        if let Err(error) = Box::pin(scanner.advance(redis, end_ms)).await {
            tracing::debug!(%error, "cannot scan for expired keys; retrying");
        }
    }
}

impl Scanner {
    async fn advance(&mut self, redis: &Redis, end_ms: u64) -> Result<(), DataError> {
        let data = &redis.data;
        // A corrected clock moves the scans back.
        self.remembered_ms = self.remembered_ms.min(end_ms);
        let (ahead_ms, mut cursor) = (self.horizon_ms..end_ms + LOOKAHEAD_MS, Vec::new());
        while self.upcoming.len() < UPCOMING_MAX {
            let page = data.expiring_keys(ahead_ms.clone(), &mut cursor).await?;
            if page.is_empty() {
                break;
            }
            for (at_ms, root) in page {
                if !self.upcoming.contains_key(&root) {
                    self.remember(at_ms, root);
                }
            }
        }
        self.horizon_ms = ahead_ms.end;
        self.follow_log(redis).await?;

        self.upcoming.retain(|_, one| {
            if let Some(at_ms) = one.then_ms.take() {
                (one.at_ms, one.is_checked) = (at_ms, false);
            }
            !one.is_checked
        });
        let due = Vec::from_iter(
            self.upcoming
                .iter()
                .filter(|(_, one)| (self.remembered_ms..end_ms).contains(&one.at_ms))
                .map(|(root, one)| (one.at_ms, root.clone())),
        );
        self.check(redis, due, end_ms).await?;
        for one in self.upcoming.values_mut() {
            one.is_checked = one.at_ms < end_ms;
        }
        cursor.clear();
        loop {
            let page = data
                .expiring_keys(self.scanned_ms..end_ms, &mut cursor)
                .await?;
            if page.is_empty() {
                self.scanned_ms = end_ms;
                return Ok(());
            }
            self.check(redis, page, end_ms).await?;
        }
    }

    async fn follow_log(&mut self, redis: &Redis) -> Result<(), DataError> {
        let end = last_arrival(redis);
        self.position = self.position.min(end);
        while self.position < end {
            let (writes, last) = redis.data.root_writes(self.position).await?;
            self.position = last.unwrap_or(end);
            for RootWrite {
                root,
                written_ms,
                removes,
                expires_ms,
            } in writes
            {
                if let Some(Upcoming { at_ms, .. }) = self.upcoming.remove(&root)
                    && removes
                    && (self.remembered_ms..=written_ms).contains(&at_ms)
                {
                    self.report(redis, at_ms, &root);
                }
                if let Some(at_ms) = expires_ms.filter(|at_ms| *at_ms < self.horizon_ms) {
                    self.remember(at_ms, root);
                }
            }
        }
        Ok(())
    }

    /// Reports those keys that have expired before `end_ms`.
    async fn check(
        &mut self,
        redis: &Redis,
        keys: Vec<(u64, SlotName)>,
        end_ms: u64,
    ) -> Result<(), DataError> {
        if keys.is_empty() {
            return Ok(());
        }
        // A lagging follower may lack a renewal.
        Box::pin(redis.data.catch_up()).await?;
        for (at_ms, root) in redis.data.current_expiries(keys).await? {
            if at_ms < end_ms {
                self.report(redis, at_ms, &root);
            } else if let Some(one) = self.upcoming.get_mut(&root) {
                one.then_ms = Some(at_ms);
            } else {
                self.remember(at_ms, root);
            }
        }
        Ok(())
    }

    fn remember(&mut self, at_ms: u64, root: SlotName) {
        if self.upcoming.len() < UPCOMING_MAX {
            self.upcoming.insert(
                root,
                Upcoming {
                    at_ms,
                    is_checked: false,
                    then_ms: None,
                },
            );
        }
    }

    fn report(&mut self, redis: &Redis, at_ms: u64, root: &SlotName) {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(root);
        let Some((database, key)) = redis
            .name_of(root)
            .filter(|_| self.reported.insert((at_ms, hash)))
        else {
            return;
        };
        if self.reported.len() > REPORTED_MAX
            && let Some((oldest_ms, _)) = self.reported.pop_first()
        {
            self.remembered_ms = self.remembered_ms.max(oldest_ms + 1);
        }
        let event = Event {
            class: 'x',
            name: "expired",
            key,
        };
        for message in event.messages(redis.notifications.enabled(), database) {
            redis.channels.deliver(&redis.data, &message, false);
        }
    }
}

fn last_arrival(redis: &Redis) -> u64 {
    *redis.data.arrivals().borrow()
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
