//! The changes that led to a value of a collection with a merge function; from level 9 on. See docs/develop/rules.md.
//!
//! A *point* is a set of a slot's versions, as a vector. A change knows the value at two points: what its writer saw, and what
//! it wrote. The value at another point is had by taking changes back, as `git revert` does.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::copies::Copies;
use crate::content::{Content, Value};
use crate::hlc::Timestamp;
use crate::ids::Dot;
use crate::provenance::Keeps;
use crate::slot::Version;
use crate::version_vector::VersionVector;

/// The newest changes are kept one by one, for clients that write with the context of an earlier read.
const RECENT: Room = Room {
    changes: 48,
    bytes: 16 << 10,
};
const RECENT_MS: u64 = 3_600_000;
/// Older ones are kept while another region may lack them.
const UNSTABLE: Room = Room {
    changes: 256,
    bytes: 64 << 10,
};
/// The newest one of each origin may be larger.
const BYTES_MAX: usize = 3 << 19;

struct Room {
    changes: usize,
    bytes: usize,
}

/// One write, or a run of writes of one origin with nothing between them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The last of them.
    pub dot: Dot,
    /// The sequence of the first.
    pub first: u64,
    /// That of its origin's version before the first; 0 if there is none.
    pub previous: u64,
    /// The time of the last.
    pub time: Timestamp,
    /// The versions that the last had seen.
    pub seen: VersionVector,
    /// What the first had seen; `None` if that was nothing, or is not known.
    pub from: Option<Value>,
    /// What the last wrote.
    pub to: Value,
}

/// What a version keeps: its own change without what the version itself says, and earlier ones.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Changes {
    /// As in [`Change`].
    pub previous: u64,
    /// As in [`Change`].
    pub seen: VersionVector,
    /// As in [`Change`].
    pub from: Option<Value>,
    /// A hash of its request's idempotency key.
    pub request: Option<u64>,
    /// Newest first.
    pub earlier: Vec<Change>,
    /// The retried requests in its slot; from level 10 on.
    pub copies: Copies,
}

/// The value at a point.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Base {
    /// `None` before the first version.
    pub value: Option<Value>,
    /// What has to be taken back of it, in this order.
    pub reverts: Vec<Revert>,
}

/// A change to take back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Revert {
    /// Its name.
    pub dot: Dot,
    /// Its time.
    pub time: Timestamp,
    /// The value before it.
    pub from: Value,
    /// The value after it.
    pub to: Value,
}

/// All changes that the versions of a slot know of.
#[derive(Debug)]
pub struct History {
    /// Those of the versions themselves come first.
    all: Vec<Change>,
    standing: usize,
    /// Places in `all`; of a dot's runs the shortest.
    places: BTreeMap<Dot, usize>,
    pub(crate) copies: Copies,
}

impl Change {
    /// That of a version, if it is a value.
    #[must_use]
    pub fn of(version: &Version) -> Option<Change> {
        let Content::Value(value) = &version.content else {
            return None;
        };
        let (previous, seen, from) = match &version.provenance.keeps {
            Keeps::Changes(own) => (own.previous, own.seen.clone(), own.from.clone()),
            keeps => {
                let dots = keeps.ancestors().iter().map(|one| one.dot);
                let seen = vector(dots);
                (seen.get(version.dot.replica), seen, None)
            }
        };
        Some(Change {
            dot: version.dot,
            first: version.dot.seq,
            previous,
            time: version.time,
            seen,
            from,
            to: value.clone(),
        })
    }

    /// Whether it has seen every earlier version of its origin.
    fn has_no_gap(&self) -> bool {
        self.first < self.dot.seq || self.seen.get(self.dot.replica) == self.previous
    }

    /// The point at which the value is `from`.
    fn before(&self) -> VersionVector {
        let (origin, previous) = (self.dot.replica, self.previous);
        let back = |(replica, seq): (_, u64)| match replica == origin {
            true => (replica, seq.min(previous)),
            false => (replica, seq),
        };
        self.seen.iter().map(back).collect()
    }

    /// The point at which it is `to`.
    fn after(&self) -> Option<VersionVector> {
        let mut point = self.has_no_gap().then(|| self.seen.clone())?;
        point.raise(self.dot);
        Some(point)
    }
}

impl Changes {
    /// Its values, each once.
    #[must_use]
    pub fn values(&self) -> Vec<&Value> {
        let earlier = (self.earlier.iter()).flat_map(|one| one.from.iter().chain([&one.to]));
        let mut values = Vec::new();
        for value in self.from.iter().chain(earlier) {
            if !values.contains(&value) {
                values.push(value);
            }
        }
        values
    }

    /// About the bytes that it takes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let values = self.values().into_iter().map(|value| value.data.len());
        (1 + self.earlier.len()) * (40 + 12 * self.seen.len())
            + values.sum::<usize>()
            + self.copies.bytes()
    }
}

impl History {
    /// That of these versions.
    #[must_use]
    pub fn of(versions: &[&Version]) -> History {
        let mut all = Vec::from_iter(versions.iter().copied().filter_map(Change::of));
        let standing = all.len();
        let mut copies = Copies::default();
        for version in versions {
            if let Keeps::Changes(kept) = &version.provenance.keeps {
                all.extend_from_slice(&kept.earlier);
                copies.merge(&kept.copies);
            }
            let ancestors = version.provenance.keeps.ancestors();
            for (place, ancestor) in ancestors.iter().enumerate() {
                let seen = vector(ancestors[place + 1..].iter().map(|one| one.dot));
                all.push(Change {
                    dot: ancestor.dot,
                    first: ancestor.dot.seq,
                    previous: seen.get(ancestor.dot.replica),
                    time: ancestor.time,
                    seen,
                    from: None,
                    to: ancestor.value.clone(),
                });
            }
        }
        let mut places = BTreeMap::new();
        let worth = |one: &Change| (one.first, one.from.is_some());
        for (place, change) in all.iter().enumerate() {
            let known = places.entry(change.dot).or_insert(place);
            if worth(change) > worth(&all[*known]) {
                *known = place;
            }
        }
        History {
            all,
            standing,
            places,
            copies,
        }
    }

    /// The versions that a context covers. Where that is not known, the point has a dot that names no version.
    #[must_use]
    pub fn point(&self, context: &VersionVector) -> VersionVector {
        let back = |(replica, mut seq)| {
            let most = context.get(replica);
            while seq > most {
                let change = self.get(Dot::new(replica, seq));
                seq = change
                    .filter(|change| change.first > most)
                    .map_or(most, |change| change.previous);
            }
            (replica, seq)
        };
        self.end().iter().map(back).collect()
    }

    /// The changes of a point that no other one there has seen, oldest first.
    #[must_use]
    pub fn heads(&self, point: &VersionVector) -> Option<Vec<&Change>> {
        let mut open = Vec::from_iter(point.iter().map(|(replica, seq)| Dot::new(replica, seq)));
        let (mut seen, mut heads) = (VersionVector::new(), Vec::new());
        while !open.is_empty() {
            let known = open.iter().filter_map(|dot| self.get(*dot));
            let head = known.max_by_key(|change| (change.time, change.dot))?;
            seen.merge(&head.seen);
            open.push(Dot::new(head.dot.replica, head.previous));
            open.retain(|dot| *dot != head.dot && !seen.covers(*dot));
            heads.insert(0, head);
        }
        Some(heads)
    }

    /// For each of some concurrent changes but the first, what it has in common with all those before it.
    #[must_use]
    pub fn bases(&self, changes: &[&Change]) -> Option<Vec<Base>> {
        let (first, later) = changes.split_first()?;
        let mut merged = first.seen.clone();
        let mut bases = Vec::new();
        for (place, change) in later.iter().enumerate() {
            bases.push(self.copies.advance(
                self.base(&merged.meet(&change.seen), changes)?,
                |dot| merged.covers(dot) || changes[..=place].iter().any(|one| one.dot == dot),
                |dot| change.seen.covers(dot) || change.dot == dot,
            )?);
            merged.merge(&change.seen);
        }
        Some(bases)
    }

    /// The known changes that some version has not seen.
    pub(crate) fn unshared(&self) -> impl Iterator<Item = &Change> {
        let versions = &self.all[..self.standing];
        self.all
            .iter()
            .filter(move |change| versions.iter().any(|one| !one.seen.covers(change.dot)))
    }

    /// The value at a point, if a change knows it.
    #[must_use]
    pub fn value_at(&self, point: &VersionVector) -> Option<&Value> {
        self.all.iter().find_map(|change| {
            let is_near = point.get(change.dot.replica) == change.dot.seq;
            if is_near && change.after().as_ref() == Some(point) {
                return Some(&change.to);
            }
            let from = change.from.as_ref();
            from.filter(|_| change.seen.covers_all(point) && change.before() == *point)
        })
    }

    /// What the version `dot` keeps, which has seen that point, and that value there.
    #[must_use]
    pub fn keeps(&self, own: Own<'_>, stable: &VersionVector) -> Keeps {
        let mut kept = Changes {
            copies: self
                .copies
                .retained(|dot| !stable.covers(dot) || self.may_be_unseen(dot, &own)),
            previous: self.end().get(own.dot.replica),
            from: self.value_at(&own.seen).or(own.merged).cloned(),
            seen: own.seen,
            request: own.request,
            earlier: Vec::new(),
        };
        let mut bytes = kept.from.as_ref().map_or(0, |value| value.data.len());
        let (mut is_recent, mut has_stable) = (true, false);
        for mut change in self.within(&kept.seen).into_iter().cloned() {
            let more = |change: &Change, kept: &Changes| {
                let before = kept.earlier.last().map_or(&kept.from, |last| &last.from);
                let new = change.from.iter().chain([&change.to]);
                let new = new.filter(|value| before.as_ref() != Some(*value));
                new.map(|value| value.data.len()).sum::<usize>()
            };
            let fits = |room: &Room, more: usize, kept: &Changes| {
                kept.earlier.len() < room.changes && bytes + more <= room.bytes
            };
            is_recent &= fits(&RECENT, more(&change, &kept), &kept)
                && change.time.millis() + RECENT_MS > own.time.millis();
            let is_stable = stable.covers(change.dot);
            if !is_recent && is_stable {
                change.from = None;
            }
            let more = more(&change, &kept);
            let origin = change.dot.replica;
            let later = (kept.earlier.iter()).rposition(|one| one.dot.replica == origin);
            let is_kept = match later {
                _ if is_recent => true,
                // A region that was let go may have seen just that of its origin.
                None if is_stable && has_stable => fits(&UNSTABLE, more, &kept),
                Some(_) if is_stable && has_stable => false,
                None => bytes + more <= BYTES_MAX,
                Some(later) if joins(&change, &kept.earlier[later]) => {
                    let run = &mut kept.earlier[later];
                    (run.first, run.previous) = (change.first, change.previous);
                    run.from = change.from.take();
                    false
                }
                Some(_) => fits(&UNSTABLE, more, &kept),
            };
            has_stable |= is_stable;
            if is_kept {
                bytes += more;
                kept.earlier.push(change);
            }
        }
        Keeps::Changes(Arc::new(kept))
    }

    /// Whether the new version, or the context of a recent read, may lack a change.
    fn may_be_unseen(&self, dot: Dot, own: &Own<'_>) -> bool {
        let is_recent_without = |change: &Change| {
            change.time.millis() + RECENT_MS > own.time.millis() && !change.seen.covers(dot)
        };
        self.end().covers(dot) && (!own.seen.covers(dot) || self.all.iter().any(is_recent_without))
    }

    fn get(&self, dot: Dot) -> Option<&Change> {
        let change = self.places.get(&dot).map(|place| &self.all[*place]);
        // Walks must end, whatever dots a region on an old copy has used again.
        change.filter(|change| change.previous < dot.seq)
    }

    /// All versions that there were.
    fn end(&self) -> VersionVector {
        let mut end = VersionVector::new();
        for change in &self.all[..self.standing] {
            end.merge(&change.seen);
            end.raise(change.dot);
        }
        end
    }

    /// The known changes of a point, newest first.
    fn within(&self, point: &VersionVector) -> Vec<&Change> {
        let mut found = Vec::new();
        for (replica, seq) in point.iter() {
            let before = |change: &&Change| self.get(Dot::new(replica, change.previous));
            found.extend(std::iter::successors(
                self.get(Dot::new(replica, seq)),
                before,
            ));
        }
        found.retain(|change| point.covers_all(&change.seen));
        found.sort_by_key(|change| Reverse((change.time, change.dot)));
        found
    }

    /// The value at a point that one of the `heads` has seen.
    fn base(&self, point: &VersionVector, heads: &[&Change]) -> Option<Base> {
        let value = self.value_at(point).cloned();
        if value.is_some() || point.is_empty() {
            let reverts = Vec::new();
            return Some(Base { value, reverts });
        }
        let later = heads.iter().filter(|head| head.seen.covers_all(point));
        let bases = later.filter_map(|head| self.reverted(&head.seen, point));
        let advanced = |head: &&Change| self.advanced(&head.seen.meet(point), point);
        (bases.min_by_key(|base| base.reverts.len())).or_else(|| heads.iter().find_map(advanced))
    }

    /// From the value at a later point.
    fn reverted(&self, start: &VersionVector, point: &VersionVector) -> Option<Base> {
        let mut reverts = self.between(start, point)?;
        let mut value = self.value_at(start)?.clone();
        if reverts.first().is_some_and(|last| last.to == value) {
            value = reverts.remove(0).from;
        }
        let value = Some(value);
        Some(Base { value, reverts })
    }

    /// From the value at an earlier point. To make a change is to take its opposite back.
    fn advanced(&self, start: &VersionVector, point: &VersionVector) -> Option<Base> {
        let mut reverts = self.between(point, start)?;
        reverts.reverse();
        for Revert { from, to, .. } in &mut reverts {
            std::mem::swap(from, to);
        }
        let value = Some(self.value_at(start)?.clone());
        Some(Base { value, reverts })
    }

    /// The changes that `start` has and `point` lacks, newest first.
    fn between(&self, start: &VersionVector, point: &VersionVector) -> Option<Vec<Revert>> {
        let mut reverts = Vec::new();
        for (replica, mut seq) in start.iter() {
            let least = point.get(replica);
            while seq > least {
                let change = self.get(Dot::new(replica, seq))?;
                let from = match change.previous >= least {
                    true => change.from.as_ref()?,
                    false => &self.get(Dot::new(replica, least))?.to,
                };
                reverts.push(Revert {
                    dot: change.dot,
                    time: change.time,
                    from: from.clone(),
                    to: change.to.clone(),
                });
                seq = change.previous;
            }
        }
        reverts.sort_by_key(|revert| Reverse((revert.time, revert.dot)));
        reverts.dedup_by(|earlier, later| {
            let follows = later.from == earlier.to;
            if follows {
                later.from = earlier.from.clone();
            }
            follows
        });
        reverts.extend(self.copies.compensation(start, point)?);
        Some(reverts)
    }
}

/// A version that is being written.
#[derive(Debug)]
pub struct Own<'a> {
    /// Its name.
    pub dot: Dot,
    /// Its time.
    pub time: Timestamp,
    /// The point that its writer has seen.
    pub seen: VersionVector,
    /// What a function has shown there.
    pub merged: Option<&'a Value>,
    /// As in [`Changes`].
    pub request: Option<u64>,
}

/// Whether two changes of one origin make one run.
fn joins(earlier: &Change, later: &Change) -> bool {
    earlier.from.is_some()
        && later.previous == earlier.dot.seq
        && later.has_no_gap()
        && earlier.after() == Some(later.before())
}

fn vector(dots: impl Iterator<Item = Dot>) -> VersionVector {
    dots.map(|dot| (dot.replica, dot.seq)).collect()
}
