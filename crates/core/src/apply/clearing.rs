//! Clears the slots below an object or a swept key. For a large one, a [slice](super::Slice) does most of that later.

use super::EntryWrite;
use super::slice::{Effect, Survivors, is_deferrable};
use crate::extent::write_work;
use crate::state::{SlotName, SlotPage, WriteState};
use crate::{Path, Slot};

impl EntryWrite<'_> {
    pub(super) fn clear_below<S: WriteState>(
        &self,
        state: &mut S,
        at: &SlotName,
    ) -> Result<(), S::Error> {
        let page: SlotPage = state.page_below(at, None)?;
        if self.room(state).is_exceeded_by(state, at, &page)? && state.may_defer(*self)? {
            return self.defer_clearing(state, at);
        }
        self.change_below(state, at, page, |state, below, slot| {
            self.supersede(state, below, slot)
        })
    }

    /// Reads the slots once, and clears those that have a conflict or a version outside the context.
    fn defer_clearing<S: WriteState>(&self, state: &mut S, at: &SlotName) -> Result<(), S::Error> {
        let mut survivors = Survivors::new(at.path.is_root());
        let (mut first, mut last) = (None::<Path>, Path::root());
        let mut next: Option<Path> = Some(at.path.clone());
        while let Some(after) = next {
            let page: SlotPage = state.page_below(at, Some(&after))?;
            state.spend(write_work(self.operation, page.slots.len()));
            for (path, slot) in page.slots {
                let can_wait = is_deferrable(&path, &slot)
                    && slot.siblings.iter().all(|one| {
                        self.context().covers(one.dot) && one.conflict.partner.is_none()
                    });
                if !can_wait || slot.counter.is_live() {
                    survivors.add(&path);
                }
                if !slot.siblings.iter().any(|one| self.has_seen(one.dot)) {
                    continue;
                }
                if can_wait {
                    first.get_or_insert_with(|| path.clone());
                    last = path;
                } else {
                    let below: SlotName = at.at(path);
                    let slot: Slot = super::slot_to_change(state, &below, slot)?;
                    self.clear_slot(state, &below, slot)?;
                }
            }
            next = page.next;
        }
        let Some(first) = first else {
            return Ok(());
        };
        let slice = self.slice(first, last, Effect::Clear);
        state.defer(*self, &mut std::iter::once(slice), survivors)
    }

    pub(super) fn clear_slot<S: WriteState>(
        &self,
        state: &mut S,
        at: &SlotName,
        mut slot: Slot,
    ) -> Result<(), S::Error> {
        self.supersede(state, at, &mut slot)?;
        state.put_slot(at, slot);
        state.release_memory()
    }
}
