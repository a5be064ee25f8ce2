//! Has a write decided by the region that leads the majority, and has a read wait for all that was decided.

use std::time::Duration;

use atoll_api::http::{RequestTimeout, WriteConcern};
use atoll_core::intent::{Action, Intent, Refusal, Rejection};
use atoll_core::{CollectionName, RegionName};
use atoll_node_region::majority::timed_out;

use super::home::is_not_ready;
use super::{Data, DataError, Receipt, Write, WriteError};

const LOOKED_AT_EVERY: Duration = Duration::from_millis(50);

impl Data {
    /// Commits a write at its home or by consensus, and reports the progress of consensus to the failure detector.
    pub(super) async fn commit_tracked(&self, write: Write) -> Result<Receipt, DataError> {
        let node = self.node();
        let tracked = node.catalog().needs_majority(&write.request).then(|| {
            // A timeout says nothing about consensus if the client also waits for something else.
            let contexts = write.request.intents.iter().flat_map(|one| &one.context);
            let applied = node.vector();
            let is_conclusive = write.concern == WriteConcern::Region
                && write
                    .seen
                    .iter()
                    .chain(contexts)
                    .all(|seen| applied.covers_all(seen));
            (node.consensus().monitor.track(), is_conclusive)
        });
        let result = Box::pin(self.commit_at_home(write)).await;
        if let Some((request, is_conclusive)) = tracked {
            match &result {
                Err(error) if is_timeout(error) && is_conclusive => request.failed(),
                Err(error) if is_timeout(error) || error.refusal() == Some(Refusal::NotInForce) => {
                }
                Err(error) if precedes_consensus(error) => request.ignore(),
                Ok(_) | Err(_) => request.served(),
            }
        }
        result
    }

    /// Reports an error that the leader itself returned, and whether the error means that the leader cannot commit.
    pub(super) fn note_rejection(&self, write: &Write, error: &DataError) {
        use WriteError::{Behind, ClockSkew, DiskFull, Failed, Rejected};
        let cannot_commit = matches!(
            error.refusal(),
            Some(Refusal::NotInForce | Refusal::HomeAway)
        ) || matches!(
            error,
            DataError::Recovering
                | DataError::Write(Behind { .. } | ClockSkew { .. } | DiskFull(_) | Failed(_))
                | DataError::Write(Rejected(Rejection::RolledBack(_)))
        );
        if self.node().catalog().is_held(&write.request) {
            self.node()
                .consensus()
                .monitor
                .leader_answered(cannot_commit);
        }
    }

    /// One attempt. A write that can be repeated does not wait for a leader that was replaced.
    pub(super) async fn commit_at_leader(
        &self,
        leader: &RegionName,
        write: &Write,
    ) -> Result<Receipt, DataError> {
        let replaced = async {
            while self.node().catalog().consensus_leader() == Some(leader) {
                tokio::time::sleep(LOOKED_AT_EVERY).await;
            }
        };
        tokio::select! {
            biased;
            decided = write.await_call(write.within, Box::pin(self.commit_there(leader, write))) => {
                decided.unwrap_or_else(|| Err(WriteError::Undecided.into()))
            }
            () = replaced, if write.can_be_repeated() => Err(DataError::Unanswered),
        }
    }

    /// Waits until this node has all that consensus has acknowledged, if the collection uses consensus. A bulk change
    /// chooses its keys locally, so it would otherwise miss keys and report success.
    pub async fn catch_up_with_consensus(
        &self,
        collection: &CollectionName,
        within: Option<Duration>,
    ) -> Result<(), DataError> {
        if !self.node().catalog().is_meant_for_majority(collection) {
            return Ok(());
        }
        let within = within.unwrap_or(RequestTimeout::default().as_duration());
        Box::pin(self.reach_majority(collection, within)).await
    }

    /// Waits for a round that begins after this call. Reads share it with each other, and with writes.
    pub(super) async fn reach_majority(
        &self,
        collection: &CollectionName,
        within: Duration,
    ) -> Result<(), DataError> {
        let check = Intent::for_collection(collection.clone(), Action::Check);
        let question = Write {
            within,
            extends_on_progress: false,
            ..Write::of(vec![check])
        };
        match self.as_node().write(question).await.result {
            Ok(receipt) => self.reach(&receipt.written.session, within).await,
            Err(error) if error.refusal().is_some() => Err(error),
            Err(_) => Err(timed_out().into()),
        }
    }
}

/// Whether a node can return this error without a working consensus.
fn precedes_consensus(error: &DataError) -> bool {
    use Rejection::{InvalidValue, TooLarge};
    use WriteError::{Overloaded, Rejected};
    error.refusal() == Some(Refusal::SeveralHomes)
        || is_not_ready(error)
        || matches!(
            error,
            DataError::Write(Overloaded | Rejected(InvalidValue(_) | TooLarge(_)))
        )
}

fn is_timeout(error: &DataError) -> bool {
    use WriteError::{LeaderLost, Undecided};
    error.refusal() == Some(Refusal::HomeAway)
        || matches!(
            error,
            DataError::Unanswered | DataError::Write(Undecided | LeaderLost)
        )
}
