//! The message of a request between regions.
//!
//! Version 0.3.0 ignores the fields after `is_paused`. As a target, that version serves the request as if the last relay had made it.
//! As a relay, it rejects the request because `target` names another region.

use std::collections::BTreeSet;

use bytes::Bytes;
use prost::Message;

use atoll_api::manifest::REGIONS_MAX;
use atoll_core::RegionName;
use atoll_store::Identity;

#[derive(Clone, PartialEq, Message)]
pub struct CallPb {
    #[prost(fixed64, tag = "1")]
    pub(super) store: u64,
    #[prost(string, tag = "2")]
    target: String,
    #[prost(bytes = "bytes", optional, tag = "3")]
    pub(super) write: Option<Bytes>,
    /// The sender of this hop.
    #[prost(string, tag = "4")]
    pub(super) from: String,
    /// Whether the sender has paused its link from the receiver.
    #[prost(bool, tag = "5")]
    pub(super) is_paused: bool,
    /// The remaining relays, starting with the receiver.
    #[prost(string, repeated, tag = "6")]
    relays: Vec<String>,
    /// The senders of earlier hops, each as authenticated by the region after it.
    #[prost(string, repeated, tag = "7")]
    pub(super) passed: Vec<String>,
    /// How long the sender waits for the response.
    #[prost(uint64, tag = "8")]
    pub(super) within_ms: u64,
    #[prost(bool, tag = "9")]
    wants_overview: bool,
    #[prost(bytes = "bytes", optional, tag = "14")]
    read: Option<Bytes>,
}

/// What the target is asked for.
#[derive(Clone)]
pub enum Payload {
    /// To commit an encoded write.
    Write(Bytes),
    /// Its version vector, confirmed by a Raft quorum. This is also the probe.
    Vector,
    /// Its part of the store's overview.
    Overview,
    /// Its copy of a key. An older version responds with its vector instead.
    Read(Bytes),
}

impl CallPb {
    pub(super) fn new(target: &RegionName, relays: &[RegionName], payload: Payload) -> CallPb {
        CallPb {
            target: target.to_string(),
            relays: relays.iter().map(ToString::to_string).collect(),
            wants_overview: matches!(payload, Payload::Overview),
            read: match &payload {
                Payload::Read(read) => Some(read.clone()),
                Payload::Write(_) | Payload::Vector | Payload::Overview => None,
            },
            write: match payload {
                Payload::Write(write) => Some(write),
                Payload::Vector | Payload::Overview | Payload::Read(_) => None,
            },
            ..CallPb::default()
        }
    }

    /// Whether the receiver is asked to forward the call.
    pub fn needs_relay(&self) -> bool {
        !self.relays.is_empty()
    }

    /// `None` if the call is for another store or region.
    pub fn payload_for(self, receiver: &Identity) -> Option<Payload> {
        let is_target = self.store == receiver.store.0 && self.target == receiver.region.as_str();
        is_target.then_some(match self.write {
            Some(write) => Payload::Write(write),
            None if self.wants_overview => Payload::Overview,
            None => self.read.map_or(Payload::Vector, Payload::Read),
        })
    }

    /// Moves the call past `relay`, and returns the next region. `None` if the route is invalid.
    pub(super) fn advance(&mut self, relay: &RegionName) -> Option<RegionName> {
        let mut seen = BTreeSet::new();
        let is_valid = self
            .passed
            .iter()
            .chain(&self.relays)
            .chain([&self.from, &self.target])
            .all(|region| seen.insert(region) && seen.len() <= REGIONS_MAX);
        if !is_valid || self.relays.first()? != relay.as_str() {
            return None;
        }
        let sender = std::mem::replace(&mut self.from, self.relays.remove(0));
        self.passed.push(sender);
        self.relays.first().unwrap_or(&self.target).parse().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(text: &str) -> RegionName {
        text.parse().unwrap()
    }

    fn from_us_to_eu(relays: &str) -> CallPb {
        let relays = Vec::from_iter(relays.split(' ').map(name));
        CallPb {
            from: "us".into(),
            ..CallPb::new(&name("eu"), &relays, Payload::Vector)
        }
    }

    #[test]
    fn the_target_learns_every_region_on_the_route() {
        let mut call = from_us_to_eu("ap sa");
        assert_eq!(call.advance(&name("ap")), Some(name("sa")));
        assert_eq!(call.advance(&name("sa")), Some(name("eu")));
        assert!(!call.needs_relay());
        assert_eq!(call.passed, ["us", "ap"]);
        assert_eq!(call.from, "sa");
    }

    #[test]
    fn a_relay_rejects_looping_overlong_and_misdelivered_calls() {
        let overlong = (0..REGIONS_MAX).fold("ap".to_owned(), |all, n| format!("{all} r{n}"));
        for relays in ["ap sa ap", "ap us", "ap eu", "sa ap", &overlong] {
            assert_eq!(from_us_to_eu(relays).advance(&name("ap")), None, "{relays}");
        }
    }
}
