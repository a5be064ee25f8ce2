//! Who has what: for each replica the vector that is durable there, gathered from acknowledgements and
//! heartbeats, its own and relayed ones. Says which replicas have an entry, and gives the stable vector.
//!
//! **Why the stable vector is stable.** Below it things are forgotten, so no entry may arrive later that does
//! not know what is forgotten. A member r that announced vector w writes its next entries with dependencies
//! of at least w; they have sequences above `w[r]`. So once this region has applied r's entries up to `w[r]`,
//! every entry of r that is still to come covers w. Only announcements for which that holds count (they are
//! *safe*), and the stable vector is the meet of one safe announcement of every member.

use std::collections::BTreeMap;

use atoll_core::{Dot, RegionName, ReplicaId, VersionVector};

use crate::hearing;
use crate::message::Matrix;

/// What this region knows of all replicas.
#[derive(Debug, Clone)]
pub struct Knowledge {
    me: ReplicaId,
    rows: BTreeMap<ReplicaId, Row>,
    regions: BTreeMap<ReplicaId, RegionName>,
    hearing: BTreeMap<RegionName, hearing::Row>,
    /// What this region has told to have, as others know it.
    told: VersionVector,
    revision: u64,
    revisions: Revisions,
}

/// Counts changes by kind. A row in which only the beat or the uptime has changed counts in neither.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Revisions {
    pub(crate) vectors: u64,
    /// Of regions, their links and the levels that they offer.
    pub(crate) links: u64,
}

/// What is known of one replica. `safe` ≤ `candidate` ≤ `newest`.
#[derive(Debug, Clone, Default)]
struct Row {
    newest: VersionVector,
    /// An earlier announcement that waits to become safe: the newest never would under constant writes.
    candidate: VersionVector,
    safe: VersionVector,
}

impl Row {
    fn promote(&mut self, replica: ReplicaId, mine: &VersionVector) {
        for _ in 0..2 {
            if self.candidate.get(replica) <= mine.get(replica) {
                self.safe.merge(&self.candidate);
                self.candidate.merge(&self.newest);
            }
        }
    }
}

impl Knowledge {
    /// What region `me` knows when it knows nothing.
    #[must_use]
    pub fn new(me: ReplicaId) -> Self {
        Knowledge {
            me,
            rows: BTreeMap::new(),
            regions: BTreeMap::new(),
            hearing: BTreeMap::new(),
            told: VersionVector::new(),
            revision: 0,
            revisions: Revisions::default(),
        }
    }

    /// `replica` said that it has `vector` durably. For this region itself: it has applied `vector`.
    pub fn learn(&mut self, replica: ReplicaId, vector: &VersionVector) {
        let row = self.rows.entry(replica).or_default();
        if row.newest.covers_all(vector) {
            return;
        }
        row.newest.merge(vector);
        self.revisions.vectors += 1;
        self.revision += 1;
        if replica == self.me {
            let mine = row.newest.clone();
            row.safe.merge(&mine);
            row.candidate.merge(&mine);
            for (&other, row) in &mut self.rows {
                if other != self.me {
                    row.promote(other, &mine);
                }
            }
        } else {
            let mine = self
                .rows
                .get(&self.me)
                .map(|r| r.newest.clone())
                .unwrap_or_default();
            if let Some(row) = self.rows.get_mut(&replica) {
                row.promote(replica, &mine);
            }
        }
    }

    /// Takes in what another region knows. What it says of this region is old news, unless this one has lost
    /// something since.
    pub fn learn_matrix(&mut self, matrix: &Matrix) {
        for (replica, vector) in matrix {
            if *replica == self.me {
                self.told.merge(vector);
            } else {
                self.learn(*replica, vector);
            }
        }
    }

    /// What others heard this region to have durably. They count on it.
    #[must_use]
    pub fn told(&self) -> &VersionVector {
        &self.told
    }

    /// Takes in which replica id is which region.
    pub fn learn_regions<'a>(
        &mut self,
        regions: impl IntoIterator<Item = &'a (ReplicaId, RegionName)>,
    ) {
        for (replica, name) in regions {
            if !self.regions.contains_key(replica) {
                self.regions.insert(*replica, name.clone());
                self.revisions.links += 1;
                self.revision += 1;
            }
        }
    }

    /// Takes in who hears whom. Of each region the latest row counts, and of two copies the one that
    /// still has its offer.
    pub fn learn_hearing<'a>(&mut self, rows: impl IntoIterator<Item = &'a hearing::Row>) {
        let rank = |row: &hearing::Row| (row.beat, row.offer.is_some());
        for row in rows {
            let known = self.hearing.get(&row.region);
            if known.is_none_or(|known| rank(known) < rank(row)) {
                self.revisions.links += u64::from(known.is_none_or(|known| !row.repeats(known)));
                self.hearing.insert(row.region.clone(), row.clone());
                self.revision += 1;
            }
        }
    }

    /// Who hears whom, to be told to others.
    #[must_use]
    pub fn hearing(&self) -> Vec<hearing::Row> {
        self.hearing.values().cloned().collect()
    }

    /// What a region last reported about its links.
    #[must_use]
    pub fn hearing_of(&self, region: &RegionName) -> Option<&hearing::Row> {
        self.hearing.get(region)
    }

    /// Whether `target` last reported a working link from `source`.
    #[must_use]
    pub fn hears(&self, target: &RegionName, source: &RegionName) -> bool {
        self.hearing_of(target)
            .is_some_and(|row| row.hears.iter().any(|(name, _)| name == source))
    }

    /// Whose knowledge it is.
    #[must_use]
    pub fn me(&self) -> ReplicaId {
        self.me
    }

    /// The region has begun anew under another replica id: who has what is learned again.
    pub fn begin_anew(&mut self, me: ReplicaId) {
        *self = Knowledge {
            revision: self.revision + 1,
            revisions: self.revisions,
            hearing: std::mem::take(&mut self.hearing),
            ..Knowledge::new(me)
        };
    }

    /// Forgets a retired replica.
    pub fn forget(&mut self, replica: ReplicaId) {
        self.rows.remove(&replica);
        self.revision += 1;
    }

    /// Grows with every change.
    #[must_use]
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Grows with the changes that can be [urgent](crate::cadence).
    #[must_use]
    pub fn revisions(&self) -> Revisions {
        self.revisions
    }

    /// What is durable at `replica`, as far as known.
    #[must_use]
    pub fn durable(&self, replica: ReplicaId) -> Option<&VersionVector> {
        self.rows.get(&replica).map(|row| &row.newest)
    }

    /// Whether any other region was heard of.
    #[must_use]
    pub fn hears_of_others(&self) -> bool {
        self.rows.keys().any(|replica| *replica != self.me)
    }

    /// The highest sequence of this region's own entries that another one is known to hold durably.
    #[must_use]
    pub fn held_elsewhere(&self) -> u64 {
        let others = self.rows.iter().filter(|(replica, _)| **replica != self.me);
        others
            .map(|(_, row)| row.newest.get(self.me))
            .max()
            .unwrap_or(0)
    }

    /// All rows, to be told to others.
    #[must_use]
    pub fn matrix(&self) -> Matrix {
        self.rows
            .iter()
            .map(|(&replica, row)| (replica, row.newest.clone()))
            .collect()
    }

    /// Which replica id is which region, to be told to others.
    #[must_use]
    pub fn regions(&self) -> Vec<(ReplicaId, RegionName)> {
        self.regions
            .iter()
            .map(|(&replica, name)| (replica, name.clone()))
            .collect()
    }

    /// The region that a replica id is an incarnation of.
    #[must_use]
    pub fn region(&self, replica: ReplicaId) -> Option<&RegionName> {
        self.regions.get(&replica)
    }

    /// The replicas known to have an entry durably.
    #[must_use]
    pub fn confirmed_by(&self, dot: Dot) -> Vec<ReplicaId> {
        let has = |(&replica, row): (&ReplicaId, &Row)| row.newest.covers(dot).then_some(replica);
        self.rows.iter().filter_map(has).collect()
    }

    /// Whether a replica has an entry durably, and all that it had written by then is applied here.
    #[must_use]
    pub fn has_safely(&self, replica: ReplicaId, dot: Dot) -> bool {
        (self.rows.get(&replica)).is_some_and(|row| row.safe.covers(dot))
    }

    /// A vector that every member has durably and that every entry still to arrive here knows. `members` must
    /// name every replica whose entries may still arrive.
    #[must_use]
    pub fn stable(&self, members: &[ReplicaId]) -> VersionVector {
        let nothing = VersionVector::new();
        let safe = |r: &ReplicaId| self.rows.get(r).map_or(&nothing, |row| &row.safe);
        let mine = safe(&self.me).clone();
        members
            .iter()
            .fold(mine, |meet, member| meet.meet(safe(member)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn vector(components: &[(u64, u64)]) -> VersionVector {
        components
            .iter()
            .map(|&(r, seq)| (ReplicaId(r), seq))
            .collect()
    }

    #[test]
    fn an_entry_is_confirmed_by_those_that_were_heard_to_have_it() {
        let mut knowledge = Knowledge::new(ReplicaId(1));
        for (who, seq) in [(2, 4), (3, 7), (4, 5)] {
            knowledge.learn(ReplicaId(who), &vector(&[(1, seq)]));
        }
        let confirmed = knowledge.confirmed_by(Dot::new(ReplicaId(1), 5));
        assert_eq!(confirmed, [3, 4].map(ReplicaId));
    }

    #[test]
    fn an_announcement_counts_once_its_own_entries_are_here() {
        let mut knowledge = Knowledge::new(ReplicaId(1));
        let members = [ReplicaId(1), ReplicaId(2)];
        knowledge.learn(ReplicaId(1), &vector(&[(1, 9)]));
        knowledge.learn(ReplicaId(2), &vector(&[(1, 4), (2, 3)]));
        assert_eq!(
            knowledge.stable(&members),
            vector(&[]),
            "2:1 to 2:3 may not know 1:4"
        );
        knowledge.learn(ReplicaId(2), &vector(&[(1, 8), (2, 100)]));
        knowledge.learn(ReplicaId(1), &vector(&[(1, 9), (2, 3)]));
        assert_eq!(knowledge.stable(&members), vector(&[(1, 4), (2, 3)]));
        knowledge.learn(ReplicaId(1), &vector(&[(1, 9), (2, 100)]));
        assert_eq!(knowledge.stable(&members), vector(&[(1, 8), (2, 100)]));
    }

    #[test]
    fn gossip_changes_the_revision_only_when_it_is_news() {
        let mut knowledge = Knowledge::new(ReplicaId(1));
        let matrix = vec![
            (ReplicaId(2), vector(&[(2, 3)])),
            (ReplicaId(1), vector(&[(1, 1)])),
        ];
        knowledge.learn_matrix(&matrix);
        let revision = knowledge.revision();
        knowledge.learn_matrix(&matrix);
        assert_eq!(knowledge.revision(), revision);
        assert_eq!(
            knowledge.durable(ReplicaId(1)),
            None,
            "nobody tells a region what it has"
        );
    }

    const REGIONS: usize = 4;

    /// A step of a small causal store: who acts, on whom, and what.
    #[derive(Debug, Clone)]
    enum Step {
        Write(usize),
        /// The first learns all that the second knows.
        Gossip(usize, usize),
        /// The first applies the next entry of an origin, if the second has it and causality allows.
        Apply(usize, usize, usize),
    }

    fn step() -> impl Strategy<Value = Step> {
        let region = || 0..REGIONS;
        prop_oneof![
            1 => region().prop_map(Step::Write),
            2 => (region(), region()).prop_map(|(a, b)| Step::Gossip(a, b)),
            4 => (region(), region(), region()).prop_map(|(a, b, o)| Step::Apply(a, b, o)),
        ]
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(atoll_dice::cases(2000)))]

        /// Fails when `Row::promote` takes every announcement at once.
        #[test]
        fn every_entry_still_to_arrive_knows_the_stable_vector(
            steps in prop::collection::vec(step(), 1..150),
        ) {
            let id = |region: usize| ReplicaId(region as u64);
            let members: Vec<_> = (0..REGIONS).map(id).collect();
            let mut applied = vec![VersionVector::new(); REGIONS];
            let mut knowledge: Vec<_> = members.iter().map(|&r| Knowledge::new(r)).collect();
            let mut entries: BTreeMap<Dot, VersionVector> = BTreeMap::new();
            for step in steps {
                let changed = match step {
                    Step::Write(r) => {
                        let dot = Dot::new(id(r), applied[r].get(id(r)) + 1);
                        entries.insert(dot, applied[r].clone());
                        applied[r].raise(dot);
                        r
                    }
                    Step::Gossip(a, b) => {
                        let matrix = knowledge[b].matrix();
                        knowledge[a].learn_matrix(&matrix);
                        a
                    }
                    Step::Apply(a, b, origin) => {
                        let dot = Dot::new(id(origin), applied[a].get(id(origin)) + 1);
                        if applied[b].covers(dot) && applied[a].covers_all(&entries[&dot]) {
                            applied[a].raise(dot);
                        }
                        a
                    }
                };
                knowledge[changed].learn(id(changed), &applied[changed].clone());
                let stable = knowledge[changed].stable(&members);
                prop_assert!(applied.iter().all(|vector| vector.covers_all(&stable)));
                for (dot, dependencies) in &entries {
                    let here = applied[changed].covers(*dot);
                    prop_assert!(here || dependencies.covers_all(&stable), "{dot} {stable}");
                }
            }
            // And it is of use: once all is everywhere and told, all of it is stable.
            let all = entries.keys().map(|dot| (dot.replica, dot.seq)).collect();
            for round in 0..2 * members.len() {
                let k = &mut knowledge[round % members.len()];
                members.iter().for_each(|&r| k.learn(r, &all));
                prop_assert_eq!(k.stable(&members), VersionVector::clone(&all));
            }
        }
    }
}
