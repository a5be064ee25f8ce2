//! Keys in order, from one snapshot.

use std::sync::Arc;

use atoll_core::view::Lens;
use atoll_core::{CollectionName, Key, VersionVector};
use atoll_store::engine::Read;
use atoll_store::query::{self, Page, PageBounds, Slots};

use super::{Data, DataError, lens};

impl Data {
    /// Reads a page of keys. `show` makes the answer of them, and of the key that the next page begins with.
    pub(crate) async fn list<T: Send + 'static>(
        &self,
        collection: CollectionName,
        bounds: PageBounds,
        show: impl FnOnce(&Lens<'_>, Vec<(Key, Slots)>, Option<Key>) -> T + Send + 'static,
    ) -> Result<(T, VersionVector), DataError> {
        let catalog = self.node().catalog();
        lens(&catalog, &collection)?;
        let (limit, declared, name) = (bounds.limit, Arc::clone(&catalog), collection.clone());
        let page = move |read: &dyn Read| match declared.lens(&name) {
            Some(lens) => query::page(read, &lens, &bounds),
            None => Ok(Page::default()),
        };
        let show = move |(keys, next)| Ok(show(&lens(&catalog, &collection)?, keys, next));
        self.read_items(limit, page, show).await
    }
}
