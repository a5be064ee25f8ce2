//! Long reads, which reserve memory from the node's budget for the records that they load.
//!
//! The size of a read is unknown in advance, so its reservation grows while it runs. Growing never waits: a read that finds the
//! memory in use discards what it has loaded, and queues for a larger reservation. A waiting read thus holds no memory.
//! A read that is too large for the node [counts the rest](atoll_store::recount), so that its error names a limit that suffices.

use std::ops::{Bound, ControlFlow};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;

use atoll_core::{CollectionName, DataType, Key, VersionVector};
use atoll_node_host::memory::{MemoryError, Plan, Pool, ReadTurn, Reservation};
use atoll_store::engine::{
    Bounds, Direction, EngineError, Family, HugeRecord, Read, Visit, scan_in_steps,
};
use atoll_store::query::{self, Slots};
use atoll_store::records::{deferred, slot_key};
use atoll_store::{StoreError, footprint};

use super::allowance::with_sufficient_limit;
use super::log_gates::LogGate;
use super::record_loads::{Load, RecordLoads};
use super::{Data, DataError};

/// Reservations grow in these steps. The first step is free, because the number of concurrent reads bounds it.
pub(crate) const STEP_BYTES: usize = 256 << 10;
/// The decoded form of a record, without its key and value.
const RECORD_BYTES: usize = 256;
/// A record without a value, such as an index row.
const ROW_BYTES: usize = 32;
/// A value is held as stored, as rendered, and in the response, whose buffer is copied when it grows.
pub(crate) const VALUE_COPIES: usize = 4;
/// The memory for a full page of results.
const RESPONSE_BYTES: usize = 48 << 20;
/// Bounds the time that a rejected read spends counting: about ten million short records, or 2 GiB of long ones.
const COUNTED_BYTES_MAX: usize = 8 << 30;
/// The named limit leaves this much for other work, which would otherwise keep the read out.
const HEADROOM_BYTES: usize = 16 << 20;
/// How often a job tries to get the memory for a read, and its pause after each attempt.
const JOB_ATTEMPTS: usize = 60;
const JOB_PAUSE: Duration = Duration::from_secs(1);

/// How much of what a read has scanned stays in memory. Whole keys always count in full, by their [`footprint`].
#[derive(Clone, Copy)]
pub(crate) enum Retains {
    /// The result of the current scan, which is unbounded, and one response's worth of earlier results.
    Response,
    /// Everything, but the read enforces this limit in bytes itself.
    UpTo(usize),
    /// Like `UpTo`, for a read that keeps other data than it has loaded, so that the amounts add up.
    /// What it announces includes the loaded data, so only the larger of those two counts.
    Additive(usize),
}

impl Retains {
    /// For a read that may skip or count any number of records, but keeps one page.
    pub(crate) const PAGE: Retains = Retains::UpTo(RESPONSE_BYTES);

    fn bytes(self, current_bytes: usize, total_bytes: usize) -> usize {
        match self {
            Retains::Response => current_bytes.max(total_bytes.min(RESPONSE_BYTES)),
            Retains::UpTo(bytes) | Retains::Additive(bytes) => {
                total_bytes.max(current_bytes).min(bytes)
            }
        }
    }
}

impl Data {
    fn meter(&self, reservation: Reservation, retains: Retains, may_borrow: bool) -> Meter {
        Meter::new(
            &self.memory().measured_plan(),
            reservation,
            retains,
            may_borrow,
            self.0.log_gates.assign(),
            Arc::clone(&self.0.record_loads),
        )
    }

    /// Reserves what a read has loaded, and its rendered form, while the read waits for a later step such as a merge function.
    pub fn hold_loaded(&self, bytes: usize) -> Result<Reservation, DataError> {
        let counted = (2 * bytes).saturating_sub(STEP_BYTES);
        Ok(self.memory().admit_now(Pool::Clients, counted)?)
    }

    /// [`Data::hold_loaded`] for keys that become a response.
    pub(crate) fn hold_response<'a>(
        &self,
        keys: impl IntoIterator<Item = (DataType, &'a Slots)>,
    ) -> Result<Reservation, DataError> {
        let keys: Vec<(DataType, &Slots)> = Vec::from_iter(keys);
        // Counting the escapes takes time, during which the slots must be covered.
        let mut memory: Reservation = self.hold_slots(keys.iter().map(|(_, slots)| *slots))?;
        let bytes: usize =
            (self.work()).run_sized(memory.bytes(), || footprint::response_bytes(keys));
        memory.resize_or_reject(bytes.saturating_sub(STEP_BYTES))?;
        Ok(memory)
    }

    /// [`Data::hold_loaded`] for keys, without escapes or repeated names.
    pub(crate) fn hold_slots<'a>(
        &self,
        keys: impl IntoIterator<Item = &'a Slots>,
    ) -> Result<Reservation, DataError> {
        // The overhead has no rendered form.
        let bytes = |slots: &Slots| query::size_of(slots) + footprint::overhead_bytes(slots) / 2;
        self.hold_loaded(keys.into_iter().map(bytes).sum())
    }

    /// What `show` makes of the result of `read` on one snapshot. Both run off the threads that serve requests.
    pub(crate) async fn long_read<R, T: Send + 'static>(
        &self,
        retains: Retains,
        read: impl Fn(&Data, &dyn Read) -> Result<R, StoreError> + Send + 'static,
        show: impl FnOnce(&Data, R, VersionVector) -> Result<T, DataError> + Send + 'static,
    ) -> Result<T, DataError> {
        let capacity = self.memory().capacity(Pool::Reads);
        let (mut steps, mut bytes) = ((read, show), 0);
        let mut turn: Option<ReadTurn> = None;
        loop {
            let meter = self.meter(
                self.memory().admit(Pool::Reads, bytes).await?,
                retains,
                false,
            );
            let (read, show) = steps;
            let attempt = self.run(move |data| {
                let found = data.snapshot(|state| read(data, &Metered(state, &meter)));
                if let Some(shortage) = meter.shortage() {
                    return Ok(Err((shortage, (read, show))));
                }
                let (found, vector) = found?;
                // The result stays reserved until its task has resumed.
                Ok(Ok((show(data, found, vector)?, meter)))
            });
            let ((error, wanted), unused) = match attempt.await? {
                Ok((shown, _meter)) => return Ok(shown),
                Err(shortage) => shortage,
            };
            let next: usize = capacity.min(2 * wanted);
            let may_retry: bool = error == MemoryError::Busy
                && (Box::pin(self.take_turn(&mut turn, next.max(wanted))).await
                    || bytes < capacity);
            if !may_retry {
                return Err(self.memory().reject(Pool::Reads, error).into());
            }
            (steps, bytes) = (unused, next);
        }
    }

    /// Whether a read has now got a turn among large writes. Each read gets at most one.
    async fn take_turn(&self, turn: &mut Option<ReadTurn>, bytes: usize) -> bool {
        if turn.is_some() {
            return false;
        }
        *turn = self
            .memory()
            .read_turn(bytes, &self.node().host().tasks)
            .await;
        turn.is_some()
    }

    /// Like [`Data::long_read`], for a read that cannot be repeated. It borrows memory instead of queuing.
    pub(crate) async fn long_read_once<T: Send + 'static>(
        &self,
        retains: Retains,
        read: impl FnOnce(&Data, &dyn Read) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<(T, VersionVector), DataError> {
        let meter = self.meter(self.memory().empty(Pool::Reads), retains, true);
        self.run(move |data| {
            let found = data.snapshot(|state| read(data, &Metered(state, &meter)));
            match meter.shortage() {
                Some((error, _)) => Err(data.memory().reject(Pool::Reads, error).into()),
                None => found,
            }
        })
        .await
    }

    /// Like [`Data::long_read`], for a job, which waits longer. `read` chooses what is [`Metered`], so it can include another engine.
    pub(crate) async fn read_for_job<T: Send + 'static>(
        &self,
        retains: Retains,
        read: impl Fn(&dyn Read, &Meter) -> Result<T, StoreError> + Send + Sync + 'static,
    ) -> Result<T, DataError> {
        let (read, mut bytes) = (Arc::new(read), 0_usize);
        for _ in 0..JOB_ATTEMPTS {
            let reservation = self.memory().reserve(Pool::Reads, bytes).await;
            let (meter, read) = (self.meter(reservation, retains, true), Arc::clone(&read));
            let attempt = self.run(move |data| {
                let found = data.snapshot(|state| read(state, &meter));
                match meter.shortage() {
                    None => Ok(Some(found?.0)),
                    Some((MemoryError::Busy, wanted)) => {
                        // The job itself holds up to this much, so waiting cannot help a read that needs it too.
                        let own = data.memory().capacity(Pool::Requests);
                        data.memory().check(Pool::Reads, wanted + own)?;
                        Ok(None)
                    }
                    Some((error, _)) => Err(data.memory().reject(Pool::Reads, error).into()),
                }
            });
            if let Some(found) = attempt.await? {
                return Ok(found);
            }
            bytes = self.memory().capacity(Pool::Reads);
            tokio::time::sleep(JOB_PAUSE).await;
        }
        Err(self.memory().reject(Pool::Reads, MemoryError::Busy).into())
    }
}

pub(crate) struct Meter {
    plan: Plan,
    usage: Mutex<Usage>,
    log_gate: LogGate,
    loads: Arc<RecordLoads>,
}

struct Usage {
    reservation: Reservation,
    retains: Retains,
    may_borrow: bool,
    total_bytes: usize,
    /// See [`Read::keep_memory`].
    kept_bytes: usize,
    /// The largest argument of [`Read::reserve_memory`].
    announced_bytes: usize,
    /// Why the reservation could not grow, and to how many bytes. The read's own result is void then.
    shortage: Option<(MemoryError, usize)>,
    /// See [`Read::count_rejected`].
    is_counting: bool,
    counted_bytes: usize,
    /// The last key with huge slots that counting could not load, and their cost.
    skipped_key: Option<(CollectionName, Key)>,
    skipped_bytes: usize,
}

impl Usage {
    /// Reserves for the loaded records, and for what the read keeps or has `announced`.
    fn cover(&mut self, current_bytes: usize, announced: usize) -> Result<(), EngineError> {
        let loaded: usize = self.retains.bytes(current_bytes, self.total_bytes);
        self.announced_bytes = self.announced_bytes.max(announced);
        let bytes: usize = match self.retains {
            Retains::Additive(_) => self.kept_bytes + loaded.max(self.announced_bytes),
            Retains::Response | Retains::UpTo(_) => loaded.max(self.kept_bytes + announced),
        };
        self.grow_to(bytes)
    }

    fn grow_to(&mut self, bytes: usize) -> Result<(), EngineError> {
        let wanted = bytes / STEP_BYTES * STEP_BYTES;
        if self.shortage.is_none() && wanted > self.reservation.bytes() {
            let resized = self
                .reservation
                .resize_within_limit(wanted, self.may_borrow);
            self.shortage = resized.err().map(|error| (error, wanted));
        }
        match &mut self.shortage {
            None => Ok(()),
            Some((_, most)) if self.is_counting && self.counted_bytes < COUNTED_BYTES_MAX => {
                *most = wanted.max(*most);
                Ok(())
            }
            Some(_) => Err(EngineError::OverBudget),
        }
    }
}

impl Meter {
    fn new(
        plan: &Plan,
        reservation: Reservation,
        retains: Retains,
        may_borrow: bool,
        log_gate: LogGate,
        loads: Arc<RecordLoads>,
    ) -> Meter {
        let usage = Mutex::new(Usage {
            reservation,
            retains,
            may_borrow,
            total_bytes: 0,
            kept_bytes: 0,
            announced_bytes: 0,
            shortage: None,
            is_counting: false,
            counted_bytes: 0,
            skipped_key: None,
            skipped_bytes: 0,
        });
        Meter {
            plan: *plan,
            usage,
            log_gate,
            loads,
        }
    }

    fn usage(&self) -> MutexGuard<'_, Usage> {
        self.usage.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn shortage(&self) -> Option<(MemoryError, usize)> {
        let mut usage = self.usage();
        let (mut error, wanted) = usage.shortage?;
        if error != MemoryError::Busy {
            // A smaller size was too large already, so this only computes the error.
            let resized = usage
                .reservation
                .resize_within_limit(wanted + HEADROOM_BYTES, false);
            // Reads with their own limit, such as Redis commands, do not count the rest. Most fit into a standard node.
            error = with_sufficient_limit(resized.err().unwrap_or(error));
        }
        Some((error, wanted))
    }

    /// Returns the memory of the discarded key, so that counting does not keep out writes and messages. Large reads still take turns.
    fn release_discarded(&self) {
        let mut usage = self.usage();
        let held_bytes: usize = usage.kept_bytes + usage.retains.bytes(0, usage.total_bytes);
        let bytes: usize = held_bytes.max(self.plan.pool_bytes(Pool::Reads));
        if bytes < usage.reservation.bytes() {
            usage.reservation.try_resize(bytes);
        }
    }

    /// Adds `more_bytes` to the total. `current_bytes` is what the current call has loaded.
    fn charge(&self, more_bytes: usize, current_bytes: usize) -> Result<(), EngineError> {
        let mut usage = self.usage();
        usage.total_bytes += more_bytes;
        if usage.is_counting {
            usage.counted_bytes += more_bytes;
        }
        usage.cover(current_bytes, 0)
    }

    /// An index row can become an element of the response. Beyond one response, the read already excludes other large ones, and
    /// the full cost would only reject reads that count or skip rows.
    fn scan_cost(&self, key: &[u8], value: &[u8]) -> usize {
        if value.is_empty() && self.usage().total_bytes < RESPONSE_BYTES {
            RECORD_BYTES + key.len()
        } else {
            cost(key, value)
        }
    }

    /// Reserves for a huge record before its load. `false` if the read only counts, and has no memory to load the record.
    fn may_load(&self, record: &HugeRecord) -> Result<bool, EngineError> {
        let (mut usage, cost) = (self.usage(), record_cost(&record.key, record.bytes));
        let held: usize = usage.kept_bytes + usage.retains.bytes(0, usage.total_bytes);
        let loaded: usize = usage.retains.bytes(cost, usage.total_bytes + cost);
        usage.grow_to(loaded.max(held + record.load_bytes()))?;
        if !usage.is_counting {
            return Ok(true);
        }
        // While counting, `grow_to` reserves nothing.
        let bytes: usize = record.load_bytes().max(usage.reservation.bytes());
        if usage.reservation.resize_within_limit(bytes, false).is_ok() {
            return Ok(true);
        }
        // The slots of one key are in memory together.
        let owner = slot_key::decode(&record.key)
            .ok()
            .map(|at| (at.collection, at.key));
        if usage.skipped_key != owner {
            (usage.skipped_key, usage.skipped_bytes) = (owner, 0);
        }
        usage.skipped_bytes += cost;
        let needed: usize = held + usage.skipped_bytes;
        usage.grow_to(needed).map(|()| false)
    }

    fn load_value(
        &self,
        family: Family,
        get: impl FnOnce() -> Result<Option<Bytes>, EngineError>,
    ) -> Result<Option<Bytes>, EngineError> {
        self.log_gate.pass(family, || {
            let _load: Load<'_> = self.loads.begin();
            let value: Option<Bytes> = get()?;
            let bytes: usize = cost(&[], value.as_deref().unwrap_or_default());
            self.charge(bytes, bytes).map(|()| value)
        })
    }

    /// Runs `scan`, and visits each record that `charge` accepts. `visit` may load other records.
    fn load_each(
        &self,
        family: Family,
        scan: impl FnOnce(&mut Visit<'_>) -> Result<(), EngineError>,
        mut charge: impl FnMut(&[u8], &[u8]) -> Result<(), EngineError>,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.log_gate.pass(family, || {
            let mut load: Option<Load<'_>> = Some(self.loads.begin());
            scan(&mut |key: &[u8], value: &[u8]| {
                if charge(key, value).is_err() {
                    return ControlFlow::Break(());
                }
                drop(load.take());
                visit(key, value)?;
                load = Some(self.loads.begin());
                ControlFlow::Continue(())
            })
        })?;
        self.charge(0, 0)
    }
}

fn cost(key: &[u8], value: &[u8]) -> usize {
    record_cost(key, value.len())
}

fn record_cost(key: &[u8], value_bytes: usize) -> usize {
    match value_bytes {
        0 => ROW_BYTES,
        // The slots of a key share most of a long name.
        bytes => RECORD_BYTES + key.len().min(RECORD_BYTES) + VALUE_COPIES * bytes,
    }
}

pub(crate) struct Metered<'a>(pub(crate) &'a dyn Read, pub(crate) &'a Meter);

impl Metered<'_> {
    fn reserve_if_huge(&self, family: Family, key: &[u8]) -> Result<(), EngineError> {
        match HugeRecord::at(self.0, family, key) {
            Some(record) if !self.1.may_load(&record)? => Err(EngineError::OverBudget),
            _ => Ok(()),
        }
    }
}

impl Read for Metered<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.reserve_if_huge(family, key)?;
        self.1.load_value(family, || self.0.get(family, key))
    }

    fn get_uncached(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.reserve_if_huge(family, key)?;
        self.1
            .load_value(family, || self.0.get_uncached(family, key))
    }

    fn reserve_memory(&self, bytes: usize) -> Result<(), EngineError> {
        self.1.usage().cover(0, bytes)
    }

    fn count_rejected(&self, count: &mut dyn FnMut(&dyn Read)) {
        let shortage: Option<(MemoryError, usize)> = self.1.usage().shortage;
        if matches!(shortage, Some((MemoryError::NodeTooSmall { .. }, _))) {
            self.1.release_discarded();
            self.1.usage().is_counting = true;
            count(self);
            self.1.usage().is_counting = false;
        }
    }

    fn reject_if_oversized(&self, measure: &dyn Fn(&dyn Read, usize) -> usize) {
        let plan: &Plan = &self.1.plan;
        let shortage: Option<(MemoryError, usize)> = self.1.usage().shortage;
        let Some((MemoryError::Busy, wanted)) = shortage else {
            return;
        };
        // A smaller read is only waiting for its turn.
        if plan.limit_bytes.is_none() || wanted <= plan.pool_bytes(Pool::Reads) {
            return;
        }
        self.1.release_discarded();
        let bytes_max: usize = plan.request_bytes_max();
        let measured_bytes: usize = measure(self.0, bytes_max + STEP_BYTES);
        let mut usage = self.1.usage();
        let bytes: usize = (usage.kept_bytes + measured_bytes) / STEP_BYTES * STEP_BYTES;
        if bytes > bytes_max
            && let Err(error) = usage.reservation.resize_within_limit(bytes, false)
        {
            usage.shortage = Some((error, bytes));
        }
    }

    fn keep_memory(&self, bytes: usize) -> Result<(), EngineError> {
        self.1.usage().kept_bytes += bytes;
        self.reserve_memory(0)
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        let mut current_bytes = 0;
        let charge = |key: &[u8], value: &[u8]| {
            if deferred::is_range(family, key) {
                return self.1.charge(0, cost(key, value));
            }
            let bytes = self.1.scan_cost(key, value);
            current_bytes += bytes;
            self.1.charge(bytes, current_bytes)
        };
        let step = |(from, to): Bounds<'_>, each: &mut Visit<'_>| {
            self.0.scan(family, from, to, direction, each)
        };
        let scan = |each: &mut Visit<'_>| {
            let may_load = |record: &HugeRecord| self.1.may_load(record);
            scan_in_steps(
                self.0,
                (family, (from, to), direction),
                step,
                may_load,
                each,
            )
        };
        self.1.load_each(family, scan, charge, visit)
    }

    /// Such a scan streams its records, so only one of them counts at a time.
    fn scan_uncached(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        let charge = |key: &[u8], value: &[u8]| self.1.charge(0, cost(key, value));
        let step = |(from, to): Bounds<'_>, each: &mut Visit<'_>| {
            self.0.scan_uncached(family, from, to, each)
        };
        let scan = |each: &mut Visit<'_>| {
            let may_load = |record: &HugeRecord| self.1.may_load(record);
            scan_in_steps(
                self.0,
                (family, (from, to), Direction::Forward),
                step,
                may_load,
                each,
            )
        };
        self.1.load_each(family, scan, charge, visit)
    }
}

#[cfg(test)]
mod tests {
    use std::ops::RangeBounds;
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    use atoll_node_host::memory::MemoryBudget;
    use atoll_store::engine::{Batch, Engine as _, MemoryEngine};
    use atoll_store::texts::Reader;

    use super::*;
    use crate::yjs::footprint;

    const MIB: usize = 1 << 20;

    fn limited(limit_mib: usize) -> MemoryBudget {
        MemoryBudget::new(Plan::new(None, Some(limit_mib * MIB)))
    }

    fn meter_of(budget: &MemoryBudget, retains: Retains, may_borrow: bool) -> Meter {
        let reservation: Reservation = budget.empty(Pool::Reads);
        Meter::new(
            budget.plan(),
            reservation,
            retains,
            may_borrow,
            LogGate::default(),
            Arc::new(RecordLoads::new(budget.clone())),
        )
    }

    #[test]
    fn a_load_counts_until_its_record_is_reserved() {
        let budget = limited(512);
        let _write = budget.charge(Pool::Apply, 300 * MIB);
        let meter = meter_of(&budget, Retains::Response, false);
        let _short = meter.loads.try_begin();
        let is_loading = || meter.loads.try_begin().is_none();
        let value = meter.load_value(Family::State, || Ok(is_loading().then(Bytes::new)));
        assert_eq!(value, Ok(Some(Bytes::new())));
        let scan = |each: &mut Visit<'_>| {
            assert!((0..2).all(|_| is_loading() && each(b"key", b"value").is_continue()));
            Ok(())
        };
        let mut visit = |_: &[u8], _: &[u8]| {
            assert!(!is_loading());
            ControlFlow::Continue(())
        };
        let scanned = meter.load_each(Family::State, scan, |_, _| Ok(()), &mut visit);
        assert!(scanned.is_ok() && !is_loading());
    }

    /// Has one record of this size, and counts its loads.
    struct Huge(usize, AtomicUsize);

    impl Read for Huge {
        fn first_huge(&self, _: Family, bounds: Bounds<'_>, _: Direction) -> Option<HugeRecord> {
            let (key, bytes) = (Bytes::from_static(b"huge"), self.0);
            RangeBounds::<[u8]>::contains(&bounds, &key[..]).then_some(HugeRecord { key, bytes })
        }

        fn get(&self, _: Family, _: &[u8]) -> Result<Option<Bytes>, EngineError> {
            self.1.fetch_add(1, Relaxed);
            Ok(None)
        }

        fn scan(
            &self,
            family: Family,
            from: Bound<&[u8]>,
            to: Bound<&[u8]>,
            direction: Direction,
            _: &mut Visit<'_>,
        ) -> Result<(), EngineError> {
            if self.first_huge(family, (from, to), direction).is_some() {
                self.1.fetch_add(1, Relaxed);
            }
            Ok(())
        }
    }

    #[test]
    fn a_huge_record_is_loaded_only_with_a_reservation() {
        let reads: [fn(&dyn Read) -> bool; 4] = [
            |read| read.get(Family::State, b"huge").is_ok(),
            |read| read.get_uncached(Family::State, b"huge").is_ok(),
            |read| {
                read.scan_prefix(Family::State, b"h", Direction::Backward, &mut |_, _| {
                    ControlFlow::Continue(())
                })
                .is_ok()
            },
            |read| {
                read.scan_uncached(
                    Family::State,
                    Bound::Unbounded,
                    Bound::Unbounded,
                    &mut |_, _| ControlFlow::Continue(()),
                )
                .is_ok()
            },
        ];
        // The record's size, whether a read fits, and how often the read and its count load the record.
        for (record_mib, retains, fits, loads) in [
            (20, Retains::Response, true, 1),
            (100, Retains::PAGE, true, 1),
            (100, Retains::Response, false, 1),
            (200, Retains::Response, false, 0),
            (200, Retains::PAGE, false, 0),
        ] {
            for read in reads {
                let (budget, huge) = (limited(512), Huge(record_mib * MIB, AtomicUsize::new(0)));
                let meter = meter_of(&budget, retains, false);
                let metered = Metered(&huge, &meter);
                assert_eq!(read(&metered), fits);
                assert_eq!(huge.1.load(Relaxed), usize::from(fits));
                metered.count_rejected(&mut |counting| _ = read(counting));
                assert_eq!(huge.1.load(Relaxed), loads);
                let is_reserved = budget.reserved_bytes(Pool::Reads) >= 2 * huge.0;
                assert_eq!(is_reserved, loads > 0);
            }
        }
    }

    #[test]
    fn large_reads_of_index_rows_take_turns() {
        let budget = limited(512);
        let meter = || meter_of(&budget, Retains::Response, false);
        let reads_all = |meter: &Meter| {
            (0..125_000).all(|_| meter.charge(meter.scan_cost(b"row", b""), 0).is_ok())
        };
        let (first, second) = (meter(), meter());
        assert!(reads_all(&first) && !reads_all(&second));
    }

    #[test]
    fn the_ranges_of_a_deferred_delete_count_one_at_a_time() {
        let (engine, mut batch) = (MemoryEngine::default(), Batch::new());
        for key in ["deferred/slice/r", "other"] {
            batch.put(Family::Meta, key.as_bytes(), &vec![0; STEP_BYTES]);
        }
        engine.commit(&batch).unwrap();
        for direction in [Direction::Forward, Direction::Backward] {
            for (prefix, mib) in [("deferred/", 1_usize), ("other", 10)] {
                let budget = limited(512);
                let meter = meter_of(&budget, Retains::Response, false);
                let mut visit = |_: &[u8], _: &[u8]| ControlFlow::Break(());
                for _ in 0..10 {
                    Metered(&engine, &meter)
                        .scan_prefix(Family::Meta, prefix.as_bytes(), direction, &mut visit)
                        .unwrap();
                }
                assert_eq!(budget.reserved_bytes(Pool::Reads), mib * MIB);
            }
        }
    }

    #[test]
    fn a_paged_read_may_scan_more_than_the_nodes_memory() {
        let budget = limited(256);
        let meter = meter_of(&budget, Retains::PAGE, false);
        assert!((1..1000).all(|scanned| meter.charge(MIB, scanned * MIB).is_ok()));
    }

    #[test]
    fn a_paged_read_reserves_whole_keys_beside_those_that_it_keeps() {
        let engine = MemoryEngine::default();
        let budget = limited(256);
        let meter = meter_of(&budget, Retains::PAGE, false);
        let read = Metered(&engine, &meter);
        read.reserve_memory(100 * MIB).unwrap();
        read.keep_memory(80 * MIB).unwrap();
        assert_eq!(budget.reserved_bytes(Pool::Reads), 100 * MIB);
        assert!(read.reserve_memory(100 * MIB).is_err());
    }

    #[test]
    fn a_redis_read_reserves_the_sum_of_streamed_and_loaded_data() {
        let (engine, budget) = (MemoryEngine::default(), limited(256));
        let meter = meter_of(&budget, crate::mixed::DRAFT, false);
        let read = Metered(&engine, &meter);
        read.keep_memory(50 * MIB).unwrap();
        meter.charge(40 * MIB, MIB).unwrap();
        assert_eq!(budget.reserved_bytes(Pool::Reads), 90 * MIB);
        read.keep_memory(30 * MIB).unwrap();
        assert_eq!(budget.reserved_bytes(Pool::Reads), 120 * MIB);
        assert!(meter.charge(40 * MIB, MIB).is_err());
    }

    #[test]
    fn a_redis_reads_working_memory_includes_its_loaded_data() {
        let (engine, budget) = (MemoryEngine::default(), limited(512));
        let meter = meter_of(&budget, crate::mixed::DRAFT, false);
        let read = Metered(&engine, &meter);
        meter.charge(40 * MIB, MIB).unwrap();
        read.reserve_memory(30 * MIB).unwrap();
        assert_eq!(budget.reserved_bytes(Pool::Reads), 40 * MIB);
        read.reserve_memory(100 * MIB).unwrap();
        read.keep_memory(10 * MIB).unwrap();
        assert_eq!(budget.reserved_bytes(Pool::Reads), 110 * MIB);
    }

    #[test]
    fn a_rejected_read_names_a_limit_that_suffices() {
        let engine = MemoryEngine::default();
        let shortage = |limit_mib: usize, read_mib: usize| {
            let meter = meter_of(&limited(limit_mib), Retains::Response, false);
            let read = Metered(&engine, &meter);
            let load =
                |read: &dyn Read| (1..=read_mib).all(|mib| read.reserve_memory(mib * MIB).is_ok());
            let is_loaded: bool = load(&read);
            read.count_rejected(&mut |counting: &dyn Read| assert!(!is_loaded && load(counting)));
            assert_eq!(read.reserve_memory(0).is_ok(), is_loaded);
            meter.shortage()
        };
        for (limit_mib, read_mib) in [(160, 256), (512, 337), (512, 400), (512, 3000)] {
            let Some((MemoryError::NodeTooSmall { needed_bytes, .. }, _)) =
                shortage(limit_mib, read_mib)
            else {
                panic!("{read_mib} MiB fit into {limit_mib} MiB");
            };
            assert_eq!(shortage(needed_bytes / MIB, read_mib), None);
        }
    }

    #[test]
    fn beside_other_work_only_a_read_that_can_fit_is_told_to_retry() {
        let (engine, budget) = (MemoryEngine::default(), limited(512));
        let _other: Reservation = budget.charge(Pool::Replication, 10 * MIB);
        for (read_mib, text) in [(336_usize, "try again"), (337, "at least")] {
            let meter = meter_of(&budget, Retains::Response, false);
            let read = Metered(&engine, &meter);
            assert!(read.reserve_memory(330 * MIB).is_err());
            read.reject_if_oversized(&|_: &dyn Read, _: usize| read_mib * MIB);
            let message: String = meter.shortage().unwrap().0.to_string();
            assert!(message.contains(text), "{message}");
        }
    }

    #[test]
    fn counting_leaves_the_memory_to_other_work() {
        let (engine, budget) = (MemoryEngine::default(), limited(512));
        let meter = meter_of(&budget, Retains::Response, false);
        let read = Metered(&engine, &meter);
        read.keep_memory(80 * MIB).unwrap();
        read.reserve_memory(256 * MIB).unwrap();
        assert!(read.reserve_memory(257 * MIB).is_err());
        let mut bytes: usize = 0;
        read.count_rejected(&mut |_: &dyn Read| bytes = budget.reserved_bytes(Pool::Reads));
        assert_eq!(bytes, 80 * MIB);
    }

    #[test]
    fn counting_is_bounded_and_reserves_nothing() {
        let (engine, budget) = (MemoryEngine::default(), limited(512));
        let meter = meter_of(&budget, Retains::Response, false);
        let read = Metered(&engine, &meter);
        assert!(read.reserve_memory(400 * MIB).is_err());
        let mut records: usize = 0;
        read.count_rejected(&mut |_: &dyn Read| {
            records = (0..10_000)
                .filter(|_| meter.charge(MIB, MIB).is_ok())
                .count();
        });
        assert_eq!(records, COUNTED_BYTES_MAX / MIB - 1);
        assert_eq!(budget.reserved_bytes(Pool::Reads), 0);
    }

    #[test]
    fn a_text_is_metered_with_the_state_vector_of_its_client() {
        let (collection, key): (CollectionName, Key) = ("c".parse().unwrap(), "k".parse().unwrap());
        let (engine, budget) = (MemoryEngine::default(), limited(160));
        // One client, and 2,000,000 clients.
        let many: Vec<u8> = [vec![0x80, 0x89, 0x7A], [1, 1].repeat(2_000_000)].concat();
        for (vector, fits) in [(vec![1, 1, 1], true), (many, false)] {
            let meter = meter_of(&budget, Retains::Response, true);
            let read = Metered(&engine, &meter);
            let reader = Reader::open(&read, &collection, &key).unwrap();
            let bytes: usize = crate::yjs::shape::check_state_vector(&vector).unwrap();
            let loaded = footprint::load_beside(&reader, footprint::MERGE, bytes);
            assert_eq!(loaded.is_ok(), fits);
        }
    }

    #[test]
    fn a_text_is_metered_by_its_changes() {
        let (collection, key): (CollectionName, Key) = ("c".parse().unwrap(), "k".parse().unwrap());
        let engine = MemoryEngine::default();
        // 10 MB as one binary value, and as 2,000,000 empty values.
        let one: (&[u8], Vec<u8>) = (
            &[1, 1, 7, 0, 3, 1, 1, b't', 0x80, 0xAD, 0xE2, 4],
            vec![0; 10_000_000],
        );
        let many: (&[u8], Vec<u8>) = (
            &[1, 0x80, 0x89, 0x7A, 7, 0],
            [3, 1, 1, b't', 0].repeat(2_000_000),
        );
        for ((head, runs), fits) in [(one, true), (many, false)] {
            let update = Bytes::from([head, runs.as_slice(), [0_u8].as_slice()].concat());
            let budget = limited(512);
            let meter = meter_of(&budget, Retains::Response, true);
            let read = Metered(&engine, &meter);
            let reader = Reader::open(&read, &collection, &key).unwrap();
            assert_eq!(
                footprint::reserve(&reader, &[update], footprint::MERGE).is_ok(),
                fits
            );
            let is_too_small = matches!(
                meter.shortage(),
                Some((MemoryError::NodeTooSmall { .. }, _))
            );
            assert_ne!(is_too_small, fits);
        }
    }

    #[test]
    fn many_small_results_fit_where_one_large_result_does_not() {
        let budget = limited(256);
        let meter = meter_of(&budget, Retains::Response, false);
        assert!((0..1000).all(|_| meter.charge(MIB, MIB).is_ok()));
        assert_eq!(budget.reserved_bytes(Pool::Reads), 48 * MIB);
        assert!(meter.charge(MIB, 200 * MIB).is_err());
        assert!(matches!(
            meter.shortage(),
            Some((MemoryError::NodeTooSmall { .. }, _))
        ));
        assert!(meter.charge(0, 0).is_err());
    }
}
