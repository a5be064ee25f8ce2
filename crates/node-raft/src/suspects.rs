//! Slots that may differ from their other copies, until the region judges them.
//!
//! Invariant: only [`Suspects::finish`] clears a slot. Neither a failure nor a full queue does.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use prost::Message;
use tokio::sync::Notify;

use atoll_store::compare;
use atoll_store::engine::prefix_end;

/// Well above the number of open differences, which are queued together.
const SUSPECTS_MAX: usize = 256;

/// The slots from `from` to before `to`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Range {
    #[prost(bytes = "bytes", tag = "1")]
    pub from: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    pub to: Bytes,
}

impl Range {
    /// One slot.
    pub fn of(slot: &Bytes) -> Range {
        Range {
            from: slot.clone(),
            to: compare::after(slot),
        }
    }

    /// All slots that begin so.
    pub fn below(prefix: Vec<u8>) -> Range {
        Range {
            to: prefix_end(&prefix).map_or(compare::END, Into::into),
            from: prefix.into(),
        }
    }
}

/// A queue of suspected ranges, for one consumer.
#[derive(Default)]
pub struct Suspects {
    queue: Mutex<Queue>,
    added: Notify,
}

#[derive(Default)]
struct Queue {
    current: Option<Suspect>,
    waiting: VecDeque<Suspect>,
}

struct Suspect {
    range: Range,
    failing_since: Option<Duration>,
}

impl Suspects {
    pub fn add(&self, range: Range) {
        if range.from < range.to {
            self.queue().push(Suspect {
                range,
                failing_since: None,
            });
            self.added.notify_one();
        }
    }

    /// The range to work on. It stays current until it is finished or postponed.
    pub fn current(&self) -> Option<Range> {
        let mut queue = self.queue();
        if queue.current.is_none() {
            queue.current = queue.waiting.pop_front();
        }
        queue.current.as_ref().map(|one| one.range.clone())
    }

    /// Waits for a current range.
    pub async fn next(&self) -> Range {
        loop {
            if let Some(range) = self.current() {
                return range;
            }
            self.added.notified().await;
        }
    }

    /// Clears the slots of the current range before `to`.
    pub fn finish(&self, to: Bytes) {
        let mut queue = self.queue();
        if let Some(mut rest) = queue.current.take()
            && to < rest.range.to
        {
            rest.range.from = to;
            rest.failing_since = None;
            queue.current = Some(rest);
        }
    }

    /// Moves the current range behind the others, after an attempt that failed at `now`.
    pub fn postpone(&self, now: Duration) {
        let mut queue = self.queue();
        if let Some(mut failed) = queue.current.take() {
            failed.failing_since = failed.failing_since.or(Some(now));
            queue.push(failed);
        }
    }

    /// Restarts the period of [`Suspects::failing_for`] for every range.
    pub fn forget_failures(&self) {
        let mut queue = self.queue();
        let Queue { current, waiting } = &mut *queue;
        for one in current.iter_mut().chain(waiting) {
            one.failing_since = None;
        }
    }

    pub fn is_empty(&self) -> bool {
        self.queue().all().next().is_none()
    }

    /// Whether this slot is suspected.
    pub fn contains(&self, slot: &Bytes) -> bool {
        self.queue()
            .all()
            .any(|one| (&one.range.from..&one.range.to).contains(&slot))
    }

    /// Counts the ranges whose attempts have all failed for at least `period`.
    pub fn failing_for(&self, period: Duration, now: Duration) -> usize {
        self.queue()
            .all()
            .filter_map(|one| one.failing_since)
            .filter(|since| *since + period <= now)
            .count()
    }

    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Queue {
    fn all(&self) -> impl Iterator<Item = &Suspect> {
        self.current.iter().chain(&self.waiting)
    }

    /// A full queue widens a neighbouring range instead.
    fn push(&mut self, new: Suspect) {
        let mut place: Option<usize> = self.waiting.iter().position(|one| one.range == new.range);
        if place.is_none() && self.waiting.len() >= SUSPECTS_MAX {
            let starts = self
                .waiting
                .iter()
                .map(|one| &one.range.from)
                .zip(0_usize..);
            let before: Option<(&Bytes, usize)> = starts
                .clone()
                .filter(|(from, _)| **from <= new.range.from)
                .max();
            place = before.or(starts.min()).map(|(_, index)| index);
        }
        let Some(place) = place else {
            self.waiting.push_back(new);
            return;
        };
        let known: &mut Suspect = &mut self.waiting[place];
        known.range.from = new.range.from.min(known.range.from.clone());
        known.range.to = new.range.to.max(known.range.to.clone());
        known.failing_since = known
            .failing_since
            .into_iter()
            .chain(new.failing_since)
            .min();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    fn slot(number: usize) -> Bytes {
        Bytes::copy_from_slice(&number.to_be_bytes())
    }

    fn range(from: usize, to: usize) -> Range {
        Range {
            from: slot(from),
            to: slot(to),
        }
    }

    #[test]
    fn a_failed_range_stays_suspected_and_blocks_no_other() {
        let suspects = Suspects::default();
        suspects.add(range(1, 5));
        suspects.add(range(7, 8));
        assert_eq!(suspects.current(), Some(range(1, 5)));
        suspects.finish(slot(3));
        suspects.postpone(MINUTE);
        assert_eq!(suspects.failing_for(MINUTE, MINUTE), 0);
        assert_eq!(suspects.current(), Some(range(7, 8)));
        suspects.finish(slot(8));

        // Another report of the range does not reset its age.
        assert_eq!(suspects.current(), Some(range(3, 5)));
        suspects.add(range(3, 5));
        suspects.postpone(MINUTE * 2);
        assert_eq!(suspects.current(), Some(range(3, 5)));
        assert_eq!(suspects.failing_for(MINUTE, MINUTE * 2), 1);
        assert!(!suspects.is_empty());
        suspects.finish(slot(5));
        assert!(suspects.is_empty());
    }

    #[test]
    fn a_full_queue_forgets_no_slot() {
        let suspects = Suspects::default();
        for number in (500..1000_usize).chain(0..500) {
            suspects.add(Range::of(&slot(number)));
        }
        assert_eq!(suspects.queue().waiting.len(), SUSPECTS_MAX);
        assert!((0..1000_usize).all(|number| suspects.contains(&slot(number))));
        assert!(!suspects.contains(&slot(1000)));
    }
}
