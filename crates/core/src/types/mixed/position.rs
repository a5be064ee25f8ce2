//! Where a list's element stands: bytes that sort between its neighbours', and end with a number that no other writer draws.

use std::cmp::Ordering;

use bytes::Bytes;

use crate::Level;

/// A new list has at least so much room at either end.
const MARGIN: u64 = 1 << 62;
const STEP: u64 = 1 << 16;
/// Not zero, so there is room between a position and any that begins with it.
const LAST_BYTE: u8 = 0x80;
const BYTES_MAX: usize = 512;
/// The drawn number and the last byte.
const SUFFIX_BYTES: usize = 9;
/// How much longer a position gets where there is no room: enough for about a billion steps.
const GROWTH_BYTES: usize = 6;

/// `None` when there is no room left there.
pub(super) fn between(
    before: Option<&[u8]>,
    after: Option<&[u8]>,
    drawn: u64,
    level: Level,
) -> Option<Bytes> {
    let head = |position: &[u8]| position.first_chunk().copied().map(u64::from_be_bytes);
    let mut position = match (before, after) {
        // Elsewhere each time: a queue that runs empty would otherwise stand among the deleted rows of all its past.
        (None, None) => (MARGIN + drawn / 2).to_be_bytes().to_vec(),
        (Some(before), None) => head(before)?.checked_add(STEP)?.to_be_bytes().to_vec(),
        (None, Some(after)) => head(after)?.checked_sub(STEP)?.to_be_bytes().to_vec(),
        (Some(before), Some(after)) if level >= Level::DENSE_POSITIONS => {
            near_newer(before, after)?
        }
        (Some(before), Some(after)) => inside(before, after)?,
    };
    position.extend(drawn.to_be_bytes());
    position.push(LAST_BYTE);
    (position.len() <= BYTES_MAX).then(|| position.into())
}

/// Those of a new list.
pub(super) fn all(drawn: u64) -> impl Iterator<Item = Bytes> {
    std::iter::successors(between(None, None, drawn, Level::MIXED), move |last| {
        between(Some(last), None, drawn, Level::MIXED)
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

/// Like [`inside`], but takes one step from the longer neighbour, which is usually the previous insert. Halving the gap would lengthen
/// the positions with every insert.
fn near_newer(before: &[u8], after: &[u8]) -> Option<Vec<u8>> {
    let least = before
        .len()
        .max(after.len())
        .saturating_sub(SUFFIX_BYTES)
        .max(size_of::<u64>());
    (least..BYTES_MAX).step_by(GROWTH_BYTES).find_map(|width| {
        let [low, high] = [before, after].map(|position| {
            let mut digits = position.to_vec();
            digits.resize(width, 0);
            digits
        });
        let near = match before.len().cmp(&after.len()) {
            Ordering::Greater if width == least => stepped(&low, 1),
            Ordering::Less if width == least => stepped(&high, -1),
            _ => None,
        };
        near.into_iter()
            .chain([midpoint(&low, &high)])
            .find(|digits| low < *digits && *digits < high)
    })
}

/// Adds or subtracts one [`STEP`] from a big-endian number. `None` on overflow.
fn stepped(number: &[u8], sign: i8) -> Option<Vec<u8>> {
    let mut digits = number.to_vec();
    let fits = digits
        .iter_mut()
        .rev()
        .skip(STEP.ilog(256) as usize)
        .any(|digit| {
            let (sum, carries) = digit.overflowing_add_signed(sign);
            *digit = sum;
            !carries
        });
    fits.then_some(digits)
}

/// Of two big-endian numbers of equal length.
fn midpoint(low: &[u8], high: &[u8]) -> Vec<u8> {
    let (mut digits, mut carry) = (low.to_vec(), 0_u8);
    for (digit, other) in digits.iter_mut().zip(high).rev() {
        [carry, *digit] = (u16::from(*digit) + u16::from(*other) + u16::from(carry)).to_be_bytes();
    }
    for digit in &mut digits {
        (carry, *digit) = (*digit & 1, (carry << 7) | (*digit >> 1));
    }
    digits
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_inserts_at_one_place_keep_positions_short() {
        let mut dice = atoll_dice::Dice::new(2);
        for replaced in [0, 1] {
            let mut ends = Vec::from_iter(all(dice.draw()).take(2));
            for _ in 0..20_000 {
                let new = between(
                    Some(&ends[0][..]),
                    Some(&ends[1][..]),
                    dice.draw(),
                    Level::DENSE_POSITIONS,
                )
                .unwrap();
                assert!(ends[0] < new && new < ends[1] && new.len() < 32);
                ends[replaced] = new;
            }
        }
    }

    #[test]
    fn a_position_lies_between_its_neighbours_also_where_two_regions_took_one_place() {
        let (mut dice, mut list) = (atoll_dice::Dice::new(1), Vec::<Bytes>::new());
        for _ in 0..2000 {
            let at = dice.index(list.len().min(4) + 1);
            let (before, after) = (
                list[..at].last().map(|it| &it[..]),
                list.get(at).map(|it| &it[..]),
            );
            let mut new =
                [(); 2].map(|()| between(before, after, dice.draw(), Level::MIXED).unwrap());
            new.sort();
            list.splice(at..at, new);
        }
        assert!(list.is_sorted_by(|a, b| a < b));
    }
}
