//! The state as Redis' commands read it ([`atoll_core::types::mixed`]).

use std::cell::Cell;

use bytes::Bytes;

use atoll_core::expand::Failure;
use atoll_core::extent::Extent;
use atoll_core::intent::{Refusal, Rejection};
use atoll_core::state::{BULK_DELETES_MIN, ReadState as _, SlotName, SlotPage};
use atoll_core::types::mixed::{Draft, Fault, Keyspace, Kind, Outcome, Scope, Span, plain_string};
use atoll_core::view::Lens;
use atoll_core::{Allowance, CollectionName, DataType, Path, Slot};

use crate::engine::{Decoded, Family, Read, Streaming};
use crate::preview::Preview;
use crate::records::index::Index;
use crate::records::{slot, slot_key};
use crate::transaction::Transaction;
use crate::{Catalog, StoreError};

/// One instant of a region.
pub struct Space<'a> {
    state: State<'a>,
    catalog: &'a Catalog,
    failure: Cell<Option<StoreError>>,
    removed: Extent,
    allowance: Allowance,
    /// Only for stored slots, because a transaction has its own.
    preview: Preview,
    /// Set during [`Keyspace::streaming`].
    is_streaming: Cell<bool>,
}

enum State<'a> {
    Stored(&'a dyn Read),
    Applying(&'a Transaction<'a>),
}

impl<'a> Space<'a> {
    /// As it is stored. The catalog must not be newer.
    #[must_use]
    pub fn stored(read: &'a dyn Read, catalog: &'a Catalog) -> Self {
        Space {
            state: State::Stored(read),
            is_streaming: Cell::new(false),
            allowance: Allowance::default(),
            catalog,
            failure: Cell::default(),
            removed: Extent::default(),
            preview: Preview::default(),
        }
    }

    /// Makes a draft fail with [`Rejection::NeedsMemory`] beyond `allowance`.
    #[must_use]
    pub fn within(self, allowance: Allowance) -> Self {
        Space { allowance, ..self }
    }

    pub(crate) fn applying(
        tx: &'a Transaction<'a>,
        catalog: &'a Catalog,
        allowance: Allowance,
    ) -> Self {
        Space {
            state: State::Applying(tx),
            is_streaming: Cell::new(false),
            allowance,
            catalog,
            failure: Cell::default(),
            removed: Extent::default(),
            preview: Preview::default(),
        }
    }

    /// Like [`Space::applying`], but the allowance also covers removals.
    pub(crate) fn for_dry_run(
        tx: &'a Transaction<'a>,
        catalog: &'a Catalog,
        allowance: Allowance,
    ) -> Self {
        Space {
            removed: Extent::within(allowance, 0),
            ..Space::applying(tx, catalog, allowance)
        }
    }

    /// What `work` makes of a new draft.
    ///
    /// # Errors
    /// When the state cannot be read, or the draft is refused.
    pub fn draft<T>(
        &self,
        scope: &Scope,
        now_ms: u64,
        work: impl FnOnce(Draft<'_>) -> Outcome<T>,
    ) -> Result<T, Failure<StoreError>> {
        let draft = Draft::new(self, scope, now_ms, self.catalog.level);
        match (work(draft), self.failure.take()) {
            (_, Some(error)) => Err(Failure::State(error)),
            (Ok(made), None) => Ok(made),
            (Err(Fault::Refused(rejection)), None) => Err(rejection.into()),
            (Err(Fault::Error(error)), None) => Err(Rejection::InvalidValue(error.into()).into()),
            (Err(Fault::Unreadable), None) => unreachable!("only a read fails so, and notes why"),
        }
    }

    fn noted<T>(&self, read: Result<T, StoreError>) -> Outcome<T> {
        read.map_err(|error| {
            self.failure.set(Some(error));
            Fault::Unreadable
        })
    }

    fn through_transaction<T>(
        &self,
        read: impl FnOnce(&Transaction<'_>) -> Result<T, StoreError>,
    ) -> Outcome<T> {
        self.noted(match self.state {
            State::Stored(stored) if self.is_streaming.get() => {
                let streaming = Streaming(stored);
                let tx = Transaction::new(&streaming, 0);
                read(&tx)
            }
            State::Stored(stored) => read(&Transaction::new(stored, 0)),
            State::Applying(tx) => read(tx),
        })
    }

    fn final_slot(&self, read: &dyn Read, at: &SlotName) -> Result<Slot, StoreError> {
        let mut slot: Slot = stored_slot(read, at)?;
        // The removal of a string is never deferred.
        if Kind::of(&at.path) != Some(Kind::String) {
            self.preview.apply(read, at, &mut slot)?;
        }
        Ok(slot)
    }

    fn index(&self, collection: &CollectionName) -> Outcome<&Index> {
        let whole = self
            .catalog
            .mixed_index(collection)
            .filter(|index| index.building.is_none());
        whole.ok_or_else(|| {
            Refusal::IndexBuilding
                .because(format!(
                    "the keys of {collection} are being indexed; try again, or use another region"
                ))
                .into()
        })
    }
}

impl Keyspace for Space<'_> {
    fn lens(&self, collection: &CollectionName) -> Outcome<Lens<'_>> {
        let lens = self
            .catalog
            .lens(collection)
            .ok_or_else(|| Rejection::UnknownCollection(collection.to_string()))?;
        if lens.spec.data_type == DataType::Mixed {
            self.index(collection)?;
        }
        Ok(lens)
    }

    fn slot(&self, at: &SlotName) -> Outcome<Slot> {
        self.noted(match self.state {
            State::Stored(read) if self.is_streaming.get() => self.final_slot(&Streaming(read), at),
            State::Stored(read) => self.final_slot(read, at),
            State::Applying(tx) => tx.slot(at),
        })
    }

    fn cached_string(&self, root: &SlotName, now_ms: u64) -> Outcome<Option<Bytes>> {
        let State::Stored(read) = self.state else {
            return Ok(None);
        };
        // After a failure, the command loads the key and reports the error.
        let decode = |read: &dyn Read| -> Option<Decoded> {
            let found = plain_string(root, |at| stored_slot(read, at)).ok()?;
            let (value, until_ms) = found.unwrap_or_default();
            Some(Decoded { value, until_ms })
        };
        let decoded = read.decoded(&slot_key::encode(root), &decode);
        Ok(self
            .noted(decoded.map_err(StoreError::from))?
            .filter(|found| now_ms < found.until_ms)
            .map(|found| found.value))
    }

    fn allowance(&self) -> Allowance {
        self.allowance
    }

    fn keeps_values(&self) -> bool {
        matches!(self.state, State::Stored(_))
    }

    fn is_applying(&self) -> bool {
        matches!(self.state, State::Applying(_))
    }

    fn streaming(&self, work: &mut dyn FnMut() -> Outcome<()>) -> Outcome<()> {
        let was_streaming: bool = self.is_streaming.replace(true);
        let outcome: Outcome<()> = work();
        self.is_streaming.set(was_streaming);
        outcome
    }

    fn keep_memory(&self, bytes: usize) -> Outcome<()> {
        match self.state {
            State::Stored(read) => self.noted(read.keep_memory(bytes).map_err(StoreError::from)),
            State::Applying(_) => Ok(()),
        }
    }

    fn reserve_memory(&self, bytes: usize) -> Outcome<()> {
        match self.state {
            State::Stored(read) => self.noted(read.reserve_memory(bytes).map_err(StoreError::from)),
            // The allowance is already reserved.
            State::Applying(_) => Ok(()),
        }
    }

    fn each_below(&self, root: &SlotName, visit: &mut dyn FnMut(Path, Slot)) -> Outcome<usize> {
        self.through_transaction(|tx| tx.each_below(root, visit))
    }

    fn page_below(&self, root: &SlotName, after: &Path) -> Outcome<SlotPage> {
        // Only a scan that includes the root fills the record cache.
        if matches!(self.state, State::Stored(_)) && *after == root.path {
            let page: SlotPage = self.through_transaction(|tx| tx.page_below(root, None))?;
            // The root alone can fill a page.
            if page.next.as_ref() != Some(after) {
                return Ok(page);
            }
        }
        self.through_transaction(|tx| tx.page_below(root, Some(after)))
    }

    fn bulk_deletes_min(&self) -> usize {
        match self.state {
            State::Stored(_) => BULK_DELETES_MIN,
            State::Applying(tx) => tx.bulk_deletes_min,
        }
    }

    fn removed(&self) -> &Extent {
        &self.removed
    }

    fn record(&self, collection: &CollectionName, key: &[u8]) -> Outcome<Option<Vec<u8>>> {
        let key = self.index(collection)?.key(&[key]);
        self.through_transaction(|tx| tx.record(&key))
    }

    fn rows(&self, collection: &CollectionName, prefix: &[u8], span: &Span) -> Outcome<Vec<Bytes>> {
        let prefix = self.index(collection)?.key(&[prefix]);
        self.through_transaction(|tx| tx.rows(&prefix, span))
    }
}

pub(crate) fn stored_slot(read: &dyn Read, at: &SlotName) -> Result<Slot, StoreError> {
    let record = read.get(Family::State, &slot_key::encode(at))?;
    Ok(record.map(slot::decode).transpose()?.unwrap_or_default())
}
