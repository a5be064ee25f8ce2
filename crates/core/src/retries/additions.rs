//! Decides which twin counts in a counter, and finds the additions whose request a reset has seen.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};

use super::{Retraction, Twin, TwinState, append, each_twinned, shares_key, writes_to};
use crate::counter::{Contribution, Counter, Discount, Floor, Fraction, Position};
use crate::entry::{Entry, IndexedEntry, Operation, Scope, SlotWrite};
use crate::hlc::Timestamp;
use crate::ids::{CollectionName, Dot, Key};
use crate::level::Level;
use crate::path::Path;
use crate::rights;
use crate::state::{ReadState, SlotName};

/// An entry that retracts so many additions takes those of no further twin. Stored bytes depend on this number.
const RETRACTIONS_MAX: usize = 4096;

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

/// The retractions of additions that did not fit into one entry.
#[derive(Default)]
pub struct Backlog {
    /// The retractions in the current entry.
    written: usize,
    /// Counters, each with the next entry of one origin to check.
    rest: VecDeque<(SlotName, Dot)>,
}

impl Backlog {
    /// The operations of the next entry. Empty once nothing is left.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn next_operations<S: TwinState>(&mut self, state: &S) -> Result<Vec<Operation>, S::Error> {
        let mut operations = Vec::<Operation>::new();
        self.written = 0;
        while self.written < RETRACTIONS_MAX
            && let Some((at, first)) = self.rest.pop_front()
        {
            let counter: Counter = state.slot(&at)?.counter;
            let Some(sum) = counter.sum_of(first.replica) else {
                continue;
            };
            let mut found = Survivors::default();
            each_twinned(state, first, sum.position.seq, |dot, twins| {
                let additions = surviving(state, &at, &counter, dot, twins)?;
                found.note(dot, &additions, self.room());
                Ok(found.next.is_none())
            })?;
            append(&mut operations, &at, self.retract(&at, &found.counted));
            if let Some(next) = found.next {
                self.rest.push_front((at, next));
            }
        }
        Ok(operations)
    }

    fn room(&self) -> usize {
        RETRACTIONS_MAX.saturating_sub(self.written)
    }

    fn retract(&mut self, at: &SlotName, additions: &[Discount]) -> Vec<SlotWrite> {
        self.written += additions.len();
        additions
            .iter()
            .map(|one| Retraction::Addition(*one).write(at))
            .collect()
    }
}

/// A bounded summary of one origin's additions that have survived the reset of a twin.
#[derive(Default)]
struct Survivors {
    /// The first ones.
    first: Vec<Discount>,
    /// Those that still count, before the entry `next`.
    counted: Vec<Discount>,
    next: Option<Dot>,
    last: Option<Position>,
    amount: i128,
    fraction: Fraction,
    discounted: u64,
}

impl Survivors {
    fn note(&mut self, dot: Dot, additions: &[(Discount, bool)], room: usize) {
        if self.next.is_none() && self.counted.len() >= room && !additions.is_empty() {
            self.next = Some(dot);
        }
        for &(one, is_discounted) in additions {
            // An operation is recognised as a retraction by its first write.
            if self.first.len() < room.max(1) {
                self.first.push(one);
            }
            if self.next.is_none() && !is_discounted && !one.is_zero() {
                self.counted.push(one);
            }
            self.last = Some(one.position);
            self.amount += i128::from(one.delta);
            self.fraction = self.fraction.plus(one.fraction);
            self.discounted += u64::from(is_discounted);
        }
    }

    /// Resets an origin that has added nothing else, so that a deleted counter is absent instead of zero.
    fn floor(&self, counter: &Counter, sum: &Contribution) -> Option<Floor> {
        let discounts = counter
            .discounted()
            .filter(|one| one.replica == sum.replica);
        let is_all = self.last == Some(sum.position)
            && self.amount == sum.total - sum.floor_total
            && sum.floor_fraction.plus(self.fraction) == sum.fraction
            && discounts.map(|one| one.count).sum::<u64>() == self.discounted;
        is_all.then_some(Floor {
            replica: sum.replica,
            position: sum.position,
            total: sum.total,
            fraction: sum.fraction,
        })
    }
}

pub(super) fn retractions<S: TwinState>(
    state: &S,
    at: &SlotName,
    counter: &Counter,
    only: Option<Dot>,
    backlog: &mut Backlog,
) -> Result<Vec<SlotWrite>, S::Error> {
    let mut writes = Vec::<SlotWrite>::new();
    if counter.discounted().next().is_none()
        && counter.contributions.iter().all(|sum| sum.floor.index == 0)
    {
        return Ok(writes);
    }
    for sum in counter
        .contributions
        .iter()
        .filter(|sum| sum.position > sum.floor)
    {
        let mut found = Survivors::default();
        let (first, last) = match only {
            Some(dot) if dot.replica == sum.replica && dot.seq <= sum.position.seq => {
                (dot, dot.seq)
            }
            Some(_) => continue,
            None => (Dot::new(sum.replica, sum.floor.seq), sum.position.seq),
        };
        each_twinned(state, first, last, |dot, twins| {
            let additions = surviving(state, at, counter, dot, twins)?;
            found.note(dot, &additions, backlog.room());
            Ok(true)
        })?;
        if let Some(floor) = found.floor(counter, sum) {
            // The reset also covers the additions that are not named.
            writes.extend(backlog.retract(at, &found.first));
            writes.push(SlotWrite::Reset {
                path: at.path.clone(),
                floors: vec![floor],
            });
        } else {
            writes.extend(backlog.retract(at, &found.counted));
            backlog
                .rest
                .extend(found.next.map(|next| (at.clone(), next)));
        }
    }
    Ok(writes)
}

/// The additions of the entry `dot` that have survived the reset of a twin, and whether each is discounted.
fn surviving<S: TwinState>(
    state: &S,
    at: &SlotName,
    counter: &Counter,
    dot: Dot,
    twins: &[Twin],
) -> Result<Vec<(Discount, bool)>, S::Error> {
    let known: Vec<Discount> = if counter
        .external_totals()
        .any(|total| total.replica == dot.replica)
    {
        state.external_discounts(at, dot)?
    } else {
        counter.discounts.of_entry(dot)
    };
    let is_known = |one: Discount| {
        known
            .binary_search_by_key(&one.position, |other| other.position)
            .is_ok_and(|place| known[place] == one)
    };
    let mut reset: Vec<Discount> =
        reset_through_twins(state, at, counter, dot, twins, !known.is_empty())?;
    reset.retain(|one| {
        counter
            .sum_of(dot.replica)
            .is_some_and(|sum| one.position > sum.floor)
    });
    Ok(reset.into_iter().map(|one| (one, is_known(one))).collect())
}

/// The additions of the entry `dot`, if a reset has seen those of a twin.
fn reset_through_twins<S: TwinState>(
    state: &S,
    at: &SlotName,
    counter: &Counter,
    dot: Dot,
    twins: &[Twin],
    is_discounted: bool,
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
        let floor = floor_of(counter, twin.dot, is_discounted);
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

/// How far the sum of `twin` was reset. If its copy was discounted in favour of a sum that is missing, that sum was reset and collected.
fn floor_of(counter: &Counter, twin: Dot, is_discounted: bool) -> Position {
    match counter.sum_of(twin.replica) {
        Some(sum) if sum.floor.index > 0 || (sum.floor.seq > twin.seq && is_discounted) => {
            sum.floor
        }
        None if is_discounted => Position {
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
