//! Keys as they are at one instant.

use std::collections::HashMap;
use std::sync::Arc;

use atoll_core::permission::Verb;
use atoll_core::view::Lens;
use atoll_core::{CollectionName, Key, VersionVector, expiry};
use atoll_node_region::state_rpc::comparing::Range;
use atoll_store::engine::Read;
use atoll_store::kinds;
use atoll_store::query::{self, Slots};
use atoll_store::records::slot_key;
use atoll_store::{Catalog, StoreError, footprint, recount};

use super::{Data, DataError, Retains, lens};

/// Slots that are read on the threads that serve requests: going to another one takes as long as reading some of them.
const READ_AT_ONCE_BYTES: usize = 64 << 10;

/// What there is of one key.
pub struct Found<'a> {
    pub lens: &'a Lens<'a>,
    pub slots: &'a Slots,
    /// How far the state was.
    pub vector: &'a VersionVector,
    /// Why the merge function has failed on it.
    pub failure: Option<&'a str>,
}

/// What a reader wants beside the key's value.
#[derive(Clone, Copy, Default, serde::Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Wanted {
    /// All versions; those of a Register as they are stored.
    pub siblings: bool,
    /// Also a Document that is soft-deleted.
    deleted: bool,
}

impl Data {
    /// Reads one key. `show` makes the answer of it.
    pub async fn read<T: Send + 'static>(
        &self,
        collection: CollectionName,
        key: Key,
        wanted: Wanted,
        show: impl Fn(&Found<'_>) -> T + Send + 'static,
    ) -> Result<T, DataError> {
        self.check_right(Verb::Read, &collection, key.as_str())?;
        let catalog = self.node().catalog();
        let view = lens(&catalog, &collection)?;
        if wanted.deleted
            || (view.spec.rules.merge.is_some()
                && !(wanted.siblings && view.spec.data_type.is_one_slot()))
        {
            return Box::pin(self.read_with_rules(collection, key, wanted, show)).await;
        }
        if let Some(answer) = self.read_at_once(&view, &key, &show)? {
            return Ok(answer);
        }
        let (declared, name, asked) = (Arc::clone(&catalog), collection.clone(), key.clone());
        let shown_name = collection.clone();
        let read = self.long_read(
            Retains::Response,
            move |_, read| {
                declared
                    .lens(&name)
                    .map_or(Ok(Vec::new()), |lens| slots_of(read, &lens, &asked))
            },
            move |data, mut slots: Slots, vector| {
                data.hide_expired(&mut slots);
                Ok(show(&Found {
                    lens: &lens(&catalog, &shown_name)?,
                    slots: &slots,
                    vector: &vector,
                    failure: None,
                }))
            },
        );
        let shown = Box::pin(read).await;
        shown.inspect_err(|error| self.suspect(error, &collection, &key))
    }

    /// For slots that are changed before they are shown.
    async fn read_with_rules<T: Send + 'static>(
        &self,
        collection: CollectionName,
        key: Key,
        wanted: Wanted,
        show: impl Fn(&Found<'_>) -> T + Send + 'static,
    ) -> Result<T, DataError> {
        let (catalog, name, asked) = (self.node().catalog(), collection.clone(), key.clone());
        let (mut slots, vector) = self
            .read_items(
                1,
                move |read| {
                    catalog
                        .lens(&name)
                        .map_or(Ok(Vec::new()), |lens| slots_of(read, &lens, &asked))
                },
                Ok,
            )
            .await?;
        self.hide_expired(&mut slots);
        if let Some((_, root)) = slots.first_mut().filter(|_| wanted.deleted) {
            root.reveal();
        }
        let catalog = self.node().catalog();
        let view: Lens<'_> = lens(&catalog, &collection)?;
        let mut memory = self.hold_response([(view.spec.data_type, &slots)])?;
        let failure = self.merge(&view, &key, &mut slots, &mut memory).await?;
        let is_small = query::size_of(&slots) <= READ_AT_ONCE_BYTES;
        let answer = move |_: &Data| {
            Ok(show(&Found {
                lens: &lens(&catalog, &collection)?,
                slots: &slots,
                vector: &vector,
                failure: failure.as_deref(),
            }))
        };
        if is_small {
            answer(self)
        } else {
            self.run(answer).await
        }
    }

    pub(super) fn hide_expired(&self, slots: &mut Slots) {
        expiry::hide(slots, || self.node().time().expiry_time());
    }

    /// Has a key repaired soon that could not be read.
    fn suspect(&self, error: &DataError, collection: &CollectionName, key: &Key) {
        if matches!(error, DataError::Storage(StoreError::Record(_))) {
            self.node()
                .raft()
                .published
                .suspects
                .add(Range::below(slot_key::key_prefix(collection, key)));
        }
    }

    /// `None` when there is much to read.
    fn read_at_once<T>(
        &self,
        lens: &Lens<'_>,
        key: &Key,
        show: &impl Fn(&Found<'_>) -> T,
    ) -> Result<Option<T>, DataError> {
        let Some(_load) = self.0.record_loads.try_begin() else {
            return Ok(None);
        };
        let (slots, vector) = self
            .short_read(|read| {
                if footprint::huge_load_bytes(read, [(&lens.spec.name, key)]) > 0 {
                    return Ok(None);
                }
                kinds::of(lens.spec.data_type).slots(read, lens, key, READ_AT_ONCE_BYTES)
            })
            .inspect_err(|error| self.suspect(error, &lens.spec.name, key))?;
        let answer = slots.map(|mut slots| {
            self.hide_expired(&mut slots);
            show(&Found {
                lens,
                slots: &slots,
                vector: &vector,
                failure: None,
            })
        });
        Ok(answer)
    }

    /// Reads several keys at one instant, of any collections. `show` makes an item of each, and says how many bytes it
    /// has; beyond `bytes_max` of them there is no answer.
    ///
    /// A repeated key is read once, because a short item can take long to read, for example if the key is deleted.
    pub async fn read_many<T: Clone + Send + 'static>(
        &self,
        keys: Vec<(CollectionName, Key)>,
        bytes_max: usize,
        show: impl Fn(&Lens<'_>, &Key, &Slots) -> (T, usize) + Send + 'static,
    ) -> Result<(Vec<T>, VersionVector), DataError> {
        let (distinct, positions) = without_repeats(keys);
        let sized = move |lens: &Lens<'_>, key: &Key, slots: &Slots| -> ((T, usize), usize) {
            let (item, bytes) = show(lens, key, slots);
            ((item, bytes), bytes)
        };
        let (items, vector) = self.read_distinct(distinct, bytes_max, sized).await?;
        if items.len() == positions.len() {
            return Ok((items.into_iter().map(|(item, _)| item).collect(), vector));
        }
        let repeated = positions.iter().map(|at| &items[*at]);
        if repeated.clone().map(|(_, bytes)| bytes).sum::<usize>() > bytes_max {
            return Err(DataError::AnswerTooLarge { limit: bytes_max });
        }
        Ok((repeated.map(|(item, _)| item.clone()).collect(), vector))
    }

    /// Returns one item for each key.
    async fn read_distinct<T: Send + 'static>(
        &self,
        keys: Vec<(CollectionName, Key)>,
        bytes_max: usize,
        show: impl Fn(&Lens<'_>, &Key, &Slots) -> (T, usize) + Send + 'static,
    ) -> Result<(Vec<T>, VersionVector), DataError> {
        let (catalog, mut merges) = (self.node().catalog(), false);
        for (collection, key) in &keys {
            self.check_right(Verb::Read, collection, key.as_str())?;
            merges |= lens(&catalog, collection)?.spec.rules.merge.is_some();
        }
        if !merges {
            return self.read_all(catalog, keys, bytes_max, false, show).await;
        }
        let stored = |_: &Lens<'_>, _: &Key, slots: &Slots| (slots.clone(), query::size_of(slots));
        let (mut all, vector) = self
            .read_all(Arc::clone(&catalog), keys.clone(), bytes_max, true, stored)
            .await?;
        let mut loaded = Vec::with_capacity(keys.len());
        for ((collection, key), slots) in keys.iter().zip(&mut all) {
            loaded.push((lens(&catalog, collection)?, key, slots));
        }
        let mut memory = self.hold_keys(&loaded)?;
        Box::pin(self.merge_keys(&mut loaded, &mut memory)).await?;
        let items = self.run(move |_| {
            keys.iter()
                .zip(&all)
                .map(|((collection, key), slots)| {
                    Ok(show(&lens(&catalog, collection)?, key, slots).0)
                })
                .collect()
        });
        Ok((items.await?, vector))
    }

    async fn read_all<T: Send + 'static>(
        &self,
        catalog: Arc<Catalog>,
        keys: Vec<(CollectionName, Key)>,
        bytes_max: usize,
        copies_slots: bool,
        show: impl Fn(&Lens<'_>, &Key, &Slots) -> (T, usize) + Send + 'static,
    ) -> Result<(Vec<T>, VersionVector), DataError> {
        let (count, data) = (keys.len(), self.clone());
        let is_replaying = self.is_replaying();
        let read_all = move |read: &dyn Read| {
            let (mut items, mut bytes) = (Vec::with_capacity(keys.len()), 0);
            for (position, (collection, key)) in keys.iter().enumerate() {
                // A key that fails to load counts itself, but not its copy.
                let rest = &keys[position + usize::from(!copies_slots)..];
                let count_rest = || count_keys(read, &catalog, rest, copies_slots);
                let Some(lens) = catalog.lens(collection) else {
                    continue;
                };
                let mut slots = slots_of(read, &lens, key).inspect_err(|_| count_rest())?;
                if is_replaying && slots.is_empty() {
                    return Ok(Err(DataError::Lagging));
                }
                data.hide_expired(&mut slots);
                if copies_slots {
                    let copy_bytes = footprint::overhead_bytes(&slots) + query::size_of(&slots);
                    if let Err(error) = read.reserve_memory(2 * copy_bytes) {
                        drop(slots);
                        count_rest();
                        return Err(StoreError::from(error));
                    }
                    read.keep_memory(copy_bytes)?;
                }
                let (item, size) = show(&lens, key, &slots);
                bytes += size;
                if bytes > bytes_max {
                    return Ok(Err(DataError::AnswerTooLarge { limit: bytes_max }));
                }
                items.push(item);
            }
            Ok(Ok(items))
        };
        self.read_items(count, read_all, |items| items).await
    }
}

/// The distinct keys in their original order, and the position of each of `keys` among them.
fn without_repeats(keys: Vec<(CollectionName, Key)>) -> (Vec<(CollectionName, Key)>, Vec<usize>) {
    let mut known: HashMap<(CollectionName, Key), usize> = HashMap::with_capacity(keys.len());
    let mut distinct: Vec<(CollectionName, Key)> = Vec::with_capacity(keys.len());
    let mut positions: Vec<usize> = Vec::with_capacity(keys.len());
    for key in keys {
        positions.push(*known.entry(key).or_insert_with_key(|new| {
            distinct.push(new.clone());
            distinct.len() - 1
        }));
    }
    (distinct, positions)
}

/// [Counts](recount) the remaining keys of a rejected read, because a later one can be larger.
fn count_keys(
    read: &dyn Read,
    catalog: &Catalog,
    keys: &[(CollectionName, Key)],
    copies_slots: bool,
) {
    let mut copied_bytes: usize = 0;
    for (collection, key) in keys {
        let Some(lens) = catalog.lens(collection) else {
            continue;
        };
        let bytes: usize = recount::key(read, lens.spec.data_type, collection, key, 0);
        if copies_slots {
            copied_bytes += bytes;
            read.count_rejected(&mut |counting: &dyn Read| {
                let _ = counting.reserve_memory(copied_bytes + bytes);
            });
        }
    }
}

/// The slots that make up a key.
pub(super) fn slots_of(read: &dyn Read, lens: &Lens<'_>, key: &Key) -> Result<Slots, StoreError> {
    let slots = kinds::of(lens.spec.data_type).slots(read, lens, key, usize::MAX)?;
    Ok(slots.unwrap_or_default())
}
