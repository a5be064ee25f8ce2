//! Which faults and features schedules have exercised. A feature counts only when a request that uses it succeeds.

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use super::audits::Audit;
use super::faults::Fault;

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
pub(super) enum Feature {
    Register,
    Document,
    Counter,
    Escrow,
    Set,
    Map,
    Mixed,
    Revisions,
    Text,
    Anywhere,
    Home,
    HomeByField,
    HomeOrHere,
    Majority,
    Unique,
    Expiry,
    Redis,
    Authentication,
    RetryInAnotherRegion,
    Delete,
    Drop,
    Redeclaration,
    Restore,
}

/// The faults, features and audits that one or more schedules have exercised.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage {
    faults: u64,
    features: u64,
    audits: u64,
}

impl Coverage {
    pub(super) fn add_fault(&mut self, fault: Fault) {
        self.faults |= 1 << fault as u32;
    }

    pub(super) fn add_feature(&mut self, feature: Feature) {
        self.features |= 1 << feature as u32;
    }

    pub(super) fn add_audit(&mut self, audit: Audit) {
        self.audits |= 1 << audit as u32;
    }

    pub(in crate::whole) fn merge(&mut self, other: &Coverage) {
        self.faults |= other.faults;
        self.features |= other.features;
        self.audits |= other.audits;
    }

    /// The names of all that was not exercised.
    #[must_use]
    pub fn missing(&self) -> Vec<String> {
        [
            absent::<Fault>(self.faults),
            absent::<Feature>(self.features),
            absent::<Audit>(self.audits),
        ]
        .concat()
    }
}

fn absent<T: ValueEnum + std::fmt::Debug>(bits: u64) -> Vec<String> {
    let all = T::value_variants().iter().enumerate();
    all.filter(|(bit, _)| bits >> bit & 1 == 0)
        .map(|(_, one)| format!("{one:?}"))
        .collect()
}
