//! Which revision descends from which. It is stored as branches, and unpacked only by those who ask.

use std::collections::BTreeSet;
use std::{iter, mem};

use bytes::Bytes;
use prost::Message;

use super::arena::{Arena, Id, Packed};
use super::rev::Rev;

/// How many revisions of a leaf's history are kept: CouchDB's `_revs_limit`.
pub const ANCESTORS_MAX: usize = 1000;
/// Stands before 16 bytes that were 32 hexadecimal digits. Any other hash stands behind its length.
const HEX: u8 = u8::MAX;

/// Revisions from a leaf back to the first one that an earlier branch has.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Branch {
    #[prost(uint64, tag = "1")]
    generation: u64,
    #[prost(bytes = "bytes", tag = "2")]
    hashes: Bytes,
}

impl Branch {
    pub(super) fn hash_bytes(&self) -> usize {
        self.hashes.len()
    }
}

/// All known revisions of a document.
#[derive(Debug, Default)]
pub struct Ancestry {
    arena: Arena,
}

impl Ancestry {
    pub(super) fn of(branches: &[Branch]) -> Ancestry {
        let mut ancestry = Ancestry::default();
        for Branch { generation, hashes } in branches {
            let mut rest = &hashes[..];
            ancestry.add_nodes((0..=*generation).rev().map_while(|generation| {
                let length = 1 + rest
                    .first()
                    .map(|&first| if first == HEX { 16 } else { usize::from(first) })?;
                let (hash, older) = rest.split_at_checked(length)?;
                rest = older;
                Some((generation, hash))
            }));
        }
        ancestry
    }

    /// Adds a revision and its ancestors, newest first. Of histories that contradict each other the first one stands.
    pub(super) fn add(&mut self, history: &[Rev]) {
        self.add_nodes(history.iter().map(pack));
    }

    fn add_nodes<H: AsRef<[u8]>>(&mut self, nodes: impl Iterator<Item = (u64, H)>) {
        let mut nodes = nodes.peekable();
        let mut child: Option<Id> = None;
        while let Some((generation, hash)) = nodes.next() {
            let Some(id) = self.arena.insert((generation, hash.as_ref())) else {
                return;
            };
            if let Some(child) = child.take() {
                self.arena.link(child, id);
            }
            let parent: Option<Packed<'_>> = nodes
                .peek()
                .filter(|parent| parent.0 + 1 == generation)
                .map(|parent| (parent.0, parent.1.as_ref()));
            match self.arena.parent(id) {
                None => child = parent.and(Some(id)),
                Some(known) if Some(self.arena.get(known)) != parent => return,
                Some(_) => {}
            }
        }
    }

    /// Whether a revision is known, with or without its body.
    #[must_use]
    pub fn contains(&self, rev: &Rev) -> bool {
        self.find(rev).is_some()
    }

    pub(super) fn has_child(&self, rev: &Rev) -> bool {
        self.find(rev).is_some_and(|id| self.arena.has_child(id))
    }

    /// A revision and its ancestors, newest first.
    pub fn history(&self, rev: &Rev) -> impl Iterator<Item = Rev> {
        let ancestors = self.walk(self.find(rev)).skip(1);
        iter::once(rev.clone()).chain(ancestors.map(move |id| unpack(self.arena.get(id))))
    }

    fn find(&self, rev: &Rev) -> Option<Id> {
        let (generation, hash) = pack(rev);
        self.arena.find((generation, hash.as_slice()))
    }

    fn walk(&self, from: Option<Id>) -> impl Iterator<Item = Id> {
        iter::successors(from, move |&id| self.arena.parent(id)).take(ANCESTORS_MAX)
    }

    /// Only the histories of these leaves.
    pub(super) fn branches<'a>(&self, leaves: impl Iterator<Item = &'a Rev>) -> Vec<Branch> {
        let mut is_written = vec![false; self.arena.count()];
        let branch = |(generation, hash): (u64, Vec<u8>)| {
            let leaf = self.arena.find((generation, hash.as_slice()));
            let mut hashes = if leaf.is_some() { Vec::new() } else { hash };
            for id in self.walk(leaf) {
                hashes.extend_from_slice(self.arena.get(id).1);
                if mem::replace(&mut is_written[id.index()], true) {
                    break;
                }
            }
            hashes.shrink_to_fit();
            Branch {
                generation,
                hashes: hashes.into(),
            }
        };
        // The least generation first, which reaches back furthest.
        BTreeSet::from_iter(leaves.map(pack))
            .into_iter()
            .map(branch)
            .collect()
    }
}

fn pack(Rev { generation, hash }: &Rev) -> (u64, Vec<u8>) {
    let is_hex = hash.len() == 32
        && hash
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    let packed = match u128::from_str_radix(hash, 16) {
        Ok(number) if is_hex => [&[HEX], &number.to_be_bytes()[..]].concat(),
        _ => [&[u8::try_from(hash.len()).unwrap_or(0)], hash.as_bytes()].concat(),
    };
    (*generation, packed)
}

fn unpack((generation, packed): Packed<'_>) -> Rev {
    let hash = match packed[1..].try_into() {
        Ok(bytes) if packed[0] == HEX => format!("{:032x}", u128::from_be_bytes(bytes)),
        _ => String::from_utf8_lossy(&packed[1..]).into_owned(),
    };
    Rev { generation, hash }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use atoll_dice::Dice;

    use super::*;

    /// The algorithm of 0.3.0, which maps each revision to its parent.
    #[derive(Default)]
    struct Model(BTreeMap<Rev, Option<Rev>>);

    impl Model {
        fn add(&mut self, history: &[Rev]) {
            for (index, rev) in history.iter().enumerate() {
                let parent = history
                    .get(index + 1)
                    .filter(|parent| parent.generation + 1 == rev.generation);
                let known = self.0.entry(rev.clone()).or_default();
                if known.is_none() {
                    *known = parent.cloned();
                } else if known.as_ref() != parent {
                    return;
                }
            }
        }

        fn history(&self, rev: &Rev) -> Vec<Rev> {
            iter::successors(Some(rev.clone()), |rev| self.0.get(rev)?.clone()).collect()
        }
    }

    fn random_history(dice: &mut Dice) -> Vec<Rev> {
        let mut history = Vec::new();
        for generation in (0..dice.between(1, 300)).rev().take(8) {
            let hash = match dice.index(8) {
                length @ 0..4 => "z".repeat(length),
                number => format!("{number:032x}"),
            };
            if !dice.one_in(10) {
                history.push(Rev { generation, hash });
            }
        }
        history
    }

    #[test]
    fn histories_with_gaps_and_contradictions_give_the_same_tree_as_a_map() {
        for seed in 0..20 {
            let mut dice = Dice::new(seed);
            let (mut ancestry, mut model) = (Ancestry::default(), Model::default());
            for _ in 0..400 {
                let history = random_history(&mut dice);
                ancestry.add(&history);
                model.add(&history);
            }
            let mut probes = Vec::from_iter((0..50).flat_map(|_| random_history(&mut dice)));
            probes.sort_by_key(pack);
            probes.dedup();
            let parents = BTreeSet::from_iter(model.0.values().flatten());
            let (mut written, mut branches) = (BTreeSet::new(), Vec::new());
            for rev in &probes {
                assert_eq!(ancestry.contains(rev), model.0.contains_key(rev));
                assert_eq!(ancestry.has_child(rev), parents.contains(rev));
                assert_eq!(Vec::from_iter(ancestry.history(rev)), model.history(rev));
                let mut hashes = Vec::<u8>::new();
                for ancestor in model.history(rev) {
                    hashes.extend(pack(&ancestor).1);
                    if !written.insert(ancestor) {
                        break;
                    }
                }
                branches.push(Branch {
                    generation: rev.generation,
                    hashes: hashes.into(),
                });
            }
            assert_eq!(ancestry.branches(probes.iter()), branches, "seed {seed}");
        }
    }

    #[test]
    fn branches_share_their_ancestors_and_keep_a_thousand_for_each_leaf() {
        let trunk = Vec::from_iter((1..=1500).rev().map(|generation| Rev {
            generation,
            hash: format!("{generation:032x}"),
        }));
        let twig = [Rev::parse("1201-").unwrap(), trunk[300].clone()];
        let mut all = Ancestry::default();
        all.add(&twig);
        all.add(&trunk);
        let branches = all.branches([&trunk[0], &twig[0]].into_iter());
        assert_eq!(
            branches
                .iter()
                .map(|branch| branch.hashes.len())
                .sum::<usize>(),
            1 + 17 * (999 + 301)
        );
        let kept = Ancestry::of(&branches);
        assert_eq!(Vec::from_iter(kept.history(&trunk[0])), trunk[..1000]);
        assert_eq!(
            Vec::from_iter(kept.history(&twig[0])),
            [&twig[..1], &trunk[300..1299]].concat()
        );
        assert!(!kept.contains(&trunk[1299]));
    }
}
