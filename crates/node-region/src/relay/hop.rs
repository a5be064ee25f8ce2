//! Delivers a call to one of the nodes of the next region.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use http::HeaderMap;
use prost::Message as _;
use tokio::time::Instant;

use atoll_api::http::Reason;
use atoll_client::ClientError;
use atoll_core::RegionName;
use atoll_node_host::telemetry::Metrics;
use atoll_store::Identity;

use super::{CallPb, Failure, PATH, Relay, Remote};

#[derive(Clone)]
pub(super) struct Hop {
    sender: Identity,
    remote: Arc<Remote>,
    addresses: Vec<String>,
    is_paused: bool,
    metrics: Arc<Metrics>,
}

impl Hop {
    pub(super) fn new(relay: &Relay, to: &RegionName, remote: Arc<Remote>) -> Hop {
        Hop {
            sender: relay.raft.identity.clone(),
            remote,
            addresses: relay.members.addresses_of(to),
            is_paused: relay.board.is_paused(to),
            metrics: Arc::clone(&relay.host.metrics),
        }
    }

    /// Tries the nodes in turn, and then a leader that one of them has named, while none can have acted.
    pub(super) async fn send(self, mut call: CallPb, within: Duration) -> Result<Bytes, Failure> {
        call.store = self.sender.store.0;
        call.from = self.sender.region.to_string();
        call.is_paused = self.is_paused;
        call.within_ms = within.as_millis().try_into().unwrap_or(u64::MAX);
        let (is_write, body) = (call.write.is_some(), Bytes::from(call.encode_to_vec()));
        let (until, preferred) = (Instant::now() + within, &self.remote.preferred);
        let (first, count) = (preferred.load(Ordering::Relaxed), self.addresses.len());
        let mut leader = None;
        for index in (first..first + count)
            .map(|turn| turn % count)
            .chain([count])
        {
            let left = until.saturating_duration_since(Instant::now());
            let address = self.addresses.get(index).or(leader.as_ref());
            let Some(address) = address.filter(|_| !left.is_zero()) else {
                break;
            };
            let mut span = self.metrics.traces().forwarded_write(address);
            if !is_write {
                span.discard();
            }
            let sent = self
                .remote
                .client
                .call(address, PATH, HeaderMap::new(), body.clone(), left);
            let error = match Box::pin(sent).await {
                Ok(response) => return Ok(response),
                Err(error) => error,
            };
            tracing::debug!(%error, address, "request to another region failed");
            let is_unknown = is_write && may_have_acted(&error);
            span.set_error(if is_unknown {
                "no_response"
            } else {
                "not_delivered"
            });
            // A relay reports a failure further along the route, which its other nodes cannot avoid.
            let is_beyond = matches!(
                error.reason(),
                Some(Reason::HomeAway | Reason::OutcomeUnknown)
            );
            if !is_beyond {
                preferred.store(index + 1, Ordering::Relaxed);
            }
            if is_unknown {
                return Err(Failure::OutcomeUnknown);
            }
            if is_beyond {
                break;
            }
            let named = error.problem().and_then(|problem| problem.leader.clone());
            leader = named
                .filter(|named| !self.addresses.contains(named))
                .or(leader);
        }
        Err(Failure::NotDelivered)
    }
}

/// A target that has acted responds with 200, and puts the outcome in the body.
fn may_have_acted(error: &ClientError) -> bool {
    match error.reason() {
        Some(reason) => matches!(reason, Reason::OutcomeUnknown | Reason::Internal),
        None => !error.is_unsent(),
    }
}

#[cfg(test)]
mod tests {
    use atoll_api::http::Problem;

    use super::*;

    #[test]
    fn a_response_lost_on_any_hop_leaves_the_outcome_unknown() {
        let rejected = |reason| ClientError::Refused(Box::new(Problem::new(reason, "")));
        let (server, cause) = (String::new, String::new);
        assert!(may_have_acted(&rejected(Reason::OutcomeUnknown)));
        assert!(may_have_acted(&ClientError::Broken {
            server: server(),
            cause: cause()
        }));
        assert!(!may_have_acted(&ClientError::Unreachable {
            server: server(),
            cause: cause()
        }));
        assert!(!may_have_acted(&rejected(Reason::HomeAway)));
        assert!(
            !may_have_acted(&rejected(Reason::InvalidValue)),
            "a relay of 0.3.0"
        );
    }
}
