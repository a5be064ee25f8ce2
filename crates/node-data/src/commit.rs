//! A write at the leader: waits for what its caller has seen, commits it, and waits for its write concern.

use std::sync::Arc;
use std::time::Duration;

use atoll_api::http::WriteConcern;
use atoll_client::otlp;
use atoll_core::intent::{Action, Intent, Refusal, Rejection};
use atoll_core::{Dot, RegionName, SiblingLimit, VersionVector};
use atoll_store::{Catalog, Request, Written};

use super::allowance::{Attempts, run_reserved};
use super::index_backlog;
use super::requeue::cancelled_prefix;
use super::scripts::ScriptStep;
use super::session::shown_regions;
use super::{Data, DataError};
use atoll_node_host::memory::Reservation;
use atoll_node_raft::write_error::WriteError;

/// What is written, and what its caller has seen and wants.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Write {
    pub request: Request,
    /// What the caller has seen. The write waits until the region has it, and the contexts of the intents.
    pub seen: Vec<VersionVector>,
    /// Which regions are to have it before there is an answer.
    pub concern: WriteConcern,
    /// The timeout of each wait: for a vector, and for the concern.
    pub within: Duration,
    /// The client has set no timeout, so a transfer to another region may continue while it makes progress.
    pub extends_on_progress: bool,
    /// It is never sent to another region, usually because one has sent it here.
    pub is_at_home: bool,
    /// It writes nothing, and its concern is that of this earlier entry.
    pub confirms: Option<Dot>,
    pub script: Option<ScriptStep>,
    /// The memory that the request has reserved on this node until it ends.
    pub held_bytes: usize,
    /// [`Data::write`] fills it in.
    pub by: Writer,
}

/// Whose write it is, for the node that commits it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Writer {
    /// See `Actor::carried`.
    pub(crate) proof: bytes::Bytes,
    /// What the first node had applied, if the store was closed there. A home that lacks the user waits for that.
    pub(crate) decided_with: Option<Arc<VersionVector>>,
}

impl Write {
    /// For a protocol that has neither sessions nor write concerns.
    pub(crate) fn of(intents: Vec<Intent>) -> Write {
        let request = Request {
            trace: otlp::current(),
            ..Request::new(intents)
        };
        Write {
            request,
            seen: Vec::new(),
            concern: WriteConcern::Region,
            within: Duration::from_secs(5),
            extends_on_progress: true,
            is_at_home: false,
            confirms: None,
            script: None,
            held_bytes: 0,
            by: Writer::default(),
        }
    }

    /// Waits for a call to another region: for `limit` in total if the client has set a timeout, and otherwise for `limit` without progress.
    pub(super) async fn await_call<F: Future>(
        &self,
        limit: Duration,
        call: F,
    ) -> Option<F::Output> {
        if self.extends_on_progress {
            atoll_client::progress::timeout(limit, call).await.ok()
        } else {
            tokio::time::timeout(limit, call).await.ok()
        }
    }

    /// Whether a repeat gets the first response. The replies to Redis commands are not stored.
    pub(super) fn is_replayable(&self) -> bool {
        let first = self.request.intents.first();
        self.request.idempotency.is_some()
            && !first.is_some_and(|one| matches!(one.action, Action::Redis(_)))
    }

    /// Whether it may be sent again when its answer was lost.
    pub(super) fn can_be_repeated(&self) -> bool {
        self.is_replayable() || (self.request.only_checks() && self.script.is_none())
    }
}

/// A committed write.
#[derive(Debug)]
pub struct Receipt {
    pub written: Written,
    /// The regions that have it, where a concern asked for them.
    pub seen_by: Option<Vec<String>>,
    /// The home that decided it.
    pub home: Option<RegionName>,
}

/// How a write ended.
pub struct WriteOutcome {
    pub result: Result<Receipt, DataError>,
    /// What the leader had applied when it answered, if that is another node. The caller's session has seen it, also
    /// after an error: a write that missed its concern, or the version that failed a precondition.
    pub leader_vector: Option<VersionVector>,
}

impl WriteOutcome {
    /// Whether the node that was asked does not lead. Nothing was written then.
    pub(super) fn found_no_leader(&self) -> bool {
        matches!(
            self.result,
            Err(DataError::NoLeader
                | DataError::Write(WriteError::NoLeader | WriteError::DiskStalled))
        )
    }
}

impl From<Result<Receipt, DataError>> for WriteOutcome {
    fn from(result: Result<Receipt, DataError>) -> WriteOutcome {
        WriteOutcome {
            result,
            leader_vector: None,
        }
    }
}

impl Data {
    /// Has a write decided where its collections want that.
    pub(super) async fn commit(&self, write: &Write) -> Result<Receipt, DataError> {
        let has_homes = || self.node().catalog().has_homes_for(&write.request);
        if !has_homes() {
            match self.commit_here(write).await {
                // They were declared just before it in the log.
                Err(error) if error.refusal() == Some(Refusal::NotInForce) && has_homes() => {}
                committed => return committed,
            }
        }
        if !write.is_at_home {
            self.check_write(&write.request)?;
            return Box::pin(self.commit_tracked(write.clone())).await;
        }
        if let (Err(_), Some(vector)) = (self.check_write(&write.request), &write.by.decided_with) {
            let _ = self.reach(vector, write.within).await;
        }
        self.check_write(&write.request)?;
        if write.request.only_checks() {
            self.0.creating.check(&write.request)?;
        }
        Box::pin(self.commit_as_home(write.clone())).await
    }

    /// Writes, once the region has what the caller has seen. A concern that can never be met is refused before.
    pub(super) async fn commit_here(&self, write: &Write) -> Result<Receipt, DataError> {
        if index_backlog::is_paced(write) {
            Box::pin(self.wait_for_index_backlog(write)).await;
        }
        let mut attempts = Attempts::default();
        loop {
            let result = self.attempt_commit(write, &mut attempts).await;
            match result {
                Err(DataError::Write(WriteError::Rejected(Rejection::NeedsMemory(bytes)))) => {
                    attempts.exceeded(bytes);
                }
                result => return result,
            }
        }
    }

    async fn attempt_commit(
        &self,
        write: &Write,
        attempts: &mut Attempts,
    ) -> Result<Receipt, DataError> {
        let Write {
            ref request,
            ref seen,
            concern,
            mut within,
            extends_on_progress: _,
            is_at_home: _,
            confirms,
            ref script,
            mut held_bytes,
            by: _,
        } = *write;
        self.check_concern(concern)?;
        for seen in seen.iter().chain(contexts(&request.intents)) {
            self.reach(seen, within).await?;
        }
        let locked_keys = match script {
            Some(ScriptStep::Run(batch)) => {
                return Box::pin(self.serve_scripts(batch.clone(), request, within)).await;
            }
            None if self.0.scripts.locks.is_used() && !request.only_checks() => {
                Box::pin(self.wait_for_scripts(request, &mut within)).await
            }
            Some(ScriptStep::Commit) | None => None,
        };
        let _cancelling = if cancelled_prefix(request).is_some() {
            Some(Box::pin(self.0.scripts.requeuing.read()).await)
        } else {
            None
        };
        self.check_write(request)?;
        let mut request = request.clone();
        let _merged_memory = if self.has_functions_for(&request) && !request.is_drop() {
            let (merged, memory) = Box::pin(self.seen_merged(&request, held_bytes)).await?;
            request.merged = merged;
            held_bytes += memory.bytes();
            Box::pin(self.merge_for_conditions(&mut request)).await?;
            Some(memory)
        } else {
            None
        };
        let catalog = self.node().catalog();
        request.deletes_expired = catalog.level >= atoll_core::Level::EXPIRED_DELETES
            && self.expiry_in_doubt_since_ms().is_some();
        if let Some(dot) = confirms {
            return Ok(Box::pin(self.reachable_holders(dot, concern, within)).await);
        }
        // After the locks, because a script waits for this memory while it holds its own.
        let memory = attempts
            .grant(self.memory(), catalog.level, &mut request, held_bytes)
            .await?
            .map(Arc::new);
        let dry_run_turn = if catalog.level < atoll_core::Level::ALLOWANCES {
            Box::pin(self.dry_run(&catalog, &mut request, memory.clone())).await?
        } else {
            request.sibling_limit = SiblingLimit::of_node(self.memory().plan().limit_bytes);
            None
        };
        let written: Written = if let Some(memory) = memory {
            let (data, shared) = (self.clone(), Some(Arc::clone(&memory)));
            let attempt = Box::pin(async move {
                let _turn = dry_run_turn;
                data.propose_request(&catalog, request, shared, within)
                    .await
            });
            let result = run_reserved(&self.node().host().tasks, memory, attempt).await;
            result.ok_or(DataError::Write(WriteError::Stopped))??
        } else {
            let _turn = dry_run_turn;
            self.propose_request(&catalog, request, None, within)
                .await?
        };
        drop(locked_keys);
        let seen_by = self.confirm(&written, concern, within).await?;
        Ok(Receipt {
            written,
            seen_by,
            home: None,
        })
    }

    async fn propose_request(
        &self,
        catalog: &Catalog,
        request: Request,
        memory: Option<Arc<Reservation>>,
        within: Duration,
    ) -> Result<Written, DataError> {
        let written = if catalog.is_held(&request) {
            Box::pin(
                self.node()
                    .consensus()
                    .write_by_majority(request, memory, within),
            )
            .await?
        } else if request.is_drop() {
            Box::pin(self.node().drop_collection(request)).await?
        } else if catalog.has_minimum_for(&request) {
            Box::pin(self.write_with_rights(request, within)).await?
        } else {
            self.node().write(request).await?
        };
        Ok(written)
    }

    /// Waits for the write concern of an earlier entry, and lists the reachable regions that have the entry.
    async fn reachable_holders(
        &self,
        dot: Dot,
        concern: WriteConcern,
        within: Duration,
    ) -> Receipt {
        let (mut holders, _) = self.node().confirm(dot, concern, within).await;
        let (catalog, members) = (self.node().catalog(), self.node().members());
        holders.retain(|holder| {
            catalog
                .regions
                .name(*holder)
                .is_some_and(|name| !members.is_away(name))
        });
        Receipt {
            written: Written::default(),
            seen_by: Some(shown_regions(&catalog.regions, &holders)),
            home: None,
        }
    }

    pub(super) fn check_concern(&self, concern: WriteConcern) -> Result<(), DataError> {
        if concern == WriteConcern::Region {
            return Ok(());
        }
        let regions = self.node().members().counted().regions();
        if concern.regions_needed(regions) > regions {
            return Err(DataError::ImpossibleConcern { concern, regions });
        }
        Ok(())
    }

    /// Waits until as many regions have a write as its concern demands; answers with who has it. The write
    /// stands in any case.
    pub(super) async fn confirm(
        &self,
        written: &Written,
        concern: WriteConcern,
        within: Duration,
    ) -> Result<Option<Vec<String>>, DataError> {
        let Some((dot, _)) = written.entry.filter(|_| concern != WriteConcern::Region) else {
            return Ok(None);
        };
        let (seen_by, is_met) = Box::pin(self.node().confirm(dot, concern, within)).await;
        let seen_by = shown_regions(&self.node().catalog().regions, &seen_by);
        if is_met {
            return Ok(Some(seen_by));
        }
        Err(DataError::ConcernNotMet {
            dot,
            concern,
            within,
            seen_by,
        })
    }
}

/// What the intents' callers had seen; a run of equal contexts counts once.
fn contexts(intents: &[Intent]) -> impl Iterator<Item = &VersionVector> {
    let mut last = None;
    intents
        .iter()
        .filter_map(|intent| intent.context.as_ref())
        .filter(move |context| {
            let is_new = last != Some(*context);
            last = Some(*context);
            is_new
        })
}
