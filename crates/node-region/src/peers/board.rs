//! The board of a region's incoming links: what each is doing, for people and for pausing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::watch;

use atoll_api::http::{Connectivity, LinkRole, LinkState, LinkStatus, SlowLink, fault};
use atoll_core::RegionName;
use atoll_replication::healing::{Pull, Role};

use super::backlog::Backlog;
use atoll_node_host::telemetry::OriginLag;

/// Half of the default request timeout, because a coordinated write waits for replication in both directions.
const COORDINATED_LAG_MAX_SECONDS: f64 = 2.5;

/// The replication link from the target, which this node dials just as it dials requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Link {
    Up,
    Down,
    /// The topology has no such link, or this node is a follower.
    Absent,
}

/// What a link is doing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    Connecting,
    CatchingUp,
    Streaming,
    BackingOff,
    Stopped,
}

/// Why a link does not stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Trouble {
    /// In a word, where there is one (`atoll_api::http::fault`).
    pub(crate) fault: Option<&'static str>,
    /// What is wrong, and what to do.
    pub(crate) detail: String,
}

impl From<String> for Trouble {
    fn from(detail: String) -> Self {
        Trouble {
            fault: None,
            detail,
        }
    }
}

/// What is measured on a link.
#[derive(Debug, Clone, Default)]
pub(crate) struct Gauge {
    /// `None` while nothing was heard that it could be measured by.
    pub(crate) lag_seconds: Option<f64>,
    pub(crate) lag_entries: u64,
    /// Of the origins of which something is missing.
    pub(crate) origins: Vec<OriginLag>,
    pub(crate) queue_entries: u64,
    pub(crate) queue_bytes: u64,
    /// The most that the source may have in flight or queued.
    pub(crate) credit_bytes: u64,
    pub(crate) rtt_seconds: Option<f64>,
    /// All replication bytes that this node has received from the source.
    pub(crate) received_bytes: u64,
    /// Whether a batch has partly arrived.
    pub(crate) is_mid_batch: bool,
    /// Whether the store has collections whose writes wait for replication.
    pub(crate) has_coordinated_writes: bool,
}

/// A link, for those who watch.
pub struct Measured {
    pub(crate) pull: Pull,
    pub(crate) lag_seconds: f64,
    pub(crate) gauge: Gauge,
    /// It carries entries.
    pub(crate) is_up: bool,
}

struct Card {
    pull: Pull,
    phase: Phase,
    trouble: Option<Trouble>,
    /// Why what answered was turned away.
    refused: Option<Trouble>,
    gauge: Gauge,
    /// When its lag was measured last; before that, when the link came.
    measured_at: Duration,
    /// Since when it lags more than the store is to.
    late_since: Option<Duration>,
    backlog: Backlog,
    wanted: watch::Sender<bool>,
}

impl Card {
    fn is_up(&self) -> bool {
        matches!(self.phase, Phase::CatchingUp | Phase::Streaming)
            && self.pull.silent_since.is_none()
    }

    /// As measured; else for how long nothing has come.
    fn lag_seconds(&self, now: Duration) -> f64 {
        let unmeasured = now.saturating_sub(self.measured_at);
        let measured = self.gauge.lag_seconds;
        measured.unwrap_or(unmeasured.as_secs_f64())
    }
}

/// All incoming links, by the region that they come from.
pub struct LinkBoard {
    to: String,
    max_lag: Duration,
    inner: Mutex<Cards>,
}

#[derive(Default)]
struct Cards {
    cards: BTreeMap<RegionName, Card>,
    /// By a person; also such as are not there now.
    paused: BTreeSet<RegionName>,
    topology: Option<Connectivity>,
}

impl LinkBoard {
    /// Of the links to the region `to`, which are to lag less than `max_lag`.
    pub fn new(to: &str, max_lag: Duration) -> Self {
        LinkBoard {
            to: to.to_owned(),
            max_lag,
            inner: Mutex::default(),
        }
    }

    fn inner(&self) -> MutexGuard<'_, Cards> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn with(&self, from: &RegionName, change: impl FnOnce(&mut Card)) {
        if let Some(card) = self.inner().cards.get_mut(from) {
            change(card);
        }
    }

    /// A link is there, and why. Answers whether it is to be open.
    pub(crate) fn show(&self, pull: &Pull, now: Duration) -> watch::Receiver<bool> {
        let mut inner = self.inner();
        let is_wanted = !inner.paused.contains(&pull.from);
        let card = inner
            .cards
            .entry(pull.from.clone())
            .or_insert_with(|| Card {
                pull: pull.clone(),
                phase: Phase::Connecting,
                trouble: None,
                refused: None,
                gauge: Gauge::default(),
                measured_at: now,
                late_since: None,
                backlog: Backlog::default(),
                wanted: watch::channel(is_wanted).0,
            });
        card.pull = pull.clone();
        card.wanted.subscribe()
    }

    /// A link is gone.
    pub(crate) fn remove(&self, from: &RegionName) {
        self.inner().cards.remove(from);
    }

    pub(crate) fn show_topology(&self, topology: Option<Connectivity>) {
        self.inner().topology = topology;
    }

    pub(crate) fn topology(&self) -> Option<Connectivity> {
        self.inner().topology.clone()
    }

    pub(crate) fn name(&self, from: &RegionName) -> String {
        format!("{from}:{}", self.to)
    }

    pub(crate) fn phase(&self, from: &RegionName, phase: Phase, trouble: Option<Trouble>) {
        self.with(from, |card| {
            if card.phase != Phase::Stopped {
                card.phase = phase;
                // Why it did not open is told until it has: it is dialled again most of the time.
                if phase != Phase::Connecting || trouble.is_some() {
                    card.trouble = trouble;
                }
            }
        });
    }

    /// Stops the link until a person resumes it.
    pub(crate) fn stop(&self, from: &RegionName, why: String) {
        self.with(from, |card| {
            card.phase = Phase::Stopped;
            card.trouble = Some(Trouble {
                fault: Some(fault::QUARANTINED),
                detail: why,
            });
            card.wanted.send_replace(false);
        });
    }

    /// What answered at the region's endpoint is not the region: another may answer later.
    pub(crate) fn refuse(&self, from: &RegionName, why: Trouble) {
        self.with(from, |card| card.refused = Some(why));
    }

    /// Why what answered last was turned away, asked once.
    pub(crate) fn take_refused(&self, from: &RegionName) -> Option<Trouble> {
        let mut inner = self.inner();
        inner.cards.get_mut(from)?.refused.take()
    }

    pub fn is_paused(&self, from: &RegionName) -> bool {
        self.inner().paused.contains(from)
    }

    pub(crate) fn link_from(&self, from: &RegionName) -> Link {
        self.inner().cards.get(from).map_or(Link::Absent, |card| {
            if card.is_up() { Link::Up } else { Link::Down }
        })
    }

    pub(crate) fn is_stopped(&self, from: &RegionName) -> bool {
        let inner = self.inner();
        let card = inner.cards.get(from);
        card.is_some_and(|card| card.phase == Phase::Stopped)
    }

    pub(crate) fn measure(&self, from: &RegionName, gauge: Gauge, now: Duration) {
        self.with(from, |card| {
            if gauge.lag_seconds.is_some() {
                card.measured_at = now;
            }
            card.gauge = gauge;
            let is_late = card.lag_seconds(now) > self.max_lag.as_secs_f64();
            card.late_since = is_late.then(|| card.late_since.unwrap_or(now));
            let delays_writes = card.gauge.has_coordinated_writes
                && card.lag_seconds(now) > COORDINATED_LAG_MAX_SECONDS;
            let is_behind = card.is_up() && (is_late || delays_writes);
            card.backlog.record(&card.gauge, is_behind, now);
        });
    }

    /// The region that it comes from has written nothing yet.
    pub(crate) fn lacks_nothing(&self, from: &RegionName, now: Duration) {
        self.with(from, |card| card.measured_at = now);
    }

    /// The links that lag for lack of bandwidth.
    pub(crate) fn slow_links(&self) -> Vec<SlowLink> {
        let inner = self.inner();
        let cards = inner.cards.iter();
        cards
            .filter(|(from, card)| card.is_up() && !inner.paused.contains(*from))
            .filter_map(|(from, card)| card.backlog.slow_link(from.as_str()))
            .collect()
    }

    pub(crate) fn gauges(&self, now: Duration) -> Vec<Measured> {
        let inner = self.inner();
        let measured = |(from, card): (&RegionName, &Card)| Measured {
            pull: card.pull.clone(),
            lag_seconds: card.lag_seconds(now),
            gauge: card.gauge.clone(),
            is_up: !inner.paused.contains(from)
                && matches!(card.phase, Phase::CatchingUp | Phase::Streaming),
        };
        inner.cards.iter().map(measured).collect()
    }

    /// Pauses or resumes the link from a region, also one that is not there now.
    pub(crate) fn set_paused(&self, from: &RegionName, paused: bool, now: Duration) -> LinkStatus {
        let mut inner = self.inner();
        if paused {
            inner.paused.insert(from.clone());
        } else {
            inner.paused.remove(from);
        }
        if let Some(card) = inner.cards.get_mut(from) {
            if !paused && card.phase == Phase::Stopped {
                card.phase = Phase::Connecting;
                card.trouble = None;
            }
            card.wanted.send_replace(!paused);
        }
        match inner.cards.get(from) {
            Some(card) => self.status(card, paused, now),
            None => self.absent(from, paused),
        }
    }

    /// The links that are there, and those that are not to be.
    pub(crate) fn list(&self, now: Duration) -> Vec<LinkStatus> {
        let inner = self.inner();
        let there = inner.cards.iter();
        let there = there.map(|(from, card)| self.status(card, inner.paused.contains(from), now));
        let absent = inner
            .paused
            .iter()
            .filter(|from| !inner.cards.contains_key(*from));
        there
            .chain(absent.map(|from| self.absent(from, true)))
            .collect()
    }

    fn status(&self, card: &Card, is_paused: bool, now: Duration) -> LinkStatus {
        let state = match card.phase {
            _ if is_paused => LinkState::Paused,
            Phase::Connecting => LinkState::Connecting,
            Phase::CatchingUp => LinkState::CatchingUp,
            Phase::Streaming => LinkState::Streaming,
            Phase::BackingOff => LinkState::BackingOff,
            Phase::Stopped => LinkState::Stopped,
        };
        let Pull {
            from,
            carries,
            role,
            is_quiet: _,
            silent_since,
        } = &card.pull;
        let seconds = |since: Duration| now.saturating_sub(since).as_secs_f64();
        let name = |(from, to): &(RegionName, RegionName)| format!("{from}:{to}");
        let (role, since, stands_in_for) = match role {
            Role::Declared => (LinkRole::Declared, None, Vec::new()),
            Role::StandsIn { down, since } => {
                let down = down.iter().map(name).collect();
                (LinkRole::StandsIn, Some(*since), down)
            }
            Role::Tried => (LinkRole::Tried, None, Vec::new()),
            Role::Kept { since } => (LinkRole::Kept, Some(*since), Vec::new()),
        };
        LinkStatus {
            name: self.name(from),
            from: from.to_string(),
            to: self.to.clone(),
            state,
            lag_seconds: card.lag_seconds(now),
            lag_entries: card.gauge.lag_entries,
            queue: card.gauge.queue_entries,
            rtt_seconds: card.gauge.rtt_seconds,
            carries: Some(*carries),
            role: Some(role),
            role_seconds: since.map(seconds),
            stands_in_for,
            silent_seconds: silent_since.map(seconds),
            late_seconds: card.late_since.map(seconds),
            fault: card
                .trouble
                .as_ref()
                .and_then(|trouble| trouble.fault.map(str::to_owned)),
            detail: card.trouble.as_ref().map(|trouble| trouble.detail.clone()),
        }
    }

    fn absent(&self, from: &RegionName, is_paused: bool) -> LinkStatus {
        LinkStatus {
            name: self.name(from),
            from: from.to_string(),
            to: self.to.clone(),
            state: if is_paused {
                LinkState::Paused
            } else {
                LinkState::Standby
            },
            lag_seconds: 0.0,
            lag_entries: 0,
            queue: 0,
            rtt_seconds: None,
            carries: None,
            role: None,
            role_seconds: None,
            stands_in_for: Vec::new(),
            silent_seconds: None,
            late_seconds: None,
            fault: None,
            detail: None,
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use atoll_replication::message::Carries;

    use super::*;

    fn s(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    fn board_with_link(max_lag: Duration) -> (LinkBoard, RegionName) {
        let board = LinkBoard::new("eu", max_lag);
        let from: RegionName = "us".parse().unwrap();
        let pull = Pull {
            from: from.clone(),
            carries: Carries::OwnEntries,
            role: Role::Declared,
            is_quiet: false,
            silent_since: None,
        };
        board.show(&pull, s(100));
        (board, from)
    }

    #[test]
    fn a_link_within_the_objective_is_slow_if_coordinated_writes_can_time_out() {
        for (has_coordinated_writes, lag_seconds, slow_links) in [
            (true, 6.0, 1),
            (true, 2.0, 0),
            (false, 6.0, 0),
            (false, 31.0, 1),
        ] {
            let (board, from) = board_with_link(s(30));
            board.phase(&from, Phase::Streaming, None);
            for second in 100..=105 {
                let gauge = Gauge {
                    lag_seconds: Some(lag_seconds),
                    lag_entries: 40,
                    credit_bytes: 512 << 10,
                    received_bytes: 32_000 * second,
                    has_coordinated_writes,
                    ..Gauge::default()
                };
                board.measure(&from, gauge, s(second));
            }
            assert_eq!(board.slow_links().len(), slow_links, "{lag_seconds} s");
        }
    }

    /// Caught: after a change of the leader, a region that nobody reaches was shown as fresh.
    #[test]
    fn a_link_that_is_not_measured_lags_for_as_long_as_nothing_comes() {
        let (board, from) = board_with_link(s(2));
        let lag = |at| board.list(s(at))[0].lag_seconds;
        assert_eq!(lag(160), 60.0);
        let measured = |lag_seconds| Gauge {
            lag_seconds,
            ..Gauge::default()
        };
        board.measure(&from, measured(Some(0.5)), s(200));
        assert_eq!(lag(200), 0.5);
        board.measure(&from, measured(None), s(201));
        assert_eq!(lag(202), 2.0, "the meter begins anew");
        board.lacks_nothing(&from, s(300));
        assert_eq!(lag(300), 0.0, "the region is still to come");
    }
}
