//! Has one region compare the stored slots of all nodes, followers included.

use std::time::Duration;

use atoll_api::http::{Comparison, ComparisonRequest, Reason};
use atoll_client::{Client, ClientError};
use serde::Serialize;
use tokio::time::{Instant, sleep};

use super::Difference;
use crate::commands::differences;
use crate::failure::Failure;
use crate::{output, retry};

const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// What the nodes have compared among themselves.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Stored {
    /// Those that answered every time.
    pub(crate) nodes: Vec<String>,
    pub(crate) slots: u64,
}

/// `None` where the store is too old for it or cannot do it within `patience`, or the caller is no administrator.
pub(super) async fn compare(
    client: &Client,
    collection: Option<&str>,
    patience: Duration,
) -> Result<Option<(Stored, Vec<Difference>)>, Failure> {
    let mut request = ComparisonRequest {
        collection: collection.map(str::to_owned),
        start: None,
    };
    let (mut stored, mut found) = (Stored::default(), Vec::new());
    loop {
        let part = match Box::pin(compare_part(client, &request, patience)).await {
            Err(error)
                if matches!(
                    error.reason(),
                    Some(Reason::NotFound | Reason::Forbidden | Reason::RegionTooOld)
                ) =>
            {
                return Ok(None);
            }
            Err(error) if found.is_empty() && error.reason().is_some() => {
                output::note(&format!(
                    "Could not compare the data stored on individual nodes: {error}"
                ));
                return Ok(None);
            }
            part => part?,
        };
        let has_always_answered =
            |node: &String| request.start.is_none() || stored.nodes.contains(node);
        stored.nodes = part.nodes.into_iter().filter(has_always_answered).collect();
        stored.slots += part.slots;
        found.extend(part.differences.iter().map(|difference| {
            Difference {
                place: difference.collection.clone(),
                name: differences::slot(difference),
                seen: difference
                    .copies
                    .iter()
                    .map(|copy| (copy.nodes.join(", "), differences::shown(copy)))
                    .collect(),
            }
        }));
        request.start = part.next;
        if request.start.is_none() {
            return Ok(Some((stored, found)));
        }
    }
}

/// On this route, servers report temporary conditions as `WrongState`, which the client does not retry.
async fn compare_part(
    client: &Client,
    request: &ComparisonRequest,
    patience: Duration,
) -> Result<Comparison, ClientError> {
    let began = Instant::now();
    loop {
        let result = client.compare(request).await;
        let remaining = patience.saturating_sub(began.elapsed());
        match result {
            Err(error) if error.reason() == Some(Reason::WrongState) && remaining > RETRY_PAUSE => {
                retry::note(&error, remaining);
            }
            result => return result,
        }
        sleep(RETRY_PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use atoll_api::http::Problem;
    use axum::http::StatusCode;
    use serde_json::json;

    use super::*;

    #[tokio::test]
    async fn a_region_that_cannot_compare_yet_is_asked_again_until_the_timeout() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = Client::new(&format!("http://{}", listener.local_addr().unwrap())).unwrap();
        let requests = Arc::new(AtomicUsize::new(0));
        let respond = move |_body: String| {
            let (status, body) = if requests.fetch_add(1, Ordering::Relaxed) < 2 {
                (
                    StatusCode::CONFLICT,
                    json!(Problem::new(Reason::WrongState, "not yet")),
                )
            } else {
                (
                    StatusCode::OK,
                    json!({"nodes": [], "silent": [], "slots": 3, "differences": []}),
                )
            };
            std::future::ready((status, body.to_string()))
        };
        let router = axum::Router::new().fallback(respond);
        let serving = tokio::spawn(axum::serve(listener, router).into_future());
        for (seconds, slots) in [(0, None), (60, Some(3))] {
            let compared = compare(&client, None, Duration::from_secs(seconds)).await;
            assert_eq!(compared.unwrap().map(|(stored, _)| stored.slots), slots);
        }
        serving.abort();
    }
}
