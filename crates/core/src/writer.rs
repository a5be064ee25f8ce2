//! One key as its writer sees it: what the data types expand their changes against.

use std::cell::Cell;

use crate::abridged::is_digest;
use crate::content::Content;
use crate::entry::{Entry, SlotWrite};
use crate::extent::{Extent, Removals};
use crate::ids::Dot;
use crate::path::Path;
use crate::provenance::{Births, Keeps};
use crate::rejection::Rejection;
use crate::slot::Slot;
use crate::state::{ReadState, SlotName};
use crate::version_vector::VersionVector;
use crate::view::Lens;

/// A storage error, or the intent's rejection.
#[derive(Debug)]
pub enum Failure<E> {
    /// The intent is refused.
    Rejected(Rejection),
    /// The state could not be read.
    State(E),
}

impl<E> Failure<E> {
    /// Names the intent at fault, if there are several.
    #[must_use]
    pub fn of(self, place: usize, intents: usize) -> Self {
        match self {
            Failure::Rejected(rejection) if intents > 1 => rejection.of(place).into(),
            other => other,
        }
    }
}

impl<E> From<Rejection> for Failure<E> {
    fn from(rejection: Rejection) -> Self {
        Failure::Rejected(rejection)
    }
}

/// The slot writes that a change comes to.
pub(crate) type Writes<S> = Result<Vec<SlotWrite>, Failure<<S as ReadState>::Error>>;

/// One key, as a writer with a given context sees it.
pub(crate) struct Keyed<'a, S> {
    pub(crate) state: &'a S,
    pub(crate) lens: Lens<'a>,
    pub(crate) root: SlotName,
    pub(crate) context: &'a VersionVector,
    pub(crate) narrowed: bool,
    /// Whether it writes on the condition that the key is absent.
    pub(crate) is_exclusive: bool,
    /// The entry that is being made.
    pub(crate) entry: &'a Entry,
    pub(crate) extent: &'a Extent,
    /// Further writes of the operation, which a large delete keeps encoded.
    pub(crate) removals: Cell<Removals>,
}

impl<S: ReadState> Keyed<'_, S> {
    /// The name of one of the key's slots.
    pub(crate) fn name(&self, path: &Path) -> SlotName {
        SlotName {
            path: path.clone(),
            ..self.root.clone()
        }
    }

    pub(crate) fn slot(&self, path: &Path) -> Result<Slot, Failure<S::Error>> {
        let at = self.name(path);
        self.state.slot(&at).map_err(Failure::State)
    }

    /// Like [`Keyed::restore`], but only for the value whose data appears as `shown`.
    pub(crate) fn restore_shown(
        &self,
        path: &Path,
        slot: &mut Slot,
        shown: &[u8],
    ) -> Result<(), Failure<S::Error>> {
        for version in &mut slot.siblings {
            if matches!(&version.content, Content::Value(value) if is_digest(value) && value.data[..] == *shown)
            {
                self.state
                    .restore(&self.name(path), version)
                    .map_err(Failure::State)?;
            }
        }
        Ok(())
    }

    /// Precedes any use of a slot's values, which may be [abridged](crate::abridged).
    pub(crate) fn restore(&self, path: &Path, slot: &mut Slot) -> Result<(), Failure<S::Error>> {
        for version in &mut slot.siblings {
            if version.is_abridged() {
                self.state
                    .restore(&self.name(path), version)
                    .map_err(Failure::State)?;
            }
        }
        Ok(())
    }

    pub(crate) fn any_below(
        &self,
        path: &Path,
        test: impl Fn(&Slot) -> bool,
    ) -> Result<bool, Failure<S::Error>> {
        let mut found = false;
        self.each_below(path, &mut |_, slot| found |= test(&slot))?;
        Ok(found)
    }

    /// Like [`Keyed::any_below`], but reads and counts only the slots up to the first match.
    pub(crate) fn search_below(
        &self,
        path: &Path,
        test: impl Fn(&Slot) -> bool,
    ) -> Result<bool, Failure<S::Error>> {
        let mut count: usize = 0;
        let found: bool = self
            .state
            .search_below(&self.name(path), &mut |slot| {
                count += 1;
                self.extent.load(slot);
                test(slot)
            })
            .map_err(Failure::State)?;
        self.extent.read(count)?;
        Ok(found)
    }

    /// Visits the slots below a path, and counts them as work. A key may not fit into memory, so nothing returns them all.
    pub(crate) fn each_below(
        &self,
        path: &Path,
        visit: &mut dyn FnMut(Path, Slot),
    ) -> Result<(), Failure<S::Error>> {
        let count = self
            .state
            .each_below(&self.name(path), &mut |path, slot| {
                self.extent.load(&slot);
                visit(path, slot);
            })
            .map_err(Failure::State)?;
        Ok(self.extent.read(count)?)
    }

    /// Whether the writer has seen a value or object in this slot.
    pub(crate) fn sees_live(&self, slot: &Slot) -> bool {
        let mut siblings = slot.siblings.iter();
        siblings.any(|v| v.content.is_live() && self.has_seen(v.dot))
    }

    pub(crate) fn has_seen(&self, dot: Dot) -> bool {
        self.entry.dot == dot || self.context.covers(dot)
    }

    /// A version for a slot that may have slots below it.
    pub(crate) fn assign(&self, path: Path, slot: &Slot, content: Content) -> SlotWrite {
        let creates = !self.sees_live(slot);
        SlotWrite::Assign {
            path,
            content,
            clear: false,
            creates,
            births: Births::default(),
            keeps: Keeps::Nothing,
        }
    }

    /// The same, which also takes everything seen below.
    pub(crate) fn replace(&self, path: Path, slot: &Slot, content: Content) -> SlotWrite {
        let creates = !self.sees_live(slot);
        SlotWrite::Assign {
            path,
            content,
            clear: true,
            creates,
            births: Births::default(),
            keeps: Keeps::Nothing,
        }
    }
}
