//! An issuer with all of its settings. The released [`Issuer`] and its containers cannot gain fields.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{FieldFault, Issuer, SsoClient};

const AUDIENCES_MAX: usize = 64;
const PREFIX_BYTES_MAX: usize = 64;

/// An identity provider.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "Issuer")]
#[non_exhaustive]
pub struct IssuerDefinition {
    /// The expected `iss` claim, and the base URL for OIDC discovery.
    pub url: String,
    /// The expected `aud` claim.
    pub audience: String,
    /// The URL of the key set, which replaces discovery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jwks_url: Option<String>,
    /// An inline JSON Web Key Set, as an object or as text. If set, no keys are fetched.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jwks: Option<serde_json::Value>,
    /// Additional CAs for the provider's TLS certificate, in PEM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<String>,
    /// Whether the issuer is a Kubernetes cluster, whose JWTs match `serviceAccount` identities.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub service_accounts: bool,
    /// Audiences that are accepted in addition to `audience`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub audiences: Vec<String>,
    /// Whether `client_id` is the audience of a JWT without `aud`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub client_id_as_audience: bool,
    /// Prepended to the `sub` claim to form the caller's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject_prefix: Option<String>,
    /// Allows subjects to share per-user keys with equally named subjects of other issuers, and with local users.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shared_subjects: bool,
    /// Enables single sign-on for the console.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sso: Option<SsoClient>,
}

/// A stored issuer and the state of its signing keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "IssuerStatus")]
#[non_exhaustive]
pub struct StoredIssuer {
    /// The issuer's name.
    pub name: String,
    /// Absent while concurrent versions differ. All JWTs of the issuer are then rejected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issuer: Option<IssuerDefinition>,
    /// The number of known signing keys.
    pub keys: usize,
    /// The manager that declares the issuer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub managed_by: Option<String>,
    /// Why this node's last attempt to fetch the keys failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// All issuers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "IssuerList")]
#[non_exhaustive]
pub struct StoredIssuers {
    /// Sorted by name.
    pub issuers: Vec<StoredIssuer>,
}

impl IssuerDefinition {
    /// The invalid fields.
    #[must_use]
    pub fn faults(&self) -> Vec<FieldFault> {
        let mut faults = self.basic().faults();
        if self.audiences.len() > AUDIENCES_MAX || self.audiences.iter().any(String::is_empty) {
            faults.push(FieldFault::new(
                "audiences",
                "must list at most 64 audiences, none of them empty",
            ));
        }
        let prefix = self.prefix();
        if prefix.len() > PREFIX_BYTES_MAX || !prefix.bytes().all(|byte| byte.is_ascii_graphic()) {
            faults.push(FieldFault::new(
                "subjectPrefix",
                "must be at most 64 printable ASCII characters, without spaces",
            ));
        }
        faults.extend(self.sso.iter().flat_map(|sso| sso.faults(self)));
        faults
    }

    /// The subject prefix, which is empty by default.
    #[must_use]
    pub fn prefix(&self) -> &str {
        self.subject_prefix.as_deref().unwrap_or_default()
    }

    /// The settings that version 0.3.0 has.
    #[must_use]
    pub fn basic(&self) -> Issuer {
        Issuer {
            url: self.url.clone(),
            audience: self.audience.clone(),
            jwks_url: self.jwks_url.clone(),
            jwks: self.jwks.clone(),
            ca: self.ca.clone(),
            service_accounts: self.service_accounts,
        }
    }

    fn with_basic(self, issuer: Issuer) -> IssuerDefinition {
        let Issuer {
            url,
            audience,
            jwks_url,
            jwks,
            ca,
            service_accounts,
        } = issuer;
        IssuerDefinition {
            url,
            audience,
            jwks_url,
            jwks,
            ca,
            service_accounts,
            ..self
        }
    }

    /// Whether version 0.3.0 can read this definition.
    #[must_use]
    pub fn is_basic(&self) -> bool {
        let basic = IssuerDefinition::from(self.basic());
        *self == basic
    }
}

impl StoredIssuers {
    /// `issuer`, plus the stored values of the settings that [`Issuer`] lacks.
    #[must_use]
    pub fn complete(&self, name: &str, issuer: &Issuer) -> IssuerDefinition {
        let stored = self.issuers.iter().find(|one| one.name == name);
        let stored = stored.and_then(|one| one.issuer.clone());
        stored.unwrap_or_default().with_basic(issuer.clone())
    }
}

impl From<Issuer> for IssuerDefinition {
    fn from(issuer: Issuer) -> IssuerDefinition {
        IssuerDefinition::default().with_basic(issuer)
    }
}
