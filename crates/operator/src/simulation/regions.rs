//! A model of the store: regions that replicate drops, users, membership and the topology in causal order.
//!
//! Users are evaluated by the nodes' own [`Book`]. Collection definitions are local to a region, as in real nodes.

use std::collections::{BTreeMap, BTreeSet};

use atoll_api::http::{MemberState, Vector};
use atoll_dice::Dice;
use atoll_node_access::{Book, Edit};
use bytes::Bytes;
use serde_json::{Value, json};

use super::faults::{Fault, Faults};

pub(super) const NAMES: [&str; 3] = ["eu", "us", "ap"];

#[derive(Default)]
pub(super) struct Regions {
    /// Every incarnation of every region.
    pub(super) all: Vec<Region>,
    /// In commit order, which is a causal order.
    pub(super) entries: Vec<Entry>,
}

#[derive(Default)]
pub(super) struct Region {
    pub(super) name: String,
    /// The incarnation's name in version vectors.
    pub(super) replica: String,
    index: usize,
    pub(super) has_volume: bool,
    pub(super) is_running: bool,
    /// Positions in [`Regions::entries`].
    pub(super) applied: BTreeSet<usize>,
    pub(super) vector: Vector,
    pub(super) collections: BTreeMap<String, Value>,
    pub(super) book: Book,
    /// The concurrent versions of each key of the book, by entry.
    versions: BTreeMap<String, BTreeMap<usize, Option<Bytes>>>,
    /// The last entry about each incarnation, and its state.
    pub(super) members: BTreeMap<usize, (usize, MemberState)>,
    pub(super) topology: (usize, Value),
}

pub(super) struct Entry {
    origin: usize,
    context: BTreeSet<usize>,
    operation: Operation,
}

pub(super) enum Operation {
    Drop(String),
    Access(Vec<Edit>),
    Member(usize, MemberState),
    Topology(Value),
}

impl Region {
    pub(super) fn state(&self) -> MemberState {
        self.members[&self.index].1
    }
}

impl Regions {
    pub(super) fn start(&mut self, name: &str) {
        let index = self.all.len();
        self.all.push(Region {
            name: name.to_owned(),
            replica: format!("{name}~{index}"),
            index,
            has_volume: true,
            topology: (0, json!({ "revision": 0, "regions": [], "unheard": [] })),
            ..Region::default()
        });
        let state = if index < NAMES.len() {
            MemberState::Active
        } else {
            MemberState::Joining
        };
        self.commit(index, Operation::Member(index, state));
    }

    /// The regions that accept writes from applications.
    pub(super) fn serving(&self) -> impl Iterator<Item = &Region> {
        self.all
            .iter()
            .filter(|region| region.is_running && region.state() == MemberState::Active)
    }

    pub(super) fn drops(&self, collection: &str) -> BTreeSet<usize> {
        (0..self.entries.len()).filter(|at| matches!(&self.entries[*at].operation, Operation::Drop(name) if name == collection)).collect()
    }

    /// Returns the receipt.
    pub(super) fn commit(&mut self, origin: usize, operation: Operation) -> Value {
        self.entries.push(Entry {
            origin,
            context: self.all[origin].applied.clone(),
            operation,
        });
        self.apply(origin, self.entries.len() - 1);
        let Region {
            replica, vector, ..
        } = &self.all[origin];
        json!({ "dot": format!("{replica}:{}", vector[replica]), "session": "" })
    }

    /// Lets some of the working links catch up, and completes joins and drains.
    pub(super) fn replicate(&mut self, faults: &Faults, dice: &mut Dice) {
        let members = Vec::from_iter((0..self.all.len()).filter(|at| {
            self.all[*at].is_running && self.all[*at].state() != MemberState::Retired
        }));
        for &to in &members {
            let from = dice.index(self.all.len());
            let (source, target) = (&self.all[from], &self.all[to]);
            if !source.is_running
                || faults.has(Fault::OutboundCut, &source.name)
                || faults.has(Fault::InboundCut, &target.name)
            {
                continue;
            }
            if target.applied.len() < self.entries.len() {
                for at in &source.applied - &target.applied {
                    self.apply(to, at);
                    if let Operation::Drop(name) = &self.entries[at].operation {
                        self.copy_definition(from, to, &name.clone());
                    }
                }
            }
            let is_acknowledged = || {
                from != to
                    && members
                        .iter()
                        .all(|other| self.all[*other].applied == self.all[to].applied)
            };
            let next = match self.all[to].state() {
                MemberState::Joining if is_acknowledged() => MemberState::Active,
                MemberState::Draining if is_acknowledged() => MemberState::Retired,
                _ => continue,
            };
            for name in self.all[from].collections.clone().keys() {
                self.copy_definition(from, to, name);
            }
            self.commit(to, Operation::Member(to, next));
        }
    }

    /// After a join or a drop, a region copies definitions from a peer that has applied the same drops.
    fn copy_definition(&mut self, from: usize, to: usize, name: &str) {
        let (source, known) = (&self.all[from], &self.drops(name) & &self.all[to].applied);
        if source.state() == MemberState::Active
            && known.is_subset(&source.applied)
            && let Some(mut definition) = source.collections.get(name).cloned()
        {
            definition.as_object_mut().unwrap().remove("deletionPolicy");
            self.all[to]
                .collections
                .entry(name.to_owned())
                .or_insert(definition);
        }
    }

    fn apply(&mut self, to: usize, at: usize) {
        let entry = &self.entries[at];
        let origin = self.all[entry.origin].replica.clone();
        let region = &mut self.all[to];
        region.applied.insert(at);
        *region.vector.entry(origin).or_default() += 1;
        match &entry.operation {
            Operation::Drop(name) => drop(region.collections.remove(name)),
            Operation::Access(edits) => {
                for Edit { key, value } in edits {
                    let versions = region.versions.entry(key.clone()).or_default();
                    versions.retain(|version, _| !entry.context.contains(version));
                    versions.insert(at, value.clone());
                    region
                        .book
                        .set(key, &Vec::from_iter(versions.values().cloned()));
                }
            }
            Operation::Member(index, state) => {
                let known = region.members.entry(*index).or_insert((at, *state));
                *known = std::cmp::max_by_key(*known, (at, *state), |(at, state)| {
                    (*state == MemberState::Retired, *at)
                });
            }
            Operation::Topology(topology) if at > region.topology.0 => {
                region.topology = (at, topology.clone());
            }
            Operation::Topology(_) => {}
        }
    }
}
