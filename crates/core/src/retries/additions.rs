//! Decides which twin counts in a counter, and finds the additions whose request a reset has seen.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::{Retraction, Twin, TwinState, shares_key, writes_to};
use crate::counter::{Contribution, Counter, Discount, Floor, Position};
use crate::entry::{Entry, SlotWrite};
use crate::hlc::Timestamp;
use crate::ids::{CollectionName, Dot, Key};
use crate::level::Level;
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
) -> Result<Vec<Addition>, S::Error> {
    let (mut own, own_rank) = (additions(state, entry), Rank::of(entry));
    let Some((theirs, their_rank)) =
        state.read_entry(twin.dot, |one| (additions(state, one), Rank::of(one)))?
    else {
        let lost = losers(&own, own_rank, stock, Rank::Current(twin.dot));
        let known = amounts(stock);
        own.retain(|(at, _)| {
            !known.contains_key(&(&at.collection, &at.key)) && shares_key(state, entry, twin, at)
        });
        own.extend(lost);
        return Ok(own);
    };
    if let (Rank::Older(..), Rank::Older(..)) = (own_rank, their_rank) {
        // Regions that are still at level 9 decide this pair too.
        return Ok(if own_rank < their_rank { theirs } else { own });
    }
    Ok(losers(&own, own_rank, &theirs, their_rank))
}

/// For each key that both twins add to, the additions of the twin that comes second.
fn losers(
    own: &[Addition],
    own_rank: Rank,
    theirs: &[Addition],
    their_rank: Rank,
) -> Vec<Addition> {
    let (own_amounts, their_amounts) = (amounts(own), amounts(theirs));
    let own_counts = |at: &SlotName| {
        let key = (&at.collection, &at.key);
        let own = (Reverse(own_amounts.get(&key)?), own_rank);
        Some(own < (Reverse(their_amounts.get(&key)?), their_rank))
    };
    let own_lost = own.iter().filter(|(at, _)| own_counts(at) == Some(false));
    let their_lost = theirs.iter().filter(|(at, _)| own_counts(at) == Some(true));
    own_lost.chain(their_lost).cloned().collect()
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
        let mut reset = Vec::new();
        let candidates = match only {
            Some(dot) if dot.replica == sum.replica => vec![(dot, state.twins(dot)?)],
            Some(_) => continue,
            None => state.twins_from(Dot::new(sum.replica, sum.floor.seq))?,
        };
        for (dot, twins) in candidates {
            if dot.seq <= sum.position.seq {
                reset.extend(reset_through_twins(state, at, counter, dot, &twins)?);
            }
        }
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
    let added = |entry: &Entry| {
        let all = additions(state, entry).into_iter();
        Vec::from_iter(all.filter(|(to, _)| to == at).map(|(_, one)| one))
    };
    // A twin that has left the log made the same additions as one that has not.
    let added_by = |one: &Twin, other: Dot| -> Result<Vec<Discount>, S::Error> {
        if let Some(known) = state.read_entry(one.dot, added)? {
            return Ok(known);
        }
        let like = state.read_entry(other, |entry| {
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
    let context_of_set = |entry: &Entry| {
        let is_before_reset = |write: &SlotWrite| !matches!(write, SlotWrite::Reset { .. });
        let mut later = writes_to(state, entry, at).skip_while(is_before_reset);
        later
            .any(|write| matches!(write, SlotWrite::Add { .. }))
            .then(|| entry.seen().clone())
    };
    let Some(seen) = state.read_entry(dot, context_of_set)?.flatten() else {
        return Ok(false);
    };
    for (other, twins) in state.twins_from(from)? {
        if twins.iter().any(|twin| seen.covers(twin.dot))
            && state.read_entry(other, context_of_set)?.flatten().is_some()
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Resets an origin that has added nothing else, so that a deleted counter is absent instead of zero.
fn floor_after(counter: &Counter, sum: &Contribution, reset: &[Discount]) -> Option<Floor> {
    let amount: i128 = reset.iter().map(|one| i128::from(one.delta)).sum();
    let mut discounts = counter
        .discounts
        .iter()
        .filter(|one| one.replica == sum.replica);
    let is_all = reset.last()?.position == sum.position
        && amount == sum.total - sum.floor_total
        && reset
            .iter()
            .fold(sum.floor_fraction, |all, one| all.plus(one.fraction))
            == sum.fraction
        && discounts.all(|one| reset.contains(one));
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
    let is_discounted = || {
        counter
            .discounts
            .iter()
            .any(|one| Dot::new(one.replica, one.position.seq) == copy)
    };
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
    let (Dot { replica, seq }, mut index, mut all) = (entry.version_dot(), 0, Vec::new());
    for operation in &entry.operations {
        for write in operation.writes.stream() {
            if let SlotWrite::Add {
                path,
                delta,
                fraction,
            } = &*write
            {
                index += 1;
                let (position, delta) = (Position { seq, index }, *delta);
                if !state.is_void(entry, operation) {
                    all.push((
                        operation.slot(path),
                        Discount {
                            replica,
                            position,
                            delta,
                            fraction: *fraction,
                        },
                    ));
                }
            }
        }
    }
    all
}

fn amounts(additions: &[Addition]) -> BTreeMap<(&CollectionName, &Key), i128> {
    let mut amounts = BTreeMap::new();
    for (at, addition) in additions
        .iter()
        .filter(|(at, _)| !rights::is_gift(&at.path))
    {
        *amounts.entry((&at.collection, &at.key)).or_default() += i128::from(addition.delta);
    }
    amounts
}
