//! The number of keys and bytes in collections.
//!
//! Requests drive the counting: each continues for a bounded time where the last one stopped. Writes pay nothing, and neither does a
//! store that nobody looks at.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use atoll_core::permission::Verb;
use atoll_core::{CollectionName, Timestamp};
use atoll_store::census::Census;

use super::{Data, DataError, Retains};

const COUNTING_TIME: Duration = Duration::from_millis(250);
/// An expensive count is reused for this many times its cost.
const REST_FACTOR: u32 = 20;
/// A partial count starts again if no request has continued it for this long.
const ABANDONED_AFTER: Duration = Duration::from_secs(600);

/// The size of a collection.
pub struct Size {
    pub keys: u64,
    pub bytes: u64,
    /// The time since the count finished. `None` if the figures are lower bounds from an unfinished count.
    pub age: Option<Duration>,
    /// Whether another request would continue a count.
    pub is_counting: bool,
}

#[derive(Default)]
pub(super) struct Sizes(Mutex<BTreeMap<CollectionName, Counts>>);

#[derive(Clone, Default)]
struct Counts {
    finished: Option<Count>,
    partial: Option<Count>,
    last_drop: Option<Timestamp>,
}

#[derive(Clone)]
struct Count {
    census: Census,
    cost: Duration,
    updated: Instant,
}

impl Sizes {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<CollectionName, Counts>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Counts {
    fn is_due(&self) -> bool {
        self.finished.as_ref().is_none_or(|count| {
            count.cost < COUNTING_TIME / 4 || count.updated.elapsed() >= count.cost * REST_FACTOR
        })
    }

    fn size(&self) -> Size {
        // A collection may have outgrown its last count.
        let partial = self.partial.as_ref();
        let finished = self
            .finished
            .as_ref()
            .filter(|old| partial.is_none_or(|new| new.census.bytes <= old.census.bytes));
        let (keys, bytes) = finished
            .or(partial)
            .map_or((0, 0), |count| (count.census.keys, count.census.bytes));
        Size {
            keys,
            bytes,
            age: finished.map(|count| count.updated.elapsed()),
            is_counting: partial.is_some() || finished.is_none(),
        }
    }
}

impl Data {
    /// The sizes of those collections that the caller may read entirely, or administers.
    pub async fn sizes(
        &self,
        mut names: Vec<CollectionName>,
    ) -> Result<BTreeMap<CollectionName, Result<Size, DataError>>, DataError> {
        self.check_whole()?;
        if let Some(standing) = self.bounds()?.filter(|it| it.administration.is_none()) {
            names.retain(|name| standing.rights.allows(Verb::Read, name.as_str(), ""));
        }
        let (catalog, until) = (self.catalog(), Instant::now() + COUNTING_TIME);
        self.0
            .sizes
            .lock()
            .retain(|name, _| catalog.collections.contains_key(name));
        // Those that have waited longest come first, so that all make progress.
        names.sort_by_cached_key(|name| {
            let counts = self.counts_of(name);
            counts
                .partial
                .or(counts.finished)
                .map(|count| count.updated)
        });
        let (mut queue, mut sizes) = (VecDeque::from(names), BTreeMap::new());
        while let Some(name) = queue.pop_front() {
            let mut counts = self.counts_of(&name);
            if Instant::now() < until && counts.is_due() {
                if let Err(error) = Box::pin(self.count_more(&name, &mut counts)).await {
                    sizes.insert(name, Err(error));
                    continue;
                }
                self.0.sizes.lock().insert(name.clone(), counts.clone());
                queue.extend(counts.partial.is_some().then(|| name.clone()));
            }
            sizes.insert(name, Ok(counts.size()));
        }
        Ok(sizes)
    }

    fn counts_of(&self, name: &CollectionName) -> Counts {
        let catalog = self.catalog();
        let drops = catalog.dropped.drops.0.get(name);
        let last_drop = drops.and_then(|drops| drops.all.iter().map(|one| one.time).max());
        let known = self.0.sizes.lock().get(name).cloned();
        known
            .filter(|counts| counts.last_drop == last_drop)
            .unwrap_or(Counts {
                last_drop,
                ..Counts::default()
            })
    }

    async fn count_more(
        &self,
        name: &CollectionName,
        counts: &mut Counts,
    ) -> Result<(), DataError> {
        let partial = counts
            .partial
            .take()
            .filter(|count| count.updated.elapsed() < ABANDONED_AFTER);
        let (start, cost) = partial
            .map(|count| (count.census, count.cost))
            .unwrap_or_default();
        let (name, began) = (name.clone(), Instant::now());
        let step = self.long_read(
            Retains::PAGE,
            move |data, read| {
                let (catalog, mut census) = (data.catalog(), start.clone());
                let is_done = match catalog.lens(&name) {
                    Some(lens) => census.step(read, &lens, data.node().time().expiry_time())?,
                    None => true,
                };
                Ok((census, is_done))
            },
            |_, counted, _| Ok(counted),
        );
        let (census, is_done) = step.await?;
        let count = Count {
            census,
            cost: cost + began.elapsed(),
            updated: Instant::now(),
        };
        if is_done {
            counts.finished = Some(count);
        } else {
            counts.partial = Some(count);
        }
        Ok(())
    }
}
