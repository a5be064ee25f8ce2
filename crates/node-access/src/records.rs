//! What the collection of users holds, as JSON.
//!
//! | key | holds |
//! |---|---|
//! | `settings` | [`Settings`] |
//! | `user/NAME` | [`UserRecord`] |
//! | `password/NAME` | [`PasswordRecord`] |
//! | `token/NAME/ID` | [`TokenRecord`] |
//! | `revoked/ID` | `true`: this token and all tokens that it created are revoked, including those that have yet to replicate |
//! | `cookie-key/KEY` | the age and revocation of a public key that verifies cookies |
//! | `logins/NAME`, `logouts/NAME` | [`SessionList`](crate::SessionList) |
//! | `issuer/NAME` | [`IssuerRecord`] |
//! | `keys/NAME` | [`KeysRecord`]: apart, so that fetching keys never meets a person's change |
//!
//! A user or an issuer is removed by a record that says so. A tombstone would be swept, and could not meet what a returning
//! region brings.

use std::fmt::Write as _;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::json;

use atoll_api::access::{IssuerDefinition, UserSpec};
use atoll_api::http::Reason;
use atoll_api::manifest::Moment;
use atoll_core::intent::{Action, Intent};
use atoll_core::permission::COLLECTION;
use atoll_core::{Key, Value, VersionVector};

use crate::actor::{NoAccess, Proof};
use crate::jwt::Jwk;

pub(crate) const SETTINGS: &str = "settings";
pub(crate) const USERS: &str = "user/";
pub(crate) const PASSWORDS: &str = "password/";
pub(crate) const TOKENS: &str = "token/";
pub(crate) const REVOKED: &str = "revoked/";
pub(crate) const COOKIE_KEYS: &str = "cookie-key/";
pub(crate) const LOGINS: &str = "logins/";
pub(crate) const LOGOUTS: &str = "logouts/";
pub(crate) const ISSUERS: &str = "issuer/";
pub(crate) const KEYS: &str = "keys/";

/// One key's new value, or its delete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Edit {
    pub key: String,
    pub value: Option<Bytes>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Settings {
    pub(crate) closed: bool,
    /// The end of the writing region's log before this write, if `closed` is false. Version 0.3.0 neither writes nor reads this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) opened_after: Option<LogPosition>,
}

/// A position in the log of one region.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LogPosition {
    pub(crate) replica: u64,
    pub(crate) sequence: u64,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct UserRecord {
    /// Drawn anew by each removal. Passwords and tokens count while all versions are of their generation: so they have seen every
    /// removal.
    pub(crate) generation: u64,
    /// `None`: removed.
    pub(crate) spec: Option<UserSpec>,
    pub(crate) changed_by: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) managed_by: Option<String>,
}

#[derive(PartialEq, Serialize, Deserialize)]
pub(crate) struct PasswordRecord {
    pub(crate) generation: u64,
    /// Argon2id, as a PHC string.
    pub(crate) hash: String,
    /// The expiry of the credential that set the password. Version 0.3.0 ignores this field.
    #[serde(default, rename = "untilMs", skip_serializing_if = "Option::is_none")]
    pub(crate) until_ms: Option<u64>,
}

impl PasswordRecord {
    pub(crate) fn is_valid_at(&self, now_ms: u64) -> bool {
        self.until_ms.is_none_or(|until| until > now_ms)
    }
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct TokenRecord {
    pub(crate) generation: u64,
    /// Of its secret. Its id is the beginning.
    pub(crate) digest: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) until_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) note: String,
    /// Of a session: the password or token that it was got with, and ends with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rests_on: Option<Proof>,
    /// The IDs of the tokens that led to this token, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) created_by: Vec<String>,
}

#[derive(PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct IssuerRecord {
    /// `None`: removed.
    pub(crate) issuer: Option<IssuerDefinition>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) managed_by: Option<String>,
}

#[derive(PartialEq, Serialize, Deserialize)]
pub(crate) struct KeysRecord {
    /// Where they were asked for. They count only while the issuer says the same.
    pub(crate) source: String,
    pub(crate) keys: Vec<Jwk>,
}

/// The kind and name of what a version of a record removes, if anything. A delete has no `value`.
pub fn removal_in<'a>(key: &'a str, value: Option<&[u8]>) -> Option<(&'static str, &'a str)> {
    if let Some(name) = key.strip_prefix(USERS) {
        let record: UserRecord = serde_json::from_slice(value?).ok()?;
        record.spec.is_none().then_some(("user", name))
    } else if let Some(name) = key.strip_prefix(ISSUERS) {
        let record: IssuerRecord = serde_json::from_slice(value?).ok()?;
        record.issuer.is_none().then_some(("issuer", name))
    } else {
        let name = key.strip_prefix(TOKENS)?;
        value.is_none().then_some(("token", name))
    }
}

impl Edit {
    pub(crate) fn put(key: String, record: &impl Serialize) -> Edit {
        let value = serde_json::to_vec(record).expect("a record is JSON");
        Edit {
            key,
            value: Some(value.into()),
        }
    }

    pub(crate) fn delete(key: String) -> Edit {
        Edit { key, value: None }
    }

    /// What the edit grants, for the audit log. Contains no secret or hash.
    pub fn granted(&self) -> Option<serde_json::Value> {
        let record: serde_json::Value = serde_json::from_slice(self.value.as_deref()?).ok()?;
        let (kind, name) = self.key.split_at(self.key.find('/')? + 1);
        let expires_at = record["untilMs"].as_u64().map(Moment::from_millis);
        match kind {
            USERS => Some(json!({"user": name, "spec": record["spec"].as_object()?})),
            ISSUERS => Some(json!({"issuer": name, "spec": record["issuer"].as_object()?})),
            PASSWORDS => {
                Some(json!({"user": name, "credential": "password", "expiresAt": expires_at}))
            }
            TOKENS if record["restsOn"].is_null() => {
                let (user, id) = name.split_once('/')?;
                Some(
                    json!({"user": user, "credential": "token", "id": id, "expiresAt": expires_at}),
                )
            }
            _ => None,
        }
    }

    /// `context` is the state that it was decided by.
    pub fn intent(self, context: &VersionVector) -> Result<Intent, NoAccess> {
        Ok(Intent {
            context: Some(context.clone()),
            ..Intent::new(
                COLLECTION.name.clone(),
                Key::new(self.key.into())
                    .map_err(|error| NoAccess::new(Reason::InvalidValue, error.to_string()))?,
                self.value
                    .map_or(Action::Delete, |json| Action::Put(Value::json(json))),
            )
        })
    }
}

pub(crate) fn token_key(user: &str, id: &str) -> String {
    format!("{TOKENS}{user}/{id}")
}

/// The user whose password, token or sessions a key holds.
pub(crate) fn owner(key: &str) -> Option<&str> {
    let of_token = || Some(key.strip_prefix(TOKENS)?.split_once('/')?.0);
    [PASSWORDS, LOGINS, LOGOUTS]
        .into_iter()
        .find_map(|kind| key.strip_prefix(kind))
        .or_else(of_token)
}

/// SHA-256, in hexadecimal.
pub(crate) fn digest(text: &str) -> String {
    hex(ring::digest::digest(&ring::digest::SHA256, text.as_bytes()).as_ref())
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}
