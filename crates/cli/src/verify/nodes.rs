//! Has one region compare the stored slots of all nodes, followers included.

use std::collections::BTreeSet;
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
    /// The regions of which no node took part in some of the comparison.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) silent: BTreeSet<String>,
}

/// The result of comparing the nodes.
pub(super) enum Outcome {
    Compared(Stored, Vec<Difference>),
    /// The store is too old for it, or the caller is no administrator.
    Skipped,
    /// A temporary error outlasted the timeout.
    Failed(String),
}

pub(super) async fn compare(
    client: &Client,
    collection: Option<&str>,
    patience: Duration,
) -> Result<Outcome, Failure> {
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
                return Ok(Outcome::Skipped);
            }
            Err(error) if found.is_empty() && error.reason().is_some() => {
                if error.reason() == Some(Reason::WrongState) || error.is_retryable_rejection() {
                    return Ok(Outcome::Failed(error.to_string()));
                }
                output::note(&format!(
                    "Could not compare the data stored on individual nodes: {error}"
                ));
                return Ok(Outcome::Skipped);
            }
            part => part?,
        };
        let has_always_answered =
            |node: &String| request.start.is_none() || stored.nodes.contains(node);
        stored.nodes = part.nodes.into_iter().filter(has_always_answered).collect();
        stored.slots += part.slots;
        stored.silent.extend(part.silent);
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
            return Ok(Outcome::Compared(stored, found));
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
                    json!({"nodes": [], "silent": ["ap"], "slots": 3, "differences": []}),
                )
            };
            std::future::ready((status, body.to_string()))
        };
        let router = axum::Router::new().fallback(respond);
        let serving = tokio::spawn(axum::serve(listener, router).into_future());
        let outcome = compare(&client, None, Duration::ZERO).await.unwrap();
        assert!(matches!(outcome, Outcome::Failed(_)));
        let outcome = compare(&client, None, Duration::from_secs(50))
            .await
            .unwrap();
        let Outcome::Compared(stored, _) = outcome else {
            panic!("the comparison was not retried");
        };
        assert_eq!(stored.slots, 3);
        assert!(stored.silent.contains("ap"));
        serving.abort();
    }
}
