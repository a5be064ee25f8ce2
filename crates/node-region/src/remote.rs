//! Read-only requests to the admin API of other nodes.

use std::pin::pin;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{StreamExt, future};
use serde::de::DeserializeOwned;
use tokio::time::{Instant, timeout};

use atoll_api::compat::decode_leniently;
use atoll_api::diagnosis::PATIENCE_SECONDS;
use atoll_api::http::MemberList;
use atoll_client::{ClientError, Dialer, NodeClient};
use atoll_node_host::surroundings::Work;

/// For one member's answer.
pub(crate) const ANSWER_WITHIN: Duration = Duration::from_secs(3);

pub(crate) async fn fetch<T: DeserializeOwned>(
    client: &NodeClient,
    address: &str,
    path: &str,
    within: Duration,
) -> Result<T, ClientError> {
    let body = client.fetch(address, path, within).await?;
    // A simulation has one thread, so it parses in place.
    let parsed = Work::Threads.run_sized(body.len(), || serde_json::from_slice::<T>(&body));
    parsed.map_err(|error| ClientError::Unexpected {
        server: address.to_owned(),
        status: 200,
        detail: error.to_string(),
    })
}

/// Like [`fetch`], except that progress does not extend the request beyond `until`.
pub(crate) async fn fetch_until<T: DeserializeOwned>(
    client: &NodeClient,
    address: &str,
    path: &str,
    within: Duration,
    until: Option<Instant>,
) -> Result<T, ClientError> {
    let left = until.map(|until| until.saturating_duration_since(Instant::now()));
    let limit = left.unwrap_or(Duration::MAX).max(within);
    let fetched = timeout(limit, fetch(client, address, path, within)).await;
    fetched.map_err(|_| ClientError::Timeout {
        server: address.to_owned(),
        timeout: within,
    })?
}

/// The first answer of a region's nodes to who the members are. All are asked at once: a region of which no node
/// answers takes no longer than one node. A node that has long been without a leader counts last.
pub(crate) async fn ask_any(
    endpoints: &[String],
    dialer: &Dialer,
    within: Duration,
) -> Option<MemberList> {
    // A store that requires authentication and has no certificates would reject an ordinary client.
    let client = &NodeClient::new(dialer.clone(), within);
    let ask = |endpoint: &String| {
        let endpoint = endpoint.clone();
        async move {
            let body = client.fetch(&endpoint, "/v1/regions", within).await.ok()?;
            let json = serde_json::from_slice(&body).ok()?;
            let (members, _unknown) =
                decode_leniently::<MemberList, serde::de::IgnoredAny>(&json).ok()?;
            Some(members)
        }
    };
    let asked: FuturesUnordered<_> = endpoints.iter().map(ask).collect();
    let mut answers = pin!(asked.filter_map(future::ready));
    let mut leaderless = None;
    while let Some(list) = answers.next().await {
        // A stalled or isolated node reports no leader, although the region's other nodes may have one.
        if is_leaderless(&list, PATIENCE_SECONDS).is_none() {
            return Some(list);
        }
        leaderless.get_or_insert(list);
    }
    leaderless
}

/// For how many seconds the region that answers has had no leader, when that is longer than `at_least`.
pub(crate) fn is_leaderless(list: &MemberList, at_least: f64) -> Option<u64> {
    let seconds = list.leaderless_seconds.filter(|s| *s >= at_least)?;
    Some(Duration::try_from_secs_f64(seconds).map_or(u64::MAX, |for_so_long| for_so_long.as_secs()))
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    /// Caught: one node asked after the other, for 3 s each: a topology with a region of three nodes that had not
    /// started yet took 9 s to declare, longer than those who declare it wait.
    #[tokio::test]
    async fn all_nodes_of_a_region_are_asked_at_once() {
        let mut silent = Vec::new();
        for _ in 0..3 {
            silent.push(TcpListener::bind("127.0.0.1:0").await.unwrap());
        }
        let endpoint = |node: &TcpListener| format!("http://{}", node.local_addr().unwrap());
        let endpoints: Vec<String> = silent.iter().map(endpoint).collect();
        let (dialer, minute) = (Dialer::default(), Duration::from_secs(60));
        let called = future::join_all(silent.iter().map(TcpListener::accept));
        tokio::select! {
            answer = ask_any(&endpoints, &dialer, 60 * minute) => panic!("{answer:?}"),
            called = tokio::time::timeout(minute, called) => assert_eq!(called.unwrap().len(), 3),
        }
    }
}
