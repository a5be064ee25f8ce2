//! The two OAuth 2.0 requests of a login (RFC 6749 and RFC 7636).

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use ring::digest::{SHA256, digest};
use serde_json::Value;
use url::{Url, form_urlencoded};

use atoll_api::access::{SsoAttempt, SsoCallback};

use super::{Provider, nonce};

impl Provider {
    pub(super) fn authorization_url(
        &self,
        redirect_uri: &str,
        attempt: &SsoAttempt,
    ) -> Result<String, String> {
        let mut url = Url::parse(&self.metadata.authorization_endpoint)
            .map_err(|error| format!("authorization_endpoint: {error}"))?;
        let challenge = URL_SAFE_NO_PAD.encode(digest(&SHA256, attempt.verifier.as_bytes()));
        url.query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("client_id", &self.client.client_id)
            .append_pair("redirect_uri", redirect_uri)
            .append_pair("scope", &self.scopes().join(" "))
            .append_pair("state", &attempt.state)
            .append_pair("nonce", &nonce(&attempt.verifier))
            .append_pair("code_challenge", &challenge)
            .append_pair("code_challenge_method", "S256");
        Ok(url.into())
    }

    /// Returns the ID token, if the response has one.
    pub(super) async fn exchange(&self, callback: &SsoCallback) -> Result<Option<String>, String> {
        let request = self
            .token_request(callback)
            .map_err(|error| format!("token_endpoint: {error}"))?;
        let response = self
            .web
            .send(request)
            .await
            .map_err(|error| format!("cannot reach the provider: {error}"))?;
        let body: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        if !response.status().is_success() {
            let [error, description] =
                ["error", "error_description"].map(|name| body[name].as_str().unwrap_or_default());
            return Err(format!(
                "the provider returned {}: {error} {description}",
                response.status()
            ));
        }
        Ok(body["id_token"].as_str().map(str::to_owned))
    }

    fn token_request(&self, callback: &SsoCallback) -> http::Result<http::Request<Bytes>> {
        let mut request = http::Request::post(self.metadata.token_endpoint.as_str())
            .header(ACCEPT, "application/json")
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let mut form = form_urlencoded::Serializer::new(String::new());
        form.append_pair("grant_type", "authorization_code")
            .append_pair("code", &callback.code)
            .append_pair("code_verifier", &callback.verifier)
            .append_pair("redirect_uri", &callback.redirect_uri);
        let id = self.client.client_id.as_str();
        match self.client.client_secret.as_deref() {
            Some(secret) if self.accepts_basic_auth() => {
                let pair = [id, secret].map(|text| {
                    String::from_iter(form_urlencoded::byte_serialize(text.as_bytes()))
                });
                request = request.header(
                    AUTHORIZATION,
                    format!("Basic {}", STANDARD.encode(pair.join(":"))),
                );
            }
            secret => {
                form.append_pair("client_id", id)
                    .extend_pairs(secret.map(|secret| ("client_secret", secret)));
            }
        }
        request.body(Bytes::from(form.finish()))
    }
}
