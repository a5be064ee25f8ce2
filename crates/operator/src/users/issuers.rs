//! Whose JWTs count. Nodes never talk to Kubernetes, so the operator tells them the keys of its cluster.

use std::collections::BTreeMap;
use std::sync::PoisonError;
use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use serde_json::Value;
use tokio::time::Instant;

use atoll_api::access::{Issuer, IssuerDefinition};
use atoll_api::manifest::AccessSpec;

use crate::pass::Tools;
use crate::validate::Declared;

const ASKED_EVERY: Duration = Duration::from_secs(20);

/// What the API server has said of the tokens of its service accounts.
#[derive(Clone)]
pub(super) struct Discovered {
    at: Instant,
    url: String,
    keys: Value,
}

/// What the tokens of service accounts have to be projected for.
pub(super) fn audience(declared: &Declared) -> String {
    format!("atoll://{}", declared.store_id)
}

impl Tools {
    /// One whose Secret cannot be read stays as it is, and `failures` says so.
    pub(super) async fn issuers(
        &self,
        declared: &Declared,
        failures: &mut Vec<String>,
    ) -> BTreeMap<String, Option<IssuerDefinition>> {
        let (api, mut all) = (
            Api::<Secret>::namespaced(self.applier.client.clone(), &declared.namespace),
            BTreeMap::new(),
        );
        for one in &declared.manifest.access.issuers {
            let mut issuer = Some(one.definition(None));
            if let Some(named) = &one.ca_secret_ref {
                let secret = self
                    .applier
                    .call("reading a Secret", api.get(&named.name))
                    .await
                    .ok();
                let ca = secret
                    .and_then(|secret| String::from_utf8(secret.data?.remove("ca.crt")?.0).ok());
                failures.extend(ca.is_none().then(|| {
                    format!(
                        "cannot read the CA bundle for issuer {}: check ca.crt in the Secret {}",
                        one.name, named.name
                    )
                }));
                issuer = ca.map(|ca| one.definition(Some(ca)));
            }
            all.insert(one.name.clone(), issuer);
        }
        all
    }

    /// The name and definition of the issuer of this cluster's service account tokens.
    pub(super) async fn cluster_issuer(
        &self,
        declared: &Declared,
    ) -> Result<(String, IssuerDefinition), String> {
        let Discovered { url, keys, .. } = self.discover().await?;
        let issuer = Issuer {
            url,
            audience: audience(declared),
            jwks: Some(keys),
            service_accounts: true,
            ..Issuer::default()
        };
        let name = Vec::from_iter(
            [AccessSpec::CLUSTERS]
                .into_iter()
                .chain(declared.cluster.as_deref()),
        )
        .join(".");
        Ok((name, issuer.into()))
    }

    async fn discover(&self) -> Result<Discovered, String> {
        let known = || {
            self.users
                .cluster
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
        };
        if let Some(fresh) = known()
            .clone()
            .filter(|known| known.at.elapsed() < ASKED_EVERY)
        {
            return Ok(fresh);
        }
        let get = async |path: &str| {
            let request = http::Request::get(path)
                .body(Vec::new())
                .map_err(|error| error.to_string())?;
            let what = format!("reading the service account signing keys at {path}");
            self.applier
                .call(&what, self.applier.client.request::<Value>(request))
                .await
                .map_err(|error| error.to_string())
        };
        let url = get("/.well-known/openid-configuration").await?["issuer"]
            .as_str()
            .unwrap_or_default()
            .to_owned();
        let found = Discovered {
            at: Instant::now(),
            url,
            keys: get("/openid/v1/jwks").await?,
        };
        Ok(known().insert(found).clone())
    }
}
