//! The discounts of one counter. Apply copies a slot for each write, so copies share the chunks that they have not changed.
//! A store moves a long list into separate records, and leaves only its totals here.
//!
//! Invariant: no chunk is empty.

use std::fmt;
use std::sync::Arc;

use super::{Discount, Fraction, Position};
use crate::ids::{Dot, ReplicaId};

const CHUNK_MAX: usize = 256;

/// Discounts, sorted by replica id and position.
#[derive(Clone, Default)]
pub struct Discounts {
    chunks: Vec<Arc<Vec<Discount>>>,
    /// Totals of the discounts in separate records, which the methods of this type omit. Sorted by replica id. After a reset or a new
    /// discount, [`put_counter`](crate::state::WriteState::put_counter) updates them.
    pub external: Vec<DiscountTotal>,
}

/// The sum of some discounts of one origin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiscountTotal {
    /// The origin.
    pub replica: ReplicaId,
    /// The number of discounts.
    pub count: u64,
    /// The sum of their integers.
    pub delta: i128,
    /// The sum of their fractions.
    pub fraction: Fraction,
}

impl DiscountTotal {
    pub(super) fn of(discount: &Discount) -> DiscountTotal {
        DiscountTotal {
            replica: discount.replica,
            count: 1,
            delta: i128::from(discount.delta),
            fraction: discount.fraction,
        }
    }

    /// Adds a discount to its origin's total in a sorted list.
    pub fn include(totals: &mut Vec<DiscountTotal>, discount: &Discount) {
        match totals.binary_search_by_key(&discount.replica, |total| total.replica) {
            Ok(at) => {
                let total: &mut DiscountTotal = &mut totals[at];
                total.count += 1;
                total.delta += i128::from(discount.delta);
                total.fraction = total.fraction.plus(discount.fraction);
            }
            Err(at) => totals.insert(at, DiscountTotal::of(discount)),
        }
    }

    /// Subtracts a discount that it includes.
    pub fn exclude(&mut self, discount: &Discount) {
        self.count = self.count.saturating_sub(1);
        self.delta -= i128::from(discount.delta);
        self.fraction = self.fraction.minus(discount.fraction);
    }
}

impl Discounts {
    /// The discounts in order.
    pub fn iter(&self) -> impl Iterator<Item = &Discount> {
        self.chunks.iter().flat_map(|chunk| chunk.as_slice())
    }

    /// The number of discounts.
    #[must_use]
    pub fn len(&self) -> usize {
        self.chunks.iter().map(|chunk| chunk.len()).sum()
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    /// Removes all discounts.
    pub fn clear(&mut self) {
        self.chunks.clear();
    }

    /// About the memory that a copy with one more discount does not share.
    #[must_use]
    pub fn copy_bytes(&self) -> usize {
        size_of_val(self.chunks.as_slice()) + self.len().min(CHUNK_MAX) * size_of::<Discount>()
    }

    /// The discounts of one entry, in order.
    pub(crate) fn of_entry(&self, dot: Dot) -> Vec<Discount> {
        let first = (
            dot.replica,
            Position {
                seq: dot.seq,
                index: 0,
            },
        );
        self.chunks[self.chunk_from(first)..]
            .iter()
            .flat_map(|chunk| chunk.as_slice())
            .skip_while(|one| one.rank() < first)
            .take_while(|one| Dot::new(one.replica, one.position.seq) == dot)
            .copied()
            .collect()
    }

    pub(crate) fn retain(&mut self, keeps: impl Fn(&Discount) -> bool) {
        self.chunks.retain_mut(|chunk| {
            if !chunk.iter().all(&keeps) {
                Arc::make_mut(chunk).retain(&keeps);
            }
            !chunk.is_empty()
        });
    }

    /// Does nothing if the addition is already discounted.
    pub(super) fn insert(&mut self, discount: Discount) {
        if self.chunks.is_empty() {
            self.chunks.push(Arc::new(vec![discount]));
            return;
        }
        let number = self.chunk_from(discount.rank()).min(self.chunks.len() - 1);
        let Err(at) = self.chunks[number].binary_search_by_key(&discount.rank(), Discount::rank)
        else {
            return;
        };
        let chunk: &mut Vec<Discount> = Arc::make_mut(&mut self.chunks[number]);
        chunk.reserve_exact(1);
        chunk.insert(at, discount);
        if chunk.len() > CHUNK_MAX {
            let rest = chunk.split_off(CHUNK_MAX / 2);
            chunk.shrink_to_fit();
            self.chunks.insert(number + 1, Arc::new(rest));
        }
    }

    fn chunk_from(&self, rank: (ReplicaId, Position)) -> usize {
        self.chunks
            .partition_point(|chunk| chunk.last().is_some_and(|last| last.rank() < rank))
    }
}

/// Keeps the given order.
impl FromIterator<Discount> for Discounts {
    fn from_iter<I: IntoIterator<Item = Discount>>(discounts: I) -> Discounts {
        let (mut rest, mut chunks) = (discounts.into_iter().peekable(), Vec::new());
        while rest.peek().is_some() {
            chunks.push(Arc::new(Vec::from_iter(rest.by_ref().take(CHUNK_MAX))));
        }
        Discounts {
            chunks,
            external: Vec::new(),
        }
    }
}

/// Ignores where the discounts are stored, which can differ between regions after an upgrade.
impl PartialEq for Discounts {
    fn eq(&self, other: &Discounts) -> bool {
        if self.external.is_empty() && other.external.is_empty() {
            return self.iter().eq(other.iter());
        }
        let totals = |all: &Discounts| {
            let mut totals: Vec<DiscountTotal> = all.external.clone();
            for discount in all.iter() {
                DiscountTotal::include(&mut totals, discount);
            }
            totals
        };
        totals(self) == totals(other)
    }
}

impl Eq for Discounts {}

impl fmt::Debug for Discounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list()
            .entries(self.iter())
            .entries(&self.external)
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn discount(seq: u64) -> Discount {
        Discount {
            replica: ReplicaId(1),
            position: Position { seq, index: 1 },
            delta: 1,
            fraction: Fraction::ZERO,
        }
    }

    #[test]
    fn discounts_act_as_a_sorted_set_whose_copies_share_memory() {
        let mut dice = atoll_dice::Dice::new(1);
        let (mut all, mut model) = (Discounts::default(), BTreeSet::<u64>::new());
        for _ in 0..5000 {
            let seq: u64 = 1 + dice.below(5000);
            let known: Option<Discount> = model.replace(seq).map(discount);
            assert_eq!(
                all.of_entry(Dot::new(ReplicaId(1), seq)),
                Vec::from_iter(known)
            );
            let before = all.clone();
            all.insert(discount(seq));
            let copied = before
                .chunks
                .iter()
                .filter(|chunk| Arc::strong_count(*chunk) == 1);
            assert!(copied.map(|chunk| chunk.len()).sum::<usize>() <= CHUNK_MAX);
        }
        all.retain(|one| one.position.seq >= 2000);
        assert_eq!(
            all,
            Discounts::from_iter(model.range(2000..).copied().map(discount))
        );
        all.retain(|_| false);
        assert!(all.is_empty());
    }
}
