//! Where a list's element stands: bytes that sort between its neighbours', and end with a number that no other writer draws.

use bytes::Bytes;

/// A new list has at least so much room at either end.
const MARGIN: u64 = 1 << 62;
const STEP: u64 = 1 << 16;
/// There is room above it, so no position ever has to begin with another.
const LAST_BYTE: u8 = 0x80;
const BYTES_MAX: usize = 512;

/// `None` when there is no room left there.
pub(super) fn between(before: Option<&[u8]>, after: Option<&[u8]>, drawn: u64) -> Option<Bytes> {
    let head = |position: &[u8]| position.first_chunk().copied().map(u64::from_be_bytes);
    let mut position = match (before, after) {
        // Elsewhere each time: a queue that runs empty would otherwise stand among the deleted rows of all its past.
        (None, None) => (MARGIN + drawn / 2).to_be_bytes().to_vec(),
        (Some(before), None) => head(before)?.checked_add(STEP)?.to_be_bytes().to_vec(),
        (None, Some(after)) => head(after)?.checked_sub(STEP)?.to_be_bytes().to_vec(),
        (Some(before), Some(after)) => inside(before, after)?,
    };
    position.extend(drawn.to_be_bytes());
    position.push(LAST_BYTE);
    (position.len() <= BYTES_MAX).then(|| position.into())
}

/// Those of a new list.
pub(super) fn all(drawn: u64) -> impl Iterator<Item = Bytes> {
    std::iter::successors(between(None, None, drawn), move |last| {
        between(Some(last), None, drawn)
    })
}

/// All that begins so lies between the two.
fn inside(before: &[u8], after: &[u8]) -> Option<Vec<u8>> {
    let fork = before.iter().zip(after).position(|(a, b)| a != b)?;
    (fork..before.len()).find_map(|at| {
        let middle = before[at].midpoint(if at == fork { after[at] } else { u8::MAX });
        (middle > before[at]).then(|| [&before[..at], &[middle]].concat())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_lies_between_its_neighbours_also_where_two_regions_took_one_place() {
        let (mut dice, mut list) = (atoll_dice::Dice::new(1), Vec::<Bytes>::new());
        for _ in 0..2000 {
            let at = dice.index(list.len().min(4) + 1);
            let (before, after) = (
                list[..at].last().map(|it| &it[..]),
                list.get(at).map(|it| &it[..]),
            );
            let mut new = [(); 2].map(|()| between(before, after, dice.draw()).unwrap());
            new.sort();
            list.splice(at..at, new);
        }
        assert!(list.is_sorted_by(|a, b| a < b));
    }
}
