//! Protects expired data that another region may have renewed: a write spares it, or its removal leads to a ledger row.

use std::collections::{BTreeMap, BTreeSet};

use atoll_core::entry::Scope;
use atoll_core::intent::Intent;
use atoll_core::lifetime::{Discarded, Outlived};
use atoll_core::state::{ReadState as _, SlotName};
use atoll_core::{Dot, Entry, Level, Path, Timestamp, returning};

use super::Work;
use crate::error::StoreError;

/// Of the discarded values in one entry. Further rows have no value.
pub(super) const DISCARDED_BYTES_MAX: usize = 4 << 20;
/// How far the clock of a region that renews a key may be behind.
const SKEW_MS: u64 = 10_000;

/// The ledger rows to add, by the root of their key.
type LostRenewals = BTreeMap<SlotName, Discarded>;

impl Work<'_> {
    /// Whether a write leaves outlived data for a renewal that may still arrive. `spared` has the keys that were already read.
    pub(super) fn spares(
        &self,
        intent: &Intent,
        part: &Outlived,
        spared: &mut BTreeSet<SlotName>,
    ) -> Result<bool, StoreError> {
        let root = SlotName::root(&intent.collection, &intent.key);
        // Escrow shares would count the hidden stock.
        let spares = self.drafts_as.is_none()
            && !self.catalog.has_minimum(&intent.collection)
            && part.is_spared_by(intent, &self.tx.slot(&root)?)
            && self.may_lack_writes_before(part.expires.at.saturating_add(SKEW_MS))?
            && (spared.contains(&root) || part.can_stay(&self.tx, &root, self.me())?);
        spared.extend(spares.then_some(root));
        Ok(spares)
    }

    /// What the ledger must record when one `part` of a key, or the whole key, is removed. `early` is the outlived data that a
    /// write removes ahead of garbage collection.
    pub(super) fn discarded(
        &self,
        root: &SlotName,
        part: Option<&Outlived>,
        early: Option<&Outlived>,
        room_bytes: &mut usize,
    ) -> Result<Option<Box<Discarded>>, StoreError> {
        let lens = self.catalog.lens(&root.collection);
        let Some(lens) = lens.filter(|lens| lens.level >= Level::LIFETIMES) else {
            return Ok(None);
        };
        let discarded = if lens.spec.data_type.purges_expired() {
            Discarded::late_updates(&self.tx, &lens, root, part)?
        } else if let Some(early) = early
            && self.may_lack_renewal(early.expires.at)?
        {
            Discarded::outlived(&self.tx, &lens, root, early)?
        } else {
            None
        };
        Ok(discarded.map(|data| Box::new(fit(data, room_bytes))))
    }

    /// The keys that another region's entry is about to remove despite a renewal, or to renew after their removal.
    pub(super) fn lost_renewals(&self, entry: &Entry) -> Result<LostRenewals, StoreError> {
        let (mut lost, mut room_bytes) = (LostRenewals::new(), DISCARDED_BYTES_MAX);
        if self.catalog.level < Level::LIFETIMES {
            return Ok(lost);
        }
        for operation in &entry.operations {
            let found = if operation.merging.clears_expired.is_some()
                && let Some(lens) = self.catalog.lens(&operation.collection)
            {
                Discarded::renewed(&self.tx, &lens, entry, operation, self.me())?
            } else {
                Discarded::renewed_late(&self.tx, entry, operation)?
            };
            if let Some(data) = found {
                lost.entry(operation.slot(&Path::root()))
                    .or_insert_with(|| fit(data, &mut room_bytes));
            }
        }
        Ok(lost)
    }

    /// The same for a carrier that is about to renew data which the store has removed. See [`Discarded::carried`].
    pub(super) fn lost_carried_renewals(
        &self,
        carrier: &Entry,
        original: Timestamp,
    ) -> Result<LostRenewals, StoreError> {
        let mut lost = LostRenewals::new();
        for write in &carrier.operations {
            if let Some(data) = Discarded::carried(&self.tx, carrier, write, original)? {
                lost.insert(write.slot(&Path::root()), data);
            }
        }
        Ok(lost)
    }

    /// Writes one entry with these rows, if there are any.
    pub(super) fn note_lost_renewals(
        &mut self,
        now: Timestamp,
        lost: LostRenewals,
    ) -> Result<(), StoreError> {
        if lost.is_empty() {
            return Ok(());
        }
        let mut entry = self.next_reaction(now);
        for (root, data) in lost {
            let note = data.into_note(&entry, &root);
            entry.operations.push(note);
        }
        self.originate_whole(entry).map(drop)
    }

    /// A region can renew a key only until its own clock reaches the expiry time, and its entries arrive in order.
    pub(super) fn may_lack_renewal(&self, expires_ms: u64) -> Result<bool, StoreError> {
        let mut is_behind = self.awaits_anybody();
        for member in self.catalog.regions.present() {
            let last = Dot::new(member.replica, self.next.vector.get(member.replica));
            is_behind |= member.replica != self.me() && self.written_ms(last)? < expires_ms;
        }
        Ok(is_behind && self.may_lack_writes_before(expires_ms.saturating_add(SKEW_MS))?)
    }

    /// Every write that is still to arrive was made after this region's last stable entry, unless a region rejoins.
    fn may_lack_writes_before(&self, ms: u64) -> Result<bool, StoreError> {
        let last = Dot::new(self.me(), self.next.stable.get(self.me()));
        Ok(self.awaits_anybody() || self.written_ms(last)? < ms)
    }

    /// A time that the origin's clock had reached when it wrote an entry.
    fn written_ms(&self, dot: Dot) -> Result<u64, StoreError> {
        let truncated = Timestamp(self.retained.gone_times.get(dot.replica));
        if self.retained.gone.covers(dot) {
            return Ok(truncated.millis());
        }
        // Whether a carrier is found under its own dot depends on grouping.
        let logged = self.tx.with_excerpt(dot, Scope::Header, |entry| {
            entry.returns.is_none().then(|| returning::written(entry))
        })?;
        Ok(logged.flatten().unwrap_or(truncated).millis())
    }
}

/// Omits the value if the entry has no room for it.
fn fit(data: Discarded, room_bytes: &mut usize) -> Discarded {
    let value = data.value.filter(|value| value.data.len() <= *room_bytes);
    *room_bytes -= value.as_ref().map_or(0, |value| value.data.len());
    Discarded { value, ..data }
}
