//! Runs the scripts that another node sent, and encodes their results.
//!
//! The output is a list: the number of replies, the replies, and then the channel and payload of each message. Nodes of different
//! versions exchange it.

use std::sync::Arc;

use bytes::{Buf as _, Bytes};
use futures_util::future::BoxFuture;
use tokio::time::Instant;

use atoll_core::permission::Verb;
use atoll_core::types::mixed::Batch;
use atoll_node_data::scripts::{Output, ScriptRunner, Written};
use atoll_node_data::{Data, DataError};

use super::execution::{Finished, Request};
use super::queue;
use crate::Redis;
use crate::channels::Message;
use crate::client::Client;

impl ScriptRunner for Redis {
    fn run_forwarded(
        self: Arc<Self>,
        data: Data,
        batch: Batch,
        start_by: Instant,
    ) -> BoxFuture<'static, Result<Written, DataError>> {
        let request = Request {
            client: Client::remote(self, data, &batch.scope),
            batch,
            start_by: Some(start_by),
        };
        Box::pin(async move {
            queue::run(request)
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

pub(super) fn decode(mut written: Written, client: &Client) -> Option<Finished> {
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
