//! Messages that are never stored, such as cursors: which are new, and which a link carries.
//!
//! They ride in heartbeats, in a field that older versions skip. Each arrives at most once, and nothing waits for one.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;

use atoll_core::ReplicaId;

/// Most bytes of them in one heartbeat.
pub const BATCH_BYTES_MAX: usize = 64 << 10;
/// Bytes that a node keeps for those who have not taken them yet.
const KEPT_BYTES: usize = 4 * BATCH_BYTES_MAX;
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
#[derive(Debug, Default)]
pub struct Recent {
    taken: VecDeque<Taken>,
    bytes: usize,
    /// How many were taken in all.
    end: u64,
    /// The greatest number of each sender, and when it came. Every way keeps a sender's order.
    senders: BTreeMap<u64, (u64, Duration)>,
}

/// Messages that wait for one heartbeat or call.
#[derive(Debug, Default)]
pub struct Queue {
    messages: Vec<Message>,
    bytes: usize,
}

impl Message {
    fn bytes(&self) -> usize {
        32 + self.channel.len() + self.payload.len()
    }
}

impl Recent {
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
        self.bytes += taken.message.bytes();
        self.taken.push_back(taken);
        self.end += 1;
        while self.bytes > KEPT_BYTES
            && let Some(oldest) = self.taken.pop_front()
        {
            self.bytes -= oldest.message.bytes();
        }
        true
    }

    /// Where the next one will be.
    #[must_use]
    pub fn end(&self) -> u64 {
        self.end
    }

    /// Queues those from `position` on that are wanted, and moves it to the end. Answers with how many were dropped.
    pub fn pass_on(
        &self,
        position: &mut u64,
        queue: &mut Queue,
        is_wanted: impl Fn(&Taken) -> bool,
    ) -> u64 {
        let new = self
            .end
            .saturating_sub(std::mem::replace(position, self.end));
        let kept = usize::try_from(new)
            .unwrap_or(usize::MAX)
            .min(self.taken.len());
        let wanted = self
            .taken
            .range(self.taken.len() - kept..)
            .filter(|taken| is_wanted(taken));
        wanted.fold(new - kept as u64, |dropped, taken| {
            dropped + u64::from(!queue.push(&taken.message))
        })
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

    fn push(&mut self, message: &Message) -> bool {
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
        let mut recent = Recent::default();
        let came = [(1, 1), (2, 1), (1, 2), (1, 1), (1, 2), (2, 2)];
        let are_new =
            came.map(|(sender, number)| recent.take(taken(sender, number, 0), Duration::ZERO));
        assert_eq!(are_new, [true, true, true, false, false, true]);
        recent.take(taken(3, 1, 0), SENDER_KEPT);
        assert_eq!(recent.senders.len(), 1);
    }

    #[test]
    fn what_is_too_much_is_dropped_and_counted() {
        let (mut recent, mut position, mut queue) = (Recent::default(), 0, Queue::default());
        for number in 1..=1000 {
            recent.take(taken(1, number, 1024 - 32), Duration::ZERO);
        }
        assert_eq!(recent.taken.len(), 256);
        assert_eq!(
            recent.pass_on(&mut position, &mut queue, |_| true),
            1000 - 64
        );
        assert_eq!(queue.take().len(), 64);
        assert_eq!(recent.pass_on(&mut position, &mut queue, |_| true), 0);
        assert!(queue.is_empty());
    }
}
