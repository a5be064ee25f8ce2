//! The Ed25519 keys that sign cookies, and their rotation.
//!
//! Each node derives its private keys from its secret. Only public keys are stored, so no backup can forge a cookie. A cookie is
//! signed with the node's oldest and newest key, and either suffices, so a rotation or restart during a partition changes nothing.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use ring::hmac;
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use serde::{Deserialize, Serialize};

use super::DAY_MS;
use crate::records::COOKIE_KEYS;
use crate::{Book, Edit};

const SIGNS_FOR_MS: u64 = 7 * DAY_MS;
/// Covers the key's last session, and a day of clock skew.
const KEPT_MS: u64 = SIGNS_FOR_MS + 2 * DAY_MS;

/// The creation time of each public key, which is in base64url.
pub type PublicKeys = BTreeMap<String, u64>;

/// The keys that a node has apart from the stored ones.
#[derive(Clone, Default)]
pub(crate) struct Keyring {
    /// Oldest first.
    own: Vec<SigningKey>,
    /// From nodes that could not store their keys.
    announced: PublicKeys,
}

#[derive(Clone)]
pub(super) struct SigningKey {
    pub(super) public: String,
    pub(super) pair: Arc<Ed25519KeyPair>,
    created_ms: u64,
}

impl SigningKey {
    fn derive(secret: &[u8], created_ms: u64) -> SigningKey {
        let label = format!("atoll cookie key {created_ms}");
        let seed = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), label.as_bytes());
        let pair = Ed25519KeyPair::from_seed_unchecked(seed.as_ref()).expect("a seed has 32 bytes");
        SigningKey {
            public: BASE64.encode(pair.public_key()),
            pair: Arc::new(pair),
            created_ms,
        }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct KeyRecord {
    created_ms: u64,
    revoked: bool,
}

impl Book {
    /// A key from the future, which a wrong clock created, does not stop the rotation.
    pub fn needs_cookie_key(&self, now_ms: u64) -> bool {
        self.own_keys()
            .all(|key| key.created_ms.abs_diff(now_ms) >= DAY_MS)
    }

    /// If a key is needed, recovers the keys from before a restart, forgets old keys, and creates a key if none is recent.
    pub fn rotate_cookie_keys(&mut self, secret: &[u8], now_ms: u64) {
        if !self.needs_cookie_key(now_ms) {
            return;
        }
        let recovered = self.names(COOKIE_KEYS, "").filter_map(|public| {
            let key = SigningKey::derive(secret, self.key_records(public).next()?.created_ms);
            (key.public == public).then_some(key)
        });
        let mut own = Vec::from_iter(self.keyring.own.iter().cloned().chain(recovered));
        own.retain(|key| {
            key.created_ms.abs_diff(now_ms) < SIGNS_FOR_MS
                && !self.is_cookie_key_revoked(&key.public)
        });
        own.sort_by_key(|key| key.created_ms);
        own.dedup_by_key(|key| key.created_ms);
        self.keyring.own = own;
        if self.needs_cookie_key(now_ms) {
            self.keyring.own.push(SigningKey::derive(secret, now_ms));
        }
        self.keyring
            .announced
            .retain(|_, created_ms| created_ms.abs_diff(now_ms) < KEPT_MS);
    }

    /// Accepts other nodes' keys before they are stored.
    pub fn add_announced_keys(&mut self, keys: PublicKeys) {
        self.keyring.announced.extend(keys);
    }

    /// The key may be revoked.
    pub fn knows_cookie_key(&self, public: &str) -> bool {
        self.key_records(public).next().is_some()
            || self.keys_in_memory().any(|(known, _)| known == public)
    }

    /// This node's keys take precedence.
    pub fn unstored_cookie_keys(&self, count_max: usize) -> PublicKeys {
        self.keys_in_memory()
            .filter(|(public, _)| self.key_records(public).next().is_none())
            .take(count_max)
            .map(|(public, created_ms)| (public.to_owned(), created_ms))
            .collect()
    }

    pub fn store_cookie_keys(&self, count_max: usize) -> Vec<Edit> {
        let keys = self.unstored_cookie_keys(count_max).into_iter();
        keys.map(|(public, created_ms)| {
            put(
                &public,
                &KeyRecord {
                    created_ms,
                    revoked: false,
                },
            )
        })
        .collect()
    }

    /// Invalidates the cookies of all known keys. Their nodes then create new keys.
    pub fn revoke_cookie_keys(&self, now_ms: u64) -> Vec<Edit> {
        let record = KeyRecord {
            created_ms: now_ms,
            revoked: true,
        };
        let unstored = self.unstored_cookie_keys(usize::MAX);
        self.names(COOKIE_KEYS, "")
            .filter(|public| self.key_records(public).any(|key| !key.revoked))
            .chain(unstored.keys().map(String::as_str))
            .map(|public| put(public, &record))
            .collect()
    }

    /// Deletes the keys whose cookies have all expired. `now_ms` must certainly have passed.
    pub(crate) fn clear_cookie_keys(&self, now_ms: u64) -> Vec<Edit> {
        self.names(COOKIE_KEYS, "")
            .filter(|public| {
                let created_ms = self.key_records(public).map(|key| key.created_ms).max();
                created_ms.is_some_and(|ms| ms.saturating_add(KEPT_MS) <= now_ms)
            })
            .map(|public| Edit::delete(format!("{COOKIE_KEYS}{public}")))
            .collect()
    }

    /// Keeps a deleted key from being stored again. Call this after records have changed.
    pub(crate) fn prune_announced_keys(&mut self) {
        let mut announced = std::mem::take(&mut self.keyring.announced);
        announced.retain(|public, _| self.key_records(public).next().is_none());
        self.keyring.announced = announced;
    }

    pub(super) fn is_cookie_key_revoked(&self, public: &str) -> bool {
        self.key_records(public).any(|key| key.revoked)
    }

    pub(super) fn signing_keys(&self) -> Vec<&SigningKey> {
        let mut keys = self.own_keys();
        [keys.next(), keys.next_back()]
            .into_iter()
            .flatten()
            .collect()
    }

    fn own_keys(&self) -> impl DoubleEndedIterator<Item = &SigningKey> {
        self.keyring
            .own
            .iter()
            .filter(move |key| !self.is_cookie_key_revoked(&key.public))
    }

    fn keys_in_memory(&self) -> impl Iterator<Item = (&str, u64)> {
        let own = self
            .keyring
            .own
            .iter()
            .map(|key| (key.public.as_str(), key.created_ms));
        own.chain(
            self.keyring
                .announced
                .iter()
                .map(|(public, created_ms)| (public.as_str(), *created_ms)),
        )
    }

    fn key_records(&self, public: &str) -> impl Iterator<Item = KeyRecord> + use<> {
        self.versions::<KeyRecord>(&format!("{COOKIE_KEYS}{public}"))
            .into_iter()
            .flatten()
    }
}

fn put(public: &str, record: &KeyRecord) -> Edit {
    Edit::put(format!("{COOKIE_KEYS}{public}"), record)
}
