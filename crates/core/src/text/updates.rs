//! Records which updates a compaction contains, so that a delete can reach the copy of a [retried](crate::retries) update.

use std::collections::{BTreeMap, BTreeSet};

use prost::Message;

use crate::ids::{Dot, ReplicaId};
use crate::version_vector::VersionVector;

/// How many updates of each origin are listed individually.
const LATEST_MAX: usize = 32;

/// One origin's updates in a piece, including retracted ones.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Updates {
    #[prost(fixed64, tag = "1")]
    replica: u64,
    /// The sequence number of the last update that is not listed, or 0.
    #[prost(uint64, tag = "2")]
    older: u64,
    /// The sequence numbers of all later updates, ascending.
    #[prost(uint64, repeated, tag = "3")]
    latest: Vec<u64>,
}

impl Updates {
    pub(super) fn single(dot: Dot) -> Updates {
        Updates {
            replica: dot.replica.0,
            older: 0,
            latest: vec![dot.seq],
        }
    }

    /// For a compaction below level 10, which has only a vector.
    pub(super) fn unlisted(vector: &VersionVector) -> Vec<Updates> {
        vector
            .iter()
            .map(|(replica, older)| Updates {
                replica: replica.0,
                older,
                latest: Vec::new(),
            })
            .collect()
    }

    pub(super) fn union<'a>(all: impl Iterator<Item = &'a Updates>) -> Vec<Updates> {
        let mut origins: BTreeMap<u64, (u64, BTreeSet<u64>)> = BTreeMap::new();
        for one in all {
            let (older, listed) = origins.entry(one.replica).or_default();
            *older = one.older.max(*older);
            listed.extend(one.latest.iter().copied());
        }
        origins
            .into_iter()
            .map(|(replica, (older, listed))| {
                let surplus = listed.iter().nth_back(LATEST_MAX);
                let older = older.max(surplus.copied().unwrap_or(0));
                Updates {
                    replica,
                    older,
                    latest: listed.into_iter().filter(|seq| *seq > older).collect(),
                }
            })
            .collect()
    }

    pub(super) fn last(&self) -> Dot {
        let seq = self.latest.last().copied().unwrap_or(self.older);
        Dot::new(ReplicaId(self.replica), seq)
    }

    /// The updates that `seen` lacks. `None` if some of them are not listed.
    pub(super) fn beyond(all: &[Updates], seen: &VersionVector) -> Option<Vec<Dot>> {
        let mut dots = Vec::new();
        for one in all {
            let replica = ReplicaId(one.replica);
            if one.older > seen.get(replica) {
                return None;
            }
            dots.extend(one.latest.iter().map(|seq| Dot::new(replica, *seq)));
        }
        dots.retain(|dot| !seen.covers(*dot));
        Some(dots)
    }
}
