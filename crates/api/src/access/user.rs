//! What a user may do, and who signs in as it. Doc comments are what `kubectl explain` shows.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use atoll_core::permission::{self, Grant, Rights};

use super::{ANONYMOUS, FieldFault};

const NAME_BYTES_MAX: usize = 127;
/// Of each list.
const ITEMS_MAX: usize = 64;
const PREFIX_BYTES_MAX: usize = 512;
const SUBJECT: &str = "{subject}";
const SUBJECT_HEX: &str = "{subjectHex}";

/// What a user may do, and who signs in as it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct UserSpec {
    /// What it may do with data.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub permissions: Vec<Permission>,
    /// Users whose own rights it has, too.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub roles: Vec<String>,
    /// What it may administer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub administration: Option<Administration>,
    /// Who signs in as it without a token or a password.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub identities: Vec<Identity>,
    /// How much it may ask.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limits: Option<Limits>,
}

/// Grants operations on a key prefix in a set of collections.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Permission {
    /// Collection names. A trailing `*` matches any suffix.
    pub collections: Vec<String>,
    /// Key prefix that the permission covers. `{subject}` expands to the authenticated subject, percent-encoded, and `{subjectHex}` to the
    /// subject in hexadecimal. Either must be followed by a separator such as / or :. Default: all keys.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub keys: String,
    /// Allowed operations.
    pub verbs: Vec<Verb>,
}

/// An operation on keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Verb {
    /// Get, list and query keys, and follow their changes.
    Read,
    /// Write and delete keys.
    Write,
}

/// An administrative role. The role grants no access to data.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum Administration {
    /// Manage regions, nodes, links, the topology, collections and backups.
    Operate,
    /// Everything in Operate, plus managing users and backup destinations.
    Grant,
}

/// An external identity that authenticates without an Atoll token or password. Set exactly one of serviceAccount, issuer and
/// certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Identity {
    /// Name of a service account in the StoreUser's namespace. In the HTTP API, use NAMESPACE/NAME.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service_account: Option<String>,
    /// Name of one of the store's issuers. Matches every JWT from that issuer that has the given `claims`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issuer: Option<String>,
    /// Claims that the JWT must have. A list, `scope` or `scp` must contain the value. Name a nested claim with dots.
    /// Default: none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub claims: BTreeMap<String, String>,
    /// A URI or DNS name in the client's TLS certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<String>,
}

/// How much a user may ask of each node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Limits {
    /// Requests per second that each node accepts from each subject that authenticates as this user.
    #[cfg_attr(feature = "k8s", schemars(range(min = 1, max = 10_000_000), extend("format" = "int32")))]
    pub requests_per_second: u32,
}

impl UserSpec {
    /// Reads one, and refuses fields that it does not have.
    ///
    /// # Errors
    /// All that is wrong, by field.
    pub fn read(json: serde_json::Value) -> Result<UserSpec, String> {
        crate::manifest::strictly(json).map_err(|error| error.to_string())
    }

    /// What is wrong with it as the user of that name.
    #[must_use]
    pub fn faults(&self, name: &str) -> Vec<FieldFault> {
        let mut faults = check_permissions(&self.permissions);
        let mut add = |field: String, message: &str| faults.push(FieldFault::new(field, message));
        for (field, count) in [
            ("roles", self.roles.len()),
            ("identities", self.identities.len()),
        ] {
            if count > ITEMS_MAX {
                add(field.into(), "too many items: list at most 64");
            }
        }
        for (at, role) in self.roles.iter().enumerate() {
            match check_name(role) {
                Err(why) => add(format!("roles[{at}]"), &why),
                Ok(()) if role == name => add(
                    format!("roles[{at}]"),
                    "a user cannot have itself as a role: remove this role",
                ),
                Ok(()) => {}
            }
        }
        for (at, identity) in self.identities.iter().enumerate() {
            if let Some(why) = identity.fault() {
                add(format!("identities[{at}]"), why);
            }
        }
        if self
            .limits
            .is_some_and(|limits| limits.requests_per_second == 0)
        {
            add(
                "limits.requestsPerSecond".into(),
                "the rate limit must be at least 1: increase it, or omit limits",
            );
        }
        if name == ANONYMOUS && (self.administration.is_some() || !self.identities.is_empty()) {
            let field = if self.identities.is_empty() {
                "administration"
            } else {
                "identities"
            };
            add(
                field.into(),
                "not allowed for the user anonymous, which represents unauthenticated clients: remove this field",
            );
        }
        faults
    }
}

impl Identity {
    fn fault(&self) -> Option<&'static str> {
        let is_account = |text: &str| {
            text.split_once('/')
                .is_some_and(|(a, b)| check_name(a).and(check_name(b)).is_ok())
        };
        match (&self.service_account, &self.issuer, &self.certificate) {
            (None, Some(issuer), None) => check_name(issuer)
                .err()
                .map(|_| "issuer must be the name of one of the store's issuers"),
            (_, None, _) if !self.claims.is_empty() => {
                Some("claims require an issuer: set issuer, or remove claims")
            }
            (Some(account), None, None) => (!is_account(account)).then_some(
                "serviceAccount must be NAME in a StoreUser, or NAMESPACE/NAME in the HTTP API",
            ),
            (None, None, Some(name)) => name
                .is_empty()
                .then_some("certificate must be a URI or DNS name"),
            _ => Some("set exactly one of serviceAccount, issuer and certificate"),
        }
    }
}

/// Refuses what cannot name a user or an issuer.
///
/// # Errors
/// The rule.
pub fn check_name(name: &str) -> Result<(), String> {
    if name.len() <= NAME_BYTES_MAX && !name.is_empty() && begins_a_name(name) {
        return Ok(());
    }
    Err(format!(
        "{:?} is not a valid name: use 1 to 127 characters from a-z, 0-9, '.', '_' and '-', starting with a letter or digit",
        String::from_iter(name.chars().take(64))
    ))
}

fn begins_a_name(text: &str) -> bool {
    let is_letter = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    text.bytes().take(1).all(is_letter)
        && text
            .bytes()
            .all(|byte| is_letter(byte) || b"._-".contains(&byte))
}

/// What is wrong with a field `permissions`.
#[must_use]
pub fn check_permissions(permissions: &[Permission]) -> Vec<FieldFault> {
    let mut faults = Vec::new();
    if permissions.len() > ITEMS_MAX {
        faults.push(FieldFault::new(
            "permissions",
            "too many items: list at most 64",
        ));
    }
    for (at, one) in permissions.iter().enumerate() {
        let mut add = |field: &str, message| {
            faults.push(FieldFault::new(
                format!("permissions[{at}].{field}"),
                message,
            ));
        };
        if !(1..=ITEMS_MAX).contains(&one.collections.len()) {
            add(
                "collections",
                "must list 1 to 64 collection names; * matches all collections",
            );
        }
        for (place, pattern) in one.collections.iter().enumerate() {
            let name = pattern.strip_suffix('*').unwrap_or(pattern);
            if pattern.is_empty() || name.len() > 63 || !begins_a_name(name) {
                add(
                    &format!("collections[{place}]"),
                    "must be a collection name, or a name prefix followed by *",
                );
            }
        }
        if one.verbs.is_empty() {
            add("verbs", "must list Read, Write or both");
        }
        if let Some(why) = fault_of_keys(&one.keys) {
            add("keys", why);
        }
    }
    faults
}

fn fault_of_keys(keys: &str) -> Option<&'static str> {
    let parts = keys
        .split_once(SUBJECT)
        .or_else(|| keys.split_once(SUBJECT_HEX));
    let (before, after) = parts.unwrap_or((keys, "/"));
    if keys.len() > PREFIX_BYTES_MAX {
        Some("the key prefix is too long: use at most 512 bytes")
    } else if keys.ends_with('*') {
        Some("keys is a prefix, not a pattern: remove the *")
    } else if [before, after].iter().any(|part| part.contains(['{', '}'])) {
        Some("invalid placeholder: use subject or subjectHex in braces, at most once")
    } else if after
        .bytes()
        .next()
        .is_none_or(|byte| byte == b'%' || is_unreserved(byte))
    {
        Some(
            "the subject needs a separator, or user ann could access the keys of user anna: add / or : after the placeholder",
        )
    } else {
        None
    }
}

fn is_unreserved(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-._~".contains(&byte)
}

/// What permissions give to a subject. Without one, those that need it give nothing.
#[must_use]
pub fn rights_of(permissions: &[Permission], subject: Option<&str>) -> Rights {
    let mut grants = Vec::new();
    for one in permissions {
        let Some(keys) = one.keys_of(subject) else {
            continue;
        };
        grants.extend(one.grants(&keys));
    }
    Rights::from_iter(grants)
}

impl Permission {
    /// With these in the place of its keys.
    pub(crate) fn grants<'a>(&'a self, keys: &'a str) -> impl Iterator<Item = Grant> + 'a {
        self.collections.iter().flat_map(move |collections| {
            self.verbs.iter().map(move |verb| Grant {
                verb: (*verb).into(),
                collections: collections.clone(),
                keys: keys.to_owned(),
            })
        })
    }

    /// The key prefix for `subject`. `None` if the prefix needs a subject and there is none.
    #[must_use]
    pub fn keys_of(&self, subject: Option<&str>) -> Option<String> {
        let is_hex = self.keys.contains(SUBJECT_HEX);
        let Some((before, after)) =
            self.keys
                .split_once(if is_hex { SUBJECT_HEX } else { SUBJECT })
        else {
            return Some(self.keys.clone());
        };
        let mut keys = before.to_owned();
        for byte in subject?.bytes() {
            let _ = match byte {
                _ if is_hex => write!(keys, "{byte:02x}"),
                _ if is_unreserved(byte) => keys.write_char(byte.into()),
                _ => write!(keys, "%{byte:02X}"),
            };
        }
        Some(keys + after)
    }
}

impl From<&Grant> for Permission {
    fn from(grant: &Grant) -> Permission {
        Permission {
            collections: vec![grant.collections.clone()],
            keys: grant.keys.clone(),
            verbs: vec![match grant.verb {
                permission::Verb::Read => Verb::Read,
                permission::Verb::Write => Verb::Write,
            }],
        }
    }
}

impl From<Verb> for permission::Verb {
    fn from(verb: Verb) -> permission::Verb {
        match verb {
            Verb::Read => permission::Verb::Read,
            Verb::Write => permission::Verb::Write,
        }
    }
}

/// A line for each collection and verb, with the keys as they are written.
impl std::fmt::Display for Permission {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let lines = Vec::from_iter(self.grants(&self.keys).map(|grant| grant.to_string()));
        f.write_str(&lines.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn told(json: serde_json::Value) -> String {
        let read = UserSpec::read(json).and_then(|spec| FieldFault::none_of(&spec.faults("ann")));
        read.err().unwrap_or_default()
    }

    #[test]
    fn what_is_wrong_is_refused_by_its_field() {
        let with = |collection: &str, keys: &str| json!({"permissions": [{"collections": [collection], "keys": keys, "verbs": ["Read"]}]});
        assert_eq!(told(with("shop.*", "a/{subject}:b")), "");
        for (json, field) in [
            (with("*.carts", ""), "permissions[0].collections[0]"),
            (with("Carts", ""), "permissions[0].collections[0]"),
            (with("atoll:access", ""), "permissions[0].collections[0]"),
            (with("a", "eu/*"), "permissions[0].keys"),
            (with("a", "{subject}"), "permissions[0].keys"),
            (with("a", "{subject}-"), "permissions[0].keys"),
            (with("a", "{subject}%2F"), "permissions[0].keys"),
            (with("a", "{subject}/{subject}/"), "permissions[0].keys"),
            (with("a", "{user}/"), "permissions[0].keys"),
            (
                json!({"permissions": [{"collections": ["a"], "verbs": ["Delete"]}]}),
                "permissions[0].verbs[0]",
            ),
            (
                json!({"permissions": [{"collections": ["a"], "key": "x", "verbs": ["Read"]}]}),
                "permissions[0].key",
            ),
            (json!({"roles": ["ann"]}), "roles[0]"),
            (
                json!({"identities": [{"claims": {"a": "b"}}]}),
                "identities[0]",
            ),
            (
                json!({"identities": [{"issuer": "a", "certificate": "b"}]}),
                "identities[0]",
            ),
            (
                json!({"limits": {"requestsPerSecond": 0}}),
                "limits.requestsPerSecond",
            ),
        ] {
            let told = told(json);
            assert!(
                told.starts_with(&format!("{field}: ")),
                "{field} in {told:?}"
            );
        }
    }

    #[test]
    fn no_subject_reaches_the_keys_of_another() {
        let subjects = [
            "ann",
            "anna",
            "ann/",
            "ann/x",
            "ann%2F",
            "Ann",
            "ann:",
            "änn",
            "{subject}",
        ];
        for keys in ["{subject}/", "{subject}:", "u-{subjectHex}:"] {
            let own = Permission {
                collections: vec!["notes".into()],
                keys: keys.into(),
                verbs: vec![Verb::Read],
            };
            for (one, other) in subjects
                .iter()
                .flat_map(|one| subjects.map(|other| (*one, other)))
            {
                let key = own.keys_of(Some(other)).unwrap() + "x";
                let rights = rights_of(std::slice::from_ref(&own), Some(one));
                assert_eq!(
                    rights.allows(permission::Verb::Read, "notes", &key),
                    one == other
                );
            }
            assert_eq!(rights_of(&[own], None), Rights::default());
        }
    }
}
