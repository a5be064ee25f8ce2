//! How the keys of a type lie in the state, where that differs from a key being its slots.

mod mixed;
mod revisions;
mod texts;

use atoll_core::view::Lens;
use atoll_core::{
    CollectionName, DataType, Entry, Key, Operation, UpdateDelete, VersionVector, types,
};

use crate::catalog::Catalog;
use crate::engine::{Family, Read};
use crate::error::StoreError;
use crate::part::{Part, Size};
use crate::query::{self, Page, PageBounds, Slots};
use crate::records::ledger_row;
use crate::visible::Visible;

/// What readers ask of a type. The defaults are those of a key that is its slots.
pub trait Kind {
    /// The slots that a reader gets of a key, unless they take more than so many bytes.
    ///
    /// # Errors
    /// When the state cannot be read.
    fn slots(
        &self,
        read: &dyn Read,
        lens: &Lens<'_>,
        key: &Key,
        bytes_max: usize,
    ) -> Result<Option<Slots>, StoreError> {
        match lens.spec.data_type.is_one_slot() {
            true => query::root(read, &lens.spec.name, key).map(Some),
            false => query::visible_slots(
                &Visible::of_type(read, lens.spec.data_type)?,
                lens.spec.data_type,
                &lens.spec.name,
                key,
                bytes_max,
            ),
        }
    }

    /// The same of a key whose `stored` slots were read; `None` for one that no reader is told of.
    ///
    /// # Errors
    /// When the state cannot be read.
    fn shown(
        &self,
        _read: &dyn Read,
        _collection: &CollectionName,
        _key: &Key,
        stored: Slots,
    ) -> Result<Option<Slots>, StoreError> {
        Ok(Some(stored))
    }

    /// A page of present keys in order of their bytes.
    ///
    /// # Errors
    /// When the state cannot be read.
    fn page(
        &self,
        read: &dyn Read,
        lens: &Lens<'_>,
        bounds: &PageBounds,
    ) -> Result<Page, StoreError> {
        query::page_of_slots(read, lens, bounds, None)
    }

    /// Whether a reader may have seen a slot that was removed without a tombstone.
    fn shows_removals(&self) -> bool {
        true
    }

    /// Whether the feed of changes tells of an operation.
    fn is_change(&self, operation: &Operation) -> bool {
        let first = operation.writes.first();
        !operation.is_partial_expiry()
            && !first.is_some_and(|write| atoll_core::rights::is_gift(write.path()))
    }

    /// Whether [`Kind::deletes_prefix`] can be true.
    fn has_prefix_deletes(&self) -> bool {
        false
    }

    /// Whether an operation deletes keys that start with its own key, without naming them.
    fn deletes_prefix(&self, _operation: &Operation) -> bool {
        false
    }

    /// Whether an operation has deleted its key, and not only fields or elements of it. No `lens`: it is not declared.
    ///
    /// # Errors
    /// When the state cannot be read.
    fn deletes_key(
        &self,
        read: &dyn Read,
        lens: Option<Lens<'_>>,
        operation: &Operation,
    ) -> Result<bool, StoreError> {
        let writes = || {
            operation
                .writes
                .stream()
                .filter(|write| !write.sets_expiry())
        };
        if !writes().all(|write| write.deletes()) {
            return Ok(false);
        }
        let may_leave_key = operation.is_retraction() || operation.ends_one_lifetime();
        let is_partial = may_leave_key || writes().all(|write| !write.changes_root());
        let Some(lens) = lens.filter(|_| is_partial) else {
            return Ok(!may_leave_key);
        };
        // Of a key of several slots only what is left tells.
        if lens.spec.data_type.has_plain_keys() {
            return Ok(!query::is_present(read, &lens, &operation.key)?);
        }
        let slots = self.slots(read, &lens, &operation.key, usize::MAX)?;
        Ok(!types::is_present(&lens, &slots.unwrap_or_default()))
    }
}

struct Keys;

impl Kind for Keys {}

/// That of a type.
#[must_use]
pub fn of(data_type: DataType) -> &'static dyn Kind {
    match data_type {
        DataType::Register
        | DataType::Document
        | DataType::Counter
        | DataType::Set
        | DataType::Map => &Keys,
        DataType::Revisions => &revisions::Revisions,
        DataType::Text => &texts::Texts,
        DataType::Mixed => &mixed::Mixed,
    }
}

/// A page of present keys in order of their bytes, with their slots, and where the next page starts.
///
/// # Errors
/// When the state cannot be read.
pub fn page(read: &dyn Read, lens: &Lens<'_>, bounds: &PageBounds) -> Result<Page, StoreError> {
    of(lens.spec.data_type).page(read, lens, bounds)
}

/// Whether the change feed reports a key as deleted after an operation. `delivered` covers the operation and all before it.
///
/// A delete can lose against a concurrent update, and an update against a delete. The stored state therefore decides, unless a
/// later change has altered that state. The line of the later change then has the outcome.
///
/// # Errors
/// When the state cannot be read.
pub fn leaves_key_deleted(
    read: &dyn Read,
    catalog: &Catalog,
    entry: &Entry,
    operation: &Operation,
    delivered: &VersionVector,
) -> Result<bool, StoreError> {
    let lens = catalog.lens(&operation.collection);
    let deletes = catalog
        .kind(&operation.collection)
        .deletes_key(read, lens, operation)?;
    let can_lose = |lens: &Lens<'_>| {
        lens.spec.data_type.has_plain_keys()
            && (deletes || lens.spec.update_delete == UpdateDelete::DeleteWins)
    };
    let Some(lens) = lens.filter(can_lose) else {
        return Ok(deletes);
    };
    for (_, root) in query::root(read, &operation.collection, &operation.key)? {
        if root
            .siblings
            .iter()
            .any(|version| !delivered.covers(version.dot))
            || root
                .counter
                .contributions
                .iter()
                .any(|sum| sum.position.seq > delivered.get(sum.replica))
        {
            let seen = operation.context.as_ref().unwrap_or(&entry.dependencies);
            // `delivered` also covers the entry itself.
            let took_effect = delivered.ahead_of(seen) <= 1
                || lens.spec.update_delete == UpdateDelete::DeleteWins;
            return Ok(deletes && (took_effect || !may_have_conflict(read, entry, operation)?));
        }
    }
    Ok(!query::is_present(read, &lens, &operation.key)?)
}

/// The ledger has no index by key, so this examines only its first rows since the entry. Further rows count as a conflict.
fn may_have_conflict(
    read: &dyn Read,
    entry: &Entry,
    operation: &Operation,
) -> Result<bool, StoreError> {
    const EXAMINED: Size = Size {
        records: 128,
        bytes: 64 << 10,
    };
    let (from, to) = (
        ledger_row::time_prefix(atoll_core::returning::written(entry)),
        ledger_row::time_end(),
    );
    let Part { pairs, next } = Part::read(read, Family::Ledger, &from, &to, EXAMINED)?;
    if next.is_some() {
        return Ok(true);
    }
    for (_, record) in pairs {
        let row = ledger_row::decode(record)?.row;
        if row.at.key == operation.key
            && [row.first.dot, row.second.dot].contains(&entry.version_dot())
        {
            return Ok(true);
        }
    }
    Ok(false)
}

impl Catalog {
    /// That of a collection. One that is not declared has plain keys.
    #[must_use]
    pub fn kind(&self, collection: &CollectionName) -> &'static dyn Kind {
        (self.collections.get(collection)).map_or(&Keys, |spec| of(spec.data_type))
    }
}
