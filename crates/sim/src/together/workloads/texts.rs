//! One text: people type, delete, restore and purge in any region, and folds are written long after they were read. Apply never looks
//! into an update, so here one is a set of numbers.

use std::collections::BTreeSet;

use bytes::Bytes;

use atoll_core::intent::{Action, Intent};
use atoll_core::text::{Change, Fold, Notice, VERSION_KEYS, Version};
use atoll_core::{CollectionSpec, DataType, Dot, Key, Level, Timestamp, VersionVector};
use atoll_store::engine::Family;
use atoll_store::query;
use atoll_store::records::slot_key;
use atoll_store::texts::Reader;

use super::{Workload, plain};
use crate::Violation;
use crate::dice::Dice;
use crate::together::trio::{REGIONS, Trio, equal};

const HOUR_MS: u64 = 3_600_000;

pub(super) struct Pad {
    dice: Dice,
    spec: CollectionSpec,
    key: Key,
    /// Each update, and without a number each restore.
    typed: Vec<(Dot, Option<u64>)>,
    /// Each delete, and what it had seen.
    deletes: Vec<(Dot, VersionVector)>,
    /// Likewise each purge.
    purges: Vec<(Dot, VersionVector)>,
    /// The fold that each region has read and not written.
    folds: [Vec<(Key, Change)>; REGIONS],
    /// What a client has read some time ago.
    context: VersionVector,
    /// The regions that have had the type all along.
    first_declared: Vec<usize>,
}

impl Workload for Pad {
    fn level(&self) -> Level {
        Level::FIRST
    }

    fn declare(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        store.declare(place, std::slice::from_ref(&self.spec))
    }

    fn begin(&mut self, store: &mut Trio) -> Result<(), Violation> {
        self.first_declared
            .extend((0..REGIONS).filter(|place| store.has(*place, &self.spec.name)));
        Ok(())
    }

    fn step(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        match self.dice.below(23) {
            0 => self.context = store.applied(place).clone(),
            1 => store.now_ms += *self.dice.pick(&[HOUR_MS / 4, 20 * HOUR_MS]),
            _ if !store.has(place, &self.spec.name) => {}
            2 if self.dice.one_in(32) => self.come_round(store, place)?,
            2..=9 => self.type_once(store, place)?,
            10..=13 => self.read_fold(store, place)?,
            14..=17 => {
                let changes = std::mem::take(&mut self.folds[place]).into_iter();
                let intents =
                    changes.map(|(key, change)| change.intent(self.spec.name.clone(), key));
                write(store, place, intents.collect())?;
            }
            20 => self.purge(store, place)?,
            18 | 19 => self.delete(store, place)?,
            _ => {
                let was_deleted = self.is_deleted(store.applied(place));
                let dot = write(store, place, vec![self.intent(Change::Restore(()))])?;
                equal("only-deleted-is-restored", &was_deleted, &dot.is_some())?;
                self.typed.extend(dot.map(|dot| (dot, None)));
            }
        }
        Ok(())
    }

    fn check(&self, store: &Trio, place: usize) -> Result<(), Violation> {
        let (reader, applied) = (self.reader(store, place)?, store.applied(place));
        let mut found = numbers(&reader.updates(reader.text.parts())?);
        // A fold that is concurrent with a purge may still have what that has taken.
        for (_, seen) in self.purges.iter().filter(|(dot, _)| applied.covers(*dot)) {
            found.extend(self.expected(seen));
        }
        equal("nothing-typed-is-lost", &self.expected(applied), &found)?;
        equal(
            "deleted-or-whole",
            &self.is_deleted(applied),
            &reader.text.is_deleted(),
        )
    }

    fn check_at_rest(&mut self, store: &mut Trio) -> Result<(), Violation> {
        for &place in self
            .first_declared
            .iter()
            .filter(|place| !store.seats[**place].has_copied)
        {
            let told = store.seats[place]
                .notices
                .iter()
                .filter_map(|notice| match notice {
                    Notice::Update(update) => Some(update.clone()),
                    Notice::Delete => None,
                });
            let told = numbers(&Vec::from_iter(told));
            equal(
                "editors-are-told",
                &self.expected(store.applied(place)),
                &told,
            )?;
        }
        let (region, mut rows) = (store.region(0), 0);
        query::conflicts(
            &**region.engine(),
            region.catalog(),
            Timestamp(0),
            None,
            None,
            &mut |one| {
                rows += u64::from(one.row.at.collection == self.spec.name);
                true
            },
        )?;
        equal("no-ledger-rows", &0, &rows)?;
        let text = self.reader(store, 0)?.text;
        let named = BTreeSet::from_iter(text.versions().iter().map(Version::key));
        let prefix = slot_key::collection_prefix(&self.spec.name);
        for (place, _) in store.records(0, Family::State, &prefix)? {
            let key = slot_key::decode(&place).map_err(Violation::broken)?.key;
            let is_version = key.as_str().starts_with(VERSION_KEYS);
            equal("no-version-left", &is_version, &named.contains(&key))?;
        }
        Ok(())
    }
}

impl Pad {
    pub(super) fn new(dice: Dice) -> Result<Pad, Violation> {
        Ok(Pad {
            dice,
            spec: plain("pads", DataType::Text)?,
            key: Key::new("home".into()).map_err(Violation::broken)?,
            typed: Vec::new(),
            deletes: Vec::new(),
            purges: Vec::new(),
            folds: Default::default(),
            context: VersionVector::new(),
            first_declared: Vec::new(),
        })
    }

    fn type_once(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        let (number, is_deleted) = (
            self.typed.len() as u64,
            self.is_deleted(store.applied(place)),
        );
        let dot = write(
            store,
            place,
            vec![self.intent(Change::Update(update([number])))],
        )?;
        self.typed.extend(dot.map(|dot| (dot, Some(number))));
        equal("deleted-stays-deleted", &is_deleted, &dot.is_none())
    }

    /// Types, and folds some of it, until a region's pieces take paths again that earlier ones had.
    fn come_round(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        for _ in 0..self.dice.between(240, 270) {
            self.type_once(store, place)?;
            if self.dice.one_in(40) {
                let (reader, me) = (self.reader(store, place)?, store.region(place).replica());
                let mine = reader.updates(reader.text.folded_by(Fold::Bundle(me)))?;
                let bundle = reader.text.bundle(me, update(numbers(&mine)));
                write(store, place, vec![self.intent(bundle)])?;
            }
        }
        Ok(())
    }

    fn delete(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        let applied = store.applied(place);
        let context = self.dice.one_in(4).then(|| self.context.meet(applied));
        let seen = context.clone().unwrap_or_else(|| applied.clone());
        let intent = Intent {
            action: Action::Delete,
            context,
            ..self.intent(Change::Restore(()))
        };
        let dot = write(store, place, vec![intent])?;
        self.deletes.extend(dot.map(|dot| (dot, seen)));
        Ok(())
    }

    fn purge(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        let (id, seen) = (self.dice.draw(), store.applied(place).clone());
        let reader = self.reader(store, place)?;
        if !reader.is_deleted_for_all()? {
            return Ok(());
        }
        let changes = reader
            .text
            .purge(&self.key, Bytes::new(), id.into())
            .into_iter();
        let intents = changes.map(|(key, change)| change.intent(self.spec.name.clone(), key));
        let Some(dot) = write(store, place, intents.collect())? else {
            return Ok(());
        };
        self.purges.push((dot, seen));
        let reader = self.reader(store, place)?;
        let mut kept = reader.updates(reader.text.parts())?;
        for version in reader.text.versions() {
            kept.extend(reader.updates_at(version.time())?);
        }
        equal("a-purge-leaves-nothing", &BTreeSet::new(), &numbers(&kept))
    }

    fn read_fold(&mut self, store: &Trio, place: usize) -> Result<(), Violation> {
        let (me, id) = (store.region(place).replica(), self.dice.draw());
        let fold = *self.dice.pick(&[Fold::Bundle(me), Fold::Whole]);
        let reader = self.reader(store, place)?;
        let parts = reader.text.folded_by(fold);
        let merged = update(numbers(&reader.updates(parts.clone())?));
        let kept_from = Timestamp::from_millis(store.now_ms - 30 * HOUR_MS);
        self.folds[place] = match fold {
            _ if parts.is_empty() => Vec::new(),
            Fold::Bundle(me) => vec![(self.key.clone(), reader.text.bundle(me, merged))],
            Fold::Whole => reader.text.whole(&self.key, merged, id.into(), kept_from),
        };
        Ok(())
    }

    /// By the definition: each update that a region has was seen by a delete that it has.
    fn is_deleted(&self, applied: &VersionVector) -> bool {
        let deletes = || self.deletes.iter().filter(|(dot, _)| applied.covers(*dot));
        let mut typed = self.typed.iter().filter(|(dot, _)| applied.covers(*dot));
        deletes().next().is_some()
            && typed.all(|(dot, _)| deletes().any(|(_, seen)| seen.covers(*dot)))
    }

    fn expected(&self, applied: &VersionVector) -> BTreeSet<u64> {
        let typed = self.typed.iter().filter(|(dot, _)| applied.covers(*dot));
        typed.filter_map(|(_, number)| *number).collect()
    }

    fn intent(&self, change: Change) -> Intent {
        change.intent(self.spec.name.clone(), self.key.clone())
    }

    fn reader<'a>(&'a self, store: &'a Trio, place: usize) -> Result<Reader<'a>, Violation> {
        let read = &**store.region(place).engine();
        Ok(Reader::open(read, &self.spec.name, &self.key)?)
    }
}

/// Answers with its entry, unless it was refused or changed nothing.
fn write(store: &mut Trio, place: usize, intents: Vec<Intent>) -> Result<Option<Dot>, Violation> {
    if intents.is_empty() {
        return Ok(None);
    }
    let written = store.write(place, intents)?.ok();
    Ok(written
        .and_then(|written| written.entry)
        .map(|(dot, _)| dot))
}

fn update(numbers: impl IntoIterator<Item = u64>) -> Bytes {
    numbers.into_iter().flat_map(u64::to_be_bytes).collect()
}

fn numbers(updates: &[Bytes]) -> BTreeSet<u64> {
    updates
        .iter()
        .flat_map(|update| update.as_chunks().0)
        .copied()
        .map(u64::from_be_bytes)
        .collect()
}
