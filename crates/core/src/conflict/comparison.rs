//! Which concurrent versions agree, and how those that do not are found in a long history.
//!
//! Tombstones agree. Values agree when they are equal and of level 2. Object marks agree, except at the root of a
//! Document, where they must be of one exclusive creation.
//!
//! Cost. A stored version that was compared with two different versions of one origin has disagreed with one of them,
//! so it is marked at most twice for each origin. Runs of equal versions are walked once, and skipped afterwards.

use std::cell::OnceCell;

use crate::content::Class;
use crate::hash::Hash;
use crate::ids::ReplicaId;
use crate::level::Level;
use crate::provenance::Provenance;
use crate::slot::{ConflictMark, HistoryEnd, Slot, Superseded, Version};
use crate::state::{SlotName, WriteState};

/// When stored versions of one class agree with an arriving one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Agreement {
    Always,
    Never,
    IfEqual,
}

/// An arriving version, to be compared with those of its slot.
pub(super) struct Comparison<'a> {
    version: &'a Version,
    with_own_class: Agreement,
    digest: OnceCell<u128>,
}

impl<'a> Comparison<'a> {
    pub(super) fn of(at: &SlotName, slot: &Slot, version: &'a Version) -> Self {
        // A write takes over the creation of what it replaces: where no sibling has one, history has none. A sweep
        // takes over nothing.
        let has_creations = || {
            slot.siblings
                .iter()
                .chain([version])
                .any(|v| v.provenance.creation().is_some())
                || slot.history.iter().any(|end| end.class == Class::Swept)
        };
        let with_own_class = match version.content.class() {
            Class::Value if version.comparable_value().is_some() => Agreement::IfEqual,
            Class::Value => Agreement::Never,
            Class::Object if at.path.is_root() && has_creations() => Agreement::IfEqual,
            Class::Object | Class::Tombstone | Class::Swept => Agreement::Always,
        };
        Comparison {
            version,
            with_own_class,
            digest: OnceCell::new(),
        }
    }

    pub(super) fn with_class(&self, class: Class) -> Agreement {
        if class == self.version.content.class() {
            self.with_own_class
        } else if class == Class::Swept {
            Agreement::Always
        } else {
            Agreement::Never
        }
    }

    pub(super) fn agrees_with(&self, other: &Version) -> bool {
        self.agrees(other.content.class(), &other.provenance, || {
            self.version.has_value_of(other)
        })
    }

    pub(super) fn agrees_with_past(&self, past: &Superseded) -> bool {
        self.agrees(past.class, &past.provenance, || {
            past.digest == Some(self.digest())
        })
    }

    fn agrees(&self, class: Class, other: &Provenance, has_value: impl FnOnce() -> bool) -> bool {
        match self.with_class(class) {
            Agreement::Always => true,
            Agreement::Never => false,
            Agreement::IfEqual if class == Class::Value => has_value(),
            Agreement::IfEqual => other.creation() == self.version.provenance.creation(),
        }
    }

    /// Stands for what is compared: the value, or a mark's creation.
    fn digest(&self) -> u128 {
        let of_creation = || match self.version.provenance.creation() {
            // Once a key has expired, its creations are numbered from 1 again.
            Some(creation) if self.version.provenance.level >= Level::SEVENTH => {
                let mut hash = Hash::at(self.digest_by_number());
                hash.feed(&creation.written.0.to_be_bytes());
                hash.value()
            }
            _ => self.digest_by_number(),
        };
        *self
            .digest
            .get_or_init(|| self.version.digest().unwrap_or_else(of_creation))
    }

    /// What stands for a creation before level 7.
    fn digest_by_number(&self) -> u128 {
        let creation = self.version.provenance.creation();
        creation.map_or(0, |c| u128::from(c.number) << 64 | u128::from(c.replica.0))
    }

    /// Of the superseded versions from `unseen_from` on that are not equal to it: the smallest one, and all that may not
    /// have disagreed with its origin before.
    pub(super) fn unequal_history<S: WriteState>(
        &self,
        state: &mut S,
        at: &SlotName,
        slot: &mut Slot,
        end: HistoryEnd,
        unseen_from: u64,
    ) -> Result<Vec<Superseded>, S::Error> {
        let unseen = (unseen_from, u64::MAX);
        let mut found = Vec::new();
        state.history(at, slot, end, unseen, true, &mut |mut past| {
            if self.digest() != self.digest_by_number() {
                // It may have stood for this very creation.
                past.conflict
                    .compared
                    .retain(|known| *known != (self.version.dot.replica, self.digest_by_number()));
            }
            let is_news = past
                .conflict
                .note_compared(self.version.dot.replica, self.digest());
            if is_news {
                found.push(past);
            }
            is_news
        })?;
        for past in &found {
            state.put_history(at, slot, past)?;
        }
        found.retain(|past| !self.agrees_with_past(past));
        if let Some(first) = self.first_unequal(state, at, slot, end, unseen_from)?
            && found.last().is_none_or(|least| least.dot != first.dot)
        {
            found.push(first);
        }
        Ok(found)
    }

    /// The equal versions on the way learn how far their run goes. One origin's versions enter history in order, so
    /// nothing comes between them later.
    fn first_unequal<S: WriteState>(
        &self,
        state: &mut S,
        at: &SlotName,
        slot: &mut Slot,
        end: HistoryEnd,
        mut from: u64,
    ) -> Result<Option<Superseded>, S::Error> {
        let run_end = |past: &Superseded| past.dot.seq.max(past.conflict.equal_until);
        let (mut run, mut unequal) = (Vec::new(), None);
        while from <= end.last.seq {
            let seqs = (from, end.last.seq);
            state.history(at, slot, end, seqs, false, &mut |past| {
                unequal = Some(past);
                false
            })?;
            let Some(equal) = unequal.take_if(|past| self.agrees_with_past(past)) else {
                break;
            };
            from = run_end(&equal) + 1;
            run.push(equal);
        }
        for mut past in run.into_iter().filter(|past| run_end(past) < from - 1) {
            past.conflict.equal_until = from - 1;
            state.put_history(at, slot, &past)?;
        }
        Ok(unequal)
    }
}

impl ConflictMark {
    /// This version has disagreed with one of `origin`, and so have all earlier ones that `origin` has not seen.
    pub(super) fn note_met(&mut self, origin: ReplicaId) {
        self.compared.retain(|(other, _)| *other != origin);
        if let Err(place) = self.met.binary_search(&origin) {
            self.met.insert(place, origin);
        }
    }

    /// Answers whether the comparison can tell anything new of this version, or of earlier ones.
    fn note_compared(&mut self, origin: ReplicaId, digest: u128) -> bool {
        if self.met.contains(&origin) || self.compared.contains(&(origin, digest)) {
            return false;
        }
        if self.compared.iter().any(|(other, _)| *other == origin) {
            self.note_met(origin);
        } else {
            self.compared.push((origin, digest));
        }
        true
    }
}
