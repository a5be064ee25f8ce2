//! Keys that expire; from level 7 on. See docs/develop/expiry.md.
//!
//! Each version of a key's root slot says when it expires, or that it stays. Counters, Sets and Maps have no version there,
//! and get a mark for it. The longest of concurrent expiries counts, and one version that stays keeps the key.

pub mod parts;

use crate::collection::DataType;
use crate::content::{Class, Content};
use crate::entry::{Entry, Operation, SlotWrite};
use crate::ids::{Dot, ReplicaId};
use crate::intent::{Action, Intent, PARTS_MAX, Refusal, Rejection};
use crate::level::Level;
use crate::lifetime::Lifetime;
use crate::path::Path;
use crate::returning;
use crate::slot::Slot;
use crate::state::{ReadState, SlotName};
use crate::types;
use crate::version_vector::VersionVector;
use crate::wire::EncodedWrites;
use crate::writer::{Failure, Keyed};

/// The longest life: 100 years.
pub const AFTER_MS_MAX: u64 = 36_525 * 86_400_000;

/// What a write says of its key's life.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expiry {
    /// It stays, whatever its collection's default.
    Never,
    /// It ends so many milliseconds after the write.
    After(u64),
    /// It ends at this millisecond since 1970.
    At(u64),
}

/// The expiry that counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Expires {
    /// In milliseconds since 1970.
    pub at: u64,
    /// Who has set it, and sweeps the key.
    pub origin: ReplicaId,
}

impl Slot {
    /// When the key of this root expires; `None` when it stays, or is not there.
    #[must_use]
    pub fn expires(&self) -> Option<Expires> {
        if !self.may_expire() {
            return None;
        }
        let is_hidden = !self.has_live_sibling() && self.is_soft_deleted();
        let versions = || {
            self.current()
                .filter(move |version| is_hidden || version.content.is_live())
        };
        let longest = versions()
            .filter_map(|version| self.expiry_of(version))
            .max()?;
        versions()
            .all(|version| self.expiry_of(version).is_some() || version.yields_to(longest))
            .then_some(longest)
    }
}

impl Operation {
    /// Whether it removes a key that has expired.
    #[must_use]
    pub fn is_expiry(&self) -> bool {
        self.expires.is_some() && matches!(self.writes.first(), Some(SlotWrite::Sweep { .. }))
    }
}

/// When a key expires. `slots` are in path order.
#[must_use]
pub fn of_key(slots: &[(Path, Slot)]) -> Option<u64> {
    let (_, root) = slots.first().filter(|(path, _)| path.is_root())?;
    Some(root.expires()?.at)
}

/// Empties the slots of a key whose time has come, and hides an [outlived](crate::lifetime) part. The clock is only asked about
/// keys that expire.
pub fn hide(slots: &mut Vec<(Path, Slot)>, now_ms: impl FnOnce() -> u64) {
    let first = slots.first();
    let Some((_, root)) =
        first.filter(|(path, root)| path.is_root() && root.next_expiry().is_some())
    else {
        return;
    };
    let now_ms = now_ms();
    if let Some(outlived) = root.outlived(now_ms) {
        for (path, slot) in &mut *slots {
            outlived.hide(path, slot);
        }
    }
    if of_key(slots).is_some_and(|at| at <= now_ms) {
        slots.clear();
    }
}

/// Refuses an expiry for a type that has none.
///
/// # Errors
/// [`Rejection::TypeMismatch`].
pub fn check_type(data_type: DataType) -> Result<(), Rejection> {
    if data_type.has_plain_keys() {
        return Ok(());
    }
    Err(Rejection::TypeMismatch(format!(
        "keys of type {} do not expire; omit the expiry",
        data_type.name()
    )))
}

/// The operation that removes all that is there of a key which expired `at` that time. It leaves no tombstone. Also answers
/// with how many slots the key has.
///
/// # Errors
/// When the state cannot be read.
pub fn sweep<S: ReadState>(
    state: &S,
    root: &SlotName,
    at: u64,
) -> Result<(Operation, usize), S::Error> {
    let slot = state.slot(root)?;
    let deletes = slot
        .siblings
        .iter()
        .filter(|version| !version.content.is_live());
    let tombstones = deletes
        .map(|version| (version.dot.replica, version.dot.seq))
        .collect();
    let mut writes = vec![SlotWrite::Sweep {
        path: Path::root(),
        tombstones,
    }];
    // A Register has nothing below its value.
    let is_value = slot
        .siblings
        .iter()
        .any(|version| matches!(version.content, Content::Value(_)));
    // Below level 10, one operation resets any number of counters.
    let mut earlier = EncodedWrites::default();
    let mut reset = |path: Path, slot: Slot| {
        if writes.len() > PARTS_MAX {
            for write in writes.drain(1..) {
                earlier.push(&write);
            }
        }
        if slot.counter.is_live() {
            writes.push(SlotWrite::Reset {
                path,
                floors: slot.counter.floors(),
            });
        }
    };
    reset(Path::root(), slot);
    let slots = if is_value {
        1
    } else {
        1 + state.each_below(root, &mut reset)?
    };
    let mut operation = Operation {
        expires: Some(at),
        ..root.operation(writes)
    };
    operation.writes.insert_after_first(earlier);
    Ok((operation, slots))
}

/// The operation that makes way for a write to a key which expired `at` that time. A Document is deleted, not swept: so a
/// renewal that is on its way finds all its fields, and the new Document counts as the later one.
///
/// # Errors
/// When the state cannot be read.
pub fn make_way<S: ReadState>(
    state: &S,
    root: &SlotName,
    at: u64,
    purges: bool,
) -> Result<Operation, S::Error> {
    Ok(if purges {
        types::purge_document(root, &state.slot(root)?)
    } else {
        sweep(state, root, at)?.0
    })
}

/// A Counter, Set or Map that never had an expiry has no mark, so that it costs nothing. Where a write without a mark meets one
/// that gives the key its first expiry, the origin of either answers with this mark, which lets the key stay. `operation` is not
/// applied yet, and `applied` is the region's vector.
///
/// # Errors
/// When the state cannot be read.
pub fn objection<S: ReadState>(
    state: &S,
    entry: &Entry,
    operation: &Operation,
    applied: &VersionVector,
    may_object: impl Fn(Dot) -> bool,
) -> Result<Option<Operation>, S::Error> {
    let at = operation.slot(&Path::root());
    let root = state.slot(&at)?;
    let context = operation.context.as_ref().unwrap_or(&entry.dependencies);
    let is_unseen = |dot: Dot| !context.covers(dot) && may_object(dot);
    let has_unseen = |slot: &Slot| {
        let mut sums = slot.counter.contributions.iter();
        (slot.siblings.iter()).any(|version| version.content.is_live() && is_unseen(version.dot))
            || sums.any(|sum| {
                sum.position != sum.floor && is_unseen(Dot::new(sum.replica, sum.position.seq))
            })
    };
    let objects = if state.is_void(entry, operation) {
        false
    } else if operation.writes.stream().any(|write| write.sets_expiry()) {
        operation.expires.is_some()
            && !root.has_live_sibling()
            && (has_unseen(&root) || state.any_below(&at, &has_unseen)?)
    } else {
        let mut marks = root.siblings.iter();
        !operation.deletes() && root.expires().is_some() && marks.any(|mark| is_unseen(mark.dot))
    };
    if !objects {
        return Ok(None);
    }
    let mut objection = at.operation(vec![SlotWrite::Mark { path: Path::root() }]);
    // A key that was created with its expiry is another lifetime, whose marks the objection must not replace.
    objection.context = if operation.writes.stream().any(|write| write.sets_expiry()) {
        operation
            .merging
            .lifetime
            .is_some_and(Lifetime::is_recorded)
            .then(|| applied.clone())
    } else {
        let mut marks = root.siblings.iter();
        marks
            .all(|mark| mark.lifetime().is_some_and(Lifetime::is_recorded))
            .then(|| context.clone())
    };
    objection.merging.lifetime = objection.context.is_some().then_some(Lifetime::UNRECORDED);
    Ok(Some(objection))
}

/// The same for an operation that returns: it gets the mark itself, if the key was given an expiry meanwhile.
pub(crate) fn keep_staying<S: ReadState>(
    state: &S,
    operation: &mut Operation,
    level: Level,
) -> Result<(), S::Error> {
    let is_at_root = |write: &SlotWrite| {
        write.changes_root()
            && !matches!(
                write,
                SlotWrite::Add { .. } | SlotWrite::Reset { .. } | SlotWrite::Collect { .. }
            )
    };
    if operation.expires.is_none()
        && operation.lineage.is_none()
        && !operation.deletes()
        && !operation
            .writes
            .stream()
            .any(|write| is_at_root(write.as_ref()))
        && (state.slot(&operation.slot(&Path::root()))?.expires()).is_some()
    {
        operation
            .writes
            .surround(Some(SlotWrite::Mark { path: Path::root() }), Vec::new());
        operation.merging.lifetime = (level >= Level::LIFETIMES).then_some(Lifetime::UNRECORDED);
    }
    Ok(())
}

/// When the versions that these writes put at the root expire. Adds the write of a mark where the type needs one.
pub(crate) fn decide<S: ReadState>(
    keyed: &Keyed<'_, S>,
    intent: &Intent,
    writes: &mut Vec<SlotWrite>,
) -> Result<Option<u64>, Failure<S::Error>> {
    if intent.action == Action::Check {
        return Ok(None);
    }
    let spec = keyed.lens.spec;
    let said = intent
        .expiry
        .or(spec.rules.expires_after_ms.map(Expiry::After));
    if said.is_some() {
        check_type(spec.data_type)?;
    }
    if keyed.entry.level < Level::EXPIRY {
        return said.map_or(Ok(None), |_| {
            Err(Refusal::RegionTooOld
                .because("key expiry (TTL) requires feature level 7".into())
                .into())
        });
    }
    let has_marks = spec.data_type.has_expiry_marks();
    let is_everywhere = keyed.entry.level >= Level::EXPIRY_EVERYWHERE;
    if intent.action == Action::Touch && said.is_none() {
        let problem = "a touch needs an expiry; specify one, or set expiresAfter on the collection";
        return Err(Rejection::InvalidValue(problem.into()).into());
    }
    if intent.action == Action::Delete {
        if is_everywhere && spec.rules.has_soft_deletes {
            let expires = keyed.slot(&Path::root())?.expires();
            return Ok(expires.map(|expires| expires.at));
        }
        if has_marks && keyed.sees_live(&keyed.slot(&Path::root())?) {
            writes.push(SlotWrite::Drop { path: Path::root() });
        }
        return Ok(None);
    }
    // An operation repeats what the key's marks say, or a concurrent delete would take that away.
    let repeats = || {
        keyed.slot(&Path::root()).map(|root| {
            root.has_live_sibling()
                || (!spec.rules.has_minimum && follows_sweep(keyed.entry, &root))
        })
    };
    if has_marks && (said.is_some() || (is_everywhere && !writes.is_empty() && repeats()?)) {
        writes.insert(0, SlotWrite::Mark { path: Path::root() });
    }
    Ok(match said {
        Some(Expiry::Never) => None,
        Some(Expiry::After(ms)) => {
            Some(returning::written(keyed.entry).millis().saturating_add(ms))
        }
        Some(Expiry::At(ms)) => Some(ms),
        None if matches!(intent.action, Action::Put(_)) => None,
        None => keyed
            .slot(&Path::root())?
            .expires()
            .map(|expires| expires.at),
    })
}

/// Whether the previous entry has removed the key. The new key then needs a mark, to be told apart from the old one.
fn follows_sweep(entry: &Entry, root: &Slot) -> bool {
    let previous = Dot::new(entry.dot.replica, entry.dot.seq.saturating_sub(1));
    entry.level >= Level::LIFETIMES
        && root
            .history
            .iter()
            .any(|end| end.class == Class::Swept && end.last == previous)
}
