//! The discounts of one counter. Apply copies a slot for each write, so copies share the chunks that they have not changed.
//!
//! Invariant: no chunk is empty.

use std::fmt;
use std::sync::Arc;

use super::{Discount, Position};
use crate::ids::{Dot, ReplicaId};

const CHUNK_MAX: usize = 256;

/// Discounts, sorted by replica id and position.
#[derive(Clone, Default)]
pub struct Discounts(Vec<Arc<Vec<Discount>>>);

impl Discounts {
    /// The discounts in order.
    pub fn iter(&self) -> impl Iterator<Item = &Discount> {
        self.0.iter().flat_map(|chunk| chunk.as_slice())
    }

    /// The number of discounts.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.iter().map(|chunk| chunk.len()).sum()
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Removes all discounts.
    pub fn clear(&mut self) {
        self.0.clear();
    }

    /// About the memory that a copy with one more discount does not share.
    #[must_use]
    pub fn copy_bytes(&self) -> usize {
        size_of_val(self.0.as_slice()) + self.len().min(CHUNK_MAX) * size_of::<Discount>()
    }

    pub(crate) fn contains(&self, discount: &Discount) -> bool {
        self.first_from(discount.rank()) == Some(discount)
    }

    /// Whether an addition of this entry is discounted.
    pub(crate) fn has_entry(&self, dot: Dot) -> bool {
        self.first_from((
            dot.replica,
            Position {
                seq: dot.seq,
                index: 0,
            },
        ))
        .is_some_and(|one| Dot::new(one.replica, one.position.seq) == dot)
    }

    pub(crate) fn retain(&mut self, keeps: impl Fn(&Discount) -> bool) {
        self.0.retain_mut(|chunk| {
            if !chunk.iter().all(&keeps) {
                Arc::make_mut(chunk).retain(&keeps);
            }
            !chunk.is_empty()
        });
    }

    /// Does nothing if the addition is already discounted.
    pub(super) fn insert(&mut self, discount: Discount) {
        if self.0.is_empty() {
            self.0.push(Arc::new(vec![discount]));
            return;
        }
        let number = self.chunk_from(discount.rank()).min(self.0.len() - 1);
        let Err(at) = self.0[number].binary_search_by_key(&discount.rank(), Discount::rank) else {
            return;
        };
        let chunk: &mut Vec<Discount> = Arc::make_mut(&mut self.0[number]);
        chunk.reserve_exact(1);
        chunk.insert(at, discount);
        if chunk.len() > CHUNK_MAX {
            let rest = chunk.split_off(CHUNK_MAX / 2);
            chunk.shrink_to_fit();
            self.0.insert(number + 1, Arc::new(rest));
        }
    }

    fn chunk_from(&self, rank: (ReplicaId, Position)) -> usize {
        self.0
            .partition_point(|chunk| chunk.last().is_some_and(|last| last.rank() < rank))
    }

    fn first_from(&self, rank: (ReplicaId, Position)) -> Option<&Discount> {
        let chunk: &[Discount] = self.0.get(self.chunk_from(rank))?;
        chunk.get(chunk.partition_point(|one| one.rank() < rank))
    }
}

/// Keeps the given order.
impl FromIterator<Discount> for Discounts {
    fn from_iter<I: IntoIterator<Item = Discount>>(discounts: I) -> Discounts {
        let (mut rest, mut chunks) = (discounts.into_iter().peekable(), Vec::new());
        while rest.peek().is_some() {
            chunks.push(Arc::new(Vec::from_iter(rest.by_ref().take(CHUNK_MAX))));
        }
        Discounts(chunks)
    }
}

impl PartialEq for Discounts {
    fn eq(&self, other: &Discounts) -> bool {
        self.iter().eq(other.iter())
    }
}

impl Eq for Discounts {}

impl fmt::Debug for Discounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::counter::Fraction;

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
            assert_eq!(
                all.has_entry(Dot::new(ReplicaId(1), seq)),
                model.contains(&seq)
            );
            assert_eq!(all.contains(&discount(seq)), !model.insert(seq));
            let before = all.clone();
            all.insert(discount(seq));
            let copied = before
                .0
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
