//! Keeps a rejected write from removing expired keys, which a renewal from another region could still save.
//!
//! The removal is a separate entry before the write, and a logged entry cannot be rolled back. A request that meets an expired
//! key is therefore drafted twice: first on a removal that is not logged, and again only if that draft is accepted.

use atoll_core::expand::Failure;
use atoll_core::expiry::parts::ExpiredKey;
use atoll_core::{Entry, Level, Operation, Timestamp};

use super::Work;
use crate::error::StoreError;
use crate::records::applied::Applied;

/// How the current draft removes expired keys.
pub(super) enum Sweeps {
    Final,
    /// Holds the removal, its large keys, and the position before it, once the draft has met an expired key.
    Tentative(Option<Box<(Entry, Vec<ExpiredKey>, Applied)>>),
}

impl Work<'_> {
    /// Runs `draft`, whose effects must all be undone by a rollback of the transaction.
    pub(super) fn draft_atomically<T>(
        &mut self,
        mut draft: impl FnMut(&mut Self) -> Result<T, Failure<StoreError>>,
    ) -> Result<T, Failure<StoreError>> {
        if self.catalog.level >= Level::TENTATIVE_SWEEPS {
            self.sweeps = Sweeps::Tentative(None);
        }
        let (conflicts, resolutions) = (self.group.conflicts.len(), self.group.resolutions.len());
        let damage_met = self.tx.damage().times;
        let drafted = draft(self);
        let Sweeps::Tentative(Some(removal)) = std::mem::replace(&mut self.sweeps, Sweeps::Final)
        else {
            return drafted;
        };
        let (entry, _, before) = *removal;
        self.tx.roll_back();
        self.tx.forget_entry(entry.dot);
        self.tx.begin();
        self.next = before;
        self.group.conflicts.truncate(conflicts);
        self.group.resolutions.truncate(resolutions);
        // The caller rejects a draft that met a corrupt record.
        if drafted.is_err() || self.tx.damage().times > damage_met {
            return drafted;
        }
        drop(drafted);
        draft(self)
    }

    /// Removes expired keys ahead of the write that is being drafted. Call at most once in a draft.
    pub(super) fn sweep_before_write(
        &mut self,
        now: Timestamp,
        operations: Vec<Operation>,
        large: Vec<ExpiredKey>,
    ) -> Result<(), StoreError> {
        if matches!(self.sweeps, Sweeps::Final) {
            self.write_parts(now, &large)?;
            self.sweep_expired(now, operations)?;
            self.tx.begin();
            return Ok(());
        }
        let (entry, before) = (
            Entry {
                operations,
                ..self.next_entry(now)
            },
            self.next.clone(),
        );
        self.try_removal(&entry, &large)?;
        self.next.vector.raise(entry.dot);
        self.next.time = entry.time;
        self.tx.remember(entry.clone());
        self.sweeps = Sweeps::Tentative(Some(Box::new((entry, large, before))));
        Ok(())
    }

    /// Rolls the current draft back to just after its removal of expired keys.
    pub(super) fn roll_back_draft(&mut self) -> Result<(), StoreError> {
        self.tx.roll_back();
        if let Sweeps::Tentative(Some(removal)) = &self.sweeps {
            let (entry, large) = (removal.0.clone(), removal.1.clone());
            self.try_removal(&entry, &large)?;
        }
        Ok(())
    }
}
