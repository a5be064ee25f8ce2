//! The region's state machine: what a command does to the state.
//!
//! [`Region::apply`] is a deterministic function of (state, commands): it reads no clock and draws no
//! number, so all nodes of a region stay equal. One group of commands is one engine batch. Dots,
//! dependencies and corrected times are known only here, so the bytes of an entry are born here.

use std::borrow::Borrow;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;

use atoll_core::state::BULK_DELETES_MIN;
use atoll_core::{CollectionSpec, Level, MemberState, ReplicaId, StoreId};

use crate::catalog::{Catalog, by_name};
use crate::command::{Command, Upkeep};
use crate::engine::{Batch, Budgeted, Engine, EngineError, Family, Gated, HugeRecord, Read};
use crate::error::StoreError;
use crate::records::applied::{self, Applied};
use crate::records::arrival;
use crate::records::identity::{self, Identity};
use crate::records::inline_history;
use crate::records::recovery::{self, Recovery};
use crate::records::retained::{self, Retained};
use crate::transaction::{Changes, DEFERRED_DELETES_MIN, ITEM_BYTES, Limits, Transaction};
use crate::transfer;

mod agreeing;
mod awaiting;
mod backfill;
mod backlog;
mod command_limit;
mod conflict_counts;
mod copying;
mod counter_gc;
mod data_types;
mod deferred;
mod dropping;
mod entries;
mod expired_holders;
mod expiring;
mod expiring_parts;
mod fields;
mod generated;
mod idempotency;
mod indexing;
mod log_head;
mod members;
mod minimum;
mod mixed;
mod outcome;
mod renewals;
mod repairing;
mod restoring;
mod returning;
mod revisions;
mod tag;
mod tentative;
mod truncate;

pub use agreeing::Fate;
pub use conflict_counts::{ConflictCounts, NewConflict, Resolution};
pub use members::NotChanged;
pub use outcome::{Group, Merged, Outcome, Output, Proposed, Written};

/// A region's state and what it takes to change it.
pub struct Region {
    engine: Arc<dyn Engine>,
    identity: Identity,
    applied: Applied,
    catalog: Arc<Catalog>,
    retained: Arc<Retained>,
    recovery: Arc<Recovery>,
    is_alone: bool,
    permitted_record_bytes: usize,
    inline_history_max: usize,
    limits: Limits,
    bulk_deletes_min: usize,
    deferred_deletes_min: usize,
    abridged_batch_min: usize,
    immediate_index_work_max: usize,
    /// `false` only if no delete is deferred. It changes no result.
    may_have_deferred: bool,
    log_head: log_head::LogHead,
}

/// A group being applied.
struct Work<'a> {
    /// The region before the group.
    region: &'a Region,
    tx: Transaction<'a>,
    /// The state before the group, for commands that stand alone.
    read: &'a dyn Read,
    /// Changes past the transaction. They are written before its own.
    direct: Batch,
    next: Applied,
    catalog: Arc<Catalog>,
    retained: Arc<Retained>,
    recovery: Arc<Recovery>,
    identity: &'a Identity,
    group: Group,
    /// The origin of its entries, if they are only drafted for the majority.
    drafts_as: Option<ReplicaId>,
    sweeps: tentative::Sweeps,
    /// Of the frames in `group`.
    entry_bytes: usize,
    /// Of the replies in `group`.
    reply_bytes: usize,
    /// The current command's work on rows that a backlog could have taken.
    index_work: usize,
}

/// When a group is abandoned with [`EngineError::OverBudget`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum Abandon {
    Never,
    OnLargeReplies,
    OnLargeRepliesOrSpill,
}

/// A group that is ready to be committed.
struct Prepared {
    changes: Changes,
    may_have_deferred: bool,
    next: Applied,
    catalog: Arc<Catalog>,
    retained: Arc<Retained>,
    recovery: Arc<Recovery>,
    group: Group,
}

impl Region {
    /// The identity that an engine holds, if it was ever given one.
    ///
    /// # Errors
    /// When it cannot be read.
    pub fn identity_in(engine: &dyn Engine) -> Result<Option<Identity>, StoreError> {
        identity::read(engine)
    }

    /// Makes an empty engine this region's, durably.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn form(engine: &dyn Engine, identity: &Identity) -> Result<(), StoreError> {
        let mut batch = Batch::new();
        batch.put(Family::Meta, identity::KEY, &identity::encode(identity));
        engine.commit(&batch)?;
        Ok(engine.flush()?)
    }

    /// Opens the state that an engine holds.
    ///
    /// # Errors
    /// When it cannot be read; [`StoreError::BeingReplaced`] when it is half installed
    /// ([`crate::transfer`]). `Ok(None)` when the engine was not formed.
    pub fn open(engine: Arc<dyn Engine>) -> Result<Option<Region>, StoreError> {
        if transfer::is_set(&*engine)? {
            return Err(StoreError::BeingReplaced);
        }
        let Some(identity) = Region::identity_in(&*engine)? else {
            return Ok(None);
        };
        let applied = applied::read(&*engine)?;
        let catalog = Catalog::read(&*engine)?;
        let may_have_deferred = crate::records::deferred::exist(&*engine)?;
        Ok(Some(Region {
            retained: Arc::new(retained::read(&*engine)?),
            recovery: Arc::new(recovery::read(&*engine)?),
            engine,
            identity,
            applied,
            catalog: Arc::new(catalog),
            is_alone: true,
            permitted_record_bytes: usize::MAX,
            inline_history_max: inline_history::BYTES_MAX,
            limits: Limits::DEFAULT,
            bulk_deletes_min: BULK_DELETES_MIN,
            deferred_deletes_min: DEFERRED_DELETES_MIN,
            abridged_batch_min: 0,
            immediate_index_work_max: backlog::IMMEDIATE_WORK_MAX,
            may_have_deferred,
            log_head: log_head::LogHead::default(),
        }))
    }

    /// Reads again what the engine holds, after something else than [`Region::apply`] changed it.
    ///
    /// # Errors
    /// As [`Region::open`]; this is as it was then.
    pub fn reload(&mut self) -> Result<(), StoreError> {
        if let Some(stored) = Region::open(Arc::clone(&self.engine))? {
            // Every field is listed, so that a new setting cannot silently return to its default.
            *self = Region {
                engine: stored.engine,
                identity: stored.identity,
                applied: stored.applied,
                catalog: stored.catalog,
                retained: stored.retained,
                recovery: stored.recovery,
                may_have_deferred: stored.may_have_deferred,
                log_head: stored.log_head,
                is_alone: self.is_alone,
                permitted_record_bytes: self.permitted_record_bytes,
                inline_history_max: self.inline_history_max,
                limits: self.limits,
                bulk_deletes_min: self.bulk_deletes_min,
                deferred_deletes_min: self.deferred_deletes_min,
                abridged_batch_min: self.abridged_batch_min,
                immediate_index_work_max: self.immediate_index_work_max,
            };
        }
        Ok(())
    }

    /// Says whether other nodes apply the same commands. If they do, a damaged slot fails the group that meets it: this node
    /// might decide otherwise than they. Alone, it refuses what clients write there, and applies the rest.
    pub fn set_alone(&mut self, is_alone: bool) {
        self.is_alone = is_alone;
    }

    /// Sets the memory for a group's effects. Further effects wait on disk, which changes no result.
    pub fn set_memory(&mut self, bytes: usize) {
        self.limits = Limits::of(bytes);
    }

    /// Makes [`Region::apply_if_replies_fit`] fail with [`StoreError::RecordNeedsMemory`] before it loads a huge record above this size.
    pub fn permit_records(&mut self, bytes: usize) {
        self.permitted_record_bytes = bytes;
    }

    /// Sets about how many slots a group keeps decoded. That changes no result either.
    pub fn set_decoded_max(&mut self, slots: usize) {
        self.limits.decoded_bytes = slots.saturating_mul(2 * ITEM_BYTES);
    }

    /// For tests: sets the number of elements from which a key counts as large. A slot holds a quarter as many discounts.
    /// All nodes of a region need the same number.
    pub fn set_bulk_deletes_min(&mut self, elements: usize) {
        self.bulk_deletes_min = elements.max(1);
    }

    /// For tests: sets the number of writes from which a delete is deferred. All nodes of a region need the same number.
    pub fn set_deferred_deletes_min(&mut self, writes: usize) {
        self.deferred_deletes_min = writes;
    }

    /// For tests: sets the work after which a command adds keys to index backlogs. All nodes of a region need the same number.
    pub fn set_immediate_index_work_max(&mut self, work: usize) {
        self.immediate_index_work_max = work;
    }

    /// For tests: drafts smaller batches on whole values. All nodes of a region need the same number.
    pub fn set_abridged_batch_min(&mut self, operations: usize) {
        self.abridged_batch_min = operations;
    }

    /// For tests: sets the bytes of history that a slot may hold. All nodes of a region need the same number.
    pub fn set_inline_history_max(&mut self, bytes: usize) {
        self.inline_history_max = bytes;
    }

    /// Whose state it is.
    #[must_use]
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// The store's id.
    #[must_use]
    pub fn store(&self) -> StoreId {
        self.identity.store
    }

    /// This region's replica id.
    #[must_use]
    pub fn replica(&self) -> ReplicaId {
        self.recovery.replica_id().unwrap_or(self.identity.replica)
    }

    /// Where its log begins.
    #[must_use]
    pub fn retained(&self) -> &Arc<Retained> {
        &self.retained
    }

    /// Its last recovery.
    #[must_use]
    pub fn recovery(&self) -> &Arc<Recovery> {
        &self.recovery
    }

    /// How far it is.
    #[must_use]
    pub fn applied(&self) -> &Applied {
        &self.applied
    }

    /// Its collections and regions.
    #[must_use]
    pub fn catalog(&self) -> &Arc<Catalog> {
        &self.catalog
    }

    /// The engine below.
    #[must_use]
    pub fn engine(&self) -> &Arc<dyn Engine> {
        &self.engine
    }

    /// Applies a group of commands; `raft` is what to remember as the place in the Raft log.
    ///
    /// # Errors
    /// When the state cannot be read or written, or a command cannot be decoded: nothing was changed then,
    /// and the node must stop rather than skip it.
    ///
    /// # Panics
    /// When a command that [stands alone](Command::stands_alone) does not.
    pub fn apply<C: Borrow<Command>>(
        &mut self,
        commands: &[C],
        raft: Bytes,
    ) -> Result<Group, StoreError> {
        let prepared = self.prepare(&*self.engine, commands, raft, Abandon::Never)?;
        self.commit(prepared)
    }

    /// As [`Region::apply`], unless the replies of several commands are too large to hold together: nothing is changed then.
    /// A single command is always applied.
    ///
    /// # Errors
    /// As [`Region::apply`].
    pub fn apply_if_replies_fit<C: Borrow<Command>>(
        &mut self,
        commands: &[C],
        raft: Bytes,
    ) -> Result<Option<Group>, StoreError> {
        let gate: Option<Gated> = self.record_gate();
        let read: &dyn Read = gate
            .as_ref()
            .map_or(&*self.engine as &dyn Read, |gate| gate);
        let prepared = self.prepare(read, commands, raft, Abandon::OnLargeReplies);
        if let Some(bytes) = gate.as_ref().and_then(Gated::wanted_bytes) {
            return Err(StoreError::RecordNeedsMemory(bytes));
        }
        match prepared {
            Err(StoreError::Engine(EngineError::OverBudget)) if commands.len() > 1 => Ok(None),
            prepared => self.commit(prepared?).map(Some),
        }
    }

    /// As [`Region::apply_if_replies_fit`], unless the commands read more than [`Budgeted`] allows, or have to spill: nothing is changed then.
    ///
    /// # Errors
    /// As [`Region::apply`].
    pub fn apply_if_short<C: Borrow<Command>>(
        &mut self,
        commands: &[C],
        raft: Bytes,
        deadline: Option<Instant>,
    ) -> Result<Option<Group>, StoreError> {
        let prepared = Budgeted::attempt_apply(&*self.engine, deadline, |read| {
            self.prepare(read, commands, raft, Abandon::OnLargeRepliesOrSpill)
        });
        match prepared {
            None | Some(Err(StoreError::Engine(EngineError::OverBudget))) => Ok(None),
            Some(prepared) => self.commit(prepared?).map(Some),
        }
    }

    /// `None` if the state has no huge slot.
    fn record_gate(&self) -> Option<Gated> {
        HugeRecord::below(&*self.engine, &[])?;
        let gate = Gated::new(Arc::clone(&self.engine) as Arc<dyn Read>);
        gate.permit(self.permitted_record_bytes);
        Some(gate)
    }

    fn commit(&mut self, prepared: Prepared) -> Result<Group, StoreError> {
        match prepared.changes {
            Changes::Batch(batch) => {
                let must_flush: bool =
                    batch.size_bytes() > self.limits.encoded_bytes && batch.has_huge_value();
                self.engine.commit_owned(batch)?;
                if must_flush {
                    self.engine.flush()?;
                }
            }
            Changes::Stage(stage) => self.engine.commit_stage(stage)?,
        }
        self.applied = prepared.next;
        self.may_have_deferred = prepared.may_have_deferred;
        self.catalog = prepared.catalog;
        self.retained = prepared.retained;
        self.recovery = prepared.recovery;
        if self.recovery.is_under_way() {
            self.log_head = log_head::LogHead::default();
        }
        Ok(prepared.group)
    }

    fn prepare<C: Borrow<Command>>(
        &self,
        read: &dyn Read,
        commands: &[C],
        raft: Bytes,
        abandon: Abandon,
    ) -> Result<Prepared, StoreError> {
        let mut work = Work::new(self, read);
        if abandon == Abandon::OnLargeRepliesOrSpill {
            work.tx.limit(self.limits, None);
        }
        work.group
            .arrivals
            .reserve(commands.iter().map(|c| c.borrow().entries()).sum());
        for command in commands {
            assert!(
                commands.len() == 1 || !command.borrow().stands_alone(),
                "upkeep is a group of its own"
            );
            if work.reply_bytes > command_limit::REPLY_BYTES_MAX && abandon != Abandon::Never {
                return Err(StoreError::Engine(EngineError::OverBudget));
            }
            let first_arrival = work.next.arrival + 1;
            work.tx.first_arrival = Some(first_arrival);
            work.tx.spent.set(0);
            work.index_work = 0;
            let outcome = work.apply(command.borrow())?;
            let due_at = work.tx.first_arrival.filter(|_| work.truncates());
            work.tx.prune(&work.next.stable, due_at)?;
            work.group.outcomes.push(outcome);
        }
        work.count_fresh_rows()?;
        // A copy or a restore brings the deferred deletes of its source.
        let may_have_deferred =
            self.recovery.copying.is_some() || !work.tx.deferred()?.deletes.is_empty();
        let Work {
            mut tx,
            mut next,
            catalog,
            mut group,
            direct,
            retained,
            recovery,
            ..
        } = work;
        next.raft = raft;
        group.damaged.extend(std::mem::take(&mut tx.damage().keys));
        group.pushed = std::mem::take(&mut tx.pushed);
        next.ledger_rows = next.ledger_rows.saturating_add_signed(tx.ledger_growth());
        next.idempotency_keys = next.idempotency_keys.saturating_add_signed(tx.key_growth());

        let frames = group.arrivals.iter().map(|new| new.frame.len());
        // An entry is kept as it came, and changes a slot or two.
        let mut batch = Batch::with_capacity(
            8 + 4 * group.arrivals.len(),
            512 + frames
                .map(|bytes| bytes + bytes.min(1 << 20) + 256)
                .sum::<usize>(),
        );
        let spilled = tx.into_batch(&mut batch)?;
        for new in &group.arrivals {
            arrival::write(new, &mut batch);
        }
        batch.put(Family::Meta, applied::KEY, &applied::encode(&next));
        if !Arc::ptr_eq(&catalog, &self.catalog) {
            catalog.write(&self.catalog, &mut batch);
        }
        if !Arc::ptr_eq(&retained, &self.retained) {
            batch.put(Family::Meta, retained::KEY, &retained::encode(&retained));
        }
        if !Arc::ptr_eq(&recovery, &self.recovery) {
            batch.put(Family::Meta, recovery::KEY, &recovery::encode(&recovery));
        }
        Ok(Prepared {
            changes: spilled.finish(direct, batch)?,
            may_have_deferred,
            retained,
            recovery,
            next,
            catalog,
            group,
        })
    }
}

impl<'a> Work<'a> {
    fn new(region: &'a Region, read: &'a dyn Read) -> Work<'a> {
        let mut work = Work {
            region,
            tx: Transaction::new(read, 0),
            read,
            direct: Batch::new(),
            retained: Arc::clone(&region.retained),
            recovery: Arc::clone(&region.recovery),
            next: region.applied.clone(),
            catalog: Arc::clone(&region.catalog),
            identity: &region.identity,
            group: Group::default(),
            drafts_as: None,
            sweeps: tentative::Sweeps::Final,
            entry_bytes: 0,
            reply_bytes: 0,
            index_work: 0,
        };
        work.tx.drops = Arc::clone(&region.catalog.dropped.drops);
        work.tx.bulk_deletes_min = region.bulk_deletes_min;
        // The records of an unfinished copy do not fit together. A restore has all records before it applies entries.
        work.tx.may_have_deferred =
            region.may_have_deferred && (!work.is_copying() || region.recovery.restoring.is_some());
        work.tx.deferred_deletes_min = region.deferred_deletes_min;
        work.tx.limit(region.limits, Some(&*region.engine));
        work.tx.damage().is_tolerated = region.is_alone;
        if work.catalog.level >= Level::SEVENTH {
            work.tx.add_checksums();
        }
        work.tx.level = work.catalog.level;
        if work.catalog.level >= Level::INLINE_HISTORY {
            work.tx.inline_history_max = region.inline_history_max;
        }
        work
    }

    /// A draft that is thrown away. It starts from the state before the group, so the command must stand alone.
    fn scratch(&self, origin: ReplicaId) -> Work<'a> {
        let mut work = Work::new(self.region, self.read);
        work.tx.add_checksums();
        work.drafts_as = Some(origin);
        work
    }

    fn apply(&mut self, command: &Command) -> Result<Outcome, StoreError> {
        Ok(match command {
            Command::Upkeep(upkeep) => self.upkeep(upkeep)?,
            // Proposed before the region began anew, and about a state that it no longer has.
            Command::Stable { .. }
            | Command::Trim { .. }
            | Command::Forget { .. }
            | Command::RolledBack(_)
                if self.is_copying() =>
            {
                Outcome::Done
            }
            Command::Remote { frames, .. } if self.is_copying() => Outcome::Merged(Merged {
                early: frames.len(),
                ..Merged::default()
            }),
            Command::Announce { now } => {
                self.announce(*now, None);
                Outcome::Done
            }
            Command::Join { now } => {
                self.announce(*now, Some(MemberState::Joining));
                Outcome::Done
            }
            Command::Member { now, change } => Outcome::Changed(self.change(*now, change)),
            Command::DeclaredTopology {
                now,
                declared_topology,
            } => Outcome::Changed(self.lay_out(*now, declared_topology)),
            Command::Level { now, level } => {
                self.raise(*now, *level);
                Outcome::Done
            }
            Command::Write { now, requests } => self.write_requests(*now, requests)?,
            Command::Remote {
                now,
                sender,
                frames,
            } => {
                self.tx.set_now(now.millis());
                Outcome::Merged(self.merge_until(*sender, frames, Some(*now), true)?)
            }
            Command::Configure { collections } => {
                let before = Arc::clone(&self.catalog);
                let configured = self.configure(collections);
                self.after_configure(command, &before)?;
                Outcome::Configured(configured)
            }
            Command::Stable { vector } => {
                self.note_removals();
                self.next
                    .stable
                    .merge(&self.catalog.agreement.bound(vector));
                Outcome::Done
            }
            Command::Trim { before, rows_max } => {
                let rows = self.next.ledger_rows;
                self.tx.trim(*before, *rows_max, rows)?;
                self.tx.trim_resolved(*before, *rows_max)?;
                Outcome::Done
            }
            Command::Forget { before, keys_max } => {
                self.forget_keys(*before, *keys_max)?;
                Outcome::Done
            }
            Command::RolledBack(found) => {
                self.next.rolled_back = self.next.rolled_back.or(Some(*found));
                Outcome::Done
            }
        })
    }

    fn upkeep(&mut self, upkeep: &Upkeep) -> Result<Outcome, StoreError> {
        // A carrier is derived from the slots before it is applied.
        if matches!(upkeep, Upkeep::Return { .. } | Upkeep::Salvage { .. }) {
            self.tx.finish_all_deletes()?;
        }
        match upkeep {
            Upkeep::Truncate {
                now,
                old,
                bytes_max,
            } => return self.truncate(*now, old, *bytes_max),
            Upkeep::Return { now, retired } => return self.return_entries(*now, *retired),
            Upkeep::Salvage {
                now,
                retired,
                damage,
                frames,
            } => return self.salvage(*now, *retired, damage, frames),
            Upkeep::Anew {
                now,
                former,
                replica,
                shared,
            } => self.begin_anew(*now, *former, *replica, shared.as_ref())?,
            Upkeep::Expire { now, due } => return self.expire(*now, due),
            Upkeep::StopAwaiting { retired } => self.stop_awaiting(*retired),
            Upkeep::Repair(repair) => self.repair(repair)?,
            Upkeep::Restore { attempt, step } => return self.restore(*attempt, step),
            Upkeep::Drop { now, dropping } => return self.drop_collection(*now, dropping),
            Upkeep::Vote { now, term } => self.vote(*now, *term)?,
            Upkeep::Propose { now, requests } => return self.propose(*now, requests),
            Upkeep::Decide { now, proposal } => self.decide(*now, *proposal)?,
            Upkeep::ClearDropped => return self.clear_dropped(),
            Upkeep::ContinueDeletes => return self.continue_deletes(),
            Upkeep::ContinueBacklog => return self.continue_backlog(),
            Upkeep::Index => return self.index(|_| false),
            Upkeep::Revisions { now } => return self.keep_revisions(*now),
            Upkeep::Declare { now, is_read_only } => self.declare(*now, *is_read_only),
            Upkeep::Copy(head) => self.begin_copy(head),
            Upkeep::Take(chunk) => self.take(chunk)?,
        }
        Ok(Outcome::Done)
    }

    fn me(&self) -> ReplicaId {
        self.recovery.replica_id().unwrap_or(self.identity.replica)
    }

    /// Whether entries leave the log at this level.
    fn truncates(&self) -> bool {
        self.catalog.level >= Level::THIRD
    }

    fn configure(&mut self, collections: &[CollectionSpec]) -> Result<(), String> {
        for spec in collections {
            if let Some(known) = self.catalog.collections.get(&spec.name)
                && known.data_type != spec.data_type
            {
                return Err(format!(
                    "collection {} is a {} and cannot become a {}; declare a new collection and copy the data",
                    spec.name,
                    known.data_type.name(),
                    spec.data_type.name()
                ));
            }
        }
        let wanted = by_name(collections.to_vec());
        for spec in wanted.values() {
            if self.catalog.level >= Level::FEED_COPIES
                && let Some(known) = self.catalog.collections.get(&spec.name)
                && known.view_settings() != spec.view_settings()
            {
                crate::records::unlogged::note_policy_change(
                    &spec.name,
                    &self.next.vector,
                    &mut self.direct,
                );
            }
        }
        if wanted != self.catalog.collections {
            Arc::make_mut(&mut self.catalog).collections = wanted;
        }
        Ok(())
    }
}
