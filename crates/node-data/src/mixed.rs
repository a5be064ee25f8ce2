//! Redis' commands on keys. Those that write run in apply, the others on this node.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::watch;
use tokio::time::Instant;

use atoll_api::http::WriteConcern;
use atoll_core::expand::Failure;
use atoll_core::intent::Rejection;
use atoll_core::permission::Verb;
use atoll_core::state::SlotName;
use atoll_core::types::mixed::{
    Batch, Call, Draft, Outcome, Protocol, Reply, Scope, Watched, names,
};
use atoll_core::{Allowance, CollectionName, Dot, VersionVector};
use atoll_store::engine::Read;
use atoll_store::mixed::Space;
use atoll_store::{StoreError, Written};

use super::scripts::ScriptStep;
use super::{Data, DataError, Retains, Write};

/// A draft limits what it loads, and reserves separately what it keeps of a streamed key.
pub(crate) const DRAFT: Retains = Retains::Additive(256 << 20);
/// A short read reserves nothing. Beyond this much memory, it starts again as a long read.
const SHORT_READ: Allowance = Allowance(4);

/// Commands that are chosen one by one, as a script does. They see one instant, and change nothing yet.
pub struct Trial<'a> {
    data: &'a Data,
    scope: &'a Arc<Scope>,
    pub(super) draft: Draft<'a>,
    writes: Vec<Call>,
    /// Set unless another region confirms the clock: a time that has certainly passed.
    floor_ms: Option<u64>,
}

impl Trial<'_> {
    pub fn run(&mut self, call: Call) -> Outcome<Reply> {
        if let Err(refusal) = self.data.check_call(self.scope, &call) {
            return Ok(Reply::Error(format!("NOPERM {refusal}").into()));
        }
        self.draft.scan_prefixes = self.data.scan_prefixes(self.scope, &call);
        let reply = self.draft.run(&call)?;
        // A wrong clock can make a write look like a no-op, so the leader must decide.
        let is_in_doubt = self.floor_ms.is_some_and(|ms| {
            call.writes() && (call.reaches_all_keys() || self.draft.found_expired_since(&call, ms))
        });
        if self.draft.has_written() || is_in_doubt {
            self.writes.push(call.repeatable(&reply));
        }
        Ok(reply)
    }

    /// Like [`Trial::run`], but a successful call joins the writes even without an effect, so that apply's observers see it.
    pub fn run_observed(&mut self, call: Call) -> Outcome<Reply> {
        let count = self.writes.len();
        let reply = self.run(call.clone())?;
        if self.writes.len() == count && !matches!(reply, Reply::Error(_)) {
            self.writes.push(call);
        }
        Ok(reply)
    }

    /// See [`Draft::keep_reply`].
    pub fn keep_reply(&self, bytes: usize) -> Outcome<()> {
        self.draft.keep_reply(bytes)
    }

    /// See [`Draft::resolve_last_ids`].
    pub fn resolve_last_ids(&mut self, call: &Call) -> Outcome<Call> {
        self.draft.resolve_last_ids(call)
    }

    pub fn finds_unchanged(&mut self, watched: &[Watched]) -> Outcome<bool> {
        self.draft.finds_unchanged(watched)
    }

    /// Its writes, on the condition that all that it has read is unchanged.
    pub fn into_batch(self) -> Batch {
        Batch {
            scope: Arc::clone(self.scope),
            calls: self.writes,
            watched: self.draft.seen(),
            protocol: Protocol::Resp2,
        }
    }
}

impl Data {
    /// A `SCAN` needs only some readable key, because its reply is filtered.
    pub fn check_call(&self, scope: &Scope, call: &Call) -> Result<(), DataError> {
        match self.scan_prefixes(scope, call) {
            Some(prefixes) if !prefixes.is_empty() => Ok(()),
            _ => self.check_unfiltered_call(scope, call),
        }
    }

    /// For a `SCAN` in a store that requires authentication, the prefixes that the caller may read.
    fn scan_prefixes(&self, scope: &Scope, call: &Call) -> Option<Vec<String>> {
        if call.command.name != "scan" {
            return None;
        }
        match self.bounds() {
            Ok(standing) => Some(standing?.rights.readable(scope.database.as_str())),
            Err(_) => Some(Vec::new()),
        }
    }

    /// Most writes tell something of their keys, so all need the right to read them.
    fn check_unfiltered_call(&self, scope: &Scope, call: &Call) -> Result<(), DataError> {
        if self.access().lets_do_all(self.actor()) && !self.access().is_used() {
            return Ok(());
        }
        for verb in [Verb::Read]
            .into_iter()
            .chain(call.writes().then_some(Verb::Write))
        {
            for root in call.keys().flat_map(|name| scope.locate(name)) {
                self.check_right(verb, &root.collection, root.key.as_str())?;
            }
            if call.reaches_all_keys() {
                self.check_right(verb, &scope.database, &names::text(call.key_prefix()))?;
            }
        }
        Ok(())
    }

    /// The replies of calls that change nothing, by what this node has.
    pub async fn read_batch(&self, batch: &Batch) -> Result<Vec<Bytes>, DataError> {
        for call in &batch.calls {
            self.check_call(&batch.scope, call)?;
        }
        let catalog = self.catalog();
        let run = move |data: &Data, read: &dyn Read, batch: &Batch, allowance: Allowance| {
            Space::stored(read, &catalog).within(allowance).draft(
                &batch.scope,
                data.node().time().expiry_time(),
                |mut draft| {
                    draft.scan_prefixes = batch
                        .calls
                        .iter()
                        .find_map(|call| data.scan_prefixes(&batch.scope, call));
                    draft.uses_cached_strings = true;
                    batch.run(&mut draft)
                },
            )
        };
        if !batch.calls.iter().any(Call::may_take_long)
            && let (Some(replies), _) = self.short_read(|read| {
                Ok(self
                    .0
                    .record_loads
                    .attempt(read, None, |read| run(self, read, batch, SHORT_READ)))
            })?
            && !matches!(replies, Err(Failure::Rejected(Rejection::NeedsMemory(_))))
        {
            return replies.map_err(failed);
        }
        let batch = batch.clone();
        Box::pin(self.long_read(
            DRAFT,
            move |data, read| Ok(run(data, read, &batch, Allowance::default())),
            |_, replies, _| replies.map_err(failed),
        ))
        .await
    }

    /// Commits one entry, once the deciding leader has what was `seen`. Only a requeue has a `pop_id`.
    pub async fn write_batch(
        &self,
        batch: &Batch,
        script: Option<ScriptStep>,
        seen: VersionVector,
        pop_id: Option<u64>,
        held_bytes: usize,
    ) -> Result<Written, DataError> {
        self.check_current(|data| data.check_batch(batch)).await?;
        let needed = batch.level();
        if self.catalog().level < needed {
            Box::pin(self.catch_up()).await?;
            let supported = self.node().check_level(needed, "Redis commands");
            supported.map_err(|error| self.qualify(error.into()))?;
        }
        let mut write = Write::of(self.work().run_sized(held_bytes, || batch.intents()));
        (write.script, write.held_bytes) = (script, held_bytes);
        write.seen.extend((!seen.is_empty()).then_some(seen));
        if let Some(id) = pop_id {
            super::requeue::identify(&mut write.request, id);
            // A new deciding region may have removed the elements.
            write.is_at_home = true;
        }
        let intents = &write.request.intents;
        if intents
            .iter()
            .any(|one| one.collection != intents[0].collection)
            && self.catalog().has_homes_for(&write.request)
        {
            // Another region decides it, and must have what was written here to its other keys.
            Box::pin(self.catch_up()).await?;
            write.seen.push((*self.applied()).clone());
        }
        let result = self.write(write).await.result;
        Ok(result.map_err(|error| self.qualify(error))?.written)
    }

    /// Whether a home region or consensus may decide the writes to a collection.
    pub fn is_decided(&self, name: &CollectionName) -> bool {
        let catalog = self.catalog();
        catalog.is_meant_for_majority(name)
            || (catalog.collections.get(name)).is_some_and(|spec| catalog.claims.concern(spec))
    }

    pub fn may_write_key(&self, root: &SlotName) -> bool {
        self.check_right(Verb::Write, &root.collection, root.key.as_str())
            .is_ok()
    }

    /// Whether a call names a key that a home or the majority may decide.
    pub fn has_homes_for(&self, scope: &Scope, call: &Call) -> bool {
        call.keys().any(|name| {
            self.is_decided(
                scope
                    .prefix_of(name)
                    .map_or(&scope.database, |(_, collection)| collection),
            )
        })
    }

    /// Runs `work` away from the threads that serve requests.
    pub async fn trial<T: Send + 'static>(
        &self,
        scope: Arc<Scope>,
        work: impl FnOnce(Trial<'_>) -> Outcome<T> + Send + 'static,
    ) -> Result<T, DataError> {
        self.trial_as_of(|data| data.node().time().expiry_time(), scope, work)
            .await
    }

    /// Like [`Data::trial`], with another source for the time by which keys have expired.
    pub async fn trial_as_of<T: Send + 'static>(
        &self,
        now_ms: fn(&Data) -> u64,
        scope: Arc<Scope>,
        work: impl FnOnce(Trial<'_>) -> Outcome<T> + Send + 'static,
    ) -> Result<T, DataError> {
        let tried = self.long_read_once(DRAFT, move |data, read| {
            let (catalog, scope) = (data.catalog(), &scope);
            let floor_ms = data.expiry_in_doubt_since_ms();
            let work = |draft: Draft<'_>| {
                work(Trial {
                    data,
                    scope,
                    draft,
                    writes: Vec::new(),
                    floor_ms,
                })
            };
            Ok(Space::stored(read, &catalog).draft(scope, now_ms(data), work))
        });
        Box::pin(tried).await?.0.map_err(failed)
    }

    /// Changes when a list, sorted set or stream may have got elements.
    pub fn pushes(&self, root: SlotName) -> watch::Receiver<()> {
        self.node().raft().published.pushes.subscribe(root)
    }

    /// How many reachable regions have a vector on disk, including this one. Waits for `wanted` regions, but can return fewer early.
    pub async fn regions_with(
        &self,
        vector: &VersionVector,
        wanted: usize,
        until: Instant,
    ) -> Result<usize, DataError> {
        let wanted = wanted.min(self.regions()).try_into().unwrap_or(u8::MAX);
        let mut common: Option<Vec<String>> = None;
        let dots = Vec::from_iter(vector.iter().map(|(origin, seq)| Dot::new(origin, seq)));
        for dot in dots {
            let asking = Write {
                confirms: Some(dot),
                concern: WriteConcern::Regions(wanted),
                within: until.saturating_duration_since(Instant::now()),
                ..Write::of(Vec::new())
            };
            let mut holders = match self.write(asking).await.result {
                Ok(receipt) => receipt.seen_by.unwrap_or_default(),
                Err(DataError::ConcernNotMet { seen_by, .. }) => seen_by,
                Err(error) => return Err(error),
            };
            holders.retain(|name| common.as_ref().is_none_or(|all| all.contains(name)));
            common = Some(holders);
        }
        Ok(common.map_or(1, |all| all.len().max(1)))
    }

    /// How many regions count for a write concern.
    pub fn regions(&self) -> usize {
        self.node().members().counted().regions()
    }

    /// Apply does not know the caller, and cannot filter replies.
    fn check_batch(&self, batch: &Batch) -> Result<(), DataError> {
        batch
            .calls
            .iter()
            .try_for_each(|call| self.check_unfiltered_call(&batch.scope, call))
    }
}

fn failed(failure: Failure<StoreError>) -> DataError {
    match failure {
        Failure::Rejected(rejection) => rejection.into(),
        Failure::State(error) => error.into(),
    }
}
