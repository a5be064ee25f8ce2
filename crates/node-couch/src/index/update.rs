//! Brings an index up to date from its database's changes.

use std::collections::BTreeMap;
use std::sync::{Arc, MutexGuard, PoisonError};

use futures_util::future::OptionFuture;
use tokio::sync::{Mutex, OwnedMutexGuard, RwLock};
use tokio::time::Instant;

use atoll_core::revisions::{Sequence, keys};
use atoll_core::{ReplicaId, VersionVector};
use atoll_node_data::memory::Pool;
use atoll_node_data::{DataError, Database};
use atoll_store::StoreError;
use atoll_store::engine::EngineError;
use atoll_store::revisions::{Reader, Span, Totals};

use super::definition::Mapped;
use super::failure::Failure;
use super::{Definition, Page, Row, Rows, Scratch};
use crate::error::Error;
use crate::memory::PageMemory;
use crate::shown::{Extras, Opened, PAGE_BYTES};
use crate::{Result, memory, server};

const PAGE: usize = 200;
const LOGGED_BYTES_MAX: usize = 200;

pub(crate) struct Index {
    pub(crate) database: Database,
    pub(crate) definition: Definition,
    scratch: Arc<Scratch>,
    state: Arc<RwLock<State>>,
    /// Held while it is updated.
    turn: Arc<Mutex<()>>,
    /// Set before the turn is released, so that a background update that waits for the turn does not repeat the failure.
    failure: std::sync::Mutex<Option<Failure>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Caller {
    Query { may_be_stale: bool },
    Background,
}

struct State {
    rows: Rows,
    progress: Progress,
}

#[derive(Clone, Default)]
struct Progress {
    /// `None` if the rows are of no use.
    era: Option<Era>,
    since: Sequence,
    /// Of the last change that was read.
    number: u64,
    was_complete: bool,
}

/// While it lasts, a document goes only by a change.
#[derive(Clone, PartialEq)]
struct Era {
    replacements: (ReplicaId, u64),
    drops: Option<VersionVector>,
    emptied: VersionVector,
}

/// What follows a sequence.
struct Changes {
    reached: Progress,
    documents: Vec<Mapped>,
    deleted: Vec<String>,
}

impl Index {
    pub(super) fn new(database: Database, definition: Definition, scratch: Arc<Scratch>) -> Index {
        let state = State {
            rows: scratch.rows(),
            progress: Progress::default(),
        };
        Index {
            database,
            definition,
            scratch,
            state: Arc::new(RwLock::new(state)),
            turn: Arc::default(),
            failure: std::sync::Mutex::default(),
        }
    }

    pub(crate) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Rows) -> Result<T, EngineError> + Send + 'static,
    ) -> Result<T> {
        let state = Arc::clone(&self.state).read_owned().await;
        // The last row of a page can have any size.
        let bytes = (2 * state.rows.row_bytes_max).saturating_sub(memory::UNCOUNTED_BYTES);
        let admitted = self.database.data.memory().admit(Pool::Reads, bytes).await;
        let _memory = admitted.map_err(DataError::from)?;
        let read = self.database.data.work().run(move || read(&state.rows));
        Ok(read.await.map_err(|_| DataError::EndedEarly)??)
    }

    /// The first rows of a span, and the rest of the span.
    pub(crate) async fn page(
        &self,
        span: Span,
        limit: usize,
        memory: &mut PageMemory,
    ) -> Result<(Page, Span)> {
        loop {
            let mut rest: Span = span.clone();
            let found: (Page, Span) = self
                .read(move |rows| Ok((rows.read(&mut rest, limit)?, rest)))
                .await?;
            let bytes: usize = found.0.rows.iter().map(Row::bytes).sum();
            if let Some(found) = memory.keep(found, bytes).await? {
                return Ok(found);
            }
        }
    }

    /// That of the last change that it has read.
    pub(crate) async fn number(&self) -> u64 {
        self.state.read().await.progress.number
    }

    /// The sequence up to which it has read.
    pub(crate) async fn update_seq(&self) -> String {
        let Progress { since, number, .. } = &self.state.read().await.progress;
        since.write(self.database.data.identity().store, *number)
    }

    /// Returns when it has all changes that there are now. With `may_be_stale`, it is enough that it had all once.
    pub(crate) async fn update(&self, may_be_stale: bool) -> Result<()> {
        self.failure().iter_mut().for_each(Failure::record_query);
        self.update_for(Caller::Query { may_be_stale }).await
    }

    /// Like [`Index::update`], but does nothing while the index [is paused](Index::is_paused).
    pub(super) async fn update_in_background(&self) -> Result<()> {
        self.update_for(Caller::Background).await
    }

    /// Whether a failed update keeps the background task from updating the index.
    pub(crate) fn is_paused(&self) -> bool {
        self.failure()
            .is_some_and(|failure| !failure.allows_retry(Instant::now()))
    }

    pub(super) fn has_failed(&self) -> bool {
        self.failure().is_some()
    }

    fn failure(&self) -> MutexGuard<'_, Option<Failure>> {
        self.failure.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn update_for(&self, caller: Caller) -> Result<()> {
        let may_be_stale: bool = caller == Caller::Query { may_be_stale: true };
        let mut goal = self.goal().await?;
        loop {
            let is_reached = |progress: &Progress| {
                progress.covers(&goal)
                    || (may_be_stale && progress.was_complete && progress.era == goal.era)
            };
            let progress: Progress = self.state.read().await.progress.clone();
            // One successful page is not enough: a full disk restarts the build, and its first pages succeed each time.
            if progress.covers(&goal) {
                *self.failure() = None;
            }
            if is_reached(&progress) {
                return Ok(());
            }
            let is_retry: bool =
                caller == Caller::Background && self.has_failed() && !self.is_paused();
            let _retry_turn =
                OptionFuture::from(is_retry.then(|| self.scratch.retry_turn.acquire())).await;
            let turn = Arc::new(Arc::clone(&self.turn).lock_owned().await);
            let progress = self.state.read().await.progress.clone();
            if is_reached(&progress) || (caller == Caller::Background && self.is_paused()) {
                return Ok(());
            }
            let added = self.add_page(progress, Arc::clone(&turn)).await;
            let era: Option<Era> = added.inspect_err(|error| self.record_failure(error))?;
            drop(turn);
            if era != goal.era {
                goal = self.goal().await?;
            }
        }
    }

    /// Adds the rows of the changes that follow `progress`, and returns their era.
    async fn add_page(
        &self,
        progress: Progress,
        turn: Arc<OwnedMutexGuard<()>>,
    ) -> Result<Option<Era>> {
        let Changes {
            reached,
            documents,
            deleted,
        } = self.changes(progress.clone()).await?;
        // `documents` has no reservation until `Definition::rows`, so nothing may wait before that call.
        let era: Option<Era> = reached.era.clone();
        let ids = Vec::from_iter(documents.iter().map(|document| document.id.clone()));
        let mut new = BTreeMap::from_iter(deleted.into_iter().map(|id| (id, Vec::new())));
        let (rows, held) = self.definition.rows(&self.database, documents).await?;
        new.extend(ids.into_iter().zip(rows));
        let fresh = (reached.era != progress.era).then(|| self.scratch.rows());
        let mut state = Arc::clone(&self.state).write_owned().await;
        // It runs to its end also if the client goes away.
        let stored = self.database.data.work().run(move || {
            let _guards = (turn, held);
            state.progress = Progress::default();
            fresh.into_iter().for_each(|fresh| state.rows = fresh);
            state.rows.replace(&new).map(|()| state.progress = reached)
        });
        stored.await.map_err(|_| DataError::EndedEarly)??;
        Ok(era)
    }

    fn record_failure(&self, error: &Error) {
        let mut failure = self.failure();
        if failure.is_none() && error.name != "not_found" {
            tracing::warn!(
                collection = %self.database.collection,
                database = ?self.database.name.as_str(),
                design = ?self.definition.design.as_deref().map(excerpt),
                view = ?excerpt(&self.definition.name),
                error = ?excerpt(&error.reason),
                "index update failed; pausing its background updates"
            );
        }
        *failure = Some(Failure::after(*failure, error, Instant::now()));
    }

    async fn goal(&self) -> Result<Progress> {
        let era = self.era(VersionVector::default());
        let Totals { database, counts } = server::totals(&self.database).await?;
        Ok(Progress {
            era: Some(Era {
                emptied: database.emptied,
                ..era
            }),
            since: counts.last,
            ..Progress::default()
        })
    }

    fn era(&self, emptied: VersionVector) -> Era {
        let (data, collection) = (&self.database.data, &self.database.collection);
        Era {
            replacements: data.replacements(),
            drops: (data.catalog().dropped.drops.0.get(collection)).map(|drops| drops.dots.clone()),
            emptied,
        }
    }

    /// From the beginning, if the era has ended.
    async fn changes(&self, progress: Progress) -> Result<Changes> {
        let era = self.era(VersionVector::default());
        let includes_designs = self.definition.includes_designs;
        let extras = Extras::for_functions(self.definition.has_local_seq);
        let read = self.database.read(move |reader| {
            let era = Some(Era {
                emptied: reader.totals.database.emptied.clone(),
                ..era.clone()
            });
            let from = if progress.era == era {
                progress.clone()
            } else {
                Progress {
                    era,
                    ..Progress::default()
                }
            };
            Ok(Changes::read(reader, from, &extras, includes_designs)?)
        });
        Ok(read.await?)
    }
}

impl Progress {
    fn covers(&self, goal: &Progress) -> bool {
        let lasts = goal.since.positions();
        self.era == goal.era && lasts.iter().all(|last| self.since.covers(*last))
    }
}

impl Changes {
    fn read(
        reader: &Reader<'_>,
        mut reached: Progress,
        extras: &Extras,
        includes_designs: bool,
    ) -> Result<Changes, StoreError> {
        let (mut documents, mut deleted, mut bytes) = (Vec::new(), Vec::new(), 0);
        let changes = reader.changes(&reached.since, false, PAGE)?;
        let mut is_last = changes.len() < PAGE;
        for change in changes {
            if bytes > PAGE_BYTES {
                is_last = false;
                break;
            }
            reached.since.set(change.position);
            reached.number = change.number;
            let Some(document) = change
                .document
                .filter(|one| includes_designs || !one.id().starts_with(keys::DESIGN))
            else {
                continue;
            };
            let (id, opened) = (document.id().to_owned(), Opened::new(reader, document));
            match opened
                .winner(extras)?
                .filter(|_| !opened.document.winner.is_deleted)
            {
                Some(shown) => {
                    bytes += shown.bytes();
                    documents.push(Mapped {
                        id,
                        json: shown.text(),
                    });
                }
                None => deleted.push(id),
            }
        }
        if is_last {
            let counts = &reader.totals.counts;
            counts
                .last
                .positions()
                .iter()
                .for_each(|last| reached.since.raise(*last));
            (reached.number, reached.was_complete) = (counts.changes, true);
        }
        Ok(Changes {
            reached,
            documents,
            deleted,
        })
    }
}

/// Users choose names and error messages of any length.
fn excerpt(text: &str) -> &str {
    &text[..text.floor_char_boundary(LOGGED_BYTES_MAX)]
}
