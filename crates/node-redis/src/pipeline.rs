//! Commands on keys. Those that come in a row are one batch, and so one sync.

use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use tokio::time::Instant;

use atoll_api::http::Reason;
use atoll_core::types::mixed::{Batch, Call, Effect, Reply, Scope};
use atoll_node_data::DataError;
use atoll_node_data::scripts::{Output, ScriptStep, Written};
use atoll_node_host::memory::{Pool, Reservation};

use crate::client::Client;
use crate::connection::Connection;
use crate::notifications::commands;
use crate::notifications::setting::KeyspaceEvents;
use crate::refusals::{self, Answer, Refused};
use crate::{memory, popped, session};

/// The replies to commands in a row. None if nothing was written, and each is to be tried alone.
pub(crate) type Row = Answer<Vec<Bytes>>;

/// The memory of a write and its probes. Probes can take several times the memory of their batch, so none is built before admission.
pub(crate) struct Admitted {
    /// The setting that the memory covers. It can change during the wait.
    enabled: KeyspaceEvents,
    memory: Option<Reservation>,
    /// What the request held before admission.
    outer_bytes: usize,
}

impl Connection {
    pub(crate) async fn answer_row(&mut self, calls: Vec<Call>) -> Answer<()> {
        if calls.is_empty() {
            return Ok(());
        }
        let (began, batch) = (Instant::now(), self.client.batch(calls));
        let mut span = self
            .client
            .span(batch.calls.iter().map(|call| call.command.name));
        let row = if is_script(&batch.calls[0]) {
            span.within(Box::pin(self.client.run_script_row(&batch)))
                .await
        } else if batch.calls.iter().all(popped::is_pop) {
            span.within(Box::pin(self.pop(&batch))).await
        } else if span.context().is_none() && self.client.may_share(&batch.calls) {
            // A log entry carries one trace context, so a sampled write gets its own entry.
            Box::pin(self.client.run_shared(&batch)).await
        } else {
            span.within(pin!(self.client.run_row(&batch))).await
        };
        self.client.conclude_pops(&batch, row.as_deref());
        let mut row = row.map(Vec::into_iter);
        for call in batch.calls {
            let name = call.command.name;
            let answer = match row.as_mut().map(Iterator::next) {
                Ok(Some(reply)) => Ok(reply),
                Ok(None) => span.within(Box::pin(self.run_alone(call))).await,
                Err(refused) => Err(refused.clone()),
            };
            self.conclude(name, began, &mut span, answer).await?;
        }
        Ok(())
    }
}

/// Whether nothing was written, and some of the calls may do well alone.
pub(crate) fn may_spare_some(error: &DataError) -> bool {
    use Reason::{
        ClockSkew, DiskFull, Forbidden, TooLarge, Unauthorized, UnknownCollection, WrongState,
    };
    match error.reason() {
        // Each would wait again.
        Reason::HomeAway | Reason::NotInForce => false,
        ClockSkew | DiskFull | Forbidden | TooLarge | Unauthorized | UnknownCollection
        | WrongState => true,
        _ => refusals::is_rejection(error),
    }
}

impl Client {
    pub(crate) fn batch(&self, calls: Vec<Call>) -> Batch {
        Batch {
            scope: Arc::clone(self.scope()),
            calls,
            watched: Vec::new(),
            protocol: self.protocol,
        }
    }

    /// What any region may write must not travel to a home with its neighbours. Scripts form separate rows.
    pub(crate) fn keeps_apart(&self, a: &Call, b: &Call) -> bool {
        let has_homes = |call| self.data.has_homes_for(self.scope(), call);
        is_script(a) != is_script(b)
            || (!self.scope().prefixes.is_empty() && has_homes(a) != has_homes(b))
    }

    /// No replies if a watched key has changed.
    pub(crate) async fn run(&mut self, batch: &Batch) -> Result<Vec<Bytes>, DataError> {
        if !batch.calls.iter().any(Call::writes) {
            self.catch_up().await?;
            let replies = self.data.read_batch(batch).await;
            return replies.map_err(|error| self.data.qualify(error));
        }
        let fed = self.redis.pops.fed_by(batch);
        let written = Box::pin(self.write_with_pops(batch)).await?;
        self.session.merge(&session::observed_by(&written));
        if session::may_grant(batch) {
            Box::pin(self.await_grant(&written)).await?;
        }
        if !fed.is_empty() {
            Box::pin(self.redis.pops.served(&fed)).await;
        }
        Ok(written.output.into_replies())
    }

    /// Commits one entry after the session, and publishes its keyspace notifications.
    pub(crate) async fn write(
        &self,
        batch: &Batch,
        script: Option<ScriptStep>,
        pop_id: Option<u64>,
    ) -> Result<Written, DataError> {
        // The undo of a pop shares the pool of scripts' commits.
        let pool = if script.is_some() {
            Pool::Scripts
        } else {
            Pool::Requests
        };
        let outer_bytes: usize = memory::connection_bytes(batch);
        let admitted: Admitted = self.admit_batch(pool, batch, 0, outer_bytes).await?;
        self.write_admitted(batch, script, pop_id, &admitted).await
    }

    /// Waits for the memory of a batch, the probes of its notifications, and `probe_bytes` of other probes.
    /// The request already holds `outer_bytes`.
    pub(crate) async fn admit_batch(
        &self,
        pool: Pool,
        batch: &Batch,
        mut probe_bytes: usize,
        outer_bytes: usize,
    ) -> Result<Admitted, DataError> {
        let enabled: KeyspaceEvents = self.redis.notifications.enabled();
        if enabled.publishes(commands::CLASSES) {
            probe_bytes += commands::probe_bytes(batch);
        }
        let budget = self.data.memory();
        Ok(Admitted {
            enabled,
            memory: memory::admit_write_from(pool, budget, batch, probe_bytes, outer_bytes).await?,
            outer_bytes,
        })
    }

    /// The part of [`Client::write`] that follows admission.
    pub(crate) async fn write_admitted(
        &self,
        batch: &Batch,
        script: Option<ScriptStep>,
        pop_id: Option<u64>,
        admitted: &Admitted,
    ) -> Result<Written, DataError> {
        let enabled: KeyspaceEvents = admitted.enabled;
        let probed = enabled
            .publishes(commands::CLASSES)
            .then(|| commands::with_probes(batch));
        let held_bytes: usize =
            admitted.outer_bytes + admitted.memory.as_ref().map_or(0, Reservation::bytes);
        let sent = probed.as_ref().unwrap_or(batch);
        let mut written = Box::pin(self.data.write_batch(
            sent,
            script,
            self.remote_session(),
            pop_id,
            held_bytes,
        ))
        .await?;
        if probed.is_some() {
            let (replies, events) =
                commands::split(batch, std::mem::take(&mut written.output).into_replies());
            written.output = Output::Redis(replies);
            let database = self
                .redis
                .databases
                .iter()
                .position(|one| one.database == batch.scope.database);
            for event in events {
                let is_mapped = batch.scope.prefix_of(&event.key).is_some();
                for message in event.messages(enabled, database.filter(|_| !is_mapped).unwrap_or(0))
                {
                    self.publish(message, session::observed_by(&written)).await;
                }
            }
        }
        Ok(written)
    }

    pub(crate) async fn run_row(&mut self, batch: &Batch) -> Row {
        match self.run(batch).await {
            Err(error) if batch.calls.len() > 1 && may_spare_some(&error) => Ok(Vec::new()),
            replies => Ok(replies?),
        }
    }

    /// A script's keys are unknown in advance, so any error may concern only one of the scripts.
    async fn run_script_row(&mut self, batch: &Batch) -> Row {
        match self.run_with_scripts(batch.clone()).await {
            Err(Refused::Error(_)) if batch.calls.len() > 1 => Ok(Vec::new()),
            replies => replies,
        }
    }

    pub(crate) async fn run_one(&mut self, call: Call) -> Answer<Bytes> {
        let batch = self.batch(vec![call]);
        let mut replies = match is_script(&batch.calls[0]) {
            true => Box::pin(self.run_with_scripts(batch)).await?,
            false => self.run(&batch).await?,
        };
        replies.pop().ok_or(Refused::Close)
    }

    pub(crate) async fn catch_up(&self) -> Result<(), DataError> {
        let is_current = (self.reads_any && !self.data.is_replaying()) || self.data.is_alone();
        if !is_current {
            Box::pin(self.data.catch_up()).await?;
        }
        self.reach(&self.session).await
    }

    /// What a command that only reads answers on this node.
    pub(crate) async fn ask(&self, scope: &Arc<Scope>, words: Vec<Bytes>) -> Answer<Reply> {
        let call = refusals::call(words)?;
        match self
            .data
            .trial(Arc::clone(scope), |mut trial| trial.run(call))
            .await?
        {
            Reply::Error(error) => Err(Refused::Error(error)),
            reply => Ok(reply),
        }
    }

    /// `FLUSHDB` and `FLUSHALL` delete page by page.
    pub(crate) async fn flush(&mut self, call: &Call) -> Answer<Reply> {
        refusals::check_flush_mode(&call.arguments)?;
        let scopes = match call.command.name {
            "flushall" => self.redis.databases.clone(),
            _ => vec![Arc::clone(self.scope())],
        };
        self.data.catch_up().await?;
        self.reach(&self.session).await?;
        for scope in &scopes {
            self.data
                .check_call(scope, &refusals::call(vec!["flushdb".into()])?)?;
        }
        // An unreachable home region must not prevent the flush of other keys.
        let mut cancelled: Result<(), DataError> = Ok(());
        for scope in &scopes {
            self.data
                .catch_up_with_consensus(&scope.database, None)
                .await?;
            let mut result = Box::pin(self.data.cancel_pops(&scope.database, "", None)).await;
            let mut cursor = Some(Bytes::from("0"));
            while let Some(from) = cursor {
                cursor = Some(self.delete_page(scope, from).await?).filter(|next| next != "0");
            }
            if result.is_ok() {
                // A pop may have emptied a key before the scan reached it.
                result = Box::pin(self.data.cancel_pops(&scope.database, "", None)).await;
            }
            cancelled = cancelled.and(result);
        }
        cancelled?;
        Ok(Reply::OK)
    }

    /// Answers with the next cursor.
    async fn delete_page(&mut self, scope: &Arc<Scope>, cursor: Bytes) -> Answer<Bytes> {
        let scan = refusals::call(vec!["scan".into(), cursor, "count".into(), "1000".into()])?;
        let now_ms = atoll_node_data::Data::bulk_delete_time_ms;
        let page = self
            .data
            .trial_as_of(now_ms, Arc::clone(scope), |mut trial| trial.run(scan));
        let mut keys = match page.await? {
            Reply::Error(error) => return Err(Refused::Error(error)),
            reply => texts_in(reply),
        };
        let next = keys.remove(0);
        let mut parts = vec![&keys[..]];
        while let Some(part) = parts.pop().filter(|part| !part.is_empty()) {
            let delete = refusals::call([&["del".into()], part].concat())?;
            match self
                .run(&Batch {
                    scope: Arc::clone(scope),
                    ..self.batch(vec![delete])
                })
                .await
            {
                Err(error) if part.len() > 1 && may_spare_some(&error) => {
                    parts.extend(part.chunks(part.len() / 2));
                }
                deleted => drop(deleted?),
            }
        }
        Ok(next)
    }
}

fn is_script(call: &Call) -> bool {
    call.command.effect == Effect::Script
}

fn texts_in(reply: Reply) -> Vec<Bytes> {
    match reply {
        Reply::Bulk(text) => vec![text],
        Reply::Array(all) => all.into_iter().flat_map(texts_in).collect(),
        _ => Vec::new(),
    }
}
