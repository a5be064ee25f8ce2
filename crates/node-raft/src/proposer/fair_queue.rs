//! Decides which waiting writes form the next command. Collections take turns, one write each.
//!
//! A collection is *expensive* after apply has ended a command early at one of its writes. Expensive collections share no command with
//! the others, and only one of their commands is under way. The wait of other writes therefore does not grow with the burst.

use std::collections::{BTreeSet, VecDeque};

use atoll_core::CollectionName;
use atoll_store::Request;

use super::{Client, Pending};

/// Requests in one command.
const REQUESTS_MAX: usize = 1024;
/// Bytes of requests in one command; the last one may go beyond. A command is sent to followers, and applied, whole.
const COMMAND_BYTES: usize = 1 << 20;
/// Most lanes last for one command, and would otherwise grow several times.
const LANE_CAPACITY: usize = 16;

#[derive(Default)]
pub(super) struct FairQueue {
    /// In the order of their turns. None is empty.
    lanes: VecDeque<Lane>,
    expensive: BTreeSet<CollectionName>,
    is_expensive_under_way: bool,
}

struct Lane {
    collection: Option<CollectionName>,
    writes: VecDeque<Pending>,
}

/// The writes of one command.
pub(super) struct Taken {
    pub(super) requests: Vec<Request>,
    pub(super) clients: Vec<Client>,
    pub(super) is_expensive: bool,
}

/// What the queue learns from a command.
pub(super) struct Finished {
    was_expensive: bool,
    /// The expensive collections that had a turn.
    served: Vec<CollectionName>,
    /// The collection of the write after which apply skipped the rest.
    ended_by: Option<CollectionName>,
    skipped: Vec<Pending>,
}

impl FairQueue {
    pub(super) fn push(&mut self, write: Pending) {
        match self.place_of(collection_of(&write.request)) {
            Some(place) => self.lanes[place].writes.push_back(write),
            None => self.lanes.push_back(Lane::of(write)),
        }
    }

    pub(super) fn is_ready(&self) -> bool {
        self.first_ready().is_some()
    }

    /// The next command, whose end must be reported to [`FairQueue::finish`].
    pub(super) fn take(&mut self) -> Option<Taken> {
        let first = self.first_ready()?;
        let (is_expensive, expected) = (
            self.is_expensive(first),
            first.writes.len().min(REQUESTS_MAX),
        );
        let mut taken = Taken {
            requests: Vec::with_capacity(expected),
            clients: Vec::with_capacity(expected),
            is_expensive,
        };
        let mut bytes = 0;
        while taken.requests.len() < REQUESTS_MAX && bytes < COMMAND_BYTES {
            let Some(place) = self
                .lanes
                .iter()
                .position(|lane| self.is_expensive(lane) == is_expensive)
            else {
                break;
            };
            let writes = &mut self.lanes[place].writes;
            let size = writes[0].request.size();
            // Alone, a very large write is never skipped and logged again.
            if size >= COMMAND_BYTES && !taken.requests.is_empty() {
                break;
            }
            if let Some(write) = writes.pop_front() {
                taken.requests.push(write.request);
                taken.clients.push(write.client);
            }
            bytes += size;
            self.end_turn(place);
        }
        self.is_expensive_under_way |= is_expensive;
        Some(taken)
    }

    /// Skipped writes get their turns back.
    pub(super) fn finish(&mut self, finished: Finished) {
        self.is_expensive_under_way &= !finished.was_expensive;
        for collection in &finished.served {
            self.expensive.remove(collection);
        }
        for write in finished.skipped.into_iter().rev() {
            let place = self.place_of(collection_of(&write.request));
            let lane = match place.and_then(|place| self.lanes.remove(place)) {
                Some(mut lane) => {
                    lane.writes.push_front(write);
                    lane
                }
                None => Lane::of(write),
            };
            self.lanes.push_front(lane);
        }
        if let Some(collection) = finished.ended_by
            && let Some(place) = self.place_of(Some(&collection))
        {
            self.end_turn(place);
            self.expensive.insert(collection);
        }
    }

    fn first_ready(&self) -> Option<&Lane> {
        self.lanes
            .iter()
            .find(|lane| !(self.is_expensive_under_way && self.is_expensive(lane)))
    }

    fn is_expensive(&self, lane: &Lane) -> bool {
        lane.collection
            .as_ref()
            .is_some_and(|name| self.expensive.contains(name))
    }

    fn place_of(&self, collection: Option<&CollectionName>) -> Option<usize> {
        self.lanes
            .iter()
            .position(|lane| lane.collection.as_ref() == collection)
    }

    fn end_turn(&mut self, place: usize) {
        let lane = self.lanes.remove(place);
        self.lanes
            .extend(lane.filter(|lane| !lane.writes.is_empty()));
    }
}

impl Lane {
    fn of(write: Pending) -> Lane {
        let collection = collection_of(&write.request).cloned();
        let mut writes = VecDeque::with_capacity(LANE_CAPACITY);
        writes.push_back(write);
        Lane { collection, writes }
    }
}

impl Finished {
    /// `skipped` has the clients of the last `requests`.
    pub(super) fn new(requests: &[Request], skipped: Vec<Client>, was_expensive: bool) -> Finished {
        let (ran, rest) = requests.split_at(requests.len() - skipped.len());
        let again = rest.iter().zip(skipped).map(|(request, client)| Pending {
            request: request.clone(),
            client,
            _place: None,
        });
        let mut skipped = Vec::from_iter(again);
        // Apply skips a first request only while its key is being deleted. The others need not wait for that.
        if ran.is_empty() && !skipped.is_empty() {
            skipped.rotate_left(1);
        }
        Finished {
            was_expensive,
            served: ran
                .iter()
                .take_while(|_| was_expensive)
                .filter_map(collection_of)
                .cloned()
                .collect(),
            ended_by: ran
                .last()
                .or(rest.first())
                .filter(|_| !rest.is_empty())
                .and_then(collection_of)
                .cloned(),
            skipped,
        }
    }
}

/// A write to several collections counts for the first one.
fn collection_of(request: &Request) -> Option<&CollectionName> {
    request.intents.first().map(|intent| &intent.collection)
}

#[cfg(test)]
mod tests {
    use super::super::tests::{pending, run_first};
    use super::*;

    /// Each letter is a write to the collection of that name.
    fn push(queue: &mut FairQueue, letters: &str) {
        for letter in letters.chars() {
            queue.push(pending(&letter.to_string(), 1));
        }
    }

    fn take(queue: &mut FairQueue, expected: &str) -> Taken {
        let taken = queue.take().unwrap();
        let names = taken.requests.iter().filter_map(collection_of);
        assert_eq!(
            names.map(CollectionName::as_str).collect::<String>(),
            expected
        );
        taken
    }

    #[test]
    fn other_collections_pass_a_burst_until_its_writes_are_cheap_again() {
        let mut queue = FairQueue::default();
        push(&mut queue, "aaaab");
        let first = take(&mut queue, "abaaa");
        queue.finish(run_first(first));
        take(&mut queue, "b");
        let burst = take(&mut queue, "aaa");
        push(&mut queue, "ab");
        take(&mut queue, "b");
        assert!(!queue.is_ready());

        queue.finish(Finished::new(&burst.requests, Vec::new(), true));
        push(&mut queue, "b");
        take(&mut queue, "ab");
    }

    #[test]
    fn other_writes_pass_one_that_waits_for_a_delete() {
        let mut queue = FairQueue::default();
        queue.push(pending("a", 100));
        push(&mut queue, "ab");
        let first = take(&mut queue, "aba");
        queue.finish(Finished::new(&first.requests, first.clients, false));
        take(&mut queue, "b");
        assert_eq!(take(&mut queue, "aa").requests[1], first.requests[0]);
    }

    #[test]
    fn expensive_collections_take_turns() {
        let mut queue = FairQueue::default();
        push(&mut queue, "aaabbb");
        for expected in ["ababab", "bbb", "abab", "bab", "ab", "b"] {
            let taken = take(&mut queue, expected);
            queue.finish(run_first(taken));
        }
        assert!(queue.lanes.is_empty() && queue.expensive.is_empty());
    }

    /// Caught: bounded by number alone. A thousand large values made a command that got to no follower in time.
    #[test]
    fn a_command_ends_with_the_write_that_fills_it_and_a_very_large_write_goes_alone() {
        let mut queue = FairQueue::default();
        for bytes in [10, 700_000, 700_000, 10, 10, COMMAND_BYTES, 10] {
            queue.push(pending("a", bytes));
        }
        for expected in ["aaa", "aa", "a", "a"] {
            take(&mut queue, expected);
        }
    }
}
