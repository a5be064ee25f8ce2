//! `POST /internal/v1/writes`: a region has a home decide a write, or asks how far that home is. No data is read by it.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use http::HeaderMap;
use prost::Message;

use atoll_client::NodeClient;
use atoll_client::otlp::Within;
use atoll_core::wire::pb;
use atoll_core::{RegionName, VersionVector};

use super::commit::{Receipt, Write};
use super::leader::{ANSWER_WITHIN, CallError, WAITS};
use super::{Data, DataError, message};
use atoll_node_region::members::visitors::{OpenTo, TurnedAway, Visitor};

pub const PATH: &str = "/internal/v1/writes";
const CONNECTS_WITHIN: Duration = Duration::from_secs(2);

/// The connections to each home, and which of its addresses is asked first.
pub(super) type Clients = Mutex<BTreeMap<RegionName, (NodeClient, usize)>>;

#[derive(Clone, PartialEq, Message)]
pub struct CallPb {
    #[prost(fixed64, tag = "1")]
    store: u64,
    #[prost(string, tag = "2")]
    home: String,
    /// Absent: the answer is the home's vector.
    #[prost(bytes = "bytes", optional, tag = "3")]
    write: Option<Bytes>,
    /// The region that calls; earlier versions do not say.
    #[prost(string, tag = "4")]
    from: String,
    /// As in [`Visitor`].
    #[prost(bool, tag = "5")]
    is_paused: bool,
}

impl Data {
    pub(super) async fn write_at(
        &self,
        home: &RegionName,
        write: &Write,
    ) -> Result<Result<Receipt, DataError>, CallError> {
        let answer = self
            .call_home(
                home,
                Some(message::encode_write(write)),
                ANSWER_WITHIN + write.within * WAITS,
            )
            .await?;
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
        pb::Vector::decode(self.call_home(home, None, within).await.ok()?)
            .ok()?
            .try_into()
            .ok()
    }

    /// Turns a call away that is of no member. `shown` is the region of its certificate.
    pub fn admit_home_call(
        &self,
        call: &CallPb,
        shown: Option<RegionName>,
    ) -> Result<(), TurnedAway> {
        let Some(region) = shown.or_else(|| call.from.parse().ok()) else {
            return Ok(());
        };
        let visitor = Visitor {
            region,
            replica: None,
            is_paused: call.is_paused,
        };
        self.node().check_visitor(&visitor, OpenTo::Members)
    }

    /// Answers a call, at any node of the home; `None` when it cannot be read, or is for another store or region.
    pub async fn serve_home(&self, call: CallPb) -> Option<Result<Bytes, DataError>> {
        let identity = self.node().identity();
        if call.store != identity.store.0 || call.home != identity.region.as_str() {
            return None;
        }
        let Some(write) = call.write else {
            let current = self.catch_up().await.and_then(|()| self.check_whole());
            return Some(current.map(|()| {
                pb::Vector::from(&*self.node().vector())
                    .encode_to_vec()
                    .into()
            }));
        };
        let write = Write {
            is_at_home: true,
            ..message::decode_write(write)?
        };
        let data = self.acting_for_writer(&write);
        let outcome = Within::new(write.request.trace, Box::pin(data.write_signed(write))).await;
        // As a refusal, so that the caller tries the region's next node.
        if outcome.found_no_leader() {
            return Some(Err(DataError::NoLeader));
        }
        Some(Ok(message::encode_outcome(
            &outcome.result,
            &self.node().vector(),
        )))
    }

    /// Asks the home's nodes in turn, for as long as none can have acted.
    async fn call_home(
        &self,
        home: &RegionName,
        write: Option<Bytes>,
        within: Duration,
    ) -> Result<Bytes, CallError> {
        let (node, is_safe) = (self.node(), write.is_none());
        let connect = || (NodeClient::new(node.dialer_to(home), CONNECTS_WITHIN), 0);
        let (client, first) = self
            .home_clients()
            .entry(home.clone())
            .or_insert_with(connect)
            .clone();
        let call = Bytes::from(
            CallPb {
                store: node.identity.store.0,
                home: home.to_string(),
                write,
                from: node.identity.region.to_string(),
                is_paused: node.board.is_paused(home),
            }
            .encode_to_vec(),
        );
        let addresses = node.addresses_of(home);
        for turn in (first..first + addresses.len()).map(|turn| turn % addresses.len()) {
            let mut span = self.metrics().traces().forwarded_write(&addresses[turn]);
            if is_safe {
                span.discard();
            }
            let error = match client
                .call(
                    &addresses[turn],
                    PATH,
                    HeaderMap::new(),
                    call.clone(),
                    within,
                )
                .await
            {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            tracing::debug!(%error, %home, "request to a home region failed");
            self.home_clients()
                .insert(home.clone(), (client.clone(), turn + 1));
            // A node that has acted answers 200, with the outcome in the body.
            if !is_safe && error.reason().is_none() && !error.is_unsent() {
                span.set_error(CallError::Unanswered.error_type());
                return Err(CallError::Unanswered);
            }
            span.set_error(CallError::NotTaken.error_type());
        }
        Err(CallError::NotTaken)
    }

    fn home_clients(&self) -> MutexGuard<'_, BTreeMap<RegionName, (NodeClient, usize)>> {
        self.0
            .home_clients
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}
