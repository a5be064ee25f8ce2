//! Holds messages until this node has applied their publishers' earlier writes.
//!
//! Each sending node has its own queue, so a lagging region neither delays nor displaces the messages of others.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tokio::time::Instant;

use atoll_core::{Dot, VersionVector};
use atoll_node_host::memory::{Backlog, MemoryBudget, Reservation};

use super::Delivery;

const BYTES_MAX: usize = 32 << 20;
/// What a held message takes beside its own size: a deadline, a reservation, small allocations and spare capacity in its queue.
const OVERHEAD_BYTES: usize = 256;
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
        let overhead: usize = OVERHEAD_BYTES + delivery.after.len() * size_of::<Dot>();
        queue.waiting.push_back((
            delivery,
            Instant::now() + HELD_FOR,
            memory.charge_backlog(Backlog::Held, bytes + overhead),
        ));
        self.shed(memory)
    }

    /// Drops the messages that do not fit into memory, and returns their number.
    pub(super) fn shed(&mut self, memory: &MemoryBudget) -> u64 {
        let mut dropped = 0;
        while (self.0.values().map(|queue| queue.bytes).sum::<usize>() > BYTES_MAX
            || memory.is_over_limit(Backlog::Held, 0))
            && let Some(longest) = self.0.values_mut().max_by_key(|queue| queue.bytes)
            && longest.bytes > 0
        {
            longest.pop();
            dropped += 1;
        }
        dropped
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
        if self.waiting.capacity() > 4 * self.waiting.len() {
            self.waiting.shrink_to(2 * self.waiting.len());
        }
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::ReplicaId;
    use atoll_node_host::memory::{Plan, Pool};

    use super::*;
    use crate::channels::{Audience, Message};

    fn vector(seq: u64) -> VersionVector {
        VersionVector::from_iter([(ReplicaId(1), seq)])
    }

    fn delivery(seq: u64, payload: Vec<u8>) -> Delivery {
        let message = Message {
            audience: Audience {
                is_global: true,
                database: None,
            },
            channel: "news".into(),
            payload: payload.into(),
            pattern: None,
        };
        Delivery {
            message,
            skips_global: false,
            after: vector(seq),
        }
    }

    fn filled(memory: &MemoryBudget) -> Holding {
        let mut holding = Holding::default();
        for (sender, seq, text) in [(1, 2, "a"), (1, 1, "b"), (2, 1, "c"), (2, 9, "d")] {
            holding.hold(sender, delivery(seq, text.into()), memory);
        }
        holding
    }

    #[test]
    fn a_large_write_displaces_earlier_and_later_messages_of_the_longest_queue() {
        let memory = MemoryBudget::new(Plan::new(None, Some(512 << 20)));
        let mut holding: Holding = filled(&memory);
        let small_bytes: usize = memory.backlog_bytes(Backlog::Held);
        assert_eq!(holding.hold(3, delivery(1, vec![0; 3 << 20]), &memory), 0);
        let _write = memory.charge(Pool::Apply, 336 << 20);
        assert_eq!(holding.shed(&memory), 1);
        assert_eq!(holding.hold(3, delivery(1, vec![0; 3 << 20]), &memory), 1);
        assert_eq!(memory.reserved_bytes(Pool::Replication), small_bytes);
    }

    #[test]
    fn short_messages_are_charged_for_their_queue_and_free_it() {
        let memory = MemoryBudget::new(Plan::new(None, Some(512 << 20)));
        let mut holding = Holding::default();
        let queue_bytes = |holding: &Holding| -> usize {
            holding.0[&1].waiting.capacity() * size_of::<(Delivery, Instant, Reservation)>()
        };
        for _ in 0..50_000 {
            assert_eq!(holding.hold(1, delivery(1, vec![0]), &memory), 0);
        }
        assert!(queue_bytes(&holding) <= memory.backlog_bytes(Backlog::Held));
        let _write = memory.charge(Pool::Apply, 336 << 20);
        assert!(holding.shed(&memory) > 0);
        assert!(queue_bytes(&holding) <= 3 * memory.backlog_bytes(Backlog::Held));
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
