//! Runs Redis' commands, and keeps the indexes of Mixed collections. See docs/develop/redis.md.

use bytes::Bytes;

use atoll_core::expand::Failure;
use atoll_core::intent::{Intent, Rejection};
use atoll_core::state::{ReadState as _, SlotName};
use atoll_core::types::mixed::{Batch, Keyspace as _, hidden_increments};
use atoll_core::{Allowance, Level, ReplicaId, Timestamp, sweep};

use super::{Output, Work};
use crate::StoreError;
use crate::mixed::Space;
use crate::records::index::Index;
use crate::records::slot_key;
use crate::transaction::{Moved, ScratchSet};

impl Work<'_> {
    /// The intents that a batch comes to.
    pub(super) fn run_batch(
        &self,
        now: Timestamp,
        batch: &Batch,
        deletes_expired: bool,
        allowance: Allowance,
        output: &mut Output,
    ) -> Result<Vec<Intent>, Failure<StoreError>> {
        let space = Space::applying(&self.tx, &self.catalog, allowance);
        let drafted = space.draft(&batch.scope, now.millis(), |mut draft| {
            let replies = batch.run(&mut draft);
            self.spend(draft.work());
            let replies = replies?;
            if replies.iter().map(Bytes::len).sum::<usize>() > Batch::REPLIES_BYTES_MAX {
                return Err(Rejection::TooLarge(
                    "the reply to a write can be at most 16 MiB; request fewer elements at once"
                        .into(),
                )
                .into());
            }
            *output = Output::Redis(replies);
            let deletes = deletes_expired.then(|| draft.expired_deletes());
            let mut intents = draft.into_intents()?;
            intents.extend(deletes.into_iter().flatten());
            Ok(intents)
        });
        self.spend(space.removed().take_work());
        drafted
    }

    /// Writes the [ledger notes](hidden_increments) for the slots of an applied entry. If that was a carrier, the rejoining
    /// region is responsible for the `carried` origin.
    pub(super) fn note_hidden_increments(
        &mut self,
        now: Timestamp,
        slots: &ScratchSet,
        carrier: ReplicaId,
        carried: Option<ReplicaId>,
    ) -> Result<(), StoreError> {
        if self.catalog.level < Level::READ_MODIFY_WRITES {
            return Ok(());
        }
        let mut after = Vec::new();
        while let Some(page) = self.tx.scratch.next_page(slots, &mut after)? {
            for key in page {
                let at = slot_key::decode(&key)?;
                let is_own = |origin: ReplicaId| match Some(origin) == carried {
                    true => carrier == self.me(),
                    false => sweep::responsible(origin, &self.catalog.regions) == Some(self.me()),
                };
                let mut entry = self.next_reaction(now);
                if let Some(note) = hidden_increments::note(&entry, &at, self.tx.slot(&at)?, is_own)
                {
                    entry.operations.push(note);
                    self.originate_whole(entry)?;
                    self.spill_entries()?;
                }
            }
        }
        Ok(())
    }

    /// After an entry was applied.
    pub(super) fn index_mixed(&mut self) -> Result<(), StoreError> {
        self.tx.catalog = None;
        self.tx.index_mixed(&self.catalog)
    }

    /// A walk has come to this slot.
    pub(super) fn build_mixed(&mut self, index: &Index, at: &SlotName) -> Result<(), StoreError> {
        let moved = Moved::of(None, &at.path, &self.tx.slot(at)?);
        self.tx.move_elements(index, &at.key, moved.as_slice())
    }

    /// What a damaged slot held is not known, so its whole key is indexed anew.
    pub(super) fn index_repaired(&mut self) -> Result<(), StoreError> {
        let mut repaired = Vec::from_iter(std::mem::take(&mut self.tx.mixed).into_keys());
        repaired.dedup_by(|a, b| a.key == b.key && a.collection == b.collection);
        for at in repaired {
            if let Some(index) = self.catalog.mixed_index(&at.collection) {
                self.tx.index_key_anew(index, &at.key)?;
            }
        }
        Ok(())
    }
}
