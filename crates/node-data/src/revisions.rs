//! The databases of a collection of type Revisions.

use tokio::sync::watch;

use atoll_core::revisions::keys::Name;
use atoll_core::revisions::{Answer, Change};
use atoll_core::{CollectionName, Key};
use atoll_store::StoreError;
use atoll_store::engine::{Budgeted, Read};
use atoll_store::revisions::{self, Reader, Span, Totals};

use super::{Data, DataError, Write};

/// A database, which need not exist.
#[derive(Clone)]
pub struct Database {
    pub data: Data,
    pub collection: CollectionName,
    pub name: Name,
}

impl Data {
    pub async fn databases(
        &self,
        collection: CollectionName,
        span: Span,
        limit: usize,
    ) -> Result<Vec<(Name, Totals)>, DataError> {
        Ok(self
            .read_items(
                limit,
                move |read| revisions::databases(read, &collection, &span, limit),
                Ok,
            )
            .await?
            .0)
    }
}

impl Database {
    /// Reads one snapshot. If that takes long, it is begun again on another thread.
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl Fn(&Reader<'_>) -> Result<T, DataError> + Send + 'static,
    ) -> Result<T, DataError> {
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
                Budgeted::attempt(&*node.engine, node.surroundings.work.deadline(), &read)
            })
        };
        match node.published.if_unchanged(at_once) {
            Some((Ok(Some(answer)), _)) => answer?,
            _ => Box::pin(self.data.run(move |data| data.snapshot(read)?.0)).await,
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
            .answers)
    }

    /// See `pacing`.
    pub(crate) async fn room_for_chunks(&self) {
        self.data.node().room_for_chunks().await;
    }

    pub fn subscribe(&self) -> watch::Receiver<()> {
        self.data
            .node()
            .published
            .waiters
            .subscribe((self.collection.clone(), self.name.clone()))
    }
}
