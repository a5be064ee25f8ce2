//! `SCRIPT`, `EVAL` and `EVALSHA` on the client's node. See docs/develop/redis.md.
//!
//! | File | Purpose |
//! |---|---|
//! | [`cache`] | Sources by digest, and the users who need them |
//! | [`forwarded`] | Sends scripts to the node that decides their keys |
//! | [`queue`] | Groups concurrent scripts with a common key into one entry |
//! | [`execution`] | Locks keys, and commits the writes |
//! | [`attempt`] | Runs a batch once, on a snapshot |

mod attempt;
mod cache;
mod execution;
mod forwarded;
mod queue;

use std::sync::Mutex;

use bytes::Bytes;
use prost::Message as _;

use atoll_core::types::mixed::{Batch, Call, Command, Effect, Reply};
use atoll_isolation::Stopped;
use atoll_node_data::DataError;
use atoll_node_data::workers::Queue;
use atoll_node_host::memory::{MemoryBudget, Pool, Reservation};

use self::cache::Cache;
use self::execution::Request;
use crate::client::Client;
use crate::lua::wire::{JobPb, OutputPb};
use crate::refusals::{self, Answer, Refused, lower};
use crate::{locked, lua};

const SOURCE_BYTES_MAX: usize = 512 << 10;

pub(crate) struct Scripts {
    cache: Mutex<Cache>,
    queues: queue::Queues,
}

impl Scripts {
    pub(crate) fn new(memory: &MemoryBudget) -> Scripts {
        Scripts {
            cache: Mutex::new(Cache::new(memory, memory.capacity(Pool::Caches) / 2)),
            queues: queue::Queues::default(),
        }
    }

    pub(crate) fn count(&self) -> usize {
        locked(&self.cache).count()
    }
}

impl Client {
    /// `SCRIPT`.
    pub(crate) async fn keep_scripts(&self, call: &Call) -> Answer<Reply> {
        match (&*lower(&call.arguments[0]), &call.arguments[1..]) {
            ("load", [source]) => Ok(self.load_script(source).await?.into()),
            ("exists", digests @ [_, ..]) => {
                Ok(Reply::array(digests.iter().map(|digest| {
                    self.cached_script(&lower(digest)).is_some()
                })))
            }
            ("flush", mode) => {
                refusals::check_flush_mode(mode)?;
                let user = self.user().unwrap_or_default();
                locked(&self.redis.scripts.cache).flush(&user);
                Ok(Reply::OK)
            }
            ("kill", []) => Err("NOTBUSY Scripts time out after two seconds".into()),
            _ => Err(refusals::subcommand(call, "LOAD, EXISTS, FLUSH")),
        }
    }

    /// Like [`Client::run`], for pipelined scripts, or a transaction that contains scripts.
    pub(crate) async fn run_with_scripts(&mut self, mut batch: Batch) -> Answer<Vec<Bytes>> {
        let (mut errors, is_single) = (Vec::new(), is_single(&batch));
        for (position, call) in batch.calls.iter_mut().enumerate() {
            if call.command.effect != Effect::Script {
                continue;
            }
            let reply = match self.inline_script(call).await {
                Ok(()) => continue,
                Err(LoadError::Unavailable(error)) => return Err(error.into()),
                Err(LoadError::Invalid(refused)) => self.or_error(Err(refused))?,
            };
            if is_single {
                return Ok(vec![reply]);
            }
            // The rest of the batch still runs.
            errors.push((position, reply));
            *call = refusals::call(vec!["time".into()])?;
        }
        self.reach(&self.remote_session()).await?;
        let admitted = crate::memory::admit_write(self.data.memory(), &batch).await;
        let memory = admitted.map_err(DataError::from)?;
        let fed = self.redis.pops.fed_by(&batch);
        let mut request = Request::new(self.clone(), batch);
        request.held_bytes += memory.as_ref().map_or(0, Reservation::bytes);
        let finished = Box::pin(forwarded::run(request)).await?;
        let mut finished = finished.ok_or(Refused::Close)?;
        let observed = crate::session::observed_by(&finished.written);
        self.session.merge(&observed);
        let granted = Box::pin(self.await_grant(&finished.written)).await;
        for (_, message) in std::mem::take(&mut finished.messages) {
            self.publish(message, observed.clone()).await;
        }
        granted?;
        if finished.written.entry.is_some() && !fed.is_empty() {
            Box::pin(self.redis.pops.served(&fed)).await;
        }
        if !finished.replies.is_empty() {
            for (position, error) in errors {
                finished.replies[position] = error;
            }
        }
        Ok(finished.replies)
    }

    /// Rewrites a call as an `EVAL` or `EVAL_RO` with a valid source, which any node can run.
    async fn inline_script(&self, call: &mut Call) -> Result<(), LoadError> {
        let keys = refusals::integer(&call.arguments[1]).map_err(invalid)?;
        let keys =
            usize::try_from(keys).map_err(|_| invalid("ERR Number of keys can't be negative"))?;
        if keys > call.arguments.len() - 2 {
            return Err(invalid(
                "ERR Number of keys can't be greater than number of args",
            ));
        }
        if call.command.name.contains("sha") {
            let source = self.cached_script(&lower(&call.arguments[0]));
            call.arguments[0] =
                source.ok_or_else(|| invalid("NOSCRIPT No matching script. Please use EVAL."))?;
        } else {
            self.load_script(&call.arguments[0]).await?;
        }
        let only_reads = says_no_writes(&call.arguments[0]).map_err(invalid)?
            || call.command.name.ends_with("_ro");
        let name = if only_reads { "eval_ro" } else { "eval" };
        call.command = Command::named(name.as_bytes()).expect("the command table has both");
        Ok(())
    }

    fn cached_script(&self, digest: &str) -> Option<Bytes> {
        let user = self.user().unwrap_or_default();
        locked(&self.redis.scripts.cache).get(&user, digest)
    }

    /// Compiles and caches a new script. Returns its digest.
    async fn load_script(&self, source: &Bytes) -> Result<String, LoadError> {
        if source.len() > SOURCE_BYTES_MAX {
            return Err(invalid(
                "ERR the script is too large: the limit is 512 KiB; pass data in ARGV",
            ));
        }
        let digest = lua::digest(source);
        if self.cached_script(&digest).is_some() {
            return Ok(digest);
        }
        says_no_writes(source).map_err(invalid)?;
        let input = JobPb {
            sources: vec![source.clone()],
            ..JobPb::default()
        }
        .encode_to_vec();
        let output = self
            .data
            .run_isolated(Queue::Scripts, lua::PROGRAM, input)
            .await;
        let failure = match output.map_err(LoadError::Unavailable)? {
            Ok(output) => OutputPb::decode(&output[..])
                .map_or_else(|error| Some(error.to_string()), |output| output.failure),
            Err(stopped @ (Stopped::Time | Stopped::Memory | Stopped::Crashed)) => {
                Some(stopped.to_string())
            }
            Err(Stopped::MemoryInUse | Stopped::Aborted | Stopped::Unavailable(_)) => {
                return Err(LoadError::Unavailable(DataError::FunctionsBusy));
            }
        };
        if let Some(why) = failure {
            return Err(invalid(format!(
                "ERR Error compiling script (new function): user_script: {why}"
            )));
        }
        let user = self.user().unwrap_or_default();
        locked(&self.redis.scripts.cache).insert(&user, &digest, source);
        Ok(digest)
    }
}

enum LoadError {
    Invalid(Refused),
    Unavailable(DataError),
}

impl From<LoadError> for Refused {
    fn from(error: LoadError) -> Refused {
        match error {
            LoadError::Invalid(refused) => refused,
            LoadError::Unavailable(error) => error.into(),
        }
    }
}

fn invalid(error: impl Into<Refused>) -> LoadError {
    LoadError::Invalid(error.into())
}

/// Whether a batch is one unconditional call.
fn is_single(batch: &Batch) -> bool {
    batch.calls.len() == 1 && batch.watched.is_empty()
}

fn may_write(batch: &Batch) -> bool {
    batch
        .calls
        .iter()
        .any(|call| call.command.name == "eval" || call.writes())
}

/// By a first line such as `#!lua flags=no-writes`. The other flags allow what is never forbidden here.
fn says_no_writes(source: &[u8]) -> Result<bool, String> {
    const FLAGS: [&str; 6] = [
        "",
        "no-writes",
        "allow-oom",
        "allow-stale",
        "no-cluster",
        "allow-cross-slot-keys",
    ];
    let line = String::from_utf8_lossy(lua::split_shebang(source).0);
    let mut words = line.split_whitespace();
    if let Some(engine) = words.next().filter(|engine| *engine != "#!lua") {
        return Err(format!(
            "ERR Unexpected engine in script shebang: {engine:.100}"
        ));
    }
    for word in words {
        let flags = word
            .strip_prefix("flags=")
            .ok_or_else(|| format!("ERR Unknown lua shebang option: {word:.100}"))?;
        if let Some(flag) = flags.split(',').find(|flag| !FLAGS.contains(flag)) {
            return Err(format!(
                "ERR Unexpected flag in script shebang: {flag:.100}"
            ));
        }
    }
    Ok(line.contains("no-writes"))
}
