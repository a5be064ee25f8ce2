//! What nodes say to each other when they compare slots.

use bytes::Bytes;
use prost::Message;

use atoll_core::wire::pb;
use atoll_replication::stamp::Stamp;
use atoll_store::compare::Records;

pub use atoll_node_raft::suspects::Range;

#[derive(Clone, PartialEq, Message)]
pub struct Question {
    #[prost(message, required, tag = "1")]
    pub(crate) range: Range,
    /// The answer has at least these entries.
    #[prost(message, required, tag = "2")]
    pub(crate) vector: pb::Vector,
    /// Or else only their digest.
    #[prost(bool, tag = "3")]
    pub(crate) wants_records: bool,
    /// There is no answer unless these are the same entries there.
    #[prost(message, repeated, tag = "4")]
    pub(crate) stamps: Vec<Stamp>,
    /// Requests the digest of a [`Span`](atoll_store::compare::Span), which is empty if a slot is corrupt.
    #[prost(bool, tag = "5")]
    pub(crate) wants_span: bool,
    /// Unless empty, requests the [discounts](Records::read_discounts) of this slot, from the start of the range. From level 10.
    #[prost(bytes = "bytes", tag = "6")]
    pub(crate) discounts_of: Bytes,
}

#[derive(Clone, PartialEq, Message)]
pub(crate) struct Answer {
    /// They may end before the range does.
    #[prost(message, required, tag = "1")]
    pub(crate) records: Records,
    #[prost(bytes = "bytes", tag = "2")]
    pub(crate) digest: Bytes,
    /// What the answer has cost.
    #[prost(uint64, tag = "3")]
    pub(crate) work_micros: u64,
    /// How many nodes may be asking this one: its followers, and one of another region.
    #[prost(uint32, tag = "4")]
    pub(crate) askers: u32,
    #[prost(string, tag = "5")]
    pub(crate) node: String,
    #[prost(fixed64, tag = "6")]
    pub(crate) replica: u64,
}
