//! Runs a batch once on a snapshot: all of its scripts in one worker job, and their commands on this thread. Writes nothing.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;

use atoll_core::intent::Rejection;
use atoll_core::types::mixed::{Batch, Call, Effect, Fault, Outcome, Protocol, Reply};
use atoll_isolation::Stopped;
use atoll_node_data::scripts::DecidedKeys;
use atoll_node_data::workers::{Queue, Worker};
use atoll_node_data::{DataError, Trial};

use crate::about;
use crate::channels::Message;
use crate::client::Client;
use crate::lua::wire::{self, CallPb, JobPb, OutputPb, RunPb};
use crate::lua::{PROGRAM, REPLIES_BYTES_MAX};
use crate::memory::{self, REQUEST_BYTES_MAX};
use crate::refusals::{self, Answer, Refused};

pub(super) struct Attempted {
    pub(super) replies: Vec<Bytes>,
    pub(super) messages: Vec<(usize, Message)>,
    pub(super) writes: Batch,
    /// Among the keys that were read.
    pub(super) decided: DecidedKeys,
}

struct Attempt<'a> {
    client: Client,
    batch: Batch,
    trial: Trial<'a>,
    /// One for each call that has ended. Those of scripts are empty until the job ends.
    replies: Vec<Bytes>,
    replies_bytes: usize,
    messages: Vec<(usize, Message)>,
    written_bytes: usize,
    reaches_all_keys: bool,
}

pub(super) async fn run(client: &Client, batch: &Batch) -> Result<Attempted, DataError> {
    client.catch_up().await?;
    let input = Bytes::from(job(batch).encode_to_vec());
    for input_bytes in [input.len(), usize::MAX] {
        let worker = client.data.worker(Queue::Scripts, input_bytes).await?;
        let (data, scope) = (&client.data, Arc::clone(&batch.scope));
        let (client, batch, input) = (client.clone(), batch.clone(), input.clone());
        let attempted = data.trial(scope, move |trial| {
            let attempt = Attempt {
                reaches_all_keys: batch.calls.iter().any(Call::reaches_all_keys),
                client,
                batch,
                trial,
                replies: Vec::new(),
                replies_bytes: 0,
                messages: Vec::new(),
                written_bytes: 0,
            };
            attempt.run(worker, &input)
        });
        match attempted.await? {
            Ok(attempted) => return Ok(attempted),
            Err(Stopped::Time) => {
                return Err(failed("it exceeded the time limit of two seconds").into());
            }
            Err(stopped @ (Stopped::Memory | Stopped::Crashed)) => {
                return Err(failed(stopped).into());
            }
            Err(Stopped::Aborted | Stopped::Unavailable(_)) => break,
            Err(Stopped::MemoryInUse) => {}
        }
    }
    Err(DataError::FunctionsBusy)
}

fn job(batch: &Batch) -> JobPb {
    let (mut sources, mut runs) = (Vec::new(), Vec::new());
    let (mut numbers, mut count) = (BTreeMap::new(), 0_u32);
    for (position, call) in (0_u32..).zip(&batch.calls) {
        let (Effect::Script, [source, _, arguments @ ..]) =
            (call.command.effect, &call.arguments[..])
        else {
            continue;
        };
        let number = *numbers.entry(&source[..]).or_insert(count);
        if number == count {
            sources.push(source.clone());
            count += 1;
        }
        let (keys, values) = arguments.split_at(call.keys().count());
        runs.push(RunPb {
            position,
            source: number,
            keys: keys.to_vec(),
            values: values.to_vec(),
            seed: call.seed,
        });
    }
    JobPb {
        sources,
        runs,
        is_resp3: batch.protocol == Protocol::Resp3,
    }
}

impl Attempted {
    pub(super) fn output_bytes(&self) -> usize {
        let messages = self
            .messages
            .iter()
            .map(|(_, one)| one.channel.len() + one.payload.len());
        self.replies.iter().map(Bytes::len).chain(messages).sum()
    }
}

impl Attempt<'_> {
    fn run(mut self, worker: Worker, input: &[u8]) -> Outcome<Result<Attempted, Stopped>> {
        if !self.trial.finds_unchanged(&self.batch.watched)? {
            return Ok(Ok(self.finish()));
        }
        let mut fault = None;
        let output = worker.run(&PROGRAM, input, &mut |request: Vec<u8>| {
            self.respond(request)
                .map_err(|error| fault = Some(error))
                .ok()
        });
        let output = match (fault, output) {
            (Some(fault), _) => return Err(fault),
            (None, Err(stopped)) => return Ok(Err(stopped)),
            (None, Ok(output)) => OutputPb::decode(Bytes::from(output)).map_err(failed)?,
        };
        if let Some(why) = output.failure {
            return Err(failed(why).into());
        }
        self.count_reply(output.replies.iter().map(Bytes::len).sum())?;
        self.advance_to(self.batch.calls.len())?;
        let calls = self.batch.calls.iter().enumerate();
        let scripts = calls.filter(|(_, call)| call.command.effect == Effect::Script);
        for ((position, _), reply) in scripts.zip(output.replies) {
            self.replies[position] = reply;
        }
        Ok(Ok(self.finish()))
    }

    fn finish(self) -> Attempted {
        let writes = self.trial.into_batch();
        let keys = writes
            .watched
            .iter()
            .map(|one| (&one.root.collection, Some(&one.root.key)));
        let decided = keys
            .chain(
                self.reaches_all_keys
                    .then_some((&writes.scope.database, None)),
            )
            .filter(|(collection, _)| self.client.data.is_decided(collection))
            .map(|(collection, key)| (collection.clone(), key.cloned()))
            .collect();
        Attempted {
            replies: self.replies,
            messages: self.messages,
            writes,
            decided,
        }
    }

    /// Runs the plain commands of a transaction that precede `position`.
    fn advance_to(&mut self, position: usize) -> Outcome<()> {
        while self.replies.len() < position {
            let call = &self.batch.calls[self.replies.len()];
            let reply = match call.command.effect == Effect::Script {
                true => Bytes::new(),
                false => self.trial.run(call.clone())?.encoded(self.batch.protocol),
            };
            self.count_reply(reply.len())?;
            self.replies.push(reply);
        }
        Ok(())
    }

    fn count_reply(&mut self, bytes: usize) -> Outcome<()> {
        self.replies_bytes += bytes;
        if self.replies_bytes > REPLIES_BYTES_MAX {
            let detail = "a script's reply can be at most 64 MiB; read less at once";
            return Err(Rejection::TooLarge(detail.into()).into());
        }
        self.trial.keep_reply(bytes)
    }

    fn respond(&mut self, request: Vec<u8>) -> Outcome<Vec<u8>> {
        let CallPb { position, words } = CallPb::decode(Bytes::from(request)).map_err(failed)?;
        let position = position as usize;
        self.advance_to(position)?;
        let mut response = Vec::new();
        wire::encode_reply(
            &self.called(words, position).unwrap_or_else(as_reply)?,
            &mut response,
        );
        Ok(response)
    }

    /// `redis.call`.
    fn called(&mut self, words: Vec<Bytes>, position: usize) -> Answer<Outcome<Reply>> {
        let call = refusals::call(words).map_err(|error| {
            match error.strip_prefix("ERR unknown command") {
                Some(way_out) => format!("ERR Unknown Redis command called from script:{way_out}"),
                None => "ERR Wrong number of args calling Redis command from script".to_owned(),
            }
        })?;
        if call.writes() || call.command.name == "publish" {
            (self.batch.calls[position].command.name == "eval")
                .then_some(())
                .ok_or("ERR Write commands are not allowed from read-only scripts.")?;
            self.written_bytes += size_of::<Call>() + memory::bytes_of(&call.arguments);
        }
        self.reaches_all_keys |= call.reaches_all_keys();
        Ok(match call.command.name {
            _ if self.written_bytes > REQUEST_BYTES_MAX => Err(Rejection::TooLarge(
                "a script can write at most 16 MiB; split it".into(),
            )
            .into()),
            "ping" | "echo" => Ok(about::answer(&self.client.redis, &call)?),
            "publish" => {
                let message = self.client.message(&call)?;
                let count = self.client.redis.channels.census().receivers(&message);
                self.messages.push((position, message));
                Ok(count.into())
            }
            _ if call.stream_timeout().is_some() => Ok(Reply::Error(
                "ERR xread command is not allowed with BLOCK option from scripts".into(),
            )),
            _ if self
                .client
                .redis
                .requeue
                .may_cancel(&self.batch.scope, &call) =>
            {
                self.trial.run_observed(call)
            }
            _ => self.trial.run(call),
        })
    }
}

fn as_reply(refused: Refused) -> Outcome<Reply> {
    match refused {
        Refused::Error(error) => Ok(Reply::Error(error)),
        Refused::Close => Err(Fault::Error("the script was interrupted".into())),
    }
}

fn failed(why: impl std::fmt::Display) -> Rejection {
    Rejection::InvalidValue(format!(
        "the script failed: {why}, and nothing was written; do less work in one call"
    ))
}
