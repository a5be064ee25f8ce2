//! Runs users' functions away from the threads that serve requests, two at a time, and remembers the results of merges.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Semaphore;

use atoll_api::node_config::Functions as Setting;
use atoll_core::intent::Rejection;
use atoll_core::merge::Plan;
use atoll_core::state::SlotName;
use atoll_core::view::Lens;
use atoll_core::{CollectionSpec, Value};
use atoll_functions::Failure;

use super::{Data, DataError};

const ENGINES: usize = 2;
/// For a free engine and its result.
const RESULT_WITHIN: Duration = Duration::from_secs(10);
/// Of each of the cache's two generations.
const GENERATION_BYTES: usize = 2 << 20;
/// What a result takes beside its value, also for a failure.
const RESULT_BYTES: usize = 256;

/// The merged value; `None` if the function declines; or why it has failed.
pub(crate) type Merged = Result<Option<Value>, String>;

/// Digests of the source and of the arguments.
type Call = (u128, u128);

pub(crate) struct Functions {
    engines: Arc<Semaphore>,
    cache: Mutex<Cache>,
}

#[derive(Default)]
struct Cache {
    young: HashMap<Call, Merged>,
    old: HashMap<Call, Merged>,
    young_bytes: usize,
}

impl Default for Functions {
    fn default() -> Self {
        Functions {
            engines: Arc::new(Semaphore::new(ENGINES)),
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

    fn insert(&mut self, call: Call, merged: Merged) {
        if self.young_bytes > GENERATION_BYTES {
            *self = Cache {
                old: std::mem::take(&mut self.young),
                ..Cache::default()
            };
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

/// Refuses a function that cannot be used. This runs the source's top level, so it may take a moment.
pub fn check(setting: Setting, specs: &[CollectionSpec]) -> Result<(), String> {
    for CollectionSpec { name, rules, .. } in specs {
        match (&rules.merge, setting) {
            (None, _) => {}
            (Some(_), Setting::Off) => {
                return Err(format!(
                    "collection {name} has a merge function, but this node's configuration file sets `functions: Off`"
                ));
            }
            (Some(source), Setting::On) => atoll_functions::check(source)
                .map_err(|why| format!("conflicts.merge.source of {name}: {why}"))?,
        }
    }
    Ok(())
}

impl Data {
    /// The same, away from the threads that serve requests.
    pub async fn check_functions(&self, specs: Vec<CollectionSpec>) -> Result<(), Rejection> {
        let setting = self.node().config().functions;
        let checked = self.work().run(move || check(setting, &specs)).await;
        checked
            .unwrap_or_else(|error| Err(error.to_string()))
            .map_err(Rejection::InvalidValue)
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
                    None => {
                        let run = tokio::time::timeout(
                            RESULT_WITHIN,
                            self.run_function(call, Arc::clone(source), arguments.clone()),
                        );
                        run.await.ok().flatten().ok_or(DataError::FunctionsBusy)?
                    }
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

    /// Runs a design document's function when an engine is free.
    pub async fn in_engine<T: Send + 'static>(
        &self,
        run: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, DataError> {
        if self.node().config().functions == Setting::Off {
            return Err(Rejection::InvalidValue("cannot run the design document's function: this node's configuration file sets `functions: Off`".into()).into());
        }
        let run = async {
            let engine = Arc::clone(&self.0.functions.engines)
                .acquire_owned()
                .await
                .ok()?;
            Some(self.work().run(move || (run(), engine)).await.ok()?.0)
        };
        tokio::time::timeout(RESULT_WITHIN, run)
            .await
            .ok()
            .flatten()
            .ok_or(DataError::FunctionsBusy)
    }

    async fn run_function(
        &self,
        call: Call,
        source: Arc<str>,
        arguments: String,
    ) -> Option<Merged> {
        let engine = Arc::clone(&self.0.functions.engines)
            .acquire_owned()
            .await
            .ok()?;
        if let Some(merged) = self.0.functions.cache().get(call) {
            return Some(merged);
        }
        // The engine stays taken if the reader goes away.
        let run = move || (atoll_functions::merge(&source, &arguments), engine);
        let (result, _engine) = self.work().run(run).await.ok()?;
        let is_final = result != Err(Failure::Time);
        let merged = result
            .map(|json| json.map(Value::json))
            .map_err(|why| why.to_string());
        if is_final {
            self.0.functions.cache().insert(call, merged.clone());
        }
        Some(merged)
    }
}

fn digest(text: &str) -> u128 {
    twox_hash::XxHash3_128::oneshot(text.as_bytes())
}
