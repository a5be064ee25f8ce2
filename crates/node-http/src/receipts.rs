//! The server's side of [`progress`]: tells another node that its request is still arriving, or is being passed on over a slow link.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, stream};
use http_body::{Body as _, Frame, SizeHint};
use hyper::body::Incoming;
use tokio::time::Instant;

use atoll_client::progress::{self, Sampler};

use super::activity::Activity;

const RECEIPT_INTERVAL: Duration = Duration::from_millis(400);

/// The handler's response, preceded by receipts if the handler reports progress. Such a response loses its headers.
pub(super) async fn respond(mut handler: BoxFuture<'static, Response>) -> Response {
    if let Some(response) = until_receipt(&mut handler).await {
        return response;
    }
    let receipt = || Body::from(vec![progress::RECEIPT]);
    let rest = stream::unfold(Some(handler), move |handler| async move {
        let mut handler = handler?;
        let Some(response) = until_receipt(&mut handler).await else {
            return Some((vec![receipt()], Some(handler)));
        };
        let status = Body::from(response.status().as_str().to_owned());
        Some((vec![status, response.into_body()], None))
    });
    let parts = stream::iter([receipt()]).chain(rest.flat_map(stream::iter));
    let mut response = Response::new(Body::from_stream(parts.flat_map(Body::into_data_stream)));
    *response.status_mut() = progress::DEFERRED;
    response
}

/// `None` when a receipt is due.
async fn until_receipt<F: Future + Unpin>(handler: &mut F) -> Option<F::Output> {
    let since = Instant::now();
    poll_fn(
        |context| match progress::observe(|| Pin::new(&mut *handler).poll(context)) {
            (Poll::Ready(response), _) => Poll::Ready(Some(response)),
            (Poll::Pending, true) if since.elapsed() >= RECEIPT_INTERVAL => Poll::Ready(None),
            (Poll::Pending, _) => Poll::Pending,
        },
    )
    .await
}

/// Makes a body of known length report progress while its connection receives data. Streams have their own heartbeats.
pub(super) fn reporting(body: Incoming, activity: &Arc<Activity>) -> Body {
    if body.size_hint().exact().is_none() {
        return Body::new(body);
    }
    Body::new(Reporting {
        body,
        activity: Arc::clone(activity),
        sampler: None,
    })
}

struct Reporting {
    body: Incoming,
    activity: Arc<Activity>,
    sampler: Option<Sampler>,
}

impl http_body::Body for Reporting {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        let frame = Pin::new(&mut self.body).poll_frame(context);
        if frame.is_pending() {
            let bytes = self.activity.received_bytes();
            let sampler = self.sampler.get_or_insert_with(|| Sampler::new(bytes));
            if sampler.has_advanced(context, bytes) {
                progress::report();
            }
        }
        frame
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests;
