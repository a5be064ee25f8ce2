//! Objects in a folder, on a server or in memory.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{Error, ObjectMeta, ObjectStore, ObjectStoreExt as _, PutMode};

use atoll_api::manifest::ArchiveUrl;

use crate::error::ArchiveError;
use crate::seal::OBJECT_BYTES_MAX;
use crate::server::{self, Patience};
use crate::variables::Variables;

pub(crate) struct Bucket {
    store: Arc<dyn ObjectStore>,
    /// The time that the bucket gave the last object which was written, and when that was.
    clock: Mutex<Option<(u64, Instant)>>,
}

/// An object as a listing has it.
pub(crate) struct Listed {
    pub(crate) name: String,
    pub(crate) changed_ms: u64,
}

struct Object {
    bytes: Bytes,
    changed_ms: u64,
}

impl Bucket {
    /// Asks no server yet.
    pub(crate) fn open(
        url: &ArchiveUrl,
        variables: &Variables,
        patience: Patience,
    ) -> Result<Bucket, ArchiveError> {
        Ok(Bucket {
            store: server::client(url, variables, patience)?,
            clock: Mutex::default(),
        })
    }

    pub(crate) fn in_memory() -> Bucket {
        Bucket {
            store: Arc::new(InMemory::new()),
            clock: Mutex::default(),
        }
    }

    /// Goes on with what another client of this bucket has read of its clock.
    pub(crate) fn with_clock_of(self, other: &Bucket) -> Bucket {
        Bucket {
            clock: Mutex::new(other.now_ms().map(|now_ms| (now_ms, Instant::now()))),
            ..self
        }
    }

    /// What the bucket's clock shows; `None` until something is written.
    pub(crate) fn now_ms(&self) -> Option<u64> {
        let (then_ms, at) = (*self.clock.lock().unwrap_or_else(PoisonError::into_inner))?;
        Some(then_ms + u64::try_from(at.elapsed().as_millis()).ok()?)
    }

    /// `None` when it is not there.
    pub(crate) async fn get(&self, name: &str) -> Result<Option<Bytes>, ArchiveError> {
        self.get_within(name, OBJECT_BYTES_MAX).await
    }

    /// Fails without downloading an object over `bytes_max`.
    pub(crate) async fn get_within(
        &self,
        name: &str,
        bytes_max: usize,
    ) -> Result<Option<Bytes>, ArchiveError> {
        Ok(self
            .object(name, bytes_max)
            .await?
            .map(|object| object.bytes))
    }

    /// When an object was written; `None` when it is not there.
    pub(crate) async fn changed_ms(&self, name: &str) -> Result<Option<u64>, ArchiveError> {
        Ok(self
            .object(name, OBJECT_BYTES_MAX)
            .await?
            .map(|object| object.changed_ms))
    }

    /// Writes an object, and reads it back. With [`PutMode::Create`], other bytes under that name are
    /// [`ArchiveError::Overtaken`].
    pub(crate) async fn put(
        &self,
        name: &str,
        bytes: Bytes,
        mode: PutMode,
    ) -> Result<(), ArchiveError> {
        let (creates, path) = (mode == PutMode::Create, name.into());
        let put = self
            .store
            .put_opts(&path, bytes.clone().into(), mode.into());
        let refusal = match put.await {
            Ok(_) => None,
            Err(error @ (Error::AlreadyExists { .. } | Error::Precondition { .. })) if creates => {
                Some(error)
            }
            Err(error) => return Err(error.into()),
        };
        match (self.object(name, OBJECT_BYTES_MAX).await?, refusal) {
            // It may be that of a first attempt, whose answer was lost.
            (Some(object), _) if object.bytes == bytes => {
                *self.clock.lock().unwrap_or_else(PoisonError::into_inner) =
                    Some((object.changed_ms, Instant::now()));
                Ok(())
            }
            (Some(_), Some(_)) => Err(ArchiveError::Overtaken),
            (None, Some(error)) => Err(error.into()),
            (_, None) => Err(ArchiveError::Unreachable(format!(
                "archive object {name} was read back with different content than was written"
            ))),
        }
    }

    /// Many with one request, where the server can.
    pub(crate) async fn delete(&self, names: Vec<String>) -> Result<(), ArchiveError> {
        let paths = stream::iter(names).map(|name| Ok(Path::from(name)));
        let mut deleted = self.store.delete_stream(paths.boxed());
        while let Some(outcome) = deleted.next().await {
            match outcome {
                Ok(_) | Err(Error::NotFound { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    /// All objects below a folder, by name.
    pub(crate) async fn list(&self, folder: &str) -> Result<Vec<Listed>, ArchiveError> {
        let listed = self.store.list(Some(&folder.into()));
        let listed = listed.map_ok(|object| Listed {
            changed_ms: changed_ms(&object),
            name: object.location.into(),
        });
        let mut all: Vec<Listed> = listed.try_collect().await?;
        all.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(all)
    }

    async fn object(&self, name: &str, bytes_max: usize) -> Result<Option<Object>, ArchiveError> {
        match self.store.get(&name.into()).await {
            Ok(found) if found.meta.size > bytes_max as u64 => {
                Err(ArchiveError::of(name, "exceeds the maximum object size"))
            }
            Ok(found) => Ok(Some(Object {
                changed_ms: changed_ms(&found.meta),
                bytes: found.bytes().await?,
            })),
            Err(Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }
}

fn changed_ms(object: &ObjectMeta) -> u64 {
    let millis = object.last_modified.timestamp_millis();
    millis.try_into().unwrap_or(0)
}
