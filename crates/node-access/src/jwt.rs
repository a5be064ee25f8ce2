//! Verifies JWTs (RFC 7519) by the keys that the store has. Pure.
//!
//! The key says how it signs. A token's own word for that only chooses among what the key allows.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD_INDIFFERENT as BASE64;
use ring::signature::{self, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use atoll_api::access::IssuerDefinition;

use crate::actor::JwtProof;
use crate::book::Trusted;
use crate::claims;
use crate::records::digest;

const BYTES_MAX: usize = 16 << 10;
const KEYS_MAX: usize = 64;
/// By which an issuer's clock may be ahead.
const LEEWAY_MS: u64 = 60_000;
/// Values of `typ` that mark a JWT as something other than a credential.
const OTHER_TYPES: [&str; 3] = ["logout+jwt", "secevent+jwt", "dpop+jwt"];
const LOGOUT_EVENT: &str = "http://schemas.openid.net/event/backchannel-logout";
const ALGORITHMS: [&str; 9] = [
    "RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "EdDSA",
];

/// The public part of a JSON Web Key (RFC 7517). What it lacks is empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Jwk {
    kty: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    kid: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    alg: String,
    #[serde(rename = "use", skip_serializing_if = "String::is_empty")]
    usage: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    n: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    e: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    crv: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    x: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    y: String,
}

/// Why a JWT does not count.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Fault {
    pub(crate) why: String,
    /// The issuer that may have a new key.
    pub(crate) lacks_key_of: Option<String>,
}

impl<T: Into<String>> From<T> for Fault {
    fn from(why: T) -> Fault {
        Fault {
            why: why.into(),
            lacks_key_of: None,
        }
    }
}

#[derive(Deserialize)]
struct Header {
    alg: String,
    kid: Option<String>,
    crit: Option<Value>,
    typ: Option<Value>,
}

/// A token in its parts.
struct Parts<'a> {
    header: Header,
    claims: Map<String, Value>,
    signed: &'a str,
    signature: Vec<u8>,
}

/// The keys of a set that sign in a way which is known here, in order.
pub(crate) fn keys(set: &Value) -> Result<Vec<Jwk>, String> {
    if let Some(text) = set.as_str() {
        let set: Map<String, Value> = atoll_core::depth::parse(text.as_bytes())
            .map_err(|error| format!("the key set is not a JSON object: {error}"))?;
        return keys(&set.into());
    }
    if entries(set)?.iter().any(is_secret) {
        return Err("the key set contains a secret key; provide public keys only".into());
    }
    let mut keys = usable_keys(set)?;
    keys.sort_unstable();
    match keys.len() {
        0 => Err(format!(
            "the key set has no key for any of {}",
            ALGORITHMS.join(", ")
        )),
        1..=KEYS_MAX => Ok(keys),
        _ => Err(format!("the key set has more than {KEYS_MAX} keys")),
    }
}

/// The usable keys of a set that a provider publishes. Unlike in [`keys`], no entry causes an error, because an error would keep
/// withdrawn keys in use.
pub(crate) fn published_keys(set: &Value) -> Result<Vec<Jwk>, String> {
    let mut keys = usable_keys(set)?;
    keys.truncate(KEYS_MAX);
    keys.sort_unstable();
    Ok(keys)
}

fn usable_keys(set: &Value) -> Result<Vec<Jwk>, String> {
    let signs = |key: &Jwk| {
        ["", "sig"].contains(&&*key.usage) && ALGORITHMS.iter().any(|name| key.allows(name))
    };
    let public = entries(set)?.iter().filter(|key| !is_secret(key));
    Ok(public
        .filter_map(|key| Jwk::deserialize(key).ok())
        .filter(signs)
        .collect())
}

fn entries(set: &Value) -> Result<&[Value], String> {
    let keys = set["keys"].as_array().map(Vec::as_slice);
    keys.ok_or_else(|| r#"a key set must be {"keys": […]}"#.to_owned())
}

fn is_secret(key: &Value) -> bool {
    key.get("d").or(key.get("k")).is_some()
}

/// For diagnostics only. Empty if the JWT is malformed.
pub(crate) fn unverified_claims(token: &str) -> BTreeMap<String, Vec<String>> {
    Parts::of(token)
        .map(|parts| claims::flatten(&parts.claims))
        .unwrap_or_default()
}

impl Jwk {
    fn allows(&self, algorithm: &str) -> bool {
        let fits = match (&*self.kty, &*self.crv) {
            ("RSA", _) => algorithm.starts_with("RS") || algorithm.starts_with("PS"),
            ("EC", "P-256") => algorithm == "ES256",
            ("EC", "P-384") => algorithm == "ES384",
            ("OKP", "Ed25519") => algorithm == "EdDSA",
            _ => false,
        };
        fits && (self.alg.is_empty() || self.alg == algorithm)
    }

    fn has_signed(&self, parts: &Parts<'_>) -> bool {
        let bytes = |text: &str| BASE64.decode(text).unwrap_or_default();
        let by_rsa = |parameters| {
            let [n, e] = [&self.n, &self.e].map(|number| {
                Vec::from_iter(bytes(number).into_iter().skip_while(|byte| *byte == 0))
            });
            RsaPublicKeyComponents { n, e }.verify(
                parameters,
                parts.signed.as_bytes(),
                &parts.signature,
            )
        };
        let by_point = |algorithm: &'static dyn VerificationAlgorithm, form: &[u8]| {
            let point = [form, &bytes(&self.x), &bytes(&self.y)].concat();
            UnparsedPublicKey::new(algorithm, point)
                .verify(parts.signed.as_bytes(), &parts.signature)
        };
        let verified = match &*parts.header.alg {
            "RS256" => by_rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
            "RS384" => by_rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
            "RS512" => by_rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
            "PS256" => by_rsa(&signature::RSA_PSS_2048_8192_SHA256),
            "PS384" => by_rsa(&signature::RSA_PSS_2048_8192_SHA384),
            "PS512" => by_rsa(&signature::RSA_PSS_2048_8192_SHA512),
            "ES256" => by_point(&signature::ECDSA_P256_SHA256_FIXED, &[4]),
            "ES384" => by_point(&signature::ECDSA_P384_SHA384_FIXED, &[4]),
            "EdDSA" => by_point(&signature::ED25519, &[]),
            _ => return false,
        };
        verified.is_ok()
    }

    /// Another one once the key, or what its issuer has to say, is another.
    pub(crate) fn stamp(&self, issuer: &IssuerDefinition) -> String {
        // Without the newer settings, the stamp equals that of version 0.3.0.
        let mut text = serde_json::json!([self, issuer.url, issuer.audience]).to_string();
        text.extend(
            issuer
                .audiences
                .iter()
                .flat_map(|audience| ["\0", audience.as_str()]),
        );
        text.extend(issuer.client_id_as_audience.then_some("\nclient_id"));
        digest(&text)
    }
}

/// Whether a secret has the form of one.
pub fn is_jwt(secret: &str) -> bool {
    secret.starts_with("ey") && secret.bytes().filter(|byte| *byte == b'.').count() == 2
}

impl Parts<'_> {
    fn of(token: &str) -> Option<Parts<'_>> {
        let (signed, signature) = token.rsplit_once('.')?;
        let (header, claims) = signed.split_once('.')?;
        Some(Parts {
            header: atoll_core::depth::parse(&BASE64.decode(header).ok()?).ok()?,
            claims: atoll_core::depth::parse(&BASE64.decode(claims).ok()?).ok()?,
            signed,
            signature: BASE64.decode(signature).ok()?,
        })
    }

    /// Amazon Cognito's access tokens have `client_id` and no `aud`.
    fn is_for(&self, issuer: &IssuerDefinition) -> bool {
        let client_id = self
            .claims
            .get("client_id")
            .filter(|_| issuer.client_id_as_audience);
        let claim = self.claims.get("aud").or(client_id);
        let audiences = claim.map(claims::texts).unwrap_or_default();
        audiences
            .iter()
            .any(|one| *one == issuer.audience || issuer.audiences.contains(one))
    }

    /// Providers sign other kinds of JWTs with the same keys, and for the same audience.
    fn check_is_bearer(&self) -> Result<(), Fault> {
        let media_type = self
            .header
            .typ
            .as_ref()
            .and_then(Value::as_str)
            .unwrap_or_default()
            .to_ascii_lowercase();
        let logout = self
            .claims
            .get("events")
            .and_then(|events| events.get(LOGOUT_EVENT));
        if logout.is_some() || OTHER_TYPES.contains(&media_type.trim_start_matches("application/"))
        {
            return Err(
                "is a logout token, security event or DPoP proof; send an access token or ID token"
                    .into(),
            );
        }
        if self.claims.contains_key("cnf") {
            return Err("is bound to a sender's key (cnf), which Atoll cannot verify; request a bearer token".into());
        }
        Ok(())
    }

    fn time_ms(&self, claim: &str) -> Option<u64> {
        let seconds =
            std::time::Duration::try_from_secs_f64(self.claims.get(claim)?.as_f64()?.max(0.0));
        seconds.ok()?.as_millis().try_into().ok()
    }

    fn verify(&self, by: &Trusted, now_ms: u64) -> Result<JwtProof, Fault> {
        let Header { alg, kid, .. } = &self.header;
        let named = Vec::from_iter(by.keys.iter().filter(|key| {
            kid.as_ref()
                .is_none_or(|kid| key.kid.is_empty() || key.kid == *kid)
        }));
        let Some(key) = named
            .iter()
            .find(|key| key.allows(alg) && key.has_signed(self))
        else {
            let why = if named.is_empty() {
                format!(
                    "is signed with an unknown key for issuer {}; get a new JWT, or check that the issuer's keys can be fetched",
                    by.name
                )
            } else if named.iter().any(|key| key.allows(alg)) {
                "has an invalid signature; get a new JWT".to_owned()
            } else {
                format!("uses the algorithm {alg}, which does not match its signing key")
            };
            return Err(Fault {
                why,
                lacks_key_of: Some(by.name.clone()),
            });
        };
        self.check_is_bearer()?;
        if !self.is_for(&by.issuer) {
            return Err(format!(
                "is for another audience; request a JWT with the audience {}",
                by.issuer.audience
            )
            .into());
        }
        let until_ms = self
            .time_ms("exp")
            .ok_or("has no expiry time; request a JWT with an exp claim")?;
        if until_ms <= now_ms {
            return Err("has expired; get a new one".into());
        }
        if self.claims.contains_key("nbf")
            && self
                .time_ms("nbf")
                .is_none_or(|from| from > now_ms + LEEWAY_MS)
        {
            return Err("is not valid yet; check the clocks".into());
        }
        let subject = self
            .claims
            .get("sub")
            .and_then(Value::as_str)
            .filter(|subject| !subject.is_empty());
        Ok(JwtProof {
            issuer: by.name.clone(),
            stamp: key.stamp(&by.issuer),
            subject: subject
                .ok_or("has no subject; request a JWT with a sub claim")?
                .to_owned(),
            claims: claims::flatten(&self.claims),
            until_ms,
        })
    }
}

/// Several issuers may have one address, as clusters do. The first that takes the token counts.
pub(crate) fn verify(token: &str, issuers: &[Trusted], now_ms: u64) -> Result<JwtProof, Fault> {
    if token.len() > BYTES_MAX {
        return Err("is longer than 16 KiB; request a JWT with fewer claims".into());
    }
    let parts = Parts::of(token)
        .ok_or("is malformed: expected three base64url parts, with JSON in the first two")?;
    if !ALGORITHMS.contains(&&*parts.header.alg) {
        return Err(format!(
            "uses the unsupported algorithm {:.16}; use one of {}",
            parts.header.alg,
            ALGORITHMS.join(", ")
        )
        .into());
    }
    if parts.header.crit.is_some() {
        return Err("requires unsupported extensions (crit)".into());
    }
    let url = parts
        .claims
        .get("iss")
        .and_then(Value::as_str)
        .ok_or("has no issuer; request a JWT with an iss claim")?;
    let outcomes = issuers
        .iter()
        .filter(|one| one.issuer.url == url)
        .map(|one| parts.verify(one, now_ms));
    // The fault of the one whose key it is says most.
    let best = outcomes.min_by_key(|outcome| {
        outcome
            .as_ref()
            .err()
            .map(|fault| fault.lacks_key_of.is_some())
    });
    best.unwrap_or_else(|| {
        Err(
            format!("is from the issuer {url:.200}, which this store does not trust; add the issuer to the store")
                .into(),
        )
    })
}
