//! Remembers what was verified, under a keyed hash of what was shown.

use std::collections::HashMap;
use std::sync::Mutex;

use ring::digest::{Context, SHA256};

use crate::actor::Actor;
use crate::lock;

/// Of each of the two generations.
const GENERATION_MAX: usize = 4096;

pub(crate) type Fingerprint = [u8; 32];

pub(crate) struct Known {
    key: [u8; 16],
    generations: Mutex<Generations>,
}

#[derive(Default)]
struct Generations {
    young: HashMap<Fingerprint, Actor>,
    old: HashMap<Fingerprint, Actor>,
}

impl Known {
    pub(crate) fn new() -> Known {
        Known {
            key: rand::random(),
            generations: Mutex::default(),
        }
    }

    /// `kind` keeps apart what came in different ways.
    pub(crate) fn fingerprint(&self, kind: u8, shown: &[u8]) -> Fingerprint {
        let mut context = Context::new(&SHA256);
        for part in [&self.key[..], &[kind], shown] {
            context.update(part);
        }
        context
            .finish()
            .as_ref()
            .try_into()
            .expect("SHA-256 has 32 bytes")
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
        if all.young.len() >= GENERATION_MAX {
            all.old = std::mem::take(&mut all.young);
        }
        all.young.insert(shown, actor.clone());
        actor
    }
}
