//! One client: its commands are answered in order.

use std::pin::{Pin, pin};
use std::sync::Arc;

use bytes::Bytes;
use tokio::time::Instant;

use atoll_core::types::mixed::{Call, Command, Effect, Reply};
use atoll_node_access::Guest;
use atoll_node_data::DataError;
use atoll_node_host::memory::MemoryError;
use atoll_node_host::telemetry::OperationSpan;
use atoll_node_host::tls::{self, NodeTls};
use atoll_node_host::when_woken::when_woken;

use crate::client::Client;
use crate::memory::{self, Share, SubscriberOutput};
use crate::parser::Parser;
use crate::refusals::{self, Answer, Refused};
use crate::socket::Socket;
use crate::subscribing::Subscriptions;
use crate::transaction::Transaction;
use crate::{Redis, about, info, telemetry};

/// Of a pipeline, so many commands are one entry; and so many bytes, which the last one may go beyond.
const GROUP_MAX: usize = 256;
const GROUP_BYTES: usize = 1 << 20;

pub(crate) struct Connection {
    pub(crate) client: Client,
    pub(crate) socket: Socket,
    pub(crate) transaction: Transaction,
    pub(crate) subscriptions: Option<Box<Subscriptions>>,
    /// The start of the first command that timed out waiting for the session.
    pub(crate) lagging_since: Option<Instant>,
    parser: Parser,
    /// The reply to the command that the parser is discarding.
    rejection: Option<String>,
    share: Share,
    subscriber_output: Option<Box<SubscriberOutput>>,
    /// Of the commands that are being answered.
    group_bytes: usize,
    group_words: usize,
}

impl Connection {
    pub(crate) async fn serve(redis: Arc<Redis>, id: usize, guest: Guest) {
        let certificates = tls::ended(redis.door.tls().map(NodeTls::changes), guest.not_after);
        let ended = pin!(when_woken(
            redis
                .stopping
                .child_token()
                .run_until_cancelled_owned(certificates)
        ));
        let mut connection = Connection {
            share: Share::new(redis.data.memory()),
            client: Client::new(Arc::clone(&redis), id, &guest),
            socket: Socket::new(
                redis.data.memory().reclaimable(guest.stream),
                Arc::clone(&redis.statistics.traffic),
            ),
            transaction: Transaction::default(),
            subscriptions: None,
            lagging_since: None,
            parser: Parser::default(),
            rejection: None,
            subscriber_output: None,
            group_bytes: 0,
            group_words: 0,
        };
        if let Err(Refused::Error(last_words)) = connection.converse(ended).await {
            connection.say(&redis.options.error_reply(last_words));
        }
        connection.end_subscriptions();
        if connection.socket.has_gap {
            let _closed: Refused = connection.cut_off();
        }
        connection.socket.close().await;
    }

    async fn converse(&mut self, mut ended: Pin<&mut impl Future>) -> Answer<()> {
        let mut detached = pin!(self.client.data.clone().detached());
        loop {
            let mut group = Vec::new();
            let has_more = self.parse(&mut group);
            self.socket.release_consumed();
            if !group.is_empty() {
                let words: usize = self.group_words + self.transaction.words;
                let work = self.client.data.work();
                crate::run_steps(work, words, Box::pin(self.answer_all(group))).await?;
            }
            (self.group_bytes, self.group_words) = (0, 0);
            if let Err(error) = self.reserve(0) {
                // Whole commands free their memory by running, and nothing is read meanwhile.
                let may_run = matches!(has_more, Ok(true))
                    && self.socket.output.private_bytes() <= memory::UNCOUNTED_BYTES;
                if may_run || (has_more.is_ok() && self.discard_upload(error)) {
                    self.socket.send().await?;
                    continue;
                }
                return Err(self.reject_input(error));
            }
            if has_more? {
                self.socket.send().await?;
                tokio::task::yield_now().await;
                continue;
            }
            let is_subscribed = self.subscriptions.as_ref().is_some_and(|own| own.bytes > 0);
            tokio::select! {
                biased;
                _ = &mut ended => return Ok(()),
                exchanged = self.socket.exchange() => exchanged?,
                () = Subscriptions::changed(self.subscriptions.as_deref()) => self.deliver()?,
                () = &mut detached, if is_subscribed => return Ok(()),
            }
        }
    }

    /// Answers whether more commands may be at hand.
    fn parse(&mut self, group: &mut Vec<Result<Call, String>>) -> Answer<bool> {
        self.parser.is_stranger = self.client.is_stranger();
        // The command after `AUTH` may be long.
        let most = if self.parser.is_stranger {
            1
        } else {
            GROUP_MAX
        };
        while group.len() < most && self.group_bytes < GROUP_BYTES {
            let next = self.parser.next(&mut self.socket.input);
            let Some(words) = next.map_err(|why| format!("ERR Protocol error: {why}"))? else {
                return Ok(false);
            };
            self.group_bytes += memory::bytes_of(&words);
            self.group_words += words.len();
            group.push(
                self.rejection
                    .take()
                    .map_or_else(|| refusals::call(words), Err),
            );
        }
        Ok(true)
    }

    /// Reserves what the connection holds, and `more_bytes`.
    pub(crate) fn reserve(&mut self, more_bytes: usize) -> Result<(), MemoryError> {
        self.hold(0, more_bytes)
    }

    /// Reserves what the connection holds, and `more_bytes` for a command that subscribes.
    ///
    /// That includes its replies. Only the size of a single reservation shows whether the node is too small.
    pub(crate) fn reserve_subscriptions(&mut self, more_bytes: usize) -> Result<(), MemoryError> {
        self.hold(more_bytes, 0)
    }

    fn hold(&mut self, subscribing_bytes: usize, reply_bytes: usize) -> Result<(), MemoryError> {
        let subscribed: usize =
            self.subscriptions.as_ref().map_or(0, |all| all.bytes) + subscribing_bytes;
        let words: usize = self.parser.word_count() + self.group_words + self.transaction.words;
        let unanswered = self.socket.input.len()
            + self.parser.bytes
            + self.group_bytes
            + self.transaction.bytes
            + memory::WORD_COPIES_BYTES * words;
        let output: usize = self.socket.output.private_bytes() + reply_bytes;
        if subscribed == 0 {
            self.subscriber_output = None;
            return self.share.hold(unanswered + output);
        }
        self.share.hold(unanswered + subscribed)?;
        self.subscriber_output
            .get_or_insert_with(|| Box::new(SubscriberOutput::new(self.client.data.memory())))
            .hold(output)
    }

    /// Frees the queued transaction, or else the command that is arriving, which then fails in its turn. Returns whether there was one.
    fn discard_upload(&mut self, error: MemoryError) -> bool {
        let Refused::Error(why) = Refused::from(DataError::from(error)) else {
            return false;
        };
        if self.transaction.queued() > 0 {
            self.transaction.reject(why.into_owned());
            return true;
        }
        // The rest of a pipeline may rely on a command that changes the connection, such as `WATCH` or `SELECT`.
        let command = self
            .parser
            .unfinished()
            .and_then(|name| Command::named(name));
        let may_fail = command.is_some_and(|one| {
            one.effect != Effect::Node || matches!(one.name, "echo" | "ping" | "publish" | "script")
        });
        if may_fail {
            self.parser.discard();
            self.rejection = Some(why.into_owned());
        }
        may_fail
    }

    /// Discards the commands that have not run. The client gets its pending replies and an error, if those fit.
    fn reject_input(&mut self, error: MemoryError) -> Refused {
        (self.socket.input, self.parser, self.transaction) = Default::default();
        self.socket.expect_upload();
        let closed = self.count_memory().err();
        closed.unwrap_or_else(|| DataError::from(error).into())
    }

    /// Replaces the large reply of a read or report with a retryable error if the node cannot buffer it.
    fn admit_reply(&mut self, command: &str, reply: Bytes) -> Answer<Bytes> {
        if reply.len() > memory::UNCOUNTED_BYTES
            && Command::named(command.as_bytes())
                .is_some_and(|one| one.effect == Effect::Reads || about::is_report(one))
        {
            self.reserve(reply.len()).map_err(DataError::from)?;
        }
        Ok(reply)
    }

    pub(crate) fn count_memory(&mut self) -> Answer<()> {
        if self.reserve(0).is_ok() {
            return Ok(());
        }
        tracing::debug!("disconnecting a Redis client: the memory limit for clients is reached");
        Err(self.cut_off())
    }

    /// Without the answers that it has not taken.
    pub(crate) fn cut_off(&mut self) -> Refused {
        (self.socket.input, self.socket.output, self.parser) = Default::default();
        self.share.release();
        self.subscriber_output = None;
        Refused::Close
    }

    async fn answer_all(&mut self, group: Vec<Result<Call, String>>) -> Answer<()> {
        let mut row = Vec::with_capacity(group.len());
        for call in group {
            let (began, name) = (
                Instant::now(),
                call.as_ref().map_or("unknown", |call| call.command.name),
            );
            let call = match call
                .map_err(Refused::from)
                .and_then(|call| self.admit(call))
            {
                Ok(call) if self.goes_in_row(&call) => {
                    if row
                        .last()
                        .is_some_and(|last| self.client.keeps_apart(last, &call))
                    {
                        Box::pin(self.answer_row(std::mem::take(&mut row))).await?;
                    }
                    row.push(call);
                    continue;
                }
                other => other,
            };
            self.answer_row(std::mem::take(&mut row)).await?;
            let (mut span, queued) = (self.client.span([name]), self.transaction.queued());
            if name == "exec" {
                span.set_batch_size(queued);
            }
            let answer = match call {
                Ok(call) => span.within(Box::pin(self.answer(call))).await,
                Err(refused) => Err(self.transaction.spoil(name, refused)),
            };
            if self.transaction.queued() > queued {
                // The command has not run yet. The span of `EXEC` covers it.
                span.discard();
            }
            self.conclude(name, began, &mut span, answer).await?;
        }
        self.answer_row(row).await
    }

    fn goes_in_row(&self, call: &Call) -> bool {
        let is_short = matches!(call.command.effect, Effect::Reads | Effect::Writes)
            && !call.may_take_long()
            && call.stream_timeout().is_none();
        (is_short || call.command.effect == Effect::Script) && !self.transaction.is_open()
    }

    fn admit(&self, call: Call) -> Answer<Call> {
        let name = call.command.name;
        self.client.admit(&call)?;
        if self.only_listens()
            && !name.ends_with("subscribe")
            && !matches!(name, "ping" | "quit" | "reset")
        {
            return Err(format!("ERR Can't execute '{name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context").into());
        }
        Ok(call)
    }

    /// Counts a command, and puts its encoded answer in line.
    pub(crate) async fn conclude(
        &mut self,
        command: &'static str,
        began: Instant,
        span: &mut OperationSpan,
        answer: Answer<Bytes>,
    ) -> Answer<()> {
        let answer = answer.and_then(|reply| self.admit_reply(command, reply));
        let session = self.check_session(began, answer.as_ref().err());
        let reply = self.client.or_error(answer);
        self.client.note(command, began, reply.as_deref().ok());
        telemetry::record(
            self.client.data.metrics(),
            span,
            command,
            reply.as_deref().ok(),
        );
        self.socket.output.tail.extend_from_slice(&reply?);
        if self.socket.is_full() || self.socket.unsent.is_evicted() {
            self.count_memory()?;
            self.socket.send().await?;
        }
        session
    }

    pub(crate) fn say(&mut self, reply: &Reply) {
        reply.encode(self.client.protocol, &mut self.socket.output.tail);
    }

    async fn answer(&mut self, call: Call) -> Answer<Bytes> {
        let reply = match (call.command.name, call.command.effect) {
            ("quit", _) => {
                self.say(&Reply::OK);
                return Err(Refused::Close);
            }
            ("reset", _) => {
                self.transaction = Transaction::default();
                self.end_subscriptions();
                self.client.reset()
            }
            ("exec", _) => return self.execute().await,
            ("multi", _) => self.transaction.open()?,
            ("discard", _) => self.transaction.discard()?,
            ("watch", _) => self.transaction.watch(&self.client, call).await?,
            _ if self.transaction.is_open() => self.transaction.queue(&self.client, call).await?,
            (name, _) if name.ends_with("subscribe") => {
                self.subscribe(call).await?;
                // The region's other nodes count the subscription before the client hears of it.
                self.client.data.flush_ephemeral().await;
                return Ok(Bytes::new());
            }
            ("flushdb" | "flushall", _) => self.client.flush(&call).await?,
            ("xread", _) => return self.read_streams(call).await,
            ("wait", _) => self.wait(&call).await?,
            (_, Effect::Node) => return self.answer_by_node(&call).await,
            (_, Effect::Blocks(kind)) => return self.block(call, kind).await,
            (_, Effect::Reads | Effect::Writes | Effect::Script) => {
                return self.client.run_one(call).await;
            }
        };
        Ok(reply.encoded(self.client.protocol))
    }

    /// What concerns no key, and may be part of a transaction.
    pub(crate) async fn answer_by_node(&mut self, call: &Call) -> Answer<Bytes> {
        if about::is_report(call.command) || call.command.name == "config" {
            // A transaction or pipeline can repeat these slow commands thousands of times.
            tokio::task::yield_now().await;
        }
        if let ("command", [verb, names @ ..]) = (call.command.name, &call.arguments[..])
            && verb.eq_ignore_ascii_case(b"info")
            && !names.is_empty()
        {
            return Ok(about::command_info(names, self.client.protocol));
        }
        if call.command.name == "pubsub" {
            return self.client.about_channels(call);
        }
        let reply: Reply = self.node_reply(call).await?;
        Ok(reply.encoded(self.client.protocol))
    }

    async fn node_reply(&mut self, call: &Call) -> Answer<Reply> {
        match (call.command.name, &call.arguments[..]) {
            ("ping", said @ ([] | [_])) if self.only_listens() => {
                Ok(Reply::array([Bytes::from("pong"), said.concat().into()]))
            }
            ("unwatch", _) => {
                self.transaction = Transaction::default();
                Ok(Reply::OK)
            }
            ("auth", _) => self.client.authenticate(&call.arguments).await,
            ("hello", _) => self.client.hello(&call.arguments).await,
            ("client", _) => self.client.about(call),
            ("select", [number]) => self.client.select(number),
            (name @ ("readonly" | "readwrite"), _) => {
                self.client.reads_any = name == "readonly";
                Ok(Reply::OK)
            }
            ("publish", _) => {
                // Subscribers go first: they empty their inboxes, and end what they have asked to end.
                tokio::task::yield_now().await;
                self.client.publish_call(call).await
            }
            ("script", _) => self.client.keep_scripts(call).await,
            ("info", sections) => Ok(info::info(&self.client, sections).await),
            ("config", [verb, pairs @ ..])
                if verb.eq_ignore_ascii_case(b"set")
                    && !pairs.is_empty()
                    && pairs.len().is_multiple_of(2) =>
            {
                about::set_settings(&self.client, pairs)?;
                self.client.data.flush_ephemeral().await;
                Ok(Reply::OK)
            }
            _ => about::answer(&self.client.redis, call),
        }
    }
}
