//! Which revision descends from which. It is stored as branches, and unpacked only by those who ask.

use std::collections::{BTreeMap, BTreeSet};
use std::iter;

use bytes::Bytes;
use prost::Message;

use super::rev::Rev;

/// How many revisions of a leaf's history are kept: CouchDB's `_revs_limit`.
pub const ANCESTORS_MAX: usize = 1000;
/// Stands before 16 bytes that were 32 hexadecimal digits. Any other hash stands behind its length.
const HEX: u8 = u8::MAX;

/// A generation and a packed hash.
type Node = (u64, Bytes);

/// Revisions from a leaf back to the first one that an earlier branch has.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Branch {
    #[prost(uint64, tag = "1")]
    generation: u64,
    #[prost(bytes = "bytes", tag = "2")]
    hashes: Bytes,
}

/// All known revisions of a document.
#[derive(Debug, Default)]
pub struct Ancestry {
    parents: BTreeMap<Node, Option<Node>>,
    have_children: BTreeSet<Node>,
}

impl Ancestry {
    pub(super) fn of(branches: &[Branch]) -> Ancestry {
        let mut ancestry = Ancestry::default();
        for Branch { generation, hashes } in branches {
            let mut rest = hashes.clone();
            ancestry.add_nodes((0..=*generation).rev().map_while(|generation| {
                let length = 1 + rest
                    .first()
                    .map(|&first| if first == HEX { 16 } else { usize::from(first) })?;
                (length <= rest.len()).then(|| (generation, rest.split_to(length)))
            }));
        }
        ancestry
    }

    /// Adds a revision and its ancestors, newest first. Of histories that contradict each other the first one stands.
    pub(super) fn add(&mut self, history: &[Rev]) {
        self.add_nodes(history.iter().map(pack));
    }

    fn add_nodes(&mut self, nodes: impl Iterator<Item = Node>) {
        let mut nodes = nodes.peekable();
        while let Some(node) = nodes.next() {
            let parent = nodes.peek().filter(|parent| parent.0 + 1 == node.0);
            let known = self.parents.entry(node).or_default();
            if known.is_none() {
                *known = parent.cloned();
                self.have_children.extend(parent.cloned());
            } else if known.as_ref() != parent {
                return;
            }
        }
    }

    /// Whether a revision is known, with or without its body.
    #[must_use]
    pub fn contains(&self, rev: &Rev) -> bool {
        self.parents.contains_key(&pack(rev))
    }

    pub(super) fn has_child(&self, rev: &Rev) -> bool {
        self.have_children.contains(&pack(rev))
    }

    /// A revision and its ancestors, newest first.
    pub fn history(&self, rev: &Rev) -> impl Iterator<Item = Rev> {
        self.walk(pack(rev)).map(|node| unpack(&node))
    }

    fn walk(&self, from: Node) -> impl Iterator<Item = Node> {
        iter::successors(Some(from), |node| self.parents.get(node)?.clone()).take(ANCESTORS_MAX)
    }

    /// Only the histories of these leaves.
    pub(super) fn branches<'a>(&self, leaves: impl Iterator<Item = &'a Rev>) -> Vec<Branch> {
        let mut written = BTreeSet::new();
        let branch = |leaf: Node| {
            let (generation, mut hashes) = (leaf.0, Vec::new());
            for node in self.walk(leaf) {
                hashes.extend_from_slice(&node.1);
                if !written.insert(node) {
                    break;
                }
            }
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

fn pack(Rev { generation, hash }: &Rev) -> Node {
    let is_hex = hash.len() == 32
        && hash
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    let packed = match u128::from_str_radix(hash, 16) {
        Ok(number) if is_hex => [&[HEX], &number.to_be_bytes()[..]].concat(),
        _ => [&[u8::try_from(hash.len()).unwrap_or(0)], hash.as_bytes()].concat(),
    };
    (*generation, packed.into())
}

fn unpack((generation, packed): &Node) -> Rev {
    let hash = match packed[1..].try_into() {
        Ok(bytes) if packed[0] == HEX => format!("{:032x}", u128::from_be_bytes(bytes)),
        _ => String::from_utf8_lossy(&packed[1..]).into_owned(),
    };
    Rev {
        generation: *generation,
        hash,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
