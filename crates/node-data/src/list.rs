//! Keys in order, of themselves or of a declared field, from one snapshot.

use std::sync::Arc;

use atoll_core::intent::{Refusal, Rejection};
use atoll_core::permission::Verb;
use atoll_core::view::Lens;
use atoll_core::{CollectionName, Key, Path, VersionVector};
use atoll_store::engine::Read;
use atoll_store::lookup::{self, Lookup};
use atoll_store::query::{PageBounds, Slots};
use atoll_store::records::index::Index;
use atoll_store::{StoreError, kinds};

use super::merging::page_memory_max;
use super::{Data, DataError, lens};

type Keys = Vec<(Key, Slots)>;

pub(super) fn bounds_up_to(bounds: &PageBounds, keys_max: usize) -> PageBounds {
    PageBounds {
        limit: bounds.limit.min(keys_max),
        ..bounds.clone()
    }
}

pub(super) fn lookup_up_to(lookup: &Lookup, keys_max: usize) -> Lookup {
    Lookup {
        limit: lookup.limit.min(keys_max),
        ..lookup.clone()
    }
}

impl Data {
    /// Reads a page of keys. `show` makes the answer of them, and of the key that the next page begins with.
    pub async fn list<T: Send + 'static>(
        &self,
        collection: CollectionName,
        bounds: PageBounds,
        with_values: bool,
        show: impl FnOnce(&Lens<'_>, Keys, Option<Key>) -> T + Send + 'static,
    ) -> Result<(T, VersionVector), DataError> {
        self.list_as_of(
            self.node().time().expiry_time(),
            collection,
            bounds,
            with_values,
            show,
        )
        .await
    }

    /// The time at which a bulk delete lists keys. Keys that only an unconfirmed clock hides would otherwise survive the delete.
    pub fn bulk_delete_time_ms(&self) -> u64 {
        let now_ms = self.node().time().expiry_time();
        self.expiry_in_doubt_since_ms()
            .map_or(now_ms, |ms| ms.min(now_ms))
    }

    /// A clock correction could restore the keys that expired after this time. `None` if removals can ignore expired keys.
    pub(crate) fn expiry_in_doubt_since_ms(&self) -> Option<u64> {
        let catalog = self.node().catalog();
        // The floor of a single region eventually follows a wrong clock.
        if catalog.level >= atoll_core::Level::EXPIRED_DELETES
            && catalog.regions.present().count() <= 1
        {
            return Some(0);
        }
        let time = self.node().host().clock.estimate();
        (!time.is_confirmed).then_some(time.earliest_ms)
    }

    /// Like [`Data::list`], without the keys that have expired by `now_ms`.
    pub(crate) async fn list_as_of<T: Send + 'static>(
        &self,
        now_ms: u64,
        collection: CollectionName,
        mut bounds: PageBounds,
        with_values: bool,
        show: impl FnOnce(&Lens<'_>, Keys, Option<Key>) -> T + Send + 'static,
    ) -> Result<(T, VersionVector), DataError> {
        self.check_right(
            Verb::Read,
            &collection,
            &String::from_utf8_lossy(&bounds.prefix),
        )?;
        bounds.now_ms = now_ms;
        bounds.names_only = !with_values;
        let limit: usize = bounds.limit;
        let read = move |read: &dyn Read, lens: &Lens<'_>, keys_max: usize| {
            kinds::page(read, lens, &bounds_up_to(&bounds, keys_max)).map(Ok)
        };
        self.page(collection, limit, with_values, read, show).await
    }

    /// The same in order of a field.
    pub async fn find<T: Send + 'static>(
        &self,
        collection: CollectionName,
        field: &str,
        mut lookup: Lookup,
        show: impl FnOnce(&Lens<'_>, Keys, Option<Vec<u8>>) -> T + Send + 'static,
    ) -> Result<(T, VersionVector), DataError> {
        let index = self.prepare_lookup(&collection, field, &mut lookup)?;
        let (limit, with_values) = (lookup.limit, lookup.bytes_max.is_some());
        let read = move |read: &dyn Read, lens: &Lens<'_>, keys_max: usize| {
            if !lookup::is_whole(read, &index)? {
                return Ok(Err(Refusal::IndexBuilding.because(index.progress()).into()));
            }
            lookup_up_to(&lookup, keys_max)
                .read(read, lens, &index)
                .map(|matches| Ok((matches.keys, matches.next)))
        };
        self.page(collection, limit, with_values, read, show).await
    }

    /// Finds the index of a field, and limits the lookup to the keys that the caller can read now.
    pub(super) fn prepare_lookup(
        &self,
        collection: &CollectionName,
        field: &str,
        lookup: &mut Lookup,
    ) -> Result<Index, DataError> {
        lookup.under = self
            .bounds()?
            .map(|standing| standing.rights.readable(collection.as_str()));
        let some = lookup.under.iter().flatten().next();
        self.check_right(Verb::Read, collection, some.map_or("", String::as_str))?;
        lookup
            .under
            .take_if(|prefixes| prefixes.iter().any(String::is_empty));
        let (catalog, path) = (self.node().catalog(), Path::from_pointer(field));
        let spec = lens(&catalog, collection)?.spec;
        if catalog.has_revisions(collection) {
            return Err(Rejection::TypeMismatch(format!(
                "collection {collection} does not support this query; use POST /couch/{collection}/DATABASE/_find"
            ))
            .into());
        }
        let Some(index) = catalog
            .indexes
            .iter()
            .find(|index| {
                index.collection == *collection && Some(&index.field.path) == path.as_ref()
            })
            .cloned()
        else {
            let declared: Vec<_> = spec
                .rules
                .fields
                .iter()
                .map(|field| field.path.pointer())
                .collect();
            return Err(Rejection::InvalidValue(format!(
                "{field:.100} is not an indexed field of collection {collection}; the indexed fields are {declared:?}"
            ))
            .into());
        };
        lookup.now_ms = self.node().time().expiry_time();
        Ok(index)
    }

    /// `read` gets the most keys that it may return. A page whose merged values are too large is read again with fewer keys.
    pub(super) async fn page<N: Send + 'static, T: Send + 'static>(
        &self,
        collection: CollectionName,
        limit: usize,
        with_values: bool,
        read: impl Fn(&dyn Read, &Lens<'_>, usize) -> Result<Result<(Keys, N), DataError>, StoreError>
        + Send
        + Sync
        + 'static,
        show: impl FnOnce(&Lens<'_>, Keys, N) -> T + Send + 'static,
    ) -> Result<(T, VersionVector), DataError> {
        let catalog = self.node().catalog();
        let view = lens(&catalog, &collection)?;
        let (declared, name) = (Arc::clone(&catalog), collection.clone());
        let read = move |state: &dyn Read, keys_max: usize| match lens(&declared, &name) {
            Ok(lens) => read(state, &lens, keys_max),
            Err(error) => Ok(Err(error)),
        };
        let declared = Arc::clone(&catalog);
        let is_replaying = self.is_replaying();
        let show = move |(keys, next): (Keys, N)| {
            // The keys that are here stay readable, so that they can be saved after the loss of a Raft quorum.
            if is_replaying && keys.is_empty() {
                return Err(DataError::Lagging);
            }
            Ok(show(&lens(&declared, &collection)?, keys, next))
        };
        if !with_values || view.spec.rules.merge.is_none() {
            let read = move |state: &dyn Read| read(state, limit);
            return self.read_items(limit, read, |page| show(page?)).await;
        }
        let (read, mut keys_max) = (Arc::new(read), limit);
        'page: loop {
            let read = Arc::clone(&read);
            let read = move |state: &dyn Read| read(state, keys_max);
            let ((mut keys, next), vector) = self.read_items(limit, read, |page| page).await?;
            let loaded = keys.iter().map(|(_, slots)| (view.spec.data_type, slots));
            let mut memory = self.hold_response(loaded)?;
            let memory_max: usize = page_memory_max(&memory);
            for (position, (key, slots)) in keys.iter_mut().enumerate() {
                if memory.bytes() > memory_max && position < keys_max {
                    keys_max = position;
                    continue 'page;
                }
                Box::pin(self.merge(&view, key, slots, &mut memory)).await?;
            }
            return Ok((self.run(|_| show((keys, next))).await?, vector));
        }
    }
}
