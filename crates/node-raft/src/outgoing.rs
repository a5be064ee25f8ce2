//! Reads an oversized command for a follower, one window at a time.
//!
//! A transfer holds neither the command nor the [turn](Oversized::turn) while it waits for the follower. So followers never wait
//! for each other's connections, and each costs the leader only a window.

use std::fmt;
use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use openraft::type_config::alias::LogIdOf;
use tokio::sync::mpsc;

use atoll_node_host::memory::{MemoryBudget, Pool};
use atoll_node_host::surroundings::Work;
use atoll_store::engine::Engine;
use atoll_store::raft_log::RaftLog;

use super::oversized::Oversized;
use super::parts::Parts;
use super::{TypeConfig, codec};

const WINDOW_BYTES: usize = 256 << 10;
/// Without a file, each window costs a read of the whole command.
const REREAD_WINDOW_BYTES: usize = 4 << 20;

/// One transfer of an encoded entry.
pub(super) struct Outgoing {
    stored: Arc<Stored>,
    memory: MemoryBudget,
    /// Taken by the only attempt to create `file`.
    directory: Option<PathBuf>,
    file: Option<File>,
    /// Known after the first window.
    pub(super) entry_bytes: usize,
    read_bytes: usize,
}

/// A reference to an oversized command in the log.
pub(super) struct Stored {
    pub(super) id: LogIdOf<TypeConfig>,
    pub(super) log: Arc<RaftLog>,
    pub(super) engine: Arc<dyn Engine>,
    pub(super) oversized: Arc<Oversized>,
    /// The log store's lock for large reads and appends.
    pub(super) copying: Arc<Mutex<()>>,
    pub(super) work: Work,
}

impl Outgoing {
    pub(super) fn new(
        stored: Arc<Stored>,
        memory: MemoryBudget,
        directory: Option<PathBuf>,
    ) -> Outgoing {
        Outgoing {
            directory: directory.filter(|_| matches!(stored.work, Work::Threads)),
            stored,
            memory,
            file: None,
            entry_bytes: 0,
            read_bytes: 0,
        }
    }

    /// Sends `window` and all later windows, unless the receiver is dropped.
    ///
    /// This is not the request's body, which a stalled connection would stop polling while it is queued for the turn.
    pub(super) async fn send(
        mut self,
        mut window: Bytes,
        body: mpsc::Sender<Bytes>,
    ) -> io::Result<()> {
        loop {
            for chunk in window.chunks(WINDOW_BYTES) {
                if body.send(Bytes::copy_from_slice(chunk)).await.is_err() {
                    return Ok(());
                }
            }
            drop(window);
            if self.read_bytes >= self.entry_bytes {
                return Ok(());
            }
            window = self.next_window().await?;
        }
    }

    pub(super) async fn next_window(&mut self) -> io::Result<Bytes> {
        let stored: Arc<Stored> = Arc::clone(&self.stored);
        let window: Vec<u8> = if let Some(file) = &mut self.file {
            let mut window: Vec<u8> = vec![0; WINDOW_BYTES.min(self.entry_bytes - self.read_bytes)];
            file.seek(SeekFrom::Start(self.read_bytes as u64))?;
            stored.work.run_here(|| file.read_exact(&mut window))?;
            window
        } else if let Some(entry) = stored.shared() {
            self.entry_bytes = entry.size();
            entry.copy_range(self.read_bytes, WINDOW_BYTES)
        } else {
            let _turn = stored.oversized.turn().await;
            stored.work.run_here(|| self.window_from_log())?
        };
        self.read_bytes += window.len();
        Ok(self.charged(Bytes::from(window)))
    }

    fn window_from_log(&mut self) -> io::Result<Vec<u8>> {
        let stored: Arc<Stored> = Arc::clone(&self.stored);
        let _alone = stored
            .copying
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let entry: Bytes = self.charged(stored.load()?);
        self.entry_bytes = entry.len();
        if let Some(directory) = self.directory.take() {
            match stored.spool(&entry, &directory) {
                Ok(file) => self.file = Some(file),
                Err(error) => {
                    tracing::warn!(%error, "cannot write a temporary file, so a large write reaches a follower more slowly");
                }
            }
        }
        let bytes: usize = match self.file {
            Some(_) => WINDOW_BYTES,
            None => REREAD_WINDOW_BYTES,
        };
        Ok(Parts::Whole(entry).copy_range(self.read_bytes, bytes))
    }

    fn charged(&self, bytes: Bytes) -> Bytes {
        self.memory
            .charge(Pool::Replication, bytes.len())
            .attach(bytes)
    }
}

impl Stored {
    fn shared(&self) -> Option<Parts> {
        let entry = self.oversized.shared(self.id.index);
        codec::entry_parts(&entry.filter(|entry| entry.log_id == self.id)?).ok()
    }

    /// A transfer can outlast this node's leadership, and with it the entry.
    fn load(&self) -> io::Result<Bytes> {
        let index: u64 = self.id.index;
        let records = self.log.read_limited(index, index + 1, 1);
        match records.map_err(codec::invalid)?.pop() {
            Some((_, bytes)) if codec::read_log_id_of_entry(index, &bytes)? == self.id => Ok(bytes),
            Some(_) | None => Err(codec::invalid(format!(
                "entry {index} is no longer in the Raft log"
            ))),
        }
    }

    /// The file is unlinked, so it needs no cleanup. It is discarded as soon as it reaches the disk's reserve.
    fn spool(&self, entry: &[u8], directory: &Path) -> io::Result<File> {
        self.engine.writable().map_err(io::Error::other)?;
        let path: PathBuf = directory.join(format!("outgoing-command-{}", rand::random::<u64>()));
        let mut file: File = File::create_new(&path)?;
        fs::remove_file(&path)?;
        for chunk in entry.chunks(WINDOW_BYTES) {
            file.write_all(chunk)?;
            self.engine.writable().map_err(io::Error::other)?;
        }
        Ok(file)
    }
}

impl fmt::Debug for Stored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Stored").field(&self.id).finish()
    }
}

#[cfg(test)]
mod tests;
