//! Single sign-on by the OIDC authorization code flow: an issuer's settings, and the requests of a login.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{FieldFault, Issuer, IssuerDefinition};

/// The OAuth client with which the console logs in at an issuer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct SsoClient {
    /// Must be one of the issuer's audiences.
    pub client_id: String,
    /// The name of the client secret's file in each node's `ATOLL_SSO_SECRETS_DIR`. Absent for a public client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_secret_file: Option<String>,
    /// Scopes to request in addition to `openid`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scopes: Vec<String>,
}

/// The issuers that offer single sign-on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct SsoIssuers {
    /// Sorted names.
    pub issuers: Vec<String>,
}

/// Starts a login.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct SsoRequest {
    /// The issuer's name.
    pub issuer: String,
    /// The page that receives the code. Must be registered with the provider.
    pub redirect_uri: String,
}

/// A started login. The node keeps no state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct SsoAttempt {
    /// The provider's login page.
    pub url: String,
    /// The caller must ignore a redirect that lacks this `state` parameter.
    pub state: String,
    /// The secret PKCE code verifier.
    pub verifier: String,
}

/// Completes a login.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct SsoCallback {
    /// As in the [`SsoRequest`].
    pub issuer: String,
    /// As in the [`SsoRequest`].
    pub redirect_uri: String,
    /// From the [`SsoAttempt`].
    pub verifier: String,
    /// The redirect's `code` parameter.
    pub code: String,
    /// The redirect's `iss` parameter (RFC 9207).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub iss: Option<String>,
}

impl SsoClient {
    /// The environment variable that names a node's directory of client secrets.
    pub const DIRECTORY_VARIABLE: &str = "ATOLL_SSO_SECRETS_DIR";

    pub(super) fn faults(&self, issuer: &IssuerDefinition) -> Vec<FieldFault> {
        let mut faults = Vec::new();
        if !Issuer::is_safe(&issuer.url) {
            faults.push(FieldFault::new(
                "sso",
                "needs OIDC discovery: url must use https://, or http:// with a loopback address",
            ));
        }
        if self.client_id != issuer.audience && !issuer.audiences.contains(&self.client_id) {
            faults.push(FieldFault::new(
                "sso.clientId",
                "is the audience of ID tokens: also set it as audience, or add it to audiences",
            ));
        }
        if let Some(Err(why)) = self.client_secret_file.as_deref().map(super::check_name) {
            faults.push(FieldFault::new("sso.clientSecretFile", why));
        }
        if self
            .scopes
            .iter()
            .any(|scope| scope.is_empty() || !scope.bytes().all(|byte| byte.is_ascii_graphic()))
        {
            faults.push(FieldFault::new(
                "sso.scopes",
                "each item must be one scope, in printable ASCII without spaces",
            ));
        }
        faults
    }
}
