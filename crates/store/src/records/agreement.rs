//! What a region has applied of the agreement. Family `meta`, key `agreement`; absent until the first vote.

use bytes::Bytes;

use atoll_core::agreement::Agreement;
use atoll_core::wire::pb;

use super::{BadRecord, damaged};

const KIND: &str = "agreement";
pub(crate) const KEY: &[u8] = b"agreement";

pub(crate) fn encode(agreement: &Agreement) -> Vec<u8> {
    super::encode(&pb::Agreement::from(agreement))
}

pub(crate) fn decode(bytes: Option<Bytes>) -> Result<Agreement, BadRecord> {
    let Some(bytes) = bytes else {
        return Ok(Agreement::default());
    };
    let message: pb::Agreement = super::decode(KIND, bytes)?;
    message.try_into().map_err(|e| damaged(KIND, e))
}
