//! A document is its winning revision. Databases, local documents and chunks are no keys.

use atoll_core::revisions::{Database, keys};
use atoll_core::view::Lens;
use atoll_core::{CollectionName, Key, Operation};

use super::Kind;
use crate::engine::Read;
use crate::error::StoreError;
use crate::query::{Page, PageBounds, Slots};
use crate::revisions::winners;

type Found<T> = Result<T, StoreError>;

pub(super) struct Revisions;

impl Kind for Revisions {
    fn slots(&self, read: &dyn Read, lens: &Lens<'_>, key: &Key, _: usize) -> Found<Option<Slots>> {
        winners::slots(read, &lens.spec.name, key).map(Some)
    }

    fn shown(
        &self,
        read: &dyn Read,
        collection: &CollectionName,
        key: &Key,
        _: Slots,
    ) -> Found<Option<Slots>> {
        winners::slots(read, collection, key).map(Some)
    }

    fn page(&self, read: &dyn Read, lens: &Lens<'_>, bounds: &PageBounds) -> Found<Page> {
        winners::page(read, &lens.spec.name, bounds)
    }

    /// New revisions, and the delete of a whole database.
    fn is_change(&self, operation: &Operation) -> bool {
        match keys::parse(&operation.key) {
            Some((_, keys::Kind::Document)) => !operation.deletes(),
            Some((_, keys::Kind::Database)) => Database::is_deleted_by(operation),
            Some((_, keys::Kind::Local | keys::Kind::Owner)) | None => false,
        }
    }

    fn has_prefix_deletes(&self) -> bool {
        true
    }

    fn deletes_prefix(&self, operation: &Operation) -> bool {
        matches!(keys::parse(&operation.key), Some((_, keys::Kind::Database)))
            && Database::is_deleted_by(operation)
    }

    fn deletes_key(&self, read: &dyn Read, _: Option<Lens<'_>>, of: &Operation) -> Found<bool> {
        Ok(winners::slots(read, &of.collection, &of.key)?.is_empty())
    }
}
