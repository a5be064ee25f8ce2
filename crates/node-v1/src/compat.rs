//! Keeps an admin program of an older release from removing the rules that it cannot know.
//!
//! Handlers complete the request before they validate and propose it, so Raft commands and stored bytes are unaffected.

use bytes::Bytes;
use http::{HeaderMap, StatusCode, header};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use atoll_api::compat::{Document, Release, Vocabulary};
use atoll_node_http::{Refused, json::shape};

use super::query::invalid;
use super::{Answer, reply};

/// The release that a request names in its `User-Agent`.
pub(super) fn release(headers: &HeaderMap) -> Option<Release> {
    Release::from_user_agent(headers.get(header::USER_AGENT)?.to_str().ok()?)
}

/// The program that sent a request about a document.
pub(super) struct Program {
    document: Document,
    release: Option<Release>,
    vocabulary: Vocabulary,
}

impl Program {
    pub(super) fn new(document: Document, release: Option<Release>, request: &Value) -> Program {
        let vocabulary = Vocabulary::of_writer(document, release, request);
        Program {
            document,
            release,
            vocabulary,
        }
    }

    /// Decodes the request's `body`, and adds the parts of the stored document that the program cannot know.
    /// `stored` is called only if such parts can exist.
    pub(super) fn complete<T: DeserializeOwned, S: Serialize>(
        &self,
        body: &Bytes,
        stored: impl FnOnce() -> Result<S, Refused>,
    ) -> Result<T, Refused> {
        // First, so that an error refers to the text that was sent.
        let as_sent = shape(body)?;
        if self.vocabulary.is_complete() {
            return Ok(as_sent);
        }
        // Each form of a large document is freed before the next one is built.
        drop(as_sent);
        let stored = Vocabulary::current(self.document).writable_part(json!(stored()?));
        let mut request: Value = shape(body)?;
        self.vocabulary
            .preserve_unknown(&stored, &mut request)
            .map_err(|error| invalid(error.to_string()))?;
        drop(stored);
        let completed = Bytes::from(request.to_string());
        drop(request);
        shape(&completed)
    }

    /// Whether the program names a release that lacks some of the document's fields.
    pub(super) fn is_outdated(&self) -> bool {
        self.release.is_some() && !self.vocabulary.is_complete()
    }

    /// Responds with the document. Released Rust clients reject unknown fields here, so they get only the fields that they know.
    pub(super) fn respond(&self, document: &impl Serialize) -> Answer {
        if !self.is_outdated() {
            return reply::json(StatusCode::OK, document);
        }
        reply::json(
            StatusCode::OK,
            &self.vocabulary.known_part(&json!(document)),
        )
    }
}
