//! Counters: one slot with a sum for each origin ([`crate::counter`]). All increments count.

use serde_json::Value as Json;

use super::parse::{Fields, check_oversized, integer, operations, take_oversized, unknown};
use super::rules::Rules;
use crate::collection::DataType;
use crate::content::Value;
use crate::counter::Floor;
use crate::entry::SlotWrite;
use crate::ids::Dot;
use crate::intent::Action;
use crate::path::Path;
use crate::rejection::Rejection;
use crate::slot::Slot;
use crate::state::ReadState;
use crate::view::{Answer, Lens, root};
use crate::writer::{Keyed, Writes};

pub(super) struct Counter;

impl Rules for Counter {
    type Change = CounterOps;
    const IS_ONE_SLOT: bool = true;
    const MERGES: bool = true;
    const HAS_EXPIRY_MARKS: bool = true;
    const HAS_SUMS: bool = true;

    fn parse(action: &Action) -> Result<CounterOps, Rejection> {
        counter_ops(operations(action, DataType::Counter)?.0)
    }

    fn change<S: ReadState>(keyed: &Keyed<'_, S>, ops: &CounterOps) -> Writes<S> {
        check_oversized(ops.is_oversized, keyed.lens.level)?;
        count(keyed, &Path::root(), ops)
    }

    fn delete<S: ReadState>(keyed: &Keyed<'_, S>) -> Writes<S> {
        clear(keyed, &Path::root())
    }

    fn is_present(_: &Lens<'_>, slots: &[(Path, Slot)]) -> bool {
        root(slots).is_some_and(|slot| slot.counter.is_live())
    }

    fn answer(_: &Lens<'_>, slots: &[(Path, Slot)]) -> Answer {
        let sum = root(slots).map_or(0, |slot| slot.counter.value());
        Answer::One(Value::json(sum.to_string()))
    }
}

/// By how much an action changes a Counter that has this value. Only valid operations change anything.
#[must_use]
pub fn counter_change(action: &Action, value: i128) -> i128 {
    Counter::parse(action).map_or(0, |ops| {
        i128::from(ops.increment) - if ops.reset { value } else { 0 }
    })
}

/// One or more increments of one sign that add up to `sum`. `None` for a sum far beyond what concurrent increments reach.
#[must_use]
pub fn counter_terms(sum: i128) -> Option<Vec<i64>> {
    // Each region can move a sum by about two terms.
    const TERMS_MAX: usize = 256;
    let step = if sum < 0 { -i64::MAX } else { i64::MAX };
    let (mut rest, mut terms) = (sum, Vec::new());
    for _ in 0..TERMS_MAX {
        let term = i64::try_from(rest).unwrap_or(step);
        terms.push(term);
        rest -= i128::from(term);
        if rest == 0 {
            return Some(terms);
        }
    }
    None
}

/// Forget what is there, then add.
#[derive(Debug, PartialEq)]
pub(super) struct CounterOps {
    pub(super) reset: bool,
    pub(super) increment: i64,
    /// Whether the sum may exceed 64 bits, as it can after concurrent increments.
    pub(super) is_oversized: bool,
}

fn counter_ops(mut fields: Fields) -> Result<CounterOps, Rejection> {
    let is_oversized = take_oversized(&mut fields);
    let (mut reset, mut increment) = (false, 0);
    for (name, argument) in &fields {
        match name.as_str() {
            "increment" => increment = integer(name, argument)?,
            "decrement" => {
                increment = integer(name, argument)?
                    .checked_neg()
                    .ok_or_else(|| Rejection::InvalidValue("decrement is out of range".into()))?;
            }
            "reset" if argument == &Json::Bool(true) => reset = true,
            "reset" => return Err(Rejection::InvalidValue("reset must be true".into())),
            other => {
                return Err(unknown(
                    other,
                    DataType::Counter,
                    "increment, decrement, reset",
                ));
            }
        }
    }
    if fields.contains_key("increment") && fields.contains_key("decrement") {
        return Err(Rejection::InvalidValue(
            "specify increment or decrement, not both".into(),
        ));
    }
    Ok(CounterOps {
        reset,
        increment,
        is_oversized,
    })
}

/// Resets and adds to the counter at `path`.
pub(super) fn count<S: ReadState>(
    keyed: &Keyed<'_, S>,
    path: &Path,
    ops: &CounterOps,
) -> Writes<S> {
    let CounterOps {
        reset,
        increment,
        is_oversized,
    } = *ops;
    let mut writes = if reset { clear(keyed, path)? } else { vec![] };
    let before = if reset {
        0
    } else {
        keyed.slot(path)?.counter.value()
    };
    let after = before + i128::from(increment);
    if !is_oversized && i64::try_from(after).is_err() {
        let problem = format!("the counter would overflow 64 bits: {after}");
        return Err(Rejection::InvalidValue(problem).into());
    }
    if is_oversized
        && after.unsigned_abs() > before.unsigned_abs()
        && counter_terms(after).is_none()
    {
        let problem = format!("the counter would overflow the range of imports: {after}");
        return Err(Rejection::InvalidValue(problem).into());
    }
    writes.push(SlotWrite::Add {
        path: path.clone(),
        delta: increment,
        fraction: Default::default(),
    });
    Ok(writes)
}

/// Forgets what was counted at `path`.
pub(super) fn clear<S: ReadState>(keyed: &Keyed<'_, S>, path: &Path) -> Writes<S> {
    clear_slot(keyed, path, &keyed.slot(path)?)
}

/// [`clear`] for a slot that has been read.
pub(super) fn clear_slot<S: ReadState>(
    keyed: &Keyed<'_, S>,
    path: &Path,
    slot: &Slot,
) -> Writes<S> {
    let floors = slot.counter.floors();
    let unseen = |f: &Floor| !keyed.has_seen(Dot::new(f.replica, f.position.seq));
    if keyed.narrowed && floors.iter().any(unseen) {
        let problem = "the counter has changed since the context was read; read it again";
        return Err(Rejection::PreconditionFailed(problem.into()).into());
    }
    Ok(if floors.is_empty() {
        vec![]
    } else {
        vec![SlotWrite::Reset {
            path: path.clone(),
            floors,
        }]
    })
}
