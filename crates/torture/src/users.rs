//! The store's users. Authentication is required for the whole run.

use http::Method;
use serde_json::json;

use crate::call::Call;
use crate::cluster::Cluster;
use crate::settle::{patiently, settle};

pub(crate) const ADMIN: &str = "admin";
/// Has no permission to write.
pub(crate) const READER: &str = "reader";
/// Had every permission, and is removed before the first fault.
pub(crate) const REMOVED: &str = "removed";

/// Fixed, so that the data directories of a failed run can be inspected.
pub(crate) fn token(user: &str) -> String {
    format!("atoll_{user}_0123456789abcdefghijklmnopqrstuvwxyz{user}")
}

pub(crate) fn bearer(user: &str) -> String {
    format!("Bearer {}", token(user))
}

pub(crate) async fn require_authentication(cluster: &Cluster) -> anyhow::Result<()> {
    let all = json!({"administration": "Grant", "permissions": [{"collections": ["*"], "verbs": ["Read", "Write"]}]});
    let read = json!({"permissions": [{"collections": ["*"], "verbs": ["Read"]}]});
    let path = |user| format!("/v1/access/users/{user}");
    let mut calls = Vec::new();
    for (user, spec) in [(ADMIN, &all), (READER, &read), (REMOVED, &all)] {
        calls.push(Call::new(Method::PUT, path(user)).json(spec));
        calls.push(
            Call::new(Method::POST, path(user) + "/tokens").json(&json!({"token": token(user)})),
        );
    }
    calls.push(Call::new(Method::PUT, "/v1/access").json(&json!({"closed": true})));
    for call in calls {
        patiently(async || call.fetch(&cluster.nodes[0]).await).await?;
    }
    patiently(async || {
        let reply = Call::new(Method::DELETE, path(REMOVED))
            .send(&cluster.nodes[0])
            .await;
        // A retry finds that the user is gone.
        anyhow::ensure!(
            matches!(reply.status, Some(200 | 404)),
            "cannot remove a user: {reply:?}"
        );
        Ok(())
    })
    .await?;
    settle(cluster).await.map(drop)
}
