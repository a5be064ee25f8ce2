//! Session guarantees of a connection, and `WAIT`.
//!
//! A home region or consensus can acknowledge a write before the write has replicated to this region. A connection then waits
//! before its next command. A pool's other connections cannot, so a write that may grant a lock or a job waits before its reply.

use std::time::Duration;

use tokio::time::Instant;

use atoll_core::VersionVector;
use atoll_core::types::mixed::{Batch, Call, Reply};
use atoll_node_data::DataError;
use atoll_node_data::scripts::Written;

use crate::blocking::deadline;
use crate::client::Client;
use crate::connection::Connection;
use crate::popped::is_pop;
use crate::refusals::{self, Answer, Refused};

/// How long a command waits for its session, and one request of `WAIT` for other regions.
const TIMEOUT: Duration = Duration::from_secs(5);
/// After this, the client must assume that it has no lock.
const GRANT_TIMEOUT: Duration = Duration::from_secs(20);
/// How long the commands of a connection may fail because of its session.
const LAG_MAX: Duration = Duration::from_secs(10);
const RETRY_AFTER: Duration = Duration::from_millis(50);

/// A region that covers this vector has a write, and everything that the write has read.
pub(crate) fn observed_by(written: &Written) -> VersionVector {
    match written.entry {
        Some((dot, _)) => VersionVector::from_iter([(dot.replica, dot.seq)]),
        None => written.session.clone(),
    }
}

/// Whether the success of a batch without scripts can give the client a lock or a job.
pub(crate) fn may_grant(batch: &Batch) -> bool {
    let is_option =
        |word: &bytes::Bytes| word.eq_ignore_ascii_case(b"nx") || word.eq_ignore_ascii_case(b"get");
    !batch.watched.is_empty()
        || batch.calls.iter().any(|call| match call.command.name {
            "set" => call.arguments.iter().skip(2).any(is_option),
            "getset" | "hsetnx" | "msetnx" | "renamenx" | "setnx" => true,
            _ => is_pop(call),
        })
}

impl Client {
    /// Waits until every connection to this region can read a write.
    pub(crate) async fn await_grant(&self, written: &Written) -> Result<(), DataError> {
        if written
            .entry
            .is_none_or(|(dot, _)| dot.replica == self.data.replica())
        {
            return Ok(());
        }
        let reached = self.data.reach(&observed_by(written), GRANT_TIMEOUT).await;
        reached.map_err(|_| DataError::Unanswered)
    }

    /// The part of the session that the region's leader may lack.
    pub(crate) fn remote_session(&self) -> VersionVector {
        let own = self.data.replica();
        self.session
            .iter()
            .filter(|(origin, _)| *origin != own)
            .collect()
    }

    /// Waits until this node covers a part of the session.
    pub(crate) async fn reach(&self, vector: &VersionVector) -> Result<(), DataError> {
        if vector.is_empty() {
            return Ok(());
        }
        self.data.reach(vector, TIMEOUT).await
    }
}

impl Connection {
    /// Closes a connection whose writes do not arrive. A failed home region would otherwise block it for all keys, indefinitely.
    pub(crate) fn check_session(
        &mut self,
        began: Instant,
        refused: Option<&Refused>,
    ) -> Answer<()> {
        let Client { data, session, .. } = &self.client;
        self.lagging_since
            .take_if(|_| data.applied().covers_all(session));
        if matches!(refused, Some(Refused::Error(error)) if error == refusals::SESSION_LAGS)
            && self.lagging_since.get_or_insert(began).elapsed() >= LAG_MAX
        {
            return Err(Refused::Close);
        }
        Ok(())
    }

    /// Counts the other reachable regions that cover the session, or without one, all that this region has.
    pub(crate) async fn wait(&mut self, call: &Call) -> Answer<Reply> {
        let others = usize::try_from(refusals::integer(&call.arguments[0])?).unwrap_or(0);
        let ms = u64::try_from(refusals::integer(&call.arguments[1])?)
            .map_err(|_| "ERR timeout is negative")?;
        let until = deadline((ms > 0).then(|| Duration::from_millis(ms)));
        let (data, mut vector) = (self.client.data.clone(), self.client.session.clone());
        if vector.is_empty() {
            self.client.catch_up().await?;
            vector.merge(&data.applied());
        }
        loop {
            let asking =
                data.regions_with(&vector, others + 1, until.min(Instant::now() + TIMEOUT));
            let regions = self.while_connected(Box::pin(asking)).await??;
            if regions > others || regions >= data.regions() || Instant::now() >= until {
                return Ok(regions.saturating_sub(1).into());
            }
            self.while_connected(tokio::time::sleep_until(
                until.min(Instant::now() + RETRY_AFTER),
            ))
            .await?;
        }
    }
}
