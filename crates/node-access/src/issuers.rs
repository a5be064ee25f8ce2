//! Fetches the keys of an identity provider.

use std::time::Duration;

use bytes::Bytes;
use serde_json::Value;

use atoll_api::access::{Issuer, IssuerDefinition};
use atoll_client::Web;

use crate::jwt::{self, Jwk};

const ANSWER_WITHIN: Duration = Duration::from_secs(3);
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// By OpenID's discovery, unless the issuer says where they are.
pub async fn fetch_keys(issuer: &IssuerDefinition) -> Result<Vec<Jwk>, String> {
    let web = web_for(issuer);
    let url = match &issuer.jwks_url {
        Some(url) => url.clone(),
        None => discover(&web, &issuer.url).await?,
    };
    jwt::published_keys(&get(&web, &url).await?).map_err(|why| format!("{url}: {why}"))
}

/// An HTTP client that trusts the issuer's CAs, and uses the environment's proxy.
pub(crate) fn web_for(issuer: &IssuerDefinition) -> Web {
    let variable = |name: &str| {
        std::env::var(name)
            .or_else(|_| std::env::var(name.to_lowercase()))
            .ok()
    };
    let mut web = Web::new(ANSWER_WITHIN, ANSWER_BYTES_MAX)
        .trusting(issuer.ca.clone().unwrap_or_default().into());
    if let Some(proxy) = variable("HTTPS_PROXY") {
        web = web.through(&proxy, &variable("NO_PROXY").unwrap_or_default());
    }
    web
}

async fn discover(web: &Web, issuer: &str) -> Result<String, String> {
    let document = discovery_document(web, issuer).await?;
    let keys = document["jwks_uri"]
        .as_str()
        .filter(|keys| Issuer::is_safe(keys));
    keys.map(str::to_owned)
        .ok_or_else(|| format!("{issuer} has no jwks_uri that starts with https://"))
}

pub(crate) async fn discovery_document(web: &Web, issuer: &str) -> Result<Value, String> {
    let url = format!(
        "{}/.well-known/openid-configuration",
        issuer.trim_end_matches('/')
    );
    let said = get(web, &url).await?;
    if said["issuer"] != issuer {
        return Err(format!(
            "{url} reports the issuer {:.200}; set url to that value",
            said["issuer"].to_string()
        ));
    }
    Ok(said)
}

async fn get(web: &Web, url: &str) -> Result<Value, String> {
    let failed = |why: &dyn std::fmt::Display| format!("{url}: {why}");
    let request = http::Request::get(url)
        .body(Bytes::new())
        .map_err(|error| failed(&error))?;
    let answer = web.send(request).await.map_err(|error| failed(&error))?;
    if !answer.status().is_success() {
        return Err(failed(&answer.status()));
    }
    atoll_core::depth::parse(answer.body()).map_err(|error| failed(&error))
}
