//! The cookie format: `atoll_~PAYLOAD.SIGNATURE[.SIGNATURE]`, with JSON and Ed25519 signatures in base64url.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use ring::digest;
use ring::signature::{ED25519, UnparsedPublicKey};
use serde::{Deserialize, Serialize};

use atoll_api::http::Reason;

use super::Session;
use super::keys::SigningKey;
use crate::{Book, NoAccess, Proof};

/// Starts like a token, but no user name starts with a tilde.
pub(crate) const PREFIX: &str = "atoll_~";
/// Leaves room for the name and attributes in the 4,096 bytes that browsers keep.
const BYTES_MAX: usize = 3950;
/// Above this size, a JWT's claims are replaced with digests.
const PLAIN_BYTES_MAX: usize = 2048;
/// Short digests suffice, because their salt is chosen after the claims.
const DIGEST_BYTES: usize = 6;
const SIGNERS_MAX: usize = 2;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Payload {
    session: Session,
    /// The concatenated digests of those claim values that some user's identity requires.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    claim_digests: String,
}

impl Book {
    /// The cookie of a session. `None` if this node has no key yet.
    pub fn sign_cookie(&self, session: &Session) -> Option<String> {
        let keys = self.signing_keys();
        let signers = keys.iter().map(|key| key.public.clone()).collect();
        let mut payload = Payload {
            session: Session {
                signers,
                ..session.clone()
            },
            claim_digests: String::new(),
        };
        let plain = sign(&payload, &keys)?;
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
            return sign(&payload, &keys);
        }
        Some(plain)
    }

    /// `None` unless a known key has signed the cookie. The session may have ended.
    pub fn verify_cookie(&self, cookie: &str) -> Option<Session> {
        let (text, signatures) = cookie.strip_prefix(PREFIX)?.split_once('.')?;
        let Payload {
            mut session,
            claim_digests,
        } = serde_json::from_slice(&BASE64.decode(text).ok()?).ok()?;
        let verify = |(public, signature): (&String, &str)| {
            let key = BASE64
                .decode(public)
                .ok()
                .filter(|_| self.knows_cookie_key(public))?;
            UnparsedPublicKey::new(&ED25519, key)
                .verify(text.as_bytes(), &BASE64.decode(signature).ok()?)
                .ok()
        };
        session
            .signers
            .iter()
            .zip(signatures.split('.'))
            .take(SIGNERS_MAX)
            .find_map(verify)?;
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
        Some(session)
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

fn sign(payload: &Payload, keys: &[&SigningKey]) -> Option<String> {
    let text = BASE64.encode(serde_json::to_vec(payload).expect("a session is JSON"));
    let signatures = Vec::from_iter(
        keys.iter()
            .map(|key| BASE64.encode(key.pair.sign(text.as_bytes()))),
    );
    (!signatures.is_empty()).then(|| format!("{PREFIX}{text}.{}", signatures.join(".")))
}

fn claim_digest(salt: &str, name: &str, value: &str) -> Vec<u8> {
    let text = format!("{salt}:{}:{name}{value}", name.len());
    digest::digest(&digest::SHA256, text.as_bytes()).as_ref()[..DIGEST_BYTES].to_vec()
}
