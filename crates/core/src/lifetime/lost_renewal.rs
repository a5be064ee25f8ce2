//! Gives a ledger row to the data of a renewed key that another region has removed as expired.
//!
//! The removing region cannot tell this from an ordinary expiry. The renewing region can, and has the data until it applies the removal.
//!
//! Invariant: a note carries the whole row and changes no slot, so it commutes with every other entry.

use super::{Discarded, Lifetime, covered_floors, joined_range};
use crate::counter::Counter;
use crate::retries::{Retracted, Retraction, is_mark};
use crate::slot::Partner;
use crate::state::{ReadState, SlotName};
use crate::view::Lens;
use crate::{Dot, Entry, Operation, Path, Slot, Timestamp, Version, returning};

impl Slot {
    /// The hybrid time of the latest creation among a root's marks, or 0 if none was recorded. `None` without marks.
    #[must_use]
    pub fn latest_creation(&self) -> Option<u64> {
        let marks = self.siblings.iter().filter(|version| is_mark(version));
        joined_range(marks, 0).map(|(_, last)| last)
    }
}

impl Discarded {
    /// What a `removal` that is not applied yet takes from a key which a concurrent mark of this region has kept alive.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn renewed<S: ReadState>(
        state: &S,
        lens: &Lens<'_>,
        entry: &Entry,
        removal: &Operation,
        is_own: impl Fn(Dot) -> bool,
    ) -> Result<Option<Discarded>, S::Error> {
        let Some(created) = removal.merging.clears_expired else {
            return Ok(None);
        };
        let root = removal.slot(&Path::root());
        let marks = state.slot(&root)?;
        let seen = removal.context.as_ref().unwrap_or(&entry.dependencies);
        let removed_ms = returning::written(entry).millis();
        let renews = |mark: &Version| {
            is_mark(mark)
                && !seen.covers(mark.dot)
                && !mark.expires_by(Some(removed_ms))
                && is_own(mark.dot)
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
                slot.siblings.retain(renews);
            } else {
                slot.siblings.retain(|version| seen.covers(version.dot));
                has_data |= slot.has_live_sibling();
            }
            has_data |= slot.counter.is_live();
        })?;
        Ok(discarded.filter(|_| has_data))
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
        let version = Partner {
            time: carrier.time,
            dot: carrier.version_dot(),
        };
        Ok(
            (has_ended && !state.is_void(carrier, write)).then_some(Discarded {
                version,
                value: None,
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
