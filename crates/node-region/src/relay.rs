//! Requests from this region to another, sent directly or through relay regions.
//!
//! - The caller chooses the whole route (source routing), so a request cannot loop.
//! - Only probes, which have no effect, explore routes. A write is sent along one route, once.
//! - A failure is [`Failure::NotDelivered`] only if every hop is certain of that.

mod hop;
mod message;
mod search;
mod state;

use std::collections::BTreeMap;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use atoll_client::{NodeClient, progress};
use atoll_core::RegionName;
use atoll_node_host::host::Host;
use atoll_node_host::traffic::Purpose;

use self::hop::Hop;
pub use self::message::{CallPb, Payload};
use self::state::RouteState;
use crate::member_view::MemberView;
use crate::member_view::visitors::{OpenTo, TurnedAway, Visitor};
use crate::peers::board::LinkBoard;
use crate::raft_node::RaftNode;

pub const PATH: &str = "/internal/v1/writes";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Longer than the connection's pings take to detect a frozen node.
const PROBE_TIMEOUT: Duration = Duration::from_secs(6);
const SEARCH_TIMEOUT: Duration = Duration::from_secs(20);
/// A read without a response starts a search for a better route after this time.
const SLOW_READ: Duration = Duration::from_secs(1);
/// The same for a write, which waits at most half of its own timeout.
const SLOW_WRITE: Duration = Duration::from_millis(500);
const READ_ATTEMPTS: usize = 3;

/// The relay regions on the way to a target, in order. Empty for a direct connection.
type Route = Vec<RegionName>;

/// Why a request has no response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Failure {
    /// The request had no effect.
    NotDelivered,
    /// The request may have had an effect.
    OutcomeUnknown,
}

/// Sends and forwards a node's requests to other regions.
pub struct Relay {
    host: Arc<Host>,
    raft: Arc<RaftNode>,
    board: Arc<LinkBoard>,
    members: Arc<MemberView>,
    /// Connections and routes, by region.
    remotes: Mutex<BTreeMap<RegionName, Arc<Remote>>>,
}

struct Remote {
    client: NodeClient,
    /// The index of the address to try first.
    preferred: AtomicUsize,
    state: watch::Sender<RouteState>,
}

impl Relay {
    pub(crate) fn new(
        host: &Arc<Host>,
        raft: &Arc<RaftNode>,
        board: &Arc<LinkBoard>,
        members: &Arc<MemberView>,
    ) -> Arc<Self> {
        Arc::new(Relay {
            host: Arc::clone(host),
            raft: Arc::clone(raft),
            board: Arc::clone(board),
            members: Arc::clone(members),
            remotes: Mutex::default(),
        })
    }

    /// Waits for a route to `target`, or until a new search has found none.
    pub async fn has_route(&self, target: &RegionName) -> bool {
        self.route(target).await.is_some()
    }

    /// Sends an encoded write once. Waits `route_within` for a route, and then `within` without progress.
    pub async fn write(
        &self,
        target: &RegionName,
        write: Bytes,
        route_within: Duration,
        within: Duration,
    ) -> Result<Bytes, Failure> {
        let route = timeout(route_within.max(CONNECT_TIMEOUT), self.route(target)).await;
        let route = route.ok().flatten().ok_or(Failure::NotDelivered)?;
        let (sent_at, slow_after) = (Instant::now(), SLOW_WRITE.min(route_within / 2));
        let mut sent = self
            .send(target, &route, Payload::Write(write), within)
            .boxed();
        if let Ok(response) = progress::timeout(slow_after, sent.as_mut()).await {
            return response;
        }
        // If the caller gives up, its retry must not spend its time on a probe. On a slow route, it would time out too.
        let is_silent = self.remote(target).state.borrow().is_silent_since(sent_at);
        if is_silent {
            self.start_search(target);
        }
        sent.await
    }

    /// The encoded version vector of all writes that `target` has acknowledged.
    pub async fn vector(&self, target: &RegionName, within: Duration) -> Option<Bytes> {
        let read = self.read(target, Payload::Vector, within);
        progress::timeout(within, read).await.ok()?
    }

    /// The response of `target` to an encoded read of one key.
    pub async fn read_key(
        &self,
        target: &RegionName,
        read: Bytes,
        within: Duration,
    ) -> Option<Bytes> {
        timeout(within, self.read(target, Payload::Read(read), within))
            .await
            .ok()?
    }

    /// The encoded overview of a region that has not responded to a direct status request.
    pub(crate) async fn overview(&self, target: &RegionName, within: Duration) -> Option<Bytes> {
        let is_direct = self.remote(target).state.borrow().route().is_empty();
        if is_direct {
            self.start_search(target);
        }
        let read = self.read(target, Payload::Overview, within);
        progress::timeout(within, read).await.ok()?
    }

    /// Checks that a call has passed only through members. `certified` is the region in the sender's certificate, and overrides the
    /// name in the call.
    pub fn admit(
        &self,
        call: &mut CallPb,
        certified: Option<RegionName>,
    ) -> Result<(), TurnedAway> {
        if let Some(region) = certified {
            call.from = region.to_string();
        }
        let check = |name: &str, is_paused| {
            let visitor = Visitor {
                region: name.parse().map_err(|_| TurnedAway::NoMember)?,
                replica: None,
                is_paused,
            };
            self.members.check_visitor(&visitor, OpenTo::Members)
        };
        // Older versions do not name their region, and never ask for a relay.
        if !call.from.is_empty() || call.needs_relay() {
            check(&call.from, call.is_paused)?;
        }
        call.passed.iter().try_for_each(|name| check(name, false))?;
        // Only the leader knows whether the next link is paused.
        if call.needs_relay() && !self.raft.group.leads() {
            return Err(TurnedAway::NotLeading);
        }
        Ok(())
    }

    /// Sends an admitted call to the next region on its route, and waits at most `within_max`.
    pub async fn forward(&self, mut call: CallPb, within_max: Duration) -> Result<Bytes, Failure> {
        let identity = &self.raft.identity;
        let next = call
            .advance(&identity.region)
            .filter(|next| call.store == identity.store.0 && self.other_regions().contains(next))
            .ok_or(Failure::NotDelivered)?;
        let within = Duration::from_millis(call.within_ms).min(within_max);
        self.hop(&next).send(call, within).await
    }

    /// Sends a request without effects, and repeats it if the route fails or is replaced.
    async fn read(&self, target: &RegionName, payload: Payload, within: Duration) -> Option<Bytes> {
        let mut changes = self.remote(target).state.subscribe();
        for _ in 0..READ_ATTEMPTS {
            let route = self.route(target).await?;
            let search_if_slow = async {
                sleep(SLOW_READ).await;
                self.start_search(target);
                std::future::pending::<()>().await;
            };
            let rerouted = async { drop(changes.wait_for(|state| *state.route() != route).await) };
            tokio::select! {
                biased;
                response = self.send(target, &route, payload.clone(), within) => {
                    if response.is_ok() {
                        return response.ok();
                    }
                }
                () = rerouted => {}
                () = search_if_slow => {}
            }
        }
        None
    }

    async fn send(
        &self,
        target: &RegionName,
        route: &Route,
        payload: Payload,
        within: Duration,
    ) -> Result<Bytes, Failure> {
        let is_for_client = !matches!(payload, Payload::Overview);
        let mut attempt = Attempt {
            remote: self.remote(target),
            route,
            sent_at: Instant::now(),
            has_response: None,
        };
        let hop = self.hop(route.first().unwrap_or(target));
        let response = Box::pin(hop.send(CallPb::new(target, route, payload), within)).await;
        attempt.has_response = Some(response.is_ok());
        if let Some(via) = route.first().filter(|_| is_for_client) {
            self.host
                .metrics
                .request_relayed(target.as_str(), via.as_str());
        }
        response
    }

    async fn route(&self, target: &RegionName) -> Option<Route> {
        let mut changes = self.remote(target).state.subscribe();
        let earlier_searches = changes.borrow().searches_started();
        // Ends with the first search that starts from now on, so within about `SEARCH_TIMEOUT`.
        while !self.host.tasks.token.is_cancelled() {
            let (link, now) = (self.board.link_from(target), Instant::now());
            let state = changes.borrow_and_update().clone();
            if state.is_usable(link, now) {
                if state.needs_refresh(link, now) {
                    self.start_search(target);
                }
                return Some(state.route().clone());
            }
            if state.last_search_ended() > earlier_searches {
                break;
            }
            self.start_search(target);
            let next_search = changes.borrow().next_search(now);
            let _ = timeout_at(next_search, changes.changed()).await;
        }
        None
    }

    /// Starts a search unless one has just started. The search outlives its caller, whose timeout may be too short to find a route.
    fn start_search(&self, target: &RegionName) {
        let (remote, mut number) = (self.remote(target), None);
        remote.state.send_if_modified(|state| {
            number = state.start_search(Instant::now());
            false
        });
        let Some(number) = number else {
            return;
        };
        let mut relays = self.other_regions();
        relays.retain(|region| region != target);
        let regions = relays.iter().chain([target]);
        let hops = BTreeMap::from_iter(regions.map(|region| (region.clone(), self.hop(region))));
        let allowances = hops
            .keys()
            .map(|region| self.host.traffic.path(region).allowance());
        let within = SEARCH_TIMEOUT + 2 * allowances.max().unwrap_or_default();
        let (target, tasks) = (target.clone(), self.host.tasks.clone());
        let probe = move |region: &RegionName, route: &Route| {
            let call = CallPb::new(region, route, Payload::Vector);
            let (result, received) = oneshot::channel();
            if let Some(hop) = hops.get(route.first().unwrap_or(region)).cloned() {
                // A probe that loses the race still runs to its end, so that the next probe skips a frozen node.
                tasks.spawn_until_stopped(async move {
                    let _ = result.send(hop.send(call, PROBE_TIMEOUT).await.is_ok());
                });
            }
            async move { received.await.unwrap_or(false) }
        };
        self.host.tasks.spawn_until_stopped(async move {
            let previous = remote.state.borrow().route().clone();
            let search = search::find(&target, &relays, &previous, probe);
            let found = timeout(within, search).await.ok().flatten();
            if let Some(relays) = found.as_ref().filter(|route| **route != previous) {
                tracing::info!(to = %target, ?relays, "requests to a region use a new route");
            }
            remote
                .state
                .send_modify(|state| state.end_search(number, found, Instant::now()));
        });
    }

    /// The other regions that have not retired.
    fn other_regions(&self) -> Vec<RegionName> {
        let catalog = self.raft.catalog();
        let regions = catalog.regions.present().map(|member| &member.region);
        regions
            .filter(|region| **region != self.raft.identity.region)
            .cloned()
            .collect()
    }

    fn hop(&self, region: &RegionName) -> Hop {
        Hop::new(self, region, self.remote(region))
    }

    fn remote(&self, region: &RegionName) -> Arc<Remote> {
        let mut remotes = self.remotes.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(remotes.entry(region.clone()).or_insert_with(|| {
            Arc::new(Remote {
                client: NodeClient::new(
                    self.host.dialer_for(region, Purpose::Requests),
                    CONNECT_TIMEOUT,
                ),
                preferred: AtomicUsize::new(0),
                state: watch::Sender::default(),
            })
        }))
    }
}

/// Records the result of a request when dropped, because callers abandon requests that vanish in a black hole.
struct Attempt<'a> {
    remote: Arc<Remote>,
    route: &'a Route,
    sent_at: Instant,
    /// `None` until the request has ended.
    has_response: Option<bool>,
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        self.remote.state.send_if_modified(|state| {
            match self.has_response {
                Some(true) => state.responded(Instant::now()),
                Some(false) => state.failed(self.route),
                None => state.abandoned(self.route, self.sent_at),
            }
            false
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::Fixture;

    #[tokio::test]
    async fn the_certificate_overrides_the_sender_that_a_call_names() {
        let eu = Fixture::new().await;
        let relay = Relay::new(&eu.host, &eu.raft, &eu.board, &eu.members);
        let mut call = CallPb::new(&eu.raft.identity.region, &[], Payload::Vector);
        call.from = "eu".into();
        assert_eq!(relay.admit(&mut call, None), Ok(()));
        let stranger = Some("us".parse().unwrap());
        assert_eq!(relay.admit(&mut call, stranger), Err(TurnedAway::NoMember));
    }
}
