//! Runs Redis' commands, and keeps the indexes of Mixed collections. See docs/develop/redis.md.

use bytes::Bytes;

use atoll_core::Timestamp;
use atoll_core::expand::Failure;
use atoll_core::intent::{Intent, Rejection};
use atoll_core::state::{ReadState as _, SlotName};
use atoll_core::types::mixed::{Batch, Kind};

use super::{Output, Work};
use crate::StoreError;
use crate::mixed::Space;
use crate::records::index::Index;
use crate::transaction::Moved;

impl Work<'_> {
    /// The intents that a batch comes to.
    pub(super) fn run_batch(
        &self,
        now: Timestamp,
        batch: &Batch,
        deletes_expired: bool,
        output: &mut Output,
    ) -> Result<Vec<Intent>, Failure<StoreError>> {
        Space::applying(&self.tx, &self.catalog).draft(&batch.scope, now.millis(), |mut draft| {
            let replies = batch.run(&mut draft)?;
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
        })
    }

    /// After an entry was applied.
    pub(super) fn index_mixed(&mut self) -> Result<(), StoreError> {
        if self.tx.mixed.is_empty() {
            return Ok(());
        }
        let written = Vec::from_iter(std::mem::take(&mut self.tx.mixed));
        for of_key in
            written.chunk_by(|(a, _), (b, _)| a.key == b.key && a.collection == b.collection)
        {
            let SlotName {
                collection, key, ..
            } = &of_key[0].0;
            let Some(index) = self.catalog.mixed_index(collection) else {
                continue;
            };
            let mut moved = Vec::new();
            for (at, before) in of_key.iter().filter(|(at, _)| index.has_reached(at)) {
                moved.extend(Moved::of(before.clone()?, &at.path, &self.tx.slot(at)?));
            }
            self.tx.move_elements(index, key, &moved)?;
            if moved
                .iter()
                .any(|one| matches!(one.kind, Kind::List | Kind::SortedSet) && one.after.is_some())
            {
                self.group.pushed.push(SlotName::root(collection, key));
            }
        }
        Ok(())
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
