//! The pulling end's one task: takes in what all links bring, hands on what may be applied, acknowledges what
//! was. What comes and goes is up to [`super::pulls`].

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{mpsc, watch};

use atoll_core::{Level, RegionName, ReplicaId, VersionVector};
use atoll_node_host::memory::Pool;
use atoll_replication::Now;
use atoll_replication::cadence::TICK;
use atoll_replication::clock::PeerClock;
use atoll_replication::delivery::{InboxLimits, LinkId};
use atoll_replication::frame::Encoder;
use atoll_replication::inbox::Inbox;
use atoll_replication::knowledge::Revisions;
use atoll_replication::membership::Joining;
use atoll_replication::message::{Ack, Batch, Carries, Downstream, Heartbeat, Pong, Upstream};
use atoll_replication::mux::{Sender, Signal};
use atoll_replication::proof::Proofs;

use super::dial::{Arrival, Event, Received};
use super::measuring::Meter;
use super::parking::Parking;
use super::proposing::{NotApplied, UnderWay, end_of};
use super::pulls::Pulls;
use super::turn::Turn;
use crate::node::LocalRegion;
use crate::peers::Proved;
use atoll_node_host::config::AskAfter;
use atoll_node_host::telemetry::EntryResult;
use atoll_node_raft::published::Incarnation;

const EVENTS_QUEUED: usize = 256;
/// When entries are proposed again, to a leader that is not sure of its followers yet, and after a failure.
const CONFIRMED_EVERY: Duration = Duration::from_millis(20);
const FAILED_AGAIN_AFTER: Duration = Duration::from_millis(200);

pub(super) struct Open {
    pub(super) link: LinkId,
    pub(super) upstream: mpsc::Sender<Bytes>,
    /// What it was greeted with.
    pub(super) carries: Carries,
    pub(super) pruned: Vec<ReplicaId>,
    pub(super) source: Option<ReplicaId>,
    pub(super) clock: PeerClock,
    pub(super) consumed: u64,
    pub(super) revision: u64,
    pub(super) revisions: Revisions,
    /// Whether the last tick sent no clock probe.
    pub(super) skipped_probe: bool,
    /// Whether a batch has partly arrived.
    pub(super) is_mid_batch: bool,
    pub(super) sender: Sender,
}

#[derive(Default)]
pub(super) struct Link {
    pub(super) open: Option<Open>,
    pub(super) meter: Meter,
}

pub(crate) struct Inbound {
    pub(super) node: Arc<LocalRegion>,
    /// Whose links these are.
    pub(super) incarnation: Incarnation,
    pub(super) inbox: Inbox,
    pub(super) parking: Parking,
    pub(super) turn: Turn,
    encoder: Encoder,
    pub(super) pulls: Pulls,
    events: mpsc::Receiver<Event>,
    pub(super) leads: watch::Receiver<bool>,
    pub(super) links: BTreeMap<RegionName, Link>,
    pub(super) under_way: Option<UnderWay>,
    pub(super) retry_at: Option<Duration>,
    pub(super) ticked_at: Duration,
    pub(super) stable_at: Duration,
    pub(super) trimmed_at: Duration,
    pub(super) stable: VersionVector,
    pub(super) proofs: Proofs,
    /// Present while the disk is full.
    pub(super) reserve: Option<atoll_replication::reserve::Reserve>,
}

impl Inbound {
    /// Pulls while `leads` says that this node leads its region.
    pub(crate) fn new(node: Arc<LocalRegion>, leads: watch::Receiver<bool>) -> Self {
        let incarnation = node.raft.published.incarnation();
        node.introduce(incarnation);
        let (to_here, events) = mpsc::channel(EVENTS_QUEUED);
        Inbound {
            incarnation,
            inbox: inbox(&node),
            parking: Parking::default(),
            turn: Turn::new(node.host.memory.clone(), node.host.surroundings.work),
            encoder: Encoder::new(),
            pulls: Pulls::new(Arc::clone(&node), to_here),
            events,
            leads,
            links: BTreeMap::new(),
            under_way: None,
            retry_at: None,
            ticked_at: Duration::ZERO,
            stable_at: Duration::ZERO,
            trimmed_at: Duration::ZERO,
            stable: VersionVector::new(),
            proofs: Proofs::default(),
            reserve: None,
            node,
        }
    }

    /// Runs until it is dropped.
    pub(crate) async fn run(mut self) {
        let mut progress = self.node.raft.published.progress();
        let mut led = false;
        // Postponing a timer takes no lock, unlike replacing it.
        let mut timer = std::pin::pin!(tokio::time::sleep(Duration::ZERO));
        loop {
            let is_elected = *self.leads.borrow_and_update();
            let is_replaying = is_elected && !self.has_current_state();
            let leads = is_elected && !is_replaying && !self.node.raft.is_restoring();
            if self.follow_incarnation() || leads != led {
                led = leads;
                self.take_over(leads);
            }
            self.pass_turn();
            self.propose();
            self.speak();
            timer
                .as_mut()
                .reset(tokio::time::Instant::now() + self.until_next());
            tokio::select! {
                event = self.events.recv() => match event {
                    Some(event) => {
                        self.note_applied();
                        self.take(event);
                        while let Ok(event) = self.events.try_recv() {
                            self.take(event);
                        }
                    }
                    None => return,
                },
                // Otherwise the region's own writes can wait until something else wakes this task.
                changed = progress.changed(), if self.inbox.waiting().0 > 0 => {
                    if changed.is_err() { return }
                    self.note_applied();
                }
                ended = end_of(&mut self.under_way) => {
                    self.under_way = None;
                    self.turn.on_proposal_end();
                    self.note_applied();
                    if let Err(why) = ended {
                        self.propose_again(&why);
                    }
                }
                unpacked = self.turn.granted() => {
                    self.note_applied();
                    if let Some(batch) = unpacked {
                        self.unpark(batch);
                    }
                }
                changed = self.leads.changed() => if changed.is_err() { return },
                true = self.node.raft.group.await_takeover(), if is_replaying => {}
                () = &mut timer => self.note_applied(),
            }
            self.tick();
        }
    }

    /// Whether this leader has applied its log. Links wait for that, because stamps of an older state would hide a rollback.
    fn has_current_state(&self) -> bool {
        self.node.raft.group.has_taken_over()
    }

    /// Whether the region has begun anew, or finished its copy: links start over then.
    fn follow_incarnation(&mut self) -> bool {
        let now = self.node.raft.published.incarnation();
        if now.replica != self.incarnation.replica {
            self.node.introduce(now);
            self.stable = VersionVector::new();
        }
        std::mem::replace(&mut self.incarnation, now) != now
    }

    fn propose_again(&mut self, why: &NotApplied) {
        self.turn.release();
        let after = match why {
            NotApplied::NotLeading => CONFIRMED_EVERY,
            NotApplied::Failed(_) => {
                tracing::warn!(%why, "cannot apply log entries from other regions; retrying");
                FAILED_AGAIN_AFTER
            }
            NotApplied::FromRemoved => return self.turn_away_removed(),
        };
        self.inbox.proposal_failed();
        self.retry_at = Some(self.now() + after);
    }

    /// A new leader starts from the region's vector; what an old one has proposed meets it in apply, where
    /// the vector drops the second copy.
    fn take_over(&mut self, leads: bool) {
        for from in self.pulls.end_all() {
            self.end(&from);
        }
        self.under_way = None;
        self.retry_at = None;
        self.inbox = inbox(&self.node);
        self.parking = Parking::default();
        self.turn = Turn::new(
            self.node.host.memory.clone(),
            self.node.host.surroundings.work,
        );
        self.proofs = Proofs::default();
        self.node.peers.prove(Proved::default());
        if leads {
            self.supervise();
        }
    }

    /// Has links come and go, if this node leads.
    pub(super) fn supervise(&mut self) {
        if !*self.leads.borrow() || !self.has_current_state() {
            return;
        }
        let changes = self.pulls.supervise();
        for from in &changes.ended {
            self.end(from);
        }
        for (from, carries) in changes.carry {
            let Some(link) = self.links.get_mut(&from) else {
                continue;
            };
            let Some(open) = link.open.as_ref() else {
                continue;
            };
            if let Some(source) = open.source {
                self.inbox.carry(open.link, carries);
                link.meter.is_of(source, carries);
            }
        }
    }

    fn end(&mut self, from: &RegionName) {
        if let Some(Link {
            open: Some(open), ..
        }) = self.links.remove(from)
        {
            self.inbox.close(open.link);
        }
    }

    pub(super) fn now(&self) -> Duration {
        self.node.host.clock.elapsed()
    }

    fn until_next(&self) -> Duration {
        let now = self.now();
        let wakes = [
            Some(self.ticked_at + TICK),
            self.retry_at,
            self.inbox.wakeup(now),
        ];
        let next = wakes.into_iter().flatten().min().unwrap_or(now + TICK);
        next.saturating_sub(now)
    }

    fn take(&mut self, event: Event) {
        match event {
            Event::Opened {
                from,
                link,
                upstream,
            } => self.greet(&from, link, upstream),
            Event::Received {
                from,
                link,
                received,
            } => self.on_received(&from, link, received),
            Event::Closed { from, link } => {
                self.inbox.close(link);
                if let Some(known) = self.links.get_mut(&from)
                    && known.open.as_ref().is_some_and(|open| open.link == link)
                {
                    known.open = None;
                }
            }
        }
    }

    /// Queues a frame; a connection that takes none is about to end, and its next Hello says it all again.
    pub(super) fn say(&mut self, from: &RegionName, message: &Upstream) -> bool {
        let frame = self.encoder.encode(message);
        let open = self.links.get_mut(from).and_then(|link| link.open.as_mut());
        let Some(open) = open.filter(|open| open.upstream.capacity() > 0) else {
            return false;
        };
        open.sender.push_control(frame);
        true
    }

    fn connection(&mut self, from: &RegionName, link: LinkId) -> Option<&mut Open> {
        let open = self.links.get_mut(from)?.open.as_mut();
        open.filter(|open| open.link == link)
    }

    fn on_received(&mut self, from: &RegionName, link: LinkId, received: Received) {
        let Received {
            bytes,
            is_mid_batch,
            inputs,
        } = received;
        let now = self.node.host.clock.now();
        if let Some(open) = self.connection(from, link) {
            open.is_mid_batch = is_mid_batch;
            self.inbox.on_bytes(link, bytes, is_mid_batch, now.elapsed);
        }
        for input in inputs {
            // Any message can close the connection.
            let Some(open) = self.connection(from, link) else {
                return;
            };
            match input {
                Arrival::Signal(Signal::Switch) => {
                    open.sender.switch();
                    self.inbox.allow_speed_tests(link);
                }
                Arrival::Signal(Signal::PaddingEnd) => {
                    self.inbox.on_speed_test_end(link, now.elapsed);
                }
                Arrival::Signal(signal) => open.sender.on_signal(signal, now.elapsed),
                Arrival::Message(message) => self.hear(from, link, message, now),
                Arrival::LargeBatch(frame) => self.park(from, link, frame),
            }
        }
        self.note_alive(from, link, now);
    }

    /// Any bytes show that a link is alive, even if they complete no message.
    fn note_alive(&mut self, from: &RegionName, link: LinkId, now: Now) {
        let open = self.links.get(from).and_then(|known| known.open.as_ref());
        let Some(open) = open.filter(|open| open.link == link) else {
            return;
        };
        if let Some(source) = open.source {
            self.node.peers.heard(source, now.elapsed);
            // A region that copies, is full or cannot commit passes nothing on, so the others are to link around it.
            let is_in_the_way = open.carries == Carries::Everything
                && (self.node.raft.full_disk().is_some() || !self.node.raft.group.can_commit());
            if !self.incarnation.is_copying && !is_in_the_way {
                self.pulls.heard(from, now.elapsed);
            }
        }
    }

    fn hear(&mut self, from: &RegionName, link: LinkId, message: Downstream, now: Now) {
        match message {
            Downstream::Welcome(welcome) => self.welcomed(from, welcome, now),
            Downstream::Batch(_) if self.incarnation.is_copying => {}
            Downstream::Batch(batch) => match self.parking.pass(link, batch) {
                Some(batch) => self.receive(from, link, &batch, now),
                None => self.count_parked(from, link),
            },
            Downstream::Heartbeat(heartbeat) => self.beaten(from, link, &heartbeat, now),
            Downstream::Pong(pong) => self.timed(from, &pong, now),
            Downstream::Ephemeral(messages) => {
                if let Some(source) = self.connection(from, link).and_then(|open| open.source) {
                    self.node.ephemeral.take_ephemeral(&messages, Some(source));
                }
            }
        }
    }

    pub(super) fn receive(&mut self, from: &RegionName, link: LinkId, batch: &Batch, now: Now) {
        if let Some(why) = self.why_too_new(batch) {
            return self.refuse(from, why.into());
        }
        let work = self.node.host.surroundings.work;
        let validate = || self.inbox.on_batch(link, batch, now.elapsed);
        match work.run_sized(batch.entries.len(), validate) {
            // A connection's first batch creates the series, even with a count of zero.
            Ok(received) if received.duplicates == 0 && self.inbox.consumed(link) > 0 => {}
            Ok(received) => {
                let name = self.node.board.name(from);
                let count = received.duplicates as u64;
                self.node
                    .host
                    .metrics
                    .entries(&name, EntryResult::Duplicate, count);
            }
            Err(poison) => {
                let name = self.node.board.name(from);
                self.node
                    .host
                    .metrics
                    .entries(&name, EntryResult::Quarantined, 1);
                let catalog = self.node.catalog();
                let which = poison.dot.map_or_else(String::new, |dot| {
                    let origin = self.node.origin_shown(&catalog.regions, dot.replica);
                    format!(" ({origin}:{})", dot.seq)
                });
                let why = format!(
                    "{name} delivered {poison}{which}; upgrade this region or repair the source, then resume the link"
                );
                self.stop(from, why);
            }
        }
    }

    /// Why a batch must not enter the Raft log yet: followers that cannot read it would take nothing after it either,
    /// and the region could lose its majority. That happens when a node is rolled back while the level rises elsewhere.
    fn why_too_new(&self, batch: &Batch) -> Option<String> {
        let level = Level(u8::try_from(batch.min_reader).ok()?);
        if level <= self.node.catalog().level {
            return None;
        }
        let node = self.node.raft.group.follower_below(level)?;
        Some(format!(
            "the store is at feature level {}, which the version on {node} does not support; upgrade that node",
            level.0
        ))
    }

    fn beaten(&mut self, from: &RegionName, link: LinkId, heartbeat: &Heartbeat, now: Now) {
        self.inbox.on_heartbeat(link, heartbeat);
        let Some(known) = self.links.get_mut(from) else {
            return;
        };
        if let Some(lag) = &mut known.meter.lag {
            lag.on_heartbeat(heartbeat, now);
            lag.on_applied(&self.node.vector());
        }
        let Some(source) = known.open.as_ref().and_then(|open| open.source) else {
            return;
        };
        self.node
            .ephemeral
            .take_ephemeral(&heartbeat.ephemeral, Some(source));
        self.pulls.announced(from, source, &heartbeat.vector);
        self.proofs.heard(source, &heartbeat.vector, now.elapsed);
        self.node.peers.learn(|knowledge| {
            knowledge.learn(source, &heartbeat.vector);
            knowledge.learn_matrix(&heartbeat.known);
            knowledge.learn_regions(&heartbeat.regions);
            knowledge.learn_hearing(&heartbeat.hearing);
        });
        self.node.rollback.compare_with_the_past();
    }

    fn timed(&mut self, from: &RegionName, pong: &Pong, now: Now) {
        let Some(Link {
            open: Some(open),
            meter,
        }) = self.links.get_mut(from)
        else {
            return;
        };
        if open.clock.on_pong(pong, now)
            && let (Some(source), Some(offset)) = (open.source, open.clock.offset())
        {
            self.node.peers.read_clock(source, offset, now);
            meter.offset_ms = offset.estimate_ms();
            meter.rtt = open.clock.rtt();
            if let Some(rtt) = meter.rtt {
                self.inbox.on_round_trip(open.link, rtt, now.elapsed);
            }
            if let Some(rtt) = open.clock.rtt_last() {
                self.pulls.direct.record_round_trip(from, rtt);
                self.node.host.metrics.rtt(&self.node.board.name(from), rtt);
                let path = self.node.host.traffic.path(from);
                path.record_rtt(rtt);
                open.sender.on_round_trip(rtt, now.elapsed);
                // Acknowledgements stay compressed under a bandwidth limit.
                open.sender.limit_fragments(path.piece_bytes());
            }
        }
    }

    fn note_applied(&mut self) {
        let Some(vector) = &self.node.raft.published.vector_of(self.incarnation) else {
            return;
        };
        let now = self.now();
        self.inbox.applied(vector, now);
        let me = self.incarnation.replica;
        self.node
            .peers
            .learn(|knowledge| knowledge.learn(me, vector));
        for link in self.links.values_mut() {
            if let Some(lag) = &mut link.meter.lag {
                lag.on_applied(vector);
            }
        }
    }

    pub(super) fn source_of(&self, link: LinkId) -> Option<RegionName> {
        let mut links = self.links.iter();
        let its = links.find(|(_, known)| known.open.as_ref().is_some_and(|o| o.link == link));
        its.map(|(from, _)| from.clone())
    }

    /// Tells the sources what there is to tell.
    fn speak(&mut self) {
        let now = self.now();
        for (link, message) in self.inbox.say(now) {
            if let Some(from) = self.source_of(link) {
                tracing::debug!(%from, request = ?message, "requesting a change of delivery");
                self.say(&from, &message);
            }
        }
        for (link, bytes) in self.inbox.take_speed_tests() {
            if let Some(from) = self.source_of(link)
                && let Some(open) = self.connection(&from, link)
            {
                open.sender.request_padding(bytes);
            }
        }
        self.acknowledge(&[]);
        // Everything since the last call shares one packet.
        for open in self
            .links
            .values_mut()
            .filter_map(|link| link.open.as_mut())
        {
            while let Ok(permit) = open.upstream.try_reserve()
                && let Some(chunk) = open.sender.next_chunk(now)
            {
                permit.send(chunk);
            }
        }
    }

    /// Acknowledges on every link that brought something since; on those from `gossip`, also where there is news of
    /// other regions.
    pub(super) fn acknowledge(&mut self, gossip: &[RegionName]) {
        let may_have_news = |open: &Open| {
            open.source.is_some()
                && (!gossip.is_empty() || self.inbox.consumed(open.link) != open.consumed)
        };
        let links = self
            .links
            .iter()
            .filter(|(_, link)| link.open.as_ref().is_some_and(may_have_news));
        let links: Vec<RegionName> = links.map(|(from, _)| from.clone()).collect();
        for from in links {
            let Some(open) = self.links.get(&from).and_then(|link| link.open.as_ref()) else {
                continue;
            };
            let consumed = self.inbox.consumed(open.link);
            let knowledge = self.node.peers.knowledge();
            let (revision, revisions) = (knowledge.revision(), knowledge.revisions());
            let news = gossip.contains(&from) && revision != open.revision;
            if consumed == open.consumed && !news {
                continue;
            }
            let (known, hearing) = if news {
                (knowledge.matrix(), knowledge.hearing())
            } else {
                (Vec::new(), Vec::new())
            };
            drop(knowledge);
            let vector = (*self.node.vector()).clone();
            let ack = Upstream::Ack(Ack {
                vector,
                consumed_bytes: consumed,
                known,
                hearing,
            });
            if self.say(&from, &ack)
                && let Some(open) = self
                    .links
                    .get_mut(&from)
                    .and_then(|link| link.open.as_mut())
            {
                open.consumed = consumed;
                if news {
                    (open.revision, open.revisions) = (revision, revisions);
                }
            }
        }
    }
}

impl LocalRegion {
    /// Forgets all that was learned under another replica id.
    fn introduce(&self, incarnation: Incarnation) {
        let vector = self
            .raft
            .published
            .vector_of(incarnation)
            .unwrap_or_default();
        let me = (incarnation.replica, self.raft.identity.region.clone());
        self.peers.learn(|knowledge| {
            knowledge.begin_anew(me.0);
            knowledge.learn(me.0, &vector);
            knowledge.learn_regions([&me]);
        });
        *self.members.joining() = Joining::default();
    }
}

fn inbox(node: &LocalRegion) -> Inbox {
    let ask_after = match node.host.config.ask_after {
        AskAfter::Some(after) => Some(after),
        AskAfter::Never => None,
    };
    let (most, pool_bytes) = (
        InboxLimits::default(),
        node.host.memory.capacity(Pool::Replication),
    );
    let limits = InboxLimits {
        ask_after,
        waiting_bytes: most.waiting_bytes.min(pool_bytes / 2),
        ..most
    };
    Inbox::new((*node.vector()).clone(), limits)
}
