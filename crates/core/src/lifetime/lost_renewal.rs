//! Gives a ledger row to the data of a renewed key that another region has removed as expired.
//!
//! The removal alone looks like an ordinary expiry. Every region writes a note once it has both entries, because any other may be evicted.
//!
//! Invariant: notes commute with all entries. They change no slot, all notes for one mark and removal carry the same row, and only
//! the mark's origin adds a value.

use super::{Discarded, Life, Lifetime, covered_floors, joined_range};
use crate::content::Class;
use crate::counter::Counter;
use crate::retries::{Retracted, Retraction, is_mark};
use crate::slot::{Partner, Superseded};
use crate::state::{ReadState, SlotName};
use crate::view::Lens;
use crate::{
    Entry, Level, Operation, Path, ReplicaId, Slot, Timestamp, Version, VersionVector, returning,
};

/// How many of one origin's unseen removals a renewal is compared with. The earliest has taken the data that both regions had.
const REMOVALS_MAX: usize = 16;

impl Life {
    /// What history keeps of an expired key with this [latest creation](Slot::latest_creation).
    pub(crate) fn ended(last: u64) -> Life {
        Life {
            lifetime: Lifetime {
                last,
                ..Lifetime::UNRECORDED
            },
            seen: VersionVector::new(),
        }
    }
}

impl Slot {
    /// The hybrid time of the latest creation among a root's marks, or 0 if none was recorded. `None` without marks.
    #[must_use]
    pub fn latest_creation(&self) -> Option<u64> {
        let marks = self.siblings.iter().filter(|version| is_mark(version));
        joined_range(marks, 0).map(|(_, last)| last)
    }
}

impl Discarded {
    /// What a `removal` that is not applied yet takes from a key which a concurrent mark has kept alive.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn renewed<S: ReadState>(
        state: &S,
        lens: &Lens<'_>,
        entry: &Entry,
        removal: &Operation,
        me: ReplicaId,
    ) -> Result<Option<Discarded>, S::Error> {
        let Some(created) = removal.merging.clears_expired else {
            return Ok(None);
        };
        let root = removal.slot(&Path::root());
        let marks = state.slot(&root)?;
        let seen = removal.context.as_ref().unwrap_or(&entry.dependencies);
        let removed_ms = returning::written(entry).millis();
        let renews = |mark: &Version| {
            is_mark(mark) && !seen.covers(mark.dot) && !mark.expires_by(Some(removed_ms))
        };
        if !marks.siblings.iter().any(renews)
            || marks
                .expires()
                .is_some_and(|expires| expires.at <= removed_ms)
            || state.is_void(entry, removal)
        {
            return Ok(None);
        }
        let is_same_lifetime = marks
            .siblings
            .iter()
            .any(|mark| renews(mark) && mark.lifetime().is_none_or(|own| own.first <= created));
        let is_own = marks
            .siblings
            .iter()
            .any(|mark| renews(mark) && mark.dot.replica == me);
        let (outlived, mut has_data) = (marks.outlived(removed_ms), false);
        let discarded = Discarded::read(state, lens, &root, |path, slot| {
            if let Some(outlived) = &outlived {
                outlived.hide(path, slot);
            }
            // An origin's sum cannot be split, so the row also shows increments that survive.
            if !is_same_lifetime && covered_floors(seen, slot).is_empty() {
                slot.counter = Counter::default();
            }
            if path.is_root() {
                slot.siblings
                    .retain(|mark| renews(mark) && (!is_own || mark.dot.replica == me));
            } else {
                slot.siblings.retain(|version| seen.covers(version.dot));
                has_data |= slot.has_live_sibling();
            }
            has_data |= slot.counter.is_live();
        })?;
        Ok(discarded.filter(|_| has_data).map(|data| Discarded {
            version: data.version,
            value: data.value.filter(|_| is_own),
            removal: Some(entry.as_partner()),
        }))
    }

    /// The same in the other order of arrival: `write` is not applied yet, and renews a key whose removal it has not seen.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn renewed_late<S: ReadState>(
        state: &S,
        entry: &Entry,
        write: &Operation,
    ) -> Result<Option<Discarded>, S::Error> {
        let (lifetime, version) = (write.merging.lifetime, entry.as_partner());
        let has_mark = match lifetime {
            Some(own) => !own.is_passive,
            None => {
                entry.level < Level::LIFETIMES && write.writes.stream().any(|one| one.sets_expiry())
            }
        };
        if !has_mark || state.is_void(entry, write) {
            return Ok(None);
        }
        let root = write.slot(&Path::root());
        let marks = state.slot(&root)?;
        let mut found = None::<Superseded>;
        for end in &marks.history {
            let origin = end.last.replica;
            if found.is_some() || end.class != Class::Swept || entry.dependencies.covers(end.last) {
                continue;
            }
            let unseen = (
                end.first.max(entry.dependencies.get(origin) + 1),
                end.last.seq,
            );
            let mut count = 0_usize;
            state.history(&root, &marks, *end, unseen, false, &mut |trace| {
                found = outlasts(lifetime, write.expires, &trace).then_some(trace);
                count += 1;
                found.is_none() && count < REMOVALS_MAX
            })?;
        }
        let Some(trace) = found else {
            return Ok(None);
        };
        let has_row = marks.siblings.iter().any(|earlier| {
            earlier.dot.replica == version.dot.replica
                && outlasts(earlier.lifetime(), earlier.provenance.expires, &trace)
        });
        Ok((!has_row).then_some(Discarded {
            version,
            value: None,
            removal: Some(Partner {
                time: trace.time,
                dot: trace.dot,
            }),
        }))
    }

    /// A row for a carried `write` that continues a lifetime which the store has ended. It has no value, because a rejoining region
    /// has given up its state. `original` is the write's time before it was carried.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn carried<S: ReadState>(
        state: &S,
        carrier: &Entry,
        write: &Operation,
        original: Timestamp,
    ) -> Result<Option<Discarded>, S::Error> {
        let continues = |own: &Lifetime| !own.is_passive && (1..original.0).contains(&own.last);
        let Some(own) = write.merging.lifetime.filter(continues) else {
            return Ok(None);
        };
        let marks = state.slot(&write.slot(&Path::root()))?.siblings;
        let has_ended = marks
            .iter()
            .all(|mark| mark.lifetime().is_some_and(|other| !other.overlaps(own)));
        Ok(
            (has_ended && !state.is_void(carrier, write)).then(|| Discarded {
                version: carrier.as_partner(),
                value: None,
                removal: None,
            }),
        )
    }

    /// An operation of `entry` that only adds the row. It retracts a version that does not exist, and so counts as no client's write.
    #[must_use]
    pub fn into_note(self, entry: &Entry, root: &SlotName) -> Operation {
        let nothing = Retraction::Version(entry.dot, Retracted::Replaced);
        let mut note = root.operation(vec![nothing.write(root)]);
        note.merging.discarded = Some(Box::new(self));
        note
    }
}

/// Whether a mark keeps the lifetime that a removal has ended alive beyond the time of that removal.
fn outlasts(lifetime: Option<Lifetime>, expires_ms: Option<u64>, removal: &Superseded) -> bool {
    let removed_ms = removal.provenance.written.unwrap_or(removal.time).millis();
    removal.provenance.life.as_ref().is_some_and(|ended| {
        lifetime.is_none_or(|own| !own.is_passive && own.overlaps(ended.lifetime))
            && expires_ms.is_none_or(|at| removed_ms < at)
    })
}
