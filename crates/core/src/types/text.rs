//! Texts as keys: listed with their size, and deleted. Only a node can merge their updates; [`crate::text`] has the rest.

use std::sync::Arc;

use super::rules::Rules;
use super::written::{self, Steps, WriteEffect};
use crate::content::Value;
use crate::intent::Action;
use crate::path::Path;
use crate::rejection::Rejection;
use crate::slot::Slot;
use crate::state::ReadState;
use crate::text::{self, Change};
use crate::view::{Answer, Lens};
use crate::writer::{Keyed, Writes};
use crate::{Dot, Operation};

pub(super) struct Text;

impl Rules for Text {
    type Change = Change;
    const IS_ONE_SLOT: bool = false;
    const MERGES: bool = true;

    /// No action of a client is a change: its update would not have been checked.
    fn check(_: &Action) -> Result<Change, Rejection> {
        Err(only_by_updates())
    }

    fn parse(action: &Action) -> Result<Change, Rejection> {
        Change::of(action).ok_or_else(only_by_updates)
    }

    fn change<S: ReadState>(keyed: &Keyed<'_, S>, change: &Change) -> Writes<S> {
        change.expand(keyed)
    }

    fn delete<S: ReadState>(keyed: &Keyed<'_, S>) -> Writes<S> {
        Change::delete(keyed)
    }

    fn describe(operation: &Arc<Operation>, _: Dot) -> Steps {
        let effect = match text::Notice::of(operation) {
            Some(text::Notice::Update(data)) if !data.is_empty() => WriteEffect::Update(Value {
                media: Some("application/octet-stream".into()),
                data,
            }),
            Some(text::Notice::Delete) => WriteEffect::Remove,
            Some(text::Notice::Update(_)) | None => return Box::new(std::iter::empty()),
        };
        Box::new(std::iter::once(written::of_whole(effect)))
    }

    fn is_present(_: &Lens<'_>, slots: &[(Path, Slot)]) -> bool {
        text::Text::of(slots).is_present()
    }

    fn answer(_: &Lens<'_>, slots: &[(Path, Slot)]) -> Answer {
        let text = text::Text::of(slots);
        Answer::One(Value::json(format!(
            r#"{{"bytes":{},"pieces":{}}}"#,
            text.bytes(),
            text.parts().len()
        )))
    }
}

fn only_by_updates() -> Rejection {
    Rejection::TypeMismatch("a Text must be written with Yjs at /live/COLLECTION, or one update at a time with POST …/keys/KEY/ops".into())
}
