//! Which copy of a slot is right where nodes differ, and how long a node rests between two comparisons.

use std::time::Duration;

use atoll_core::{ReplicaId, Timestamp};

/// What a question costs beside the work that is measured.
const OVERHEAD: Duration = Duration::from_millis(1);

/// The chunks that one request to another region covers, where no writes interfere.
pub const SPAN_CHUNKS: usize = 64;
/// A span that differs was probably written to, so the next ones are likely to differ too.
const CHUNKS_AFTER_MISMATCH: usize = 4 * SPAN_CHUNKS;

/// Chooses the size of each request in one round. A span saves traffic, but only a single chunk can tell corruption from recent writes.
#[derive(Debug)]
pub struct Stride {
    chunks_before_span: usize,
}

impl Default for Stride {
    /// Starts with a single chunk, which completes the round of a small store, and tests a peer cheaply.
    fn default() -> Self {
        Stride {
            chunks_before_span: 1,
        }
    }
}

impl Stride {
    /// Whether the next request should cover a span.
    #[must_use]
    pub fn is_span(&self) -> bool {
        self.chunks_before_span == 0
    }

    /// A single chunk was compared.
    pub fn on_chunk(&mut self) {
        self.chunks_before_span = self.chunks_before_span.saturating_sub(1);
    }

    /// A span differed, and has to be compared again.
    pub fn on_mismatch(&mut self) {
        self.chunks_before_span = CHUNKS_AFTER_MISMATCH;
    }
}

/// The shortest pause after a span or a round between regions. With more `regions`, requests are larger, and gossip leaves less of
/// an idle link's 1 kB/s.
#[must_use]
pub fn wide_area_pause(regions: usize) -> Duration {
    Duration::from_secs((4 * regions.saturating_sub(3) as u64).clamp(10, 60))
}

/// What one node has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Vote<T> {
    /// Its region.
    pub region: ReplicaId,
    /// What stands for its copy; `None` if that does not fit its checksum.
    pub copy: Option<T>,
    /// Time and origin of the newest version in it.
    pub newest: Option<(Timestamp, ReplicaId)>,
}

/// The copy that most regions have; a region has what most of its nodes have. On a tie it is that of the region which wrote
/// the newest version, or else of the member admitted first. `None` while a silent member could change the outcome.
#[must_use]
pub fn right<T: Copy + Eq>(votes: &[Vote<T>], members: &[ReplicaId]) -> Option<T> {
    let of_region = |region: &ReplicaId| {
        let copies = votes
            .iter()
            .filter(|vote| vote.region == *region)
            .filter_map(|vote| vote.copy);
        match most(&copies.collect::<Vec<T>>())[..] {
            [(copy, _)] => Some((*region, copy)),
            _ => None,
        }
    };
    let regions: Vec<(ReplicaId, T)> = members.iter().filter_map(of_region).collect();
    let leading = most(&regions.iter().map(|(_, copy)| *copy).collect::<Vec<T>>());
    let is_silent = |member: &&ReplicaId| votes.iter().all(|vote| vote.region != **member);
    let (silent, (first, count)) = (members.iter().filter(is_silent).count(), *leading.first()?);
    let is_disputed = regions.len() > count;
    if silent > 0 && is_disputed && 2 * count <= members.len() {
        return None;
    }
    let leads = |copy: &T| leading.iter().any(|(other, _)| other == copy);
    let writer = votes
        .iter()
        .filter(|vote| vote.copy.as_ref().is_some_and(leads))
        .filter_map(|vote| vote.newest)
        .max();
    let of_writer = regions
        .iter()
        .find(|(region, copy)| leads(copy) && writer.is_some_and(|(_, origin)| origin == *region));
    Some(of_writer.map_or(first, |(_, copy)| *copy))
}

/// The pause after a question. Asking takes 1 % of a core at most, and so does answering all `askers` of the other node.
#[must_use]
pub fn pause(own_work: Duration, their_work: Duration, askers: u32) -> Duration {
    (own_work + OVERHEAD)
        .max(their_work.saturating_add(OVERHEAD).saturating_mul(askers))
        .saturating_mul(99)
}

/// The most frequent ones in order of their first place, and how often each is there.
fn most<T: Copy + Eq>(copies: &[T]) -> Vec<(T, usize)> {
    let firsts = copies
        .iter()
        .enumerate()
        .filter(|(place, copy)| !copies[..*place].contains(copy));
    let mut counted: Vec<_> = firsts
        .map(|(_, copy)| (*copy, copies.iter().filter(|other| *other == copy).count()))
        .collect();
    let greatest = counted.iter().map(|(_, count)| *count).max();
    counted.retain(|(_, count)| Some(*count) == greatest);
    counted
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A word for each region, a letter for each node: `!` is damaged, `-` a silent region. `writer` wrote all versions.
    fn judged(regions: &str, writer: u64) -> Option<char> {
        let members: Vec<_> = (1..).map(ReplicaId).zip(regions.split(' ')).collect();
        let votes = members.iter().flat_map(|(region, nodes)| {
            nodes.chars().filter(|copy| *copy != '-').map(|copy| Vote {
                region: *region,
                copy: (copy != '!').then_some(copy),
                newest: Some((Timestamp(1), ReplicaId(writer))),
            })
        });
        right(
            &votes.collect::<Vec<_>>(),
            &members
                .iter()
                .map(|(region, _)| *region)
                .collect::<Vec<_>>(),
        )
    }

    #[test]
    fn the_rule_by_cases() {
        for (regions, writer, expected) in [
            ("x a a", 1, Some('a')),
            ("xxxxx a a", 1, Some('a')),
            ("! a", 1, Some('a')),
            ("! a -", 1, Some('a')),
            ("x a", 2, Some('a')),
            ("a x", 9, Some('a')),
            ("x a a b b", 1, Some('a')),
            ("xaa a", 1, Some('a')),
            ("xaa", 1, Some('a')),
            ("xa", 1, None),
            ("x a -", 1, None),
            ("x a a a -", 1, Some('a')),
            ("!", 1, None),
        ] {
            assert_eq!(judged(regions, writer), expected, "{regions}");
        }
    }

    #[test]
    fn every_chunk_of_a_differing_span_is_compared_before_spans_resume() {
        let mut stride = Stride::default();
        assert!(!stride.is_span());
        stride.on_chunk();
        assert!(stride.is_span());
        stride.on_mismatch();
        for _ in 0..4 * SPAN_CHUNKS {
            assert!(!stride.is_span());
            stride.on_chunk();
        }
        assert!(stride.is_span());
    }

    #[test]
    fn a_node_with_many_askers_is_asked_less_often() {
        let work = Duration::from_millis(9);
        assert_eq!(pause(work, Duration::ZERO, 1), Duration::from_millis(990));
        assert_eq!(pause(work, work, 3), Duration::from_millis(2970));
    }
}
