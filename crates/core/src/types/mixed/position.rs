//! Where a list's element stands: bytes that sort between its neighbours', and end with a number that no other writer draws.

use bytes::Bytes;

use crate::Level;

/// A new list has at least so much room at either end.
const MARGIN: u64 = 1 << 62;
const STEP: u64 = 1 << 16;
/// Of a list that is written in parts.
pub(super) const PARTS_MAX: u64 = 1_000_000;
/// Not zero, so there is room between a position and any that begins with it.
const LAST_BYTE: u8 = 0x80;
/// Before [`Level::DENSE_POSITIONS`].
const BYTES_MAX: usize = 512;
/// The last bytes of positions that end with a [`Pattern`].
const STRAIGHT: u8 = 0x81;
const ZIGZAG: u8 = 0x82;

/// How the inserts before an element were placed, which predicts on which side the next one comes.
#[derive(Clone, Copy, Default)]
struct Pattern {
    /// One more than the greater depth of its neighbours; 0 for a pushed element.
    depth: u32,
    /// Whether it went between the two newest elements there.
    is_zigzag: bool,
    /// How many inserts in a row had the same `is_zigzag`.
    streak: u32,
}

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
            return predicted(before, after, drawn);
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

/// Those of a numbered part. They follow [`all`] and lower parts, each of which has space for 2^24 elements.
pub(super) fn of_part(part: u64, drawn: u64) -> impl Iterator<Item = Bytes> {
    let start = (3 * MARGIN + MARGIN / 2 + part * (STEP << 24)).to_be_bytes();
    std::iter::successors(
        between(Some(&start[..]), None, drawn, Level::MIXED),
        move |last| between(Some(last), None, drawn, Level::MIXED),
    )
}

/// All that begins so lies between the two.
fn inside(before: &[u8], after: &[u8]) -> Option<Vec<u8>> {
    let fork = before.iter().zip(after).position(|(a, b)| a != b)?;
    (fork..before.len()).find_map(|at| {
        let middle = before[at].midpoint(if at == fork { after[at] } else { u8::MAX });
        (middle > before[at]).then(|| [&before[..at], &[middle]].concat())
    })
}

/// Like [`inside`], but the longer a pattern has held, the more of the gap is left on the side that it predicts. Positions then grow
/// with the logarithm of the number of inserts, and by a bit or two for each unpredictable one.
fn predicted(before: &[u8], after: &[u8], drawn: u64) -> Option<Bytes> {
    let [left, right] = [before, after].map(|position| Pattern::of(position).unwrap_or_default());
    let is_left_newer = left.depth > right.depth;
    let newer = if is_left_newer { left } else { right };
    let is_zigzag = left.depth.abs_diff(right.depth) == 1;
    let streak = if newer.is_zigzag == is_zigzag {
        newer.streak.saturating_add(1)
    } else {
        1
    };
    let approach = |near: &[u8], far: &[u8]| {
        (0..streak.ilog2().max(1)).fold(far.to_vec(), |digits, _| midpoint(near, &digits))
    };
    let ends = |width: usize| {
        [before, after].map(|position| {
            let mut digits = position.to_vec();
            digits.resize(width, 0);
            digits
        })
    };
    let shared = before.iter().zip(after).take_while(|(a, b)| a == b).count();
    // `approach` halves the gap at most 31 times, so four bytes beyond the longer neighbour always have room.
    let widest = before.len().max(after.len()) + size_of::<u32>();
    let width = (shared.max(size_of::<u64>())..=widest).find(|width| {
        let [low, high] = ends(*width);
        low < approach(&low, &high)
    })?;
    // One more byte keeps the rounding small.
    let [low, high] = ends(width + 1);
    let mut position = if is_left_newer == is_zigzag {
        approach(&high, &low)
    } else {
        approach(&low, &high)
    };
    position.extend(drawn.to_be_bytes());
    position.extend(newer.depth.saturating_add(1).to_be_bytes());
    position.extend(streak.to_be_bytes());
    position.push(if is_zigzag { ZIGZAG } else { STRAIGHT });
    Some(position.into())
}

impl Pattern {
    fn of(position: &[u8]) -> Option<Pattern> {
        let (&last, rest) = position.split_last()?;
        let (rest, streak) = rest.split_last_chunk::<4>()?;
        let depth = rest.last_chunk::<4>()?;
        (last != LAST_BYTE).then_some(Pattern {
            depth: u32::from_be_bytes(*depth),
            is_zigzag: last == ZIGZAG,
            streak: u32::from_be_bytes(*streak),
        })
    }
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
        for sides in [[0, 0], [1, 1], [0, 1], [1, 0]] {
            let mut ends = Vec::from_iter(all(dice.draw()).take(2));
            for replaced in sides.into_iter().cycle().take(20_000) {
                let new = between(
                    Some(&ends[0][..]),
                    Some(&ends[1][..]),
                    dice.draw(),
                    Level::DENSE_POSITIONS,
                )
                .unwrap();
                assert!(ends[0] < new && new < ends[1] && new.len() < 40);
                ends[replaced] = new;
            }
        }
    }

    #[test]
    fn inserts_on_random_sides_always_find_room() {
        let mut dice = atoll_dice::Dice::new(3);
        let mut ends = Vec::from_iter(all(dice.draw()).take(2));
        for _ in 0..10_000 {
            let new = predicted(&ends[0], &ends[1], dice.draw()).unwrap();
            assert!(ends[0] < new && new < ends[1]);
            ends[dice.index(2)] = new;
        }
        assert!((BYTES_MAX..2500).contains(&ends[0].len()));
    }

    #[test]
    fn a_position_lies_between_its_neighbours_also_where_two_regions_took_one_place() {
        let (mut dice, mut list) = (atoll_dice::Dice::new(1), Vec::<Bytes>::new());
        for level in [Level::MIXED, Level::DENSE_POSITIONS]
            .into_iter()
            .flat_map(|level| [level; 1000])
        {
            let at = dice.index(list.len().min(4) + 1);
            let (before, after) = (
                list[..at].last().map(|it| &it[..]),
                list.get(at).map(|it| &it[..]),
            );
            let mut new = [(); 2].map(|()| between(before, after, dice.draw(), level).unwrap());
            new.sort();
            list.splice(at..at, new);
        }
        assert!(list.is_sorted_by(|a, b| a < b));
    }
}
