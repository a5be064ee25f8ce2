//! `spec.access` of a GeoStore, and StoreUsers: as written, and what they come to in the store.

use serde::{Deserialize, Serialize};

use atoll_core::permission::Rights;

use super::names::{RegionName, StoreName};
use super::tls::SecretRef;
use crate::access::{
    self, Administration, FieldFault, Identity, Issuer, IssuerDefinition, Limits, Permission,
    UserSpec,
};

/// Who may use the store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub struct AccessSpec {
    /// Require authentication, and allow only the operations that StoreUsers grant. Default: the store keeps its current setting, which is
    /// false for a new store.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub closed: Option<bool>,
    /// Other namespaces that may declare StoreUsers, and the maximum permissions that those users may have. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tenants: Vec<Tenant>,
    /// OIDC identity providers whose JWTs are accepted. This cluster's service accounts need no entry. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub issuers: Vec<IssuerSpec>,
}

/// Namespaces that may declare users.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub struct Tenant {
    /// Names of the tenant's namespaces.
    pub namespaces: Vec<String>,
    /// Maximum permissions that StoreUsers in these namespaces may have.
    pub permissions: Vec<Permission>,
}

/// An OIDC identity provider.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct IssuerSpec {
    /// Name by which `identities[].issuer` of a StoreUser refers to this provider.
    pub name: String,
    /// Expected `iss` claim. Signing keys are fetched from this URL through OIDC discovery.
    pub url: String,
    /// Required `aud` claim.
    pub audience: String,
    /// Audiences that are accepted in addition to `audience`. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub audiences: Vec<String>,
    /// Use the `client_id` claim as the audience of a JWT without `aud`, such as an Amazon Cognito access token. Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_id_as_audience: Option<bool>,
    /// Prefix for the `sub` claim, which keeps this provider's `{subject}` keys apart from those of other providers and local users.
    /// Changing the prefix does not move existing keys. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "k8s", schemars(length(max = 64)))]
    pub subject_prefix: Option<String>,
    /// Allow this provider's subjects to share `{subject}` keys with equally named subjects of other providers, and with local users.
    /// Default: false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shared_subjects: Option<bool>,
    /// URL of the provider's JSON Web Key Set. Default: found through OIDC discovery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jwks_url: Option<String>,
    /// The provider's signing keys as an inline JSON Web Key Set. If set, no keys are fetched.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "k8s", schemars(length(max = 32_768)))]
    pub jwks: Option<String>,
    /// Secret with the CA bundle (`ca.crt`) for verifying the provider's TLS certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_secret_ref: Option<SecretRef>,
    /// Single sign-on for the web console through this provider. Default: disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sso: Option<SsoSpec>,
}

/// The OAuth client with which the console logs in.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct SsoSpec {
    /// Client ID registered with the provider. Must equal `audience`, or be listed in `audiences`.
    pub client_id: String,
    /// Secret with the client secret in the key `clientSecret`. Default: a public client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_secret_ref: Option<SecretRef>,
    /// Scopes to request in addition to `openid`. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scopes: Vec<String>,
}

/// Desired permissions and identities of the user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(
    feature = "k8s",
    derive(kube::CustomResource, schemars::JsonSchema),
    allow(clippy::duplicated_attributes, reason = "every column names its type"),
    kube(
        group = "atoll.dev",
        version = "v1alpha1",
        kind = "StoreUser",
        plural = "storeusers",
        category = "atoll",
        namespaced,
        derive = "PartialEq",
        status = "StoreUserStatus",
        doc = "A user of a GeoStore, with permissions and identities. The user's token is in the Secret named in status.binding.",
        printcolumn(name = "Store", type_ = "string", json_path = ".spec.storeRef.name"),
        printcolumn(
            name = "Ready",
            type_ = "string",
            json_path = ".status.conditions[?(@.type==\"Ready\")].status"
        ),
        printcolumn(
            name = "Reason",
            type_ = "string",
            json_path = ".status.conditions[?(@.type==\"Ready\")].reason"
        ),
        printcolumn(name = "Secret", type_ = "string", json_path = ".status.binding.name"),
        printcolumn(
            name = "Age",
            type_ = "date",
            json_path = ".metadata.creationTimestamp"
        )
    )
)]
#[serde(rename_all = "camelCase")]
pub struct StoreUserSpec {
    /// The GeoStore that the user belongs to. Immutable.
    pub store_ref: UserStoreRef,
    /// Data permissions (RBAC) of the user. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub permissions: Vec<Permission>,
    /// StoreUsers in the same namespace whose permissions this user inherits. Inheritance is not transitive. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub roles: Vec<String>,
    /// Administrative role, which grants no access to data. Allowed only in the store's own namespace. Default: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub administration: Option<Administration>,
    /// Service accounts, JWTs and client certificates that authenticate as this user. Default: none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub identities: Vec<Identity>,
    /// Rate limit of the user. Default: no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limits: Option<Limits>,
    /// Increase this number to rotate the token in the Secret. The old token remains valid for one day. Default: 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "k8s", schemars(range(min = 0, max = 1_000_000), extend("format" = "int32")))]
    pub token_revision: Option<u32>,
    /// Existing Secret in this namespace that supplies the token. Change the Secret to rotate the token. Default: a generated token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token_secret_ref: Option<TokenSecretRef>,
    /// Region nearest to the application, which the binding lists first. Default: the first writable region of this cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preferred_region: Option<RegionName>,
}

/// A key of a Secret that contains a token.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct TokenSecretRef {
    /// Name of the Secret.
    #[cfg_attr(feature = "k8s", schemars(length(min = 1, max = 253)))]
    pub name: String,
    /// Key whose value is `atoll_USER_SECRET` or only `SECRET`, which is 32 to 256 random letters, digits and `-+/=`. Default: token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "k8s", schemars(length(min = 1, max = 253)))]
    pub key: Option<String>,
}

/// A GeoStore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub struct UserStoreRef {
    /// Name of the GeoStore.
    pub name: StoreName,
    /// Namespace of the GeoStore. Default: the StoreUser's namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
}

/// Observed state of the user.
#[cfg(feature = "k8s")]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct StoreUserStatus {
    /// The `metadata.generation` that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Secret with the store's address and the user's token, in the Service Binding format.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub binding: Option<SecretRef>,
    /// Audience that a projected service account token must have.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audience: Option<String>,
    /// The Ready condition, plus Reconciling or Stalled while the user is not ready.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["type"]))]
    pub conditions: Vec<k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition>,
}

/// A StoreUser as its store is to have it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeclaredUser {
    /// In the store: that of its object, behind its namespace and a dot if that is a tenant's.
    pub name: String,
    /// Of its Secret.
    pub binding: String,
    /// With roles and service accounts as the store knows them.
    pub spec: UserSpec,
    /// As written.
    pub token_revision: u32,
}

/// Why a StoreUser does not count.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UserFault {
    /// It makes no sense.
    Invalid(Vec<FieldFault>),
    /// Its namespace may not give that.
    NotAllowed(FieldFault),
}

/// Where a StoreUser and its store are.
#[derive(Clone, Copy, Debug)]
pub struct UserPlace<'a> {
    /// The object's name.
    pub name: &'a str,
    /// Its namespace.
    pub namespace: &'a str,
    /// That of the store.
    pub store_namespace: &'a str,
}

impl IssuerSpec {
    /// All settings, with the CA bundle from the Secret.
    #[must_use]
    pub fn definition(&self, ca: Option<String>) -> IssuerDefinition {
        IssuerDefinition {
            audiences: self.audiences.clone(),
            client_id_as_audience: self.client_id_as_audience.unwrap_or_default(),
            subject_prefix: self.subject_prefix.clone(),
            shared_subjects: self.shared_subjects.unwrap_or_default(),
            sso: self.sso.as_ref().map(|sso| access::SsoClient {
                client_id: sso.client_id.clone(),
                client_secret_file: sso
                    .client_secret_ref
                    .as_ref()
                    .map(|secret| secret.name.clone()),
                scopes: sso.scopes.clone(),
            }),
            ..IssuerDefinition::from(self.issuer(ca))
        }
    }

    /// Only the settings of version 0.3.0. See [`IssuerSpec::definition`].
    #[must_use]
    pub fn issuer(&self, ca: Option<String>) -> Issuer {
        Issuer {
            url: self.url.clone(),
            audience: self.audience.clone(),
            jwks_url: self.jwks_url.clone(),
            jwks: self.jwks.clone().map(Into::into),
            ca,
            service_accounts: false,
        }
    }
}

impl AccessSpec {
    /// What the names of issuers begin with that stand for a cluster's service accounts.
    pub const CLUSTERS: &str = "kubernetes";

    /// What is wrong with it.
    pub(super) fn faults(&self, has_certificates: bool) -> Vec<FieldFault> {
        let mut faults = Vec::new();
        let below = |list: &str, at: usize, one: FieldFault| {
            FieldFault::new(format!("{list}[{at}].{}", one.field), one.message)
        };
        if self.closed == Some(true) && !has_certificates {
            let message = "authentication requires TLS, because otherwise anyone can impersonate a node: remove tls.mode Plain, or remove this field";
            faults.push(FieldFault::new("closed", message));
        }
        for (at, tenant) in self.tenants.iter().enumerate() {
            let wrong = access::check_permissions(&tenant.permissions);
            faults.extend(wrong.into_iter().map(|one| below("tenants", at, one)));
        }
        for (at, one) in self.issuers.iter().enumerate() {
            let is_taken = one.name.starts_with(Self::CLUSTERS)
                || self.issuers[..at]
                    .iter()
                    .any(|other| other.name == one.name);
            let taken = is_taken.then(|| {
                format!(
                    "the name {} is reserved or already in use: choose another name",
                    one.name
                )
            });
            let name = access::check_name(&one.name)
                .err()
                .or(taken)
                .map(|why| FieldFault::new("name", why));
            let wrong = name.into_iter().chain(one.definition(None).faults());
            faults.extend(wrong.map(|one| below("issuers", at, one)));
        }
        faults
    }

    /// Checks a StoreUser of this store.
    ///
    /// # Errors
    /// Why it does not count.
    pub fn declare_user(
        &self,
        place: UserPlace<'_>,
        written: &StoreUserSpec,
    ) -> Result<DeclaredUser, UserFault> {
        let is_tenant = place.namespace != place.store_namespace;
        let in_store = |name: &str| match is_tenant {
            true => format!("{}.{name}", place.namespace),
            false => name.to_owned(),
        };
        let identities = written.identities.iter().map(|identity| Identity {
            service_account: (identity.service_account.as_ref())
                .map(|name| format!("{}/{name}", place.namespace)),
            ..identity.clone()
        });
        let user = DeclaredUser {
            name: in_store(place.name),
            binding: format!("{}-{}", place.name, written.store_ref.name),
            spec: UserSpec {
                permissions: written.permissions.clone(),
                roles: written.roles.iter().map(|role| in_store(role)).collect(),
                administration: written.administration,
                identities: identities.collect(),
                limits: written.limits,
            },
            token_revision: written.token_revision.unwrap_or_default(),
        };
        if is_tenant {
            self.check_share(place.namespace, written)
                .map_err(UserFault::NotAllowed)?;
        }
        let of_spec = |one: FieldFault| FieldFault::new(format!("spec.{}", one.field), one.message);
        let mut faults = Vec::from_iter(user.spec.faults(&user.name).into_iter().map(of_spec));
        let dotted = place
            .name
            .contains('.')
            .then(|| "names with a dot are reserved for tenant users: remove the dot".to_owned());
        faults.extend(
            access::check_name(&user.name)
                .err()
                .or(dotted)
                .map(|why| FieldFault::new("metadata.name", why)),
        );
        if let Some(at) = written.roles.iter().position(|role| role.contains('.')) {
            faults.push(FieldFault::new(
                format!("spec.roles[{at}]"),
                "must be the name of a StoreUser in this namespace",
            ));
        }
        match faults.is_empty() {
            true => Ok(user),
            false => Err(UserFault::Invalid(faults)),
        }
    }

    fn check_share(&self, namespace: &str, written: &StoreUserSpec) -> Result<(), FieldFault> {
        let is_its = |tenant: &&Tenant| tenant.namespaces.iter().any(|one| one == namespace);
        let shares = Vec::from_iter(self.tenants.iter().filter(is_its));
        if shares.is_empty() {
            let message = format!(
                "namespace {namespace} is not a tenant of this store: add it to the GeoStore's spec.access.tenants"
            );
            return Err(FieldFault::new("spec.storeRef", message));
        }
        if written.administration.is_some() {
            return Err(FieldFault::new(
                "spec.administration",
                "only users in the store's own namespace can be administrators: remove this field",
            ));
        }
        // As they are written: no share holds braces but for the subject, which then has to stand in the same place.
        let as_written = |one: &Permission| Vec::from_iter(one.grants(&one.keys));
        let most = Rights::from_iter(
            shares
                .iter()
                .flat_map(|tenant| &tenant.permissions)
                .flat_map(as_written),
        );
        for (at, given) in written.permissions.iter().enumerate() {
            if let Some(beyond) = most.lacks(&Rights::from_iter(as_written(given))) {
                let share = Vec::from_iter(most.grants().iter().map(ToString::to_string));
                let message = format!(
                    "namespace {namespace} may not grant permission to {beyond}; the tenant is limited to: {}",
                    share.join(", ")
                );
                return Err(FieldFault::new(format!("spec.permissions[{at}]"), message));
            }
        }
        Ok(())
    }
}

impl UserFault {
    /// All that is wrong.
    #[must_use]
    pub fn fields(&self) -> &[FieldFault] {
        match self {
            UserFault::Invalid(all) => all,
            UserFault::NotAllowed(one) => std::slice::from_ref(one),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn declared(namespace: &str, name: &str, spec: &str) -> Result<DeclaredUser, String> {
        let access = "tenants: [{namespaces: [checkout], permissions: [{collections: [checkout.*], keys: eu/, verbs: [Read]}]}]";
        let access: AccessSpec = serde_yaml_ng::from_str(access).unwrap();
        let written =
            serde_yaml_ng::from_str(&format!("{{storeRef: {{name: shop}}, {spec}}}")).unwrap();
        let place = UserPlace {
            name,
            namespace,
            store_namespace: "platform",
        };
        access
            .declare_user(place, &written)
            .map_err(|fault| fault.fields()[0].field.clone())
    }

    #[test]
    fn a_tenant_gives_no_more_than_its_share() {
        let with = |collection: &str, keys: &str, verb: &str| {
            format!(
                "permissions: [{{collections: ['{collection}'], keys: '{keys}', verbs: [{verb}]}}]"
            )
        };
        assert!(
            declared(
                "checkout",
                "cart",
                &with("checkout.carts", "eu/{subject}/", "Read")
            )
            .is_ok()
        );
        assert!(declared("platform", "cart", &with("*", "", "Write")).is_ok());
        for beyond in [
            with("checkout*", "eu/", "Read"),
            with("checkout.a", "e", "Read"),
            with("checkout.a", "{subject}/", "Read"),
            with("checkout.a", "eu/", "Write"),
        ] {
            assert_eq!(
                declared("checkout", "cart", &beyond).unwrap_err(),
                "spec.permissions[0]",
                "{beyond}"
            );
        }
        assert_eq!(
            declared("checkout", "cart", "administration: Operate").unwrap_err(),
            "spec.administration"
        );
        assert_eq!(
            declared("other", "cart", "roles: []").unwrap_err(),
            "spec.storeRef"
        );
    }

    #[test]
    fn nobody_names_what_is_of_another_namespace() {
        let user = declared(
            "checkout",
            "cart",
            "roles: [root], identities: [{serviceAccount: web}]",
        )
        .unwrap();
        assert_eq!(
            (&*user.name, &*user.binding),
            ("checkout.cart", "cart-shop")
        );
        assert_eq!(user.spec.roles, ["checkout.root"]);
        assert_eq!(
            user.spec.identities[0].service_account.as_deref(),
            Some("checkout/web")
        );
        assert_eq!(
            declared("platform", "checkout.cart", "roles: []").unwrap_err(),
            "metadata.name"
        );
        assert_eq!(
            declared("platform", "cart", "roles: [checkout.cart]").unwrap_err(),
            "spec.roles[0]"
        );
        assert_eq!(
            declared("checkout", "cart", "identities: [{serviceAccount: a/b}]").unwrap_err(),
            "spec.identities[0]"
        );
    }
}
