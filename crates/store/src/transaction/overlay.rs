//! The engine's records, with a group's spilled changes over them. The changes move to disk when they outgrow their memory.
//!
//! There are at most two layers. The upper one holds the changes of one entry, so a rollback discards that layer.

use std::ops::{Bound, ControlFlow};
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;

use super::read_ahead::ReadAhead;
use super::rescans::{Next, Rescans};
use crate::engine::{Batch, Direction, Engine, EngineError, Family, KeyRange, Read, Stage, Visit};
use crate::records::index::end_of;

/// What a record takes beside its key and value: in a layer in memory, and while a batch is committed.
const LAYER_OVERHEAD_BYTES: usize = 16;
const BATCH_OVERHEAD_BYTES: usize = 48;

pub(crate) struct Overlay<'a> {
    stored: &'a dyn Read,
    /// Provides the disk. Without it, writing fails with [`EngineError::OverBudget`].
    pub(super) engine: Option<&'a dyn Engine>,
    pub(super) memory_bytes: usize,
    /// Oldest first.
    layers: Vec<Layer>,
    ahead: Mutex<ReadAhead>,
    rescans: Mutex<Rescans>,
}

struct Layer {
    stage: Stage,
    is_on_disk: bool,
}

/// All that a group commits.
pub(crate) enum Changes {
    Batch(Batch),
    Stage(Stage),
}

impl<'a> Overlay<'a> {
    pub(super) fn new(stored: &'a dyn Read) -> Self {
        Overlay {
            stored,
            engine: None,
            memory_bytes: usize::MAX,
            layers: Vec::new(),
            ahead: Mutex::default(),
            rescans: Mutex::default(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.layers.is_empty()
    }

    pub(super) fn write(&mut self, batch: Batch) -> Result<(), EngineError> {
        let engine = self.engine.ok_or(EngineError::OverBudget)?;
        self.ahead().discard();
        self.rescans().write(&batch);
        let mut top = self.layers.pop().unwrap_or_else(Layer::new);
        let mut needed = 0;
        if !top.is_on_disk {
            needed = top.memory_bytes() + batch.size_bytes() + batch.len() * LAYER_OVERHEAD_BYTES;
        }
        if needed > self.memory_bytes {
            top.move_to_disk(engine)?;
            needed = 0;
        }
        // Moving only the larger layer keeps an entry from opening two stages, and many entries from opening one each.
        if let Some(lower) = self.layers.last_mut()
            && needed + lower.memory_bytes() > self.memory_bytes
        {
            let larger = if needed > lower.memory_bytes() {
                &mut top
            } else {
                lower
            };
            larger.move_to_disk(engine)?;
        }
        top.stage.write(batch)?;
        self.layers.push(top);
        Ok(())
    }

    /// Starts the layer that [`Overlay::roll_back`] discards.
    pub(super) fn begin(&mut self) -> Result<(), EngineError> {
        let merged = self.take_merged()?;
        self.layers.extend(merged);
        self.layers.push(Layer::new());
        Ok(())
    }

    pub(super) fn roll_back(&mut self) {
        self.ahead().discard();
        self.rescans().discard();
        self.layers.pop();
    }

    fn ahead(&self) -> MutexGuard<'_, ReadAhead> {
        self.ahead.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn rescans(&self) -> MutexGuard<'_, Rescans> {
        self.rescans.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Discards temporary records of the family `meta`, which the engine never has.
    pub(super) fn discard(&mut self, prefix: &[u8]) -> Result<(), EngineError> {
        let range = KeyRange {
            family: Family::Meta,
            from: prefix.to_vec(),
            to: end_of(prefix),
        };
        self.layers
            .iter_mut()
            .try_for_each(|layer| layer.stage.discard(&range))
    }

    /// Its changes, between those of `first` and `last`.
    pub(crate) fn finish(mut self, mut first: Batch, last: Batch) -> Result<Changes, EngineError> {
        if let Some(Layer {
            mut stage,
            is_on_disk,
        }) = self.take_merged()?
        {
            if is_on_disk && stage.size_bytes(BATCH_OVERHEAD_BYTES) > self.memory_bytes {
                let mut older = Stage::in_memory();
                older.write(first)?;
                stage.prepend(&older)?;
                stage.write(last)?;
                return Ok(Changes::Stage(stage));
            }
            stage.into_batch(&mut first)?;
        }
        if first.is_empty() {
            return Ok(Changes::Batch(last));
        }
        first.extend(&last);
        Ok(Changes::Batch(first))
    }

    /// Copies the smaller layer into the larger one.
    fn take_merged(&mut self) -> Result<Option<Layer>, EngineError> {
        let rank = |layer: &Layer| {
            (
                layer.is_on_disk,
                layer.stage.size_bytes(LAYER_OVERHEAD_BYTES),
            )
        };
        let Some(mut newer) = self.layers.pop() else {
            return Ok(None);
        };
        if let Some(mut older) = self.layers.pop() {
            if rank(&older) >= rank(&newer) {
                older.stage.append(&newer.stage)?;
                return Ok(Some(older));
            }
            newer.stage.prepend(&older.stage)?;
        }
        Ok(Some(newer))
    }

    pub(super) fn changed(
        &self,
        family: Family,
        key: &[u8],
    ) -> Result<Option<Option<Bytes>>, EngineError> {
        let mut newest_first = self.layers.iter().rev();
        newest_first
            .find_map(|layer| layer.stage.get(family, key).transpose())
            .transpose()
    }

    /// A forward scan that reads the [copy](Rescans) as far as that reaches, and then extends it. `visit` runs without the lock.
    fn rescan(&self, mut range: KeyRange, visit: &mut Visit<'_>) -> Result<(), EngineError> {
        let after = |key: &[u8]| -> Vec<u8> { [key, &[0]].concat() };
        range.from = loop {
            let next: Next = self.rescans().first_from(&range.from);
            let (key, value) = match next {
                Next::End(end) => break end,
                Next::Record(key, _) if key[..] >= range.to[..] => return Ok(()),
                Next::Record(key, None) => (key.clone(), self.get_uncached(range.family, &key)?),
                Next::Record(key, value) => (key, value),
            };
            if value.is_some_and(|value| visit(&key, &value).is_break()) {
                return Ok(());
            }
            range.from = after(&key);
        };
        if range.from >= range.to {
            return Ok(());
        }
        let mut from: Vec<u8> = range.from.clone();
        let flow = self.scan_layers(
            &self.layers,
            &range,
            Direction::Forward,
            &mut |key, value| {
                let to: Vec<u8> = after(key);
                self.rescans().add(&from, &to, Some((key, value)));
                from = to;
                visit(key, value)
            },
        )?;
        if flow.is_continue() {
            self.rescans().add(&from, &range.to, None);
        }
        Ok(())
    }

    fn scan_layers(
        &self,
        layers: &[Layer],
        range: &KeyRange,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<ControlFlow<()>, EngineError> {
        let Some((top, lower)) = layers.split_last() else {
            let (from, to) = (
                Bound::Included(&range.from[..]),
                Bound::Excluded(&range.to[..]),
            );
            let mut flow = ControlFlow::Continue(());
            self.stored
                .scan(range.family, from, to, direction, &mut |key, value| {
                    flow = visit(key, value);
                    flow
                })?;
            return Ok(flow);
        };
        let (mut cursor, mut parts) = (
            top.stage.cursor(range.clone(), direction),
            top.stage.undeleted(range),
        );
        if direction == Direction::Backward {
            parts.reverse();
        }
        for part in parts {
            let mut failed = None;
            let flow = self.scan_layers(lower, &part, direction, &mut |key, value| {
                cursor
                    .visit_through(Some((key, value)), visit)
                    .unwrap_or_else(|error| {
                        failed = Some(error);
                        ControlFlow::Break(())
                    })
            })?;
            if flow.is_break() {
                return failed.map_or(Ok(flow), Err);
            }
        }
        cursor.visit_through(None, visit)
    }
}

impl Layer {
    fn new() -> Layer {
        Layer {
            stage: Stage::in_memory(),
            is_on_disk: false,
        }
    }

    fn memory_bytes(&self) -> usize {
        if self.is_on_disk {
            0
        } else {
            self.stage.size_bytes(LAYER_OVERHEAD_BYTES)
        }
    }

    fn move_to_disk(&mut self, engine: &dyn Engine) -> Result<(), EngineError> {
        let mut stage = engine.stage()?;
        stage.append(&self.stage)?;
        *self = Layer {
            stage,
            is_on_disk: true,
        };
        Ok(())
    }
}

impl Read for Overlay<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        let look_up = || -> Result<Option<Bytes>, EngineError> {
            self.changed(family, key)?
                .map_or_else(|| self.stored.get(family, key), Ok)
        };
        // Only apply has an engine. Other readers may be charged for each record.
        if family != Family::State || self.engine.is_none() {
            return look_up();
        }
        self.ahead().get(self, key, look_up)
    }

    fn get_uncached(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.changed(family, key)?
            .map_or_else(|| self.stored.get_uncached(family, key), Ok)
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        if (family, direction) == (Family::State, Direction::Forward)
            && self.engine.is_some()
            && self.rescans().is_repeated(from)
        {
            return self.rescan(KeyRange::new(family, from, to), visit);
        }
        if self.layers.is_empty() {
            return self.stored.scan(family, from, to, direction, visit);
        }
        self.scan_layers(
            &self.layers,
            &KeyRange::new(family, from, to),
            direction,
            visit,
        )
        .map(drop)
    }
}

#[cfg(test)]
mod tests {
    use atoll_dice::Dice;

    use super::*;
    use crate::engine::{MemoryEngine, flow};

    fn key(dice: &mut Dice) -> [u8; 8] {
        dice.below(40).to_be_bytes()
    }

    fn batch(dice: &mut Dice) -> Batch {
        let mut batch = Batch::new();
        for _ in 0..dice.below(30) {
            match dice.below(20) {
                0 => batch.delete_range(Family::State, &key(dice), &key(dice)),
                1..6 => batch.delete(Family::State, &key(dice)),
                _ => batch.put(Family::State, &key(dice), &key(dice)[dice.index(9)..]),
            }
        }
        batch
    }

    fn scanned(read: &dyn Read, after: &[u8], direction: Direction, count: usize) -> Vec<Vec<u8>> {
        let mut pairs = Vec::new();
        let mut visit = |key: &[u8], value: &[u8]| {
            pairs.push([key, value].concat());
            flow(pairs.len() < count)
        };
        read.scan(
            Family::State,
            Bound::Excluded(after),
            Bound::Unbounded,
            direction,
            &mut visit,
        )
        .unwrap();
        pairs
    }

    #[test]
    fn repeated_scans_follow_writes_and_rollbacks() {
        for seed in 0..40 {
            let (mut dice, engine) = (Dice::new(seed), MemoryEngine::new());
            engine.commit(&batch(&mut dice)).unwrap();
            let (mut model, mut overlay) = (engine.restart(), Overlay::new(&engine));
            overlay.engine = Some(&engine);
            let starts = [(); 4].map(|()| key(&mut dice));
            let compare = |overlay: &Overlay<'_>, model: &MemoryEngine, dice: &mut Dice| {
                for from in starts {
                    let (to, count) = (key(dice), dice.index(20));
                    let [found, expected] = [overlay as &dyn Read, model].map(|read| {
                        let (from, to) = (Bound::Included(&from[..]), Bound::Excluded(&to[..]));
                        let mut pairs = Vec::new();
                        read.scan(
                            Family::State,
                            from,
                            to,
                            Direction::Forward,
                            &mut |key, value| {
                                pairs.push([key, value].concat());
                                flow(pairs.len() < count)
                            },
                        )
                        .unwrap();
                        pairs
                    });
                    assert_eq!(found, expected, "seed {seed}");
                }
            };
            for round in 0..40 {
                let (before, mut changes) = (model.restart(), batch(&mut dice));
                changes.put(Family::State, &key(&mut dice), &[round; 2000]);
                model.commit(&changes).unwrap();
                overlay.begin().unwrap();
                overlay.write(changes).unwrap();
                compare(&overlay, &model, &mut dice);
                if dice.below(6) == 0 {
                    overlay.roll_back();
                    model = before;
                    compare(&overlay, &model, &mut dice);
                }
            }
        }
    }

    #[test]
    fn an_overlay_reads_and_commits_like_an_engine() {
        for seed in 0..300 {
            let (mut dice, engine) = (Dice::new(seed), MemoryEngine::new());
            engine.commit(&batch(&mut dice)).unwrap();
            let (mut model, mut overlay) = (engine.restart(), Overlay::new(&engine));
            overlay.engine = Some(&engine);
            overlay.memory_bytes = dice.index(4000);
            for _ in 0..8 {
                let (before, changes) = (model.restart(), batch(&mut dice));
                model.commit(&changes).unwrap();
                overlay.begin().unwrap();
                overlay.write(changes).unwrap();
                assert!(
                    overlay
                        .layers
                        .iter()
                        .map(Layer::memory_bytes)
                        .sum::<usize>()
                        <= overlay.memory_bytes + 30
                );
                if dice.below(4) == 0 {
                    overlay.roll_back();
                    model = before;
                }
                let (key, count) = (key(&mut dice), dice.index(40));
                assert_eq!(
                    overlay.get(Family::State, &key),
                    model.get(Family::State, &key),
                    "seed {seed}"
                );
                for direction in [Direction::Forward, Direction::Backward] {
                    assert_eq!(
                        scanned(&overlay, &key, direction, count),
                        scanned(&model, &key, direction, count),
                        "seed {seed}"
                    );
                }
            }
            match overlay.finish(Batch::new(), Batch::new()).unwrap() {
                Changes::Batch(batch) => engine.commit(&batch).unwrap(),
                Changes::Stage(stage) => engine.commit_stage(stage).unwrap(),
            }
            assert_eq!(
                scanned(&engine, b"", Direction::Forward, 99),
                scanned(&model, b"", Direction::Forward, 99),
                "seed {seed}"
            );
        }
    }
}
