//! Tells whoever keeps the users in memory which of their records have changed.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

use tokio::sync::watch;

use atoll_api::access::AccessStatus;
use atoll_core::Key;

pub struct UserChanges {
    /// Counts the notes. Every request looks at it.
    count: AtomicU64,
    /// The keys since they were last taken; `None`: all.
    keys: Mutex<Option<Vec<Key>>>,
    noted: watch::Sender<()>,
    /// What was made of them.
    pub status: watch::Sender<AccessStatus>,
}

impl Default for UserChanges {
    fn default() -> Self {
        UserChanges {
            count: AtomicU64::new(1),
            keys: Mutex::new(None),
            noted: watch::Sender::new(()),
            status: watch::Sender::default(),
        }
    }
}

impl UserChanges {
    /// `None`: any may have changed.
    pub(crate) fn note(&self, changed: Option<Vec<Key>>) {
        let mut keys = self.keys.lock().unwrap_or_else(PoisonError::into_inner);
        match (keys.as_mut(), changed) {
            (Some(keys), Some(changed)) => keys.extend(changed),
            _ => *keys = None,
        }
        self.count.fetch_add(1, Ordering::AcqRel);
        self.noted.send_replace(());
    }

    pub fn count(&self) -> u64 {
        self.count.load(Ordering::Acquire)
    }

    /// The count so far, and the keys up to it.
    pub fn take(&self) -> (u64, Option<Vec<Key>>) {
        let mut keys = self.keys.lock().unwrap_or_else(PoisonError::into_inner);
        (self.count(), keys.replace(Vec::new()))
    }

    /// Has all of them read again.
    pub fn note_all(&self) {
        self.note(None);
    }

    /// Notifies subscribers of a change that is only in memory.
    pub fn wake(&self) {
        self.noted.send_replace(());
    }

    pub fn subscribe(&self) -> watch::Receiver<()> {
        self.noted.subscribe()
    }
}
