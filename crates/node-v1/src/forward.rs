//! Which node of the region answers a request.
//!
//! | request | where |
//! |---|---|
//! | administration | [replayed](mod@super::replay) at the leader, once it has applied what earlier leaders acknowledged |
//! | a write | here; `data` has the leader commit it |
//! | a read with `Atoll-Consistency: leader` (the default without a session) | here, when this node has reached the leader's read index |
//! | a read with `session` (the default with one) | here, when this node has what the session has seen |
//! | a read with `any` | here, at once |
//!
//! Reads and writes are replayed only when this node cannot serve them: it has just started, it lags, or the leader's
//! version lacks the calls of followers. A node that does not have its whole state calls nothing absent.
//!
//! A replayed request is never replayed again, so two nodes that disagree about the leader do not pass it round.

use std::convert::Infallible;
use std::task::{Context, Poll};

use axum::extract::{MatchedPath, Request};
use axum::response::{IntoResponse, Response};
use futures_util::future::{BoxFuture, Either};
use http::{HeaderMap, HeaderName, StatusCode};
use tokio::time::Instant;
use tower::{Layer, Service};

use atoll_api::http::{Consistency, REQUEST_BYTES_MAX, Reason};
use atoll_api::openapi::{self, AnsweredBy};

use super::V1;
use super::replay::{FORWARDED, Lost, replay};
use atoll_node_data::DataError;
use atoll_node_data::leader::{LEADER_WITHIN, pause_before_retry};
use atoll_node_http::body;
use atoll_node_http::problem::Refused;
use atoll_node_raft::group::Leader;
use atoll_node_raft::member::RegionNode;
use atoll_node_raft::watching::Changes as _;
use atoll_node_region::nodes::JOIN_PATH;

/// A write that carries it may be handed on twice: it is applied once.
const IDEMPOTENCY_KEY: HeaderName =
    HeaderName::from_static(atoll_api::http::header::IDEMPOTENCY_KEY);

#[derive(Clone)]
pub(crate) struct Forward(pub(crate) V1);

impl<S> Layer<S> for Forward {
    type Service = Forwarding<S>;
    fn layer(&self, inner: S) -> Forwarding<S> {
        Forwarding {
            inner,
            http: self.0.clone(),
        }
    }
}

#[derive(Clone)]
pub(crate) struct Forwarding<S> {
    inner: S,
    http: V1,
}

impl<S> Service<Request> for Forwarding<S>
where
    S: Service<Request, Response = Response, Error = Infallible> + Clone + Send + 'static,
    S::Future: Send + 'static,
{
    type Response = Response;
    type Error = Infallible;
    type Future = Either<S::Future, BoxFuture<'static, Result<Response, Infallible>>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, request: Request) -> Self::Future {
        if self.http.node().raft().group.leads_alone() {
            return Either::Left(self.inner.call(request));
        }
        let node = self.http.node();
        let need = match need(&request) {
            // What is here is half a state: the leader answers.
            Ok(Need::LocalState) if node.raft().published.is_replacing() => Ok(Need::Leader),
            Ok(Need::LocalState) if node.raft().has_its_state() => {
                return Either::Left(self.inner.call(request));
            }
            Ok(Need::Nothing) => return Either::Left(self.inner.call(request)),
            need => need,
        };
        let ready = self.inner.clone();
        let mut inner = std::mem::replace(&mut self.inner, ready);
        let http = self.http.clone();
        let was_forwarded = request.headers().contains_key(FORWARDED);
        Either::Right(Box::pin(async move {
            let answered = async {
                let need = need?;
                let (parts, body) = request.into_parts();
                let body = body::receive(&http, body, REQUEST_BYTES_MAX).await?;
                let until = Instant::now() + LEADER_WITHIN;
                let handling = Handling {
                    http: &http,
                    need,
                    failed_here: false,
                    was_forwarded,
                    until,
                };
                handling.answer(&mut inner, parts, body).await
            };
            Ok(answered.await.unwrap_or_else(IntoResponse::into_response))
        }))
    }
}

/// What a request needs of the node that answers it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Need {
    Nothing,
    /// It reads what is here.
    LocalState,
    /// It asks for the region's nodes, or changes them.
    Group,
    /// It changes the region, or asks for what only its leader knows.
    Leader,
    /// It writes data.
    Write,
    /// It reads, and wants to see all that was acknowledged before.
    CurrentState,
}

enum Place {
    Here,
    At(RegionNode),
}

fn need(request: &Request) -> Result<Need, Refused> {
    let Some(matched) = request.extensions().get::<MatchedPath>() else {
        return Ok(Need::Nothing);
    };
    if matched.as_str() == JOIN_PATH {
        return Ok(Need::Group);
    }
    let route = openapi::route(request.method().as_str(), matched.as_str());
    let Some(route) = route else {
        return Ok(Need::Nothing);
    };
    Ok(match route.answered_by {
        AnsweredBy::Any => Need::Nothing,
        AnsweredBy::Leader => Need::Leader,
        AnsweredBy::Write => Need::Write,
        AnsweredBy::Group => Need::Group,
        AnsweredBy::Consistency => match consistency(request.headers())? {
            Consistency::Leader | Consistency::Home => Need::CurrentState,
            Consistency::Session | Consistency::Any => Need::LocalState,
        },
    })
}

/// What a read asks for: what the header says, or what fits a request with or without a session.
fn consistency(headers: &HeaderMap) -> Result<Consistency, Refused> {
    let Some(value) = headers.get(atoll_api::http::header::CONSISTENCY) else {
        let has_session = headers.contains_key(atoll_api::http::header::SESSION);
        return Ok(if has_session {
            Consistency::Session
        } else {
            Consistency::Leader
        });
    };
    let text = value.to_str().unwrap_or_default();
    text.parse()
        .map_err(|unknown: atoll_api::http::UnknownConsistency| {
            Refused::new(Reason::InvalidHeader, unknown.to_string())
        })
}

/// A request that needs the leader, until it has found one that takes it.
struct Handling<'a> {
    http: &'a V1,
    need: Need,
    was_forwarded: bool,
    /// Whether this node has tried to answer, and could not.
    failed_here: bool,
    until: Instant,
}

impl Handling<'_> {
    async fn answer<S>(
        mut self,
        here: &mut S,
        parts: http::request::Parts,
        mut body: body::Held,
    ) -> Result<Response, Refused>
    where
        S: Service<Request, Response = Response, Error = Infallible>,
    {
        let is_safe = parts.method.is_safe() || is_read(&parts);
        let is_repeatable = is_safe || parts.headers.contains_key(IDEMPOTENCY_KEY);
        let mut may_stand = false;
        loop {
            let given_up = |refused| if may_stand { unknown() } else { refused };
            let lost = match self.place().await.map_err(given_up)? {
                Place::Here => {
                    let request = Request::from_parts(parts.clone(), body.lend());
                    let Ok(response) = here.call(request).await;
                    if self.speaks_too_soon(&response) {
                        return Err(given_up(not_whole()));
                    }
                    let Some(lost) = self.lost_here(&response) else {
                        return Ok(response);
                    };
                    self.failed_here = true;
                    lost
                }
                Place::At(leader) => {
                    match Box::pin(replay(self.http, &leader, &parts, body.clone())).await {
                        Ok(response) => return Ok(response),
                        Err(lost) => lost,
                    }
                }
            };
            may_stand |= matches!(lost, Lost::Sent) && !is_safe;
            if (may_stand && !is_repeatable) || !pause_before_retry(self.until).await {
                return Err(if may_stand { unknown() } else { no_leader() });
            }
        }
    }

    /// Why this node's own response is not the last word; `None` when it is.
    fn lost_here(&self, response: &Response) -> Option<Lost> {
        if self.was_forwarded {
            return None;
        }
        match response.extensions().get::<Refused>()?.0.reason()? {
            Reason::NoLeader => Some(Lost::Unsent),
            // An answer was lost, and the leader that came next takes only replays.
            Reason::OutcomeUnknown if self.need == Need::Write => {
                let leader = self.http.node().raft().group.followed()?;
                self.http.data().is_outdated(&leader).then_some(Lost::Sent)
            }
            _ => None,
        }
    }

    /// Where a request to a follower is answered.
    async fn place_at_follower(&self, leader: Leader) -> Result<Place, Refused> {
        let (node, data) = (self.http.node(), self.http.data());
        let is_whole = node.raft().has_its_state() && !node.raft().published.is_replacing();
        if self.failed_here || !is_whole || data.is_outdated(&leader) {
            return Ok(Place::At(leader.node));
        }
        match self.need {
            Need::Write => Ok(Place::Here),
            Need::CurrentState => match data.catch_up().await {
                Ok(()) => Ok(Place::Here),
                Err(DataError::Lagging | DataError::LeaderOutdated) => Ok(Place::At(
                    node.raft().group.followed().unwrap_or(leader).node,
                )),
                Err(error) => Err(error.into()),
            },
            Need::Nothing | Need::LocalState | Need::Group | Need::Leader => {
                Ok(Place::At(leader.node))
            }
        }
    }

    /// Where the request is answered; waits for a leader that has taken over.
    async fn place(&self) -> Result<Place, Refused> {
        let node = self.http.node();
        let group = &node.raft().group;
        let mut changes = group.changes();
        loop {
            if self.need == Need::LocalState && node.raft().has_its_state() {
                return Ok(Place::Here);
            }
            if group.leads() {
                if matches!(self.need, Need::Write | Need::CurrentState) {
                    group.check_disk()?;
                }
                match self.need {
                    Need::CurrentState if group.current().await.is_err() => return Err(no_leader()),
                    Need::CurrentState | Need::Group => return Ok(Place::Here),
                    _ if group.has_taken_over() => return Ok(Place::Here),
                    _ => {}
                }
            } else if self.was_forwarded {
                return Err(no_leader());
            } else if let Some(leader) = group.followed() {
                return Box::pin(self.place_at_follower(leader)).await;
            }
            if self.need != Need::LocalState {
                // A stalled node does not learn of a new leader.
                group.check_disk()?;
            }
            let changed = tokio::time::timeout_at(self.waits_until(), changes.next()).await;
            if changed != Ok(true) {
                return match self.need {
                    // Nobody leads: what is here is all there is.
                    Need::LocalState => Ok(Place::Here),
                    _ if group.leads() => Err(not_whole()),
                    _ => Err(no_leader()),
                };
            }
        }
    }

    /// How long to wait for a leader. What is here is held back only while a region that starts may elect one.
    fn waits_until(&self) -> Instant {
        match self.need {
            Need::LocalState => self.http.node().raft().group.began() + LEADER_WITHIN,
            _ => self.until,
        }
    }

    /// Whether the answer calls something absent that this node may only not have again yet.
    fn speaks_too_soon(&self, response: &Response) -> bool {
        let reads_state = !matches!(self.need, Need::Nothing | Need::Group);
        let node = self.http.node();
        reads_state && response.status() == StatusCode::NOT_FOUND && !node.raft().has_its_state()
    }
}

fn no_leader() -> Refused {
    DataError::NoLeader.into()
}

fn not_whole() -> Refused {
    Refused::new(
        Reason::NoLeader,
        "this node is still recovering its state after startup; try again, or use another node",
    )
}

fn is_read(parts: &http::request::Parts) -> bool {
    let matched = parts.extensions.get::<MatchedPath>();
    matched.is_some_and(|path| matches!(path.as_str(), "/v1/read" | "/v1/inspect/keys"))
}

fn unknown() -> Refused {
    DataError::Unanswered.into()
}
