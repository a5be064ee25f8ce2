//! The serving end of a link: one task a puller, from its Hello to the end of its stream.

use std::cell::{OnceCell, RefCell};
use std::convert::Infallible;
use std::sync::{Arc, MutexGuard, PoisonError};
use std::time::Duration;

use axum::body::{Body, BodyDataStream};
use bytes::Bytes;
use futures_util::StreamExt;
use tokio::sync::mpsc::{self, error::TrySendError};

use atoll_client::otlp::UnixNanos;
use atoll_core::collection::Regions;
use atoll_core::{Dot, RegionName, ReplicaId, VersionVector, wire};
use atoll_replication::cadence::Pace;
use atoll_replication::clock::TargetClock;
use atoll_replication::ephemeral::Reader;
use atoll_replication::frame::Encoder;
use atoll_replication::log::{Arrived, Log};
use atoll_replication::message::{Batch, Downstream, Hello, Upstream, Welcome};
use atoll_replication::mux::{Input, Receiver, Sender, Signal};
use atoll_replication::source::{Source, SourceLimits};
use atoll_store::{Arrival, StoreError};

use super::handover::Position;
use super::sending_turn::SendingTurn;
use super::throttle::Throttle;
use super::unsent::Unsent;
use crate::member_view::visitors::{OpenTo, Visitor};
use crate::node::LocalRegion;
use atoll_node_host::memory::{Pool, Reservation};
use atoll_node_host::telemetry::EntryResult;
use atoll_node_raft::large_entries::{Header, LARGE_BYTES};

/// Frames under way to the connection.
const FRAMES_UNDER_WAY: usize = 8;
/// How often a link whose connection accepts nothing checks whether it has to close.
const BLOCKED_CHECK_EVERY: Duration = Duration::from_millis(250);

/// Serves a puller whose upstream frames come in `upstream`; the answer carries the downstream frames. `shown` is the
/// region of its certificate.
pub fn serve(node: Arc<LocalRegion>, upstream: Body, shown: Option<RegionName>) -> Body {
    let (frames, mut outgoing) = mpsc::channel::<Bytes>(FRAMES_UNDER_WAY);
    let stopping = node.host.closing.clone();
    node.host.tasks.clone().spawn(async move {
        tokio::select! {
            ended = converse(&node, upstream.into_data_stream(), shown.as_ref(), &frames) => if let Err(why) = ended {
                tracing::info!(%why, "outgoing link closed");
            },
            () = stopping.cancelled() => {}
        }
    });
    let stream = futures_util::stream::poll_fn(move |cx| outgoing.poll_recv(cx));
    Body::from_stream(stream.map(Ok::<_, Infallible>))
}

async fn converse(
    node: &LocalRegion,
    mut upstream: BodyDataStream,
    shown: Option<&RegionName>,
    frames: &mpsc::Sender<Bytes>,
) -> Result<(), String> {
    let mut receiver = Box::<Receiver<Upstream>>::default();
    let mut sender = Box::<Sender>::default();
    let mut encoder = Encoder::new();
    // Stamps of an outdated state would hide a rollback.
    tokio::select! {
        biased;
        leads = node.raft.group.await_takeover() => if !leads {
            return Err("this node no longer leads the region".into());
        },
        () = frames.closed() => return Ok(()),
    }
    let incarnation = node.raft.published.incarnation();
    if node.raft.is_restoring() {
        return Err("this region is being restored from an archive".into());
    }
    let mut source = loop {
        if let Some(input) = receiver.next_input().map_err(|e| e.to_string())? {
            let Input::Message(Upstream::Hello(hello)) = input else {
                return Err("the first frame is not a Hello".into());
            };
            let me = Welcome {
                store: node.raft.identity.store,
                region: node.raft.identity.region.clone(),
                replica: incarnation.replica,
                stamps: node.rollback.stamps_for(&hello.vector),
            };
            check(&hello, shown, &node.catalog().regions)?;
            let visitor = Visitor {
                region: hello.region.clone(),
                replica: Some(hello.replica),
                is_paused: false,
            };
            node.members
                .check_visitor(&visitor, OpenTo::AllRegions)
                .map_err(|e| e.to_string())?;
            let (target, stamps) = (hello.replica, hello.stamps.clone());
            let multiplexes = hello.multiplexes;
            let source = Source::new(hello, me.clone(), SourceLimits::default());
            let source = source.map_err(|e| e.to_string())?;
            if let Err(why) = node.rollback.check_stamps(target, &stamps) {
                // So that the other end sees it, too.
                let _ = frames.send(encoder.encode(&Downstream::Welcome(me))).await;
                return Err(why);
            }
            if multiplexes {
                sender.switch();
            }
            break source;
        }
        push(&mut receiver, upstream.next().await)?;
    };
    tracing::info!(target_region = %source.target_region(), "outgoing link opened");

    let mut shipped = Shipped::to(node, source.target_region());
    let mut throttle = Throttle::new(node.host.traffic.path(source.target_region()));
    let mut last_batch_at = node.host.clock.elapsed();
    let mut clock = TargetClock::new(node.host.clock.elapsed());
    let mut arrivals = node.raft.published.arrivals();
    let mut revision = node.peers.revision();
    let mut flushes = node.peers.flushes.subscribe();
    let mut messages = node.ephemeral.feed_as(Reader::Link);
    // On a full connection, entries and ephemeral messages alternate.
    let mut is_turn_of_messages = false;
    let mut sending_turn = RefCell::<SendingTurn>::default();
    let mut unsent: Option<Unsent> = None;
    // Postponing a timer takes no lock, unlike replacing it.
    let mut timer = std::pin::pin!(tokio::time::sleep(Duration::ZERO));
    loop {
        if node.raft.published.is_replacing() {
            return Err(
                "this node's state is being replaced; use another node of the region".into(),
            );
        }
        if node.raft.published.incarnation() != incarnation {
            return Err("this region has been reinitialized".into());
        }
        arrivals.mark_unchanged();
        revision.mark_unchanged();
        hold(node, &mut source);
        let last: u64 = last_for(node, source.target()).map_err(|e| e.to_string())?;
        let is_blocked = loop {
            let permit = match frames.try_reserve() {
                Ok(permit) => permit,
                Err(TrySendError::Full(())) => break true,
                Err(TrySendError::Closed(())) => return Ok(()),
            };
            let now = node.host.clock.now();
            throttle.regulate(&mut sender);
            if !sender.has_switched()
                || (sender.batch_bytes() > 0 && std::mem::take(&mut is_turn_of_messages))
            {
                messages.send_to(&mut source, &mut sender, &mut encoder);
            }
            while sender.accepts_control() {
                let began = node.host.metrics.traces().begin();
                source.limit_batches(sender.batch_bytes());
                let log = RegionLog {
                    node,
                    last,
                    sending_turn: &sending_turn,
                    turn: OnceCell::new(),
                };
                let next = source.next_with(&log, || node.peers.knowledge(), now);
                let Some(message) = next.map_err(|e| e.to_string())? else {
                    break;
                };
                let bytes = if let Downstream::Batch(batch) = &message {
                    batch.entries.len()
                } else {
                    0
                };
                // The next link loads its copy of a large entry only after this one is encoded.
                let loading: Option<RegionLog<'_>> = (bytes > LARGE_BYTES).then_some(log);
                let mut frame = node.host.surroundings.work.run_sized(bytes, || {
                    node.peers
                        .last_batch
                        .encode(&node.host.memory, &mut encoder, &message)
                });
                if let Downstream::Batch(batch) = message {
                    shipped.tell(node, &source, &batch, began);
                    drop((batch, loading));
                    unsent = Unsent::split_if_needed(node, &mut frame);
                    sender.push_batch(frame, now.elapsed);
                    last_batch_at = now.elapsed;
                    is_turn_of_messages = true;
                } else {
                    sender.push_control(frame);
                }
            }
            sending_turn.get_mut().release();
            messages.send_to(&mut source, &mut sender, &mut encoder);
            match sender.next_chunk(node.host.clock.elapsed()) {
                Some(chunk) => permit.send(chunk),
                None => break false,
            }
            Unsent::refill(
                &mut unsent,
                &mut sender,
                node.host.surroundings.work,
                now.elapsed,
            )
            .map_err(|error| format!("cannot read an outgoing batch from disk: {error}"))?;
        };
        let now = node.host.clock.elapsed();
        if sender.batch_bytes() == 0 {
            last_batch_at = now;
        }
        Position::of(&node.raft.group).check(now.saturating_sub(last_batch_at))?;
        let linger = source.linger_remaining(now);
        let wake = if is_blocked {
            BLOCKED_CHECK_EVERY
        } else {
            source
                .wakeup()
                .saturating_sub(now)
                .min(throttle.wakeup())
                .min(linger.unwrap_or(Duration::MAX))
        };
        timer.as_mut().reset(tokio::time::Instant::now() + wake);
        tokio::select! {
            chunk = upstream.next() => {
                push(&mut receiver, chunk)?;
                while let Some(input) = receiver.next_input().map_err(|e| e.to_string())? {
                    match input {
                        Input::Message(message) => hear(node, &mut source, &mut sender, &mut clock, message)?,
                        Input::Part(_) => return Err("the target sent a batch".into()),
                        Input::Signal(Signal::Mark) => return Err("the target requested an echo".into()),
                        Input::Signal(signal) => sender.on_signal(signal, node.host.clock.elapsed()),
                    }
                }
            }
            _ = frames.reserve(), if is_blocked => {}
            () = messages.changed() => {}
            () = sending_turn.get_mut().changed() => {}
            _ = flushes.changed() => source.flush(),
            _ = arrivals.changed(), if source.awaits_entries() && linger.is_none() => {}
            _ = revision.changed(), if source.awaits_knowledge() => {}
            () = &mut timer => {}
        }
    }
}

/// What a puller acknowledges counts as its region's: it must be who it says, and still be one.
fn check(hello: &Hello, shown: Option<&RegionName>, regions: &Regions) -> Result<(), String> {
    let (region, replica) = (&hello.region, hello.replica);
    if let Some(shown) = shown
        && shown != region
    {
        return Err(format!(
            "a node with a certificate of region {shown} requested replication as region {region}; give each node its own certificate"
        ));
    }
    if let Some(known) = regions.name(replica)
        && known != region
    {
        return Err(format!(
            "region {region} requested replication with the replica id of region {known}; check whether a data directory was copied"
        ));
    }
    // One that was removed by force may not know it: it is told so by the entry that removed it.
    if regions.is_retired(replica) && !regions.is_removed(replica) {
        let who = regions.shown(replica);
        return Err(format!("{who} is retired and can no longer replicate"));
    }
    Ok(())
}

/// The last arrival that `target` is sent: for one that was removed by force the entry which says so, whoever has its disk
/// and its certificate. That entry would end its writes, so one that is expected back gets none: it asks why it stays behind.
fn last_for(node: &LocalRegion, target: ReplicaId) -> Result<u64, StoreError> {
    let catalog = node.catalog();
    let member = catalog.regions.member(target);
    let Some(removed_by) = member.and_then(|member| member.removed_by) else {
        return Ok(u64::MAX);
    };
    if member.is_some_and(|member| node.members.is_let_go(&catalog, member)) {
        return Ok(0);
    }
    let arrival = node.raft.log.entry(removed_by)?;
    Ok(arrival.map_or(0, |arrival| arrival.index))
}

/// A region that joins is sent nothing before all members know that it is to come. Nor is one that the log no longer
/// reaches: heartbeats show it that it stays behind, and it asks for the state.
fn hold(node: &LocalRegion, source: &mut Source) {
    let (target, name) = (source.target(), source.target_region());
    let reaches = source
        .target_has()
        .covers_all(&node.raft.published.retained().gone);
    let feeds = reaches
        && node
            .members
            .standing(|standing| standing.feeds(target, name));
    if source.hold(!feeds) {
        let target_region = source.target_region();
        if feeds {
            tracing::info!(%target_region, "started sending log entries to a joining region");
        } else if !reaches {
            tracing::info!(%target_region, "a region needs log entries that have been truncated");
        } else {
            let why = "the topology that includes the region has not reached all members";
            tracing::info!(%target_region, why, "not sending log entries to a joining region yet");
        }
    }
}

fn push(
    receiver: &mut Receiver<Upstream>,
    chunk: Option<Result<Bytes, axum::Error>>,
) -> Result<(), String> {
    match chunk {
        Some(Ok(bytes)) => receiver.push(&bytes),
        Some(Err(error)) => return Err(error.to_string()),
        None => return Err("the target closed the stream".into()),
    }
    Ok(())
}

/// Of a region that was removed nothing is noted: it counts for nothing, and another life may have its name.
fn hear(
    node: &LocalRegion,
    source: &mut Source,
    sender: &mut Sender,
    clock: &mut TargetClock,
    message: Upstream,
) -> Result<(), String> {
    let (now, target) = (node.host.clock.now(), source.target());
    if node.catalog().regions.is_removed(target) {
        let heard = source.on_frame(message, now);
        return heard.map(drop).map_err(|e| e.to_string());
    }
    node.peers.heard(target, now.elapsed);
    let me = &node.raft.identity.region;
    if let Upstream::Ping(ping) = &message {
        if let Some(round_trip) = clock.round_trip(ping, now.elapsed) {
            sender.on_round_trip(round_trip, now.elapsed);
        }
        node.peers.read_clock(target, clock.on_ping(ping, now), now);
        let regions = node.catalog().regions.present().count();
        let failover_after = node.host.config.failover_after.as_duration();
        let knowledge = node.peers.knowledge();
        // An older target names no pong, and gets heartbeats as often as it expects.
        if ping.last_pong > 0 {
            let pace = Pace::of(
                &knowledge,
                [me, source.target_region()],
                regions,
                failover_after,
            );
            source.defer_gossip(pace.wait_max);
        } else if let Some(row) = knowledge.hearing_of(me) {
            clock.on_own_beat(row.beat, now.elapsed);
        }
    }
    if let Some(ack) = source.on_frame(message, now).map_err(|e| e.to_string())? {
        if let Some(row) = ack.hearing.iter().find(|row| row.region == *me) {
            clock.on_echoed_beat(row.beat);
        }
        node.peers.learn(|knowledge| {
            knowledge.learn(target, &ack.vector);
            knowledge.learn_matrix(&ack.known);
            knowledge.learn_hearing(&ack.hearing);
        });
    }
    Ok(())
}

/// What is told of entries that were handed to a link's connection.
struct Shipped {
    /// `from:to`.
    link: String,
    /// Entries of other regions that were counted.
    relayed: u64,
}

impl Shipped {
    fn to(node: &LocalRegion, target: &RegionName) -> Shipped {
        Shipped {
            link: format!("{}:{target}", node.raft.identity.region),
            relayed: 0,
        }
    }

    fn tell(
        &mut self,
        node: &LocalRegion,
        source: &Source,
        batch: &Batch,
        began: Option<UnixNanos>,
    ) {
        let relayed = source.relayed() - self.relayed;
        if relayed > 0 {
            self.relayed += relayed;
            node.host
                .metrics
                .entries(&self.link, EntryResult::Relayed, relayed);
        }
        // Entries are looked into for traces alone.
        let Some(began) = began else { return };
        let mut rest = batch.entries.clone();
        let entries = std::iter::from_fn(|| wire::next_frame(&mut rest));
        let requests = entries.filter_map(|frame| wire::decode_origin(&frame).ok()?.trace);
        let traces = node.host.metrics.traces();
        traces.shipped(requests, began, &self.link);
    }
}

/// The region's log as a link reads it: recent entries from memory, older ones from the disk.
struct RegionLog<'a> {
    node: &'a LocalRegion,
    /// The last arrival that is told.
    last: u64,
    sending_turn: &'a RefCell<SendingTurn>,
    /// Taken at the first read from disk.
    turn: OnceCell<(Reservation, MutexGuard<'a, ()>)>,
}

impl RegionLog<'_> {
    /// Reads from disk, one link at a time. `first` is the arrival index of the first entry, or 0 if unknown.
    /// `None` if large work took the memory during the wait for other links.
    fn load<T>(&self, first: u64, read: impl FnOnce() -> T) -> Option<T> {
        let node = self.node;
        let bytes: usize = self.sending_turn.borrow().loading_bytes(node, first);
        node.host.surroundings.work.run_here(|| {
            self.turn.get_or_init(move || {
                let turn = node
                    .peers
                    .log_turn
                    .lock()
                    .unwrap_or_else(PoisonError::into_inner);
                (node.host.memory.charge(Pool::Replication, bytes), turn)
            });
            let is_late: bool = self.sending_turn.borrow().has_lost_room(node, first);
            (!is_late).then(read)
        })
    }
}

impl Log for RegionLog<'_> {
    type Error = StoreError;

    fn end(&self) -> u64 {
        self.node
            .raft
            .published
            .arrival()
            .min(self.last)
            .saturating_add(1)
    }

    fn start_for(&self, vector: &VersionVector) -> Result<u64, StoreError> {
        let work = self.node.host.surroundings.work;
        work.run_here(|| self.node.raft.log.start_for(vector))
    }

    fn read(
        &self,
        from: u64,
        max_bytes: usize,
        visit: &mut dyn FnMut(Arrived) -> bool,
    ) -> Result<u64, StoreError> {
        let end = self.end();
        // Every member has what has left the log.
        let from = from.max(self.node.raft.published.retained().dropped + 1);
        let (mut next, mut bytes) = (from, 0);
        let mut show = |arrival: Arrival| {
            // Entries of a group being committed are on the disk before they are published: not yet.
            if arrival.index >= end || bytes > max_bytes {
                return false;
            }
            let Arrival {
                index,
                dot,
                sender,
                frame,
            } = arrival;
            bytes += frame.len();
            let goes_on = visit(Arrived {
                arrival: index,
                dot,
                sender,
                frame,
            });
            if goes_on {
                next = index + 1;
            }
            goes_on && bytes <= max_bytes
        };
        let work = self.node.host.surroundings.work;
        match self.node.raft.published.tail(from, max_bytes) {
            Some(recent) => {
                let largest = recent.iter().map(|arrival| arrival.frame.len()).max();
                work.run_sized(largest.unwrap_or_default(), || {
                    for arrival in recent {
                        if !show(arrival) {
                            break;
                        }
                    }
                });
            }
            None => {
                // A scan loads an entry before it shows it, so it ends before the next large or unpublished one.
                let large = &self.node.raft.published.large;
                let stop: u64 = large
                    .first_from(from + 1)
                    .map_or(end, |header| header.index.min(end));
                let mut show_until_stop = |arrival: Arrival| {
                    let has_next: bool = arrival.index + 1 < stop;
                    show(arrival) && has_next
                };
                self.load(from, || self.node.raft.log.read(from, &mut show_until_stop))
                    .transpose()?;
            }
        }
        Ok(next)
    }

    fn header(&self, position: u64) -> Option<Arrived> {
        let header: Header = self.node.raft.published.large.at(position)?;
        Some(Arrived {
            arrival: position,
            dot: header.dot,
            sender: header.sender,
            frame: Bytes::new(),
        })
    }

    fn may_read(&self, position: u64) -> bool {
        let first: u64 = position.max(self.node.raft.published.retained().dropped + 1);
        self.sending_turn.borrow_mut().permits(self.node, first)
    }

    fn entry(&self, dot: Dot) -> Result<Option<Bytes>, StoreError> {
        let header: Option<Header> = self.node.raft.published.large.of(dot);
        let index: u64 = header.map_or(0, |header| header.index);
        if !self.sending_turn.borrow_mut().permits(self.node, index) {
            // The target asks again.
            return Ok(None);
        }
        let arrival = self
            .load(index, || self.node.raft.log.entry(dot))
            .unwrap_or(Ok(None))?;
        let arrival = arrival.filter(|arrival| arrival.index <= self.last);
        Ok(arrival.map(|arrival| arrival.frame))
    }

    fn vector(&self) -> VersionVector {
        (*self.node.vector()).clone()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use atoll_core::collection::Rules;
    use atoll_core::intent::{Action, Intent};
    use atoll_core::{CollectionSpec, DataType, Policy, StoreId, Timestamp, UpdateDelete, Value};
    use atoll_replication::message::{Carries, LINK_VERSION};
    use atoll_store::engine::HUGE_VALUE_BYTES;
    use atoll_store::{Command, Request};
    use futures_util::FutureExt as _;

    use super::*;
    use crate::fixture::Fixture;

    /// Returns the entry's arrival index.
    async fn write_huge_entry(eu: &Fixture) -> u64 {
        let collections = vec![CollectionSpec {
            name: "pages".parse().unwrap(),
            data_type: DataType::Register,
            policy: Policy::LastWriterWins,
            update_delete: UpdateDelete::UpdateWins,
            rules: Rules::default(),
        }];
        eu.commit(Command::Configure { collections }).await;
        let value = Value::json(format!("\"{}\"", "x".repeat(1_000_000)));
        let put = |key: u8| {
            Intent::new(
                "pages".parse().unwrap(),
                key.to_string().parse().unwrap(),
                Action::Put(value.clone()),
            )
        };
        let requests = vec![Request::new((0..17_u8).map(put).collect())];
        let now: Timestamp = eu.host.clock.timestamp();
        eu.commit(Command::Write { now, requests }).await;
        eu.raft.published.arrival()
    }

    #[tokio::test]
    async fn a_huge_entry_is_loaded_only_with_memory_and_by_one_link_at_a_time() {
        let eu = Fixture::small().await;
        let index: u64 = write_huge_entry(&eu).await;
        assert!(eu.raft.reading_turn(index + 1).await.is_none());
        assert!(eu.raft.reading_turn(index).await.is_some());

        let node = LocalRegion::new(Arc::clone(&eu.host), Arc::clone(&eu.raft)).unwrap();
        let sending_turn = RefCell::<SendingTurn>::default();
        let open = || RegionLog {
            sending_turn: &sending_turn,
            node: &node,
            last: u64::MAX,
            turn: OnceCell::new(),
        };
        let memory = &eu.host.memory;
        let dot: Dot = open().header(index).unwrap().dot;
        let write: Reservation = memory.reserve_replicated(3 * HUGE_VALUE_BYTES).await;
        assert!(!open().may_read(index));
        let mut next_write = Box::pin(memory.reserve_replicated(3 * HUGE_VALUE_BYTES));
        assert!(next_write.as_mut().now_or_never().is_none());
        assert!(open().entry(dot).unwrap().is_none());
        // A scan ends before the huge entry.
        assert_eq!(open().read(1, usize::MAX, &mut |_| true).unwrap(), index);
        drop(write);

        let log: RegionLog<'_> = open();
        assert!(log.may_read(index));
        assert_eq!(log.read(index, 1, &mut |_| true).unwrap(), index + 1);
        assert!(memory.reserved_bytes(Pool::Replication) > 3 * HUGE_VALUE_BYTES);
        assert!(node.peers.log_turn.try_lock().is_err());
        drop(log);
        assert!(memory.reserved_bytes(Pool::Replication) < HUGE_VALUE_BYTES);

        // A turn that the link does not release expires.
        assert!(next_write.as_mut().now_or_never().is_none());
        let mut unused: SendingTurn = sending_turn.take();
        unused.changed().await;
        assert!(matches!(unused, SendingTurn::Free));
        drop(next_write.await);
    }

    /// Caught: a thief of a removed region's certificate read on under the name of another one.
    #[test]
    fn a_puller_is_who_its_certificate_says() {
        let mut regions = Regions::default();
        for (replica, name) in [(1, "eu"), (2, "us")] {
            regions.admit(
                ReplicaId(replica),
                name.parse().unwrap(),
                Timestamp(replica),
            );
        }
        let greets = |shown: Option<&str>, region: &str, replica: u64| {
            let shown: Option<RegionName> = shown.map(|name| name.parse().unwrap());
            let hello = Hello {
                version: u32::from(LINK_VERSION),
                store: StoreId(1),
                region: region.parse().unwrap(),
                replica: ReplicaId(replica),
                vector: VersionVector::new(),
                carries: Carries::Everything,
                credit_bytes: 0,
                pruned: Vec::new(),
                stamps: Vec::new(),
                multiplexes: false,
            };
            check(&hello, shown.as_ref(), &regions)
        };
        assert_eq!(greets(Some("us"), "us", 2), Ok(()));
        assert_eq!(greets(Some("us"), "us", 3), Ok(()), "a new life");
        assert_eq!(greets(None, "us", 2), Ok(()), "without certificates");
        for (region, replica, said) in [
            (
                "eu",
                1,
                "a certificate of region us requested replication as region eu",
            ),
            ("us", 1, "with the replica id of region eu"),
        ] {
            let refused = greets(Some("us"), region, replica).unwrap_err();
            assert!(refused.contains(said), "{refused}");
        }
    }
}
