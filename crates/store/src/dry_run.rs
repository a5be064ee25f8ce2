//! Drafts a write on a snapshot, to check its memory before it is logged.
//!
//! Below level 10, apply must accept whatever a node of an earlier version accepts, so apply cannot enforce an [`Allowance`].
//! A dry run is an estimate: it sees neither queued writes nor the effects of the request's earlier operations.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};

use atoll_core::entry::SETTLED_WRITE_BYTES;
use atoll_core::expand::{Failure, expand};
use atoll_core::expiry::parts::ExpiredKey;
use atoll_core::extent::{Extent, REMOVALS_MEMORY_MAX};
use atoll_core::intent::{Action, Intent, Rejection};
use atoll_core::state::{ReadState as _, SlotName};
use atoll_core::types::mixed::Batch;
use atoll_core::view::Lens;
use atoll_core::{Allowance, DataType, Entry, Operation, ReplicaId, Timestamp};

use crate::engine::{MemoryEngine, Read};
use crate::mixed::Space;
use crate::transaction::{Limits, Transaction};
use crate::{Catalog, StoreError, query};

const LIMITS: Limits = Limits::of(8 << 20);
/// Each operation finds its key unchanged, so after this much work, repeats of a large key are drafted on an empty key.
const REPEATED_WORK_MAX: usize = 256 << 20;
/// The memory of decoded counter resets, relative to their bytes in an entry.
const RESET_EXPANSION: usize = 6;
/// The memory of a hash in a `BTreeSet`.
const HASH_BYTES: usize = 16;

/// The drafts of one request. Each field stays within the limits of an entry if the request does.
/// Their sum does not, because drafts of one key can remove the same slots.
#[derive(Default)]
struct Totals {
    first_operations: Extent,
    /// The first PUT or delete of each key, if it follows other operations.
    later_replacements: Extent,
    estimated_removals: Extent,
}

/// The writes of one request to one key.
#[derive(Default)]
struct KeyWrites {
    is_repeated: bool,
    operations: usize,
    /// Hashes of paths. Apply removes a slot only once, however many operations name it.
    removed: BTreeSet<u64>,
    /// Hashes of the names that estimated operations have removed. Each Map field is scanned for them only once.
    removed_names: BTreeSet<u64>,
    others: usize,
    is_replaced: bool,
}

impl KeyWrites {
    fn hashes(&self) -> usize {
        self.removed.len() + self.removed_names.len()
    }

    fn add(&mut self, operation: &Operation) {
        self.add_removals(operation);
        self.others += operation.writes.stream().filter(|w| !w.deletes()).count();
    }

    fn add_removals(&mut self, operation: &Operation) {
        for write in operation.writes.stream().filter(|w| w.deletes()) {
            self.removed.insert(hash(write.path().as_bytes()));
        }
    }

    /// The removals of an estimated operation, without the names that earlier ones had.
    /// They have no context, so they include all that a later removal of the same name could see.
    fn new_removals(&mut self, intent: &Intent) -> Option<Intent> {
        let removals: Action = intent
            .action
            .removals(|name| self.removed_names.insert(hash(name)))?;
        // The limit on paths grows with the text, so the text keeps its length.
        let mut text: Vec<u8> = removals.payload().to_vec();
        text.resize(text.len().max(intent.action.size()), b' ');
        let (collection, key) = (intent.collection.clone(), intent.key.clone());
        Some(Intent::new(collection, key, Action::Ops(text.into())))
    }
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

/// Whether the memory of a write can depend on stored data.
#[must_use]
pub fn is_needed(catalog: &Catalog, intents: &[Intent]) -> bool {
    intents.iter().any(|intent| {
        matches!(intent.action, Action::Redis(_)) || lens_to_check(catalog, intent).is_some()
    })
}

/// Whether a write may load whole keys, so that its memory grows without limit with earlier writes.
#[must_use]
pub fn loads_whole_keys(catalog: &Catalog, intents: &[Intent]) -> bool {
    intents
        .first()
        .is_some_and(|first| matches!(first.action, Action::Redis(_)))
        && intents
            .iter()
            .filter_map(|intent| catalog.collections.get(&intent.collection))
            .any(|spec| matches!(spec.data_type, DataType::Set | DataType::Map))
}

/// Checks that a write fits into `allowance`. Apply reports all other errors.
///
/// # Errors
/// [`Rejection::NeedsMemory`].
pub fn check(
    read: &dyn Read,
    catalog: &Catalog,
    intents: &[Intent],
    now_ms: u64,
    allowance: Allowance,
) -> Result<(), Rejection> {
    let mut tx = Transaction::new(read, now_ms);
    tx.limit(LIMITS, None);
    if let Ok(Some(batch)) = Batch::of(intents) {
        let space = Space::for_dry_run(&tx, catalog, allowance);
        return memory_error(space.draft(&batch.scope, now_ms, |mut draft| {
            batch.run(&mut draft)?;
            draft.into_intents()
        }));
    }
    memory_error(
        query::applied(read)
            .map_err(Failure::State)
            .and_then(|applied| {
                let now = Timestamp::from_millis(now_ms);
                let entry = Entry::next(ReplicaId(0), &applied.vector, now, now, catalog.level);
                let expired = check_expired(&tx, catalog, intents, now_ms, allowance)?;
                check_operations(&tx, catalog, intents, &entry, &expired, allowance)
            }),
    )
}

/// Returns the expired keys, which apply removes with one entry before the write.
fn check_expired(
    tx: &Transaction<'_>,
    catalog: &Catalog,
    intents: &[Intent],
    now_ms: u64,
    allowance: Allowance,
) -> Result<BTreeSet<SlotName>, Failure<StoreError>> {
    let mut swept = BTreeSet::<SlotName>::new();
    let (mut expired, mut reset_bytes) = (BTreeSet::<SlotName>::new(), 0_usize);
    for intent in intents {
        if lens_to_check(catalog, intent).is_none() {
            continue;
        }
        let root = SlotName::root(&intent.collection, &intent.key);
        let slot = tx.slot(&root).map_err(Failure::State)?;
        if slot.expires().is_none_or(|expires| expires.at > now_ms) {
            continue;
        }
        expired.insert(root.clone());
        if intent.action != Action::Delete
            && swept.insert(root.clone())
            && let Some(key) = ExpiredKey::of(&root, &slot, None)
        {
            reset_bytes += key.size(tx).map_err(Failure::State)?.reset_bytes;
            allowance.check(RESET_EXPANSION * reset_bytes)?;
        }
    }
    Ok(expired)
}

/// Stops at the limits of an entry. Apply may get further, so the allowance must then cover the largest operation.
fn check_operations(
    tx: &Transaction<'_>,
    catalog: &Catalog,
    intents: &[Intent],
    entry: &Entry,
    expired: &BTreeSet<SlotName>,
    allowance: Allowance,
) -> Result<(), Failure<StoreError>> {
    let no_data = MemoryEngine::default();
    let empty = Transaction::new(&no_data, entry.time.millis());
    let mut keys = BTreeMap::<SlotName, KeyWrites>::new();
    for intent in intents {
        keys.entry(SlotName::root(&intent.collection, &intent.key))
            .and_modify(|key| key.is_repeated = true)
            .or_default();
    }
    let (totals, mut repeated_work, mut hashes) = (Totals::default(), 0_usize, 0_usize);
    for intent in intents {
        let root = SlotName::root(&intent.collection, &intent.key);
        let Some(lens) = lens_to_check(catalog, intent) else {
            continue;
        };
        let is_expired: bool = expired.contains(&root);
        let key: &mut KeyWrites = keys.entry(root).or_default();
        key.operations += 1;
        let held_bytes: usize = HASH_BYTES * hashes;
        hashes -= key.hashes();
        let (is_repeat, extent) = (key.operations > 1, Extent::within(allowance, held_bytes));
        let is_first_replacement: bool = matches!(intent.action, Action::Put(_) | Action::Delete)
            && !std::mem::replace(&mut key.is_replaced, true);
        let is_counted: bool = !is_repeat || is_first_replacement;
        let is_estimated: bool = !is_counted && repeated_work > REPEATED_WORK_MAX;
        let state: &Transaction<'_> = if is_expired || is_estimated {
            &empty
        } else {
            tx
        };
        if is_estimated && !is_expired {
            // A draft on an empty key removes nothing.
            key.others += intent.action.null_fields();
            let known_names: usize = key.removed_names.len();
            if let Some(removals) = key.new_removals(intent) {
                let removed: Extent = Extent::within(allowance, held_bytes);
                match expand(tx, lens, &removals, entry, &removed) {
                    Ok(operation) => key.add_removals(&operation),
                    failed @ Err(_) => memory_error(failed)?,
                }
                // Only a new name can cause a scan. The request's size bounds the other removals, which may repeat.
                if key.removed_names.len() > known_names
                    && totals.estimated_removals.include(&removed).is_err()
                {
                    return Ok(allowance.check(REMOVALS_MEMORY_MAX)?);
                }
            }
        }
        // A condition that fails now can hold in apply.
        let unconditional = Intent {
            precondition: None,
            condition: None,
            ..intent.clone()
        };
        let draft: Result<Operation, Failure<StoreError>> =
            expand(state, lens, &unconditional, entry, &extent);
        let total: &Extent = match (is_repeat, is_first_replacement) {
            (false, _) => &totals.first_operations,
            (true, true) => &totals.later_replacements,
            (true, false) => &Extent::default(),
        };
        // This precedes the draft's result, in which the limit on slots read can hide a lack of memory.
        if total.include(&extent).is_err() {
            return Ok(allowance.check(REMOVALS_MEMORY_MAX)?);
        }
        match draft {
            Ok(operation) if key.is_repeated => key.add(&operation),
            Ok(_) => {}
            Err(error @ Failure::Rejected(Rejection::TooLarge(_))) if !is_repeat => {
                return Err(error);
            }
            failed @ Err(_) => memory_error(failed)?,
        }
        allowance.check(SETTLED_WRITE_BYTES * (key.removed.len() + key.others))?;
        hashes += key.hashes();
        allowance.check(HASH_BYTES * hashes)?;
        if !is_counted {
            repeated_work += extent.take_work();
        }
    }
    Ok(())
}

/// The lens for an intent that changes a key of many slots.
fn lens_to_check<'a>(catalog: &'a Catalog, intent: &Intent) -> Option<Lens<'a>> {
    let lens: Lens<'a> = catalog.lens_to_write(&intent.collection)?;
    let data_type = lens.spec.data_type;
    let is_change: bool = matches!(
        intent.action,
        Action::Put(_) | Action::Patch(_) | Action::Touch | Action::Delete | Action::Ops(_)
    );
    (is_change && data_type.has_plain_keys() && !data_type.is_one_slot()).then_some(lens)
}

fn memory_error<T>(result: Result<T, Failure<StoreError>>) -> Result<(), Rejection> {
    match result.err() {
        Some(Failure::Rejected(error @ Rejection::NeedsMemory(_))) => Err(error),
        Some(Failure::Rejected(_) | Failure::State(_)) | None => Ok(()),
    }
}
