//! Login sessions that any node can start and verify without a write. Pure, except for [`secret`].
//!
//! A session wraps the proof of a password, token or JWT, and is valid only while that proof is.

mod cookie;
mod keys;
mod lists;
mod secret;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

pub(crate) use self::cookie::PREFIX;
pub use self::cookie::check_cookie_size;
pub(crate) use self::keys::Keyring;
pub use self::keys::PublicKeys;
pub use self::lists::SessionList;
pub use self::secret::cookie_secret;
use crate::records::digest;
use crate::{Book, NoAccess, Proof, Standing};

const DAY_MS: u64 = 86_400_000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Session {
    id: String,
    /// The credential may expire earlier.
    until_ms: u64,
    credential: Proof,
    /// The public keys that signed the cookie.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    signers: Vec<String>,
}

impl Session {
    /// `id` must be random.
    pub fn new(credential: Proof, id: u64, until_ms: u64) -> Session {
        Session {
            id: format!("{id:016x}"),
            until_ms,
            credential,
            signers: Vec::new(),
        }
    }

    /// The name under which the session is listed: the user's name, or for a JWT a name that no user can have.
    pub fn owner(&self) -> String {
        match &self.credential {
            Proof::Token { user, .. } | Proof::Password { user, .. } => user.clone(),
            Proof::Jwt(jwt) => format!(
                "#{:.32}",
                digest(&format!("{}#{}", jwt.issuer, jwt.subject))
            ),
            Proof::Nobody
            | Proof::Anonymous
            | Proof::Node
            | Proof::Administrator { .. }
            | Proof::Certificate { .. }
            | Proof::Session(_) => "#".to_owned(),
        }
    }
}

impl Proof {
    /// The proof that a session wraps, or else this proof.
    pub fn credential(&self) -> &Proof {
        if let Proof::Session(session) = self {
            &session.credential
        } else {
            self
        }
    }
}

impl Book {
    pub fn has_revoked_signer(&self, session: &Session) -> bool {
        session
            .signers
            .iter()
            .any(|public| self.is_cookie_key_revoked(public))
    }

    pub(crate) fn of_session(&self, session: &Session) -> Result<Standing, NoAccess> {
        if self.is_logged_out(session) || self.has_revoked_signer(session) {
            return Err(NoAccess::unauthorized(
                "the session has ended; authenticate again",
            ));
        }
        let standing = self.standing(&session.credential)?;
        Ok(Standing {
            by: "cookie",
            until_ms: Some(standing.until_ms.unwrap_or(u64::MAX).min(session.until_ms)),
            ..standing
        })
    }
}
