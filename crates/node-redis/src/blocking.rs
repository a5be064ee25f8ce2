//! Commands that wait: pops for an element, and `XREAD` for an entry.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use tokio::time::{Instant, timeout_at};

use atoll_core::state::SlotName;
use atoll_core::types::mixed::{Call, Keys, Kind, Reply};

use crate::client::Client;
use crate::connection::Connection;
use crate::memory::REQUEST_BYTES_MAX;
use crate::pops::{Place, Rest};
use crate::refusals::{Answer, Refused};

const FOR_EVER: Duration = Duration::from_secs(10 * 365 * 86_400);
const KEYS_MAX: usize = 1000;

impl Connection {
    /// Readers take nothing away, so they need no queue: every new entry wakes them all.
    pub(crate) async fn read_streams(&mut self, mut call: Call) -> Answer<Bytes> {
        let Some(timeout) = call.stream_timeout() else {
            return self.client.run_one(call).await;
        };
        if call.keys().count() > KEYS_MAX {
            return Err(
                "ERR XREAD can wait for at most 1,000 keys; use several connections".into(),
            );
        }
        let (until, scope) = (
            deadline((!timeout.is_zero()).then_some(timeout)),
            Arc::clone(self.client.scope()),
        );
        self.client.data.check_call(&scope, &call)?;
        // Subscribing before the first read means that no entry is missed.
        let mut pushes = Vec::new();
        for name in call.keys() {
            pushes.push(self.client.data.pushes(scope.locate(name)?));
        }
        if call.arguments.iter().any(|word| *word == "$") {
            self.client.catch_up().await?;
            call = Box::pin(
                self.client
                    .data
                    .trial(scope, move |mut trial| trial.resolve_last_ids(&call)),
            )
            .await?;
        }
        let nothing = Reply::NilArray.encoded(self.client.protocol);
        loop {
            let reply = self.client.run_one(call.clone()).await?;
            if reply != nothing || Instant::now() >= until {
                return Ok(reply);
            }
            let mut changes = Vec::new();
            for receiver in &mut pushes {
                changes.push(Box::pin(receiver.changed()));
            }
            let changed = timeout_at(until, futures_util::future::select_all(changes));
            if !matches!(self.while_connected(changed).await?, Ok((Ok(()), ..))) {
                return Ok(nothing);
            }
        }
    }

    pub(crate) async fn block(&mut self, call: Call, kind: Kind) -> Answer<Bytes> {
        let (client, nothing) = (
            self.client.clone(),
            Reply::NilArray.encoded(self.client.protocol),
        );
        let is_something =
            |reply: &Bytes| *reply != nothing && *reply != Reply::Nil.encoded(client.protocol);
        let sources = if call.command.keys == Keys::First(2) {
            1
        } else {
            usize::MAX
        };
        let names = BTreeSet::from_iter(call.keys().take(sources));
        if names.len() > KEYS_MAX {
            return Err(
                "ERR a blocking pop can wait for at most 1,000 keys; use several connections"
                    .into(),
            );
        }
        // What is wrong with a name, the first try says.
        let places = Vec::from_iter(names.into_iter().filter_map(|name| {
            let root = client.scope().locate(name).ok()?;
            Some((name, root.clone(), client.redis.pops.place(root, kind)))
        }));
        let reply = self.run_alone(call.clone()).await?;
        if is_something(&reply) {
            return Ok(reply);
        }
        let until = deadline(call.timeout()?);
        let mut chances = stream::SelectAll::new();
        for (name, root, place) in places {
            chances.push(Box::pin(chances_at(
                &client,
                place,
                name,
                root,
                kind,
                call.keys().nth(sources),
            )?));
        }
        while let Some(chance) = self
            .while_connected(timeout_at(until, chances.next()))
            .await?
            .ok()
            .flatten()
        {
            chance?;
            let reply = self.run_alone(call.clone()).await?;
            if is_something(&reply) {
                return Ok(reply);
            }
        }
        Ok(nothing)
    }

    /// Earlier answers go out meanwhile. Nothing is taken for a client that has left.
    pub(crate) async fn while_connected<T>(
        &mut self,
        waiting: impl Future<Output = T>,
    ) -> Answer<T> {
        let (redis, mut waiting) = (Arc::clone(&self.client.redis), pin!(waiting));
        let _counted = redis.blocked.token();
        let mut detached = pin!(self.client.data.clone().detached());
        while self.socket.input.len() <= REQUEST_BYTES_MAX {
            tokio::select! {
                biased;
                () = redis.stopping.cancelled() => break,
                exchanged = self.socket.exchange() => exchanged?,
                ended = &mut waiting => return Ok(ended),
                () = &mut detached => break,
            }
            self.count_memory()?;
        }
        Err(Refused::Close)
    }
}

pub(crate) fn deadline(timeout: Option<Duration>) -> Instant {
    Instant::now() + timeout.unwrap_or(FOR_EVER).min(FOR_EVER)
}

/// Yields whenever the client is first in line, and the key has got elements.
fn chances_at<'a>(
    client: &'a Client,
    place: Place<'a>,
    name: &'a Bytes,
    root: SlotName,
    kind: Kind,
    target: Option<&Bytes>,
) -> Answer<impl Stream<Item = Answer<()>> + use<'a>> {
    let target = target.map(|name| client.scope().locate(name)).transpose()?;
    let rest = Rest {
        pushes: client.data.pushes(root),
        target,
    };
    let next = move |(mut place, mut rest): (Place<'a>, Rest)| async move {
        loop {
            place.pushed(&mut rest).await?;
            match Box::pin(client.ask(client.scope(), vec!["type".into(), name.clone()])).await {
                Ok(shown) if shown != Reply::Status(kind.name().into()) => {}
                found => return Some((found.map(drop), (place, rest))),
            }
        }
    };
    Ok(stream::unfold((place, rest), next))
}
