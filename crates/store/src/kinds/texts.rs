//! The keys of versions are no keys, and a fold is no change.

use atoll_core::text::{Notice, VERSION_KEYS};
use atoll_core::view::Lens;
use atoll_core::{CollectionName, Key, Operation};

use super::Kind;
use crate::engine::Read;
use crate::error::StoreError;
use crate::query::{self, Page, PageBounds, Slots};
use crate::texts::Reader;

type Found<T> = Result<T, StoreError>;

pub(super) struct Texts;

impl Kind for Texts {
    fn shown(
        &self,
        _: &dyn Read,
        _: &CollectionName,
        key: &Key,
        stored: Slots,
    ) -> Found<Option<Slots>> {
        Ok((!key.as_str().starts_with(VERSION_KEYS)).then_some(stored))
    }

    fn page(&self, read: &dyn Read, lens: &Lens<'_>, bounds: &PageBounds) -> Found<Page> {
        query::page_of_slots(read, lens, bounds, Some(VERSION_KEYS.as_bytes()))
    }

    /// Folds remove pieces of a text, and a deleted one keeps them.
    fn shows_removals(&self) -> bool {
        false
    }

    fn is_change(&self, operation: &Operation) -> bool {
        Notice::of(operation).is_some()
    }

    fn deletes_key(&self, read: &dyn Read, _: Option<Lens<'_>>, of: &Operation) -> Found<bool> {
        Ok(Notice::of(of) == Some(Notice::Delete)
            && Reader::open(read, &of.collection, &of.key)?
                .text
                .is_deleted())
    }
}
