//! Signing keys that this node has fetched, where they differ from the replicated ones. Pure.
//!
//! A node that cannot write must still follow its provider. A node that has lost its provider must still follow replication.

use crate::actor::Proof;
use crate::book::{Book, Trusted, source};
use crate::jwt::Jwk;

#[derive(Clone)]
pub(crate) struct LocalKeys {
    source: String,
    fetched: Vec<Jwk>,
    /// The replicated keys at the time of the fetch.
    replicated: Vec<Jwk>,
    /// Whether the replicated keys have changed since. That change may be older or newer than the fetch.
    is_superseded: bool,
}

impl Book {
    /// Uses `fetched` on this node, whether or not the keys can be stored.
    pub fn observe_keys(&mut self, of: &Trusted, fetched: Vec<Jwk>) {
        let source = source(&of.issuer).to_owned();
        let replicated = self.replicated_keys(&of.name, &source);
        let local = LocalKeys {
            source,
            fetched,
            replicated,
            is_superseded: false,
        };
        self.local_keys.insert(of.name.clone(), local);
    }

    /// Replaces all records, and keeps what this node has only in memory.
    pub fn replace_records(&mut self, mut new: Book) {
        new.local_keys = std::mem::take(&mut self.local_keys);
        new.pending_logouts = std::mem::take(&mut self.pending_logouts);
        new.keyring = std::mem::take(&mut self.keyring);
        *self = new;
    }

    /// Call this after records have changed.
    pub(crate) fn reconcile_keys(&mut self) {
        let mut all = std::mem::take(&mut self.local_keys);
        all.retain(|name, local| {
            let replicated = self.replicated_keys(name, &local.source);
            local.is_superseded |= replicated != local.replicated;
            replicated != local.fetched && !self.issuer_versions(name).is_empty()
        });
        self.local_keys = all;
        self.prune_announced_keys();
    }

    /// The issuer of a verified JWT whose signing key this node lacks. Another node may have fetched newer keys.
    pub fn issuer_of_unknown_key(&self, proof: &Proof) -> Option<String> {
        let Proof::Jwt(jwt) = proof.credential() else {
            return None;
        };
        let Trusted { name, issuer, keys } = self.trusted(&jwt.issuer)?;
        keys.iter()
            .all(|key| key.stamp(&issuer) != jwt.stamp)
            .then_some(name)
    }

    /// The keys that this node accepts.
    pub(crate) fn current_keys(&self, name: &str, source: &str) -> Vec<Jwk> {
        let mut keys = self.replicated_keys(name, source);
        match self
            .local_keys
            .get(name)
            .filter(|local| local.source == source)
        {
            Some(local) if local.is_superseded => {
                keys.retain(|key| local.fetched.contains(key) || !local.replicated.contains(key));
            }
            Some(local) => keys.clone_from(&local.fetched),
            None => {}
        }
        keys
    }
}
