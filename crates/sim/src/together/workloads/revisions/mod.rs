//! One of CouchDB's databases: clients edit, `devices` push and pull in any region, and it is deleted, compacted and made anew.
//! `checks` has the invariants.

mod checkpoints;
mod checks;
mod devices;

use bytes::Bytes;

use atoll_core::revisions::keys::{self, Name};
use atoll_core::revisions::{Answer, Attachment, Body, Change, Edit, Edits, Order, Rev, Upload};
use atoll_core::{CollectionSpec, DataType, Dot, Key, Level, VersionVector};
use atoll_store::Upkeep;
use atoll_store::revisions::{Reader, needs_upkeep};

use self::devices::Device;
use super::{Workload, plain};
use crate::Violation;
use crate::dice::Dice;
use crate::together::HOURS_MS;
use crate::together::trio::Trio;

const IDS: [&str; 4] = ["a", "b", "c", "d"];

pub(super) struct Notes {
    dice: Dice,
    spec: CollectionSpec,
    database: Name,
    devices: [Device; 3],
    /// The revisions that were stored.
    written: Vec<Written>,
    /// Each delete of the database, and what it had seen.
    deletes: Vec<(Dot, VersionVector)>,
    is_ever_deleted: bool,
    /// What the writer of each checkpoint had applied.
    checkpoints: Vec<VersionVector>,
}

/// A revision, as its writer knows it.
#[derive(Debug, Clone)]
struct Revision {
    id: &'static str,
    /// Its name, then its ancestors.
    history: Vec<Rev>,
    is_deleted: bool,
}

struct Written {
    dot: Dot,
    revision: Revision,
}

impl Workload for Notes {
    fn level(&self) -> Level {
        Level::FIRST
    }

    fn declare(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        store.declare(place, std::slice::from_ref(&self.spec))
    }

    fn begin(&mut self, store: &mut Trio) -> Result<(), Violation> {
        self.order(store, 1, Order::Create)
    }

    fn step(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        let device = self.dice.index(self.devices.len());
        match self.dice.below(26) {
            0..=4 => self.edit_offline(device),
            _ if !store.has(place, &self.spec.name) => {}
            5..=8 => self.push(store, device, place)?,
            9..=13 => drop(self.pull(store, device, place, false)?),
            14..=19 => self.edit(store, place)?,
            20 if self.is_ever_deleted => self.order(store, place, Order::Delete)?,
            21 => self.order(store, place, Order::Compact)?,
            23 | 24 => self.write_checkpoint(store, place)?,
            22 => self.order(store, place, Order::Create)?,
            _ => store.now_ms += *self.dice.pick(&[20_000, HOURS_MS]),
        }
        Ok(())
    }

    fn keep(&mut self, store: &mut Trio, place: usize) -> Result<bool, Violation> {
        let now = store.now();
        let is_needed = needs_upkeep(&**store.region(place).engine(), &self.spec.name, now)?;
        if is_needed {
            store.finish(place, &Upkeep::Revisions { now })?;
        }
        Ok(is_needed)
    }

    fn check(&self, store: &Trio, place: usize) -> Result<(), Violation> {
        if store.has(place, &self.spec.name) {
            self.check_region(store, place)?;
            self.check_checkpoint(store, place)?;
        }
        Ok(())
    }

    fn check_at_rest(&mut self, store: &mut Trio) -> Result<(), Violation> {
        self.check_all_regions(store)
    }
}

impl Notes {
    pub(super) fn new(mut dice: Dice) -> Result<Notes, Violation> {
        Ok(Notes {
            spec: plain("notes", DataType::Revisions)?,
            database: Name::new("ann").ok_or_else(|| Violation::broken("no name"))?,
            devices: Default::default(),
            written: Vec::new(),
            deletes: Vec::new(),
            checkpoints: Vec::new(),
            is_ever_deleted: dice.one_in(2),
            dice,
        })
    }

    fn order(&mut self, store: &mut Trio, place: usize, order: Order) -> Result<(), Violation> {
        let seen = store.applied(place).clone();
        let (dot, _) = self.write(
            store,
            place,
            vec![(self.database.key().clone(), Change::Order(order.into()))],
        )?;
        self.deletes.extend(
            dot.filter(|_| order == Order::Delete)
                .map(|dot| (dot, seen)),
        );
        Ok(())
    }

    /// A client replaces some leaf, and keeps, replaces or drops its attachment.
    fn edit(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        let (id, number) = (*self.dice.pick(&IDS), self.dice.draw());
        let leaves = self
            .reader(store, place)?
            .map_or(Ok(Vec::new()), |reader| checks::leaves(&reader, id))?;
        let parent = (!leaves.is_empty()).then(|| self.dice.pick(&leaves).clone());
        let (ancestors, mut attachments) = parent
            .map(|(revision, body)| (revision.history, body.attachments))
            .unwrap_or_default();
        let (key, is_deleted) = (self.database.document(id), self.dice.one_in(5));
        if self.dice.one_in(2) {
            attachments.clear();
        }
        if self.dice.one_in(3) {
            let upload = Upload {
                high: number,
                low: 0,
                length: 1,
            };
            let owner = self.database.owner(&upload, 0);
            self.write(
                store,
                place,
                vec![
                    (keys::chunk(&owner), Change::Chunk(Bytes::from_static(b"x"))),
                    (owner, Change::Chunk(key.bytes())),
                ],
            )?;
            if self.dice.one_in(8) {
                return Ok(()); // the upload broke off
            }
            attachments = vec![Attachment {
                name: "file".into(),
                digest: number.to_string(),
                upload,
                ..Attachment::default()
            }];
        }
        // Few values, so that two regions make the same edit now and then.
        let body = Body {
            json: format!(r#"{{"n":{}}}"#, number % 3).into(),
            attachments,
        };
        let edit = Edit {
            is_replicated: false,
            history: ancestors.iter().take(1).cloned().collect(),
            is_deleted,
            body,
        };
        let (dot, answers) = self.write(store, place, vec![(key, edits(vec![edit]))])?;
        if let (Some(dot), [Answer::Done(rev)]) = (dot, &answers[..]) {
            let history = [rev.clone()].into_iter().chain(ancestors).collect();
            self.written.push(Written {
                dot,
                revision: Revision {
                    id,
                    history,
                    is_deleted,
                },
            });
        }
        Ok(())
    }

    fn write(
        &self,
        store: &mut Trio,
        place: usize,
        changes: Vec<(Key, Change)>,
    ) -> Result<(Option<Dot>, Vec<Answer>), Violation> {
        let intents = changes
            .into_iter()
            .map(|(key, change)| change.intent(self.spec.name.clone(), key))
            .collect();
        let written = store.write(place, intents)?.map_err(Violation::broken)?;
        Ok((
            written.entry.map(|(dot, _)| dot),
            written.output.into_answers(),
        ))
    }

    fn reader<'a>(
        &'a self,
        store: &'a Trio,
        place: usize,
    ) -> Result<Option<Reader<'a>>, Violation> {
        Ok(Reader::open(
            &**store.region(place).engine(),
            &self.spec.name,
            self.database.clone(),
        )?)
    }
}

fn edits(edits: Vec<Edit>) -> Change {
    Change::Edits(Edits {
        long_id: None,
        edits,
    })
}
