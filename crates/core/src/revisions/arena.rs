//! Stores revisions and their parent links in about 30 bytes each, plus the packed hash.
//!
//! The index is sorted instead of hashed: clients choose the revisions, and apply has no secret seed to prevent collisions.

/// A block of the index splits at this length.
const BLOCK_LENGTH_MAX: usize = 512;
const NO_PARENT: Id = Id(u32::MAX);

/// A generation and a packed hash.
pub(super) type Packed<'a> = (u64, &'a [u8]);

/// A set of revisions that only grows.
#[derive(Debug, Default)]
pub(super) struct Arena {
    nodes: Vec<Node>,
    /// Concatenated in the order of `nodes`.
    hashes: Vec<u8>,
    /// All ids, sorted by revision. No block is empty.
    blocks: Vec<Vec<Id>>,
}

/// A revision's number, in order of insertion.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Id(u32);

#[derive(Debug)]
struct Node {
    generation: u64,
    hash_end: usize,
    parent: Id,
    has_child: bool,
}

impl Id {
    pub(super) fn index(self) -> usize {
        self.0 as usize
    }
}

impl Arena {
    pub(super) fn count(&self) -> usize {
        self.nodes.len()
    }

    pub(super) fn get(&self, id: Id) -> Packed<'_> {
        let (node, previous) = (&self.nodes[id.index()], self.nodes[..id.index()].last());
        let start = previous.map_or(0, |previous| previous.hash_end);
        (node.generation, &self.hashes[start..node.hash_end])
    }

    pub(super) fn parent(&self, id: Id) -> Option<Id> {
        let parent = self.nodes[id.index()].parent;
        (parent != NO_PARENT).then_some(parent)
    }

    pub(super) fn has_child(&self, id: Id) -> bool {
        self.nodes[id.index()].has_child
    }

    pub(super) fn link(&mut self, child: Id, parent: Id) {
        self.nodes[child.index()].parent = parent;
        self.nodes[parent.index()].has_child = true;
    }

    pub(super) fn find(&self, revision: Packed<'_>) -> Option<Id> {
        self.search(revision).ok()
    }

    /// Finds or adds a revision. `None` once all ids are taken, which needs about 100 GiB.
    pub(super) fn insert(&mut self, revision: Packed<'_>) -> Option<Id> {
        let (number, offset) = match self.search(revision) {
            Ok(id) => return Some(id),
            Err(place) => place,
        };
        let id = u32::try_from(self.nodes.len())
            .ok()
            .map(Id)
            .filter(|&id| id != NO_PARENT)?;
        self.hashes.extend_from_slice(revision.1);
        self.nodes.push(Node {
            generation: revision.0,
            hash_end: self.hashes.len(),
            parent: NO_PARENT,
            has_child: false,
        });
        if self.blocks.is_empty() {
            self.blocks.push(Vec::new());
        }
        let block = &mut self.blocks[number];
        block.insert(offset, id);
        if block.len() == BLOCK_LENGTH_MAX {
            let upper = block.split_off(BLOCK_LENGTH_MAX / 2);
            self.blocks.insert(number + 1, upper);
        }
        Some(id)
    }

    /// A revision's id, or the block and offset where it belongs.
    fn search(&self, revision: Packed<'_>) -> Result<Id, (usize, usize)> {
        let number = self
            .blocks
            .partition_point(|block| self.get(block[0]) <= revision)
            .saturating_sub(1);
        let Some(block) = self.blocks.get(number) else {
            return Err((0, 0));
        };
        match block.binary_search_by(|&id| self.get(id).cmp(&revision)) {
            Ok(offset) => Ok(block[offset]),
            Err(offset) => Err((number, offset)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_revision_with_an_empty_hash_takes_at_most_34_bytes() {
        let mut arena = Arena::default();
        for generation in 0..1 << 14 {
            arena.insert((generation, &[0][..])).unwrap();
        }
        let ids: usize = arena.blocks.iter().map(Vec::capacity).sum();
        let bytes = arena.count() * size_of::<Node>() + arena.hashes.len() + ids * size_of::<Id>();
        assert!(bytes <= 34 * arena.count(), "{bytes}");
    }
}
