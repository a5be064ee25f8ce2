//! The texts of a collection of type Text.

use atoll_core::intent::Rejection;
use atoll_core::permission::Verb;
use atoll_core::text::{Change, Notice};
use atoll_core::{CollectionName, DataType, Key, VersionVector};
use atoll_store::texts::Reader;

use super::{Data, DataError, Retains, Write, lens};
use atoll_node_host::memory::{Pool, Reservation};
use atoll_node_host::subscribers::Subscription;

/// A text, which need not exist.
#[derive(Clone)]
pub struct Text {
    pub data: Data,
    pub collection: CollectionName,
    pub key: Key,
}

impl Data {
    /// Refuses a collection of another type, by what the region's leader knows.
    pub async fn check_has_texts(&self, collection: &CollectionName) -> Result<(), DataError> {
        self.check_current(|data| data.check_concerned(Verb::Read, collection))
            .await?;
        if !self.node().catalog().has_texts(collection) {
            self.catch_up().await?;
            self.check_complete()?;
        }
        match lens(&self.node().catalog(), collection)?.spec.data_type {
            DataType::Text => Ok(()),
            other => Err(Rejection::TypeMismatch(format!(
                "collection {collection} is of type {}, not Text",
                other.name()
            ))
            .into()),
        }
    }
}

impl Text {
    /// Refuses what the caller may not do with it.
    pub fn check(&self, verb: Verb) -> Result<(), DataError> {
        self.data
            .check_right(verb, &self.collection, self.key.as_str())
    }

    /// The same text for what the node does for all its readers, and goes on with beyond this one's rights.
    pub fn for_all_readers(&self) -> Result<Text, DataError> {
        self.check(Verb::Read)?;
        Ok(Text {
            data: self.data.as_node(),
            ..self.clone()
        })
    }

    pub fn name(&self) -> (CollectionName, Key) {
        (self.collection.clone(), self.key.clone())
    }

    /// Reads one snapshot, away from the threads that serve requests.
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Reader<'_>) -> Result<T, DataError> + Send + 'static,
    ) -> Result<(T, VersionVector), DataError> {
        self.check(Verb::Read)?;
        let (collection, key) = self.name();
        let reading = self
            .data
            .long_read_once(Retains::Response, move |_, state| {
                Ok(read(&Reader::open(state, &collection, &key)?))
            });
        let (answer, vector) = Box::pin(reading).await?;
        Ok((answer?, vector))
    }

    /// Commits one entry. It waits for [`Pool::Requests`], so the caller may hold only the memory of the `upload`.
    pub async fn write(
        &self,
        changes: Vec<(Key, Change)>,
        upload: Option<Reservation>,
    ) -> Result<(), DataError> {
        let intents = changes
            .into_iter()
            .map(|(key, change)| change.intent(self.collection.clone(), key));
        let write = Write::of(intents.collect());
        let bytes = write.request.size();
        let waiting = upload.unwrap_or_else(|| self.data.memory().charge(Pool::Clients, bytes));
        let _memory = self.data.admit_write(bytes, Some(waiting)).await?;
        self.data.write(write).await.result.map(drop)
    }

    /// Ends when updates may have come without a notice: too many at once, or with a whole state.
    pub fn subscribe(&self) -> Subscription<(CollectionName, Key), Notice> {
        self.data
            .node()
            .raft()
            .published
            .texts
            .subscribe(self.name())
    }
}
