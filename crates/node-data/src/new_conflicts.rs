//! Follows the ledger: all rows that are open, and then each new one as it is noticed here. A row may come twice.

use tokio::sync::{OwnedSemaphorePermit, broadcast};

use atoll_core::state::ConflictId;
use atoll_store::Catalog;
use atoll_store::ledger::position;

use super::conflicts::Row;
use super::{ConflictFilter, Data, DataError};
use atoll_node_raft::published::Noticed;

/// Rows on their way to one reader.
pub struct NewConflicts {
    data: Data,
    wanted: ConflictFilter,
    /// The next page of open rows, until all are read.
    open: Option<ConflictFilter>,
    noticed: broadcast::Receiver<Noticed>,
    /// Noticed and not read yet, last first.
    waiting: Vec<ConflictId>,
    _place: OwnedSemaphorePermit,
}

impl Data {
    pub fn follow_conflicts(&self, wanted: ConflictFilter) -> Result<NewConflicts, DataError> {
        self.check_whole()?;
        wanted
            .collection
            .iter()
            .try_for_each(|collection| self.check_collection(collection))?;
        Ok(NewConflicts {
            data: self.clone(),
            open: (wanted.is_open != Some(false)).then(|| ConflictFilter {
                is_open: Some(true),
                ..wanted.clone()
            }),
            wanted,
            noticed: self.node().raft().published.new_conflicts(),
            waiting: Vec::new(),
            _place: self.follower()?,
        })
    }
}

impl NewConflicts {
    /// Waits until there may be more to read. `false`: rows were missed, and the reader has to begin again.
    pub async fn wait(&mut self) -> bool {
        if self.open.is_none() && self.waiting.is_empty() {
            let Ok(Some(ids)) = self.noticed.recv().await else {
                return false;
            };
            self.waiting.extend(ids.iter().rev());
        }
        true
    }

    /// The next rows; perhaps none.
    pub async fn read<T: Send + 'static>(
        &mut self,
        show: fn(&Catalog, &Row) -> T,
    ) -> Result<Vec<T>, DataError> {
        if let Some(mut open) = self.open.take() {
            let (page, _) = self.data.conflicts(open.clone(), show).await?;
            self.open = page.next.map(|(detected, id)| {
                open.span.pass(&position(detected, id));
                open
            });
            return Ok(page.rows);
        }
        let Some(id) = self.waiting.pop() else {
            return Ok(Vec::new());
        };
        let (row, _) = self.data.conflict(id).await?;
        let _memory = self.data.hold_loaded(row.as_ref().map_or(0, Row::bytes))?;
        Ok(row
            .iter()
            .filter(|row| self.wanted.takes(row))
            .map(|row| show(&self.data.node().catalog(), row))
            .collect())
    }
}
