//! Large batches that have arrived, and wait for their [turn](super::turn). See docs/develop/links.md.
//!
//! - Each link's batches reach the inbox in order, and so do the large batches of all links.
//! - Parked batches are not acknowledged, so they can be discarded with their connection.

use std::collections::VecDeque;
use std::io;

use atoll_core::RegionName;
use atoll_replication::delivery::LinkId;
use atoll_replication::frame::FRAME_BYTES_MAX;
use atoll_replication::message::Batch;

use super::inbound::Inbound;
use super::spool::Spooled;

/// Credit normally stops a source much earlier, but each Resume renews it.
const LINK_BYTES_MAX: usize = 3 * FRAME_BYTES_MAX;

/// Oldest first.
#[derive(Default)]
pub(super) struct Parking(VecDeque<Parked>);

struct Parked {
    link: LinkId,
    /// `None` while the turn has it.
    frame: Option<Spooled>,
    /// The small batches that followed on the same link.
    behind: Vec<Batch>,
    /// Of all these batches, after decompression.
    bytes: usize,
}

impl Parking {
    fn push(&mut self, link: LinkId, frame: Spooled) {
        self.0.push_back(Parked {
            link,
            bytes: frame.plain_bytes,
            frame: Some(frame),
            behind: Vec::new(),
        });
    }

    /// Returns a small batch, unless it has to wait behind a large one.
    pub(super) fn pass(&mut self, link: LinkId, batch: Batch) -> Option<Batch> {
        let Some(parked) = self.0.iter_mut().rfind(|parked| parked.link == link) else {
            return Some(batch);
        };
        parked.bytes += batch.entries.len();
        parked.behind.push(batch);
        None
    }

    fn bytes(&self, link: LinkId) -> usize {
        let own = self.0.iter().filter(|parked| parked.link == link);
        own.map(|parked| parked.bytes).sum()
    }

    fn take_frame(&mut self) -> Option<Spooled> {
        self.0.front_mut()?.frame.take()
    }

    /// Removes the batch whose frame was taken, unless it has been discarded since.
    fn pop_taken(&mut self) -> Option<Parked> {
        if self.0.front()?.frame.is_some() {
            return None;
        }
        self.0.pop_front()
    }
}

impl Inbound {
    pub(super) fn park(&mut self, from: &RegionName, link: LinkId, frame: Spooled) {
        if !self.incarnation.is_copying {
            self.parking.push(link, frame);
            self.count_parked(from, link);
        }
    }

    pub(super) fn count_parked(&mut self, from: &RegionName, link: LinkId) {
        let (bytes, now) = (self.parking.bytes(link), self.now());
        self.inbox.set_parked(link, bytes, now);
        if bytes > LINK_BYTES_MAX {
            let why: String =
                format!("{bytes} bytes of entries are waiting for memory or disk space");
            self.refuse(from, why.into());
        }
    }

    /// Gives the turn to the oldest parked batch, once no large entry is ready or being proposed.
    pub(super) fn pass_turn(&mut self) {
        if self.parking.0.is_empty() && self.turn.is_free() {
            return;
        }
        let mut queue: VecDeque<Parked> = std::mem::take(&mut self.parking.0);
        queue.retain(|parked| self.source_of(parked.link).is_some());
        self.parking.0 = queue;
        let is_available: bool = self.turn.is_free() || self.turn.is_unused();
        // On a full disk, a ready entry may be waiting for a parked delete.
        let is_needed: bool = !self.turn.awaits_delete(self.inbox.ready().1)
            && self
                .inbox
                .peek_ready()
                .any(|(_, frame)| self.turn.is_large(frame.size()));
        if !is_available || is_needed {
            return;
        }
        self.turn.release();
        if let Some(frame) = self.parking.take_frame() {
            self.turn.request(frame.plain_bytes, Some(frame));
        }
    }

    /// Passes the batch that the turn has unpacked to the inbox, followed by those behind it.
    pub(super) fn unpark(&mut self, unpacked: io::Result<Batch>) {
        let Some(Parked { link, behind, .. }) = self.parking.pop_taken() else {
            return;
        };
        let now = self.node.host.clock.now();
        self.inbox
            .set_parked(link, self.parking.bytes(link), now.elapsed);
        for batch in std::iter::once(unpacked).chain(behind.into_iter().map(Ok)) {
            // Any batch can close the connection.
            let Some(from) = self.source_of(link) else {
                return;
            };
            match batch {
                Ok(batch) => self.receive(&from, link, &batch, now),
                Err(error) => {
                    let why: String = format!("cannot receive a large entry: {error}");
                    self.refuse(&from, why.into());
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::link::spool::tests::spooled;

    fn small(count: u32) -> Batch {
        Batch {
            min_reader: 1,
            count,
            entries: Bytes::from_static(b"x"),
        }
    }

    #[test]
    fn a_parked_batch_delays_only_its_own_link() {
        let (mut parking, link) = (Parking::default(), LinkId(1));
        parking.push(link, spooled());
        assert!(parking.take_frame().is_some());
        assert_eq!(parking.pass(link, small(1)), None);
        parking.push(link, spooled());
        assert_eq!(parking.pass(link, small(2)), None);
        assert_eq!(parking.pass(LinkId(2), small(3)), Some(small(3)));
        assert_eq!(parking.bytes(link), (2 << 20) + 2);
        assert_eq!(parking.pop_taken().unwrap().behind, [small(1)]);
        assert!(parking.pop_taken().is_none());
        assert!(parking.take_frame().is_some());
        assert_eq!(parking.pop_taken().unwrap().behind, [small(2)]);
        assert_eq!(parking.pass(link, small(4)), Some(small(4)));
    }
}
