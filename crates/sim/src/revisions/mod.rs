//! Schedules for the type Revisions: clients edit, `devices` push and pull in any region, databases are deleted, compacted
//! and made anew, and a region may learn the type late. `checks` has the invariants.

mod checks;
mod devices;

use bytes::Bytes;

use atoll_core::collection::Rules;
use atoll_core::revisions::keys::{self, Name};
use atoll_core::revisions::{Answer, Attachment, Body, Change, Edit, Edits, Order, Rev, Upload};
use atoll_core::{
    CollectionName, CollectionSpec, DataType, Dot, Key, Level, Policy, UpdateDelete, VersionVector,
};
use atoll_store::revisions::{Reader, needs_upkeep};
use atoll_store::{Command, Outcome, Request, Upkeep};

use self::devices::Device;
use crate::dice::Dice;
use crate::trio::{REGIONS, Trio};
use crate::{Report, Trace, Violation};

const IDS: [&str; 4] = ["a", "b", "c", "d"];
/// Longer than a chunk waits for its revision.
const HOURS_MS: u64 = 2 * 3_600_000;

struct World {
    dice: Dice,
    store: Trio,
    collection: CollectionName,
    database: Name,
    devices: [Device; 3],
    /// The revisions that were stored.
    written: Vec<Written>,
    /// Each delete of the database, and what it had seen.
    deletes: Vec<(Dot, VersionVector)>,
    report: Report,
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

/// Plays the schedule of a seed.
///
/// # Errors
/// The first [`Violation`].
pub fn simulate(seed: u64, trace: Option<Box<Trace>>) -> Result<Report, Violation> {
    let mut world = World {
        dice: Dice::new(seed),
        store: Trio::new(trace)?,
        collection: "notes".parse().map_err(Violation::broken)?,
        database: Name::new("ann").ok_or_else(|| Violation::broken("no name"))?,
        devices: Default::default(),
        written: Vec::new(),
        deletes: Vec::new(),
        report: Report::default(),
    };
    world.play()?;
    Ok(world.report)
}

impl World {
    fn play(&mut self) -> Result<(), Violation> {
        self.store
            .begin(*self.dice.pick(&[Level::FIRST, Level::NEWEST]))?;
        for place in usize::from(self.dice.one_in(4))..REGIONS {
            self.declare(place)?;
        }
        self.order(1, Order::Create)?;
        self.deliver_all()?;
        let deletes = self.dice.one_in(2);
        for _ in 0..self.dice.between(20, 120) {
            let place = self.dice.index(REGIONS);
            self.step(place, deletes)?;
        }
        self.rest()?;
        self.check_at_rest()
    }

    fn step(&mut self, place: usize, deletes: bool) -> Result<(), Violation> {
        let (other, drawn) = (self.dice.index(REGIONS), self.dice.below(32));
        let is_declared = self.store.seats[place]
            .region
            .catalog()
            .has_revisions(&self.collection);
        match drawn {
            0..=4 => self.store.deliver(other, place, self.dice.index(8))?,
            5 => self.store.tell_stable(place)?,
            6 => self.declare(place)?,
            7..=11 => self.edit_offline(other),
            _ if !is_declared => {}
            12..=15 => self.push(other, place)?,
            16..=20 => drop(self.pull(other, place, false)?),
            21..=26 => self.edit(place)?,
            27 if deletes => self.order(place, Order::Delete)?,
            28 => self.order(place, Order::Compact)?,
            29 => self.order(place, Order::Create)?,
            _ => {
                self.store.now_ms += *self.dice.pick(&[0, 20_000, HOURS_MS]);
                self.keep(place)?;
            }
        }
        if is_declared && !matches!(drawn, 5..=11 | 16..=20) {
            self.check_region(place)
        } else {
            Ok(())
        }
    }

    /// Until all have all, and nothing is left to clear up.
    fn rest(&mut self) -> Result<(), Violation> {
        for _ in 0..8 {
            self.deliver_all()?;
            self.store.now_ms += HOURS_MS;
            let mut has_worked = false;
            for place in 0..REGIONS {
                self.declare(place)?;
                self.store.tell_stable(place)?;
                has_worked |= self.keep(place)?;
            }
            if !has_worked {
                return Ok(());
            }
        }
        Err(Violation::new("comes-to-rest", "the upkeep does not end"))
    }

    fn deliver_all(&mut self) -> Result<(), Violation> {
        (0..REGIONS * REGIONS)
            .try_for_each(|n| self.store.deliver(n % REGIONS, n / REGIONS, usize::MAX))
    }

    fn declare(&mut self, place: usize) -> Result<(), Violation> {
        let spec = CollectionSpec {
            name: self.collection.clone(),
            data_type: DataType::Revisions,
            policy: Policy::LastWriterWins,
            update_delete: UpdateDelete::UpdateWins,
            rules: Rules::default(),
        };
        self.store
            .apply(
                place,
                Command::Configure {
                    collections: vec![spec],
                },
            )
            .map(drop)
    }

    /// Answers whether there was something to do.
    fn keep(&mut self, place: usize) -> Result<bool, Violation> {
        let now = self.store.now();
        let is_needed = needs_upkeep(
            &**self.store.seats[place].region.engine(),
            &self.collection,
            now,
        )?;
        if is_needed {
            self.store
                .apply(place, Command::Upkeep(Upkeep::Revisions { now }))?;
        }
        Ok(is_needed)
    }

    fn order(&mut self, place: usize, order: Order) -> Result<(), Violation> {
        let seen = self.store.applied(place).clone();
        let (dot, _) = self.write(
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
    fn edit(&mut self, place: usize) -> Result<(), Violation> {
        let (id, number) = (*self.dice.pick(&IDS), self.dice.draw());
        let leaves = self
            .reader(place)?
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
        let (dot, answers) = self.write(place, vec![(key, edits(vec![edit]))])?;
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
        &mut self,
        place: usize,
        changes: Vec<(Key, Change)>,
    ) -> Result<(Option<Dot>, Vec<Answer>), Violation> {
        let intents = changes
            .into_iter()
            .map(|(key, change)| change.intent(self.collection.clone(), key))
            .collect();
        let requests = vec![Request {
            intents,
            trace: None,
            idempotency: None,
            generates_key: false,
            is_away: false,
        }];
        let Outcome::Written(mut all) = self.store.apply(
            place,
            Command::Write {
                now: self.store.now(),
                requests,
            },
        )?
        else {
            return Err(Violation::broken("a write has no outcome"));
        };
        let written = all.remove(0).map_err(Violation::broken)?;
        self.report.operations += 1;
        *if written.entry.is_some() {
            &mut self.report.acknowledged
        } else {
            &mut self.report.refused
        } += 1;
        Ok((written.entry.map(|(dot, _)| dot), written.answers))
    }

    fn reader(&self, place: usize) -> Result<Option<Reader<'_>>, Violation> {
        Ok(Reader::open(
            &**self.store.seats[place].region.engine(),
            &self.collection,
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn revisions_hold_in_schedules_that_end_in_conflicts() {
        let mut sum = Report::default();
        for seed in (0..300).chain([371, 920, 1188, 53412]) {
            sum.add(
                &simulate(seed, None)
                    .unwrap_or_else(|violation| panic!("seed {seed} breaks {violation}")),
            );
        }
        assert!(
            sum.refused > 100 && sum.acknowledged > sum.refused && sum.conflicts > 100,
            "{sum:?}"
        );
    }
}
