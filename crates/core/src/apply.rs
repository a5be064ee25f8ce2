//! What an entry does to the state: the same at its origin and everywhere else.
//!
//! Precondition, kept by the caller (causal delivery): all of the entry's dependencies are applied, and
//! the entry itself is not.

mod bulk;
mod clearing;
mod deferral;
mod recreation;
mod slice;

pub use self::recreation::ClearedObjects;
pub(crate) use self::slice::{Effect, PATH_OVERHEAD_BYTES};
pub use self::slice::{NewSlice, Slice, Survivors, slot_share};
use crate::conflict::{self, Seen};
use crate::content::{Class, Content};
use crate::counter::{Discount, Floor, Fraction, Position};
use crate::deleted_fields;
use crate::entry::{Entry, Operation, SlotWrite};
use crate::extent::write_work;
use crate::ids::Dot;
use crate::level::Level;
use crate::lifetime::{self, Life};
use crate::path::Path;
use crate::provenance::Provenance;
use crate::retries::Retracted;
use crate::slot::{ConflictMark, Slot, Superseded, Version};
use crate::state::{BULK_INSERTS_MIN, SlotName, SlotPage, WriteState};
use crate::version_vector::VersionVector;

/// What applying an entry brought about, beyond the state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Effects {
    /// Ledger rows that are new.
    pub conflicts: usize,
}

/// Applies an entry to the state.
///
/// # Errors
/// When the state cannot be read; nothing must be committed then.
pub fn apply<S: WriteState>(state: &mut S, entry: &Entry) -> Result<Effects, S::Error> {
    let mut effects = Effects::default();
    let mut index = 0;
    for operation in &entry.operations {
        let write = EntryWrite { entry, operation };
        effects.conflicts += write.apply(state, &mut index)?;
    }
    deleted_fields::count(state, entry)?;
    Ok(effects)
}

/// Takes what an applied entry added to counters out of them: it repeats another entry
/// ([`crate::idempotency`]).
///
/// # Errors
/// When the state cannot be read; nothing must be committed then.
pub fn discount<S: WriteState>(state: &mut S, entry: &Entry) -> Result<(), S::Error> {
    let mut index = 0;
    for operation in &entry.operations {
        for write in operation.writes.stream() {
            let SlotWrite::Add {
                path,
                delta,
                fraction,
            } = &*write
            else {
                continue;
            };
            index += 1;
            if state.is_void(entry, operation) {
                continue;
            }
            let at = SlotName {
                collection: operation.collection.clone(),
                key: operation.key.clone(),
                path: path.clone(),
            };
            state.apply_deferred(&at)?;
            let mut slot = state.slot(&at)?;
            slot.counter.discount(Discount {
                replica: entry.version_dot().replica,
                position: Position {
                    seq: entry.version_dot().seq,
                    index,
                },
                delta: *delta,
                fraction: *fraction,
            });
            state.put_counter(&at, slot)?;
            state.release_memory()?;
        }
    }
    Ok(())
}

/// Makes a slot that was read from a page ready to be changed.
pub(crate) fn slot_to_change<S: WriteState>(
    state: &mut S,
    at: &SlotName,
    read: Slot,
) -> Result<Slot, S::Error> {
    if state.apply_deferred(at)? {
        return state.slot(at);
    }
    Ok(read)
}

/// One operation within its entry.
#[derive(Debug, Clone, Copy)]
pub struct EntryWrite<'a> {
    /// The entry; at its origin it does not hold the operation yet.
    pub entry: &'a Entry,
    /// The operation.
    pub operation: &'a Operation,
}

impl EntryWrite<'_> {
    /// Applies the operation; `index` counts what the entry adds to counters. Answers with how many
    /// ledger rows are new.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn apply<S: WriteState>(&self, state: &mut S, index: &mut u32) -> Result<usize, S::Error> {
        if state.is_void(self.entry, self.operation) {
            *index += self.operation.additions();
            return Ok(0);
        }
        state.spend(write_work(self.operation, self.operation.writes.len()));
        let mut conflicts = 0;
        if let Some(discarded) = &self.operation.merging.discarded {
            conflicts += discarded.record(state, self.entry, self.operation.slot(&Path::root()))?;
        }
        if self.operation.merging.clears_expired.is_some() {
            let root = self.operation.slot(&Path::root());
            let slot = state.slot(&root)?;
            self.put_with_trace(state, &root, slot)?;
        }
        if let Some(fresh) = self.defer_removals(state, index)? {
            return Ok(conflicts + fresh);
        }
        if self.operation.writes.len() >= BULK_INSERTS_MIN.min(state.bulk_deletes_min()) {
            return Ok(conflicts + self.apply_many(state, self.operation.writes.stream(), index)?);
        }
        for write in self.operation.writes.stream() {
            conflicts += self.apply_one(state, &write, index)?;
        }
        Ok(conflicts)
    }

    fn apply_one<S: WriteState>(
        &self,
        state: &mut S,
        write: &SlotWrite,
        index: &mut u32,
    ) -> Result<usize, S::Error> {
        let mut conflicts = 0;
        let at = self.operation.slot(write.path());
        state.apply_deferred(&at)?;
        match write {
            SlotWrite::Assign { clear, .. } => {
                conflicts += self.assign(state, &at, self.version(write))?;
                if *clear {
                    self.clear_below(state, &at)?;
                }
            }
            SlotWrite::Mark { .. } => self.mark(state, &at, self.version(write))?,
            SlotWrite::Drop { .. } => self.drop_covered(state, &at)?,
            SlotWrite::DropElements { .. } => self.drop_elements(state, &at)?,
            SlotWrite::Add {
                delta, fraction, ..
            } => {
                *index += 1;
                let position = Position {
                    seq: self.entry.version_dot().seq,
                    index: *index,
                };
                self.count(state, &at, position, *delta, *fraction)?;
            }
            SlotWrite::Reset { floors, .. } => {
                let mut slot = state.slot(&at)?;
                self.reset(&mut slot, floors);
                state.put_counter(&at, slot)?;
            }
            SlotWrite::Sweep { tombstones, .. } => self.sweep(state, &at, tombstones)?,
            SlotWrite::Collect { sums, .. } => {
                let mut slot = state.slot(&at)?;
                slot.counter.collect(sums);
                state.put_slot(&at, slot);
            }
            SlotWrite::Retract { retraction, .. } => {
                let mut slot = state.slot(&at)?;
                retraction.apply(&mut slot);
                state.put_counter(&at, slot)?;
            }
        }
        state.release_memory()?;
        Ok(conflicts)
    }

    /// The entries that the write has seen.
    #[must_use]
    pub fn context(&self) -> &VersionVector {
        self.operation
            .context
            .as_ref()
            .unwrap_or(&self.entry.dependencies)
    }

    /// The version that an assignment or a mark stores.
    fn version(&self, write: &SlotWrite) -> Version {
        let expires = self.operation.expires.filter(|_| write.path().is_root());
        let (content, creates, provenance) = if let SlotWrite::Assign {
            content,
            creates,
            births,
            keeps,
            ..
        } = write
        {
            let note = self.operation.merging.ledger_note;
            let provenance = Provenance {
                level: self.entry.version_level(),
                written: note.or(self.entry.written),
                lineage: self.operation.lineage.clone(),
                births: births.clone(),
                keeps: keeps.clone(),
                retracted: note.and(Some(Retracted::Removed)),
                life: None,
                is_derived: self.operation.merging.is_derived,
                deletes: 0,
                expires,
            };
            (content.clone(), *creates, provenance)
        } else {
            let lifetime = self
                .operation
                .merging
                .lifetime
                .filter(|_| write.path().is_root());
            let seen = || expires.map(|_| self.context().clone()).unwrap_or_default();
            let provenance = Provenance {
                expires,
                written: lifetime.and(self.entry.written),
                life: lifetime.map(|lifetime| {
                    Box::new(Life {
                        lifetime,
                        seen: seen(),
                    })
                }),
                ..Provenance::default()
            };
            (Content::Object, false, provenance)
        };
        Version {
            dot: self.entry.version_dot(),
            time: self.entry.time,
            content,
            creates,
            provenance,
            conflict: ConflictMark::default(),
        }
    }

    /// Whether this write has seen the version `dot`. A later write of the same entry has.
    pub(crate) fn has_seen(&self, dot: Dot) -> bool {
        dot == self.entry.version_dot() || self.context().covers(dot)
    }

    fn assign<S: WriteState>(
        &self,
        state: &mut S,
        at: &SlotName,
        mut version: Version,
    ) -> Result<usize, S::Error> {
        let mut slot = state.slot(at)?;
        self.supersede(state, at, &mut slot)?;
        let seen = Seen {
            dependencies: &self.entry.dependencies,
            context: self.context(),
        };
        let fresh = if slot.siblings.is_empty() && slot.history.is_empty() {
            0
        } else {
            conflict::record(state, at, &mut slot, &mut version, seen)?
        };
        slot.insert(version);
        state.put_slot(at, slot);
        Ok(fresh)
    }

    /// Takes the siblings that this write has seen out of the slot, into its history.
    fn supersede<S: WriteState>(
        &self,
        state: &mut S,
        at: &SlotName,
        slot: &mut Slot,
    ) -> Result<(), S::Error> {
        let mut siblings = std::mem::take(&mut slot.siblings);
        for version in siblings.extract_if(.., |v| self.has_seen(v.dot)) {
            if version.dot == self.entry.version_dot() {
                continue; // replaced within its own entry: no other region ever sees it
            }
            state.spend(version.content.value_bytes());
            let past = version.superseded(self.entry.version_dot());
            state.put_history(at, slot, &past)?;
            slot.note_history(&past);
        }
        slot.siblings = siblings;
        Ok(())
    }

    /// Changes the slots below `at` in which this write has seen a version, with one page in memory. `page` is the first.
    fn change_below<S: WriteState>(
        &self,
        state: &mut S,
        at: &SlotName,
        mut page: SlotPage,
        change: impl Fn(&mut S, &SlotName, &mut Slot) -> Result<(), S::Error>,
    ) -> Result<(), S::Error> {
        loop {
            state.spend(write_work(self.operation, page.slots.len()));
            for (path, slot) in page.slots {
                if slot.siblings.iter().any(|v| self.has_seen(v.dot)) {
                    let below = self.operation.slot(&path);
                    let mut slot = slot_to_change(state, &below, slot)?;
                    change(state, &below, &mut slot)?;
                    state.put_slot(&below, slot);
                    state.release_memory()?;
                }
            }
            let Some(after) = page.next else {
                return Ok(());
            };
            page = state.page_below(at, Some(&after))?;
        }
    }

    /// Without the trace, a narrowed context would take a swept tombstone for one that stood.
    fn sweep<S: WriteState>(
        &self,
        state: &mut S,
        at: &SlotName,
        tombstones: &VersionVector,
    ) -> Result<(), S::Error> {
        // First, since a store reads the slot itself on the way.
        self.clear_below(state, at)?;
        let mut slot = state.slot(at)?;
        self.supersede(state, at, &mut slot)?;
        self.put_with_trace(state, at, slot)?;
        if !at.path.is_root() {
            let root = self.operation.slot(&Path::root());
            let mut slot = state.slot(&root)?;
            slot.swept.merge(tombstones);
            state.put_slot(&root, slot);
        }
        Ok(())
    }

    /// Stores a slot with a record of this removal in its history. A late renewal finds the ended lifetime there.
    fn put_with_trace<S: WriteState>(
        &self,
        state: &mut S,
        at: &SlotName,
        mut slot: Slot,
    ) -> Result<(), S::Error> {
        let created = self.operation.merging.clears_expired;
        let trace = Superseded {
            dot: self.entry.version_dot(),
            time: self.entry.time,
            class: Class::Swept,
            creates: false,
            conflict: ConflictMark::default(),
            provenance: Provenance {
                level: self.entry.level,
                written: created.and(self.entry.written),
                life: created.map(|last| Box::new(Life::ended(last))),
                ..Provenance::default()
            },
            digest: None,
            by: self.entry.version_dot(),
        };
        state.put_history(at, &mut slot, &trace)?;
        slot.note_history(&trace);
        state.put_slot(at, slot);
        Ok(())
    }

    fn mark<S: WriteState>(
        &self,
        state: &mut S,
        at: &SlotName,
        version: Version,
    ) -> Result<(), S::Error> {
        let mut slot = state.slot(at)?;
        slot.siblings
            .retain(|v| !self.has_seen(v.dot) || lifetime::spares(self.operation, &version, v));
        slot.insert(version);
        state.put_slot(at, slot);
        Ok(())
    }

    fn drop_covered<S: WriteState>(&self, state: &mut S, at: &SlotName) -> Result<(), S::Error> {
        let mut slot = state.slot(at)?;
        slot.siblings.retain(|v| !self.has_seen(v.dot));
        state.put_slot(at, slot);
        Ok(())
    }

    fn count<S: WriteState>(
        &self,
        state: &mut S,
        at: &SlotName,
        position: Position,
        delta: i64,
        fraction: Fraction,
    ) -> Result<(), S::Error> {
        let mut slot = state.slot(at)?;
        if self.entry.level >= Level::COUNTER_GC {
            slot.counter.start_sum(self.entry.version_dot());
        }
        slot.counter
            .add(self.entry.version_dot().replica, position, delta);
        slot.counter
            .add_fraction(self.entry.version_dot().replica, fraction);
        if self.operation.merging.is_discounted {
            slot.counter.discount(Discount {
                replica: self.entry.version_dot().replica,
                position,
                delta,
                fraction,
            });
        }
        state.put_counter(at, slot)
    }

    fn reset(&self, slot: &mut Slot, floors: &[Floor]) {
        if self.entry.level >= Level::COUNTER_GC {
            let mut floors = floors.to_vec();
            floors.retain(|floor| slot.counter.has_sum(floor.replica));
            slot.counter.reset(&floors);
            slot.swept.raise(self.entry.dot);
        } else {
            slot.counter.reset(floors);
        }
    }
}
