//! Runs users' functions in worker processes, and remembers the results of merges.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::de::DeserializeOwned;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use atoll_api::node_config::Functions as Setting;
use atoll_core::intent::Rejection;
use atoll_core::merge::Plan;
use atoll_core::state::SlotName;
use atoll_core::view::Lens;
use atoll_core::{CollectionSpec, Value};
pub use atoll_functions::PROGRAM;
use atoll_functions::design::{Outcome, Source};
use atoll_functions::{Failure, Job};

use super::workers::{self, Queue};
use super::{Data, DataError};

const ENGINES: usize = 2;
const ENGINE_WITHIN: Duration = Duration::from_secs(10);
/// A call that has timed out is not repeated for this long, so its readers cannot occupy the engines.
const TIMEOUT_BACKOFF: Duration = Duration::from_secs(60);
/// Of each of the cache's two generations.
const GENERATION_BYTES: usize = 2 << 20;
/// What a result takes beside its value, also for a failure.
const RESULT_BYTES: usize = 256;

/// The merged value; `None` if the function declines; or why it has failed.
pub(crate) type Merged = Result<Option<Value>, String>;

/// Digests of the source and of the arguments.
type Call = (u128, u128);

pub(crate) struct Functions {
    /// Readers wait here and then check the cache again, so a popular key is not merged once for each reader.
    engines: Semaphore,
    cache: Mutex<Cache>,
}

#[derive(Default)]
struct Cache {
    young: HashMap<Call, Merged>,
    old: HashMap<Call, Merged>,
    young_bytes: usize,
    timeouts: HashMap<Call, Instant>,
}

impl Default for Functions {
    fn default() -> Self {
        Functions {
            engines: Semaphore::new(ENGINES),
            cache: Mutex::default(),
        }
    }
}

impl Functions {
    fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Cache {
    fn get(&mut self, call: Call) -> Option<Merged> {
        if let Some(merged) = self.old.remove(&call) {
            self.insert(call, merged);
        }
        self.young.get(&call).cloned()
    }

    fn has_timed_out(&mut self, call: Call) -> bool {
        self.timeouts.retain(|_, at| at.elapsed() < TIMEOUT_BACKOFF);
        self.timeouts.contains_key(&call)
    }

    fn insert(&mut self, call: Call, merged: Merged) {
        if self.young_bytes > GENERATION_BYTES {
            (self.old, self.young_bytes) = (std::mem::take(&mut self.young), 0);
        }
        self.young_bytes += RESULT_BYTES
            + merged
                .iter()
                .flatten()
                .map(|value| value.data.len())
                .sum::<usize>();
        self.young.insert(call, merged);
    }
}

/// Rejects an unusable merge function at startup. Runs the top level of each source, and blocks meanwhile.
pub fn check(setting: Setting, specs: &[CollectionSpec]) -> Result<(), String> {
    for spec in specs {
        let Some(job) = check_job(setting, spec)? else {
            continue;
        };
        // A node that cannot start workers still serves all other requests.
        let output = workers::run_at_startup(&PROGRAM, &job.encode());
        if let Some(Err(why)) = Job::result::<()>(output) {
            return Err(invalid_source(spec, &why));
        }
    }
    Ok(())
}

fn check_job(setting: Setting, spec: &CollectionSpec) -> Result<Option<Job<'_>>, String> {
    match (spec.rules.merge.as_deref(), setting) {
        (None, _) => Ok(None),
        (Some(_), Setting::Off) => Err(format!(
            "collection {} has a merge function, but this node's configuration file sets `functions: Off`",
            spec.name
        )),
        (Some(source), Setting::On) => Ok(Some(Job::Check(source.into()))),
    }
}

fn invalid_source(spec: &CollectionSpec, why: &Failure) -> String {
    format!("conflicts.merge.source of {}: {why}", spec.name)
}

impl Data {
    /// Like [`check`], on a running node.
    pub async fn check_functions(&self, specs: &[CollectionSpec]) -> Result<(), DataError> {
        let setting = self.node().config().functions;
        for spec in specs {
            let job = check_job(setting, spec).map_err(Rejection::InvalidValue)?;
            let Some(input) = job.map(|job| job.encode()) else {
                continue;
            };
            let checked = self.run_javascript::<()>(Queue::Merges, input).await?;
            checked.map_err(|why| Rejection::InvalidValue(invalid_source(spec, &why)))?;
        }
        Ok(())
    }

    /// What a function makes of one slot.
    pub(crate) async fn merge_slot(
        &self,
        lens: &Lens<'_>,
        at: &SlotName,
        plan: Option<&Plan>,
    ) -> Result<Merged, DataError> {
        let (collection, Some(source)) = (&at.collection, &lens.spec.rules.merge) else {
            return Ok(Ok(None));
        };
        let arguments = plan.map(|plan| plan.arguments(lens, &at.key, &at.path));
        let merged = match (&arguments, self.node().config().functions) {
            (_, Setting::Off) => Err("this node's configuration file sets `functions: Off`".into()),
            (None, _) => Err("the common ancestor of the versions is no longer available".into()),
            (Some(None), _) => Err("a version is not JSON".into()),
            (Some(Some(arguments)), _) => {
                let call = (digest(source), digest(arguments));
                let known = self.0.functions.cache().get(call);
                match known {
                    Some(merged) => merged,
                    None => self.run_function(call, source, arguments).await?,
                }
            }
        };
        // A preview is no failure of the store.
        let is_declared = || {
            self.node()
                .raft()
                .published
                .catalog()
                .collections
                .get(collection)
                .is_some_and(|spec| spec.rules.merge.as_ref() == Some(source))
        };
        if merged.is_err() && is_declared() {
            self.node().metrics().merge_failed(collection.as_str());
        }
        Ok(merged)
    }

    /// Calls a design document's function for the first few of `calls`, and for at least one.
    pub async fn run_design(
        &self,
        source: &Source,
        calls: &[String],
    ) -> Result<Result<Vec<Outcome>, Failure>, DataError> {
        if self.node().config().functions == Setting::Off {
            return Err(Rejection::InvalidValue("cannot run the design document's function: this node's configuration file sets `functions: Off`".into()).into());
        }
        let input = Job::Design(Cow::Borrowed(source), Cow::Borrowed(calls)).encode();
        self.run_javascript(Queue::DesignFunctions, input).await
    }

    async fn run_javascript<T: DeserializeOwned>(
        &self,
        queue: Queue,
        input: Vec<u8>,
    ) -> Result<Result<T, Failure>, DataError> {
        let output = self.run_isolated(queue, PROGRAM, input).await?;
        Job::result(output).ok_or(DataError::FunctionsBusy)
    }

    async fn run_function(
        &self,
        call: Call,
        source: &str,
        arguments: &str,
    ) -> Result<Merged, DataError> {
        let waiting = tokio::time::timeout(ENGINE_WITHIN, self.0.functions.engines.acquire());
        let _engine = waiting.await.map_err(|_| DataError::FunctionsBusy)?;
        if let Some(merged) = self.0.functions.cache().get(call) {
            return Ok(merged);
        }
        if self.0.functions.cache().has_timed_out(call) {
            return Ok(Err(Failure::Time.to_string()));
        }
        let input = Job::Merge(source.into(), arguments.into()).encode();
        let result = self
            .run_javascript::<Option<String>>(Queue::Merges, input)
            .await?;
        let is_final = result != Err(Failure::Time);
        let merged = result
            .map(|json| json.map(Value::json))
            .map_err(|why| why.to_string());
        let mut cache = self.0.functions.cache();
        if is_final {
            cache.insert(call, merged.clone());
        } else {
            cache.timeouts.insert(call, Instant::now());
        }
        Ok(merged)
    }
}

fn digest(text: &str) -> u128 {
    twox_hash::XxHash3_128::oneshot(text.as_bytes())
}
