//! Revisions as HTTP v1 sees them: a Register that holds the winner, and cannot be written. [`crate::revisions`] has the rest.

use std::sync::Arc;

use super::register::Register;
use super::rules::Rules;
use super::written::{self, Steps, WriteEffect};
use crate::intent::Action;
use crate::path::Path;
use crate::rejection::Rejection;
use crate::revisions::{Body, Head, keys};
use crate::slot::Slot;
use crate::state::ReadState;
use crate::view::{Answer, Lens};
use crate::writer::{Keyed, Writes};
use crate::{Dot, Operation, SlotWrite, Value, piece};

pub(super) struct Revisions;

impl Rules for Revisions {
    type Change = ();
    const IS_ONE_SLOT: bool = false;
    const MERGES: bool = true;
    const HAS_OWN_FIELD_INDEX: bool = true;

    fn parse(_: &Action) -> Result<(), Rejection> {
        Err(only_by_couch())
    }

    fn change<S: ReadState>(_: &Keyed<'_, S>, (): &()) -> Writes<S> {
        Err(only_by_couch().into())
    }

    fn delete<S: ReadState>(_: &Keyed<'_, S>) -> Writes<S> {
        Err(only_by_couch().into())
    }

    fn describe(operation: &Arc<Operation>, dot: Dot) -> Steps {
        if !keys::is_document(&operation.key) {
            return Box::new(std::iter::once(written::of_whole(WriteEffect::Remove)));
        }
        let head: Head = piece::head_of(operation).unwrap_or_default();
        let id: String = head
            .long_id
            .unwrap_or_else(|| keys::short_id(&operation.key).to_owned());
        let added = head
            .stored
            .into_iter()
            .rev()
            .filter(move |stored| stored.written.dot() == dot);
        let operation: Arc<Operation> = Arc::clone(operation);
        let effects = added.filter_map(move |stored| {
            let write = operation.writes.at(&stored.path()).pop()?;
            let SlotWrite::Assign { content, .. } = &*write else {
                return None;
            };
            if stored.is_deleted {
                return Some(WriteEffect::Remove);
            }
            let mut json = piece::decode::<Body>(content)?.open_json(&id, &stored.rev);
            json.push(b'}');
            Some(WriteEffect::Set(Value::json(json)))
        });
        Box::new(effects.map(written::of_whole))
    }

    fn is_present(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> bool {
        Register::is_present(lens, slots)
    }

    fn answer(lens: &Lens<'_>, slots: &[(Path, Slot)]) -> Answer {
        Register::answer(lens, slots)
    }
}

pub(crate) fn only_by_couch() -> Rejection {
    Rejection::TypeMismatch("a collection of type Revisions must be written with the CouchDB protocol, at /couch/COLLECTION/DATABASE".into())
}
