//! What happens around every request: admission, problems' bodies, metrics, a span.
//!
//! One layer, written by hand and set behind the router, so that the route's name is known here.

use std::convert::Infallible;
use std::pin::pin;
use std::task::{Context, Poll};

use axum::extract::{MatchedPath, Request};
use axum::response::{IntoResponse, Response};
use futures_util::future::{BoxFuture, Either, Ready, ready};
use http::header::{CONNECTION, HeaderValue};
use http::{Method, StatusCode, Version};
use tokio::time::Instant;
use tower::{Layer, Service};
use tracing::Instrument;

use atoll_api::http::Reason;
use atoll_api::openapi::Matter;
use atoll_client::otlp::Within;
use atoll_client::progress;

use super::activity::UnderWay;
use super::authorize::{self, Admitted, Visit, matter_of};
use super::cors::Page;
use super::problem::{Refused, write_problem};
use super::server::Spare;
use super::{Protocol, event_source, other_site, receipts, sending};
use atoll_node_data::DataError;

#[derive(Clone)]
pub(super) struct Observe<P>(pub(super) P);

impl<S, P: Protocol> Layer<S> for Observe<P> {
    type Service = Observed<S, P>;
    fn layer(&self, inner: S) -> Observed<S, P> {
        Observed {
            inner,
            protocol: self.0.clone(),
        }
    }
}

#[derive(Clone)]
pub(super) struct Observed<S, P> {
    inner: S,
    protocol: P,
}

/// Where requests go that have no route.
const NO_ROUTE: &str = "none";
/// Where nodes speak among themselves, over streams as long as both live.
pub(super) const INTERNAL: &str = "/internal/";

impl<S, P: Protocol> Service<Request> for Observed<S, P>
where
    S: Service<Request, Response = Response, Error = Infallible> + Clone + Send + 'static,
    S::Future: Send + 'static,
{
    type Response = Response;
    type Error = Infallible;
    type Future = Within<BoxFuture<'static, Result<Response, Infallible>>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, mut request: Request) -> Self::Future {
        let started = Instant::now();
        let protocol = self.protocol.clone();
        let http = protocol.http();
        let under_way = request.extensions_mut().remove::<UnderWay>();
        let matched = request.extensions().get::<MatchedPath>();
        let route = matched.and_then(|matched| P::route(matched.as_str(), request.uri().path()));
        let route = route.unwrap_or(NO_ROUTE);
        let refused = other_site::check::<P>(&request).err();
        if request.uri().path().starts_with(INTERNAL) {
            let refused = refused
                .or_else(|| authorize::check_door(http, &request, matter_of::<P>(&request)).err());
            let refused = refused.map(IntoResponse::into_response);
            let said = request.headers().get(progress::HEADER);
            let accepts_receipts = said.is_some_and(|said| said == progress::ACCEPTS_RECEIPTS);
            if let Some(under_way) = &under_way
                && refused.is_none()
                && matter_of::<P>(&request).is_some()
            {
                under_way.mark_as_node();
                if said.is_some_and(|said| said == progress::STILL_READING) {
                    under_way.still_reading();
                }
            }
            let answer = among_nodes(self.answer(request, refused), under_way, accepts_receipts);
            return Within::new(None, Box::pin(answer));
        }
        let method = method_name(request.method());
        let uri = request.uri().clone();
        let active = http.data().metrics().active();
        let is_http1 = request.version() < Version::HTTP_2;
        let is_event_source = event_source::subscribes(&request);
        let kept = P::keep(&request);
        let mut visit = Visit::of::<P>(http, &request);
        let is_spare = request.extensions().get::<Spare>().is_some();
        let is_admitted = (active.count() <= http.bounds().requests || !P::is_bounded(uri.path()))
            && !(is_spare && visit.matter() == Some(Matter::Data));
        let traces = http.data().metrics().traces();
        let (current, followed) = traces.request(request.headers(), method, route, visit.scheme());
        let region = &http.data().identity().region;
        let span = tracing::debug_span!("request", %region, route, method);
        let refused = refused.or_else(|| (!is_admitted).then(too_many));
        // Without collections yet, it would say that they are not there.
        let is_early = http.data().awaits_restore() && visit.matter() == Some(Matter::Data);
        let refused = refused.or_else(|| is_early.then(|| DataError::Recovering.into()));
        let page = Page::of(&protocol, &request);
        let preflight = page.as_ref().and_then(|page| page.preflight(&request));
        let known = preflight.or_else(|| refused.map(IntoResponse::into_response));
        let ignored_credentials = visit.may_ignore_credentials(http, &request);
        let admitted = match known {
            Some(known) => Err(known),
            None => visit
                .admit(http, &mut request)
                .map_err(IntoResponse::into_response),
        };
        let ignored_credentials = ignored_credentials && admitted.is_ok();
        // Checked before and after the handler, because a join can start or end in between.
        let is_data = admitted.is_ok() && visit.matter() == Some(Matter::Data);
        let lacked_data = is_data && http.data().region_is_incomplete();
        let lacked_level = http.data().may_lack_level();
        let answer = match admitted {
            Ok(Admitted::Yes) => Either::Left(self.answer(request, None)),
            Err(known) => Either::Left(self.answer(request, Some(known))),
            Ok(Admitted::NotYet) => {
                let ready = self.inner.clone();
                Either::Right(Box::new((
                    std::mem::replace(&mut self.inner, ready),
                    request,
                )))
            }
        };
        let observed = async move {
            let http = protocol.http();
            let slices = http.data().time_slices();
            let mut response = match answer {
                Either::Left(answer) if visit.matter() != Some(Matter::Probe) => {
                    let answer = pin!(answer);
                    slices.run(answer).await?
                }
                Either::Left(answer) => answer.await?,
                Either::Right(waiting) => {
                    let answer = Box::pin(signed_in(http, &mut visit, *waiting));
                    slices.run(answer).await?
                }
            };
            let is_data_unknown = is_data
                && is_negative(&response)
                && (lacked_data || http.data().region_is_incomplete());
            let is_level_unknown =
                needs_higher_level(&response) && (lacked_level || http.data().may_lack_level());
            let is_denied = matches!(
                response.status(),
                StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN
            );
            if is_data_unknown || is_level_unknown {
                response = Refused::from(DataError::Recovering).into_response();
            } else if ignored_credentials && is_denied {
                let error = http
                    .data()
                    .check_complete()
                    .err()
                    .unwrap_or(DataError::Lagging);
                response = Refused::from(error).into_response();
            }
            let share = sending::share(http, &mut response).unwrap_or_else(|refused| {
                response = refused.into_response();
                None
            });
            if let Some(refused) = response.extensions_mut().remove::<Refused>() {
                P::word(&mut response, refused, uri.path());
            }
            protocol.finish(uri.path(), kept.as_ref(), &mut response);
            if let Some(page) = page {
                page.show(&mut response);
            }
            if is_http1 && http.data().is_leaving() && !response.status().is_informational() {
                // Whoever keeps a connection leaves it now, and not when it is closed under their next request.
                let close = HeaderValue::from_static("close");
                response.headers_mut().insert(CONNECTION, close);
            }
            visit.note(method, route, uri.path(), response.status());
            let mut response = visit.guard(response);
            let (status, took) = (response.status().as_u16(), started.elapsed());
            tracing::debug!(status, ?took, "answered");
            http.data().metrics().http(route, method, status, took);
            if let Some(followed) = followed {
                followed.answered(status);
            }
            if is_event_source {
                event_source::invite_retry(&mut response);
            }
            let active = (!P::waits(route)).then_some(active);
            Ok(sending::send(response, under_way, (active, share)))
        };
        Within::new(current, Box::pin(observed.instrument(span)))
    }
}

impl<S, P> Observed<S, P>
where
    S: Service<Request, Response = Response, Error = Infallible>,
{
    /// The router's answer, unless the answer is known already.
    fn answer(
        &mut self,
        request: Request,
        known: Option<Response>,
    ) -> Either<S::Future, Ready<Result<Response, Infallible>>> {
        match known {
            None => Either::Left(self.inner.call(request)),
            Some(response) => Either::Right(ready(Ok(response))),
        }
    }
}

/// The router's answer, once the caller is known.
async fn signed_in<S>(
    http: &super::Http,
    visit: &mut Visit,
    (mut inner, mut request): (S, Request),
) -> Result<Response, Infallible>
where
    S: Service<Request, Response = Response, Error = Infallible>,
{
    match visit.sign_in(http, &mut request).await {
        Ok(()) => inner.call(request).await,
        Err(refused) => Ok(refused.into_response()),
    }
}

/// No admission, no metrics of requests; a refusal still says why.
async fn among_nodes(
    answer: impl Future<Output = Result<Response, Infallible>> + Send + 'static,
    under_way: Option<UnderWay>,
    accepts_receipts: bool,
) -> Result<Response, Infallible> {
    let handler = async move {
        let Ok(mut response) = answer.await;
        if let Some(refused) = response.extensions_mut().remove::<Refused>() {
            write_problem(&mut response, refused, INTERNAL);
        }
        response
    };
    let response = if accepts_receipts {
        receipts::respond(Box::pin(handler)).await
    } else {
        handler.await
    };
    Ok(sending::send(response, under_way, ()))
}

/// Whether the response says that a collection, key, permission or feature level is missing.
fn is_negative(response: &Response) -> bool {
    matches!(
        response.status(),
        StatusCode::NOT_FOUND | StatusCode::FORBIDDEN
    ) || needs_higher_level(response)
}

fn needs_higher_level(response: &Response) -> bool {
    let refused = response.extensions().get::<Refused>();
    refused.is_some_and(|refused| refused.0.reason() == Some(Reason::RegionTooOld))
}

fn too_many() -> Refused {
    let detail = "the node has reached its limit of concurrent requests; try again later";
    Refused::new(Reason::Overloaded, detail)
}

/// The method's name; those that are not known share one, so that clients cannot make up series.
pub fn method_name(method: &Method) -> &'static str {
    match *method {
        Method::GET => "GET",
        Method::HEAD => "HEAD",
        Method::PUT => "PUT",
        Method::POST => "POST",
        Method::PATCH => "PATCH",
        Method::DELETE => "DELETE",
        Method::OPTIONS => "OPTIONS",
        Method::TRACE => "TRACE",
        Method::CONNECT => "CONNECT",
        _ => "_OTHER",
    }
}
