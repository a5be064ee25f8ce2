//! Gives a ledger row to data that is removed as expired, although its own TTL may not have ended.
//!
//! Invariant: the removal carries the whole row, so all regions store the same one, even if the data's origin is evicted.

use super::Outlived;
use crate::conflict::conflict_id;
use crate::content::Class;
use crate::provenance::Precedence;
use crate::slot::{HELD_DIVISOR, Partner};
use crate::state::{ConflictId, LedgerRow, ReadState, SlotName, WriteState};
use crate::view::{Answer, Lens};
use crate::{Dot, Entry, Path, Quote, Slot, Value, Version, types};

/// A row's value has only the slots that fit into this size.
const VALUE_BYTES_MAX: usize = 2 << 20;
/// What each slot adds to that size, beside its path and values.
const SLOT_BYTES: usize = 64;

/// The losing side of a removal's ledger row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Discarded {
    /// The last root version of the data.
    pub version: Partner,
    /// The data as a reader would get it, unless it is too large.
    pub value: Option<Value>,
    /// The entry that removed the data, unless the row names the entry that carries it.
    pub removal: Option<Partner>,
}

impl Discarded {
    /// The elements and increments of an outlived part, if it has any. Registers and Documents lose nothing that a renewal needs.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn outlived<S: ReadState>(
        state: &S,
        lens: &Lens<'_>,
        root: &SlotName,
        part: &Outlived,
    ) -> Result<Option<Discarded>, S::Error> {
        let Some(covered) = part.covered() else {
            return Ok(None);
        };
        let mut has_data = false;
        let discarded = Discarded::read(state, lens, root, |path, slot| {
            slot.siblings.retain(|version| covered.covers(version.dot));
            let sums = &mut slot.counter.contributions;
            sums.retain(|sum| covered.covers(Dot::new(sum.replica, sum.position.seq)));
            slot.counter
                .discounts
                .retain(|discount| sums.iter().any(|sum| sum.replica == discount.replica));
            has_data |= slot.counter.is_live() || (!path.is_root() && slot.has_live_sibling());
        })?;
        Ok(discarded.filter(|_| has_data))
    }

    /// The updates that expired with the replacement of their Document, within one `part` or the whole key.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn late_updates<S: ReadState>(
        state: &S,
        lens: &Lens<'_>,
        root: &SlotName,
        part: Option<&Outlived>,
    ) -> Result<Option<Discarded>, S::Error> {
        let stored = state.slot(root)?;
        let updates = Vec::from_iter(stored.visible().filter(|version| {
            stored.inherited_expiry(version).is_some()
                && part.is_none_or(|part| part.includes(version.dot))
        }));
        if updates.is_empty() {
            return Ok(None);
        }
        Discarded::read(state, lens, root, |_, slot| {
            slot.siblings
                .retain(|version| updates.iter().any(|update| knows_lineage(update, version)));
        })
    }

    /// Adds the row that `entry` carries, or the value that the row lacked. Returns the number of new rows.
    pub(crate) fn record<S: WriteState>(
        &self,
        state: &mut S,
        entry: &Entry,
        root: SlotName,
    ) -> Result<usize, S::Error> {
        let second = self.removal.unwrap_or_else(|| entry.as_partner());
        let id = expiry_row_id(&root, self.version.dot, second.dot);
        let is_new = state.ledger_row(id)?.is_none();
        if !is_new && self.value.is_none() {
            return Ok(0);
        }
        let row = LedgerRow {
            at: root,
            first: self.version,
            second,
            classes: (Class::Value, Class::Swept),
            precedence: (Precedence::default(), Precedence::default()),
            creates: false,
            named_by_first: true,
            named_by_second: true,
        };
        state.put_ledger_row(id, &row, true);
        Ok(usize::from(is_new))
    }

    /// `select` leaves only the discarded data in a copy of each slot.
    pub(super) fn read<S: ReadState>(
        state: &S,
        lens: &Lens<'_>,
        root: &SlotName,
        mut select: impl FnMut(&Path, &mut Slot),
    ) -> Result<Option<Discarded>, S::Error> {
        let mut top = state.slot(root)?;
        select(&root.path, &mut top);
        let last = top
            .siblings
            .iter()
            .map(Version::as_partner)
            .max_by_key(Partner::rank);
        let (mut slots, mut bytes) = (vec![(Path::root(), top)], 0_usize);
        state.each_below(root, &mut |path, mut slot| {
            let bytes_min = slot.held_bytes() / HELD_DIVISOR;
            select(&path, &mut slot);
            if slot.has_live_sibling() || slot.counter.is_live() {
                let values = slot.siblings.iter().map(|one| one.content.value_bytes());
                bytes += SLOT_BYTES + path.as_bytes().len() + values.sum::<usize>().max(bytes_min);
                if bytes <= VALUE_BYTES_MAX {
                    slots.push((path, slot));
                }
            }
        })?;
        let value = match types::answer(lens, &slots) {
            Answer::Absent => None,
            Answer::One(value) => Some(value),
            Answer::Several(all) => all.into_iter().find_map(|sibling| sibling.value),
        };
        Ok(last.map(|version| Discarded {
            version,
            value,
            removal: None,
        }))
    }
}

impl Entry {
    /// The values of the rows for its [`Discarded`] data.
    pub fn discarded_values(&self) -> impl Iterator<Item = Quote> {
        self.operations.iter().filter_map(move |operation| {
            let data = operation.merging.discarded.as_ref()?;
            let removal = data.removal.unwrap_or_else(|| self.as_partner());
            let root = operation.slot(&Path::root());
            Some(Quote {
                conflict: expiry_row_id(&root, data.version.dot, removal.dot),
                value: data.value.clone()?,
            })
        })
    }

    pub(super) fn as_partner(&self) -> Partner {
        Partner {
            time: self.time,
            dot: self.version_dot(),
        }
    }
}

impl LedgerRow {
    /// Whether its first side is [`Discarded`] data, and its second side the removal.
    #[must_use]
    pub fn is_expiry(&self) -> bool {
        self.classes.1 == Class::Swept
    }
}

/// Unlike [`conflict_id`], it depends on the order of the dots, because two entries can each remove the other's data.
#[must_use]
pub fn expiry_row_id(root: &SlotName, version: Dot, removal: Dot) -> ConflictId {
    let mut bytes: Vec<u8> = conflict_id(root, version, removal).0.to_be_bytes().into();
    bytes.push(u8::from(version < removal));
    ConflictId(twox_hash::XxHash3_128::oneshot(&bytes))
}

fn knows_lineage(update: &Version, other: &Version) -> bool {
    let lineages = (&update.provenance.lineage, &other.provenance.lineage);
    matches!(lineages, (Some(own), Some(theirs)) if own.known.covers_all(&theirs.known))
}
