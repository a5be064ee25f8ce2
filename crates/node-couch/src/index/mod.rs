//! The views and Mango indexes of one node. They are derived from the changes, and are no part of the replicated state.
//!
//! An index is built when it is first asked, and from then on follows its database.

mod definition;
mod failure;
mod rows;
mod update;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{OnceCell, Semaphore, oneshot};

use atoll_core::CollectionName;
use atoll_core::revisions::{Rev, keys};
use atoll_node_data::{DataError, Database};
use atoll_store::engine::Engine;

pub(crate) use self::definition::{Definition, Fields, Mapper};
pub(crate) use self::rows::{Page, Row, Rows, Stretch};
pub(crate) use self::update::Index;
use crate::Result;
use crate::design::Design;
use crate::error::Error;

/// Beyond so many, the one is given up that was not asked for longest.
const INDEXES_MAX: usize = 1000;
/// Changes are gathered for so long, unless a query needs them.
const PAUSE: Duration = Duration::from_secs(1);
/// A collection that is dropped wakes nobody.
const LOOKS_EVERY: Duration = Duration::from_mins(1);

#[derive(Default)]
pub(crate) struct Indexes {
    scratch: OnceCell<Arc<Scratch>>,
    kept: Mutex<BTreeMap<Name, Kept>>,
    uses: AtomicU64,
}

struct Scratch {
    engine: Arc<dyn Engine>,
    numbers: AtomicU64,
    /// Background retries take turns, because indexes that failed for each other's memory would fail together again.
    retry_turn: Semaphore,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Name {
    collection: CollectionName,
    database: keys::Name,
    design: Option<String>,
    view: String,
}

struct Kept {
    index: Arc<Index>,
    last_use: u64,
    definition_bytes: usize,
    /// Its task ends when this is dropped.
    _follows: oneshot::Sender<()>,
}

impl Scratch {
    fn rows(&self) -> Rows {
        Rows::new(
            Arc::clone(&self.engine),
            self.numbers.fetch_add(1, Ordering::Relaxed),
        )
    }
}

impl Name {
    fn of(database: &Database, definition: &Definition) -> Name {
        Name {
            collection: database.collection.clone(),
            database: database.name.clone(),
            design: definition.design.clone(),
            view: definition.name.clone(),
        }
    }
}

impl Indexes {
    /// It may be empty yet: see [`Index::update`].
    pub(crate) async fn get(
        self: &Arc<Self>,
        database: &Database,
        definition: &Definition,
    ) -> Result<Arc<Index>> {
        let scratch = self.scratch.get_or_try_init(|| open(database)).await?;
        let (name, mut kept) = (Name::of(database, definition), self.kept());
        let last_use = self.uses.fetch_add(1, Ordering::Relaxed);
        if let Some(known) = kept
            .get_mut(&name)
            .filter(|known| known.index.definition == *definition)
        {
            known.last_use = last_use;
            return Ok(Arc::clone(&known.index));
        }
        let index = Arc::new(Index::new(
            database.for_all_readers()?,
            definition.clone(),
            Arc::clone(scratch),
        ));
        let (follows, given_up) = oneshot::channel();
        kept.insert(
            name,
            Kept {
                index: Arc::clone(&index),
                last_use,
                definition_bytes: definition.bytes(),
                _follows: follows,
            },
        );
        let bytes_max = database.data.memory().plan().request_bytes_max() / 8;
        while kept.len() > INDEXES_MAX
            || (kept.len() > 1
                && kept.values().map(|one| one.definition_bytes).sum::<usize>() > bytes_max)
        {
            let oldest = kept.values().map(|one| one.last_use).min();
            kept.retain(|_, one| Some(one.last_use) != oldest);
        }
        let (indexes, followed) = (Arc::clone(self), Arc::clone(&index));
        database.data.spawn(async move {
            tokio::select! {
                biased;
                _ = given_up => {}
                () = Box::pin(follow(&followed)) => indexes.kept().retain(|_, one| !Arc::ptr_eq(&one.index, &followed)),
            }
        });
        Ok(index)
    }

    /// If this node has it.
    pub(crate) fn known(&self, database: &Database, definition: &Definition) -> Option<Arc<Index>> {
        let kept = self.kept();
        let known = kept.get(&Name::of(database, definition))?;
        (known.index.definition == *definition).then(|| Arc::clone(&known.index))
    }

    fn kept(&self) -> MutexGuard<'_, BTreeMap<Name, Kept>> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn open(database: &Database) -> Result<Arc<Scratch>> {
    let data = database.data.clone();
    let engine = database.data.work().run(move || data.scratch()).await;
    let engine = engine.map_err(|_| DataError::EndedEarly)?.map_err(|why| {
        tracing::error!(%why, "cannot open the storage engine for views");
        Error::new(
            500,
            "internal_server_error",
            "this node cannot store view indexes; check the node's log",
        )
    })?;
    Ok(Arc::new(Scratch {
        engine,
        numbers: AtomicU64::new(0),
        retry_turn: Semaphore::new(1),
    }))
}

/// Until its database or its definition is gone, or its design document cannot be read on this node.
async fn follow(index: &Index) {
    let mut changed = index.database.subscribe();
    let mut checked: Option<Rev> = None;
    loop {
        tokio::time::sleep(PAUSE).await;
        changed.mark_unchanged();
        let updated = match is_defined(index, &mut checked).await {
            Ok(true) => index.update_in_background().await,
            Err(error) if error.is_temporary() => Err(error),
            Ok(false) | Err(_) => return,
        };
        // No change signals the end of a pause.
        let wait: Duration = if updated.is_err() || index.has_failed() {
            failure::PAUSE_MIN
        } else {
            LOOKS_EVERY
        };
        // The next query meets any other failure itself.
        if updated.is_err_and(|error| error.name == "not_found")
            || matches!(
                tokio::time::timeout(wait, changed.changed()).await,
                Ok(Err(_))
            )
        {
            return;
        }
    }
}

/// Parsing a design document can take much memory, so `checked` keeps the last revision that is known to define the index.
async fn is_defined(
    Index {
        database,
        definition,
        ..
    }: &Index,
    checked: &mut Option<Rev>,
) -> Result<bool> {
    let Some(id) = &definition.design else {
        return Ok(true);
    };
    if checked.is_some() && Design::current_rev(database, id).await? == *checked {
        return Ok(true);
    }
    let design = Design::read(database, id).await?;
    checked.clone_from(&design.rev);
    Ok(Definition::of(&design, &definition.name).is_ok_and(|now| now == *definition))
}
