//! Request bodies that nobody reads to their end: the rest is read and thrown away.
//!
//! Most clients and proxies send a whole request before they read a word. A connection that is closed meanwhile takes the
//! answer with it: nginx says 502 then, Python "broken pipe". So a refusal goes out at once, and what still comes is read
//! beside it, for as long as any body may take. It holds no memory.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use http::{Request, header};
use http_body::{Body as _, Frame, SizeHint};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use tokio::runtime::Handle;
use tokio::time::{Instant, timeout_at};

use atoll_api::http::REQUEST_BYTES_MAX;

use super::activity::UnderWay;

/// What is thrown away of one body: several times what a request may have.
const BYTES_MAX: usize = 4 * REQUEST_BYTES_MAX;
/// A client that sends nothing for so long is waiting for its answer, and will read it.
const SILENT_FOR: Duration = Duration::from_secs(2);

/// The request, whose body is read to its end even when its handler drops it before.
pub(super) fn read_to_end(
    request: Request<Incoming>,
    under_way: Option<&UnderWay>,
    within: Duration,
) -> Request<Body> {
    if request.body().is_end_stream() {
        return request.map(Body::new);
    }
    let is_held_back = request.headers().contains_key(header::EXPECT);
    request.map(|body| {
        Body::new(ReadToEnd {
            body: Some(body),
            is_held_back,
            until: Instant::now() + within,
            under_way: under_way.cloned(),
        })
    })
}

struct ReadToEnd {
    /// `None` once it has ended.
    body: Option<Incoming>,
    /// The client sends it only when it is asked for it: `Expect: 100-continue`.
    is_held_back: bool,
    until: Instant,
    under_way: Option<UnderWay>,
}

impl http_body::Body for ReadToEnd {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        self.is_held_back = false;
        let Some(body) = &mut self.body else {
            return Poll::Ready(None);
        };
        let frame = ready!(Pin::new(body).poll_frame(cx));
        if !matches!(frame, Some(Ok(_))) {
            self.body = None;
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Incoming::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        let body = self.body.as_ref();
        body.map_or_else(|| SizeHint::with_exact(0), Incoming::size_hint)
    }
}

impl Drop for ReadToEnd {
    fn drop(&mut self) {
        if self.is_held_back || self.is_end_stream() {
            return;
        }
        // The connection owns this task: the body ends with it.
        if let (Some(body), Ok(runtime)) = (self.body.take(), Handle::try_current()) {
            runtime.spawn(throw_away(body, self.until, self.under_way.take()));
        }
    }
}

async fn throw_away(mut body: Incoming, until: Instant, _under_way: Option<UnderWay>) {
    let mut left = BYTES_MAX;
    loop {
        let silent = until.min(Instant::now() + SILENT_FOR);
        let Ok(Some(Ok(frame))) = timeout_at(silent, body.frame()).await else {
            return;
        };
        let length = frame.data_ref().map_or(0, Bytes::len);
        match left.checked_sub(length) {
            Some(rest) => left = rest,
            None => return,
        }
    }
}
