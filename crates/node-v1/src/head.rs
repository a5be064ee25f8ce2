//! A request's headers: read in one pass, checked, and turned into what they mean.

use std::time::Duration;

use http::{HeaderMap, HeaderName, HeaderValue};

use atoll_api::http::{Consistency, ExpiresAfter, Reason, RequestTimeout, WriteConcern, header};
use atoll_client::otlp;
use atoll_core::expiry::Expiry;
use atoll_core::intent::Intent;
use atoll_core::token::{self, TokenKind};
use atoll_core::{IdempotencyKey, StoreId, VersionVector};
use atoll_store::Request;

use atoll_node_data::Write;
use atoll_node_http::bounds::HEADERS_BYTES_MAX;
use atoll_node_http::media::Media;
use atoll_node_http::problem::Refused;

const CONTENT_ENCODING: &str = "content-encoding";
/// What the names of our own headers begin with.
const OURS: &str = "atoll-";

/// What the headers say.
#[derive(Debug, Default)]
pub(crate) struct Head {
    /// `Atoll-Session`: answers must cover it.
    pub(crate) session: Option<VersionVector>,
    /// `Atoll-Context`: what the caller had seen.
    pub(crate) context: Option<VersionVector>,
    timeout: Option<RequestTimeout>,
    concern: Option<WriteConcern>,
    /// `If-Match`, as given.
    pub(crate) if_match: Option<String>,
    /// `If-None-Match`, as given.
    pub(crate) if_none_match: Option<String>,
    /// `Idempotency-Key`: the caller's name for the request.
    pub(crate) idempotency: Option<IdempotencyKey>,
    /// `Atoll-Expires-After`.
    pub(crate) expiry: Option<Expiry>,
    /// `Content-Type`.
    pub(crate) media: Media,
    /// `Atoll-Forwarded`: another node replays the request.
    pub(crate) was_forwarded: bool,
    /// `Atoll-Consistency: home`.
    pub(crate) reads_at_home: bool,
    /// The route has the store choose the key.
    pub(crate) generates_key: bool,
    /// The memory that the route has reserved for the body.
    pub(crate) held_bytes: usize,
}

impl Head {
    /// Reads the headers. Those that are not ours are none of our business, except that `Atoll-…` ones that
    /// do not exist are refused: a misspelt promise must not pass for one.
    pub(crate) fn read(store: StoreId, headers: &HeaderMap) -> Result<Head, Refused> {
        let mut head = Head::default();
        let mut bytes = 0;
        for (name, value) in headers {
            bytes += name.as_str().len() + value.len();
            if bytes > HEADERS_BYTES_MAX {
                let detail = "the request headers are too long; send fewer or shorter headers";
                return Err(Refused::new(Reason::TooLarge, detail).limit(HEADERS_BYTES_MAX));
            }
            head.take(store, name, value)?;
        }
        Ok(head)
    }

    fn take(
        &mut self,
        store: StoreId,
        name: &HeaderName,
        value: &HeaderValue,
    ) -> Result<(), Refused> {
        match name.as_str() {
            header::SESSION => {
                let vector = token::read(TokenKind::Session, store, text(name, value)?)?;
                once(name, &mut self.session, vector)
            }
            header::CONTEXT => {
                let vector = token::read(TokenKind::Context, store, text(name, value)?)?;
                once(name, &mut self.context, vector)
            }
            header::TIMEOUT => {
                let timeout = text(name, value)?.parse().map_err(invalid)?;
                once(name, &mut self.timeout, timeout)
            }
            header::WRITE_CONCERN => {
                let concern = text(name, value)?.parse().map_err(invalid)?;
                once(name, &mut self.concern, concern)
            }
            header::IDEMPOTENCY_KEY => {
                let key = text(name, value)?.parse().map_err(invalid)?;
                once(name, &mut self.idempotency, key)
            }
            header::EXPIRES_AFTER => {
                let after: ExpiresAfter = text(name, value)?.parse().map_err(invalid)?;
                once(name, &mut self.expiry, after.into())
            }
            header::IF_MATCH => once(name, &mut self.if_match, text(name, value)?.to_owned()),
            header::IF_NONE_MATCH => {
                once(name, &mut self.if_none_match, text(name, value)?.to_owned())
            }
            header::CONTENT_TYPE => {
                if !matches!(self.media, Media::Absent) {
                    return Err(twice(name));
                }
                self.media = Media::read(value)?;
                Ok(())
            }
            CONTENT_ENCODING if !value.as_bytes().eq_ignore_ascii_case(b"identity") => {
                Err(Refused::new(
                    Reason::UnsupportedMediaType,
                    "compressed request bodies are not supported; send the body without Content-Encoding",
                ))
            }
            // Which node answers is decided before; a wrong word is refused wherever it comes.
            header::CONSISTENCY => {
                self.reads_at_home =
                    Consistency::Home == text(name, value)?.parse().map_err(invalid)?;
                Ok(())
            }
            header::FORWARDED => {
                self.was_forwarded = true;
                Ok(())
            }
            other if other.starts_with(OURS) && other != header::DOT => Err(Refused::new(
                Reason::InvalidHeader,
                format!("unknown header {other:?}; remove it or correct its spelling"),
            )),
            _ => Ok(()),
        }
    }

    /// How long to wait for what the request waits for.
    pub(crate) fn timeout(&self) -> Duration {
        self.timeout.unwrap_or_default().as_duration()
    }

    /// A write of this request.
    pub(crate) fn write(self, intents: Vec<Intent>) -> Write {
        Write {
            within: self.timeout(),
            extends_on_progress: self.timeout.is_none(),
            concern: self.concern.unwrap_or_default(),
            request: Request {
                trace: otlp::current(),
                idempotency: self.idempotency,
                generates_key: self.generates_key,
                ..Request::new(intents)
            },
            is_at_home: false,
            confirms: None,
            script: None,
            held_bytes: self.held_bytes,
            by: atoll_node_data::Writer::default(),
            seen: self.session.into_iter().chain(self.context).collect(),
        }
    }
}

/// Whether a node reads this header of a request.
pub(crate) fn is_read(name: &HeaderName) -> bool {
    let name = name.as_str();
    let others = [
        header::IDEMPOTENCY_KEY,
        header::IF_MATCH,
        header::IF_NONE_MATCH,
        header::CONTENT_TYPE,
        CONTENT_ENCODING,
        header::TRACEPARENT,
    ];
    name.starts_with(OURS) || others.contains(&name)
}

fn text<'a>(name: &HeaderName, value: &'a HeaderValue) -> Result<&'a str, Refused> {
    value.to_str().map_err(|_| {
        Refused::new(
            Reason::InvalidHeader,
            format!("the header {name} must contain only visible ASCII characters"),
        )
    })
}

fn once<T>(name: &HeaderName, slot: &mut Option<T>, value: T) -> Result<(), Refused> {
    match slot.replace(value) {
        None => Ok(()),
        Some(_) => Err(twice(name)),
    }
}

fn twice(name: &HeaderName) -> Refused {
    let detail = format!("the header {name} is given more than once; send one");
    Refused::new(Reason::InvalidHeader, detail)
}

#[allow(
    clippy::needless_pass_by_value,
    reason = "the shape that map_err needs"
)]
fn invalid(problem: impl ToString) -> Refused {
    Refused::new(Reason::InvalidHeader, problem.to_string())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;

    const STORE: StoreId = StoreId(7);

    fn read(headers: &[(&str, &str)]) -> Result<Head, (u16, String)> {
        let pairs = headers.iter().map(|(name, value)| {
            let name = HeaderName::from_bytes(name.as_bytes()).unwrap();
            (name, HeaderValue::from_bytes(value.as_bytes()).unwrap())
        });
        let mut map = HeaderMap::new();
        for (name, value) in pairs {
            map.append(name, value);
        }
        Head::read(STORE, &map).map_err(|refused| (refused.0.status, refused.0.reason_word))
    }

    #[test]
    fn sessions_and_contexts_are_not_taken_for_each_other() {
        let vector: VersionVector = [(atoll_core::ReplicaId(1), 5)].into_iter().collect();
        let session = token::write(TokenKind::Session, STORE, &vector);
        assert_eq!(
            read(&[("atoll-session", &session)]).unwrap().session,
            Some(vector)
        );
        let refused = (400, "InvalidToken".to_owned());
        assert_eq!(
            read(&[("atoll-context", &session)]).unwrap_err(),
            refused.clone()
        );
        assert_eq!(read(&[("atoll-session", "x")]).unwrap_err(), refused);
    }

    #[test]
    fn what_cannot_be_meant_is_refused() {
        for headers in [
            &[("atoll-timeout", "soon")][..],
            &[("atoll-write-concern", "most")],
            &[("atoll-writeconcern", "all")],
            &[("atoll-consistency", "strong")],
            &[("atoll-timeout", "1s"), ("atoll-timeout", "2s")],
            &[("content-type", "nonsense")],
        ] {
            let refused = (400, "InvalidHeader".to_owned());
            assert_eq!(read(headers).unwrap_err(), refused, "{headers:?}");
        }
        let long = "x".repeat(HEADERS_BYTES_MAX);
        assert_eq!(read(&[("x-note", &long)]).unwrap_err().0, 413);
    }
}
