//! Comes back whole: a key that a returning region has written is afterwards what it was there, unless a client of another
//! region has written it, too. After a delete elsewhere it is that, or absent.
//! A key that had expired there is back if another region has objected to its expiry meanwhile, which no client has written.

use std::collections::BTreeSet;

use atoll_core::state::SlotName;
use atoll_core::view::Answer;
use atoll_core::{DataType, Entry, Operation, SlotWrite, UpdateDelete, VersionVector, expiry};
use atoll_store::query;

use super::trio::Trio;
use crate::Violation;

/// What a region showed before it gave up its state.
pub(super) struct Before {
    keys: Vec<Shown>,
    seen: VersionVector,
    now_ms: u64,
}

struct Shown {
    root: SlotName,
    answer: Answer,
    is_deleted_elsewhere: bool,
    has_expired: bool,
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
            let entries = entries.filter(|entry| !VersionVector::covers(lacks, entry.dot));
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
            // So does one of a Map's fields, and of the kinds of one field.
            let is_map = spec.is_some_and(|spec| spec.data_type == DataType::Map);
            let parts = slots.iter().filter(|(path, _)| !path.is_root()).count();
            let is_one_object =
                slots.iter().all(|(_, slot)| slot.siblings.len() < 2) && !(is_map && parts > 1);
            let is_untouched = others
                .iter()
                .all(|other| is_one_object && only_deletes(other));
            // The drops workload judges its own keys.
            let is_plain = is_plain && at.collection.as_str() != "drafts";
            if is_plain
                && is_untouched
                && !has_old_context
                && !loses_to_a_known_delete(store, place, &theirs, &at)
            {
                keys.push(Shown {
                    answer: store.answer(place, &at, store.now_ms)?,
                    is_deleted_elsewhere: !others.is_empty(),
                    has_expired: expiry::of_key(&slots).is_some_and(|at| at <= store.now_ms),
                    root: at,
                });
            }
        }
        Ok(Before {
            keys,
            seen: mine.clone(),
            now_ms: store.now_ms,
        })
    }

    pub(super) fn check(&self, store: &Trio, place: usize) -> Result<(), Violation> {
        for before in &self.keys {
            let after = store.answer(place, &before.root, self.now_ms)?;
            let is_whole = match (&before.answer, &after) {
                (Answer::One(before), Answer::One(after)) => before == after,
                (Answer::One(_), Answer::Absent) => before.is_deleted_elsewhere,
                (Answer::Absent, Answer::One(_)) => {
                    before.is_deleted_elsewhere
                        || (before.has_expired && self.has_objection(store, place, &before.root)?)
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

    /// Whether the key has a mark that stays, which the region had not seen.
    fn has_objection(
        &self,
        store: &Trio,
        place: usize,
        root: &SlotName,
    ) -> Result<bool, Violation> {
        let region = store.region(place);
        let spec = region.catalog().collections.get(&root.collection);
        let slots = query::slots(&**region.engine(), &root.collection, &root.key)?;
        let mut marks = slots
            .iter()
            .filter(|(path, _)| path.is_root())
            .flat_map(|(_, slot)| &slot.siblings);
        Ok(spec.is_some_and(|spec| spec.data_type.has_expiry_marks())
            && marks.any(|mark| mark.provenance.expires.is_none() && !self.seen.covers(mark.dot)))
    }
}

/// Whether a returning write had not seen that the key was deleted and made anew, which its region has heard of since. The store
/// has nothing where it updates, so it meets a tombstone there, gets a ledger row, and is hidden where deletes win.
fn loses_to_a_known_delete(
    store: &Trio,
    place: usize,
    theirs: &VersionVector,
    at: &SlotName,
) -> bool {
    let spec = store
        .region(place)
        .catalog()
        .collections
        .get(&at.collection);
    let is_of_key = |one: &&Operation| one.collection == at.collection && one.key == at.key;
    let has = |entry: &Entry, wanted: fn(&SlotWrite) -> bool| {
        entry
            .operations
            .iter()
            .filter(is_of_key)
            .flat_map(|one| &one.writes)
            .any(wanted)
    };
    let (shared, returning): (Vec<_>, Vec<_>) = store
        .written_within(store.applied(place))
        .filter(|entry| has(entry, |_| true))
        .partition(|entry| theirs.covers(entry.dot));
    let mut remakes = shared.iter().filter(|entry| {
        has(entry, |write| {
            matches!(write, SlotWrite::Assign { clear: true, .. })
        })
    });
    spec.is_some_and(|spec| spec.update_delete == UpdateDelete::DeleteWins)
        && remakes.any(|remake| {
            returning
                .iter()
                .any(|own| !own.dependencies.covers(remake.dot))
        })
}

fn only_deletes(operation: &Operation) -> bool {
    matches!(&operation.writes[..], [SlotWrite::Assign { content, .. }] if !content.is_live())
}
