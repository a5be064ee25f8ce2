//! Lets a write leave outlived data in place while a renewal of that data may still be replicating.
//!
//! Invariant: the write reveals nothing. Its mark spares the outlived marks and joins only the other lifetimes, so the same vector
//! stays hidden.

use super::{Outlived, covered_floors, joined_range};
use crate::intent::{Action, Intent};
use crate::state::{ReadState, SlotName};
use crate::types::mixed;
use crate::writer::{Failure, Keyed};
use crate::{Path, ReplicaId, Slot, SlotWrite, Version, returning};

/// Each write reads the whole key for as long as a part is outlived, so a larger key moves that part to the ledger at once.
const SLOTS_MAX: usize = 4096;

impl Outlived {
    /// Whether an intent gives the same visible result without the removal. A delete of the key must be final.
    #[must_use]
    pub fn is_spared_by(&self, intent: &Intent, root: &Slot) -> bool {
        let Some(covered) = self.covered() else {
            return false;
        };
        let is_plain = matches!(intent.action, Action::Ops(_) | Action::Touch)
            && intent.context.is_none()
            && intent.precondition.is_none()
            && intent.condition.is_none();
        let drafted = mixed::drafted_root_writes(intent);
        let has_ended = |mark: &Version| mark.expires_by(Some(self.expires.at));
        let marks = || root.siblings.iter();
        let kept = joined_range(marks().filter(|mark| !has_ended(mark)), u64::MAX);
        let (first, last) = kept.unwrap_or_default();
        let mut ended = marks()
            .filter(|mark| has_ended(mark))
            .filter_map(Version::lifetime);
        // A passive mark renews nothing, even in the same lifetime.
        let is_passive = drafted.as_ref().is_some_and(Vec::is_empty);
        is_plain
            && !drafted.iter().flatten().any(SlotWrite::deletes)
            && marks().all(|mark| has_ended(mark) == covered.covers(mark.dot))
            && (is_passive || ended.all(|old| old.last < first || last < old.first))
    }

    /// Whether the key is small, has other data, and has no outlived sum that an increment by `writer` would reveal.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn can_stay<S: ReadState>(
        &self,
        state: &S,
        root: &SlotName,
        writer: ReplicaId,
    ) -> Result<bool, S::Error> {
        let Some(covered) = self.covered() else {
            return Ok(false);
        };
        let (mut has_own_sum, mut has_rest) = (false, false);
        let mut visit = |path: Path, slot: Slot| {
            has_own_sum |= covered_floors(covered, &slot)
                .iter()
                .any(|floor| floor.replica == writer);
            has_rest |= self.leaves_data(&path, slot);
        };
        visit(Path::root(), state.slot(root)?);
        let slots = state.each_below(root, &mut visit)?;
        Ok(slots <= SLOTS_MAX && has_rest && !has_own_sum)
    }

    fn leaves_data(&self, path: &Path, mut slot: Slot) -> bool {
        self.hide(path, &mut slot);
        slot.counter.is_live() || (!path.is_root() && slot.has_live_sibling())
    }
}

impl<S: ReadState> Keyed<'_, S> {
    /// Whether the key has an outlived part, which includes all data at and below `path`.
    pub(crate) fn is_outlived(&self, path: &Path) -> Result<bool, Failure<S::Error>> {
        let now_ms = returning::written(self.entry).millis();
        let Some(outlived) = self.slot(&Path::root())?.outlived(now_ms) else {
            return Ok(false);
        };
        let mut has_rest = outlived.leaves_data(path, self.slot(path)?);
        self.each_below(path, &mut |path, slot| {
            has_rest |= outlived.leaves_data(&path, slot);
        })?;
        Ok(!has_rest)
    }
}
