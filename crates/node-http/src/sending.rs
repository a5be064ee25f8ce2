//! Answers on their way: what the node holds for one counts until its client has taken it, or is gone. No cache keeps
//! one: what a session may see is known to nodes alone.

use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, ready};

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use http::header::CACHE_CONTROL;
use http::{HeaderValue, StatusCode};
use http_body::{Body as _, Frame, SizeHint};

use atoll_node_host::memory::{MemoryBudget, MemoryError, Pool, Reservation, SMALL_BYTES};
use atoll_node_host::time_slices::TimeSlices;

use super::Http;
use super::activity::UnderWay;
use super::problem::Refused;

/// What a connection is given at once. It may be held there until the client makes room, and is counted by nobody.
const PIECE_BYTES: usize = 64 << 10;

/// An extension of a streamed response: the size of its first frame, which exists already.
#[derive(Clone, Copy)]
pub struct FirstFrame(pub usize);

/// An extension of a response: memory of [`Pool::Clients`] that the handler uses until the response ends.
#[derive(Clone, Default)]
pub struct Retained(Arc<Mutex<Option<Reservation>>>);

impl Retained {
    pub fn replace(&self, reservation: Option<Reservation>) -> Option<Reservation> {
        let mut held = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        std::mem::replace(&mut *held, reservation)
    }
}

/// Reserves the memory of a response. A streamed body reserves each frame, and breaks off if it cannot.
pub(crate) fn share(http: &Http, response: &mut Response) -> Result<Option<Reservation>, Refused> {
    let exact = response.body().size_hint().exact();
    let exact = exact.map(|bytes| usize::try_from(bytes).unwrap_or(usize::MAX));
    if exact.is_some_and(|bytes| bytes <= PIECE_BYTES) {
        return Ok(None);
    }
    let budget = http.data().memory().clone();
    let retained = response.extensions_mut().remove::<Retained>();
    let retained = retained.and_then(|retained| retained.replace(None));
    let reservation = retained.unwrap_or_else(|| budget.empty(Pool::Clients));
    let mut share = Share {
        budget,
        slices: Arc::clone(http.data().time_slices()),
        retained_bytes: reservation.bytes(),
        reservation,
    };
    let first = response
        .extensions()
        .get::<FirstFrame>()
        .map(|first| first.0);
    let bytes = share.bytes_with(exact.or(first).unwrap_or_default());
    let held = share.reservation.resize_or_reject(bytes);
    // A rejection would tell the client that a committed write had no effect.
    if !matches!(
        response.status(),
        StatusCode::CREATED | StatusCode::ACCEPTED
    ) {
        held?;
    }
    if exact.is_some() {
        return Ok(Some(share.reservation));
    }
    let frames = std::mem::take(response.body_mut()).into_data_stream();
    let state = (frames, share, false);
    let counted = stream::try_unfold(state, |(mut frames, mut share, has_sent)| async move {
        if has_sent {
            share.reservation.try_resize(share.retained_bytes);
        }
        let Some(frame) = share.slices.run(frames.next()).await.transpose()? else {
            return Ok::<_, axum::Error>(None);
        };
        share.hold(frame.len()).await.map_err(axum::Error::new)?;
        Ok(Some((frame, (frames, share, true))))
    });
    *response.body_mut() = Body::from_stream(counted);
    Ok(None)
}

struct Share {
    budget: MemoryBudget,
    slices: Arc<TimeSlices>,
    reservation: Reservation,
    retained_bytes: usize,
}

impl Share {
    fn bytes_with(&self, frame_bytes: usize) -> usize {
        self.retained_bytes + frame_bytes.saturating_sub(2 * PIECE_BYTES)
    }

    /// Only small frames wait, because a frame occupies its memory while it waits.
    async fn hold(&mut self, frame_bytes: usize) -> Result<(), MemoryError> {
        let bytes = self.bytes_with(frame_bytes);
        if bytes > SMALL_BYTES {
            return self.reservation.resize_or_reject(bytes);
        }
        if !self.reservation.try_resize(bytes) {
            self.reservation.try_resize(0);
            self.reservation = self.budget.admit(Pool::Clients, bytes).await?;
        }
        Ok(())
    }
}

/// The answer, whose body keeps the request under way, and `held` with it, until it is sent or its client is gone.
pub fn send<T: Send + Unpin + 'static>(
    mut answer: Response,
    under_way: Option<UnderWay>,
    held: T,
) -> Response {
    let headers = answer.headers_mut();
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    answer.map(|body| {
        Body::new(Sending {
            body,
            rest: Bytes::new(),
            under_way,
            _held: held,
        })
    })
}

struct Sending<T> {
    body: Body,
    /// What the body gave and the connection was not given yet.
    rest: Bytes,
    under_way: Option<UnderWay>,
    _held: T,
}

impl<T: Unpin> http_body::Body for Sending<T> {
    type Data = Bytes;
    type Error = axum::Error;

    /// Asked for more only when what was given before is on its way.
    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        if let Some(under_way) = &mut self.under_way {
            under_way.taken();
        }
        if self.rest.is_empty() {
            match ready!(Pin::new(&mut self.body).poll_frame(cx)) {
                Some(Ok(frame)) => match frame.into_data() {
                    Ok(data) => self.rest = data,
                    Err(trailers) => return Poll::Ready(Some(Ok(trailers))),
                },
                end => return Poll::Ready(end),
            }
        }
        if let Some(under_way) = &mut self.under_way {
            under_way.offered();
        }
        let length = self.rest.len().min(PIECE_BYTES);
        Poll::Ready(Some(Ok(Frame::data(self.rest.split_to(length)))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let (rest, body) = (self.rest.len() as u64, self.body.size_hint());
        let mut hint = SizeHint::new();
        hint.set_lower(rest + body.lower());
        if let Some(upper) = body.upper() {
            hint.set_upper(rest + upper);
        }
        hint
    }
}
