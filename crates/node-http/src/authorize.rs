//! Finds out who asks before any body is read, refuses what they may not have, and ends answers that outlive their rights.

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{MatchedPath, Request};
use axum::response::Response;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::StreamExt as _;
use http::request::Parts;
use http::{HeaderValue, Method, StatusCode, header};
use http_body::Body as _;

use atoll_api::access::Administration;
use atoll_api::http::header::FORWARDED;
use atoll_api::openapi::Matter;
use atoll_core::CollectionName;
use atoll_node_access::{Actor, Arrival, Caller, Deed, Denied, NoAccess, Proof, Shown, Standing};
use atoll_node_data::{Data, DataError};

use super::problem::Refused;
use super::session::LoginReport;
use super::{Http, Protocol, cookie};

/// What an older node says when it hands a request on, which it has judged by its door alone.
const UNNAMED: &[u8] = b"1";

/// One request, from its head to its answer.
pub(super) struct Visit {
    /// Acts for its caller, once they are known.
    data: Data,
    arrival: Option<Arc<Arrival>>,
    matter: Option<Matter>,
    /// Its handler finds out itself who asks, if the headers do not tell.
    takes_strangers: bool,
    /// Another node has counted and audited it.
    is_handed_on: bool,
    /// What its caller could do when it began, in a closed store.
    had: Option<Arc<Standing>>,
    /// How somebody who was not let in has tried.
    tried: Option<&'static str>,
    /// The user whose password or token in the headers was rejected.
    claimed: Option<String>,
    login: Option<LoginReport>,
    was_closed: bool,
}

/// Whether a caller is known.
pub(super) enum Admitted {
    Yes,
    /// [`Visit::sign_in`] has to wait.
    NotYet,
}

/// What a request is about; `None` where there is nothing.
pub(super) fn matter_of<P: Protocol>(request: &Request) -> Option<Matter> {
    let matched = request.extensions().get::<MatchedPath>()?;
    P::matter(matched.as_str(), request.method())
}

/// Refuses what may not come by this listener, or with this certificate.
pub(super) fn check_door(
    http: &Http,
    request: &Request,
    matter: Option<Matter>,
) -> Result<(), Refused> {
    let (Some(matter), Some(tls)) = (matter, &http.0.tls) else {
        return Ok(());
    };
    // Whoever came past the door without a name is nobody.
    let caller = request.extensions().get().unwrap_or(&Caller::Nobody);
    caller.may(matter, &tls.belonging()).map_err(|denied| {
        denied.note(caller, tls);
        denied.into()
    })
}

/// Whether a request needs the users. Others, such as health checks, must not wait while those are reloaded.
fn has_caller(matter: Option<Matter>) -> bool {
    matches!(
        matter,
        Some(Matter::State | Matter::Data | Matter::Administration)
    )
}

/// What `Atoll-Forwarded` says of a caller.
pub fn vouching_for(data: &Data) -> HeaderValue {
    HeaderValue::try_from(format!("for={}", STANDARD.encode(data.actor().carried())))
        .expect("base64 is visible ASCII")
}

impl Visit {
    pub(super) fn of<P: Protocol>(http: &Http, request: &Request) -> Visit {
        let (data, matched) = (
            http.data().anonymous(),
            request.extensions().get::<MatchedPath>(),
        );
        let matter: Option<Matter> = matter_of::<P>(request);
        Visit {
            was_closed: has_caller(matter) && data.access().is_closed(),
            data,
            arrival: request.extensions().get().cloned(),
            matter,
            takes_strangers: matched
                .is_some_and(|matched| P::takes_strangers(matched.as_str(), request.uri().path())),
            is_handed_on: false,
            had: None,
            tried: None,
            claimed: None,
            login: None,
        }
    }

    /// The URL scheme of the connection to this node.
    pub(super) fn scheme(&self) -> &'static str {
        match &self.arrival {
            Some(arrival) if arrival.is_by_tls => "https",
            _ => "http",
        }
    }

    pub(super) fn matter(&self) -> Option<Matter> {
        self.matter
    }

    /// Whether this node may treat the caller as anonymous only because it lacks the store's users.
    pub(super) fn may_ignore_credentials(&self, http: &Http, request: &Request) -> bool {
        let arrival = self.arrival.as_ref();
        let is_certified = arrival.is_some_and(|arrival| arrival.certified.is_some());
        let has_credentials = match self.matter {
            Some(Matter::Data | Matter::State | Matter::Administration) => {
                is_certified || credentials(http, request).is_some()
            }
            Some(Matter::Probe | Matter::Link | Matter::Region) | None => false,
        };
        has_credentials && self.data.may_ignore_credentials()
    }

    /// Lets the caller in, unless that takes a hash, or a word of the leader's.
    pub(super) fn admit(
        &mut self,
        http: &Http,
        request: &mut Request,
    ) -> Result<Admitted, Refused> {
        let is_of_client = matches!(
            request.extensions().get(),
            Some(Caller::Client { is_known: true })
        );
        if !(is_of_client && self.matter == Some(Matter::Administration)) {
            check_door(http, request, self.matter)?;
        }
        if !has_caller(self.matter) {
            return Ok(Admitted::Yes);
        }
        if self.awaits_replay() {
            return Ok(Admitted::NotYet);
        }
        let known = match (self.by_door(request), credentials(http, request)) {
            (Some(actor), _) => Some(self.data.acting_for(actor)),
            (None, Some(shown)) => self.data.recognise(shown, self.address()),
            (None, None) => self
                .certified()
                .map(|actor| self.data.acting_for(actor))
                .or_else(|| Some(self.data.clone())),
        };
        match known {
            Some(data) if self.check(&data).is_ok() => {
                self.let_in(data, request).map(|()| Admitted::Yes)
            }
            _ => Ok(Admitted::NotYet),
        }
    }

    pub(super) async fn sign_in(
        &mut self,
        http: &Http,
        request: &mut Request,
    ) -> Result<(), Refused> {
        if self.awaits_replay() {
            self.data.wait_for_access_replay().await?;
        }
        // A body cannot be shared between threads, so the head waits alone.
        let (head, body) = std::mem::take(request).into_parts();
        let head = http::Request::from_parts(head, ());
        let signed_in = match (self.by_door(&head), credentials(http, &head)) {
            (Some(actor), _) => Ok(self.data.acting_for(actor)),
            (None, Some(shown)) => {
                self.tried = Some(shown.by());
                let signed_in = self.data.sign_in(shown, self.address()).await;
                if signed_in.is_err() {
                    self.claimed = self.data.access().claimed_user(shown);
                }
                signed_in
            }
            (None, None) => Ok(self
                .certified()
                .map_or_else(|| self.data.clone(), |actor| self.data.acting_for(actor))),
        };
        *request = head.map(|()| body);
        let data = match signed_in {
            Err(error) if self.takes_strangers => {
                request.extensions_mut().insert(Refused::from(error));
                self.data.clone()
            }
            signed_in => signed_in?,
        };
        self.data = data.clone();
        data.fetch_key_of_caller().await;
        if let Err(error) = data.check_current(|data| self.check(data)).await {
            // An open store says what it has always said.
            if !data.access().is_closed() && matches!(data.actor().proof(), Proof::Anonymous) {
                check_door(http, request, self.matter)?;
            }
            return Err(error.into());
        }
        self.let_in(data, request)
    }

    /// Status routes are exempt, because they are needed to diagnose a region without a quorum.
    fn awaits_replay(&self) -> bool {
        self.matter != Some(Matter::State) && self.data.check_access_replayed().is_err()
    }

    /// Nodes and administrators, and those for whom a node vouches. Without certificates, nobody is believed who says so.
    fn by_door<B>(&mut self, request: &http::Request<B>) -> Option<Actor> {
        let (access, headers) = (self.data.access(), request.headers());
        match (
            request.extensions().get::<Caller>(),
            headers.get(FORWARDED).map(HeaderValue::as_bytes),
        ) {
            (Some(Caller::Node { .. }), None | Some(UNNAMED)) => Some(access.node.clone()),
            (Some(Caller::Node { .. }), Some(vouched)) => {
                self.is_handed_on = true;
                let carried = vouched
                    .strip_prefix(b"for=")
                    .and_then(|carried| STANDARD.decode(carried).ok());
                Some(carried.map_or_else(
                    || Actor::new(Proof::Nobody),
                    |carried| access.vouched_for(&carried),
                ))
            }
            (Some(Caller::Administrator { name }), _) => {
                Some(Actor::new(Proof::Administrator { name: name.clone() }))
            }
            (None, _) if self.matter == Some(Matter::State) => {
                let agent = headers.get(header::USER_AGENT)?.as_bytes();
                agent
                    .starts_with(b"atoll-node/")
                    .then(|| access.node.clone())
            }
            _ => None,
        }
    }

    fn certified(&self) -> Option<Actor> {
        let (actor, not_after) = self.arrival.as_ref()?.certified.as_ref()?;
        let is_over = atoll_node_host::tls::seconds_left(*not_after).is_some_and(|left| left < 0.0);
        (!is_over && self.data.access().is_used()).then(|| actor.clone())
    }

    fn address(&self) -> Option<std::net::IpAddr> {
        self.arrival.as_ref()?.from
    }

    fn check(&self, data: &Data) -> Result<(), DataError> {
        match self.matter {
            Some(matter) if !self.takes_strangers => check_matter(data, matter),
            _ => Ok(()),
        }
    }

    fn let_in(&mut self, data: Data, request: &mut Request) -> Result<(), Refused> {
        let access = data.access();
        let own = access
            .is_used()
            .then(|| access.own_standing(data.actor()).ok())
            .flatten();
        (self.data, self.tried) = (data.clone(), None);
        if let Some(own) = own.as_ref().filter(|_| !self.is_handed_on) {
            access.admit(own)?;
        }
        let metered = own.as_ref().and_then(|own| data.metered(own));
        if self.takes_strangers {
            let report = self.login.insert(LoginReport::default());
            request.extensions_mut().insert(report.clone());
        }
        self.had = own.filter(|_| access.is_closed());
        request.extensions_mut().insert(metered.unwrap_or(data));
        Ok(())
    }

    /// Counts and audits it.
    pub(super) fn note(
        &self,
        method: &'static str,
        route: &'static str,
        path: &str,
        status: StatusCode,
    ) {
        if !has_caller(self.matter) {
            return;
        }
        let access = self.data.access();
        if !access.is_used()
            || self.is_handed_on
            || matches!(self.data.actor().proof(), Proof::Node)
        {
            return;
        }
        let own = self
            .had
            .clone()
            .or_else(|| access.own_standing(self.data.actor()).ok());
        let login = self.login.as_ref().and_then(|report| report.0.get());
        let outcome = match status {
            StatusCode::UNAUTHORIZED => "unauthorized",
            // A node with incomplete state could not verify the credentials.
            StatusCode::SERVICE_UNAVAILABLE if self.tried.is_some() => "unauthorized",
            StatusCode::FORBIDDEN => "forbidden",
            StatusCode::TOO_MANY_REQUESTS => "limited",
            _ if login.is_some() && access.is_closed() && !status.is_success() => "unauthorized",
            _ => "allowed",
        };
        let by = login
            .map(|login| login.by)
            .or(self.tried)
            .or(own.as_ref().map(|own| own.by));
        self.data
            .metrics()
            .access(by.unwrap_or("anonymous"), outcome);
        let is_change = !matches!(method, "GET" | "HEAD" | "OPTIONS")
            && (self.matter == Some(Matter::Administration) || route.starts_with("/v1/access"));
        // Anyone can call the session routes, so they are logged only for a login or logout.
        let is_change = match self.takes_strangers {
            true => login.is_some() || (method == "DELETE" && by == Some("cookie")),
            false => is_change,
        };
        if !(access.is_closed() || self.was_closed) || (outcome == "allowed" && !is_change) {
            return;
        }
        let place = route
            .split('/')
            .position(|segment| segment == "{collection}");
        let collection =
            place.and_then(|place| path.split('/').nth(place)?.parse::<CollectionName>().ok());
        let deed = Deed {
            who: match login {
                Some(login) => login.who.clone(),
                None => own
                    .and_then(|own| own.principal())
                    .or_else(|| self.claimed.clone()),
            },
            from: self.address(),
            method,
            path: if outcome == "allowed" { path } else { route }.to_owned(),
            collection: collection.map(|name| name.to_string()),
            status: status.as_u16(),
        };
        match outcome {
            "allowed" if login.is_some() => access.audit.logged_in(&deed),
            "allowed" => access.audit.changed(&deed),
            _ => access.audit.refused(deed),
        }
    }

    /// An answer that is made while it is sent breaks off when its caller loses a right.
    pub(super) fn guard(self, response: Response) -> Response {
        if self.matter != Some(Matter::Data)
            || response.body().size_hint().exact().is_some()
            || !response.status().is_success()
        {
            return response;
        }
        // In an open store, that is everything.
        let had = self.had.unwrap_or_else(|| {
            Arc::new(Standing {
                rights: atoll_core::permission::Rights::all(),
                ..Standing::default()
            })
        });
        let mut lost = Box::pin(self.data.has_lost(had));
        response.map(|body| {
            let mut chunks = Some(body.into_data_stream());
            Body::from_stream(futures_util::stream::poll_fn(move |context| {
                let Some(open) = &mut chunks else {
                    return std::task::Poll::Ready(None);
                };
                if let std::task::Poll::Ready(why) = lost.as_mut().poll(context) {
                    chunks = None;
                    return std::task::Poll::Ready(Some(Err(axum::Error::new(why))));
                }
                open.poll_next_unpin(context)
            }))
        })
    }
}

/// The credentials in a request's headers.
pub(super) fn credentials<'a, B>(http: &Http, request: &'a http::Request<B>) -> Option<Shown<'a>> {
    let header = request
        .headers()
        .get(header::AUTHORIZATION)
        .map(|header| Shown::Header(header.as_bytes()));
    header.or_else(|| cookie::of(http, request).map(Shown::Secret))
}

/// Refuses who may ask for nothing of this kind. Rights to data are checked where it is read and written.
pub fn check_matter(data: &Data, matter: Matter) -> Result<(), DataError> {
    data.bounds()?;
    match matter {
        Matter::Administration => data.check_administers(Administration::Operate),
        Matter::State => data.check_sees_state(),
        _ => Ok(()),
    }
}

impl Http {
    /// The same for the caller of a request. Where none was asked for, it acts for nobody.
    pub fn for_caller(&self, request: &mut Parts) -> Http {
        Http(
            Arc::clone(&self.0),
            request
                .extensions
                .remove()
                .unwrap_or_else(|| self.1.clone()),
        )
    }
}

/// What a request does with keys, as far as its method tells.
pub fn verb_of(method: &Method) -> atoll_core::permission::Verb {
    match method.is_safe() {
        true => atoll_core::permission::Verb::Read,
        false => atoll_core::permission::Verb::Write,
    }
}

impl From<Denied> for Refused {
    fn from(denied: Denied) -> Refused {
        Refused::new(denied.reason, denied.detail)
    }
}

impl From<NoAccess> for Refused {
    fn from(refusal: NoAccess) -> Refused {
        let mut refused = Refused::new(refusal.reason, refusal.detail);
        refused.0.retry_after = refusal
            .retry_after
            .map(Into::into)
            .or(refused.0.retry_after);
        refused
    }
}
