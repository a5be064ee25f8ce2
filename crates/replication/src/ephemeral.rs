//! Messages that are never stored, such as cursors: which are new, and which a link carries.
//!
//! Each arrives at most once, and in its sender's order. A message stays in the buffer until all readers have it, within limits on
//! size and age. See docs/develop/messages.md.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;

use atoll_core::ReplicaId;

/// Most bytes of them in one heartbeat.
pub const BATCH_BYTES_MAX: usize = 64 << 10;
/// Kept even if all known readers have them, for followers of an older version or of an earlier leader.
const KEPT_BYTES: usize = 4 * BATCH_BYTES_MAX;
/// The longest that a message, or the position of an absent follower, is kept.
const KEPT_FOR: Duration = Duration::from_secs(30);
/// A flush ignores a reader that is further behind.
const FLUSH_LAG_MAX: Duration = Duration::from_millis(250);
/// The memory of a buffered message, without its contents.
const OVERHEAD_BYTES: usize = 160;
/// A sender is forgotten after this, when none of its messages can still be on its way.
const SENDER_KEPT: Duration = Duration::from_secs(600);

/// One message, as it travels.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Message {
    /// The replica id of the region where it began.
    #[prost(fixed64, tag = "1")]
    pub origin: u64,
    /// Drawn by the node where it began, at each start.
    #[prost(fixed64, tag = "2")]
    pub sender: u64,
    /// Rises with each message of that sender.
    #[prost(uint64, tag = "3")]
    pub number: u64,
    /// Whom it concerns.
    #[prost(bytes = "bytes", tag = "4")]
    pub channel: Bytes,
    /// What it says.
    #[prost(bytes = "bytes", tag = "5")]
    pub payload: Bytes,
    /// An encoded version vector that the listener applies before delivery. Version 0.3.0 strips this field and the next.
    #[prost(bytes = "bytes", tag = "6")]
    pub after: Bytes,
    /// Whether it stays within its region.
    #[prost(bool, tag = "7")]
    pub is_regional: bool,
}

/// A message that was new to this node.
#[derive(Debug, Clone)]
pub struct Taken {
    /// The message.
    pub message: Message,
    /// The region that it came from; `None` within this one.
    pub from: Option<ReplicaId>,
}

/// The last messages that a node has taken, in order.
#[derive(Debug)]
pub struct Recent {
    taken: VecDeque<Buffered>,
    capacity_bytes: usize,
    /// The size of all messages ever taken. Wraps around.
    end_offset: usize,
    /// Each reader's position, and when it was acknowledged.
    readers: BTreeMap<Reader, (u64, Duration)>,
    /// How many were taken in all.
    end: u64,
    /// The greatest number of each sender, and when it came. Every way keeps a sender's order.
    senders: BTreeMap<u64, (u64, Duration)>,
}

#[derive(Debug)]
struct Buffered {
    taken: Taken,
    offset: usize,
    at: Duration,
}

/// A consumer of a node's messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reader {
    /// A protocol on this node.
    Local(u64),
    /// The task that sends this node's messages to the leader.
    Uplink,
    /// Another node of the region.
    Follower(u64),
    /// Another region.
    Link(u64),
}

impl Reader {
    /// A reader that is further behind no longer slows publishers. Each limit exceeds those of the readers that it may wait for.
    fn lag_max(self) -> Duration {
        Duration::from_secs(match self {
            Reader::Link(_) => 2,
            Reader::Follower(_) => 4,
            Reader::Local(_) | Reader::Uplink => 8,
        })
    }
}

/// Messages that wait for a heartbeat to a region of version 0.3.0.
#[derive(Debug, Default)]
pub struct Queue {
    messages: Vec<Message>,
    bytes: usize,
}

impl Message {
    fn bytes(&self) -> usize {
        32 + self.channel.len() + self.payload.len() + self.after.len()
    }
}

impl Recent {
    /// An empty buffer.
    #[must_use]
    pub fn new(capacity_bytes: usize) -> Recent {
        Recent {
            taken: VecDeque::new(),
            capacity_bytes,
            end_offset: 0,
            readers: BTreeMap::new(),
            end: 0,
            senders: BTreeMap::new(),
        }
    }

    /// Takes a message if it is new; only then is it delivered and passed on.
    pub fn take(&mut self, taken: Taken, now: Duration) -> bool {
        let Message { sender, number, .. } = taken.message;
        match self.senders.get(&sender) {
            Some((last, _)) if number <= *last => return false,
            Some(_) => {}
            None => self
                .senders
                .retain(|_, (_, at)| now.saturating_sub(*at) < SENDER_KEPT),
        }
        self.senders.insert(sender, (number, now));
        let offset = self.end_offset;
        self.end_offset = offset.wrapping_add(OVERHEAD_BYTES + taken.message.bytes());
        self.taken.push_back(Buffered {
            taken,
            offset,
            at: now,
        });
        self.end += 1;
        self.trim(now);
        true
    }

    /// Discards the messages that no reader needs, or that exceed a limit.
    pub fn trim(&mut self, now: Duration) {
        self.readers.retain(|reader, (_, at)| {
            !matches!(reader, Reader::Follower(_)) || now < *at + KEPT_FOR
        });
        let positions = self.readers.values().map(|(position, _)| *position);
        let needed = positions.min().unwrap_or(self.end);
        while let Some(oldest) = self.taken.front() {
            let limit = if self.start() < needed {
                KEPT_BYTES
            } else {
                self.capacity_bytes
            };
            if self.bytes() <= limit && now < oldest.at + KEPT_FOR {
                break;
            }
            self.taken.pop_front();
        }
        self.free_unused();
    }

    /// Changes the capacity, and discards the oldest messages beyond it, even if a reader needs them.
    pub fn set_capacity(&mut self, bytes: usize) {
        self.capacity_bytes = bytes;
        while self.bytes() > bytes {
            self.taken.pop_front();
        }
        self.free_unused();
    }

    fn free_unused(&mut self) {
        if self.taken.capacity() > 4 * self.taken.len() {
            self.taken.shrink_to(2 * self.taken.len());
        }
    }

    /// The memory in use.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.taken
            .front()
            .map_or(0, |oldest| self.end_offset.wrapping_sub(oldest.offset))
    }

    /// The position of the oldest message.
    #[must_use]
    pub fn start(&self) -> u64 {
        self.end - self.taken.len() as u64
    }

    /// Where the next one will be.
    #[must_use]
    pub fn end(&self) -> u64 {
        self.end
    }

    /// Returns about `bytes` of wanted messages, and the number of messages that the reader has missed. Advances `position`.
    pub fn read(
        &self,
        position: &mut u64,
        mut bytes: usize,
        is_wanted: impl Fn(&Taken) -> bool,
    ) -> (Vec<Message>, u64) {
        let missed = self.start().saturating_sub(*position);
        *position = (*position).clamp(self.start(), self.end);
        let mut messages = Vec::new();
        while bytes > 0
            && let Some(Buffered { taken, .. }) = self.get(*position)
        {
            *position += 1;
            if is_wanted(taken) {
                bytes = bytes.saturating_sub(taken.message.bytes());
                messages.push(taken.message.clone());
            }
        }
        (messages, missed)
    }

    /// Registers that a reader needs only the messages from `position` on.
    pub fn acknowledge(&mut self, reader: Reader, position: u64, now: Duration) {
        self.readers.insert(reader, (position, now));
        self.trim(now);
    }

    /// Forgets a reader.
    pub fn remove(&mut self, reader: Reader) {
        self.readers.remove(&reader);
    }

    /// The healthy readers whose backlog is so large that publishers should wait.
    pub fn congested(&self, now: Duration) -> impl Iterator<Item = Reader> {
        self.readers
            .iter()
            .filter_map(move |(reader, (position, _))| {
                let next = self.get(*position)?;
                let backlog_bytes = self.end_offset.wrapping_sub(next.offset);
                (backlog_bytes > self.capacity_bytes / 4 && now < next.at + reader.lag_max())
                    .then_some(*reader)
            })
    }

    /// Whether all responsive readers in the region have reached `end`.
    #[must_use]
    pub fn is_flushed(&self, end: u64, now: Duration) -> bool {
        self.readers.iter().all(|(reader, (position, _))| {
            matches!(reader, Reader::Link(_))
                || *position >= end
                || self
                    .get(*position)
                    .is_none_or(|next| now >= next.at + FLUSH_LAG_MAX)
        })
    }

    fn get(&self, position: u64) -> Option<&Buffered> {
        self.taken
            .get(usize::try_from(position.checked_sub(self.start())?).ok()?)
    }
}

impl Queue {
    /// Whether none waits.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }

    /// All that wait.
    pub fn take(&mut self) -> Vec<Message> {
        std::mem::take(self).messages
    }

    pub(crate) fn push(&mut self, message: &Message) -> bool {
        let fits = self.bytes + message.bytes() <= BATCH_BYTES_MAX;
        if fits {
            self.bytes += message.bytes();
            self.messages.push(message.clone());
        }
        fits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn taken(sender: u64, number: u64, bytes: usize) -> Taken {
        Taken {
            message: Message {
                sender,
                number,
                payload: vec![0; bytes].into(),
                ..Message::default()
            },
            from: None,
        }
    }

    #[test]
    fn a_message_that_comes_by_two_ways_is_taken_once() {
        let mut recent = Recent::new(1 << 20);
        let came = [(1, 1), (2, 1), (1, 2), (1, 1), (1, 2), (2, 2)];
        let are_new =
            came.map(|(sender, number)| recent.take(taken(sender, number, 0), Duration::ZERO));
        assert_eq!(are_new, [true, true, true, false, false, true]);
        recent.take(taken(3, 1, 0), SENDER_KEPT);
        assert_eq!(recent.senders.len(), 1);
    }

    fn filled(reader: Reader, kibibytes: u64) -> Recent {
        let mut recent = Recent::new(1 << 20);
        recent.acknowledge(reader, 0, Duration::ZERO);
        for number in 1..=kibibytes {
            recent.take(taken(1, number, 1024 - 32 - OVERHEAD_BYTES), Duration::ZERO);
        }
        recent
    }

    #[test]
    fn only_messages_beyond_the_capacity_are_dropped_and_they_are_counted_once() {
        let (mut recent, mut position) = (filled(Reader::Link(1), 1030), 0);
        for expected in [(1024, 6), (0, 0)] {
            let (messages, missed) = recent.read(&mut position, usize::MAX, |_| true);
            assert_eq!((messages.len(), missed), expected);
        }
        recent.acknowledge(Reader::Link(1), position, Duration::ZERO);
        assert_eq!(recent.bytes(), KEPT_BYTES);
        recent.trim(KEPT_FOR);
        assert_eq!(recent.bytes(), 0);
    }

    #[test]
    fn a_stalled_reader_stops_delaying_publishers() {
        let reader = Reader::Follower(1);
        assert_eq!(filled(reader, 256).congested(Duration::ZERO).count(), 0);
        let recent = filled(reader, 257);
        assert_eq!(recent.congested(Duration::ZERO).count(), 1);
        assert_eq!(recent.congested(reader.lag_max()).count(), 0);
        assert!(!recent.is_flushed(1, Duration::ZERO));
        assert!(recent.is_flushed(1, FLUSH_LAG_MAX));
    }

    #[test]
    fn a_reader_counts_the_messages_that_shrinking_drops() {
        let mut recent = filled(Reader::Local(1), 1000);
        recent.set_capacity(10 << 10);
        let (messages, missed) = recent.read(&mut 0, usize::MAX, |_| true);
        assert_eq!((messages.len(), missed), (10, 990));
    }
}
