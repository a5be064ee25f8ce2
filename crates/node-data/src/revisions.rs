//! The databases of a collection of type Revisions.

use tokio::sync::watch;

use atoll_core::permission::Verb;
use atoll_core::revisions::keys::Name;
use atoll_core::revisions::{Answer, Change};
use atoll_core::{CollectionName, Key};
use atoll_store::StoreError;
use atoll_store::engine::Read;
use atoll_store::revisions::{self, Reader, Span, Totals};

use super::{Data, DataError, Retains, Write};

/// A database, which need not exist.
#[derive(Clone)]
pub struct Database {
    pub data: Data,
    pub collection: CollectionName,
    pub name: Name,
}

impl Data {
    /// Those of a page that the caller may read. Moves `span` past it, and answers whether another may follow.
    pub async fn databases(
        &self,
        collection: CollectionName,
        span: &mut Span,
        limit: usize,
    ) -> Result<(Vec<(Name, Totals)>, bool), DataError> {
        let (bounds, name, asked) = (self.bounds()?, collection.clone(), span.clone());
        let read = self.read_items(
            limit,
            move |read| revisions::databases(read, &name, &asked, limit),
            Ok,
        );
        let (mut page, _) = read.await?;
        let goes_on = page
            .get(limit - 1)
            .map(|(last, _)| span.pass(last.key().as_bytes()))
            .is_some();
        if let Some(standing) = bounds {
            page.retain(|(name, _)| {
                standing
                    .rights
                    .allows(Verb::Read, collection.as_str(), name.key().as_str())
            });
        }
        Ok((page, goes_on))
    }
}

impl Database {
    /// Refuses what the caller may not do with all of it.
    pub fn check(&self, verb: Verb) -> Result<(), DataError> {
        self.data
            .check_right(verb, &self.collection, self.name.key().as_str())
    }

    /// The same database for what the node derives from it for all its readers, and keeps beyond this one's rights.
    pub fn for_all_readers(&self) -> Result<Database, DataError> {
        self.check(Verb::Read)?;
        Ok(Database {
            data: self.data.as_node(),
            ..self.clone()
        })
    }

    /// Reads one snapshot. If that takes long, it is begun again on another thread.
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl Fn(&Reader<'_>) -> Result<T, DataError> + Send + 'static,
    ) -> Result<T, DataError> {
        self.check(Verb::Read)?;
        let (collection, name) = (self.collection.clone(), self.name.clone());
        let read = move |state: &dyn Read| {
            Ok::<_, StoreError>(
                Reader::open(state, &collection, name.clone())?
                    .map_or(Err(DataError::NoDatabase), |reader| read(&reader)),
            )
        };
        let node = self.data.node();
        let at_once = || {
            self.data.check_whole().map(|()| {
                self.data.0.record_loads.attempt(
                    &*node.raft().engine,
                    node.host().surroundings.work.deadline(),
                    &read,
                )
            })
        };
        match node.raft().published.if_unchanged(at_once) {
            Some((Ok(Some(answer)), _)) => answer?,
            _ => {
                Box::pin(self.data.long_read(
                    Retains::PAGE,
                    move |_, state| read(state),
                    |_, answer, _| answer,
                ))
                .await
            }
        }
    }

    /// Commits one entry. No key may come twice.
    pub async fn write(&self, changes: Vec<(Key, Change)>) -> Result<Vec<Answer>, DataError> {
        let intents = changes
            .into_iter()
            .map(|(key, change)| change.intent(self.collection.clone(), key))
            .collect();
        Ok(Box::pin(self.data.write(Write::of(intents)))
            .await
            .result?
            .written
            .output
            .into_answers())
    }

    /// See `pacing`.
    pub(crate) async fn room_for_chunks(&self) {
        self.data.node().room_for_chunks().await;
    }

    pub fn subscribe(&self) -> watch::Receiver<()> {
        self.data
            .node()
            .raft()
            .published
            .waiters
            .subscribe((self.collection.clone(), self.name.clone()))
    }
}
