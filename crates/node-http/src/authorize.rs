//! Refuses what the caller of a request may not have.

use axum::extract::{MatchedPath, Request, State};
use axum::middleware::Next;
use axum::response::Response;

use atoll_api::openapi::Matter;

use super::problem::Refused;
use super::{Answer, Protocol};
use atoll_node_access::{Caller, Denied};

/// The middleware.
pub(super) async fn check<P: Protocol>(
    State(protocol): State<P>,
    request: Request,
    next: Next,
) -> Answer {
    let matter = matter_of::<P>(&request);
    // Whoever came past the door without a name is nobody.
    let caller = request.extensions().get().unwrap_or(&Caller::Nobody);
    if let (Some(matter), Some(tls)) = (matter, &protocol.http().0.tls) {
        caller.may(matter, &tls.belonging()).map_err(|denied| {
            denied.note(caller, tls);
            Refused::from(denied)
        })?;
    }
    Ok::<Response, Refused>(next.run(request).await)
}

/// What a request is about; `None` where there is nothing.
pub(super) fn matter_of<P: Protocol>(request: &Request) -> Option<Matter> {
    let matched = request.extensions().get::<MatchedPath>()?;
    P::matter(matched.as_str(), request.method())
}

impl From<Denied> for Refused {
    fn from(denied: Denied) -> Refused {
        Refused::new(denied.reason, denied.detail)
    }
}
