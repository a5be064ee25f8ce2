//! What happens around every request: admission, the session header, problems' bodies, metrics, a span.
//!
//! One layer, written by hand and set behind the router, so that the route's name is known here.

use std::convert::Infallible;
use std::task::{Context, Poll};

use axum::extract::{MatchedPath, Request};
use axum::response::{IntoResponse, Response};
use futures_util::future::{BoxFuture, Either, Ready, ready};
use http::header::{CONNECTION, HeaderValue};
use http::{Method, Version};
use tokio::time::Instant;
use tower::{Layer, Service};
use tracing::Instrument;

use atoll_api::http::Reason;
use atoll_api::openapi::{Matter, ROUTES};
use atoll_client::otlp::Within;

use super::activity::UnderWay;
use super::authorize::matter_of;
use super::problem::{Refused, write_problem};
use super::{Http, other_site, reply, sending, session};
use crate::data::DataError;
use crate::{couch, live};

#[derive(Clone)]
pub(crate) struct Observe(pub(crate) Http);

impl<S> Layer<S> for Observe {
    type Service = Observed<S>;
    fn layer(&self, inner: S) -> Observed<S> {
        Observed {
            inner,
            http: self.0.clone(),
        }
    }
}

#[derive(Clone)]
pub(crate) struct Observed<S> {
    inner: S,
    http: Http,
}

/// Where requests go that have no route.
const NO_ROUTE: &str = "none";
/// Where nodes speak among themselves, over streams as long as both live.
pub(super) const INTERNAL: &str = "/internal/";

impl<S> Service<Request> for Observed<S>
where
    S: Service<Request, Response = Response, Error = Infallible>,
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
        let http = self.http.clone();
        let under_way = request.extensions_mut().remove::<UnderWay>();
        let route = route_of(&request);
        let refused = other_site::check(&request).err();
        if request.uri().path().starts_with(INTERNAL) {
            let answer = among_nodes(self.answer(request, refused), under_way);
            return Within::new(None, Box::pin(answer));
        }
        let method = method_name(request.method());
        let uri = request.uri().clone();
        let active = http.data().metrics().active();
        let is_v1 = uri.path().starts_with("/v1/");
        let is_http1 = request.version() < Version::HTTP_2;
        let seen = request.headers().get(reply::SESSION).cloned();
        let is_couch = route.starts_with("/couch/");
        let is_admitted = !(is_v1 || is_couch) || active.count() <= http.bounds().requests;
        let traces = http.data().metrics().traces();
        let (current, followed) = traces.request(request.headers(), method, route);
        let region = &http.data().identity().region;
        let span = tracing::debug_span!("request", %region, route, method);
        let refused = refused.or_else(|| (!is_admitted).then(too_many));
        // Without collections yet, it would say that they are not there.
        let is_early =
            http.data().awaits_restore() && matter_of_request(&request) == Some(Matter::Data);
        let refused = refused.or_else(|| is_early.then(|| DataError::Recovering.into()));
        let answer = self.answer(request, refused);
        let observed = async move {
            let mut response = answer.await?;
            let share = sending::share(&http, &response).unwrap_or_else(|refused| {
                response = refused.into_response();
                None
            });
            if let Some(refused) = response.extensions_mut().remove::<Refused>() {
                if is_couch {
                    response = couch::refusal(refused);
                } else {
                    write_problem(&mut response, refused, uri.path());
                }
            }
            if is_v1 && !response.headers().contains_key(reply::SESSION) {
                let value = session::going_on(&http, seen.as_ref(), response.extensions().get());
                response.headers_mut().insert(reply::SESSION, value);
            }
            if is_http1 && http.data().is_leaving() && !response.status().is_informational() {
                // Whoever keeps a connection leaves it now, and not when it is closed under their next request.
                let close = HeaderValue::from_static("close");
                response.headers_mut().insert(CONNECTION, close);
            }
            let (status, took) = (response.status().as_u16(), started.elapsed());
            tracing::debug!(status, ?took, "answered");
            http.data().metrics().http(route, method, status, took);
            if let Some(followed) = followed {
                followed.answered(status);
            }
            // Those who wait for a database are bounded by connections, and keep no request out.
            let active = (route != couch::CHANGES).then_some(active);
            Ok(sending::send(response, under_way, (active, share)))
        };
        Within::new(current, Box::pin(observed.instrument(span)))
    }
}

impl<S> Observed<S>
where
    S: Service<Request, Response = Response, Error = Infallible>,
{
    /// The router's answer, unless the request was refused already.
    fn answer(
        &mut self,
        request: Request,
        refused: Option<Refused>,
    ) -> Either<S::Future, Ready<Result<Response, Infallible>>> {
        match refused {
            None => Either::Left(self.inner.call(request)),
            Some(refused) => Either::Right(ready(Ok(refused.into_response()))),
        }
    }
}

/// No admission, no metrics of requests; a refusal still says why.
async fn among_nodes(
    answer: impl Future<Output = Result<Response, Infallible>>,
    under_way: Option<UnderWay>,
) -> Result<Response, Infallible> {
    let mut response = answer.await?;
    if let Some(refused) = response.extensions_mut().remove::<Refused>() {
        write_problem(&mut response, refused, INTERNAL);
    }
    Ok(sending::send(response, under_way, ()))
}

fn matter_of_request(request: &Request) -> Option<Matter> {
    let path = request.extensions().get::<MatchedPath>();
    matter_of(path.map(MatchedPath::as_str), request.method())
}

fn too_many() -> Refused {
    let detail = "the node has as many requests under way as it takes on; try again later";
    Refused::new(Reason::Overloaded, detail)
}

/// The route's name as the table of routes has it.
fn route_of(request: &Request) -> &'static str {
    let Some(matched) = request.extensions().get::<MatchedPath>() else {
        return NO_ROUTE;
    };
    if matched.as_str() == couch::PATH {
        return couch::template(request.uri().path());
    }
    if matched.as_str() == live::PATH {
        return live::template(request.uri().path());
    }
    let declared = ROUTES.iter().find(|route| route.path == matched.as_str());
    declared.map_or(NO_ROUTE, |route| route.path)
}

/// The method's name; those that are not known share one, so that clients cannot make up series.
fn method_name(method: &Method) -> &'static str {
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
