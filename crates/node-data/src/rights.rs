//! Writes to escrow counters, on the region's Raft leader. See docs/develop/majority.md.
//!
//! Apply enforces the minimum. This module moves shares to the region that needs them.

mod distribution;
mod sale;
mod scan;
mod turns;

use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::Instant;

use atoll_core::intent::{Intent, Refusal};
use atoll_core::rights::{PoolStep, Rights, Share, Supply, Transfer};
use atoll_core::state::SlotName;
use atoll_core::{Level, RegionName, types};
use atoll_node_region::escrow::holders;
use atoll_store::{Request, Written, query};

use self::distribution::{Job, Queue};
use self::turns::Turns;
use super::{Data, DataError, Write, WriteError};

/// The `count` in the response to [`PoolStep::Sync`] of a region that can settle a reservation.
const CAN_WRITE: i64 = 1;

/// What a node's escrow requests share.
#[derive(Default)]
pub(super) struct State {
    turns: Turns,
    queue: Queue,
}

/// A node's operations on escrow counters.
#[derive(Clone, Copy)]
struct Escrow<'a>(&'a Data);

impl Data {
    /// Commits a write of Counters that have a minimum. Every write's future holds this one, and would be too deep a type.
    pub(super) fn write_with_rights(
        &self,
        request: Request,
        within: Duration,
    ) -> BoxFuture<'_, Result<Written, DataError>> {
        Box::pin(Escrow(self).write(request, within))
    }

    /// Starts the background tasks for escrow counters.
    pub fn start_escrow_tasks(&self) {
        self.node()
            .chore("distribute-escrow", distribution::run(self.clone()));
        self.node().chore("scan-escrow", scan::run(self.clone()));
    }
}

impl<'a> Escrow<'a> {
    async fn write(self, mut request: Request, within: Duration) -> Result<Written, DataError> {
        let until = Instant::now() + within;
        if request.is_share() {
            return Box::pin(self.serve(request, within)).await;
        }
        request.keeps_stock = self.keeps_new_stock(&request);
        let counters = self.counters(&request);
        let change =
            |intent: &Intent, value: i64| types::counter_change(&intent.action, value.into());
        if counters.iter().any(|intent| change(intent, i64::MAX) < 0) {
            self.check_history().await?;
        }
        let mut written = self.0.node().write(request.clone()).await;
        if sale::lacks_share(&written) {
            written = Ok(Box::pin(sale::complete(self, &request, until)).await?);
        }
        if written.is_ok() && request.idempotency.is_some() {
            for intent in counters.iter().filter(|intent| change(intent, 0) > 0) {
                self.state().queue.push(Job::Distribute(root_of(intent)));
            }
        }
        Ok(written?)
    }

    /// Whether dividing an increment would give a part to an unreachable region.
    fn keeps_new_stock(self, request: &Request) -> bool {
        let (node, catalog) = (self.0.node(), self.0.node().catalog());
        let adds_stock = |intent: &Intent| {
            catalog.has_minimum(&intent.collection) && types::counter_change(&intent.action, 0) > 0
        };
        let mut members = catalog.regions.present();
        request.idempotency.is_none()
            && request.intents.iter().any(adds_stock)
            && catalog.level >= Level::ESCROW_QUORUM
            && members.any(|member| node.members().is_away(&member.region))
    }

    /// Serves another region.
    async fn serve(self, request: Request, within: Duration) -> Result<Written, DataError> {
        self.check_history().await?;
        if let [intent] = &request.intents[..]
            && let Some(Transfer::Share(share)) = intent.action.transfer()
        {
            // Competing sales would pass shares back and forth. Waiting in only one direction cannot deadlock.
            let (root, has_priority) = (
                root_of(intent),
                self.0.node().identity().region < share.with,
            );
            if has_priority {
                drop(
                    self.state()
                        .turns
                        .take(&root, Instant::now() + within / 2)
                        .await,
                );
            }
            return self.give(&root, share).await;
        }
        self.0.catch_up().await?;
        for intent in &request.intents {
            if matches!(
                intent.action.transfer(),
                Some(Transfer::Pool(PoolStep::Sync))
            ) {
                self.state().queue.push(Job::Settle(root_of(intent)));
            }
        }
        Ok(Written {
            session: (*self.0.node().vector()).clone(),
            count: self.can_write().then_some(CAN_WRITE),
            ..Written::default()
        })
    }

    /// Commits a transfer. Draws on the pool first if the region's share is too small.
    async fn give(self, root: &SlotName, share: &Share) -> Result<Written, DataError> {
        let node = self.0.node();
        if self.rights(root)?.spare(&node.identity().region) < share.at_least.into() {
            let job = match share.with == node.identity().region {
                true => Job::Distribute(root.clone()),
                false => Job::Settle(root.clone()),
            };
            // The background task completes the job if this request is cancelled.
            self.state().queue.push(job.clone());
            Box::pin(distribution::by_quorum(self, &[job])).await?;
        }
        self.commit(vec![Intent::for_key(root, share.action())])
            .await
    }

    async fn check_history(self) -> Result<(), DataError> {
        if self.0.node().escrow().verify().await {
            return Ok(());
        }
        let detail = "this region cannot verify its escrow share, because it has not reached the other regions since it started; try \
         again later, or use another region";
        Err(Refusal::NotInForce.because(detail.into()).into())
    }

    /// A read-only region still writes transfers.
    fn can_write(self) -> bool {
        matches!(
            self.0.node().admission().may_originate(),
            Ok(()) | Err(WriteError::ReadOnly { .. })
        )
    }

    fn state(self) -> &'a State {
        &self.0.0.escrow
    }

    /// The intents that address escrow counters.
    fn counters(self, request: &Request) -> Vec<&Intent> {
        let catalog = self.0.node().catalog();
        request
            .intents
            .iter()
            .filter(|intent| catalog.has_minimum(&intent.collection))
            .collect()
    }

    fn rights(self, root: &SlotName) -> Result<Rights, DataError> {
        let (mut slots, _) = self
            .0
            .short_read(|read| query::slots(read, &root.collection, &root.key))?;
        self.0.hide_expired(&mut slots);
        Ok(Rights::of(&slots, &self.0.node().catalog().regions))
    }

    fn supply(self) -> Result<Supply, DataError> {
        let node = self.0.node();
        let (catalog, holders) = (node.catalog(), holders(node.raft())?);
        let is_unreachable = |region: &&RegionName| {
            node.members().is_away(region)
                || catalog.regions.present().all(|one| one.region != **region)
        };
        Ok(Supply {
            me: node.identity().region.clone(),
            unreachable: holders.iter().filter(is_unreachable).cloned().collect(),
            holders,
            level: catalog.level,
        })
    }

    async fn commit(self, intents: Vec<Intent>) -> Result<Written, DataError> {
        Ok(self.0.node().share(Write::of(intents).request).await?)
    }

    /// Sends a request in the node's own name. Succeeds only once this region has everything that the other region had.
    async fn send(self, region: &RegionName, mut write: Write) -> Option<Written> {
        write.by.proof = self.0.access().node.carried();
        let written = Box::pin(self.0.send_there(region, &write))
            .await
            .result
            .ok()?
            .written;
        self.0
            .node()
            .vector()
            .covers_all(&written.session)
            .then_some(written)
    }

    /// Requests a transfer from a region, which can be this one. `None` if the request failed.
    async fn request_share(
        self,
        region: &RegionName,
        root: &SlotName,
        share: &Share,
        within: Duration,
    ) -> Option<Written> {
        if *region == self.0.node().identity().region {
            return self.give(root, share).await.ok();
        }
        self.send(
            region,
            Write {
                within,
                ..Write::of(vec![Intent::for_key(root, share.action())])
            },
        )
        .await
    }
}

fn root_of(intent: &Intent) -> SlotName {
    SlotName::root(&intent.collection, &intent.key)
}
