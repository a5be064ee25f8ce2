//! `GET /v1/inspect/copies`: one key in every region. Each region checks the caller's permissions against its own users.

use axum::extract::Request;
use bytes::Bytes;
use futures_util::future::join_all;
use http::StatusCode;
use prost::Message;
use serde::Deserialize;

use atoll_api::http::{InspectionFailure, KeyCopies, KeyCopy, Reason, VALUE_BYTES_MAX};
use atoll_core::RegionName;
use atoll_core::permission::Verb;
use atoll_core::state::SlotName;
use atoll_node_data::{Data, DataError};
use atoll_node_http::Refused;

use super::keys::{root_of, summary};
use crate::query::invalid;
use crate::read_many::sized_item;
use crate::{Answer, V1, reply};

/// Fits the longest value in base64.
const ITEM_BYTES_MAX: usize = 2 * VALUE_BYTES_MAX;
/// Larger Redis keys are compared by their tags.
const ELEMENTS_MAX: u64 = 1000;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct CopiesQuery {
    collection: String,
    key: String,
}

/// The request to another region, which responds with a [`KeyCopy`] as JSON.
#[derive(Clone, PartialEq, Message)]
struct ReadPb {
    #[prost(string, tag = "1")]
    collection: String,
    #[prost(string, tag = "2")]
    key: String,
    /// See `Actor::carried`.
    #[prost(bytes = "bytes", tag = "3")]
    proof: Bytes,
}

pub(crate) async fn get(http: V1, request: Request) -> Answer {
    let CopiesQuery { collection, key } = super::begin(&http, request).await?;
    let (data, root) = (http.data(), root_of(&collection, key.clone())?);
    data.check_right(Verb::Read, &root.collection, &key)?;
    data.check_collection(&root.collection)?;
    let proof = data.actor().carried();
    let read = Bytes::from(
        ReadPb {
            collection,
            key,
            proof,
        }
        .encode_to_vec(),
    );
    let catalog = data.catalog();
    let mut regions = Vec::from_iter(
        catalog
            .regions
            .present()
            .map(|member| member.region.clone()),
    );
    regions.sort();
    regions.dedup();
    let reads = Vec::from_iter(
        regions
            .iter()
            .map(|region| Box::pin(copy_in(&http, region, &root, read.clone()))),
    );
    let mut copies = KeyCopies::default();
    copies.regions = join_all(reads).await;
    reply::json(StatusCode::OK, &copies)
}

async fn copy_in(http: &V1, region: &RegionName, root: &SlotName, read: Bytes) -> KeyCopy {
    let node = http.node();
    if *region == node.identity().region {
        return Box::pin(local_copy(http.data(), root)).await;
    }
    let response = if node.members().is_away(region) {
        None
    } else {
        Box::pin(node.relay().read_key(region, read, super::REMOTE_TIMEOUT)).await
    };
    let failure = match response.map(|body| serde_json::from_slice::<KeyCopy>(&body)) {
        Some(Ok(copy)) => return copy,
        Some(Err(_)) => InspectionFailure::new(
            Reason::RegionTooOld.as_str(),
            "the region runs an older version",
        ),
        None => InspectionFailure::new("Unreachable", "the region did not respond in time"),
    };
    let mut copy = KeyCopy::default();
    (copy.region, copy.failure) = (region.to_string(), Some(failure));
    copy
}

/// Serves the request of a region that the relay has admitted.
pub(crate) async fn serve(http: &V1, read: Bytes) -> Answer {
    let read = ReadPb::decode(read).map_err(|_| invalid("the request cannot be decoded"))?;
    let root = root_of(&read.collection, read.key)?;
    http.data().catch_up().await?;
    let data = http
        .data()
        .acting_for(http.data().access().vouched_for(&read.proof));
    data.fetch_key_of_caller().await;
    reply::json(StatusCode::OK, &Box::pin(local_copy(&data, &root)).await)
}

async fn local_copy(data: &Data, root: &SlotName) -> KeyCopy {
    let mut copy = KeyCopy::default();
    copy.region = data.identity().region.to_string();
    let outcome = fill(data, root, &mut copy).await;
    copy.failure = outcome.err().map(super::failure);
    copy
}

async fn fill(data: &Data, root: &SlotName, copy: &mut KeyCopy) -> Result<(), Refused> {
    let found = copy.summary.insert(Box::pin(summary(data, root)).await?);
    let too_large = || Refused::new(Reason::TooLarge, "the key is too large to compare by value");
    if found
        .redis
        .as_ref()
        .is_some_and(|key| key.length > ELEMENTS_MAX)
    {
        return Err(too_large());
    }
    let keys = vec![(root.collection.clone(), root.key.clone())];
    copy.item = match data.read_many(keys, ITEM_BYTES_MAX, sized_item).await {
        Err(DataError::AnswerTooLarge { .. }) => return Err(too_large()),
        read => read?.0.pop(),
    };
    Ok(())
}
