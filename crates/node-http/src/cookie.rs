//! The cookie of a browser that has signed in.

use http::request::Parts;
use http::{HeaderValue, header};

use atoll_node_access::Arrival;
use atoll_node_data::SESSION_LASTS;

use super::{Http, other_site};

/// The name that CouchDB's clients look for.
pub const OF_COUCHDB: &str = "AuthSession";

/// Cookies know no port, so the name holds the store's id.
pub fn name(http: &Http) -> String {
    format!("atoll_{}", http.data().identity().store)
}

/// What a request's cookie holds. One that a browser sends for a page of another site does not count, unless that is among
/// `browserOrigins`. No page can have it say that a node has handed it on.
pub(super) fn of<'a, B>(http: &Http, request: &'a http::Request<B>) -> Option<&'a str> {
    let headers = request.headers();
    headers.get(header::COOKIE)?;
    let is_foreign = other_site::is_of_other_site(request)
        && other_site::allowed_origin(http, headers).is_none();
    if is_foreign && !headers.contains_key(atoll_api::http::header::FORWARDED) {
        return None;
    }
    let find = |wanted: &str| {
        let all = headers
            .get_all(header::COOKIE)
            .iter()
            .filter_map(|line| str::from_utf8(line.as_bytes()).ok());
        let mut pairs = all
            .flat_map(|line| line.split(';'))
            .filter_map(|pair| pair.trim().split_once('='));
        pairs
            .find(|(name, value)| *name == wanted && !value.is_empty())
            .map(|(_, value)| value)
    };
    find(&name(http)).or_else(|| find(OF_COUCHDB))
}

/// `Set-Cookie` in answer to a request; without a `secret`, the cookie is removed.
pub fn set(http: &Http, request: &Parts, name: &str, secret: Option<&str>) -> Option<HeaderValue> {
    let is_secure = arrival(request).is_by_tls
        || request
            .headers
            .get("x-forwarded-proto")
            .is_some_and(|scheme| scheme == "https");
    let is_of_other_site = request
        .headers
        .get("sec-fetch-site")
        .is_some_and(|site| site == "cross-site");
    let reach = match (
        is_secure,
        is_of_other_site && other_site::allowed_origin(http, &request.headers).is_some(),
    ) {
        (true, true) => "None; Secure",
        (true, false) => "Strict; Secure",
        (false, _) => "Strict",
    };
    let seconds = secret.map_or(0, |_| SESSION_LASTS.as_duration().as_secs());
    format!(
        "{name}={}; Max-Age={seconds}; Path=/; HttpOnly; SameSite={reach}",
        secret.unwrap_or_default()
    )
    .try_into()
    .ok()
}

/// The way by which a request came.
pub fn arrival(request: &Parts) -> Arrival {
    request
        .extensions
        .get::<std::sync::Arc<Arrival>>()
        .map(|arrival| Arrival::clone(arrival))
        .unwrap_or_default()
}
