//! Remembers what was verified, under a keyed hash of what was shown.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Mutex;

use crate::actor::Actor;
use crate::lock;

/// Of each of the two generations.
const GENERATION_MAX: usize = 4096;
/// For the serialized proofs of one generation. A JWT can list hundreds of groups.
const GENERATION_BYTES_MAX: usize = 4 << 20;

/// SipHash under two secret keys. It never leaves the node. SHA-256 of a JWT would be felt in every request.
pub(crate) type Fingerprint = [u8; 16];

pub(crate) struct Known {
    keys: [RandomState; 2],
    generations: Mutex<Generations>,
}

#[derive(Default)]
struct Generations {
    young: HashMap<Fingerprint, Actor>,
    young_bytes: usize,
    old: HashMap<Fingerprint, Actor>,
}

impl Known {
    pub(crate) fn new() -> Known {
        Known {
            keys: [RandomState::new(), RandomState::new()],
            generations: Mutex::default(),
        }
    }

    /// `kind` keeps apart what came in different ways.
    pub(crate) fn fingerprint(&self, kind: u8, shown: &[u8]) -> Fingerprint {
        let [high, low] = self
            .keys
            .each_ref()
            .map(|key| u128::from(key.hash_one((kind, shown))));
        (high << 64 | low).to_le_bytes()
    }

    pub(crate) fn get(&self, shown: &Fingerprint) -> Option<Actor> {
        let mut all = lock(&self.generations);
        if let Some(actor) = all.young.get(shown) {
            return Some(actor.clone());
        }
        let actor = all.old.remove(shown)?;
        drop(all);
        Some(self.insert(*shown, actor))
    }

    pub(crate) fn insert(&self, shown: Fingerprint, actor: Actor) -> Actor {
        let mut all = lock(&self.generations);
        if all.young.len() >= GENERATION_MAX || all.young_bytes >= GENERATION_BYTES_MAX {
            all.young_bytes = 0;
            all.old = std::mem::take(&mut all.young);
        }
        all.young_bytes += actor.carried().len();
        all.young.insert(shown, actor.clone());
        actor
    }
}
