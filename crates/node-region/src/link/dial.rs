//! The pulling end's connection: one task a link, which dials, reads frames, and dials again.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{Semaphore, mpsc, watch};

use atoll_client::link::{self, LinkError, LinkStream};
use atoll_core::RegionName;
use atoll_replication::backoff::Backoff;
use atoll_replication::delivery::LinkId;
use atoll_replication::message::Downstream;
use atoll_replication::mux::{Input, Receiver, Signal};

use super::spool::{Spool, Spooled};
use super::turn;
use crate::node::LocalRegion;
use crate::peers::board::{Phase, Trouble};
use atoll_node_host::tls::{self, NodeTls, Side};
use atoll_node_host::traffic::Purpose;

/// For the connection, and again for the answer: several round trips of the slowest link there may be.
const CONNECT_WITHIN: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(10));
/// A source that says nothing for this long is taken for dead; it has heartbeats to send every second.
const SILENCE_MAX: (Duration, Duration) = (Duration::from_secs(3), Duration::from_secs(15));
/// How often the socket is checked for bytes while no HTTP/2 frame completes.
const PROGRESS_EVERY: Duration = Duration::from_millis(300);
/// Fewer bytes may be HTTP/2's own frames, which a hung source still sends.
const PROGRESS_BYTES_MIN: usize = 512;
const BACKOFF_FIRST: Duration = Duration::from_millis(100);
/// Writes for a home wait for its link, so a cut that has healed is noticed soon.
const BACKOFF_MAX: Duration = Duration::from_millis(500);
/// After something has answered, and was not what it should be: that does not change within moments.
const REFUSED_PAUSE: Duration = Duration::from_secs(5);
/// A link that stays down is logged so often.
const LOGGED_EVERY: Duration = Duration::from_secs(5);

static NEXT_LINK: AtomicU64 = AtomicU64::new(1);

/// What a link's connection tells the inbound task. `from` is the region that it is dialled to.
pub(crate) enum Event {
    /// Connected: greet through `upstream`.
    Opened {
        from: RegionName,
        link: LinkId,
        upstream: mpsc::Sender<Bytes>,
    },
    /// Bytes arrived.
    Received {
        from: RegionName,
        link: LinkId,
        received: Received,
    },
    /// Disconnected.
    Closed { from: RegionName, link: LinkId },
}

/// Bytes from a source, and what they have completed.
pub(crate) struct Received {
    pub(super) bytes: usize,
    pub(super) is_mid_batch: bool,
    pub(super) inputs: Vec<Arrival>,
}

/// Something that has arrived completely.
pub(super) enum Arrival {
    Signal(Signal),
    Message(Downstream),
    LargeBatch(Spooled),
}

/// Why a link's connection ended.
enum Ended {
    /// It is not wanted any more.
    Unwanted,
    /// There are other certificates than those that it was made with.
    Outlived,
    /// It broke.
    Broken(Trouble),
}

/// One link's task.
pub(crate) struct Dial {
    pub(crate) node: Arc<LocalRegion>,
    pub(crate) from: RegionName,
    pub(crate) events: mpsc::Sender<Event>,
    pub(crate) wanted: watch::Receiver<bool>,
    pub(crate) seed: u64,
    /// See [`Spool::fallback`].
    pub(crate) fallback: Arc<Semaphore>,
    /// The node that leads the region, as one that does not has just said. Caught by whole nodes in the simulator
    /// (seeds 6 and 7) while it was not asked for: a leader that was added later was never found.
    pub(crate) leader: Option<String>,
}

impl Dial {
    /// Dials the nodes of the region in turn, and again, until dropped. Paused or stopped by the board, it
    /// waits.
    pub(crate) async fn keep_dialing(mut self) {
        let failover_after = self.node.host.config.failover_after.as_duration();
        let connect_within = failover_after.clamp(CONNECT_WITHIN.0, CONNECT_WITHIN.1);
        let board = Arc::clone(&self.node.board);
        let mut backoff = Backoff::new(BACKOFF_FIRST, BACKOFF_MAX, self.seed);
        let (mut attempt, mut logged) = (0, None);
        loop {
            if self.wanted.wait_for(|wanted| *wanted).await.is_err() {
                return;
            }
            let endpoints = self.node.members.addresses_of(&self.from);
            board.phase(&self.from, Phase::Connecting, None);
            let leader = self.leader.take();
            let is_sent_on = leader.is_some();
            let endpoint = leader.or_else(|| {
                let next = endpoints.get(attempt % endpoints.len().max(1));
                attempt += 1;
                next.cloned()
            });
            let problem = match &endpoint {
                None => Some(format!("no endpoint of {} is known", self.from).into()),
                Some(endpoint) => {
                    let dialer = self.node.host.dialer_for(&self.from, Purpose::Replication);
                    let changes = self.node.host.tls.as_ref().map(NodeTls::changes);
                    match link::open(dialer, endpoint, connect_within).await {
                        Ok(stream) => {
                            let link = LinkId(NEXT_LINK.fetch_add(1, Ordering::Relaxed));
                            let outlived = tls::outlived(changes, stream.not_after);
                            let ended = self.read(link, stream, outlived, &mut backoff).await;
                            let from = self.from.clone();
                            if self
                                .events
                                .send(Event::Closed { from, link })
                                .await
                                .is_err()
                            {
                                return;
                            }
                            match ended {
                                Ended::Unwanted => None,
                                Ended::Broken(problem) => Some(problem),
                                Ended::Outlived => {
                                    // The same node again, with the certificates of now.
                                    self.leader = Some(endpoint.clone());
                                    continue;
                                }
                            }
                        }
                        Err(error) => Some(self.told(&error)),
                    }
                }
            };
            if board.is_stopped(&self.from) || !*self.wanted.borrow() {
                continue;
            }
            // Who is sent on by one that was named as the leader goes back to asking in turn.
            if is_sent_on {
                self.leader = None;
            }
            // All nodes of a region, and the one that they name, are tried before the next pause.
            if self.leader.is_some() || attempt % endpoints.len().max(1) != 0 {
                continue;
            }
            let refused = board.take_refused(&self.from);
            let pause = refused.as_ref().map(|_| REFUSED_PAUSE);
            let pause = pause.unwrap_or_else(|| backoff.failed());
            let problem: Option<Trouble> = refused.or(problem);
            let now = self.node.host.clock.elapsed();
            if logged.is_none_or(|at| now >= at + LOGGED_EVERY) {
                logged = Some(now);
                let link = board.name(&self.from);
                let why = problem.as_ref().map(|problem| problem.detail.as_str());
                tracing::info!(
                    link,
                    problem = why,
                    retry_ms = pause.as_millis(),
                    "link down"
                );
            }
            board.phase(&self.from, Phase::BackingOff, problem);
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                changed = self.wanted.changed() => if changed.is_err() { return },
            }
        }
    }

    /// An error in words; what is wrong with certificates is counted, and who leads the region is noted.
    fn told(&mut self, error: &LinkError) -> Trouble {
        if let LinkError::Refused { leader, .. } = error {
            self.leader.clone_from(leader);
        }
        if let (LinkError::Untrusted { endpoint, fault }, Some(tls)) = (error, &self.node.host.tls)
        {
            tls.refused(Side::Dialing, endpoint, fault);
        }
        let fault = match error {
            LinkError::Untrusted { fault, .. } => Some(fault.kind.name()),
            _ => None,
        };
        Trouble {
            fault,
            detail: error.to_string(),
        }
    }

    /// `None` until a large batch is complete.
    fn assemble(&self, input: Input<Downstream>, spool: &mut Spool) -> Option<Arrival> {
        match input {
            Input::Signal(signal) => Some(Arrival::Signal(signal)),
            Input::Message(message) => Some(Arrival::Message(message)),
            Input::Part(part) => spool
                .push(&part, |bytes| super::spool::has_disk_for(&self.node, bytes))
                .map(Arrival::LargeBatch),
        }
    }

    /// Reads frames until the connection ends; answers with why.
    async fn read(
        &mut self,
        link: LinkId,
        stream: LinkStream,
        outlived: impl Future<Output = ()>,
        backoff: &mut Backoff,
    ) -> Ended {
        let LinkStream {
            upstream,
            mut downstream,
            not_after: _,
        } = stream;
        tokio::pin!(outlived);
        let from = || self.from.clone();
        let failover_after = self.node.host.config.failover_after.as_duration();
        let silence_max = failover_after.clamp(SILENCE_MAX.0, SILENCE_MAX.1);
        let mut receiver = Box::<Receiver<Downstream>>::default();
        let work = self.node.host.surroundings.work;
        receiver.decompress_with(move |bytes, decompress| work.run_sized(bytes, decompress));
        if let Some(bytes) = turn::small_bytes_max(&self.node.host.memory) {
            receiver.split_batches_above(bytes);
        }
        let mut spool = Box::new(Spool::new(
            self.node.host.config.data.clone(),
            work,
            self.node.host.memory.clone(),
            Arc::clone(&self.fallback),
        ));
        let opened = Event::Opened {
            from: from(),
            link,
            upstream,
        };
        if self.events.send(opened).await.is_err() {
            return Ended::Unwanted;
        }
        let path = self.node.host.traffic.path(&self.from);
        let mut counted_bytes = path.received_bytes(Purpose::Replication);
        let mut progress_at = self.node.host.clock.elapsed();
        let mut has_responded = false;
        loop {
            // The wait for the response has its own timeout, which polling would restart.
            let mut wait =
                (progress_at + silence_max).saturating_sub(self.node.host.clock.elapsed());
            if has_responded {
                wait = wait.min(PROGRESS_EVERY);
            }
            let chunk = tokio::select! {
                chunk = tokio::time::timeout(wait, downstream.next()) => chunk,
                () = &mut outlived => return Ended::Outlived,
                _ = self.wanted.wait_for(|wanted| !*wanted) => return Ended::Unwanted,
            };
            let total_bytes = path.received_bytes(Purpose::Replication);
            let bytes = usize::try_from(total_bytes - counted_bytes).unwrap_or(usize::MAX);
            let mut received = Received {
                bytes,
                is_mid_batch: true,
                inputs: Vec::new(),
            };
            let mut decoded = Ok(());
            match chunk {
                Ok(Some(Ok(chunk))) => {
                    has_responded = true;
                    receiver.push(&chunk);
                    decoded = std::iter::from_fn(|| receiver.next_input().transpose())
                        .try_for_each(|input| {
                            input.map(|input| {
                                received.inputs.extend(self.assemble(input, &mut spool));
                            })
                        });
                    received.is_mid_batch = receiver.is_mid_batch();
                }
                Ok(Some(Err(error))) => return Ended::Broken(self.told(&error)),
                Ok(None) => return Ended::Broken("the source closed the stream".to_owned().into()),
                Err(_) if bytes >= PROGRESS_BYTES_MIN && has_responded => {}
                Err(_) if self.node.host.clock.elapsed() < progress_at + silence_max => continue,
                Err(_) => {
                    let seconds = silence_max.as_secs_f64();
                    return Ended::Broken(
                        format!("no data from the source for {seconds} s").into(),
                    );
                }
            }
            if !received.inputs.is_empty() {
                backoff.succeeded();
            }
            let event = Event::Received {
                from: self.from.clone(),
                link,
                received,
            };
            if self.events.send(event).await.is_err() {
                return Ended::Unwanted;
            }
            if let Err(error) = decoded {
                return Ended::Broken(error.to_string().into());
            }
            (counted_bytes, progress_at) = (total_bytes, self.node.host.clock.elapsed());
        }
    }
}
