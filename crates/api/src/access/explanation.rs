//! The request and response of `POST /v1/access/explain`.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Me;

/// Asks how the store treats a JWT.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ExplainRequest {
    /// The JWT in compact form.
    pub jwt: String,
}

/// How the store treats a JWT.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct JwtExplanation {
    /// Why the JWT is invalid, or matches no user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// The name of the issuer that verified the JWT.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issuer: Option<String>,
    /// The claims, named as identities must name them. Unverified if `issuer` is absent.
    pub claims: BTreeMap<String, Vec<String>>,
    /// The identity and permissions that the JWT provides.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caller: Option<Me>,
    /// Why other users with identities do not match, by user name. Lists at most 1,000 users.
    pub mismatches: BTreeMap<String, Vec<String>>,
}
