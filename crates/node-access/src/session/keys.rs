//! The replicated keys that sign cookies, and their rotation.
//!
//! A cookie has signatures of both old and new keys, and any one suffices. Regions therefore accept each other's cookies while
//! they share a key, even if they rotate during a partition.

use ring::hmac;
use serde::{Deserialize, Serialize};

use super::DAY_MS;
use crate::records::{COOKIE_KEYS, digest, hex};
use crate::{Book, Edit};

const KEPT_MS: u64 = 7 * DAY_MS;
pub(super) const SIGNERS_MAX: usize = 8;

#[derive(PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct CookieKey {
    secret: String,
    created_ms: u64,
}

impl CookieKey {
    pub(super) fn hmac(&self) -> hmac::Key {
        hmac::Key::new(hmac::HMAC_SHA256, self.secret.as_bytes())
    }
}

impl Book {
    pub fn lacks_cookie_key_after(&self, edits: &[Edit]) -> bool {
        self.cookie_keys().next().is_none()
            && !edits.iter().any(|edit| edit.key.starts_with(COOKIE_KEYS))
    }

    /// Adds a key once a day, and deletes week-old keys once no unexpired cookie depends on them. `secret` must be random.
    pub fn rotate_cookie_keys(&self, secret: [u8; 32], now_ms: u64) -> Vec<Edit> {
        // A key from the future, which a wrong clock created, must not stop the rotation.
        let age_ms = |key: &CookieKey| key.created_ms.abs_diff(now_ms);
        let mut edits = Vec::new();
        if self.cookie_keys().all(|(_, key)| age_ms(&key) >= DAY_MS) {
            edits.push(create(secret, now_ms));
        }
        if self
            .cookie_keys()
            .any(|(_, key)| (DAY_MS..KEPT_MS).contains(&age_ms(&key)))
        {
            let old = self.cookie_keys().filter(|(_, key)| age_ms(key) >= KEPT_MS);
            edits.extend(old.map(|(id, _)| delete(id)));
        }
        edits
    }

    /// Invalidates all signed cookies.
    pub fn replace_cookie_keys(&self, secret: [u8; 32], now_ms: u64) -> Vec<Edit> {
        let deletes = self.cookie_keys().map(|(id, _)| delete(id));
        deletes.chain([create(secret, now_ms)]).collect()
    }

    pub(super) fn cookie_key(&self, id: &str) -> Option<CookieKey> {
        self.agreed(&format!("{COOKIE_KEYS}{id}"))
    }

    /// The oldest and the newest keys.
    pub(super) fn signing_keys(&self) -> Vec<(&str, CookieKey)> {
        let mut keys = Vec::from_iter(self.cookie_keys());
        keys.sort_by_key(|(_, key)| key.created_ms);
        if keys.len() > SIGNERS_MAX {
            keys.drain(SIGNERS_MAX / 2..keys.len() - SIGNERS_MAX / 2);
        }
        keys
    }

    fn cookie_keys(&self) -> impl Iterator<Item = (&str, CookieKey)> {
        self.names(COOKIE_KEYS, "")
            .filter_map(move |id| Some((id, self.cookie_key(id)?)))
    }
}

fn create(secret: [u8; 32], created_ms: u64) -> Edit {
    let secret = hex(&secret);
    let key = format!("{COOKIE_KEYS}{:.8}", digest(&secret));
    Edit::put(key, &CookieKey { secret, created_ms })
}

fn delete(id: &str) -> Edit {
    Edit::delete(format!("{COOKIE_KEYS}{id}"))
}
