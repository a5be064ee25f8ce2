//! `WATCH`, `MULTI` and `EXEC`: the commands on keys are one entry, and the others follow it.

use std::sync::Arc;

use bytes::Bytes;

use atoll_core::types::mixed::{Batch, Call, Effect, Reply, Watched};
use atoll_node_data::DataError;

use crate::about;
use crate::client::Client;
use crate::connection::Connection;
use crate::memory::{self, REQUEST_BYTES_MAX};
use crate::refusals::{self, Answer, Refused};

const CALLS_MAX: usize = 10_000;
const TOO_LARGE: &str = "ERR the transaction is too large: the limits are 10,000 commands and 16 MiB, including watched keys; split it";
/// Of all replies to a transaction's node commands.
const NODE_REPLIES_BYTES_MAX: usize = 128 << 20;
/// A reply of this size is never omitted. That includes the success of every node command with an effect.
const SHORT_REPLY_BYTES: usize = 256;
/// Not `TRYAGAIN`, because the transaction has committed.
const OMITTED: &str = "ERR reply omitted: the transaction ran, but its replies exceed 128 MiB or the free memory; send this command separately";

#[derive(Default)]
pub(crate) struct Transaction {
    /// From `MULTI` on.
    calls: Option<Vec<Call>>,
    watched: Vec<Watched>,
    is_spoiled: bool,
    /// The reply to `EXEC`, if the commands were discarded for lack of memory.
    rejection: Option<String>,
    pub(crate) bytes: usize,
    /// The arguments that `bytes` counts.
    pub(crate) words: usize,
}

impl Transaction {
    pub(crate) fn is_open(&self) -> bool {
        self.calls.is_some()
    }

    /// The number of commands that wait for `EXEC`.
    pub(crate) fn queued(&self) -> usize {
        self.calls.as_ref().map_or(0, Vec::len)
    }

    pub(crate) fn open(&mut self) -> Answer<Reply> {
        if self.is_open() {
            return Err("ERR MULTI calls can not be nested".into());
        }
        self.calls = Some(Vec::new());
        Ok(Reply::OK)
    }

    pub(crate) fn discard(&mut self) -> Answer<Reply> {
        self.end()
            .map(|_| Reply::OK)
            .ok_or_else(|| "ERR DISCARD without MULTI".into())
    }

    /// Frees an open transaction. It stays open, so that its remaining commands do not run on their own.
    pub(crate) fn reject(&mut self, why: String) {
        *self = Transaction {
            calls: Some(Vec::new()),
            rejection: Some(why),
            ..Transaction::default()
        };
    }

    fn end(&mut self) -> Option<Transaction> {
        self.is_open().then(|| std::mem::take(self))
    }

    /// A command was refused before it ran, so none of an open transaction will.
    pub(crate) fn spoil(&mut self, command: &str, refused: Refused) -> Refused {
        self.is_spoiled |= self.is_open();
        match refused {
            Refused::Error(why) if command == "exec" && self.end().is_some() => {
                format!("EXECABORT Transaction discarded because of: {why}").into()
            }
            other => other,
        }
    }

    pub(crate) async fn watch(&mut self, client: &Client, call: Call) -> Answer<Reply> {
        if self.is_open() {
            return Err("ERR WATCH inside MULTI is not allowed".into());
        }
        // A client that has sent its transaction along must not have it run without the condition.
        let seen = self.read(client, call).await;
        self.is_spoiled |= seen.is_err();
        self.watched.extend(seen?);
        Ok(Reply::OK)
    }

    async fn read(&mut self, client: &Client, call: Call) -> Answer<Vec<Watched>> {
        self.count(&call)?;
        client.catch_up().await?;
        let exists = refusals::call([vec!["exists".into()], call.arguments].concat())?;
        let seen = client.data.trial(Arc::clone(client.scope()), |mut trial| {
            Ok(match trial.run(exists)? {
                Reply::Error(error) => Err(Refused::Error(error)),
                _ => Ok(trial.into_batch().watched),
            })
        });
        seen.await?
    }

    pub(crate) async fn queue(&mut self, client: &Client, mut call: Call) -> Answer<Reply> {
        if self.rejection.is_some() {
            return Ok(Reply::Status("QUEUED".into()));
        }
        if call.command.name == "flushall" && client.redis.databases.len() == 1 {
            call = refusals::call([vec!["flushdb".into()], call.arguments].concat())?;
        }
        let checked = self.check(client, &call).await;
        checked.map_err(|refused| self.spoil(call.command.name, refused))?;
        self.calls.get_or_insert_default().push(call);
        Ok(Reply::Status("QUEUED".into()))
    }

    async fn check(&mut self, client: &Client, call: &Call) -> Answer<()> {
        let name = call.command.name;
        if name.ends_with("subscribe")
            || matches!(name, "auth" | "flushall" | "hello" | "select" | "wait")
        {
            return Err(format!(
                "ERR Command not allowed inside a transaction; send {} before or after it",
                name.to_uppercase()
            )
            .into());
        }
        client
            .data
            .check_current(|data| data.check_call(client.scope(), call))
            .await?;
        self.count(call)
    }

    fn count(&mut self, call: &Call) -> Answer<()> {
        let bytes = self.bytes + size_of::<Call>() + memory::bytes_of(&call.arguments);
        if bytes > REQUEST_BYTES_MAX
            || self
                .calls
                .as_ref()
                .is_some_and(|all| all.len() == CALLS_MAX)
        {
            return Err(TOO_LARGE.into());
        }
        self.bytes = bytes;
        self.words += call.arguments.len();
        Ok(())
    }
}

impl Connection {
    pub(crate) async fn execute(&mut self) -> Answer<Bytes> {
        let Transaction {
            calls,
            watched,
            is_spoiled,
            rejection,
            bytes,
            words: _,
        } = self.transaction.end().ok_or("ERR EXEC without MULTI")?;
        if let Some(why) = rejection {
            return Err(why.into());
        }
        if is_spoiled {
            return Err("EXECABORT Transaction discarded because of previous errors.".into());
        }
        let calls = calls.unwrap_or_default();
        let mut on_keys = Vec::from_iter(
            calls
                .iter()
                .filter(|call| call.command.effect != Effect::Node)
                .cloned(),
        );
        if on_keys.is_empty() {
            // Its reply tells that the watched keys are unchanged.
            on_keys.push(refusals::call(vec!["time".into()])?);
        }
        let batch = Batch {
            watched,
            ..self.client.batch(on_keys)
        };
        let replies = match calls
            .iter()
            .any(|call| call.command.effect == Effect::Script)
        {
            true => self.client.run_with_scripts(batch).await?,
            false => {
                // Undoing only the pops of a failed transaction would break its atomicity.
                let replies = self.client.run(&batch).await?;
                self.client.conclude_pops(&batch, Ok(&replies[..]));
                replies
            }
        };
        if replies.is_empty() {
            return Ok(Reply::NilArray.encoded(self.client.protocol));
        }
        self.complete(&calls, replies, bytes).await
    }

    /// Runs the node commands, and merges their replies with those of the commands on keys.
    async fn complete(
        &mut self,
        calls: &[Call],
        replies: Vec<Bytes>,
        calls_bytes: usize,
    ) -> Answer<Bytes> {
        let held_bytes: usize = calls_bytes + replies.iter().map(Bytes::len).sum::<usize>();
        // Only a transaction that has changed nothing yet can be retried.
        if held_bytes > memory::UNCOUNTED_BYTES
            && let Err(error) = self.reserve(held_bytes)
            && calls
                .iter()
                .all(|call| matches!(call.command.effect, Effect::Reads | Effect::Node))
        {
            return Err(DataError::from(error).into());
        }
        let mut all: Vec<u8> = format!("*{}\r\n", calls.len()).into_bytes();
        let (mut replies, mut node_bytes, mut is_full) = (replies.into_iter(), 0_usize, false);
        for call in calls {
            if call.command.effect != Effect::Node {
                all.extend_from_slice(&replies.next().ok_or(Refused::Close)?);
                continue;
            }
            let mut answer: Answer<Bytes> = if is_full && about::is_report(call.command) {
                Err(OMITTED.into())
            } else {
                self.answer_by_node(call).await
            };
            let reply_bytes: usize = answer.as_ref().map_or(0, Bytes::len);
            node_bytes += reply_bytes;
            // The replies are copied once more, into the output buffer.
            if reply_bytes > SHORT_REPLY_BYTES
                && (is_full
                    || node_bytes > NODE_REPLIES_BYTES_MAX
                    || self.reserve(held_bytes + 2 * node_bytes).is_err())
            {
                is_full = true;
                answer = Err(OMITTED.into());
            }
            all.extend_from_slice(&self.client.or_error(answer)?);
        }
        Ok(all.into())
    }
}
