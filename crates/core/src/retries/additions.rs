//! Decides which twin counts in a counter, and finds the additions whose request a reset has seen.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::{Retraction, Twin, TwinState, each_twinned, shares_key, writes_to};
use crate::counter::{Contribution, Counter, Discount, Floor, Position};
use crate::entry::{Entry, IndexedEntry, Operation, Scope, SlotWrite};
use crate::hlc::Timestamp;
use crate::ids::{CollectionName, Dot, Key};
use crate::level::Level;
use crate::path::Path;
use crate::rights;
use crate::state::{ReadState, SlotName};

/// A counter, and the discount that cancels one addition to it.
pub type Addition = (SlotName, Discount);

/// Decides between equal amounts: the smallest counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// By origin, so that one region's order prevails if two requests reach two regions in opposite orders.
    Current(Dot),
    /// Written below level 10.
    Older(Timestamp, Dot),
    /// Last, because a carrier also loses to twins that have left the log.
    Carrier(Timestamp, Dot),
}

impl Rank {
    fn of(entry: &Entry) -> Rank {
        match entry.returns {
            _ if entry.level < Level::RETRIES => Rank::Older(entry.time, entry.version_dot()),
            Some(returned) => Rank::Carrier(entry.time, returned.dot),
            None => Rank::Current(entry.dot),
        }
    }
}

/// The additions of `entry` and of `twin` that do not count, because the other entry does.
///
/// For each key, twins are totally ordered, so the first one counts in any order of arrival. The greatest amount comes
/// first: setting a stock adds a different amount in each region, and a region may already have sold what it added.
///
/// If the twin has left the log, `stock` has its additions to escrow counters. Its other amounts equal those of `entry`.
///
/// # Errors
/// When the state cannot be read.
pub fn uncounted<S: TwinState>(
    state: &S,
    entry: &Entry,
    twin: &Twin,
    stock: &[Addition],
) -> Result<Box<dyn Iterator<Item = Addition>>, S::Error> {
    let (own, own_rank) = (stream(adding(state, entry, |_| true)), Rank::of(entry));
    let Some((theirs, their_rank)) = state.read_entry(twin.dot, Scope::Whole, |one| {
        (adding(state, one, |_| true), Rank::of(one))
    })?
    else {
        let known = amounts(stock.iter().cloned());
        let equal = adding(state, entry, |operation| {
            let root = operation.slot(&Path::root());
            !known.contains_key(&key_of(&root)) && shares_key(state, entry, twin, &root)
        });
        let stock = Vec::from(stock).into_iter();
        let lost = losers(own, own_rank, stock, Rank::Current(twin.dot));
        return Ok(Box::new(stream(equal).chain(lost)));
    };
    let theirs = stream(theirs);
    if let (Rank::Older(..), Rank::Older(..)) = (own_rank, their_rank) {
        // Regions that are still at level 9 decide this pair too.
        let later = if own_rank < their_rank { theirs } else { own };
        return Ok(Box::new(later));
    }
    Ok(Box::new(losers(own, own_rank, theirs, their_rank)))
}

/// For each key that both twins add to, the additions of the twin that comes second.
fn losers(
    own: impl Iterator<Item = Addition> + Clone,
    own_rank: Rank,
    theirs: impl Iterator<Item = Addition> + Clone,
    their_rank: Rank,
) -> impl Iterator<Item = Addition> {
    let (own_amounts, their_amounts) = (amounts(own.clone()), amounts(theirs.clone()));
    let all = own
        .map(|one| (one, false))
        .chain(theirs.map(|one| (one, true)));
    all.filter_map(move |(one, is_theirs)| {
        let key = key_of(&one.0);
        let own_order = (Reverse(*own_amounts.get(&key)?), own_rank);
        let own_counts = own_order < (Reverse(*their_amounts.get(&key)?), their_rank);
        (own_counts == is_theirs).then_some(one)
    })
}

pub(super) fn retractions<S: TwinState>(
    state: &S,
    at: &SlotName,
    counter: &Counter,
    only: Option<Dot>,
) -> Result<Vec<SlotWrite>, S::Error> {
    let mut writes = Vec::new();
    if counter.discounts.is_empty() && counter.contributions.iter().all(|sum| sum.floor.index == 0)
    {
        return Ok(writes);
    }
    for sum in counter
        .contributions
        .iter()
        .filter(|sum| sum.position > sum.floor)
    {
        let mut reset = Vec::<Discount>::new();
        let (first, last) = match only {
            Some(dot) if dot.replica == sum.replica && dot.seq <= sum.position.seq => {
                (dot, dot.seq)
            }
            Some(_) => continue,
            None => (Dot::new(sum.replica, sum.floor.seq), sum.position.seq),
        };
        each_twinned(state, first, last, |dot, twins| {
            reset.extend(reset_through_twins(state, at, counter, dot, twins)?);
            Ok(true)
        })?;
        reset.retain(|one| one.position > sum.floor);
        let floor = floor_after(counter, sum, &reset);
        reset.retain(|one| floor.is_some() || (!one.is_zero() && !counter.discounts.contains(one)));
        writes.extend(
            reset
                .into_iter()
                .map(|one| Retraction::Addition(one).write(at)),
        );
        writes.extend(floor.map(|floor| SlotWrite::Reset {
            path: at.path.clone(),
            floors: vec![floor],
        }));
    }
    Ok(writes)
}

/// The additions of the entry `dot`, if a reset has seen those of a twin.
fn reset_through_twins<S: TwinState>(
    state: &S,
    at: &SlotName,
    counter: &Counter,
    dot: Dot,
    twins: &[Twin],
) -> Result<Vec<Discount>, S::Error> {
    let added = |entry: &IndexedEntry| -> Vec<Discount> {
        let found = entry.writes_to(at).into_iter();
        found
            .filter(|one| !state.is_void(entry, one.operation))
            .filter_map(|one| discount_of(&one.write, entry.version_dot(), one.additions))
            .collect()
    };
    // A twin that has left the log made the same additions as one that has not.
    let added_by = |one: &Twin, other: Dot| -> Result<Vec<Discount>, S::Error> {
        if let Some(known) = state.read_entry(one.dot, Scope::Slot(at), added)? {
            return Ok(known);
        }
        let like = state.read_entry(other, Scope::Slot(at), |entry| {
            shares_key(state, entry, one, at).then(|| added(entry))
        })?;
        let mut like = like.flatten().unwrap_or_default();
        for addition in &mut like {
            (addition.replica, addition.position.seq) = (one.dot.replica, one.dot.seq);
        }
        Ok(like)
    };
    for twin in twins {
        let floor = floor_of(counter, twin.dot, dot);
        if twin.dot.seq <= floor.seq
            && added_by(twin, dot)?
                .last()
                .is_some_and(|last| last.position <= floor)
            && !sets_cross(state, at, dot, Dot::new(twin.dot.replica, floor.seq + 1))?
            && let Some(own) = state.twins(twin.dot)?.iter().find(|own| own.dot == dot)
        {
            return added_by(own, twin.dot);
        }
    }
    Ok(Vec::new())
}

/// Whether `dot` sets the counter, and has seen a twin of an entry from `from` on that sets it too. Each of the two
/// requests has then reset the other, and retracting both would leave neither value.
fn sets_cross<S: TwinState>(
    state: &S,
    at: &SlotName,
    dot: Dot,
    from: Dot,
) -> Result<bool, S::Error> {
    let context_of_set = |entry: &IndexedEntry| {
        let is_before_reset = |write: &SlotWrite| !matches!(write, SlotWrite::Reset { .. });
        let mut later = writes_to(state, entry, at).skip_while(is_before_reset);
        later
            .any(|write| matches!(write, SlotWrite::Add { .. }))
            .then(|| entry.seen().clone())
    };
    let Some(seen) = state
        .read_entry(dot, Scope::Slot(at), context_of_set)?
        .flatten()
    else {
        return Ok(false);
    };
    let mut crosses = false;
    each_twinned(state, from, u64::MAX, |other, twins| {
        crosses = twins.iter().any(|twin| seen.covers(twin.dot))
            && state
                .read_entry(other, Scope::Slot(at), context_of_set)?
                .flatten()
                .is_some();
        Ok(!crosses)
    })?;
    Ok(crosses)
}

/// Resets an origin that has added nothing else, so that a deleted counter is absent instead of zero.
fn floor_after(counter: &Counter, sum: &Contribution, reset: &[Discount]) -> Option<Floor> {
    let amount: i128 = reset.iter().map(|one| i128::from(one.delta)).sum();
    let mut discounts = counter
        .discounts
        .iter()
        .filter(|one| one.replica == sum.replica);
    // Both lists are sorted, so one pass suffices.
    let mut unmatched = reset.iter();
    let is_all = reset.last()?.position == sum.position
        && amount == sum.total - sum.floor_total
        && reset
            .iter()
            .fold(sum.floor_fraction, |all, one| all.plus(one.fraction))
            == sum.fraction
        && discounts.all(|one| unmatched.any(|other| other == one));
    is_all.then_some(Floor {
        replica: sum.replica,
        position: sum.position,
        total: sum.total,
        fraction: sum.fraction,
    })
}

/// How far the sum of `twin` was reset. If `copy` was discounted in favour of a sum that is missing, that sum was reset and collected.
fn floor_of(counter: &Counter, twin: Dot, copy: Dot) -> Position {
    let sum = counter
        .contributions
        .iter()
        .find(|sum| sum.replica == twin.replica);
    let is_discounted = || counter.discounts.has_entry(copy);
    match sum {
        Some(sum) if sum.floor.index > 0 || (sum.floor.seq > twin.seq && is_discounted()) => {
            sum.floor
        }
        None if is_discounted() => Position {
            seq: twin.seq,
            index: u32::MAX,
        },
        Some(_) | None => Position::default(),
    }
}

/// The additions of an entry, except void ones.
#[must_use]
pub fn additions<S: ReadState>(state: &S, entry: &Entry) -> Vec<Addition> {
    additions_in(state, entry, |_| true)
}

/// The same for some of its operations.
#[must_use]
pub fn additions_in<S: ReadState>(
    state: &S,
    entry: &Entry,
    is_wanted: impl Fn(&Operation) -> bool,
) -> Vec<Addition> {
    stream(adding(state, entry, is_wanted)).collect()
}

/// An operation that adds to counters. In a large entry, its writes are shared and stay encoded.
#[derive(Clone)]
struct Adding {
    operation: Operation,
    dot: Dot,
    /// The number of additions in the entry's earlier operations.
    earlier: u32,
}

fn adding<S: ReadState>(
    state: &S,
    entry: &Entry,
    is_wanted: impl Fn(&Operation) -> bool,
) -> Vec<Adding> {
    let (mut all, mut earlier) = (Vec::new(), 0);
    for operation in &entry.operations {
        let count = operation.additions();
        if count > 0 && is_wanted(operation) && !state.is_void(entry, operation) {
            all.push(Adding {
                operation: operation.clone(),
                dot: entry.version_dot(),
                earlier,
            });
        }
        earlier += count;
    }
    all
}

/// Decodes one operation at a time.
fn stream(operations: Vec<Adding>) -> impl Iterator<Item = Addition> + Clone {
    operations.into_iter().flat_map(|one| {
        let (mut all, mut index) = (Vec::<Addition>::new(), one.earlier);
        for write in one.operation.writes.stream() {
            if let Some(discount) = discount_of(&write, one.dot, index + 1) {
                index += 1;
                all.push((one.operation.slot(write.path()), discount));
            }
        }
        all
    })
}

/// What cancels a write, if it is the addition with this number in the entry `dot`.
fn discount_of(write: &SlotWrite, dot: Dot, index: u32) -> Option<Discount> {
    let SlotWrite::Add {
        delta, fraction, ..
    } = write
    else {
        return None;
    };
    Some(Discount {
        replica: dot.replica,
        position: Position {
            seq: dot.seq,
            index,
        },
        delta: *delta,
        fraction: *fraction,
    })
}

fn amounts(additions: impl Iterator<Item = Addition>) -> BTreeMap<(CollectionName, Key), i128> {
    let mut amounts = BTreeMap::new();
    for (at, addition) in additions.filter(|(at, _)| !rights::is_gift(&at.path)) {
        *amounts.entry(key_of(&at)).or_default() += i128::from(addition.delta);
    }
    amounts
}

fn key_of(at: &SlotName) -> (CollectionName, Key) {
    (at.collection.clone(), at.key.clone())
}
