//! Has a write decided at its home, and has a read wait for what its homes have. [`super::home_call`] is the way there.
//!
//! ```text
//!   follower ─▶ leader ─┬─ this region is the home ─▶ commit
//!                       └─ a node of the home ─▶ its leader ─▶ commit ─▶ the entry comes back by a link
//! ```

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::Instant;

use atoll_core::intent::{Intent, Refusal, Rejection};
use atoll_core::{CollectionName, Key, RegionName};
use atoll_store::engine::Read;
use atoll_store::placement::Placement;
use atoll_store::{Request, query};

use super::commit::{Receipt, Write};
use super::leader::{CallError, pause_before_retry};
use super::{Data, DataError, lens};
use atoll_node_raft::write_error::WriteError;

/// How often a write that waits for a route checks whether another region leads consensus, or its home is away.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// A short timeout alone must not make a working home count as away.
const HOME_ROUTE_WAIT_MIN: Duration = Duration::from_secs(2);
/// Takes two seconds on the slowest supported link.
const LARGE_WRITE_BYTES: usize = 8 << 10;

/// How a write that was sent to another region has ended.
pub(super) struct Sent {
    /// In a word, for metrics.
    outcome: &'static str,
    pub(super) result: Result<Receipt, DataError>,
}

impl Data {
    /// Tries until a home has decided the write, that home is away, or the write's time is over.
    pub(super) async fn commit_at_home(&self, mut write: Write) -> Result<Receipt, DataError> {
        let (until, mut is_first, mut may_stand) = (Instant::now() + write.within, true, false);
        let route_until = until.max(Instant::now() + HOME_ROUTE_WAIT_MIN);
        loop {
            let home = self
                .look_up_home(&write.request, std::mem::take(&mut is_first))
                .await;
            let other = home
                .as_ref()
                .ok()
                .cloned()
                .flatten()
                .filter(|home| *home != self.node().identity().region);
            let by_majority = self.node().catalog().is_held(&write.request);
            let home = match &other {
                Some(leader) if by_majority => self.await_route(leader, until).await.and(home),
                Some(region) => {
                    Box::pin(self.await_home_route(region, &write.request, route_until))
                        .await
                        .and(home)
                }
                None => home,
            };
            if by_majority {
                write.within = until.saturating_duration_since(Instant::now());
            }
            let decided = match (home, &other) {
                (Err(error), _) => Err(error),
                (Ok(home), None) => Box::pin(self.commit_as_home(write.clone()))
                    .await
                    .map(|receipt| Receipt { home, ..receipt }),
                (_, Some(leader)) if by_majority => {
                    Box::pin(self.commit_at_leader(leader, &write)).await
                }
                (_, Some(home)) => Box::pin(self.commit_there(home, &write)).await,
            };
            let Err(error) = decided else {
                return decided;
            };
            let is_lost = matches!(error, DataError::Unanswered) && write.can_be_repeated();
            may_stand |= is_lost;
            // The leader may still be indexing for rules that the other regions have agreed on.
            let awaits_index = by_majority && error.refusal() == Some(Refusal::IndexBuilding);
            if !is_lost
                && !awaits_index
                && !matches!(
                    error.refusal(),
                    Some(Refusal::NotInForce | Refusal::HomeAway)
                )
            {
                // A retry that no home has evaluated says nothing about the first attempt.
                let is_unevaluated = other.is_none()
                    || is_not_ready(&error)
                    || matches!(error, DataError::Write(WriteError::Overloaded));
                return Err(if may_stand && is_unevaluated {
                    DataError::Unanswered
                } else {
                    error
                });
            }
            // Where most regions are, another one takes a silent leader's place.
            let (error, may_end) =
                match by_majority.then(|| self.node().consensus().check_has_majority()) {
                    Some(Err(minority)) => (minority.into(), false),
                    Some(Ok(())) => (error, true),
                    None => (
                        error,
                        !other.is_some_and(|home| self.node().members().is_away(&home)),
                    ),
                };
            if may_end && pause_before_retry(until).await {
                continue;
            }
            if write.request.is_away || !self.may_write_away(&write.request) {
                return Err(if may_stand {
                    DataError::Unanswered
                } else {
                    self.explained(error, &write.request)
                });
            }
            write.request.is_away = true;
        }
    }

    /// Precedes sending, because a write that times out without a route has certainly had no effect.
    async fn await_route(&self, leader: &RegionName, until: Instant) -> Result<(), DataError> {
        if self.node().members().is_away(leader) {
            return Ok(());
        }
        let next_check = until.min(Instant::now() + LEADER_CHECK_INTERVAL);
        let found =
            tokio::time::timeout_at(next_check, self.node().relay().has_route(leader)).await;
        self.node()
            .consensus()
            .monitor
            .route_awaited(found == Ok(true));
        match found {
            Ok(true) => return Ok(()),
            Err(_) if next_check + LEADER_CHECK_INTERVAL < until => {}
            Ok(false) | Err(_) => self.node().metrics().write_sent(leader.as_str(), "away"),
        }
        Err(away(leader))
    }

    /// Waits for a route until a deadline that all attempts share, or until the home is known to be away.
    async fn await_home_route(
        &self,
        home: &RegionName,
        request: &Request,
        until: Instant,
    ) -> Result<(), DataError> {
        if !request.only_checks() {
            self.node().admission().may_write(request)?;
        }
        let is_away = async {
            while !self.node().members().is_away(home) {
                tokio::time::sleep(LEADER_CHECK_INTERVAL).await;
            }
        };
        let has_route = tokio::select! {
            biased;
            () = is_away => false,
            found = self.node().relay().has_route(home) => found,
            () = tokio::time::sleep_until(until) => false,
        };
        if has_route {
            return Ok(());
        }
        self.node().metrics().write_sent(home.as_str(), "away");
        Err(away(home))
    }

    /// Waits until this node has all that the homes of these keys, or of whole collections, have acknowledged.
    pub async fn reach_homes(
        &self,
        keys: &[(CollectionName, Option<Key>)],
        within: Duration,
    ) -> Result<(), DataError> {
        let (node, catalog, mut homes) = (self.node(), self.node().catalog(), BTreeSet::new());
        let mut collections = keys.iter().map(|(collection, _)| collection);
        if let Some(collection) = collections.find(|name| catalog.is_meant_for_majority(name)) {
            self.reach_majority(collection, within).await?;
        }
        let placement = Placement {
            catalog: &catalog,
            me: node.replica(),
            stable: &self.node().vector(),
        };
        for (collection, key) in keys {
            homes.extend(placement.deciders(
                &*node.raft().engine,
                &lens(&catalog, collection)?,
                key.as_ref(),
            )?);
        }
        homes.remove(&node.identity().region);
        let reached = homes.into_iter().map(|home| async move {
            if node.members().is_away(&home) {
                return Err(away(&home));
            }
            let vector = tokio::time::timeout(within, self.vector_at(&home, within))
                .await
                .ok()
                .flatten()
                .ok_or_else(|| away(&home))?;
            self.reach(&vector, within).await.map_err(|_| away(&home))
        });
        try_join_all(reached).await.map(drop)
    }

    /// [`Data::home_of`] for concurrent clients. A stored field that selects the home can be large.
    async fn look_up_home(
        &self,
        request: &Request,
        is_first: bool,
    ) -> Result<Option<RegionName>, DataError> {
        let (catalog, me) = (self.node().catalog(), self.node().replica());
        let reads_field: bool = request
            .intents
            .iter()
            .filter_map(|intent| catalog.claims.homes(me, &intent.collection))
            .any(|homes| matches!(homes.by, atoll_core::home::HomeBy::Field(_)));
        let look_up = || self.home_of(request, is_first);
        if reads_field {
            Box::pin(self.0.record_loads.run_when_free(look_up)).await?
        } else {
            look_up()
        }
    }

    /// At first it takes every claim for stable, which spares a read; apply does not.
    pub(crate) fn home_of(
        &self,
        request: &Request,
        is_first: bool,
    ) -> Result<Option<RegionName>, DataError> {
        let node = self.node();
        let stable = if is_first {
            self.node().vector()
        } else {
            query::applied(&*node.raft().engine)?.stable.into()
        };
        let placement = Placement {
            catalog: &self.node().catalog(),
            me: node.replica(),
            stable: &stable,
        };
        // The stored fields that select the homes of a batch can add up to gigabytes.
        let place = |read: &dyn Read| placement.of(read, request);
        match self.look_up_keys(&request.intents, place)?? {
            Ok(home) => Ok(home),
            // A region that joins or leaves says that instead.
            Err(rejection) => Err(node
                .admission()
                .may_originate()
                .err()
                .unwrap_or(rejection.into())
                .into()),
        }
    }

    pub(super) async fn commit_there(
        &self,
        home: &RegionName,
        write: &Write,
    ) -> Result<Receipt, DataError> {
        if !write.request.only_checks() {
            self.node().admission().may_write(&write.request)?;
        }
        let Sent { outcome, result } = self.send_there(home, write).await;
        self.node().metrics().write_sent(home.as_str(), outcome);
        result
    }

    pub(super) async fn send_there(&self, home: &RegionName, write: &Write) -> Sent {
        let node = self.node();
        // It comes after all that was written here, as a write in this region would.
        let mut sent = Write {
            is_at_home: true,
            ..write.clone()
        };
        sent.seen.push(
            [(node.replica(), self.node().vector().get(node.replica()))]
                .into_iter()
                .collect(),
        );
        let answer = if node.members().is_away(home) {
            Err(CallError::NotTaken)
        } else {
            self.write_at(home, &sent).await
        };
        if let Ok(Err(error)) = &answer {
            self.note_rejection(write, error);
        }
        let (outcome, mut result) = match answer {
            Ok(Ok(receipt)) => ("written", Ok(receipt)),
            Err(CallError::Unanswered) | Ok(Err(DataError::Unanswered)) => {
                ("unknown", Err(DataError::Unanswered))
            }
            Ok(Err(error @ DataError::Write(WriteError::Undecided))) => ("unknown", Err(error)),
            Ok(Err(error)) if !is_not_ready(&error) || is_dropped_already(write, &error) => {
                ("refused", Err(error))
            }
            Ok(Err(error)) => (
                "away",
                Err(Refusal::HomeAway
                    .because(format!(
                        "home region {home} cannot accept the write: {error}"
                    ))
                    .into()),
            ),
            Err(_) => ("away", Err(away(home))),
        };
        if let Ok(receipt) = &mut result {
            // A large entry can take as long to come back as to upload. That wait must not make a known outcome unknown.
            if write
                .request
                .intents
                .iter()
                .map(Intent::size)
                .sum::<usize>()
                > LARGE_WRITE_BYTES
            {
                atoll_client::progress::report();
            }
            // So that a read here sees it without a session. The write stands in any case.
            let _ = self.reach(&receipt.written.session, write.within).await;
            receipt.home = Some(home.clone());
        }
        Sent { outcome, result }
    }

    fn may_write_away(&self, request: &Request) -> bool {
        let catalog = self.node().catalog();
        request.intents.iter().any(|intent| {
            catalog
                .collections
                .get(&intent.collection)
                .is_some_and(|spec| spec.rules.writes_when_away)
        })
    }

    /// Adds the regions that are waited for.
    fn explained(&self, mut error: DataError, request: &Request) -> DataError {
        let catalog = self.node().catalog();
        if let DataError::Write(WriteError::Rejected(Rejection::Rule {
            refusal: Refusal::NotInForce,
            detail,
            operation,
            ..
        })) = &mut error
            && let Some(spec) = request
                .intents
                .get(operation.unwrap_or(0))
                .and_then(|intent| catalog.collections.get(&intent.collection))
            && let Some(why) = self.node().unsettled_homes(&catalog, spec)
        {
            detail.push_str(&format!(" ({why})"));
        }
        error
    }
}

fn away(home: &RegionName) -> DataError {
    Refusal::HomeAway
        .because(format!(
            "home region {home} is unreachable; try again later"
        ))
        .into()
}

fn is_dropped_already(write: &Write, error: &DataError) -> bool {
    write.request.is_drop()
        && matches!(
            error,
            DataError::Write(WriteError::Rejected(Rejection::UnknownCollection(_)))
        )
}

/// Whether a home has written nothing for a reason that is its own, and not the request's.
pub(super) fn is_not_ready(error: &DataError) -> bool {
    use Rejection::{Joining, Leaving, Retired, RolledBack, UnknownCollection};
    use WriteError::{Behind, ClockSkew, DiskFull, Draining, NoLeader, ReadOnly, Rejected};
    matches!(
        error,
        DataError::NotReached { .. }
            | DataError::Write(
                Behind { .. }
                    | ClockSkew { .. }
                    | DiskFull(_)
                    | WriteError::ClockUnconfirmed
                    | WriteError::DiskStalled
                    | Draining
                    | NoLeader
                    | ReadOnly { .. }
            )
            | DataError::Write(Rejected(
                Joining | Leaving | Retired | RolledBack(_) | UnknownCollection(_)
            ))
    )
}
