//! Mounts the client secrets for single sign-on into a pod.

use std::collections::BTreeSet;

use atoll_api::access::SsoClient;
use atoll_api::manifest::IssuerSpec;
use serde_json::{Value, json};

use super::additions::extend;
use super::stateful_set::READABLE;

const VOLUME: &str = "atoll-sso";
const DIRECTORY: &str = "/etc/atoll-sso";

/// Each file is named after its Secret. The Secrets are optional, because a missing one must not stop the database.
pub(super) fn add_to(pod: &mut Value, issuers: &[IssuerSpec]) {
    let names = BTreeSet::from_iter(
        issuers
            .iter()
            .filter_map(|issuer| issuer.definition(None).sso?.client_secret_file),
    );
    if names.is_empty() {
        return;
    }
    let sources = Vec::from_iter(names.iter().map(|name| {
        json!({ "secret": { "name": name, "optional": true, "items": [{ "key": "clientSecret", "path": name }] } })
    }));
    let volumes =
        json!([{ "name": VOLUME, "projected": { "defaultMode": READABLE, "sources": sources } }]);
    let mounts = json!([{ "name": VOLUME, "mountPath": DIRECTORY, "readOnly": true }]);
    let variables = json!([{ "name": SsoClient::DIRECTORY_VARIABLE, "value": DIRECTORY }]);
    extend(&mut pod["volumes"], "name", Some(volumes));
    let container = &mut pod["containers"][0];
    extend(&mut container["volumeMounts"], "mountPath", Some(mounts));
    extend(&mut container["env"], "name", Some(variables));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pod_with(client: &Value) -> Value {
        let issuers = ["a", "b"].map(|name| {
            let issuer = json!({ "name": name, "url": "https://login.example", "audience": "console", "sso": client });
            serde_json::from_value::<IssuerSpec>(issuer).unwrap()
        });
        let mut pod = json!({ "volumes": [], "containers": [{ "volumeMounts": [], "env": [] }] });
        add_to(&mut pod, &issuers);
        pod
    }

    #[test]
    fn only_a_confidential_client_changes_the_pod_and_a_shared_secret_is_mounted_once() {
        assert_eq!(
            pod_with(&json!({ "clientId": "console" }))["volumes"],
            json!([])
        );
        let pod =
            pod_with(&json!({ "clientId": "console", "clientSecretRef": { "name": "login" } }));
        assert_eq!(
            pod["volumes"][0]["projected"]["sources"],
            json!([{ "secret": { "name": "login", "optional": true, "items": [{ "key": "clientSecret", "path": "login" }] } }])
        );
        assert_eq!(pod["containers"][0]["env"][0]["value"], DIRECTORY);
    }
}
