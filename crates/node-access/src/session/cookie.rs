//! The cookie format: `atoll_~PAYLOAD.KEY~SIGNATURE.KEY~SIGNATURE…`, with JSON and HMAC-SHA-256 in base64url.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use ring::{digest, hmac};
use serde::{Deserialize, Serialize};

use atoll_api::http::Reason;

use super::Session;
use super::keys::SIGNERS_MAX;
use crate::{Book, NoAccess, Proof};

/// Starts like a token, but no user name starts with a tilde.
pub(crate) const PREFIX: &str = "atoll_~";
/// Leaves room for the name and attributes in the 4,096 bytes that browsers keep.
const BYTES_MAX: usize = 3950;
/// Above this size, a JWT's claims are replaced with digests.
const PLAIN_BYTES_MAX: usize = 2048;
/// Short digests suffice, because their salt is chosen after the claims.
const DIGEST_BYTES: usize = 6;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Payload {
    session: Session,
    /// The concatenated digests of those claim values that some user's identity requires.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    claim_digests: String,
}

impl Book {
    /// The cookie of a session. `None` if the store has no key yet.
    pub fn sign_cookie(&self, session: &Session) -> Option<String> {
        let mut payload = Payload {
            session: session.clone(),
            claim_digests: String::new(),
        };
        let plain = self.sign_payload(&payload)?;
        if plain.len() > PLAIN_BYTES_MAX
            && let Proof::Jwt(jwt) = &mut payload.session.credential
        {
            let claims = std::mem::take(&mut jwt.claims);
            let mut digests = Vec::new();
            for (name, value) in self.required_claims(&jwt.issuer) {
                if claims
                    .get(&name)
                    .is_some_and(|values| values.contains(&value))
                {
                    digests.extend(claim_digest(&session.id, &name, &value));
                }
            }
            payload.claim_digests = BASE64.encode(digests);
            return self.sign_payload(&payload);
        }
        Some(plain)
    }

    /// `None` unless a known key has signed the cookie. The session may have ended.
    pub(crate) fn verify_cookie(&self, cookie: &str) -> Option<Session> {
        let (text, signatures) = cookie.strip_prefix(PREFIX)?.split_once('.')?;
        let signer = |signature: &str| {
            let (id, tag) = signature.split_once('~')?;
            let key = self.cookie_key(id)?.hmac();
            hmac::verify(&key, text.as_bytes(), &BASE64.decode(tag).ok()?).ok()?;
            Some(id.to_owned())
        };
        let signers = Vec::from_iter(signatures.split('.').take(SIGNERS_MAX).filter_map(signer));
        if signers.is_empty() {
            return None;
        }
        let Payload {
            mut session,
            claim_digests,
        } = serde_json::from_slice(&BASE64.decode(text).ok()?).ok()?;
        // Not even a leaked key can produce the proof of a node or of a certificate.
        if !matches!(
            session.credential,
            Proof::Token { .. } | Proof::Password { .. } | Proof::Jwt(_)
        ) {
            return None;
        }
        if !claim_digests.is_empty()
            && let Proof::Jwt(jwt) = &mut session.credential
        {
            let bytes = BASE64.decode(claim_digests).ok()?;
            let digests = BTreeSet::from_iter(bytes.chunks(DIGEST_BYTES));
            for (name, value) in self.required_claims(&jwt.issuer) {
                if digests.contains(claim_digest(&session.id, &name, &value).as_slice()) {
                    jwt.claims.entry(name).or_default().push(value);
                }
            }
        }
        Some(Session { signers, ..session })
    }

    fn sign_payload(&self, payload: &Payload) -> Option<String> {
        let text = BASE64.encode(serde_json::to_vec(payload).expect("a session is JSON"));
        let signatures = Vec::from_iter(self.signing_keys().into_iter().map(|(id, key)| {
            let tag = hmac::sign(&key.hmac(), text.as_bytes());
            format!("{id}~{}", BASE64.encode(tag))
        }));
        (!signatures.is_empty()).then(|| format!("{PREFIX}{text}.{}", signatures.join(".")))
    }

    /// The names and values in all identities of an issuer.
    fn required_claims(&self, issuer: &str) -> BTreeSet<(String, String)> {
        self.identified_users()
            .into_iter()
            .filter_map(|name| self.account(name))
            .flat_map(|account| account.versions)
            .flat_map(|spec| spec.identities)
            .filter(|identity| identity.issuer.as_deref() == Some(issuer))
            .flat_map(|identity| identity.claims)
            .collect()
    }
}

/// Rejects a cookie that a browser would silently discard.
pub fn check_cookie_size(cookie: &str) -> Result<(), NoAccess> {
    if cookie.len() > BYTES_MAX {
        return Err(NoAccess::new(
            Reason::TooLarge,
            "the JWT's claims do not fit into a cookie; request a JWT with fewer claims",
        ));
    }
    Ok(())
}

fn claim_digest(salt: &str, name: &str, value: &str) -> Vec<u8> {
    let text = format!("{salt}:{}:{name}{value}", name.len());
    digest::digest(&digest::SHA256, text.as_bytes()).as_ref()[..DIGEST_BYTES].to_vec()
}
