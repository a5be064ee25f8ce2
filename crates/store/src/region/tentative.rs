//! Keeps a rejected write from removing expired keys, which a renewal from another region could still save.
//!
//! The removal is a separate entry before the write, and a logged entry cannot be rolled back. A request that meets an expired
//! key is therefore drafted twice: first on a removal that is not logged, and again only if that draft is accepted.

use atoll_core::expand::Failure;
use atoll_core::expiry::parts::ExpiredKey;
use atoll_core::{Entry, Level, Operation, Timestamp};

use super::{ConflictCounts, Work};
use crate::error::StoreError;
use crate::records::applied::Applied;

/// How the current draft removes expired keys.
pub(super) enum Sweeps {
    Final,
    /// Holds the removal, once the draft has met an expired key.
    Tentative(Option<Box<Removal>>),
}

pub(super) struct Removal {
    entry: Entry,
    large: Vec<ExpiredKey>,
    /// What a rollback of the transaction does not restore.
    before: (Applied, ConflictCounts),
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
        let damage_met = self.tx.damage().times;
        let drafted = draft(self);
        let Sweeps::Tentative(Some(removal)) = std::mem::replace(&mut self.sweeps, Sweeps::Final)
        else {
            return drafted;
        };
        let Removal { entry, before, .. } = *removal;
        self.tx.roll_back();
        self.tx.forget_entry(entry.dot);
        self.tx.begin();
        (self.next, self.group.conflicts) = before;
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
            (self.next.clone(), self.group.conflicts.clone()),
        );
        self.try_removal(&entry, &large)?;
        self.next.vector.raise(entry.dot);
        self.next.time = entry.time;
        self.tx.remember(entry.clone());
        self.sweeps = Sweeps::Tentative(Some(Box::new(Removal {
            entry,
            large,
            before,
        })));
        Ok(())
    }

    /// Rolls the current draft back to just after its removal of expired keys.
    pub(super) fn roll_back_draft(&mut self) -> Result<(), StoreError> {
        self.tx.roll_back();
        if let Sweeps::Tentative(Some(removal)) = &self.sweeps {
            let (entry, large) = (removal.entry.clone(), removal.large.clone());
            self.try_removal(&entry, &large)?;
        }
        Ok(())
    }
}
