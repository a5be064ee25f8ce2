//! Requests and answers of `/v1/access`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Administration, Permission, UserSpec, Verb};
use crate::manifest::{Moment, TimeSpan};

/// Whether the store is closed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct AccessState {
    /// Whether only what was granted may be done.
    pub closed: bool,
    /// True if only this node's configuration requires authentication, and the store's replicated setting does not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub closed_by_config: bool,
    /// How many users there are.
    pub users: usize,
    /// How many issuers.
    pub issuers: usize,
    /// What came to this node without credentials in the last hour or two, while the store was open and had users.
    #[serde(default)]
    pub without_credentials: Vec<AnonymousUse>,
    /// The last that the region's leader has made, the latest first.
    #[serde(default)]
    pub refusals: Vec<Refusal>,
    /// Describes each per-user key space that an issuer shares with another source of identities, without `sharedSubjects`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub subject_overlaps: Vec<String>,
}

/// Requests that were refused alike.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Refusal {
    /// Of the last one.
    pub time: Moment,
    /// Absent without credentials that count.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub who: Option<String>,
    /// Method and route.
    pub request: String,
    /// Where its route names one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collection: Option<String>,
    /// 401, 403 or 429.
    pub status: u16,
    /// How many.
    pub count: u64,
}

/// The same in a node's status.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct AccessStatus {
    /// Whether only what was granted may be done.
    pub closed: bool,
    /// True if only this node's configuration requires authentication, and the store's replicated setting does not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub closed_by_config: bool,
    /// Users, passwords and issuers of which concurrent versions differ.
    pub contested: usize,
    /// Per-user key spaces that an issuer shares with another source of identities, without `sharedSubjects`. Absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject_overlaps: Option<usize>,
}

/// How often something was done without credentials.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AnonymousUse {
    /// Where.
    pub collection: String,
    /// What.
    pub verb: Verb,
    /// How often a right was asked for; a request may ask several times.
    pub count: u64,
}

/// Closes or opens the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AccessChange {
    /// What it is to be.
    pub closed: bool,
}

/// A user as the store has it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct User {
    /// Its name.
    pub name: String,
    /// Empty while it has `versions`.
    #[serde(flatten)]
    pub spec: UserSpec,
    /// Concurrent versions that differ; `null` is a removal. It may do what all of them allow, until it is put again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub versions: Vec<Option<UserSpec>>,
    /// Who put it last.
    pub changed_by: String,
    /// Who declares it, and removes it when it is declared no more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub managed_by: Option<String>,
    /// Whether it has a password that counts.
    pub has_password: bool,
    /// Its tokens and sessions that count.
    #[serde(default)]
    pub tokens: Vec<Token>,
    /// When the password expires, if an expiring credential set the password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password_expires_at: Option<Moment>,
    /// References to issuers and roles that do not exist.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// Some users.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserList {
    /// By name.
    pub users: Vec<User>,
    /// The `start` of the next page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// A token, without its secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Token {
    /// By which it is revoked.
    pub id: String,
    /// What it is for.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub note: String,
    /// When it ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Moment>,
    /// Whether it is a browser's cookie.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub session: bool,
}

/// Asks for a token.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct TokenRequest {
    /// How long it counts. Default: until it is revoked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<TimeSpan>,
    /// What it is for.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub note: String,
    /// The ids of tokens that are to end within a day.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub replaces: Vec<String>,
}

/// A token, the one time that it is shown.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct NewToken {
    /// By which it is revoked.
    pub id: String,
    /// What is sent, as a bearer token or in place of a password.
    pub token: String,
    /// When it ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at: Option<Moment>,
}

/// Sets a password.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NewPassword {
    /// 8 to 1,024 bytes.
    pub password: String,
    /// Needed unless an administrator sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub old_password: Option<String>,
}

/// Asks for a cookie.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SignIn {
    /// Who.
    #[serde(alias = "name", alias = "username")]
    pub user: String,
    /// Its password, a token or a JWT.
    pub password: String,
}

/// Who asks, and what they may do.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Me {
    /// A user's name, a JWT's subject, or the name in a certificate; absent without credentials.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// How they signed in: `anonymous`, `token`, `password`, `certificate`, `jwt` or `cookie`.
    pub by: String,
    /// The users that they are, and the roles of these.
    pub users: Vec<String>,
    /// What they may do with data.
    pub permissions: Vec<Permission>,
    /// What they may administer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub administration: Option<Administration>,
    /// Whether the store is closed.
    pub closed: bool,
}
