//! Has expired keys swept, once no renewal can be on its way. See docs/develop/expiry.md.
//!
//! The leader writes an empty entry, and waits until it is stable. Every write that this region lacks then was made later, and
//! has found absent what had expired well before.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use atoll_core::expiry::Expires;
use atoll_core::{Dot, Level, ReplicaId, sweep};
use atoll_store::records::expiry;
use atoll_store::{Upkeep, compare, query};

use crate::node::LocalRegion;
use atoll_node_host::chores;

const LOOKED_AT_EVERY: Duration = Duration::from_millis(500);
/// Far above the skew at which a region stops writing.
const GRACE_MS_MIN: u64 = 10_000;
/// Scans go on behind what was deleted. So often they begin anew, for records that have come late.
const RESCAN_EVERY: Duration = Duration::from_secs(30);
/// The same while expired keys are kept for a region that was let go: each scan meets all of them.
const RESCAN_KEPT_EVERY: Duration = Duration::from_secs(3600);

#[derive(Default)]
struct Sweeper {
    /// The empty entry, and what had expired well before it.
    barrier: Option<(Dot, u64)>,
    /// Where each origin's records are read on from.
    places: BTreeMap<ReplicaId, Bytes>,
    rescanned_at: Duration,
}

pub(crate) async fn drive(inner: Arc<LocalRegion>) {
    let mut sweeper = Sweeper::default();
    loop {
        chores::rest(LOOKED_AT_EVERY).await;
        if !inner.may_sweep() {
            sweeper = Sweeper::default();
        } else if let Err(why) = Box::pin(sweeper.advance(&inner)).await {
            chores::failed(why);
        }
    }
}

impl Sweeper {
    async fn advance(&mut self, inner: &LocalRegion) -> Result<(), String> {
        let keeps_some = !inner.raft.published.retained().known_to_removed.is_empty();
        let every = if keeps_some {
            RESCAN_KEPT_EVERY
        } else {
            RESCAN_EVERY
        };
        if inner.host.clock.elapsed() >= self.rescanned_at + every {
            (self.places, self.rescanned_at) = (BTreeMap::new(), inner.host.clock.elapsed());
        }
        if let Some((barrier, before)) = self.barrier {
            if !query::applied(&*inner.raft.engine)
                .map_err(|e| e.to_string())?
                .stable
                .covers(barrier)
            {
                return Ok(());
            }
            while let Some((origin, due)) = self
                .next_due(inner, before)
                .await?
                .filter(|_| inner.may_sweep())
            {
                let last = due.last().map(|last| compare::after(last));
                if !inner
                    .raft
                    .propose_upkeep(Upkeep::Expire {
                        now: inner.time.trusted_time(),
                        due,
                    })
                    .await
                    .map_err(|e| e.to_string())?
                {
                    self.places.extend(last.map(|last| (origin, last)));
                }
            }
            self.barrier = None;
        }
        let (now, me) = (inner.time.trusted_time(), inner.replica());
        let before = now.millis().saturating_sub(
            GRACE_MS_MIN.max(4 * inner.host.config.objectives.max_clock_skew.as_millis()),
        );
        if self.next_due(inner, before).await?.is_some() {
            let last = inner.vector().get(me);
            inner
                .raft
                .propose_upkeep(Upkeep::Expire {
                    now,
                    due: Vec::new(),
                })
                .await
                .map_err(|e| e.to_string())?;
            self.barrier = Some((Dot::new(me, last + 1), before));
        }
        Ok(())
    }

    /// Records of some origin that this region clears up after.
    async fn next_due(
        &self,
        inner: &LocalRegion,
        before: u64,
    ) -> Result<Option<(ReplicaId, Vec<Bytes>)>, String> {
        let (catalog, me) = (inner.catalog(), inner.replica());
        let vector = inner.vector();
        let decided = vector.iter().map(|(origin, _)| origin);
        let origins = catalog
            .regions
            .members()
            .map(|member| member.replica)
            .chain(decided.filter(|origin| origin.is_majority()))
            .filter(|origin| sweep::responsible(*origin, &catalog.regions) == Some(me));
        let places: Vec<_> = origins
            .map(|origin| {
                (
                    origin,
                    self.places.get(&origin).cloned().unwrap_or_default(),
                )
            })
            .collect();
        inner
            .raft
            .read_aside(move |engine| {
                for (origin, from) in places {
                    let due = expiry::due(engine, Expires { at: before, origin }, &from)?;
                    if !due.is_empty() {
                        return Ok(Some((origin, due)));
                    }
                }
                Ok(None)
            })
            .await
    }
}

impl LocalRegion {
    fn may_sweep(&self) -> bool {
        self.catalog().level >= Level::EXPIRY
            && self.raft.group.leads()
            && !self.raft.published.is_recovering()
            && self.time.clock_off_by().is_none()
            && self.rollback.is_sure_of_its_past()
    }
}
