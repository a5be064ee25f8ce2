//! Returning: a region that was removed brings back the entries that never reached the store.
//!
//! Each travels inside a new entry, which depends on all that the store has, so nothing that was forgotten is concurrent
//! with it. Its versions keep their dot, context and written time, so it replaces exactly what it had seen, and counts once.
//! See docs/develop/retention.md.

use std::sync::Arc;

use crate::content::Content;
use crate::counter::gc;
use crate::entry::{Entry, Operation, SlotWrite};
use crate::expiry;
use crate::hlc::Timestamp;
use crate::ids::Dot;
use crate::level::Level;
use crate::path::Path;
use crate::provenance::Keeps;
use crate::state::ReadState;
use crate::version_vector::VersionVector;

/// What an entry says of the one that it brings back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Returned {
    /// The dot of its versions. A region's vector covers it once the carrying entry is applied.
    pub dot: Dot,
    /// The level that it was written at.
    pub level: Level,
    /// The store has counted the same request already. The origin decides this: others may have forgotten the key.
    pub repeats: bool,
}

/// When a client wrote it. Returning keeps this time, so it tells two entries of one dot apart.
#[must_use]
pub fn written(entry: &Entry) -> Timestamp {
    entry.written.unwrap_or(entry.time)
}

/// Puts `old` into `entry`, the region's next one.
///
/// `forks` are the first dots that a region used a second time, after it was started from an old copy. What it wrote from
/// there on returns under the dots of the carrying entries.
///
/// # Errors
/// When the state cannot be read.
pub fn carry<S: ReadState>(
    state: &S,
    mut entry: Entry,
    old: Entry,
    repeats: bool,
    forks: &[Dot],
) -> Result<Entry, S::Error> {
    let is_forked = |dot: Dot| {
        forks
            .iter()
            .any(|fork| fork.replica == dot.replica && fork.seq <= dot.seq)
    };
    let (me, level) = (entry.dot.replica, old.version_level());
    entry.written = Some(written(&old));
    entry.returns = Some(Returned {
        dot: if is_forked(old.version_dot()) {
            entry.dot
        } else {
            old.version_dot()
        },
        level: old.version_level(),
        repeats: repeats || old.returns.is_some_and(|returned| returned.repeats),
    });
    entry.idempotency = old.idempotency;
    entry.generated = old.generated;
    entry.drops = old.drops;
    if entry.level >= Level::RESOLVERS {
        entry.resolver = old.resolver;
    }
    if entry.level >= Level::RETRIES
        && let Some(dropping) = entry.drops.as_deref_mut()
    {
        let seen = dropping.seen.as_ref().unwrap_or(&old.dependencies);
        dropping.seen = Some(without_forks(seen, forks, entry.dot).meet(&entry.dependencies));
    }
    entry.operations = old.operations;
    let origin = entry.version_dot().replica;
    let has_counter_gc = entry.level >= Level::COUNTER_GC;
    // An object that was born on a fork must not get the fields of one that the store has under the same dot. All such births
    // become the first dot of the carrying region, which made no object, and which every later lineage of that region covers.
    let renames_births = entry.level >= Level::EIGHTH && !forks.is_empty();
    let renamed = |birth: Dot| {
        if is_forked(birth) {
            Dot::new(me, 1)
        } else {
            birth
        }
    };
    for operation in &mut entry.operations {
        let seen = operation.context.as_ref().unwrap_or(&old.dependencies);
        operation.context = Some(without_forks(seen, forks, entry.dot).meet(&entry.dependencies));
        if renames_births {
            rename_lineage(operation, forks, entry.dot, renamed);
        }
        // An earlier carrier's discounts are decided again, for the twins that this store has.
        operation.merging.is_discounted = false;
        let root = operation.slot(&Path::root());
        operation.writes =
            operation
                .writes
                .flat_map::<Option<SlotWrite>, S::Error>(|mut write: SlotWrite| {
                    if matches!(write, SlotWrite::Retract { .. }) {
                        return Ok(None);
                    }
                    if renames_births && let SlotWrite::Assign { births, .. } = &mut write {
                        *births = births.iter().map(renamed).collect();
                    }
                    let at = root.at(write.path().clone());
                    if has_counter_gc {
                        gc::adapt_carried(state, &at, origin, &mut write)?;
                    }
                    if let SlotWrite::Reset { floors, .. } = &mut write
                        && floors
                            .extract_if(.., |f| is_forked(Dot::new(f.replica, f.position.seq)))
                            .count()
                            > 0
                    {
                        floors.extend(
                            state
                                .slot(&at)?
                                .counter
                                .floors()
                                .into_iter()
                                .filter(|f| f.replica == me),
                        );
                    }
                    Ok(Some(write))
                })?;
        if entry.level >= Level::EXPIRY_EVERYWHERE {
            expiry::keep_staying(state, operation, level)?;
        }
    }
    entry
        .operations
        .retain(|operation| level < Level::LIFETIMES || !operation.writes.is_empty());
    Ok(entry)
}

fn rename_lineage(
    operation: &mut Operation,
    forks: &[Dot],
    carrier: Dot,
    renamed: impl Fn(Dot) -> Dot + Copy,
) {
    if let Some(lineage) = &mut operation.lineage {
        let lineage = Arc::make_mut(lineage);
        lineage.known = without_forks(&lineage.known, forks, carrier);
        for root in &mut lineage.expired {
            root.known = without_forks(&root.known, forks, carrier);
            root.births = root.births.iter().map(renamed).collect();
        }
    }
}

/// Whoever had seen a fork has not seen the store's entries of those dots, but what has returned in their place.
fn without_forks(seen: &VersionVector, forks: &[Dot], carrier: Dot) -> VersionVector {
    let mut context = VersionVector::new();
    for (replica, seq) in seen.iter() {
        match forks
            .iter()
            .find(|fork| fork.replica == replica && fork.seq <= seq)
        {
            Some(fork) => {
                context.raise(Dot::new(replica, fork.seq - 1));
                context.raise(carrier);
            }
            None => context.raise(Dot::new(replica, seq)),
        }
    }
    context
}

/// Tombstones for all that `old` updates and that is no longer there. It was deleted and swept meanwhile, and must not come
/// back without a ledger row.
///
/// # Errors
/// When the state cannot be read.
pub fn tombstones<S: ReadState>(state: &S, old: &Entry) -> Result<Vec<Operation>, S::Error> {
    let mut operations = Vec::new();
    for operation in (old.operations.iter()).filter(|operation| !state.is_void(old, operation)) {
        let mut writes: Vec<SlotWrite> = Vec::new();
        for write in operation.writes.stream() {
            if let SlotWrite::Assign {
                path,
                content,
                creates: false,
                births,
                ..
            } = &*write
                && content.is_live()
                && !writes
                    .last()
                    .is_some_and(|above| path.as_bytes().starts_with(above.path().as_bytes()))
                && state.slot(&operation.slot(path))?.siblings.is_empty()
            {
                writes.push(SlotWrite::Assign {
                    path: path.clone(),
                    content: Content::Tombstone,
                    clear: false,
                    creates: false,
                    births: births.clone(),
                    keeps: Keeps::Nothing,
                });
            }
        }
        if !writes.is_empty() {
            let mut writes = crate::wire::SlotWrites::from(writes);
            if operation.writes.packed_bytes().is_some() {
                writes.pack();
            }
            operations.push(Operation {
                context: None,
                expires: None,
                writes,
                ..operation.clone()
            });
        }
    }
    Ok(operations)
}
