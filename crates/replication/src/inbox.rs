//! The receiving end of all links of one region: what may be applied next, in causal order, once.
//!
//! An entry is ready when its sequence is next for its origin and its dependencies are covered by what is
//! applied or scheduled before it; until then it waits in a bounded room. Scheduled entries are kept until
//! they are applied, so a failed proposal is offered again. Entries of every link meet here; the vector drops
//! the second copy. A poison entry stops its own link and nothing else.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use atoll_core::wire::{BadFrame, EntryFrame, decode_header};
use atoll_core::{Dot, Entry, ReplicaId, Timestamp, TraceContext, VersionVector};

use crate::asks::Asks;
use crate::backlog::Backlogs;
use crate::delivery::{InboxLimits, LinkId, Poison, Ready, Received};
use crate::hedging::Hedging;
use crate::message::{Batch, Carries, Heartbeat, Resume, Upstream, Want};
use crate::room::{Gap, Item, Room, first_missing};
use crate::routes::{Routes, Told};

/// How long parked batches can delay the restart of their link, which would send them again.
const PARKED_RESUME_AFTER: Duration = Duration::from_secs(30);
/// How long an arriving dependency can delay a restart. Until then, the link has no credit to deliver that dependency itself.
const AWAITED_RESUME_AFTER: Duration = Duration::from_secs(5);
/// A decoded entry takes up to about this many times the size of its frame.
const DECODED_FACTOR: usize = 10;

#[derive(Debug)]
struct Link {
    sender: ReplicaId,
    /// Entries that came and are neither applied nor lost, and their bytes.
    queued: usize,
    queued_bytes: usize,
    /// See [`Inbox::set_parked`].
    parked_bytes: usize,
    consumed: u64,
    /// Since when it lost entries for want of room: what is early is not kept until it resumes.
    behind_since: Option<Duration>,
    /// Bytes of entries lost: given back as credit when it resumes, so that it does not go on in vain.
    lost: u64,
    /// The dependency of a lost entry that exceeds the whole room, and would be lost again without it.
    awaited: Option<Dot>,
    /// Whether it has not said yet what it has: it brings that first.
    is_new: bool,
}

/// The receiving end of all links of one region.
#[derive(Debug)]
pub struct Inbox {
    limits: InboxLimits,
    applied: VersionVector,
    /// `applied`, what is in flight, and what is ready.
    scheduled: VersionVector,
    ready: VecDeque<Item>,
    ready_bytes: usize,
    in_flight: VecDeque<Item>,
    room: Room,
    /// The origins whose waiters are to be woken. Empty between calls, and kept for its allocation.
    advanced: Vec<ReplicaId>,
    links: BTreeMap<LinkId, Link>,
    routes: Routes,
    asks: Asks,
    hedging: Hedging,
    backlogs: Backlogs,
    arrivals: u64,
    urgent_origin: Option<ReplicaId>,
}

impl Inbox {
    /// The inbox of a region that has applied `applied`.
    #[must_use]
    pub fn new(applied: VersionVector, limits: InboxLimits) -> Self {
        let routes = Routes::new(limits.prune_after, limits.graft_after);
        Inbox {
            limits,
            scheduled: applied.clone(),
            applied,
            ready: VecDeque::new(),
            ready_bytes: 0,
            in_flight: VecDeque::new(),
            room: Room::default(),
            advanced: Vec::new(),
            links: BTreeMap::new(),
            routes,
            asks: Asks::default(),
            hedging: Hedging::default(),
            backlogs: Backlogs::default(),
            arrivals: 0,
            urgent_origin: None,
        }
    }

    /// The vector to greet or resume a source with: all that is applied or scheduled.
    #[must_use]
    pub fn vector(&self) -> &VersionVector {
        &self.scheduled
    }

    /// The origins that open links bring: what a link that is to come quietly is to leave out.
    #[must_use]
    pub fn brought(&self) -> Vec<ReplicaId> {
        self.routes.brought(None).into_iter().collect()
    }

    /// A link was welcomed by `sender`, which was greeted with these origins to leave out.
    pub fn open(
        &mut self,
        link: LinkId,
        sender: ReplicaId,
        carries: Carries,
        pruned: &[ReplicaId],
    ) {
        self.links.insert(
            link,
            Link {
                sender,
                queued: 0,
                queued_bytes: 0,
                parked_bytes: 0,
                consumed: 0,
                behind_since: None,
                lost: 0,
                awaited: None,
                is_new: true,
            },
        );
        self.routes.open(link, sender, carries, pruned);
    }

    /// A link is gone. What it brought stays.
    pub fn close(&mut self, link: LinkId) {
        self.links.remove(&link);
        self.routes.close(link);
        self.hedging.close(link);
    }

    /// From now on the link is to carry something else: [`Inbox::say`] tells it.
    pub fn carry(&mut self, link: LinkId, carries: Carries) {
        self.routes.carry(link, carries);
    }

    /// Bytes arrived on a link, and may have left a batch unfinished. Call this before passing on the messages in those bytes.
    pub fn on_bytes(&mut self, link: LinkId, bytes: usize, is_mid_batch: bool, now: Duration) {
        self.hedging.on_bytes(link, bytes as u64, is_mid_batch, now);
        // The link stays busy, so that no request is repeated whose response may be parked.
        let parked_bytes: usize = self.parked_bytes(link);
        self.hedging.on_batch(link, parked_bytes, now);
    }

    /// Sets the size of the batches that have arrived on a link, but wait for memory before [`Inbox::on_batch`].
    pub fn set_parked(&mut self, link: LinkId, bytes: usize, now: Duration) {
        if let Some(state) = self.links.get_mut(&link) {
            state.parked_bytes = bytes;
            self.hedging.on_batch(link, bytes, now);
        }
    }

    fn parked_bytes(&self, link: LinkId) -> usize {
        self.links.get(&link).map_or(0, |state| state.parked_bytes)
    }

    /// Records a link's shortest recent round trip.
    pub fn on_round_trip(&mut self, link: LinkId, round_trip: Duration, now: Duration) {
        self.hedging.on_round_trip(link, round_trip, now);
    }

    /// The link's source can send padding.
    pub fn allow_speed_tests(&mut self, link: LinkId) {
        self.hedging.allow_tests(link);
    }

    /// Sets the store's bandwidth limit for each link, in bytes per second.
    pub fn set_rate_limit(&mut self, rate_limit: Option<u64>) {
        self.hedging.rate_limit = rate_limit;
    }

    /// Names an origin whose entries clients wait for. While its link is full, they are fetched from a faster link, even if no
    /// other entry depends on them.
    pub fn set_urgent_origin(&mut self, origin: Option<ReplicaId>) {
        self.urgent_origin = origin;
    }

    /// The bytes of padding to request from each link. Call this right after [`Inbox::say`], which starts the timing.
    pub fn take_speed_tests(&mut self) -> Vec<(LinkId, u64)> {
        self.hedging.take_tests()
    }

    /// All padding has arrived on a link.
    pub fn on_speed_test_end(&mut self, link: LinkId, now: Duration) {
        self.hedging.on_test_end(link, now);
    }

    /// Whether a link has recently been delivering a large batch.
    #[must_use]
    pub fn is_busy(&self, link: LinkId, now: Duration) -> bool {
        self.hedging.is_busy(link, now)
    }

    /// Whether a busy link is about to deliver the next entry of an origin.
    #[must_use]
    pub fn is_arriving(&self, origin: ReplicaId, now: Duration) -> bool {
        let next = Dot::new(origin, self.scheduled.get(origin) + 1);
        self.routes
            .carriers(next)
            .any(|link| self.is_busy(link, now))
    }

    /// A heartbeat came by a link.
    pub fn on_heartbeat(&mut self, link: LinkId, heartbeat: &Heartbeat) {
        self.routes.announced(link, &heartbeat.vector);
        let Some(state) = self.links.get_mut(&link).filter(|state| state.is_new) else {
            return;
        };
        state.is_new = false;
        let sender = state.sender;
        let own_only = matches!(self.routes.terms(link), Some((Carries::OwnEntries, _)));
        for (origin, to) in heartbeat.vector.iter() {
            if !own_only || origin == sender {
                self.backlogs.announced(origin, to);
            }
        }
    }

    /// A batch came by a link.
    ///
    /// # Errors
    /// [`Poison`]; the entries before it are kept.
    pub fn on_batch(
        &mut self,
        link: LinkId,
        batch: &Batch,
        now: Duration,
    ) -> Result<Received, Poison> {
        let mut received = Received::default();
        let Some(sender) = self.links.get(&link).map(|l| l.sender) else {
            return Ok(received);
        };
        self.hedging.on_batch(link, batch.entries.len(), now);
        let mut rest = batch.entries.clone();
        for _ in 0..batch.count {
            let mut frame = EntryFrame::split(&mut rest).map_err(|error| Poison {
                link,
                dot: None,
                error,
            })?;
            let Header {
                dot,
                brings,
                time,
                trace,
                dependencies,
            } = header(link, &mut frame)?;
            self.arrivals += 1;
            let item = Item {
                dot,
                brings,
                time,
                trace,
                frame,
                link,
                sender,
                number: self.arrivals,
                since: now,
                waited: Duration::ZERO,
            };
            self.receive(item, dependencies, &mut received);
        }
        if !rest.is_empty() {
            let error = BadFrame::Malformed("bytes after the last entry of a batch".into());
            return Err(Poison {
                link,
                dot: None,
                error,
            });
        }
        self.make_room(now, &mut received);
        Ok(received)
    }

    fn receive(&mut self, mut item: Item, dependencies: VersionVector, received: &mut Received) {
        let (link, dot) = (item.link, item.dot);
        if let Some(state) = self.links.get_mut(&link) {
            state.queued += 1;
            state.queued_bytes += item.frame.size();
        }
        if self.scheduled.covers(dot) || self.room.contains(dot) {
            received.duplicates += 1;
            self.routes.second(link, dot.replica, item.frame.size());
            self.consume(&item);
            return;
        }
        self.routes.first(link, dot.replica);
        if !self.is_behind(link) {
            self.backlogs.came(dot.replica, item.since);
        }
        match first_missing(dot, &dependencies, &self.scheduled) {
            None => {
                received.ready += 1;
                item.schedule(&mut self.scheduled, &mut self.advanced);
                let now = item.since;
                self.ready_bytes += item.frame.size();
                // Credit counts frames, so a long queue keeps only those.
                if DECODED_FACTOR * self.ready_bytes > self.limits.waiting_bytes {
                    item.frame.forget();
                }
                self.ready.push_back(item);
                self.wake(now);
            }
            Some(_) if self.is_behind(link) => {
                received.dropped += 1;
                self.lose(&item);
            }
            Some(missing) => {
                received.waiting += 1;
                if item.frame.size() > self.limits.waiting_bytes
                    && let Some(state) = self.links.get_mut(&link)
                {
                    state.awaited = Some(missing);
                }
                self.room.hold(item, dependencies, missing);
            }
        }
    }

    fn wake(&mut self, now: Duration) {
        let counted = self.ready.len();
        self.room.wake(
            &mut self.scheduled,
            &mut self.advanced,
            now,
            &mut self.ready,
        );
        let woken = self.ready.range(counted..);
        self.ready_bytes += woken.map(|item| item.frame.size()).sum::<usize>();
    }

    fn make_room(&mut self, now: Duration, received: &mut Received) {
        for item in self.room.evict(self.limits.waiting_bytes) {
            received.dropped += 1;
            self.lose(&item);
            // Whoever has sent it must send it again; when that link is gone, any of them may be the one.
            let known = self.links.contains_key(&item.link);
            for (&link, state) in &mut self.links {
                if link == item.link || state.sender == item.sender || !known {
                    state.behind_since.get_or_insert(now);
                }
            }
        }
    }

    fn is_behind(&self, link: LinkId) -> bool {
        self.links
            .get(&link)
            .is_some_and(|l| l.behind_since.is_some())
    }

    fn lose(&mut self, item: &Item) {
        if let Some(link) = self.let_go(item) {
            link.lost += item.frame.size() as u64;
        }
    }

    fn consume(&mut self, item: &Item) {
        if let Some(link) = self.let_go(item) {
            link.consumed += item.frame.size() as u64;
        }
    }

    /// An entry is not queued any more; answers its link, unless that is closed.
    fn let_go(&mut self, item: &Item) -> Option<&mut Link> {
        let link = self.links.get_mut(&item.link)?;
        link.queued = link.queued.saturating_sub(1);
        link.queued_bytes = link.queued_bytes.saturating_sub(item.frame.size());
        Some(link)
    }

    /// The entries that [`Inbox::take_ready`] would return, in order.
    pub fn peek_ready(&self) -> impl Iterator<Item = (Dot, &EntryFrame)> {
        let pending = self
            .ready
            .iter()
            .filter(|item| !self.applied.covers(item.dot));
        pending.map(|item| (item.dot, &item.frame))
    }

    /// Hands out what may be applied, in order, up to `bytes_max`; at least one entry if there is any.
    pub fn take_ready(&mut self, bytes_max: usize) -> Vec<Ready> {
        let mut taken = Vec::with_capacity(self.ready.len().min(1024));
        let mut bytes = 0;
        while let Some(item) = self.ready.front() {
            if bytes > 0 && bytes + item.frame.size() > bytes_max {
                break;
            }
            let Some(item) = self.ready.pop_front() else {
                break;
            };
            self.ready_bytes -= item.frame.size();
            if self.applied.covers(item.dot) {
                self.consume(&item);
                continue;
            }
            bytes += item.frame.size();
            taken.push(Ready {
                frame: item.frame.clone(),
                dot: item.dot,
                time: item.time,
                trace: item.trace,
                link: item.link,
                sender: item.sender,
                waited: item.waited,
            });
            self.in_flight.push_back(item);
        }
        taken
    }

    /// The region has committed and applied all of `vector`, by whatever way.
    pub fn applied(&mut self, vector: &VersionVector, now: Duration) {
        self.applied.merge(vector);
        let mut in_flight = std::mem::take(&mut self.in_flight);
        in_flight.retain(|item| {
            let is_applied = self.applied.covers(item.dot);
            if is_applied {
                self.consume(item);
            }
            !is_applied
        });
        self.in_flight = in_flight;
        let ahead = |&(r, seq): &(ReplicaId, u64)| seq > self.scheduled.get(r);
        let advanced: Vec<_> = vector.iter().filter(ahead).collect();
        for &(origin, seq) in &advanced {
            for item in self.room.take_covered(origin, seq) {
                self.consume(&item);
            }
            self.scheduled.raise(Dot::new(origin, seq));
            self.advanced.push(origin);
        }
        self.wake(now);
    }

    /// What was handed out and not applied may not have been committed: it is handed out again.
    pub fn proposal_failed(&mut self) {
        while let Some(item) = self.in_flight.pop_back() {
            self.ready_bytes += item.frame.size();
            self.ready.push_front(item);
        }
    }

    /// Takes nothing more of senders that were removed by force. When something is here that came from one, all that
    /// is not applied is let go, and all links begin anew from there: it may have taken the place of what others bring,
    /// or wait for what is lost. Says whether that was so.
    pub fn turn_away(&mut self, is_removed: impl Fn(ReplicaId) -> bool, now: Duration) -> bool {
        let held = self.ready.iter().chain(&self.in_flight);
        let mut held = held.chain(self.room.items());
        let is_any = held.any(|item| is_removed(item.sender));
        drop(held);
        if is_any {
            self.start_over(now);
        }
        is_any
    }

    fn start_over(&mut self, now: Duration) {
        let mut let_go = self.room.evict(0);
        let_go.extend(self.ready.drain(..).chain(self.in_flight.drain(..)));
        self.ready_bytes = 0;
        for item in &let_go {
            self.lose(item);
        }
        self.scheduled = self.applied.clone();
        for state in self.links.values_mut() {
            state.behind_since.get_or_insert(now);
        }
    }

    /// What to tell the sources now: questions for missing entries, origins to leave out, and where to start
    /// over. Each is returned once.
    pub fn say(&mut self, now: Duration) -> Vec<(LinkId, Upstream)> {
        self.routes.check(&self.scheduled, &mut self.hedging, now);
        self.routes.serve_all(&self.scheduled, now);
        self.resume_links(now);
        let mut said = Vec::new();
        for (link, told) in self.routes.tell() {
            let Some((carries, pruned)) = self.routes.terms(link) else {
                continue;
            };
            let frame = match told {
                Told::UpToDate => continue,
                Told::Prune => Upstream::Prune(pruned),
                Told::Resume => Upstream::Resume(Resume {
                    vector: self.scheduled.clone(),
                    carries,
                    pruned,
                }),
            };
            said.push((link, frame));
        }
        let questions = self.questions(now).into_iter();
        said.extend(questions.map(|(link, want)| (link, Upstream::Want(want))));
        said
    }

    /// Links that lost entries start over when there is room, and after a while in any case: what the others
    /// wait for may be among the lost.
    fn resume_links(&mut self, now: Duration) {
        let is_room = self.room.bytes() <= self.limits.waiting_bytes / 2;
        for (&link, state) in &mut self.links {
            let Some(since) = state.behind_since else {
                continue;
            };
            if state.parked_bytes > 0 && now < since + PARKED_RESUME_AFTER {
                continue;
            }
            if let Some(dot) = state.awaited
                && now < since + AWAITED_RESUME_AFTER
                && !self.scheduled.covers(dot)
                && self
                    .routes
                    .carriers(dot)
                    .any(|other| other != link && self.hedging.is_busy(other, now))
            {
                continue;
            }
            if is_room || now.saturating_sub(since) >= self.limits.ask_interval {
                state.behind_since = None;
                state.awaited = None;
                state.consumed += std::mem::take(&mut state.lost);
                state.is_new = true;
                self.routes.resume(link);
            }
        }
    }

    fn questions(&mut self, now: Duration) -> Vec<(LinkId, Want)> {
        let Some(before) = self
            .limits
            .ask_after
            .and_then(|after| now.checked_sub(after))
        else {
            return Vec::new();
        };
        self.backlogs.forget(&self.scheduled);
        let (mut gaps, interval) = (
            self.room.gaps(&self.scheduled, before),
            self.limits.ask_interval,
        );
        if let Some(urgent) = self.urgent_gap(now)
            && gaps.iter().all(|gap| gap.origin != urgent.origin)
        {
            gaps.push(urgent);
        }
        // The origins that are arriving anyway, each with the only link that may be asked.
        let mut helpers: BTreeMap<ReplicaId, Option<LinkId>> = BTreeMap::new();
        for gap in &mut gaps {
            if let Some(carrier) = self.busy_carrier(gap, now) {
                if self.parked_bytes(carrier) > 0 {
                    // A second copy would wait for the same memory.
                    helpers.insert(gap.origin, None);
                    continue;
                }
                if !self.links.contains_key(&gap.link) {
                    let mut having = self.routes.having(Dot::new(gap.origin, gap.from));
                    gap.link = having.find(|link| *link != carrier).unwrap_or(gap.link);
                }
                let limit = self.hedging.limit(gap, carrier, now);
                helpers.insert(gap.origin, limit.and(Some(gap.link)));
                // A gap covers only the first waiting entry, and a round trip for each would never catch up.
                if now >= gap.since + interval {
                    gap.to = gap.to.max(self.routes.last_announced(gap.link, gap.origin));
                }
                gap.to = gap.to.min(limit.unwrap_or(u64::MAX));
            } else if self.backlogs.is_coming(gap, interval, now) {
                helpers.insert(gap.origin, None);
            }
        }
        let (links, routes) = (&self.links, &self.routes);
        self.asks
            .questions(&gaps, interval, now, &self.hedging, |gap| {
                if let Some(&helper) = helpers.get(&gap.origin) {
                    return Vec::from_iter(helper);
                }
                let brought = links.contains_key(&gap.link).then_some(gap.link);
                let having = routes.having(Dot::new(gap.origin, gap.from));
                brought
                    .into_iter()
                    .chain(having.filter(|&l| Some(l) != brought))
                    .collect()
            })
    }

    /// The entries of the urgent origin that are behind a full link, and that another link has announced.
    fn urgent_gap(&self, now: Duration) -> Option<Gap> {
        let (origin, routes) = (self.urgent_origin?, &self.routes);
        let next = Dot::new(origin, self.scheduled.get(origin) + 1);
        let others = routes
            .having(next)
            .filter(|link| routes.carriers(next).all(|carrier| carrier != *link));
        let link = self.hedging.nearest_testable(others)?;
        let gap = Gap {
            origin,
            from: next.seq,
            to: routes.last_announced(link, origin),
            link,
            since: now,
        };
        let carrier = self.busy_carrier(&gap, now)?;
        (self.hedging.is_full(carrier, now) && !self.room.contains(next)).then_some(gap)
    }

    /// A busy link that will deliver the missing entries. The link that revealed the gap has already passed them.
    fn busy_carrier(&self, gap: &Gap, now: Duration) -> Option<LinkId> {
        self.routes
            .carriers(Dot::new(gap.origin, gap.from))
            .find(|&link| link != gap.link && !self.is_behind(link) && self.is_busy(link, now))
    }

    /// When to call [`Inbox::say`] again if nothing arrives before; `None`: there is nothing to say.
    #[must_use]
    pub fn wakeup(&self, now: Duration) -> Option<Duration> {
        if self.routes.needs_telling() {
            return Some(now);
        }
        let asks = self.limits.ask_after.filter(|_| self.room.len() > 0);
        let grafts = self.routes.is_watching().then_some(self.limits.graft_after);
        let behind = self.links.values().any(|l| l.behind_since.is_some());
        let resumes = behind.then_some(self.limits.ask_interval);
        let shortest = asks.into_iter().chain(grafts).chain(resumes).min()? / 2;
        Some(now + shortest.max(Duration::from_millis(1)))
    }

    /// Bytes of a link's entries that were applied or dropped since it was opened: its source's credit.
    #[must_use]
    pub fn consumed(&self, link: LinkId) -> u64 {
        self.links.get(&link).map_or(0, |l| l.consumed)
    }

    /// Entries that a link brought since it was opened and that are not applied yet, and their bytes. Parked batches count only as bytes.
    #[must_use]
    pub fn queued(&self, link: LinkId) -> (usize, usize) {
        let link = self.links.get(&link);
        link.map_or((0, 0), |link| {
            (link.queued, link.queued_bytes + link.parked_bytes)
        })
    }

    /// Entries that wait for others, and their bytes.
    #[must_use]
    pub fn waiting(&self) -> (usize, usize) {
        (self.room.len(), self.room.bytes())
    }

    /// Entries that are ready, and their bytes.
    #[must_use]
    pub fn ready(&self) -> (usize, usize) {
        (self.ready.len(), self.ready_bytes)
    }
}

/// What is looked at of an entry before it is applied.
struct Header {
    dot: Dot,
    brings: Option<Dot>,
    time: Timestamp,
    trace: Option<TraceContext>,
    dependencies: VersionVector,
}

/// Of an entry that can be read whole: nothing else may reach the region's log.
fn header(link: LinkId, frame: &mut EntryFrame) -> Result<Header, Poison> {
    let look = |entry: &Entry| Header {
        dot: entry.dot,
        brings: entry.brings(),
        time: entry.time,
        trace: entry.trace,
        dependencies: entry.dependencies.clone(),
    };
    frame.read(look).map_err(|error| {
        let dot = decode_header(frame.bytes()).ok().map(|(dot, ..)| dot);
        Poison { link, dot, error }
    })
}
