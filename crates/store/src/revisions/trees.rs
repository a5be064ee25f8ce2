//! Reads a collection of type Revisions from its slots alone, as a state that has no index needs it.

use std::ops::{Bound, ControlFlow};

use atoll_core::revisions::Database;
use atoll_core::revisions::keys::Name;
use atoll_core::state::SlotName;
use atoll_core::{CollectionName, Key};

use super::{Reader, Totals};
use crate::engine::{Direction, Family, Read};
use crate::error::StoreError;
use crate::records::slot_key;
use crate::transaction::Transaction;

impl<'a> Reader<'a> {
    /// Of a database that need not exist. It reads trees, bodies and chunks, and counts nothing.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn without_index(
        read: &'a dyn Read,
        collection: &'a CollectionName,
        name: Name,
    ) -> Result<Self, StoreError> {
        let root = SlotName::root(collection, name.key());
        let totals = Totals {
            database: Database::read(&Transaction::new(read, 0), &root)?,
            ..Totals::default()
        };
        Ok(Reader {
            read,
            collection,
            name,
            totals,
        })
    }
}

/// The first key of a database, document or owner of a chunk, from a bound on. It may have been deleted.
///
/// # Errors
/// When the state cannot be read.
pub fn first_key(
    read: &dyn Read,
    collection: &CollectionName,
    from: &[u8],
) -> Result<Option<Key>, StoreError> {
    let [from, to] = [from, b"~"].map(|bound| slot_key::lower_bound(collection, bound));
    let mut first = None;
    if from < to {
        let (from, to) = (Bound::Included(&from[..]), Bound::Excluded(&to[..]));
        read.scan(
            Family::State,
            from,
            to,
            Direction::Forward,
            &mut |key, _| {
                first = Some(slot_key::decode(key));
                ControlFlow::Break(())
            },
        )?;
    }
    Ok(first.transpose()?.map(|slot| slot.key))
}
