//! Revisions as HTTP v1 sees them: a Register that holds the winner, and cannot be written. [`crate::revisions`] has the rest.

use super::register::Register;
use super::rules::Rules;
use crate::intent::Action;
use crate::path::Path;
use crate::rejection::Rejection;
use crate::slot::Slot;
use crate::state::ReadState;
use crate::view::{Answer, Lens};
use crate::writer::{Keyed, Writes};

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
