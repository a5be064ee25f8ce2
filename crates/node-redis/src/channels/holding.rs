//! Holds messages until this node has applied their publishers' earlier writes.
//!
//! Each sending node has its own queue, so a lagging region neither delays nor displaces the messages of others.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tokio::time::Instant;

use atoll_core::VersionVector;
use atoll_node_host::memory::{MemoryBudget, Pool, Reservation};

use super::Delivery;

const BYTES_MAX: usize = 32 << 20;
const HELD_FOR: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct Holding(BTreeMap<u64, Queue>);

#[derive(Default)]
struct Queue {
    waiting: VecDeque<(Delivery, Instant, Reservation)>,
    bytes: usize,
}

impl Holding {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has(&self, sender: u64) -> bool {
        self.0.contains_key(&sender)
    }

    /// Returns the number of messages that were dropped to make room.
    pub(super) fn hold(&mut self, sender: u64, delivery: Delivery, memory: &MemoryBudget) -> u64 {
        let (queue, bytes) = (self.0.entry(sender).or_default(), delivery.message.bytes());
        queue.bytes += bytes;
        queue.waiting.push_back((
            delivery,
            Instant::now() + HELD_FOR,
            memory.charge(Pool::Replication, bytes),
        ));
        let mut dropped = 0;
        while self.0.values().map(|queue| queue.bytes).sum::<usize>() > BYTES_MAX
            && let Some(longest) = self.0.values_mut().max_by_key(|queue| queue.bytes)
        {
            longest.pop();
            dropped += 1;
        }
        dropped
    }

    /// Drops all messages, and returns their number.
    pub(super) fn clear(&mut self) -> u64 {
        let queues = std::mem::take(&mut self.0).into_values();
        queues.map(|queue| queue.waiting.len() as u64).sum()
    }

    /// Returns the number of messages that have timed out.
    pub(super) fn release(
        &mut self,
        applied: &VersionVector,
        now: Instant,
        mut deliver: impl FnMut(&Delivery),
    ) -> u64 {
        let mut dropped = 0;
        self.0.retain(|_, queue| {
            while let Some((delivery, expires, _)) = queue.waiting.front() {
                if applied.covers_all(&delivery.after) {
                    deliver(delivery);
                } else if now < *expires {
                    return true;
                } else {
                    dropped += 1;
                }
                queue.pop();
            }
            false
        });
        dropped
    }
}

impl Queue {
    fn pop(&mut self) {
        if let Some((delivery, ..)) = self.waiting.pop_front() {
            self.bytes -= delivery.message.bytes();
        }
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::ReplicaId;

    use super::*;
    use crate::channels::{Audience, Message};

    fn vector(seq: u64) -> VersionVector {
        VersionVector::from_iter([(ReplicaId(1), seq)])
    }

    fn filled(memory: &MemoryBudget) -> Holding {
        let mut holding = Holding::default();
        for (sender, seq, text) in [(1, 2, "a"), (1, 1, "b"), (2, 1, "c"), (2, 9, "d")] {
            let message = Message {
                audience: Audience {
                    is_global: true,
                    database: None,
                },
                channel: "news".into(),
                payload: text.into(),
                pattern: None,
            };
            let delivery = Delivery {
                message,
                skips_global: false,
                after: vector(seq),
            };
            holding.hold(sender, delivery, memory);
        }
        holding
    }

    #[test]
    fn clearing_counts_all_messages_and_frees_their_memory() {
        let memory = MemoryBudget::default();
        let mut holding: Holding = filled(&memory);
        assert_eq!(holding.clear(), 4);
        assert!(holding.is_empty());
        assert_eq!(memory.reserved_bytes(Pool::Replication), 0);
    }

    #[test]
    fn a_missing_write_delays_only_the_messages_of_its_sender() {
        let (now, mut holding) = (Instant::now(), filled(&MemoryBudget::default()));
        let mut texts = Vec::new();
        let dropped = [(1, now), (2, now), (2, Instant::now() + HELD_FOR)].map(|(seq, at)| {
            holding.release(&vector(seq), at, |one| {
                texts.push(one.message.payload.clone());
            })
        });
        assert_eq!(texts, ["c", "a", "b"]);
        assert_eq!(dropped, [0, 0, 1]);
        assert!(holding.is_empty());
    }
}
