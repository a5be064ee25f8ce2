//! Mixed: each key is what Redis' commands have made it. See docs/develop/redis.md.
//!
//! A [`Batch`] of calls runs on a [`Draft`], which reads through [`Keyspace`] and ends in one intent for each changed key.

mod append;
mod batch;
mod commands;
mod decimal;
mod draft;
mod effort;
mod element;
mod fault;
pub mod glob;
pub mod hidden_increments;
pub mod index;
pub mod inspect;
mod key;
pub mod names;
pub mod numbers;
mod position;
mod remainder;
mod reply;
mod stored;
mod stream;
mod typed;
mod whole;
mod written;

use std::sync::{Arc, Mutex, PoisonError};

use super::Steps;
use super::rules::Rules;
use crate::extent::Removals;
use crate::intent::{Action, Intent, Rejection};
use crate::state::ReadState;
use crate::view::{Answer, Lens};
use crate::writer::{Keyed, Writes};
use crate::{Dot, Operation, Path, Slot, SlotWrite};

pub use self::batch::{Batch, Call, Scope, UnreadableBatch, Watched};
pub use self::commands::{COMMANDS, Command, Effect, Keys};
pub use self::draft::Draft;
pub use self::element::{Kind, VALUE_BYTES_MAX};
pub use self::fault::{Fault, Outcome};
pub use self::reply::{Protocol, Reply};
pub use self::stored::{Keyspace, Span, plain_string};

pub(super) struct Mixed;

pub(super) enum Change {
    /// By HTTP, an import or a restore.
    Whole(whole::Whole),
    /// A further part of a large key.
    Append(append::Append),
    /// What a draft has come to. It is made in apply, has no text, and is expanded once.
    Drafted(Mutex<(Vec<SlotWrite>, Removals)>),
}

impl Rules for Mixed {
    type Change = Change;

    const IS_ONE_SLOT: bool = false;
    const MERGES: bool = true;
    const HAS_DRAFTS: bool = true;
    const LIMITS_PARTS: bool = false;
    const PUTS_JSON: bool = true;
    const HAS_KEY_INDEX: bool = true;
    const LIMITS_EXPIRY: bool = false;
    const PUTS_MANY_VALUES: bool = true;

    fn parse(action: &Action) -> Result<Change, Rejection> {
        match action {
            Action::Put(value) => whole::Whole::parse(&value.data).map(Change::Whole),
            Action::Patch(text) if let Some(more) = append::parse(text) => more.map(Change::Append),
            _ => Err(Rejection::TypeMismatch(
                "a Mixed key can only be changed with Redis commands or replaced with PUT".into(),
            )),
        }
    }

    fn change<S: ReadState>(keyed: &Keyed<'_, S>, change: &Change) -> Writes<S> {
        match change {
            Change::Whole(whole) => whole::replace(keyed, Some(whole)),
            Change::Append(more) => append::append(keyed, more),
            Change::Drafted(drafted) => {
                let (writes, removals) =
                    std::mem::take(&mut *drafted.lock().unwrap_or_else(PoisonError::into_inner));
                keyed.removals.set(removals);
                Ok(writes)
            }
        }
    }

    fn delete<S: ReadState>(keyed: &Keyed<'_, S>) -> Writes<S> {
        whole::replace(keyed, None)
    }

    fn touch<S: ReadState>(_: &Keyed<'_, S>) -> Writes<S> {
        Ok(vec![SlotWrite::Mark { path: Path::root() }])
    }

    fn describe(operation: &Arc<Operation>, dot: Dot) -> Steps {
        super::written::of_writes(operation, move |write: &SlotWrite| {
            written::describe(write, dot)
        })
    }

    fn described_bytes(path: &Path, value: &[u8]) -> usize {
        written::described_bytes(path, value)
    }

    fn is_present(_: &Lens<'_>, slots: &[(Path, Slot)]) -> bool {
        (slots.iter()).any(|(path, slot)| Kind::of(path).is_some() && element::is_live(slot))
    }

    fn answer(_: &Lens<'_>, slots: &[(Path, Slot)]) -> Answer {
        whole::Whole::of(slots).map_or(Answer::Absent, |whole| Answer::One(whole.json()))
    }

    fn field(path: &Path) -> String {
        match Kind::of(path) {
            None | Some(Kind::String) => String::new(),
            Some(_) => {
                (Path::root().child(names::text(&element::id_in(path)).as_bytes())).pointer()
            }
        }
    }
}

/// What a draft's intent writes to the root slot. `None` for other intents.
pub(crate) fn drafted_root_writes(intent: &Intent) -> Option<Vec<SlotWrite>> {
    let Change::Drafted(drafted) = intent.parsed.0.as_ref()?.downcast_ref::<Change>()? else {
        return None;
    };
    let drafted = drafted.lock().unwrap_or_else(PoisonError::into_inner);
    Some(
        drafted
            .0
            .iter()
            .filter(|write| write.changes_root())
            .cloned()
            .collect(),
    )
}
