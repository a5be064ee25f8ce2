//! Enforces a write's allowance below level 10, with a [dry run](atoll_store::dry_run) on the leader.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use atoll_core::types::mixed::{Batch, Call};
use atoll_core::{Allowance, CollectionName};
use atoll_node_host::memory::{Pool, Reservation};
use atoll_store::engine::{Budgeted, Read};
use atoll_store::{Catalog, Request, dry_run};

use super::record_loads::await_turn;
use super::{Data, DataError, FEW_ITEMS};

/// Limits for a dry run on a thread that serves requests.
const SHORT_REQUEST_BYTES: usize = 64 << 10;
const SHORT_ALLOWANCE: Allowance = Allowance(1);

/// Long dry runs take turns, first within their collection, so that a burst delays other collections by only one write.
pub(crate) struct Turns {
    node: Arc<Semaphore>,
    collections: Mutex<BTreeMap<CollectionName, Arc<Semaphore>>>,
}

impl Turns {
    pub(crate) fn new() -> Turns {
        Turns {
            node: Arc::new(Semaphore::new(1)),
            collections: Mutex::default(),
        }
    }

    fn of(&self, collection: &CollectionName) -> Arc<Semaphore> {
        let mut all = self
            .collections
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        all.retain(|_, turn| Arc::strong_count(turn) > 1);
        let turn = all.entry(collection.clone());
        Arc::clone(turn.or_insert_with(|| Arc::new(Semaphore::new(1))))
    }
}

impl Data {
    /// Takes the allowance out of the request, because earlier versions log none, and checks the write against it.
    ///
    /// Keep the returned turn until the write is applied, so that the next long dry run sees the write, and can use its memory.
    pub(crate) async fn dry_run(
        &self,
        catalog: &Arc<Catalog>,
        request: &mut Request,
        memory: Option<Arc<Reservation>>,
    ) -> Result<Option<OwnedSemaphorePermit>, DataError> {
        let allowance: Allowance = std::mem::take(&mut request.allowance);
        if allowance == Allowance::default()
            || !dry_run::is_needed(catalog, &request.intents)
            || self.is_short_write(catalog, request).await
        {
            return Ok(None);
        }
        // Other writes must not wait for the votes or escrow rights of another region.
        let keeps_turn: bool = (memory.is_some()
            || dry_run::loads_whole_keys(catalog, &request.intents))
            && !catalog.is_held(request)
            && !catalog.has_minimum_for(request);
        let stalled = || self.node().raft().group.disk().stalled();
        let queue: Arc<Semaphore> = self.0.dry_runs.of(&request.intents[0].collection);
        // A reservation keeps other large requests out, so its write goes first.
        let _place = match memory {
            Some(_) => None,
            None => Some(await_turn(&queue, stalled()).await?),
        };
        let turn = await_turn(&self.0.dry_runs.node, stalled()).await?;
        // Apply can use the first allowance at the same time.
        let first_bytes: usize = self.memory().first_allowance_bytes().unwrap_or(0);
        let memory =
            memory.unwrap_or_else(|| Arc::new(self.memory().charge(Pool::Reads, first_bytes)));
        let (data, catalog, intents) = (self.clone(), Arc::clone(catalog), request.intents.clone());
        let run = self.work().run(move || {
            // The dry run continues if its client disconnects.
            let _memory = memory;
            let now_ms: u64 = data.node().time().expiry_time();
            let check =
                |read: &dyn Read| dry_run::check(read, &catalog, &intents, now_ms, allowance);
            data.snapshot(|read| Ok(check(read)))?.0?;
            Ok(keeps_turn.then_some(turn))
        });
        run.await.unwrap_or(Err(DataError::EndedEarly))
    }

    async fn is_short_write(&self, catalog: &Catalog, request: &Request) -> bool {
        if request.intents.len() > FEW_ITEMS || request.size() > SHORT_REQUEST_BYTES {
            return false;
        }
        if let Ok(Some(batch)) = Batch::of(&request.intents)
            && batch.calls.iter().any(Call::may_take_long)
        {
            return false;
        }
        let now_ms: u64 = self.node().time().expiry_time();
        let check = |read: &dyn Read| {
            dry_run::check(read, catalog, &request.intents, now_ms, SHORT_ALLOWANCE)
        };
        let attempt =
            || self.short_read(|read| Ok(Budgeted::attempt(read, self.work().deadline(), check)));
        let checked = self.0.record_loads.run_when_free(attempt).await;
        matches!(checked, Ok(Ok((Some(Ok(())), _))))
    }
}
