//! Answers that name another address: where a request goes on, and what it takes along.
//!
//! Somebody between us and the server (a proxy that wants HTTPS, a name that moved) says so with a status of 3xx; a node
//! itself never does, but for 300 with siblings. One address is followed. A token goes to the server that it was
//! given for and nowhere else; neither does a certificate. What changes something is sent elsewhere only when method and
//! body stay as they are.

use http::{HeaderMap, StatusCode, header};
use url::Url;

use crate::dialer::Dialer;
use crate::request::Request;

/// Whether an answer is no answer, but tells where there is one.
pub(crate) fn is_one(status: StatusCode) -> bool {
    status.is_redirection() && status != StatusCode::MULTIPLE_CHOICES
}

/// Where a request goes on; or why it does not, for people.
pub(crate) fn next(
    request: &Request,
    asked: &Url,
    status: StatusCode,
    headers: &HeaderMap,
    dialer: &Dialer,
) -> Result<Url, String> {
    let location = headers.get(header::LOCATION);
    let location = location.and_then(|location| location.to_str().ok());
    let next = location.and_then(|location| asked.join(location).ok());
    let next = next.filter(Url::has_host);
    let next = next.ok_or_else(|| "the redirect has no valid Location header".to_owned())?;
    let server = next.origin().ascii_serialization();
    let keeps_all = matches!(
        status,
        StatusCode::TEMPORARY_REDIRECT | StatusCode::PERMANENT_REDIRECT
    );
    if !keeps_all && !request.method.is_safe() {
        return Err(format!(
            "redirected to {server}, but a write does not follow a redirect with this status: use that address instead"
        ));
    }
    let mut selectors = asked
        .query_pairs()
        .filter(|(name, _)| name == "if" || name == "filter");
    if selectors.any(|selector| next.query_pairs().all(|pair| pair != selector)) {
        return Err(format!(
            "redirected to {server} without the request's selector: use that address instead"
        ));
    }
    if let Err(wrong) = dialer.check(Some(next.scheme())) {
        return Err(format!("redirected to {server}: {wrong}"));
    }
    if dialer.material().is_some() && !is_same_server(asked, &next) {
        return Err(format!(
            "redirected to {server}, but certificates are only used with the configured server: use that address instead"
        ));
    }
    Ok(next)
}

/// Whether two addresses are of one server: what it may be told, the other may be, too.
pub(crate) fn is_same_server(one: &Url, other: &Url) -> bool {
    one.origin() == other.origin()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redirect_must_keep_the_selector() {
        let asked = Url::parse("http://127.0.0.1:1/k?if=%7B%7D").expect("a URL");
        let request = Request::new(http::Method::PUT, asked.clone());
        for (location, is_followed) in [("/moved?if={}", true), ("/moved", false)] {
            let mut headers = HeaderMap::new();
            headers.insert(header::LOCATION, http::HeaderValue::from_static(location));
            let target = next(
                &request,
                &asked,
                StatusCode::TEMPORARY_REDIRECT,
                &headers,
                &Dialer::default(),
            );
            assert_eq!(target.is_ok(), is_followed);
        }
    }
}
