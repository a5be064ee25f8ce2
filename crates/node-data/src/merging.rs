//! Puts what merge functions answer into slots that were read, and compares two policies.

use atoll_core::intent::{Action, Rejection};
use atoll_core::merge::Merged;
use atoll_core::permission::Verb;
use atoll_core::selector::MergedField;
use atoll_core::state::SlotName;
use atoll_node_host::memory::{GrowingList, MemoryError, Pool, Reservation, WRITE_COPIES};
use atoll_store::command::Request;
use atoll_store::engine::Read;
use atoll_store::kinds;
use bytes::Bytes;

use atoll_core::view::{self, Lens};
use atoll_core::{CollectionSpec, Key, UpdateDelete, merge, types};
use atoll_store::query::{self, PageBounds, Slots};

use super::metered::VALUE_COPIES;
use super::{Data, DataError, lens};

/// What one page of a preview looks at.
const PREVIEW_KEYS: usize = 5000;
const PREVIEW_BYTES: usize = 4 << 20;
/// And how many keys in conflict, each of which may run two functions.
const PREVIEW_CONFLICTS: usize = 100;

/// A page ends once the results of merge functions have added this much to its stored values.
const PAGE_RESULT_BYTES: usize = 4 << 20;

/// The merged values that the conditions of one request may add to the Raft log.
const CONDITION_BYTES_MAX: usize = 4 << 20;

/// The same for the merged values that a request replaces. The command must fit into a Raft message.
const MERGED_BYTES_MAX: usize = 128 << 20;
/// A large command has twice the copies of a small one.
const MERGED_COPIES: usize = 2 * WRITE_COPIES;

/// A key that another policy would show differently.
pub struct Difference<T> {
    pub key: Key,
    pub before: T,
    pub after: T,
    pub failure: Option<String>,
}

impl Data {
    /// Answers with the first failure of the function. The slots that it fails on stay as they are.
    ///
    /// `memory` covers the slots, and grows with results that are larger.
    pub(crate) async fn merge(
        &self,
        lens: &Lens<'_>,
        key: &Key,
        slots: &mut Slots,
        memory: &mut Reservation,
    ) -> Result<Option<String>, DataError> {
        self.merge_keys(&mut [(*lens, key, slots)], memory).await
    }

    /// [`Data::hold_response`] for the argument of [`Data::merge_keys`].
    pub(crate) fn hold_keys(
        &self,
        keys: &[(Lens<'_>, &Key, &mut Slots)],
    ) -> Result<Reservation, DataError> {
        self.hold_response((keys.iter()).map(|(lens, _, slots)| (lens.spec.data_type, &**slots)))
    }

    /// [`Data::merge`] for several keys that are held together.
    pub(crate) async fn merge_keys(
        &self,
        keys: &mut [(Lens<'_>, &Key, &mut Slots)],
        memory: &mut Reservation,
    ) -> Result<Option<String>, DataError> {
        let (mut results, mut failure) = (GrowingList::new(memory, 0), None);
        for (position, (lens, key, slots)) in keys.iter().enumerate() {
            if lens.spec.rules.merge.is_none() {
                continue;
            }
            for mut contest in merge::contests(lens, slots) {
                let (path, slot) = &slots[contest.slot];
                let at = SlotName::root(&lens.spec.name, key).at(path.clone());
                let plan: Option<merge::Plan> = contest.plan.take();
                match beside(&mut results, || self.merge_slot(lens, &at, plan.as_ref())).await? {
                    Ok(Some(merged)) => {
                        let added: usize = merged.data.len().saturating_sub(slot.value_bytes());
                        results.push((position, contest, merged), VALUE_COPIES * added)?;
                    }
                    Ok(None) => {}
                    Err(why) => failure = failure.or(Some(why)),
                }
            }
        }
        for (position, contest, merged) in results.finish()? {
            contest.settle(keys[position].2, &merged);
        }
        Ok(failure)
    }

    pub(super) fn has_functions_for(&self, request: &Request) -> bool {
        let catalog = self.node().catalog();
        let mut runs = (request.intents).chunk_by(|a, b| a.collection == b.collection);
        runs.any(|run| (catalog.lens(&run[0].collection)).is_some_and(|lens| lens.merges_changes()))
    }

    /// The merged values that a request replaces. They are the bases of later merges.
    ///
    /// The reservation covers the values until they are committed. The request already holds `held_bytes`.
    pub(super) async fn seen_merged(
        &self,
        request: &Request,
        held_bytes: usize,
    ) -> Result<(Vec<Merged>, Reservation), DataError> {
        let catalog = self.node().catalog();
        let (mut memory, mut bytes) = (self.memory().empty(Pool::Clients), 0_usize);
        let mut all: GrowingList<'_, Merged> = GrowingList::new(&mut memory, held_bytes);
        for (place, intent) in request.intents.iter().enumerate() {
            let writes = !matches!(intent.action, Action::Delete | Action::Check);
            let lens = catalog.lens(&intent.collection);
            let Some(lens) = lens.filter(|lens| writes && lens.merges_changes()) else {
                continue;
            };
            let root = SlotName::root(&intent.collection, &intent.key);
            let load = || async {
                let name = root.clone();
                let read = move |read: &dyn Read| query::slots(read, &name.collection, &name.key);
                let (slots, applied) = self.read_items(1, read, Ok).await?;
                Ok((self.hold_slots([&slots])?, slots, applied))
            };
            let (loaded, slots, applied) = beside(&mut all, load).await?;
            for (path, slot) in slots.iter().filter(|(path, _)| !lens.spec.indexes(path)) {
                let Some(seen) = merge::seen(slot, intent.context.as_ref().unwrap_or(&applied))
                else {
                    continue;
                };
                let at = root.at(path.clone());
                let merged = match seen.plan.as_ref().filter(|plan| plan.versions.len() > 1) {
                    Some(plan) => {
                        beside(&mut all, || self.merge_slot(&lens, &at, Some(plan))).await?
                    }
                    None => Ok(None),
                };
                let mut one = Merged {
                    intent: place,
                    path: at.path,
                    point: seen.point,
                    value: merged.ok().flatten().unwrap_or(seen.newest),
                };
                bytes += one.size();
                if bytes > MERGED_BYTES_MAX {
                    let detail = format!(
                        "the keys have more than {MERGED_BYTES_MAX} bytes of merged values, counted for each operation; split the batch"
                    );
                    return Err(Rejection::TooLarge(detail).into());
                }
                let needed: usize = MERGED_COPIES * bytes;
                (self.memory()).check(Pool::Clients, held_bytes + loaded.bytes() + needed)?;
                // A slice would keep the whole record in memory.
                one.value.data = Bytes::copy_from_slice(&one.value.data);
                let item_bytes: usize = MERGED_COPIES * one.size();
                all.push(one, item_bytes)?;
            }
        }
        Ok((all.finish()?, memory))
    }

    /// Gives selector conditions the merged values that a reader would see.
    pub(super) async fn merge_for_conditions(
        &self,
        request: &mut Request,
    ) -> Result<(), DataError> {
        let (catalog, mut bytes) = (self.node().catalog(), 0);
        for intent in &mut request.intents {
            let lens = catalog
                .lens(&intent.collection)
                .filter(Lens::merges_changes);
            let (Some(lens), Some(condition)) = (lens, &mut intent.condition) else {
                continue;
            };
            let filter = condition.filter(lens.spec)?;
            let root = SlotName::root(&intent.collection, &intent.key);
            let name = root.clone();
            let read = move |read: &dyn Read| query::slots(read, &name.collection, &name.key);
            let (mut slots, _) = self.read_items(1, read, Ok).await?;
            slots.retain(|(path, _)| filter.needs(path));
            slots.shrink_to_fit();
            let _memory = self.hold_slots([&slots])?;
            for contest in merge::contests(&lens, &slots) {
                let field = &slots[contest.slot];
                let at = root.at(field.0.clone());
                let merged = self.merge_slot(&lens, &at, contest.plan.as_ref()).await?;
                let value = merged.ok().flatten();
                bytes += 32 + value.as_ref().map_or(0, |value| value.data.len());
                if bytes > CONDITION_BYTES_MAX {
                    let detail = "the conditions name too many merged values; split the batch, or use If-Match";
                    return Err(Rejection::TooLarge(detail.into()).into());
                }
                let fingerprint = view::fingerprint(std::slice::from_ref(field));
                condition.merged.push(MergedField { fingerprint, value });
            }
        }
        Ok(())
    }

    /// Looks at some keys from `start` on, as they are shown now and as `new` would show them. Also answers where to go on.
    pub async fn preview<T>(
        &self,
        new: &CollectionSpec,
        start: Bytes,
        show: fn(&Lens<'_>, &Key, &Slots) -> T,
    ) -> Result<(Vec<Difference<T>>, Option<Key>), DataError> {
        self.check_right(Verb::Read, &new.name, "")?;
        let catalog = self.node().catalog();
        let old = lens(&catalog, &new.name)?;
        let new = Lens { spec: new, ..old };
        let (mut keys, mut next) = self.keys_with_siblings(old.spec.clone(), start).await?;
        if let Some((key, _)) = keys.get(PREVIEW_CONFLICTS) {
            next = Some(key.clone());
            keys.truncate(PREVIEW_CONFLICTS);
        }
        let mut differences = Vec::new();
        // Each key is shown under both policies.
        let twice = (keys.iter()).flat_map(|(_, slots)| [(old.spec.data_type, slots); 2]);
        let mut memory: Reservation = self.hold_response(twice)?;
        let memory_max: usize = page_memory_max(&memory);
        for (key, mut before) in keys {
            if memory.bytes() > memory_max {
                next = Some(key);
                break;
            }
            let mut after = before.clone();
            self.merge(&old, &key, &mut before, &mut memory).await?;
            let failure = self.merge(&new, &key, &mut after, &mut memory).await?;
            if failure.is_some() || types::answer(&old, &before) != types::answer(&new, &after) {
                differences.push(Difference {
                    before: show(&old, &key, &before),
                    after: show(&new, &key, &after),
                    key,
                    failure,
                });
            }
        }
        Ok((differences, next))
    }

    async fn keys_with_siblings(
        &self,
        mut spec: CollectionSpec,
        start: Bytes,
    ) -> Result<query::Page, DataError> {
        spec.update_delete = UpdateDelete::UpdateWins; // shows every key that any policy does
        let catalog = self.node().catalog();
        lens(&catalog, &spec.name)?;
        let bounds = PageBounds {
            start,
            limit: PREVIEW_KEYS,
            bytes_max: PREVIEW_BYTES,
            now_ms: self.node().time().expiry_time(),
            ..PageBounds::default()
        };
        self.long_read(
            crate::Retains::Response,
            move |_, read| match catalog.lens(&spec.name) {
                Some(declared) => kinds::page(
                    read,
                    &Lens {
                        spec: &spec,
                        ..declared
                    },
                    &bounds,
                ),
                None => Ok((Vec::new(), None)),
            },
            |_, (mut keys, next): query::Page, _| {
                keys.retain(|(_, slots)| slots.iter().any(|(_, slot)| slot.siblings.len() > 1));
                Ok((keys, next))
            },
        )
        .await
    }
}

/// Runs a step that builds an item of `list`. If the list itself leaves too little memory, discards the list and repeats the step.
async fn beside<T, R, F: Future<Output = Result<R, DataError>>>(
    list: &mut GrowingList<'_, T>,
    step: impl Fn() -> F,
) -> Result<R, DataError> {
    loop {
        match step().await {
            // A list is discarded at most once.
            Err(DataError::Memory(MemoryError::Busy) | DataError::FunctionsBusy)
                if list.discard() => {}
            result => return result,
        }
    }
}

/// Adds `bytes` of a function's result, and their rendered forms, to a read's reservation.
pub(super) fn hold_result(memory: &mut Reservation, bytes: usize) -> Result<(), DataError> {
    let mut results: GrowingList<'_, ()> = GrowingList::new(memory, 0);
    results.push((), VALUE_COPIES * bytes)?;
    results.finish()?;
    Ok(())
}

/// The size of a page's reservation beyond which the page takes no further key or row. `memory` covers the stored values.
pub(super) fn page_memory_max(memory: &Reservation) -> usize {
    memory.bytes() + VALUE_COPIES * PAGE_RESULT_BYTES
}
