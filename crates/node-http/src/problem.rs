//! Refusals: the one mapping of everything that can go wrong to a problem (RFC 9457).

use std::time::Duration;

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use http::header::{CONTENT_TYPE, RETRY_AFTER};
use http::{HeaderValue, StatusCode};

use atoll_api::http::{Problem, Reason, Vector, media_type};
use atoll_core::Dot;
use atoll_core::intent::Rejection;
use atoll_core::token::InvalidToken;

use atoll_node_data::{DataError, WriteError, reason_of_rejection};
use atoll_node_host::memory::MemoryError;

/// A request that is refused. Boxed: most requests are not.
#[derive(Debug, Clone)]
pub struct Refused(pub Box<Problem>);

impl Refused {
    pub fn new(reason: Reason, detail: impl Into<String>) -> Refused {
        let mut problem = Problem::new(reason, detail);
        problem.retry_after = reason.is_retryable().then_some(1);
        Refused(Box::new(problem))
    }

    /// Names the limit that was exceeded.
    pub fn limit(mut self, limit: usize) -> Refused {
        self.0.limit = u64::try_from(limit).ok();
        self
    }

    /// Names the operation of a batch, or the key of a read, that is at fault.
    pub fn operation(mut self, index: usize) -> Refused {
        self.0.operation = Some(index);
        self
    }

    /// Names the node that leads the region.
    pub fn leader(mut self, address: Option<String>) -> Refused {
        self.0.leader = address;
        self
    }

    /// Names what the region still lacks.
    pub(crate) fn missing(mut self, missing: Vector) -> Refused {
        self.0.missing = Some(missing);
        self
    }

    /// Names a write that stands all the same, and the regions that have it.
    fn stands(mut self, dot: Dot, seen_by: Vec<String>) -> Refused {
        self.0.dot = Some(dot.to_string());
        self.0.seen_by = Some(seen_by);
        self
    }

    /// The whole answer, where no [`super::observe`] stands behind the router.
    pub fn whole(self, path: &str) -> Response {
        let mut response = self.clone().into_response();
        response.extensions_mut().remove::<Refused>();
        write_problem(&mut response, self, path);
        response
    }
}

/// The body of a refusal, which names the request's path.
pub(crate) fn write_problem(response: &mut Response, refused: Refused, path: &str) {
    let Refused(mut problem) = refused;
    problem.instance = Some(path.to_owned());
    match serde_json::to_vec(&problem) {
        Ok(text) => *response.body_mut() = Body::from(text),
        Err(error) => tracing::error!(%error, "cannot serialize an error response"),
    }
}

/// Without its body: [`super::observe`] writes it once it has added the request's path.
impl IntoResponse for Refused {
    fn into_response(self) -> Response {
        let mut response = Response::new(Body::empty());
        *response.status_mut() =
            StatusCode::from_u16(self.0.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(media_type::PROBLEM));
        if let Some(seconds) = self.0.retry_after {
            headers.insert(RETRY_AFTER, HeaderValue::from(seconds));
        }
        if self.0.status == 401 {
            // Basic would have a browser ask for a password over the page.
            headers.insert(
                http::header::WWW_AUTHENTICATE,
                HeaderValue::from_static(r#"Bearer realm="atoll""#),
            );
        }
        response.extensions_mut().insert(self);
        response
    }
}

impl From<Rejection> for Refused {
    fn from(rejection: Rejection) -> Refused {
        let mut refused = Refused::new(reason_of_rejection(&rejection), rejection.to_string());
        refused.0.operation = rejection.operation();
        refused
    }
}

impl From<WriteError> for Refused {
    fn from(refusal: WriteError) -> Refused {
        let reason = refusal.reason();
        match refusal {
            WriteError::Rejected(rejection) => rejection.into(),
            WriteError::ReadOnly { .. } | WriteError::DiskStalled => {
                Refused::new(reason, refusal.to_string())
            }
            WriteError::Behind { .. } | WriteError::ClockUnconfirmed => {
                let mut refused = Refused::new(reason, refusal.to_string());
                refused.0.retry_after = Some(1);
                refused
            }
            WriteError::ClockSkew { offset, ahead } => skewed(offset, ahead),
            WriteError::DiskFull(detail) => Refused::new(reason, detail),
            WriteError::Draining => {
                Refused::new(reason, "the node is shutting down; use another node")
            }
            WriteError::NoLeader => {
                Refused::new(reason, "the region is electing a leader; try again")
            }
            WriteError::LeaderLost => Refused::new(
                reason,
                "the region's leader changed or could not commit in time, so the outcome is unknown; read the key to check, or \
                 retry with the same Idempotency-Key",
            ),
            WriteError::Undecided => Refused::new(reason, WriteError::Undecided.to_string()),
            WriteError::Overloaded => Refused::new(
                reason,
                "the node's write queue is full, or an earlier operation such as a large delete is still running; try again later",
            ),
            WriteError::Stopped => Refused::new(
                reason,
                "the node has stopped, so the outcome of the write is unknown; read the key to check, or retry with the \
                 same Idempotency-Key",
            ),
            WriteError::Failed(detail) => {
                tracing::error!(%detail, "a write failed");
                Refused::new(
                    reason,
                    "the node's storage has failed; check the node's log, and use another node",
                )
            }
        }
    }
}

fn skewed(offset: Duration, ahead: bool) -> Refused {
    let direction = if ahead { "ahead of" } else { "behind" };
    let detail = format!(
        "this region's clock is {:.3} s {direction} the other regions' clocks, or has just jumped by that much; writes \
         resume once the clock is correct",
        offset.as_secs_f64()
    );
    let mut refused = Refused::new(Reason::ClockSkew, detail);
    let seconds = offset.as_secs_f64();
    refused.0.offset_seconds = Some(if ahead { seconds } else { -seconds });
    refused
}

impl From<MemoryError> for Refused {
    fn from(error: MemoryError) -> Refused {
        DataError::from(error).into()
    }
}

impl From<InvalidToken> for Refused {
    fn from(invalid: InvalidToken) -> Refused {
        Refused::new(Reason::InvalidToken, invalid.to_string())
    }
}

impl From<DataError> for Refused {
    fn from(error: DataError) -> Refused {
        match &error {
            DataError::Write(refusal) => return refusal.clone().into(),
            DataError::Storage(cause) => {
                tracing::error!(error = %cause, "cannot read the stored data");
            }
            _ => {}
        }
        let refused = Refused::new(error.reason(), error.to_string());
        match error {
            DataError::NoAccess { refusal, operation } => {
                let mut refused = Refused::from(refusal);
                refused.0.operation = operation;
                refused
            }
            DataError::NotReached { missing, .. } => refused.missing(missing),
            DataError::AnswerTooLarge { limit } => refused.limit(limit),
            DataError::ConcernNotMet { dot, seen_by, .. } => refused.stands(dot, seen_by),
            _ => refused,
        }
    }
}
