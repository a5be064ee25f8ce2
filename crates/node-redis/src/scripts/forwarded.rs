//! Sends scripts to the leader that decides their keys, and runs the scripts that arrive.
//!
//! The output is a list: the number of replies, the replies, and then the channel and payload of each message. Nodes of different
//! versions exchange it.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::{Buf as _, Bytes};
use futures_util::future::BoxFuture;
use tokio::time::Instant;

use atoll_core::permission::Verb;
use atoll_core::state::SlotName;
use atoll_core::types::mixed::Batch;
use atoll_node_data::scripts::{Output, ScriptRunner, Written};
use atoll_node_data::{Data, DataError};

use super::execution::{Finished, Progress, Request};
use super::queue;
use crate::Redis;
use crate::channels::Message;
use crate::client::Client;

/// Runs a request of this node's client.
pub(super) async fn run(request: Request) -> Result<Option<Finished>, DataError> {
    // After `READONLY`, a script leaves this node only when it turns out to need the leader.
    let keys =
        (request.may_forward && !request.client.reads_any).then(|| request.batch.declared_keys());
    run_from(request, keys).await
}

/// First forwards the request by the keys in `route`, if any. No lock or queue is held while another node works.
/// `None` for [`Progress::TooLarge`].
async fn run_from(
    mut request: Request,
    mut route: Option<BTreeSet<SlotName>>,
) -> Result<Option<Finished>, DataError> {
    loop {
        if let Some(keys) = route.take()
            && let Some(written) = request
                .client
                .data
                .forward_scripts(&request.batch, &keys)
                .await?
        {
            return decode(written, &request.client)
                .map(Some)
                .ok_or(DataError::Unanswered);
        }
        // Each of the two detours happens at most once.
        match queue::run(&request).await? {
            Progress::Finished(finished) => return Ok(Some(*finished)),
            Progress::TooLarge => return Ok(None),
            Progress::Forward(keys) => (request.may_forward, route) = (false, Some(keys)),
            Progress::Contended(key) => request.contended = Some(*key),
        }
    }
}

impl ScriptRunner for Redis {
    fn run_forwarded(
        self: Arc<Self>,
        data: Data,
        batch: Batch,
        start_by: Instant,
        is_routed: bool,
    ) -> BoxFuture<'static, Result<Written, DataError>> {
        let client = Client::remote(self, data, &batch.scope);
        let mut request = Request::new(client, batch);
        request.start_by = Some(start_by);
        request.may_forward &= !is_routed;
        Box::pin(async move {
            run_from(request, None)
                .await
                .map(|finished| finished.map(encode).unwrap_or_default())
        })
    }
}

fn encode(finished: Finished) -> Written {
    let Finished {
        replies,
        messages,
        written,
    } = finished;
    let mut parts = vec![Bytes::copy_from_slice(
        &(replies.len() as u64).to_be_bytes(),
    )];
    parts.extend(replies);
    parts.extend(
        messages
            .into_iter()
            .flat_map(|(_, message)| [message.channel, message.payload]),
    );
    Written {
        output: Output::Redis(parts),
        ..written
    }
}

fn decode(mut written: Written, client: &Client) -> Option<Finished> {
    let mut parts = std::mem::take(&mut written.output)
        .into_replies()
        .into_iter();
    let count = usize::try_from(parts.next()?.try_get_u64().ok()?).ok()?;
    let replies = parts.by_ref().take(count).collect();
    let messages = std::iter::from_fn(|| parts.next().zip(parts.next()))
        .filter_map(|(channel, payload)| {
            let audience = client.check_channels(Verb::Write, &channel).ok()?;
            Some((
                0,
                Message {
                    audience,
                    channel,
                    payload,
                    pattern: None,
                },
            ))
        })
        .collect();
    Some(Finished {
        replies,
        messages,
        written,
    })
}
