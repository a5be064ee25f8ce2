//! Refusals as CouchDB words them. Clients compare some of the reasons, too.

use axum::response::{IntoResponse, Response};
use http::HeaderValue;
use http::header::RETRY_AFTER;
use serde_json::json;

use atoll_api::http::Reason;
use atoll_core::revisions::{Answer, Rev};
use atoll_store::StoreError;
use atoll_store::engine::EngineError;

use super::{Result, out};
use atoll_node_data::DataError;
use atoll_node_http::Refused;

#[derive(Debug, Clone, thiserror::Error)]
#[error("{name}: {reason}")]
pub(super) struct Error {
    pub(super) status: u16,
    pub(super) name: &'static str,
    pub(super) reason: String,
}

impl Error {
    pub(super) fn new(status: u16, name: &'static str, reason: impl Into<String>) -> Error {
        Error {
            status,
            name,
            reason: reason.into(),
        }
    }

    pub(super) fn bad_request(reason: impl Into<String>) -> Error {
        Error::new(400, "bad_request", reason)
    }

    pub(super) fn bad_query(reason: impl Into<String>) -> Error {
        Error::new(400, "query_parse_error", reason)
    }

    pub(super) fn not_found(reason: impl Into<String>) -> Error {
        Error::new(404, "not_found", reason)
    }

    pub(super) fn too_large(reason: impl Into<String>) -> Error {
        Error::new(413, "too_large", reason)
    }

    pub(super) fn missing() -> Error {
        Error::not_found("missing")
    }

    pub(super) fn conflict() -> Error {
        Error::new(409, "conflict", "Document update conflict.")
    }

    /// Whether the same request can succeed later.
    pub(super) fn is_temporary(&self) -> bool {
        matches!(self.status, 429 | 503 | 507)
    }

    /// Replicators report a document that is forbidden, and go on. Any other error stops them for good.
    pub(super) fn for_replicators(self) -> Error {
        Error::new(403, "forbidden", self.reason)
    }
}

/// The revision that was written.
pub(super) fn outcome(answer: Answer) -> Result<Rev> {
    Err(match answer {
        Answer::Done(rev) => return Ok(rev),
        Answer::Conflict => Error::conflict(),
        Answer::Missing => Error::missing(),
        Answer::NoDatabase => DataError::NoDatabase.into(),
        Answer::MissingStub => Error::new(
            412,
            "missing_stub",
            "an attachment is no longer stored; send it with its data",
        ),
    })
}

impl From<Refused> for Error {
    fn from(Refused(problem): Refused) -> Error {
        let (status, name) = match (problem.reason(), problem.status) {
            (Some(Reason::OutcomeUnknown), _) => {
                return Error::new(
                    503,
                    "service_unavailable",
                    "the outcome of the write is unknown; retry with the same _id and _rev",
                );
            }
            (Some(Reason::WrongState), _) | (_, 403) => (403, "forbidden"),
            (_, 401) => (401, "unauthorized"),
            (_, 404) => (404, "not_found"),
            (_, 408) => (408, "timeout"),
            (_, 413) => (413, "too_large"),
            (_, 429) => (429, "too_many_requests"),
            (_, 503) => (503, "service_unavailable"),
            (_, 507) => (507, "insufficient_storage"),
            (_, ..500) => (400, "bad_request"),
            _ => (500, "internal_server_error"),
        };
        Error::new(status, name, problem.detail)
    }
}

impl From<DataError> for Error {
    fn from(error: DataError) -> Error {
        Refused::from(error).into()
    }
}

impl From<EngineError> for Error {
    fn from(error: EngineError) -> Error {
        match error {
            EngineError::DiskFull { .. } => Error::new(
                507,
                "insufficient_storage",
                "this node does not have enough disk space for the index",
            ),
            error => DataError::from(StoreError::from(error)).into(),
        }
    }
}

impl From<serde_json::Error> for Error {
    fn from(error: serde_json::Error) -> Error {
        Error::bad_request(format!(
            "invalid UTF-8 JSON, or unexpected structure: {:.200}",
            error.to_string()
        ))
    }
}

impl IntoResponse for Error {
    fn into_response(self) -> Response {
        let mut response = out::json(
            self.status,
            &json!({"error": self.name, "reason": self.reason}),
        );
        if matches!(self.status, 429 | 503) {
            response
                .headers_mut()
                .insert(RETRY_AFTER, HeaderValue::from(1));
        }
        response
    }
}
