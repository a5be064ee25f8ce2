//! The two OAuth 2.0 requests of a login, built by the `oauth2` crate and sent through Atoll's HTTP client.

use std::path::Path;
use std::pin::Pin;

use bytes::Bytes;
use oauth2::basic::{
    BasicErrorResponse, BasicRevocationErrorResponse, BasicTokenIntrospectionResponse,
    BasicTokenType,
};
use oauth2::{
    AsyncHttpClient, AuthType, AuthUrl, AuthorizationCode, ClientId, ClientSecret, CsrfToken,
    ExtraTokenFields, HttpRequest, HttpResponse, PkceCodeChallenge, PkceCodeVerifier, RedirectUrl,
    RequestTokenError, Scope, StandardRevocableToken, StandardTokenResponse, TokenUrl,
};
use serde::{Deserialize, Serialize};

use atoll_api::access::{SsoAttempt, SsoCallback, SsoClient};
use atoll_client::WebError;

use super::{Provider, nonce};

type Client = oauth2::Client<
    BasicErrorResponse,
    StandardTokenResponse<OidcFields, BasicTokenType>,
    BasicTokenIntrospectionResponse,
    StandardRevocableToken,
    BasicRevocationErrorResponse,
>;
type Pending<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

#[derive(Debug, Serialize, Deserialize)]
struct OidcFields {
    id_token: Option<String>,
}

impl ExtraTokenFields for OidcFields {}

impl Provider {
    pub(super) fn authorization_url(
        &self,
        redirect_uri: &str,
        attempt: &SsoAttempt,
    ) -> Result<String, String> {
        let endpoint = AuthUrl::new(self.metadata.authorization_endpoint.clone())
            .map_err(|error| format!("authorization_endpoint: {error}"))?;
        let client = self.oauth_client(redirect_uri)?.set_auth_uri(endpoint);
        let verifier = PkceCodeVerifier::new(attempt.verifier.clone());
        let (url, _) = client
            .authorize_url(|| CsrfToken::new(attempt.state.clone()))
            .add_scopes(self.scopes().into_iter().map(Scope::new))
            .add_extra_param("nonce", nonce(&attempt.verifier))
            .set_pkce_challenge(PkceCodeChallenge::from_code_verifier_sha256(&verifier))
            .url();
        Ok(url.into())
    }

    /// Returns the ID token, if the response has one.
    pub(super) async fn exchange(&self, callback: &SsoCallback) -> Result<Option<String>, String> {
        let endpoint = TokenUrl::new(self.metadata.token_endpoint.clone())
            .map_err(|error| format!("token_endpoint: {error}"))?;
        let mut client = self
            .oauth_client(&callback.redirect_uri)?
            .set_token_uri(endpoint);
        if let Some(name) = &self.client.client_secret_file {
            client = client.set_client_secret(read_secret(name).await?);
        }
        let response = client
            .exchange_code(AuthorizationCode::new(callback.code.clone()))
            .set_pkce_verifier(PkceCodeVerifier::new(callback.verifier.clone()))
            .request_async(self)
            .await;
        match response {
            Ok(tokens) => Ok(tokens.extra_fields().id_token.clone()),
            Err(RequestTokenError::Request(error)) => {
                Err(format!("cannot reach the provider: {error}"))
            }
            Err(error) => Err(error.to_string()),
        }
    }

    fn oauth_client(&self, redirect_uri: &str) -> Result<Client, String> {
        let redirect = RedirectUrl::new(redirect_uri.to_owned())
            .map_err(|error| format!("redirectUri: {error}"))?;
        let mut client =
            Client::new(ClientId::new(self.client.client_id.clone())).set_redirect_uri(redirect);
        if !self.accepts_basic_auth() {
            client = client.set_auth_type(AuthType::RequestBody);
        }
        Ok(client)
    }
}

/// Secrets are files, so that they stay out of the replicated state and its backups.
async fn read_secret(name: &str) -> Result<ClientSecret, String> {
    let variable = SsoClient::DIRECTORY_VARIABLE;
    let directory = std::env::var_os(variable)
        .filter(|directory| !directory.is_empty())
        .ok_or_else(|| format!("this node has no client secrets; set {variable}"))?;
    let text = tokio::fs::read_to_string(Path::new(&directory).join(name))
        .await
        .map_err(|error| format!("cannot read the client secret {name}: {error}"))?;
    Ok(ClientSecret::new(text.trim().to_owned()))
}

impl<'c> AsyncHttpClient<'c> for Provider {
    type Error = WebError;
    type Future = Pending<'c, Result<HttpResponse, WebError>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        Box::pin(async move {
            let response = self.web.send(request.map(Bytes::from)).await;
            response.map(|response| response.map(Vec::<u8>::from))
        })
    }
}
