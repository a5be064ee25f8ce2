//! Comes back whole: a key that a returning region has written is afterwards what it was there, unless a client of another
//! region has written it, too. After a delete elsewhere it is that, or absent.

use std::collections::BTreeSet;

use atoll_core::state::SlotName;
use atoll_core::view::Answer;
use atoll_core::{DataType, Operation, SlotWrite};
use atoll_store::query;

use super::trio::Trio;
use crate::Violation;

/// What a region showed before it gave up its state.
pub(super) struct Before {
    keys: Vec<Shown>,
    now_ms: u64,
}

struct Shown {
    root: SlotName,
    answer: Answer,
    is_deleted_elsewhere: bool,
}

impl Before {
    pub(super) fn of(store: &Trio, place: usize) -> Result<Before, Violation> {
        let mut others = store
            .members()
            .into_iter()
            .map(|other| store.applied(other));
        let mut theirs = others.next().cloned().unwrap_or_default();
        others.for_each(|vector| theirs.merge(vector));
        let mine = store.applied(place);
        let only_in = |has: &_, lacks: &_| {
            let entries = store.written_within(has);
            let entries =
                entries.filter(|entry| !atoll_core::VersionVector::covers(lacks, entry.dot));
            Vec::from_iter(entries.flat_map(|entry| &entry.operations))
        };
        let root = |operation: &&Operation| SlotName::root(&operation.collection, &operation.key);
        let (elsewhere, mut keys) = (only_in(&theirs, mine), Vec::new());
        let here = only_in(mine, &theirs);
        for at in BTreeSet::from_iter(here.iter().map(root)) {
            let spec = store
                .region(place)
                .catalog()
                .collections
                .get(&at.collection);
            let is_plain = spec.is_some_and(|spec| DataType::OF_KEYS.contains(&spec.data_type));
            let others = Vec::from_iter(elsewhere.iter().filter(|other| root(other) == at));
            // A limit: a write with an old context may race the sweep of a delete that it has not seen.
            let has_old_context = here
                .iter()
                .any(|one| root(one) == at && one.context.is_some());
            // Of objects that were made concurrently, a delete takes those that it has seen.
            let slots = query::slots(&**store.region(place).engine(), &at.collection, &at.key)?;
            let is_one_object = slots.iter().all(|(_, slot)| slot.siblings.len() < 2);
            let is_untouched = others
                .iter()
                .all(|other| is_one_object && only_deletes(other));
            // The drops workload judges its own keys.
            let is_plain = is_plain && at.collection.as_str() != "drafts";
            if is_plain && is_untouched && !has_old_context {
                keys.push(Shown {
                    answer: store.answer(place, &at, store.now_ms)?,
                    is_deleted_elsewhere: !others.is_empty(),
                    root: at,
                });
            }
        }
        Ok(Before {
            keys,
            now_ms: store.now_ms,
        })
    }

    pub(super) fn check(&self, store: &Trio, place: usize) -> Result<(), Violation> {
        for before in &self.keys {
            let after = store.answer(place, &before.root, self.now_ms)?;
            let is_whole = match (&before.answer, &after) {
                (Answer::One(before), Answer::One(after)) => before == after,
                (Answer::One(_), Answer::Absent) | (Answer::Absent, Answer::One(_)) => {
                    before.is_deleted_elsewhere
                }
                (Answer::Absent, Answer::Absent)
                | (Answer::Several(_), _)
                | (_, Answer::Several(_)) => true,
            };
            if !is_whole {
                let what = format!(
                    "{:?} was {:?}, and is {after:?}",
                    before.root, before.answer
                );
                return Err(Violation::new("comes-back-whole", what));
            }
        }
        Ok(())
    }
}

fn only_deletes(operation: &Operation) -> bool {
    matches!(&operation.writes[..], [SlotWrite::Assign { content, .. }] if !content.is_live())
}
