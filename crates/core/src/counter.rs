//! Counters: one sum per origin; a reset names what it had seen of each.
//!
//! An origin's contributions are a chain (each of its entries has seen the ones before), so its sum up
//! to a position is one number, and a reset is "forget this origin up to that position". Two concurrent
//! resets merge by the greater position; increments concurrent with a reset survive it. After the
//! PN-counter of Shapiro et al., "A comprehensive study of CRDTs" (2011).

mod discounts;
pub mod gc;

pub use self::discounts::{DiscountTotal, Discounts};
use crate::ids::ReplicaId;

/// An amount that is counted beside the integers, in units of 10^-24. Integer arithmetic makes a sum independent of
/// its order. Sums wrap, so the difference between a total and its floor stays exact.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct Fraction(pub i128);

impl Fraction {
    /// The fraction of an integer.
    pub const ZERO: Fraction = Fraction(0);
    /// The number of decimal places.
    pub const PLACES: usize = 24;
    /// The number of units in 1.
    pub const SCALE: i128 = 10_i128.pow(24);

    /// The stored form: 16 bytes in little-endian order, or none for zero.
    #[must_use]
    pub fn to_bytes(self) -> Vec<u8> {
        match self.0 {
            0 => Vec::new(),
            units => units.to_le_bytes().to_vec(),
        }
    }

    /// Returns `None` if the length is wrong.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Fraction> {
        match bytes {
            [] => Some(Fraction::ZERO),
            _ => Some(Fraction(i128::from_le_bytes(bytes.try_into().ok()?))),
        }
    }

    pub(crate) fn plus(self, other: Fraction) -> Fraction {
        Fraction(self.0.wrapping_add(other.0))
    }

    fn minus(self, other: Fraction) -> Fraction {
        Fraction(self.0.wrapping_sub(other.0))
    }
}

/// Where in an origin's sequence a contribution lies: its entry and the addition within it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Position {
    /// Sequence of the entry.
    pub seq: u64,
    /// Index of the addition within the entry, from 1.
    pub index: u32,
}

/// What a reset has seen of one origin.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Floor {
    /// The origin.
    pub replica: ReplicaId,
    /// Everything up to here is forgotten.
    pub position: Position,
    /// The origin's sum up to there.
    pub total: i128,
    /// The sum of its fractions up to there.
    pub fraction: Fraction,
}

/// The contributions of one origin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Contribution {
    /// The origin.
    pub replica: ReplicaId,
    /// Its latest contribution.
    pub position: Position,
    /// The sum of all its contributions.
    pub total: i128,
    /// Everything up to here was reset.
    pub floor: Position,
    /// The sum up to the floor.
    pub floor_total: i128,
    /// The sum of all its fractions.
    pub fraction: Fraction,
    /// The sum of its fractions up to the floor.
    pub floor_fraction: Fraction,
}

/// An addition that is in its origin's sum and does not count: its entry repeats another one
/// ([`crate::idempotency`]).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Discount {
    /// The origin.
    pub replica: ReplicaId,
    /// Which addition.
    pub position: Position,
    /// What was added.
    pub delta: i64,
    /// The fraction that was added.
    pub fraction: Fraction,
}

impl Discount {
    pub(crate) fn is_zero(&self) -> bool {
        self.delta == 0 && self.fraction == Fraction::ZERO
    }

    fn rank(&self) -> (ReplicaId, Position) {
        (self.replica, self.position)
    }
}

/// What a counter counts.
///
/// Invariant: both lists are sorted; no discount is of what was reset.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Counter {
    /// The contributions of all origins, sorted by replica id.
    pub contributions: Vec<Contribution>,
    /// What of them does not count, sorted by replica id and position.
    pub discounts: Discounts,
}

impl Counter {
    /// Whether nothing was ever contributed.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.contributions.is_empty()
    }

    /// Whether some contribution has not been reset.
    #[must_use]
    pub fn is_live(&self) -> bool {
        self.contributions.iter().any(|c| c.position > c.floor)
    }

    /// The sum of what has not been reset.
    #[must_use]
    pub fn value(&self) -> i128 {
        let sums = self.contributions.iter().map(|c| c.total - c.floor_total);
        let repeated = self.discounted().map(|d| d.delta);
        sums.sum::<i128>() - repeated.sum::<i128>()
    }

    /// The same for the fractions, which [`Counter::value`] does not include.
    #[must_use]
    pub fn fraction(&self) -> Fraction {
        let sum = self.contributions.iter().fold(Fraction::ZERO, |sum, c| {
            sum.plus(c.fraction).minus(c.floor_fraction)
        });
        self.discounted().fold(sum, |sum, d| sum.minus(d.fraction))
    }

    /// All amounts that do not count. An origin can have several.
    pub(crate) fn discounted(&self) -> impl Iterator<Item = DiscountTotal> {
        self.discounts
            .iter()
            .map(DiscountTotal::of)
            .chain(self.external_totals())
    }

    /// Readers reset or remove whole sums in their copy of a slot, and the totals of those sums no longer apply.
    pub(crate) fn external_totals(&self) -> impl Iterator<Item = DiscountTotal> {
        self.discounts
            .external
            .iter()
            .copied()
            .filter(move |total| {
                self.sum_of(total.replica)
                    .is_some_and(|sum| sum.position > sum.floor)
            })
    }

    /// The contributions of one origin.
    #[must_use]
    pub fn sum_of(&self, origin: ReplicaId) -> Option<&Contribution> {
        self.contributions.iter().find(|sum| sum.replica == origin)
    }

    /// Completes the contribution that [`Counter::add`] has just added.
    pub(crate) fn add_fraction(&mut self, replica: ReplicaId, fraction: Fraction) {
        let c = self.of(replica);
        c.fraction = c.fraction.plus(fraction);
    }

    /// Adds a contribution. Each is added once: entries die at the vector when they come again.
    pub fn add(&mut self, replica: ReplicaId, position: Position, delta: i64) {
        let c = self.of(replica);
        c.total += i128::from(delta);
        c.position = position;
    }

    /// Forgets what a reset had seen.
    pub fn reset(&mut self, floors: &[Floor]) {
        for floor in floors {
            let c = self.of(floor.replica);
            if floor.position > c.floor {
                c.floor = floor.position;
                c.floor_total = floor.total;
                c.floor_fraction = floor.fraction;
            }
            let is_left = |d: &Discount| d.replica != floor.replica || d.position > floor.position;
            self.discounts.retain(is_left);
        }
    }

    /// Takes an addition out of the value: it repeats another one. One that was reset is gone already, and
    /// each is taken out once.
    pub fn discount(&mut self, discount: Discount) {
        if !discount.is_zero() && discount.position > self.of(discount.replica).floor {
            self.discounts.insert(discount);
        }
    }

    /// What a reset that sees all of this must name. Origins with nothing left are left out.
    #[must_use]
    pub fn floors(&self) -> Vec<Floor> {
        let live = self.contributions.iter().filter(|c| c.position > c.floor);
        live.map(|c| Floor {
            replica: c.replica,
            position: c.position,
            total: c.total,
            fraction: c.fraction,
        })
        .collect()
    }

    fn of(&mut self, replica: ReplicaId) -> &mut Contribution {
        let all = &mut self.contributions;
        let at = all.partition_point(|c| c.replica < replica);
        if all.get(at).is_none_or(|c| c.replica != replica) {
            let zero = Position::default();
            let fresh = Contribution {
                replica,
                position: zero,
                total: 0,
                floor: zero,
                floor_total: 0,
                fraction: Fraction::ZERO,
                floor_fraction: Fraction::ZERO,
            };
            all.insert(at, fresh);
        }
        &mut all[at]
    }
}
