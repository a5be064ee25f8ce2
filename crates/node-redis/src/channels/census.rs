//! Subscriber counts for the whole region.
//!
//! Each node reports its changed counts, and sends an empty report every second while it has subscribers. Reports are numbered, and a
//! node that has missed one requests all counts again.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use prost::Message as _;

use atoll_node_data::{Data, EphemeralMessage};

use super::{Audience, LOCAL, Message, Topic, matching};

pub(crate) const CHANNEL: &[u8] = b"\0redis/subscribers";
/// A node without a report for so many ticks has no subscribers.
const TICKS_MAX: u32 = 10;
/// With the longest names, a report still passes a leader of version 0.3.0.
const ROWS_MAX: usize = 50;

/// Subscribers by node and audience. No count is zero.
type Counts = BTreeMap<(u64, Audience), usize>;

#[derive(Default)]
pub(crate) struct Census {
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
    row_count: usize,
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

#[derive(Clone, prost::Message)]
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

    pub(crate) fn names(&self, is_pattern: bool, audience: Audience) -> Vec<Bytes> {
        self.topics
            .iter()
            .filter(|(topic, counts)| topic.is_pattern == is_pattern && total(counts, audience) > 0)
            .map(|(topic, _)| topic.name.clone())
            .collect()
    }

    /// Counts a subscription on this node, or its end.
    pub(super) fn change(&mut self, topic: &Topic, audience: Audience, by: isize) {
        let count = self.local(topic, audience).saturating_add_signed(by);
        self.set(topic, (LOCAL, audience), count);
        self.local_count = self.local_count.saturating_add_signed(by);
        self.changed.insert((topic.clone(), audience));
    }

    pub(crate) fn report_changes(&mut self, data: &Data) {
        if !self.changed.is_empty() {
            send(data, &self.reports(false));
        }
    }

    pub(crate) fn tick(&mut self, data: &Data) {
        send(data, &self.periodic_reports());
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
        if !is_incremental && earlier.row_count > 0 {
            self.forget(sender);
        }
        let is_complete =
            !is_incremental || (earlier.is_complete && number == earlier.number.wrapping_add(1));
        let mut row_count = if is_incremental { earlier.row_count } else { 0 };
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
            let existed = self.set(
                &Topic { is_pattern, name },
                holder,
                count.try_into().unwrap_or(0),
            );
            row_count = (row_count + usize::from(count > 0)).saturating_sub(usize::from(existed));
        }
        self.nodes.insert(
            sender,
            Node {
                number,
                row_count,
                is_complete,
                idle_ticks: 0,
            },
        );
        self.is_requested |= requests_all;
    }

    fn periodic_reports(&mut self) -> Vec<ReportPb> {
        let is_gone = |_: &u64, node: &mut Node| {
            node.idle_ticks += 1;
            node.idle_ticks > TICKS_MAX
        };
        for (sender, _) in Vec::from_iter(self.nodes.extract_if(.., is_gone)) {
            self.forget(sender);
        }
        if std::mem::take(&mut self.is_requested) {
            self.is_incremental = false;
            for (topic, counts) in &self.topics {
                let own = counts.keys().filter(|(node, _)| *node == LOCAL);
                self.changed
                    .extend(own.map(|(_, audience)| (topic.clone(), *audience)));
            }
        }
        let requests_all = self.nodes.values().any(|node| !node.is_complete);
        if self.local_count == 0 && !requests_all {
            return Vec::new();
        }
        self.reports(requests_all)
    }

    /// At least one.
    fn reports(&mut self, requests_all: bool) -> Vec<ReportPb> {
        let changed = std::mem::take(&mut self.changed);
        let rows = Vec::from_iter(changed.into_iter().map(|(topic, audience)| RowPb {
            count: self.local(&topic, audience) as u64,
            name: topic.name,
            is_pattern: topic.is_pattern,
            is_global: audience.is_global,
            database: audience.database.map(|number| number as u64),
        }));
        let mut reports = Vec::new();
        for part in rows
            .chunks(ROWS_MAX)
            .chain(rows.is_empty().then_some(&rows[..]))
        {
            self.number += 1;
            let is_incremental = std::mem::replace(&mut self.is_incremental, self.local_count > 0);
            reports.push(ReportPb {
                number: self.number,
                is_incremental,
                rows: part.to_vec(),
                requests_all,
            });
        }
        reports
    }

    fn local(&self, topic: &Topic, audience: Audience) -> usize {
        let count = self
            .topics
            .get(topic)
            .and_then(|counts| counts.get(&(LOCAL, audience)));
        count.copied().unwrap_or(0)
    }

    /// Returns whether there was a count before.
    fn set(&mut self, topic: &Topic, holder: (u64, Audience), count: usize) -> bool {
        let counts = self.topics.entry(topic.clone()).or_default();
        let earlier = match count {
            0 => counts.remove(&holder),
            _ => counts.insert(holder, count),
        };
        if counts.is_empty() {
            self.topics.remove(topic);
        }
        earlier.is_some()
    }

    fn forget(&mut self, sender: u64) {
        self.topics.retain(|_, counts| {
            counts.retain(|(node, _), _| *node != sender);
            !counts.is_empty()
        });
    }
}

fn total(counts: &Counts, audience: Audience) -> usize {
    let visible = counts.iter().filter(|((_, one), _)| one.meets(audience));
    visible.map(|(_, count)| *count).sum()
}

fn send(data: &Data, reports: &[ReportPb]) {
    if reports.is_empty() || data.is_alone() {
        return;
    }
    let messages = reports.iter().map(|report| EphemeralMessage {
        channel: Bytes::from_static(CHANNEL),
        payload: report.encode_to_vec().into(),
        is_regional: true,
        ..EphemeralMessage::default()
    });
    data.announce_all(messages.collect());
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: Audience = Audience {
        is_global: true,
        database: None,
    };

    fn tick(from: &mut Census, to: &mut Census) {
        for report in from.periodic_reports() {
            to.receive(7, &report.encode_to_vec());
        }
    }

    #[test]
    fn counts_recover_from_a_lost_report_and_end_with_their_node() {
        let (mut first, mut second) = (Census::default(), Census::default());
        let topic = |number: usize| Topic {
            is_pattern: false,
            name: number.to_string().into(),
        };
        for number in 0..120 {
            first.change(&topic(number), ALL, 1);
        }
        tick(&mut first, &mut second);
        first.change(&topic(0), ALL, -1);
        let _lost = first.reports(false);
        tick(&mut first, &mut second);
        assert_eq!(second.names(false, ALL).len(), 120);
        tick(&mut second, &mut first);
        tick(&mut first, &mut second);
        assert_eq!(second.names(false, ALL).len(), 119);
        for _ in 0..=TICKS_MAX {
            assert!(second.periodic_reports().is_empty());
        }
        assert!(second.topics.is_empty());
    }
}
