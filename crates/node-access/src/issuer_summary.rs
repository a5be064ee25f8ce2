//! The parsed form of an issuer's record. Checking a JWT needs all issuers, and parsing them can take half a second.

use atoll_api::access::IssuerDefinition;

use crate::jwt::{self, Jwk};
use crate::records::IssuerRecord;

/// An issuer that at least one version defines.
#[derive(Clone)]
pub(crate) struct IssuerSummary {
    /// The concurrent definitions, without removals. Inline key sets are null, and scopes are empty.
    pub(crate) versions: Vec<IssuerDefinition>,
    /// Whether all versions of the record are equal.
    pub(crate) is_agreed: bool,
    /// The usable keys of the first version's inline key set.
    pub(crate) inline_keys: Option<Vec<Jwk>>,
}

impl IssuerSummary {
    /// `records` has `None` for a version that is deleted or unreadable.
    pub(crate) fn of(records: Vec<Option<IssuerRecord>>) -> Option<IssuerSummary> {
        let is_agreed: bool = records.windows(2).all(|pair| pair[0] == pair[1]);
        let mut versions = Vec::from_iter(records.into_iter().filter_map(|record| record?.issuer));
        let key_set = versions.first()?.jwks.as_ref();
        let inline_keys = key_set.map(|set| jwt::keys(set).unwrap_or_default());
        // These parts have no limit on their items, and can take 90 times their size when parsed.
        for issuer in &mut versions {
            issuer.jwks = issuer.jwks.take().map(|_| serde_json::Value::Null);
            if let Some(client) = &mut issuer.sso {
                client.scopes = Vec::new();
            }
        }
        Some(IssuerSummary {
            versions,
            is_agreed,
            inline_keys,
        })
    }
}
