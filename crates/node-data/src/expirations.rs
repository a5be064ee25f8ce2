//! Reads expiry times from the index and the log. Nothing here checks permissions, so callers filter what they reveal.

use std::ops::Range;
use std::sync::atomic::Ordering;

use atoll_core::state::SlotName;
use atoll_core::{Operation, SlotWrite, returning, wire};
use atoll_store::detach::Detach as _;
use atoll_store::records::expiry;
use atoll_store::{Arrival, footprint};

use super::{Data, DataError};

const PAGE_BYTES: usize = 256 << 10;

/// How an operation affects the existence of its key.
pub struct RootWrite {
    pub root: SlotName,
    /// By the writer's clock.
    pub written_ms: u64,
    /// Whether it removes the key, possibly to create it again.
    pub removes: bool,
    pub expires_ms: Option<u64>,
}

impl RootWrite {
    /// `None` if the operation only changes elements, adds a ledger row, or removes an earlier lifetime.
    pub fn of(operation: &Operation, written_ms: u64) -> Option<RootWrite> {
        let is_note = operation.is_retraction() && operation.merging.discarded.is_some();
        if is_note || operation.ends_one_lifetime() {
            return None;
        }
        let removes: bool = operation
            .writes
            .stream()
            .filter(|write| write.path().is_root())
            .map(|write| matches!(*write, SlotWrite::Drop { .. } | SlotWrite::Sweep { .. }))
            .reduce(|earlier: bool, removes: bool| earlier || removes)?;
        Some(RootWrite {
            root: SlotName::root(&operation.collection, &operation.key.detached()),
            written_ms,
            removes,
            expires_ms: operation.expires.filter(|_| !operation.is_expiry()),
        })
    }
}

impl Data {
    /// One page of the log after an arrival index, and the page's last index. That is `None` at the end of the log.
    pub async fn root_writes(
        &self,
        after: u64,
    ) -> Result<(Vec<RootWrite>, Option<u64>), DataError> {
        let turn = self.node().raft().reading_turn(after + 1).await;
        self.run(move |data| {
            let _turn = turn;
            let (mut writes, mut last, mut bytes) = (Vec::new(), None, 0);
            let mut visit = |arrival: Arrival| {
                if let Ok(entry) = wire::decode_entry(&arrival.frame) {
                    let written_ms = returning::written(&entry).millis();
                    writes.extend(
                        entry
                            .operations
                            .iter()
                            .filter_map(|one| RootWrite::of(one, written_ms)),
                    );
                }
                last = Some(arrival.index);
                bytes += arrival.frame.len();
                bytes < PAGE_BYTES
            };
            data.snapshot(|read| data.0.log_gates.scan(read, after + 1, &mut visit))?;
            Ok((writes, last))
        })
        .await
    }

    /// Keys that expire at or before this time are absent.
    pub fn expiry_time_ms(&self) -> u64 {
        self.node().time().expiry_time()
    }

    /// The next page of keys that expire within `times_ms`, with their times. Empty at the end. `cursor` starts empty.
    pub async fn expiring_keys(
        &self,
        times_ms: Range<u64>,
        cursor: &mut Vec<u8>,
    ) -> Result<Vec<(u64, SlotName)>, DataError> {
        let mut next = cursor.clone();
        let reading = self.run(move |data| {
            let (keys, _) = data.snapshot(|read| expiry::page(read, &times_ms, &mut next))?;
            Ok((keys, next))
        });
        let (keys, next) = reading.await?;
        *cursor = next;
        Ok(keys)
    }

    /// Replaces each time with the current expiry of the whole key, and omits keys without one.
    pub async fn current_expiries(
        &self,
        keys: Vec<(u64, SlotName)>,
    ) -> Result<Vec<(u64, SlotName)>, DataError> {
        let roots = keys.iter().map(|(_, root)| (&root.collection, &root.key));
        let turn = match footprint::huge_load_bytes(&**self.node().engine(), roots) {
            0 => None,
            bytes => Box::pin(self.node().raft().group.turn_of(bytes)).await,
        };
        self.run(move |data| {
            let (_turn, mut expired) = (turn, Vec::new());
            data.snapshot(|read| {
                for (_, root) in keys {
                    if let Some(at_ms) = expiry::of_key(read, &root)? {
                        expired.push((at_ms, root));
                    }
                }
                Ok(())
            })?;
            Ok(expired)
        })
        .await
    }

    /// How many expired keys this region has garbage-collected since the node started.
    pub fn collected_keys(&self) -> u64 {
        self.node().raft().published.expired.load(Ordering::Relaxed)
    }
}
