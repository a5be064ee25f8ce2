//! Whose JWTs count.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::FieldFault;

/// An identity provider.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Issuer {
    /// What its JWTs have in `iss`. Its keys are found there by OpenID's discovery.
    pub url: String,
    /// What they have to have in `aud`.
    pub audience: String,
    /// Where its keys are, in place of discovery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jwks_url: Option<String>,
    /// Its keys themselves: a JSON Web Key Set, or the text of one. Nothing is fetched then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jwks: Option<serde_json::Value>,
    /// CAs of its server in PEM, beside the machine's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<String>,
    /// Whether it is a Kubernetes cluster, whose service accounts count for identities that name one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub service_accounts: bool,
}

/// An issuer as the store has it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct IssuerStatus {
    /// Its name.
    pub name: String,
    /// Absent while concurrent versions of it differ: none of its JWTs counts then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issuer: Option<Issuer>,
    /// How many of its keys are known.
    pub keys: usize,
    /// Who declares it, and removes it when it is declared no more.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub managed_by: Option<String>,
    /// Why this node's last attempt to fetch its keys failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// All issuers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct IssuerList {
    /// By name.
    pub issuers: Vec<IssuerStatus>,
}

impl Issuer {
    /// What is wrong with it.
    #[must_use]
    pub fn faults(&self) -> Vec<FieldFault> {
        const UNSAFE: &str = "signing keys cannot be fetched from this URL: use https://, or http:// with a loopback address";
        let is_asked = self.jwks.is_none() && self.jwks_url.is_none();
        let checks = [
            (
                self.url.is_empty(),
                "url",
                "must not be empty: use the iss claim of the issuer's JWTs",
            ),
            (is_asked && !Issuer::is_safe(&self.url), "url", UNSAFE),
            (
                self.audience.is_empty(),
                "audience",
                "must not be empty: use the aud claim of the JWTs issued for this store",
            ),
            (
                self.jwks_url
                    .as_ref()
                    .is_some_and(|url| !Issuer::is_safe(url)),
                "jwksUrl",
                UNSAFE,
            ),
            (
                self.jwks.is_some() && self.jwks_url.is_some(),
                "jwks",
                "jwks and jwksUrl are mutually exclusive: remove one",
            ),
        ];
        let failed = checks.into_iter().filter(|(fails, ..)| *fails);
        failed
            .map(|(_, field, message)| FieldFault::new(field, message))
            .collect()
    }

    /// Whether nobody on the way could exchange keys that are fetched from there.
    #[must_use]
    pub fn is_safe(url: &str) -> bool {
        let Some(rest) = url.strip_prefix("http://") else {
            return url
                .strip_prefix("https://")
                .is_some_and(|rest| !rest.is_empty());
        };
        let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
        let port = authority
            .rsplit_once(':')
            .filter(|(_, port)| port.parse::<u16>().is_ok());
        let host = port
            .map_or(authority, |(host, _)| host)
            .trim_matches(['[', ']']);
        host == "localhost"
            || host
                .parse()
                .is_ok_and(|ip: std::net::IpAddr| ip.is_loopback())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_come_by_tls_or_from_this_machine() {
        for url in [
            "https://login.example.org",
            "http://localhost:9998/",
            "http://127.0.0.1",
            "http://[::1]:80/a",
        ] {
            assert!(Issuer::is_safe(url), "{url}");
        }
        for url in [
            "http://login.example.org",
            "http://localhost.example.org",
            "http://localhost:1@example.org",
            "ftp://localhost",
            "https://",
        ] {
            assert!(!Issuer::is_safe(url), "{url}");
        }
    }
}
