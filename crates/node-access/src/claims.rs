//! Flattens a JWT's claims, and matches them against identities. Pure.

use std::collections::{BTreeMap, VecDeque};

use serde_json::{Map, Value};

use atoll_api::access::{Identity, IssuerDefinition};

use crate::actor::JwtProof;

/// For the names of all nested claims together. Names repeat their parent's name, so they could be far larger than the JWT.
const NESTED_NAME_BYTES_MAX: usize = 8 << 10;
/// See RFC 8693, section 4.2.
const SPACE_SEPARATED: [&str; 2] = ["scope", "scp"];

/// The values of each claim. Nested claims get dotted names. If two claims get one name, the outer claim wins.
pub(crate) fn flatten(claims: &Map<String, Value>) -> BTreeMap<String, Vec<String>> {
    let mut pending = VecDeque::from_iter(claims.iter().map(|(name, value)| (name.clone(), value)));
    let mut flat = BTreeMap::<String, Vec<String>>::new();
    let mut budget_bytes = NESTED_NAME_BYTES_MAX;
    while let Some((name, value)) = pending.pop_front() {
        for (field, inner) in value.as_object().into_iter().flatten() {
            if let Some(left) = budget_bytes.checked_sub(name.len() + 1 + field.len()) {
                budget_bytes = left;
                pending.push_back((format!("{name}.{field}"), inner));
            }
        }
        let mut values = texts(value);
        if SPACE_SEPARATED.contains(&name.as_str())
            && let Some(list) = value.as_str().filter(|list| list.contains(' '))
        {
            values.extend(
                list.split(' ')
                    .filter(|item| !item.is_empty())
                    .map(str::to_owned),
            );
        }
        flat.entry(name).or_insert(values);
    }
    flat.retain(|_, values| !values.is_empty());
    flat
}

/// A scalar, or the scalars in a list.
pub(crate) fn texts(value: &Value) -> Vec<String> {
    let text = |value: &Value| match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    };
    match value.as_array() {
        Some(values) => values.iter().filter_map(text).collect(),
        None => text(value).into_iter().collect(),
    }
}

impl JwtProof {
    /// `NAMESPACE/NAME`, if this is the token of a Kubernetes service account.
    pub(crate) fn service_account(&self, issuer: &IssuerDefinition) -> Option<String> {
        let name = self.subject.strip_prefix("system:serviceaccount:")?;
        issuer.service_accounts.then(|| name.replacen(':', "/", 1))
    }

    /// Why the identity does not match. `None` if it matches.
    pub(crate) fn mismatch(
        &self,
        issuer: &IssuerDefinition,
        identity: &Identity,
    ) -> Option<String> {
        match (&identity.service_account, &identity.issuer) {
            (Some(account), _) => (self.service_account(issuer).as_ref() != Some(account))
                .then(|| format!("requires the service account {account}")),
            (None, None) => Some("requires a client certificate".to_owned()),
            (None, Some(other)) if *other != self.issuer => Some(format!("requires the issuer {other}")),
            (None, Some(_)) => identity.claims.iter().find_map(|(name, wanted)| match self.claims.get(name) {
                Some(values) if values.contains(wanted) => None,
                Some(_) => Some(format!("the claim {name:?} does not contain {wanted:?}")),
                None if self.claims.contains_key(&format!("_claim_names.{name}")) => Some(format!(
                    "the provider replaced the claim {name:?} with a link, which Atoll does not follow"
                )),
                None => Some(format!("the JWT has no claim {name:?}")),
            }),
        }
    }
}
