//! Records of an import that replace an earlier one with the same key.

use std::collections::HashSet;
use std::hash::BuildHasher as _;

use atoll_api::manifest::DataType;

use crate::{output, wording};

/// Keys that are remembered, by 8 bytes each.
const KEYS_MAX: usize = 900_000;
const NAMES_TOLD: usize = 10;

/// The keys so far, and those that came again.
#[derive(Default)]
pub(crate) struct Repeats {
    hashes: HashSet<u64>,
    names: Vec<String>,
    pub(crate) count: u64,
}

impl Repeats {
    /// Notes a key that is about to be written.
    pub(crate) fn note(&mut self, data_type: DataType, key: &str) {
        if super::line::replaces(data_type) && self.is_repeat(key) {
            self.count += 1;
            if self.names.len() < NAMES_TOLD {
                self.names.push(wording::short(key, 60));
            }
        }
    }

    /// Remembers a key, and returns whether it was seen before.
    pub(crate) fn is_repeat(&mut self, key: &str) -> bool {
        let hash = self.hashes.hasher().hash_one(key);
        if self.hashes.len() < KEYS_MAX {
            !self.hashes.insert(hash)
        } else {
            self.hashes.contains(&hash)
        }
    }

    pub(crate) fn reset_count(&mut self) {
        self.count = 0;
        self.names.clear();
    }

    /// Names them.
    pub(crate) fn tell(&self) {
        if self.count > 0 {
            let is_all = self.count == self.names.len() as u64;
            output::note(&format!(
                "{} an earlier one with the same key: {}{}",
                wording::counted(self.count, "record replaces", "records replace"),
                self.names.join(", "),
                if is_all { "" } else { ", …" }
            ));
        }
    }
}
