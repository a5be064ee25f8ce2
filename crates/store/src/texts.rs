//! Reads a collection of type Text.

use bytes::Bytes;

use atoll_core::text::{Part, Text, Version};
use atoll_core::{CollectionName, DataType, Key, Timestamp, piece};

use crate::engine::Read;
use crate::error::StoreError;
use crate::query::{self, Slots};
use crate::visible::Visible;

/// One text, in one snapshot.
pub struct Reader<'a> {
    read: &'a dyn Read,
    collection: &'a CollectionName,
    /// Those of its key.
    pub slots: Slots,
    /// What they say.
    pub text: Text,
}

impl<'a> Reader<'a> {
    /// Reads the pieces of a text, which need not exist.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn open(
        read: &'a dyn Read,
        collection: &'a CollectionName,
        key: &Key,
    ) -> Result<Reader<'a>, StoreError> {
        let slots = query::visible_slots(
            &Visible::new(read)?,
            DataType::Text,
            collection,
            key,
            usize::MAX,
        )?
        .unwrap_or_default();
        Ok(Reader {
            read,
            collection,
            text: Text::of(&slots),
            slots,
        })
    }

    /// See [`Text::is_deleted_for_all`].
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn is_deleted_for_all(&self) -> Result<bool, StoreError> {
        let stable = query::applied(self.read)?.stable;
        Ok(self.text.is_deleted_for_all(&stable))
    }

    /// See [`Read::reserve_memory`].
    ///
    /// # Errors
    /// When the memory is unavailable.
    pub fn reserve_memory(&self, bytes: usize) -> Result<(), StoreError> {
        Ok(self.read.reserve_memory(bytes)?)
    }

    /// The updates of some of its parts.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn updates<'p>(
        &self,
        parts: impl IntoIterator<Item = &'p Part>,
    ) -> Result<Vec<Bytes>, StoreError> {
        let (mut updates, mut loaded_bytes) = (Vec::new(), 0_usize);
        for part in parts {
            match part.version() {
                Some(version) => {
                    let update = self.version(version)?.ok_or(StoreError::NoWhole)?;
                    // Each region can have its own snapshot, and all of them stay in memory.
                    loaded_bytes += update.len();
                    self.reserve_memory(2 * loaded_bytes)?;
                    updates.push(update);
                }
                None if part.update.is_empty() => {}
                None => updates.push(part.update.clone()),
            }
        }
        Ok(updates)
    }

    /// The updates of the last state that is kept of those up to a time; none if there is no such state.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn updates_at(&self, time: Timestamp) -> Result<Vec<Bytes>, StoreError> {
        if let Some(parts) = self.text.parts_at(time) {
            return self.updates(parts);
        }
        let versions = self
            .text
            .versions()
            .into_iter()
            .filter(|version| version.time() <= time);
        versions
            .filter_map(|version| self.version(&version).transpose())
            .take(1)
            .collect()
    }

    /// The update of a version, unless it is no longer kept.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn version(&self, version: &Version) -> Result<Option<Bytes>, StoreError> {
        let slots = query::root(self.read, self.collection, &version.key())?;
        Ok(slots
            .iter()
            .flat_map(|(path, slot)| piece::of_slot(path, slot))
            .map(|piece| piece.value)
            .next())
    }
}
