//! Single sign-on by the OIDC authorization code flow with PKCE.
//!
//! The page keeps the state and the code verifier, and the nonce is derived from the verifier. Any node can therefore complete
//! a login that another node started. Nodes contact only the endpoints in a configured issuer's discovery document.

mod oauth;

use serde::Deserialize;
use tokio::sync::Semaphore;

use atoll_api::access::{Issuer, IssuerDefinition, SsoAttempt, SsoCallback, SsoClient, SsoRequest};
use atoll_api::http::Reason;
use atoll_client::Web;

use crate::records::{digest, hex};
use crate::{Access, NoAccess, issuers, jwt};

/// Bounds the connections that unauthenticated callers make a node open.
pub(crate) fn permits() -> Semaphore {
    Semaphore::new(8)
}

/// The relevant fields of a discovery document.
#[derive(Deserialize)]
struct Metadata {
    authorization_endpoint: String,
    token_endpoint: String,
    #[serde(default)]
    token_endpoint_auth_methods_supported: Vec<String>,
    #[serde(default)]
    authorization_response_iss_parameter_supported: bool,
}

struct Provider {
    web: Web,
    metadata: Metadata,
    client: SsoClient,
}

impl Access {
    /// The names of the issuers that offer single sign-on.
    pub fn sso_issuers(&self) -> Vec<String> {
        let all = self.book().all_trusted();
        all.into_iter()
            .filter(|one| one.issuer.sso.is_some())
            .map(|one| one.name)
            .collect()
    }

    pub async fn start_sso(&self, request: &SsoRequest) -> Result<SsoAttempt, NoAccess> {
        let (issuer, mut client) = self.sso_settings(&request.issuer, &request.redirect_uri)?;
        let _permit = self.sso_permits.acquire().await;
        // The scopes can take much memory, so waiting requests do not hold them.
        client.scopes = (self.book().issuer(&request.issuer))
            .and_then(|stored| stored.issuer?.sso)
            .map(|stored| stored.scopes)
            .unwrap_or_default();
        let provider = Provider::discover(&issuer, client).await.map_err(failed)?;
        let mut attempt = SsoAttempt::default();
        attempt.state = hex(&rand::random::<[u8; 16]>());
        attempt.verifier = hex(&rand::random::<[u8; 32]>());
        attempt.url = provider
            .authorization_url(&request.redirect_uri, &attempt)
            .map_err(failed)?;
        Ok(attempt)
    }

    /// Exchanges the code for the ID token of this login. The caller must still verify the token like any other JWT.
    pub async fn redeem_sso_code(&self, callback: &SsoCallback) -> Result<String, NoAccess> {
        let (issuer, client) = self.sso_settings(&callback.issuer, &callback.redirect_uri)?;
        let _permit = self.sso_permits.acquire().await;
        let provider = Provider::discover(&issuer, client).await.map_err(failed)?;
        let is_from_issuer = match &callback.iss {
            Some(iss) => *iss == issuer.url,
            None => {
                !provider
                    .metadata
                    .authorization_response_iss_parameter_supported
            }
        };
        if !is_from_issuer {
            return Err(failed(
                "the redirect's iss parameter does not name this issuer",
            ));
        }
        let token = provider.exchange(callback).await.map_err(failed)?;
        let token = token
            .filter(|token| jwt::is_jwt(token))
            .ok_or_else(|| failed("the provider returned no signed ID token"))?;
        check_binding(
            &token,
            &issuer.url,
            &provider.client.client_id,
            &callback.verifier,
        )
        .map_err(failed)?;
        Ok(token)
    }

    fn sso_settings(
        &self,
        name: &str,
        redirect_uri: &str,
    ) -> Result<(IssuerDefinition, SsoClient), NoAccess> {
        if !Issuer::is_safe(redirect_uri) {
            return Err(NoAccess::new(
                Reason::InvalidValue,
                "redirectUri: single sign-on needs https://, or http:// with a loopback address",
            ));
        }
        let absent = || {
            NoAccess::new(
                Reason::NotFound,
                format!("issuer {name:.130} does not offer single sign-on in this region"),
            )
        };
        let issuer = self.book().trusted(name).ok_or_else(absent)?.issuer;
        let client = issuer.sso.clone().ok_or_else(absent)?;
        Ok((issuer, client))
    }
}

impl Provider {
    async fn discover(issuer: &IssuerDefinition, client: SsoClient) -> Result<Provider, String> {
        let web = issuers::web_for(issuer);
        let document = Box::pin(issuers::discovery_document(&web, &issuer.url)).await?;
        let metadata: Metadata = serde_json::from_value(document)
            .map_err(|error| format!("invalid discovery document: {error}"))?;
        if !(Issuer::is_safe(&metadata.authorization_endpoint)
            && Issuer::is_safe(&metadata.token_endpoint))
        {
            return Err("the provider's endpoints must use https://".to_owned());
        }
        Ok(Provider {
            web,
            metadata,
            client,
        })
    }

    fn scopes(&self) -> Vec<String> {
        let mut scopes = self.client.scopes.clone();
        scopes.retain(|scope| scope != "openid");
        scopes.insert(0, "openid".to_owned());
        scopes
    }

    fn accepts_basic_auth(&self) -> bool {
        let methods = &self.metadata.token_endpoint_auth_methods_supported;
        methods.is_empty() || methods.iter().any(|method| method == "client_secret_basic")
    }
}

fn nonce(verifier: &str) -> String {
    digest(&format!("nonce:{verifier}"))
}

/// Checks that an ID token was issued for this login (OpenID Connect Core, section 3.1.3.7).
fn check_binding(
    token: &str,
    issuer_url: &str,
    client_id: &str,
    verifier: &str,
) -> Result<(), String> {
    let (claims, nonce) = (jwt::unverified_claims(token), nonce(verifier));
    for (name, expected) in [
        ("iss", issuer_url),
        ("aud", client_id),
        ("azp", client_id),
        ("nonce", nonce.as_str()),
    ] {
        let is_match = match claims.get(name) {
            Some(values) => values.iter().any(|value| value == expected),
            None => name == "azp",
        };
        if !is_match {
            return Err(format!(
                "the ID token's {name} claim does not match this login"
            ));
        }
    }
    Ok(())
}

fn failed(why: impl Into<String>) -> NoAccess {
    let why: String = why.into();
    NoAccess::unauthorized(format!("single sign-on failed: {why:.500}"))
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn an_id_token_of_another_login_client_or_issuer_is_rejected() {
        for (claim, value, is_accepted) in [
            ("azp", json!("console"), true),
            ("aud", json!(["api", "console"]), true),
            ("azp", json!("api"), false),
            ("aud", json!("api"), false),
            ("iss", json!("https://b.example"), false),
            ("nonce", json!(nonce("another")), false),
            ("nonce", Value::Null, false),
        ] {
            let mut claims =
                json!({"iss": "https://a.example", "aud": "console", "nonce": nonce("verifier")});
            claims[claim] = value;
            let token = format!(
                "{}.{}.",
                BASE64.encode(r#"{"alg":"RS256"}"#),
                BASE64.encode(claims.to_string())
            );
            let checked = check_binding(&token, "https://a.example", "console", "verifier");
            assert_eq!(checked.is_ok(), is_accepted, "{claims}");
        }
    }
}
