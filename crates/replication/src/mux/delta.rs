//! Delta encoding for the frames that a link repeats, in which only timestamps and sequence numbers change.
//!
//! A frame with the layout of a recent one is sent as a patch: the positions of the varints that have changed, and how each step
//! differs from the previous step at that position (delta of delta). Both ends must process the same blocks in the same order.
//!
//! A block consists of the CRC32C of the original bytes, which replaces the frames' own checksums, and of items:
//!
//! | First byte | Followed by |
//! |---|---|
//! | Index of a recent frame | Number of changes, the gap before each, and the residual of each in zigzag encoding |
//! | [`FRAME`] | Frame type, length and payload |
//! | [`REST`] | Unchanged bytes up to the end, for frames that span blocks |

use std::collections::{BTreeMap, VecDeque};

use bytes::{Buf, BufMut};
use prost::encoding::{decode_varint, encode_varint};

use super::compression::BLOCK_BYTES_MAX;
use crate::codec::is_periodic;
use crate::frame::{self, BadLinkFrame, LINK_HEADER_BYTES};

/// Encoding adds at most the checksum and [`REST`].
pub(super) const PLAIN_BYTES_MAX: usize = BLOCK_BYTES_MAX - 5;
const RECENT_MAX: usize = 8;
const FRAME: u8 = 254;
const REST: u8 = 255;
/// Set in every byte of a varint but the last.
const CONTINUES: u8 = 0x80;
/// Their 63 bits fit an `i64`.
const NUMBER_BYTES_MAX: usize = 9;

/// The recent frames of one direction, newest first.
#[derive(Default)]
pub(super) struct History(VecDeque<Recent>);

struct Recent {
    kind: u8,
    payload: Vec<u8>,
    /// The last change of the number at each position.
    steps: BTreeMap<usize, i64>,
}

impl History {
    /// `plain` has at most [`PLAIN_BYTES_MAX`].
    pub(super) fn encode(&mut self, mut plain: &[u8]) -> Vec<u8> {
        let mut block = crc32c::crc32c(plain).to_le_bytes().to_vec();
        while let Some((kind, payload)) = frame::first(plain) {
            if self.put_patch(kind, payload, &mut block).is_none() {
                block.put_slice(&[FRAME, kind]);
                encode_varint(payload.len() as u64, &mut block);
                block.put_slice(payload);
                self.remember(kind, payload);
            }
            plain = &plain[LINK_HEADER_BYTES + payload.len()..];
        }
        if !plain.is_empty() {
            block.put_u8(REST);
            block.put_slice(plain);
        }
        block
    }

    pub(super) fn decode(&mut self, mut block: &[u8]) -> Result<Vec<u8>, BadLinkFrame> {
        let malformed = || BadLinkFrame::Malformed("invalid delta encoding".into());
        let checksum = block.try_get_u32_le().map_err(|_| malformed())?;
        let mut plain = Vec::new();
        while !block.is_empty() {
            if self.take_item(&mut block, &mut plain).is_none() || plain.len() > PLAIN_BYTES_MAX {
                return Err(malformed());
            }
        }
        if crc32c::crc32c(&plain) != checksum {
            return Err(BadLinkFrame::Checksum);
        }
        Ok(plain)
    }

    fn put_patch(&mut self, kind: u8, payload: &[u8], block: &mut Vec<u8>) -> Option<()> {
        for (index, recent) in (0..FRAME).zip(&mut self.0) {
            if recent.kind == kind
                && let Some(patch) = recent.diff(payload)
            {
                block.put_u8(index);
                block.put_slice(&patch);
                return recent.apply(&mut patch.as_slice());
            }
        }
        None
    }

    fn take_item(&mut self, block: &mut &[u8], plain: &mut Vec<u8>) -> Option<()> {
        match block.try_get_u8().ok()? {
            REST => plain.extend_from_slice(std::mem::take::<&[u8]>(block)),
            FRAME => {
                let (kind, length) = (block.try_get_u8().ok()?, take_size(block)?);
                let payload = block.get(..length)?;
                plain.extend_from_slice(&frame::wrap(kind, payload));
                self.remember(kind, payload);
                block.advance(length);
            }
            index => {
                let recent = self.0.get_mut(usize::from(index))?;
                recent.apply(block)?;
                plain.extend_from_slice(&frame::wrap(recent.kind, &recent.payload));
            }
        }
        Some(())
    }

    fn remember(&mut self, kind: u8, payload: &[u8]) {
        if is_periodic(kind) {
            self.0.truncate(RECENT_MAX - 1);
            self.0.push_front(Recent {
                kind,
                payload: payload.to_vec(),
                steps: BTreeMap::new(),
            });
        }
    }
}

impl Recent {
    /// `None` if the layout differs, or if the patch would be longer than the frame.
    fn diff(&self, new: &[u8]) -> Option<Vec<u8>> {
        let old = self.payload.as_slice();
        if old.len() != new.len() {
            return None;
        }
        let (mut gaps, mut residuals) = (Vec::<u8>::new(), Vec::<u8>::new());
        let (mut end, mut count) = (0_usize, 0_u64);
        while let Some(gap) = old[end..].iter().zip(&new[end..]).position(|(a, b)| a != b) {
            let start = end + gap;
            end = start + number_bytes(&old[start..]);
            if (start..end).any(|at| (old[at] ^ new[at]) >= CONTINUES) {
                return None;
            }
            let step = number(&new[start..end]) - number(&old[start..end]);
            let residual = step.wrapping_sub(self.steps.get(&start).copied().unwrap_or(0));
            let zigzag = (residual << 1_u32) ^ (residual >> 63_u32);
            encode_varint(gap as u64, &mut gaps);
            encode_varint(i64::cast_unsigned(zigzag), &mut residuals);
            count += 1;
        }
        let mut patch = Vec::<u8>::new();
        encode_varint(count, &mut patch);
        patch.append(&mut gaps);
        patch.append(&mut residuals);
        (patch.len() < LINK_HEADER_BYTES + new.len()).then_some(patch)
    }

    /// Consumes one patch. `None` if it is invalid.
    fn apply(&mut self, patch: &mut &[u8]) -> Option<()> {
        let mut gaps = Vec::new();
        for _ in 0..take_size(patch)? {
            gaps.push(take_size(patch)?);
        }
        let mut end = 0_usize;
        for gap in gaps {
            let start = end.checked_add(gap)?;
            end = start + number_bytes(self.payload.get(start..)?);
            let zigzag: u64 = decode_varint(patch).ok()?;
            let residual = u64::cast_signed(zigzag >> 1) ^ -u64::cast_signed(zigzag & 1);
            let step = self.steps.entry(start).or_default();
            *step = step.wrapping_add(residual);
            let mut value = number(&self.payload[start..end]).wrapping_add(*step);
            for byte in &mut self.payload[start..end] {
                *byte = (*byte & CONTINUES) | (value.to_le_bytes()[0] & !CONTINUES);
                value >>= 7;
            }
        }
        Some(())
    }
}

/// The length of the varint at the start. Any bytes can be read as one.
fn number_bytes(bytes: &[u8]) -> usize {
    let bytes_max = bytes.len().min(NUMBER_BYTES_MAX);
    let last = bytes[..bytes_max].iter().position(|byte| *byte < CONTINUES);
    last.map_or(bytes_max, |at| at + 1)
}

fn number(bytes: &[u8]) -> i64 {
    let digits = bytes.iter().rev().map(|byte| i64::from(*byte & !CONTINUES));
    digits.fold(0_i64, |value, digit| (value << 7) | digit)
}

fn take_size(bytes: &mut &[u8]) -> Option<usize> {
    usize::try_from(decode_varint(bytes).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    const HEARTBEAT: u8 = 18;

    #[test]
    fn the_format_is_stable_and_a_steady_step_has_no_residual() {
        let mut history = History::default();
        let mut items = |low: u8, high: u8| {
            history
                .encode(&frame::wrap(HEARTBEAT, &[8, low, high]))
                .split_off(4)
        };
        assert_eq!(items(0xf8, 1), [254, 18, 3, 8, 0xf8, 1]);
        assert_eq!(items(0xfd, 1), [0, 1, 1, 10]);
        assert_eq!(items(0x82, 2), [0, 1, 1, 0]);
        assert_eq!(items(0x86, 2), [0, 1, 1, 1]);
    }

    #[test]
    fn patches_that_expand_beyond_a_block_are_rejected() {
        let plain = frame::wrap(HEARTBEAT, &[1; 1000]).repeat(40);
        let block = History::default().encode(&plain);
        assert!(History::default().decode(&block).is_err());
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(atoll_dice::cases(500)))]

        #[test]
        fn any_frames_arrive_unchanged_and_corruption_is_detected(
            first in vec(any::<u8>(), 40),
            edits in vec((0..40_usize, any::<u8>()), 1..60),
            block_bytes in prop_oneof![Just(156_usize), 1..2000_usize],
            corrupt_at in 0..2000_usize,
        ) {
            let (mut payload, mut stream) = (first, Vec::<u8>::new());
            for (at, byte) in edits {
                payload[at] = byte;
                stream.extend_from_slice(&frame::wrap(HEARTBEAT, &payload));
            }
            let (mut sender, mut receiver) = (History::default(), History::default());
            for plain in stream.chunks(block_bytes) {
                let block = sender.encode(plain);
                prop_assert!(block.len() <= plain.len() + BLOCK_BYTES_MAX - PLAIN_BYTES_MAX);
                prop_assert_eq!(receiver.decode(&block), Ok(plain.to_vec()));
            }
            let mut block = History::default().encode(&stream);
            let at = corrupt_at % block.len();
            block[at] ^= 0xa5;
            if let Ok(plain) = History::default().decode(&block) {
                prop_assert_eq!(plain, stream);
            }
        }
    }
}
