//! Both ends of a request to a home region. The node's `Relay` carries the request.

use std::time::Duration;

use bytes::Bytes;
use prost::Message;

use atoll_api::http::RequestTimeout;
use atoll_client::otlp::Within;
use atoll_core::intent::Refusal;
use atoll_core::wire::pb;
use atoll_core::{RegionName, VersionVector};
use atoll_node_region::overview;
pub use atoll_node_region::relay::PATH;
use atoll_node_region::relay::{CallPb, Failure, Payload};

use super::commit::{Receipt, Write};
use super::leader::{ANSWER_WITHIN, CallError, WAITS};
use super::{Data, DataError, message};

impl Data {
    pub(super) async fn write_at(
        &self,
        home: &RegionName,
        write: &Write,
    ) -> Result<Result<Receipt, DataError>, CallError> {
        let (encoded, within) = (message::encode_write(write), response_timeout(write.within));
        let sent = self
            .node()
            .relay()
            .write(home, encoded, write.within, within);
        let sent = write.await_call(within, Box::pin(sent)).await;
        let answer = sent
            .ok_or(CallError::Unanswered)?
            .map_err(|failure| match failure {
                Failure::NotDelivered => CallError::NotTaken,
                Failure::OutcomeUnknown => CallError::Unanswered,
            })?;
        Ok(message::decode_outcome(answer, write)
            .ok_or(CallError::Unanswered)?
            .result)
    }

    /// All that a home has acknowledged.
    pub(super) async fn vector_at(
        &self,
        home: &RegionName,
        within: Duration,
    ) -> Option<VersionVector> {
        pb::Vector::decode(self.node().relay().vector(home, within).await?)
            .ok()?
            .try_into()
            .ok()
    }

    /// Serves or forwards an admitted call; `None` when it cannot be read, or is for another store or region.
    pub async fn serve_home(&self, call: CallPb) -> Option<Result<Bytes, DataError>> {
        if call.needs_relay() {
            return Some(self.forward(call).await);
        }
        let write = match call.payload_for(self.node().identity())? {
            Payload::Write(write) => write,
            Payload::Overview => return Box::pin(overview::encode_own(self.node())).await.map(Ok),
            // HTTP v1 serves these, because the response has its format.
            Payload::Read(_) => return None,
            Payload::Vector => {
                let current = self.catch_up().await.and_then(|()| self.check_whole());
                let vector = pb::Vector::from(&*self.node().vector());
                return Some(current.map(|()| vector.encode_to_vec().into()));
            }
        };
        let write = Write {
            is_at_home: true,
            ..message::decode_write(write)?
        };
        let data = self.acting_for_writer(&write);
        let outcome = Within::new(write.request.trace, Box::pin(data.write_signed(&write))).await;
        // As a refusal, so that the caller tries the region's next node.
        if outcome.found_no_leader() {
            return Some(Err(DataError::NoLeader));
        }
        Some(Ok(message::encode_outcome(
            &outcome.result,
            &self.node().vector(),
        )))
    }

    async fn forward(&self, call: CallPb) -> Result<Bytes, DataError> {
        let within_max = response_timeout(RequestTimeout::MAX.as_duration());
        let forwarded = self.node().relay().forward(call, within_max).await;
        forwarded.map_err(|failure| match failure {
            Failure::NotDelivered => {
                let detail = "the relay region cannot deliver the request";
                Refusal::HomeAway.because(detail.into()).into()
            }
            Failure::OutcomeUnknown => DataError::Unanswered,
        })
    }
}

fn response_timeout(request_timeout: Duration) -> Duration {
    ANSWER_WITHIN + request_timeout * WAITS
}
