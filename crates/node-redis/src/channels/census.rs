//! Subscriber counts for the whole region.
//!
//! Each node reports its changed counts, and sends an empty report every second while it has subscribers. Reports are numbered, and a
//! node that has missed one requests all counts again.
//!
//! Other nodes' counts are charged to the memory budget. A node omits those that do not fit, and requests them once it has room.
//! Delivery does not depend on the counts.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use prost::Message as _;

use atoll_node_data::{Data, EphemeralMessage};
use atoll_node_host::memory::{MemoryBudget, Pool, Reservation, SMALL_BYTES};

use super::{Audience, LOCAL, Message, Topic, matching};

pub(crate) const CHANNEL: &[u8] = b"\0redis/subscribers";
/// A node without a report for so many ticks has no subscribers.
const TICKS_MAX: u32 = 10;
/// With the longest names, a report still passes a leader of version 0.3.0.
const ROWS_MAX: usize = 50;
/// What a count takes beside its name: an entry in a half-full tree, and two small allocations.
const ROW_BYTES: usize = 256;
/// The free memory from which a node requests all counts. Without a margin, a full node would request them at every tick.
const SPARE_BYTES: usize = 8 << 20;

/// A node, and the audience of its subscribers.
type Holder = (u64, Audience);
/// Subscribers by holder. No count is zero. Most topics have one holder, so there is no spare capacity.
type Counts = Vec<(Holder, usize)>;

pub(crate) struct Census {
    budget: MemoryBudget,
    /// The counts of other nodes. Local subscribers reserve the memory of theirs.
    charge: Reservation,
    topics: BTreeMap<Topic, Counts>,
    nodes: BTreeMap<u64, Node>,
    local_count: usize,
    changed: BTreeSet<(Topic, Audience)>,
    number: u64,
    /// Whether the next report builds on earlier ones.
    is_incremental: bool,
    /// Whether another node needs all counts.
    is_requested: bool,
}

#[derive(Default)]
struct Node {
    number: u64,
    /// The memory of its counts.
    bytes: usize,
    is_complete: bool,
    idle_ticks: u32,
}

#[derive(prost::Message)]
struct ReportPb {
    #[prost(uint64, tag = "1")]
    number: u64,
    #[prost(bool, tag = "2")]
    is_incremental: bool,
    #[prost(message, repeated, tag = "3")]
    rows: Vec<RowPb>,
    #[prost(bool, tag = "4")]
    requests_all: bool,
}

#[derive(prost::Message)]
struct RowPb {
    #[prost(bytes = "bytes", tag = "1")]
    name: Bytes,
    #[prost(bool, tag = "2")]
    is_pattern: bool,
    #[prost(bool, tag = "3")]
    is_global: bool,
    #[prost(uint64, optional, tag = "4")]
    database: Option<u64>,
    #[prost(uint64, tag = "5")]
    count: u64,
}

impl Census {
    pub(super) fn new(budget: &MemoryBudget) -> Census {
        Census {
            budget: budget.clone(),
            charge: budget.charge(Pool::Clients, 0),
            topics: BTreeMap::new(),
            nodes: BTreeMap::new(),
            local_count: 0,
            changed: BTreeSet::new(),
            number: 0,
            is_incremental: false,
            is_requested: false,
        }
    }

    /// The subscriptions that get a message.
    pub(crate) fn receivers(&self, message: &Message) -> usize {
        matching(&self.topics, &message.channel)
            .map(|(_, counts)| total(counts, message.audience))
            .sum()
    }

    /// The subscriptions that name a channel itself.
    pub(crate) fn subscribers(&self, channel: &Bytes, audience: Audience) -> usize {
        let topic = Topic {
            is_pattern: false,
            name: channel.clone(),
        };
        self.topics
            .get(&topic)
            .map_or(0, |counts| total(counts, audience))
    }

    pub(crate) fn names(
        &self,
        is_pattern: bool,
        audience: Audience,
    ) -> impl Iterator<Item = &Bytes> {
        self.topics
            .iter()
            .filter(move |(topic, counts)| {
                topic.is_pattern == is_pattern && total(counts, audience) > 0
            })
            .map(|(topic, _)| &topic.name)
    }

    /// Counts a subscription on this node, or its end.
    pub(super) fn change(&mut self, topic: &Topic, audience: Audience, by: isize) {
        let count: usize = count_of(&self.topics, topic, (LOCAL, audience));
        self.set(topic, (LOCAL, audience), count.saturating_add_signed(by));
        self.local_count = self.local_count.saturating_add_signed(by);
        self.changed.insert((topic.clone(), audience));
    }

    pub(crate) fn report_changes(&mut self, data: &Data) {
        if !self.changed.is_empty() {
            send(data, self.reports(false, false));
        }
    }

    pub(crate) fn tick(&mut self, data: &Data) {
        send(data, self.periodic_reports());
    }

    pub(crate) fn receive(&mut self, sender: u64, payload: &[u8]) {
        let Ok(ReportPb {
            number,
            is_incremental,
            rows,
            requests_all,
        }) = ReportPb::decode(payload)
        else {
            return;
        };
        let earlier = self.nodes.remove(&sender).unwrap_or_default();
        if !is_incremental && earlier.bytes > 0 {
            self.forget(sender);
        }
        let mut is_complete: bool =
            !is_incremental || (earlier.is_complete && number == earlier.number.wrapping_add(1));
        let mut bytes: usize = if is_incremental { earlier.bytes } else { 0 };
        self.recharge(bytes);
        let has_room: bool = self.has_room(0);
        for RowPb {
            name,
            is_pattern,
            is_global,
            database,
            count,
        } in rows
        {
            let database = database.and_then(|number| number.try_into().ok());
            let holder = (
                sender,
                Audience {
                    is_global,
                    database,
                },
            );
            // The allocator rounds a name up by at most a quarter.
            let row_bytes: usize = ROW_BYTES + name.len() + name.len() / 4;
            let (topic, count): (Topic, usize) =
                (Topic { is_pattern, name }, count.try_into().unwrap_or(0));
            if count > 0 && !has_room && count_of(&self.topics, &topic, holder) == 0 {
                is_complete = false;
                continue;
            }
            if self.set(&topic, holder, count) {
                bytes = bytes.saturating_sub(row_bytes);
            }
            if count > 0 {
                bytes += row_bytes;
            }
        }
        self.recharge(bytes);
        self.nodes.insert(
            sender,
            Node {
                number,
                bytes,
                is_complete,
                idle_ticks: 0,
            },
        );
        self.is_requested |= requests_all;
    }

    fn periodic_reports(&mut self) -> Vec<Bytes> {
        let is_gone = |_: &u64, node: &mut Node| {
            node.idle_ticks += 1;
            node.idle_ticks > TICKS_MAX
        };
        for (sender, _) in Vec::from_iter(self.nodes.extract_if(.., is_gone)) {
            self.forget(sender);
        }
        self.recharge(0);
        let sends_all: bool = std::mem::take(&mut self.is_requested);
        self.is_incremental &= !sends_all;
        let requests_all: bool =
            self.nodes.values().any(|node| !node.is_complete) && self.has_room(SPARE_BYTES);
        if self.local_count == 0 && !requests_all {
            return Vec::new();
        }
        self.reports(sends_all, requests_all)
    }

    /// At least one. Each is encoded at once, because decoded rows take several times the memory.
    fn reports(&mut self, sends_all: bool, requests_all: bool) -> Vec<Bytes> {
        let changed: BTreeSet<(Topic, Audience)> = std::mem::take(&mut self.changed);
        let topics: &BTreeMap<Topic, Counts> = &self.topics;
        let all = topics
            .iter()
            .take_while(|_| sends_all)
            .flat_map(|(topic, counts)| {
                let own = counts.iter().filter(|((node, _), _)| *node == LOCAL);
                own.map(move |((_, audience), count)| row(topic, *audience, *count))
            });
        let mut rows = changed
            .iter()
            .map(|(topic, audience)| {
                row(
                    topic,
                    *audience,
                    count_of(topics, topic, (LOCAL, *audience)),
                )
            })
            .chain(all)
            .peekable();
        let mut reports: Vec<Bytes> = Vec::new();
        while reports.is_empty() || rows.peek().is_some() {
            self.number += 1;
            let report = ReportPb {
                number: self.number,
                is_incremental: std::mem::replace(&mut self.is_incremental, self.local_count > 0),
                rows: rows.by_ref().take(ROWS_MAX).collect(),
                requests_all,
            };
            reports.push(report.encode_to_vec().into());
        }
        reports
    }

    /// Charges the counts of `nodes`, and `more_bytes`.
    fn recharge(&mut self, more_bytes: usize) {
        let bytes: usize = self.nodes.values().map(|node| node.bytes).sum();
        self.charge.recharge(bytes + more_bytes);
    }

    /// Whether more counts of other nodes may be stored. A few always fit.
    fn has_room(&self, spare_bytes: usize) -> bool {
        self.charge.bytes() < SMALL_BYTES || !self.budget.is_exhausted(spare_bytes)
    }

    /// Returns whether there was a count before.
    fn set(&mut self, topic: &Topic, holder: Holder, count: usize) -> bool {
        let counts: &mut Counts = self.topics.entry(topic.clone()).or_default();
        let holders: usize = counts.len();
        counts.retain(|(one, _)| *one != holder);
        let existed: bool = counts.len() < holders;
        if count > 0 {
            counts.reserve_exact(1);
            counts.push((holder, count));
        }
        counts.shrink_to_fit();
        if counts.is_empty() {
            self.topics.remove(topic);
        }
        existed
    }

    fn forget(&mut self, sender: u64) {
        self.topics.retain(|_, counts| {
            counts.retain(|((node, _), _)| *node != sender);
            counts.shrink_to_fit();
            !counts.is_empty()
        });
    }
}

fn count_of(topics: &BTreeMap<Topic, Counts>, topic: &Topic, holder: Holder) -> usize {
    let mut counts = topics.get(topic).into_iter().flatten();
    counts
        .find(|(one, _)| *one == holder)
        .map_or(0, |(_, count)| *count)
}

fn total(counts: &[(Holder, usize)], audience: Audience) -> usize {
    let visible = counts.iter().filter(|((_, one), _)| one.meets(audience));
    visible.map(|(_, count)| *count).sum()
}

fn row(topic: &Topic, audience: Audience, count: usize) -> RowPb {
    RowPb {
        name: topic.name.clone(),
        is_pattern: topic.is_pattern,
        is_global: audience.is_global,
        database: audience.database.map(|number| number as u64),
        count: count as u64,
    }
}

fn send(data: &Data, reports: Vec<Bytes>) {
    if reports.is_empty() || data.is_alone() {
        return;
    }
    let messages = reports.into_iter().map(|payload| EphemeralMessage {
        channel: Bytes::from_static(CHANNEL),
        payload,
        is_regional: true,
        ..EphemeralMessage::default()
    });
    data.announce_all(messages.collect());
}

#[cfg(test)]
mod tests {
    use atoll_node_host::memory::Plan;

    use super::*;

    const ALL: Audience = Audience {
        is_global: true,
        database: None,
    };

    fn tick(from: &mut Census, to: &mut Census) {
        for report in from.periodic_reports() {
            to.receive(7, &report);
        }
    }

    fn topic(number: usize) -> Topic {
        Topic {
            is_pattern: false,
            name: number.to_string().into(),
        }
    }

    #[test]
    fn remote_counts_are_charged_and_wait_for_free_memory() {
        const TOPICS: usize = 20_000;
        let budget = MemoryBudget::new(Plan::new(None, Some(512 << 20)));
        let (mut first, mut second) = (Census::new(&MemoryBudget::default()), Census::new(&budget));
        for number in 0..TOPICS {
            first.change(&topic(number), ALL, 1);
        }
        let write: Reservation = budget.charge(Pool::Apply, 336 << 20);
        tick(&mut first, &mut second);
        assert!((1000..TOPICS / 2).contains(&second.names(false, ALL).count()));
        assert!(second.periodic_reports().is_empty());

        drop(write);
        tick(&mut second, &mut first);
        tick(&mut first, &mut second);
        assert_eq!(second.names(false, ALL).count(), TOPICS);
        let charged: usize = budget.reserved_bytes(Pool::Clients);
        assert!(charged > TOPICS * ROW_BYTES);

        first.change(&topic(0), ALL, -1);
        first.change(&topic(1), ALL, 1);
        tick(&mut first, &mut second);
        assert_eq!(
            budget.reserved_bytes(Pool::Clients),
            charged - ROW_BYTES - 1
        );
        for _ in 0..=TICKS_MAX {
            assert!(second.periodic_reports().is_empty());
        }
        assert_eq!(budget.reserved_bytes(Pool::Clients), 0);
    }

    #[test]
    fn counts_recover_from_a_lost_report_and_end_with_their_node() {
        let budget = MemoryBudget::default();
        let (mut first, mut second) = (Census::new(&budget), Census::new(&budget));
        for number in 0..120 {
            first.change(&topic(number), ALL, 1);
        }
        tick(&mut first, &mut second);
        first.change(&topic(0), ALL, -1);
        let _lost = first.reports(false, false);
        tick(&mut first, &mut second);
        assert_eq!(second.names(false, ALL).count(), 120);
        tick(&mut second, &mut first);
        tick(&mut first, &mut second);
        assert_eq!(second.names(false, ALL).count(), 119);
        for _ in 0..=TICKS_MAX {
            assert!(second.periodic_reports().is_empty());
        }
        assert!(second.topics.is_empty());
    }
}
