//! Keys that the store chooses. No two regions choose the same, and none asks another.

use crate::ids::{Key, RegionName};

/// Which keys a collection gives out.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Ids {
    /// UUIDs of version 7, which the node draws.
    #[default]
    Uuid,
    /// The region's name and a number: `eu-1042`.
    Region,
    /// Numbers of the region's ranges, which are used in this order.
    Ranges(Vec<IdRange>),
}

/// Numbers of one region.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IdRange {
    /// Who gives them out.
    pub region: RegionName,
    /// The first one; at least 1.
    pub from: u64,
    /// The last one.
    pub to: u64,
}

/// What an entry says if the store chose the key of its operation.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Generated {
    /// The [`Sequence::name`] and the number, so that a region's next incarnation goes on behind it. `None` for a UUID.
    pub number: Option<(String, u64)>,
}

/// Numbers that are given out in ascending order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sequence {
    prefix: String,
    from: u64,
    to: u64,
}

impl Ids {
    /// Those of a region.
    #[must_use]
    pub fn sequences(&self, region: &RegionName) -> Vec<Sequence> {
        match self {
            Ids::Uuid => Vec::new(),
            Ids::Region => vec![Sequence {
                prefix: format!("{region}-"),
                from: 1,
                to: u64::MAX - 1,
            }],
            Ids::Ranges(ranges) => {
                let own = ranges.iter().filter(|range| range.region == *region);
                own.map(IdRange::sequence).collect()
            }
        }
    }

    /// Those of a collection under consensus, which has one writer at a time: the leader's, then all other ranges.
    #[must_use]
    pub fn shared_sequences(&self, leader: &RegionName) -> Vec<Sequence> {
        let mut sequences = self.sequences(leader);
        if let Ids::Ranges(ranges) = self {
            sequences.extend(
                ranges
                    .iter()
                    .filter(|range| range.region != *leader)
                    .map(IdRange::sequence),
            );
        }
        sequences
    }
}

impl IdRange {
    fn sequence(&self) -> Sequence {
        Sequence {
            prefix: String::new(),
            from: self.from,
            to: self.to,
        }
    }
}

impl Sequence {
    /// Its first key, which stays when a range is extended.
    #[must_use]
    pub fn name(&self) -> Key {
        self.key(self.from)
    }

    /// The key of a number.
    #[must_use]
    pub fn key(&self, number: u64) -> Key {
        format!("{}{number}", self.prefix)
            .parse()
            .expect("a region's name and a number are a key")
    }

    /// A free number behind `last`. Keys that clients or imports have taken are passed in logarithmic time.
    ///
    /// # Errors
    /// Those of `is_taken`.
    pub fn next<E>(
        &self,
        last: u64,
        mut is_taken: impl FnMut(Key) -> Result<bool, E>,
    ) -> Result<Option<u64>, E> {
        let (mut taken, mut step) = (last.max(self.from.saturating_sub(1)), 1_u64);
        let mut free = loop {
            if taken >= self.to {
                return Ok(None);
            }
            let probe = taken.saturating_add(step).min(self.to);
            if !is_taken(self.key(probe))? {
                break probe;
            }
            (taken, step) = (probe, step.saturating_mul(2));
        };
        while taken + 1 < free {
            let middle = taken.midpoint(free);
            *(if is_taken(self.key(middle))? {
                &mut taken
            } else {
                &mut free
            }) = middle;
        }
        Ok(Some(free))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn imported_keys_are_passed_with_few_lookups_and_a_range_ends() {
        let sequence = Sequence {
            prefix: String::new(),
            from: 10,
            to: 2_000_000,
        };
        for (last, imported, next) in [
            (0, 0, Some(10)),
            (41, 0, Some(42)),
            (41, 1_000_000, Some(1_000_001)),
            (0, 2_000_000, None),
            (2_000_000, 0, None),
        ] {
            let mut lookups = 0;
            let found = sequence.next(last, |key| {
                lookups += 1;
                key.as_str().parse().map(|number: u64| number <= imported)
            });
            assert_eq!(found, Ok(next));
            assert!(lookups < 45);
        }
    }
}
