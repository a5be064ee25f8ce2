//! Request bodies: bounded in size, in time and in the memory that all of them may take.

use std::convert::Infallible;
use std::ops::Deref;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};

use axum::body::Body;
use bytes::{Bytes, BytesMut};
use http_body::{Body as _, Frame, SizeHint};
use http_body_util::{BodyExt, Full};

use atoll_api::http::{Reason, media_type};
use atoll_node_host::memory::{Pool, Reservation, write_bytes};

use super::media::Media;
use super::problem::Refused;
use super::{Http, depth, json, media};

/// Bodies up to this size are not counted: many small ones are bounded by the number of requests.
pub const UNCOUNTED_BYTES: usize = 64 << 10;
/// The values of a request are parsed one at a time. This is the parsed size of the largest one.
const TREE_BYTES_MAX: usize = 48 << 20;

/// An upload reserves this much beyond what has arrived, so a slow client holds little more than it has sent.
const AHEAD_BYTES: usize = 1 << 20;

/// A body, and its share of the memory while it is held.
pub struct Held {
    bytes: Bytes,
    share: Option<Reservation>,
    /// Keeps the share if a handler ignores the body.
    lent: Option<LentShare>,
}

type LentShare = Arc<Mutex<Option<Reservation>>>;

/// See [`Held::lend`].
struct Lent {
    body: Full<Bytes>,
    share: Option<LentShare>,
}

impl http_body::Body for Lent {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        if let Some(share) = self.share.take() {
            *share.lock().unwrap_or_else(PoisonError::into_inner) = None;
        }
        Pin::new(&mut self.body).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Held {
    /// A copy for a handler. The reservation ends when the handler reads the copy, and thereby reserves the memory again.
    pub fn lend(&mut self) -> Body {
        if let Some(share) = self.share.take() {
            self.lent = Some(Arc::new(Mutex::new(Some(share))));
        }
        Body::new(Lent {
            body: Full::new(self.bytes.clone()),
            share: self.lent.clone(),
        })
    }

    /// Extends the reservation of a JSON body like [`Http::tree_share`]. Unlike that, it does not compete with the uploads that wait
    /// behind this request.
    pub fn reserve_tree(&mut self, http: &Http) -> Result<(), Refused> {
        if let Some(share) = &mut self.share {
            let tree_bytes = http
                .data()
                .work()
                .run_here(|| depth::tree_bytes(&self.bytes));
            share.resize_or_reject(share.bytes() + 2 * tree_bytes)?;
        }
        Ok(())
    }

    /// Frees a body that has been parsed. The reservation remains for the parsed request.
    pub fn into_share(self) -> Option<Reservation> {
        self.share
    }
}

impl Deref for Held {
    type Target = Bytes;
    fn deref(&self) -> &Bytes {
        &self.bytes
    }
}

/// Reads a body of at most `bytes_max` bytes, and then waits for the memory to parse and write it.
pub async fn read(http: &Http, body: Body, bytes_max: usize) -> Result<Held, Refused> {
    let mut held = receive(http, body, bytes_max).await?;
    if held.len() > UNCOUNTED_BYTES {
        let (data, mut bytes) = (http.data(), write_bytes(held.len()));
        if bytes < TREE_BYTES_MAX {
            let tree_bytes = data.work().run_here(|| depth::tree_bytes(&held.bytes));
            bytes = tree_bytes.clamp(bytes, TREE_BYTES_MAX);
        }
        let admitted = data
            .memory()
            .admit_replacing(Pool::Requests, bytes, held.share.take());
        held.share = Some(Box::pin(admitted).await?);
    }
    Ok(held)
}

/// Reads a body that is passed on, or that another node has admitted. It never waits for memory, so nodes cannot wait for each other.
pub async fn receive(http: &Http, body: Body, bytes_max: usize) -> Result<Held, Refused> {
    let timeout = http.bounds().body_timeout;
    let mut reading = Reading::new(http, body, bytes_max);
    let read = atoll_client::progress::timeout(timeout, reading.run()).await;
    read.unwrap_or_else(|_| {
        Err(Refused::new(
            Reason::Timeout,
            format!("the body did not arrive within {timeout:?}; send it faster or in parts"),
        ))
    })
}

/// Reads a body that has to be JSON. What it means is the caller's to find out.
pub async fn read_json(
    http: &Http,
    media: &Media,
    body: Body,
    bytes_max: usize,
    depth_max: usize,
) -> Result<Held, Refused> {
    let mut held = read(http, body, bytes_max).await?;
    let (work, bytes) = (http.data().work(), std::mem::take(&mut held.bytes));
    held.bytes = work.run_sized(bytes.len(), || as_json(media, bytes, depth_max))?;
    Ok(held)
}

/// The text of a body that was read, and has to be JSON.
pub fn as_json(media: &Media, body: Bytes, depth_max: usize) -> Result<Bytes, Refused> {
    let text = json::text(body, depth_max)?;
    if media.is_form() && !json::is_whole(&text) {
        return Err(media::unsupported(media_type::JSON));
    }
    Ok(text)
}

impl Http {
    /// The memory to keep a JSON text parsed twice: as a tree, and as what the handler derives from the tree.
    pub fn tree_share(&self, json: &[u8]) -> Result<Reservation, Refused> {
        if json.len() <= UNCOUNTED_BYTES {
            return self.body_share(0);
        }
        self.body_share(2 * self.data().work().run_here(|| depth::tree_bytes(json)))
    }

    /// A share of the same memory, for what is held of a body that is streamed.
    pub fn body_share(&self, bytes: usize) -> Result<Reservation, Refused> {
        Ok(self.data().memory().admit_now(Pool::Clients, bytes)?)
    }
}

struct Reading<'a> {
    body: Body,
    announced_bytes: usize,
    bytes_max: usize,
    http: &'a Http,
    share: Option<Reservation>,
}

impl<'a> Reading<'a> {
    fn new(http: &'a Http, body: Body, bytes_max: usize) -> Reading<'a> {
        Reading {
            announced_bytes: usize::try_from(body.size_hint().lower()).unwrap_or(usize::MAX),
            body,
            bytes_max,
            http,
            share: None,
        }
    }

    async fn run(&mut self) -> Result<Held, Refused> {
        let expected = self.announced_bytes;
        self.take_share(0)?;
        let first = self.next().await?.unwrap_or_default();
        let Some(second) = self.next_after(&first, expected).await? else {
            return Ok(self.held(first));
        };
        let mut all = BytesMut::with_capacity(expected.max(first.len() + second.len()));
        all.extend_from_slice(&first);
        all.extend_from_slice(&second);
        loop {
            self.take_share(all.len())?;
            match self.next().await? {
                Some(more) => all.extend_from_slice(&more),
                None => return Ok(self.held(all.freeze())),
            }
        }
    }

    /// `None` when `first` was all: nothing is waited for that cannot come.
    async fn next_after(
        &mut self,
        first: &Bytes,
        expected: usize,
    ) -> Result<Option<Bytes>, Refused> {
        self.take_share(first.len())?;
        if self.body.is_end_stream() && first.len() == expected {
            return Ok(None);
        }
        self.next().await
    }

    async fn next(&mut self) -> Result<Option<Bytes>, Refused> {
        loop {
            match self.body.frame().await {
                None => return Ok(None),
                Some(Ok(frame)) => {
                    if let Ok(data) = frame.into_data()
                        && !data.is_empty()
                    {
                        return Ok(Some(data));
                    }
                }
                Some(Err(error)) => {
                    tracing::debug!(%error, "request body was interrupted");
                    let detail =
                        "the request body is truncated, or is not encoded as its headers specify";
                    return Err(Refused::new(Reason::InvalidValue, detail));
                }
            }
        }
    }

    /// Reserves the bytes that have arrived, and the next ones.
    fn take_share(&mut self, arrived_bytes: usize) -> Result<(), Refused> {
        let bytes = self
            .announced_bytes
            .clamp(arrived_bytes, arrived_bytes + AHEAD_BYTES);
        if bytes.max(self.announced_bytes) > self.bytes_max {
            let detail = format!("the body is longer than {} bytes", self.bytes_max);
            return Err(Refused::new(Reason::TooLarge, detail).limit(self.bytes_max));
        }
        if bytes <= UNCOUNTED_BYTES {
            return Ok(());
        }
        match &mut self.share {
            Some(share) => share.resize_or_reject(bytes.max(share.bytes()))?,
            None => self.share = Some(self.http.body_share(bytes)?),
        }
        Ok(())
    }

    fn held(&mut self, bytes: Bytes) -> Held {
        Held {
            bytes,
            share: self.share.take(),
            lent: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use atoll_node_host::memory::MemoryBudget;

    use super::*;

    #[tokio::test]
    async fn a_lent_body_stays_reserved_until_the_handler_reads_it() {
        let budget = MemoryBudget::default();
        let mut held = Held {
            bytes: Bytes::from("body"),
            share: Some(budget.charge(Pool::Clients, 4)),
            lent: None,
        };
        drop(held.lend());
        assert_eq!(budget.reserved_bytes(Pool::Clients), 4);
        assert_eq!(held.lend().collect().await.unwrap().to_bytes(), "body");
        assert_eq!(budget.reserved_bytes(Pool::Clients), 0);
    }
}
