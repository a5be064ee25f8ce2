//! Proof that equal dots are equal entries. A region that was started from an old copy uses its dots again, at later times.

use atoll_core::member::RolledBack;
use atoll_core::{Dot, ReplicaId, Timestamp, VersionVector};

/// An entry, as one region has it.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Stamp {
    #[prost(fixed64, tag = "1")]
    replica: u64,
    #[prost(uint64, tag = "2")]
    seq: u64,
    #[prost(fixed64, tag = "3")]
    time: u64,
}

/// What another region's stamps show of an origin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Past {
    /// Nothing speaks against it that both have the same entries, as far as they go.
    Shared,
    /// The other region has more of them.
    Longer(RolledBack),
    /// It has another entry under one dot.
    Forked(RolledBack),
}

impl Stamp {
    fn dot(&self) -> Dot {
        Dot::new(ReplicaId(self.replica), self.seq)
    }
}

/// What a region that has `mine` shows one that has `theirs`: of each origin its last entry, and the last one that both have.
/// `time_of` knows the entries that are in the log, and the last one that has left it.
pub fn show(
    origins: impl IntoIterator<Item = ReplicaId>,
    mine: &VersionVector,
    theirs: &VersionVector,
    time_of: impl Fn(Dot) -> Option<Timestamp>,
) -> Vec<Stamp> {
    let mut stamps = Vec::new();
    for origin in origins {
        for seq in [mine.get(origin).min(theirs.get(origin)), mine.get(origin)] {
            let time = time_of(Dot::new(origin, seq)).filter(|_| seq > 0);
            stamps.extend(time.map(|time| Stamp {
                replica: origin.0,
                seq,
                time: time.0,
            }));
        }
    }
    stamps.dedup();
    stamps
}

/// Holds another region's stamps of an origin against the entries that this one has.
pub fn judge(
    origin: ReplicaId,
    stamps: &[Stamp],
    mine: &VersionVector,
    time_of: impl Fn(Dot) -> Option<Timestamp>,
) -> Past {
    let stamps = || stamps.iter().filter(|stamp| stamp.replica == origin.0);
    let (has, held) = (
        mine.get(origin),
        stamps().map(|stamp| stamp.seq).max().unwrap_or(0),
    );
    let differs = |stamp: &&Stamp| time_of(stamp.dot()).is_some_and(|time| time.0 != stamp.time);
    match stamps().find(differs) {
        Some(stamp) => Past::Forked(RolledBack {
            has: stamp.seq.saturating_sub(1),
            held,
        }),
        None if held > has => Past::Longer(RolledBack { has, held }),
        None => Past::Shared,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ORIGIN: ReplicaId = ReplicaId(7);

    /// The times of an origin's entries in two regions; 0 for one that has left the log.
    fn judged(mine: &[u64], theirs: &[u64]) -> Past {
        let vector = |times: &[u64]| VersionVector::from_iter([(ORIGIN, times.len() as u64)]);
        let time = |times: &[u64], dot: Dot| {
            let time = times.get(usize::try_from(dot.seq.checked_sub(1)?).ok()?)?;
            (*time > 0).then_some(Timestamp(*time))
        };
        let stamps = show([ORIGIN], &vector(theirs), &vector(mine), |dot| {
            time(theirs, dot)
        });
        judge(ORIGIN, &stamps, &vector(mine), |dot| time(mine, dot))
    }

    #[test]
    fn a_fork_shows_whether_it_is_shorter_or_longer_than_what_it_lacks() {
        let found = |has, held| RolledBack { has, held };
        assert_eq!(judged(&[1, 2, 3], &[1, 2]), Past::Shared);
        assert_eq!(judged(&[0, 0, 3], &[1, 2]), Past::Shared);
        assert_eq!(judged(&[1], &[1, 2, 3]), Past::Longer(found(1, 3)));
        assert_eq!(judged(&[1, 8], &[1, 2, 3]), Past::Forked(found(1, 3)));
        assert_eq!(judged(&[1, 8], &[0, 0, 3]), Past::Longer(found(2, 3)));
        assert_eq!(judged(&[1, 7, 8, 9], &[0, 0, 3]), Past::Forked(found(2, 3)));
    }
}
