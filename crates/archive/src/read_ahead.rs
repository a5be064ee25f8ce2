//! Reads a sequence of objects in order.
//!
//! Invariant: only small objects are read ahead. An object with a huge entry or slot is loaded when its reader asks for it.

use futures_util::StreamExt as _;
use futures_util::stream::{self, BoxStream};
use prost::Message;

use crate::archive::Archive;
use crate::error::ArchiveError;

/// Both stored and decompressed.
const AHEAD_BYTES_MAX: usize = 8 << 20;

impl Archive {
    /// The reads are tasks, so that they continue while the caller processes an earlier object.
    pub(crate) fn read_ahead<M: Message + Default + 'static>(
        &self,
        names: impl Iterator<Item = String> + Send + 'static,
        at_once: usize,
    ) -> BoxStream<'static, Result<M, ArchiveError>> {
        let archive: Archive = self.clone();
        let tasks = stream::iter(names).map(move |name| {
            let archive: Archive = archive.clone();
            tokio::spawn(async move {
                let found = archive.find_within::<M>(&name, AHEAD_BYTES_MAX).await;
                (archive, name, found)
            })
        });
        let objects = tasks.buffered(at_once).then(|task| async move {
            match task {
                Ok((_, _, Ok(Some(object)))) => Ok(object),
                // This read also reports a missing or corrupt object.
                Ok((archive, name, Ok(None) | Err(ArchiveError::Object { .. }))) => {
                    archive.read(&name).await
                }
                Ok((_, _, Err(error))) => Err(error),
                Err(error) => Err(ArchiveError::Unreachable(error.to_string())),
            }
        });
        objects.boxed()
    }
}
