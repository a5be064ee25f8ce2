//! The sender's durable state: a file that is replaced atomically, synced, and locked against a second sender.

use std::fmt::Display;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use atoll_api::http::{FeedQuery, RawJson};
use serde::{Deserialize, Serialize};

use crate::failure::Failure;

pub(super) struct Checkpoint {
    path: PathBuf,
    _lock: File,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct State {
    pub(super) collection: String,
    prefix: String,
    /// A random ID, within which sequence numbers are unique.
    pub(super) stream: String,
    /// The number of the last event, including the pending ones.
    pub(super) sequence: u64,
    /// The feed's position after the pending events.
    pub(super) cursor: Option<String>,
    /// When the receiver last had every change of the source region, or else when the stream was created.
    pub(super) caught_up_ms: i64,
    /// The same for the changes of all regions.
    pub(super) complete_ms: i64,
    /// Events that the receiver may not have.
    pub(super) pending: Vec<RawJson>,
}

impl State {
    pub(super) fn new(query: &FeedQuery) -> State {
        State {
            collection: query.collection.clone().unwrap_or_default(),
            prefix: query.prefix.clone(),
            stream: format!("{:016x}", rand::random::<u64>()),
            sequence: 0,
            cursor: query.since.clone(),
            caught_up_ms: super::metrics::now_ms(),
            complete_ms: super::metrics::now_ms(),
            pending: Vec::new(),
        }
    }
}

impl Checkpoint {
    /// Returns the stored state, or `initial` if the file does not exist.
    pub(super) fn open(path: &Path, initial: State) -> Result<(Checkpoint, State), Failure> {
        let path = std::path::absolute(path)?;
        let lock =
            create(&path.with_added_extension("lock")).map_err(|error| unusable(&path, &error))?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => unusable(&path, &"another process is using it"),
            TryLockError::Error(error) => unusable(&path, &error),
        })?;
        let invalid = |why: &dyn Display| {
            unusable(&path, why).help("use another --checkpoint to start with a new snapshot")
        };
        let state = match fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => initial,
            Err(error) => return Err(unusable(&path, &error)),
            Ok(bytes) => {
                let stored: State =
                    serde_json::from_slice(&bytes).map_err(|error| invalid(&error))?;
                if stored.collection != initial.collection || stored.prefix != initial.prefix {
                    return Err(invalid(&format!(
                        "it belongs to collection {} with prefix {:?}",
                        stored.collection, stored.prefix
                    )));
                }
                stored
            }
        };
        Ok((Checkpoint { path, _lock: lock }, state))
    }

    pub(super) fn save(&self, state: &State) -> Result<(), Failure> {
        self.replace(state)
            .map_err(|error| unusable(&self.path, &error))
    }

    fn replace(&self, state: &State) -> io::Result<()> {
        let new = self.path.with_added_extension("new");
        let mut file = create(&new)?;
        file.write_all(&serde_json::to_vec(state)?)?;
        file.sync_all()?;
        fs::rename(&new, &self.path)?;
        File::open(self.path.parent().unwrap_or(&self.path))?.sync_all()
    }
}

/// Pending events contain values, so only the owner may read them.
fn create(path: &Path) -> io::Result<File> {
    OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(path)
}

fn unusable(path: &Path, why: &dyn Display) -> Failure {
    Failure::new(format!(
        "cannot use the checkpoint {}: {why}",
        path.display()
    ))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;

    fn state(collection: &str) -> State {
        State {
            collection: collection.into(),
            ..State::new(&FeedQuery::default())
        }
    }

    #[test]
    fn a_checkpoint_keeps_pending_events_for_one_sender_and_collection() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("first");
        let (checkpoint, mut saved) = Checkpoint::open(&path, state("orders")).unwrap();
        saved
            .pending
            .push(RawJson::from_text(r#"{"total":1.50}"#).unwrap());
        checkpoint.save(&saved).unwrap();
        assert!(Checkpoint::open(&path, state("orders")).is_err());

        let bytes = fs::read(&path).unwrap();
        let open = |name: &str, bytes: &[u8], collection: &str| {
            let copy = directory.path().join(name);
            fs::write(&copy, bytes).unwrap();
            Checkpoint::open(&copy, state(collection))
                .ok()
                .map(|(_, state)| state)
        };
        assert_eq!(open("intact", &bytes, "orders"), Some(saved));
        assert_eq!(open("foreign", &bytes, "carts"), None);
        assert_eq!(open("truncated", &bytes[..20], "orders"), None);
    }
}
