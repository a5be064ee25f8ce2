//! Who waits for a database or a key to change. A commit wakes only those that it concerns.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::watch;

pub struct Waiters<K>(Mutex<HashMap<K, watch::Sender<()>>>);

impl<K> Default for Waiters<K> {
    fn default() -> Self {
        Waiters(Mutex::default())
    }
}

impl<K: std::hash::Hash + Eq> Waiters<K> {
    pub fn subscribe(&self, name: K) -> watch::Receiver<()> {
        let mut all = self.all();
        // Those that nobody waits for go before the map grows.
        if all.len() == all.capacity() {
            all.retain(|_, sender| !sender.is_closed());
            let left = all.len();
            all.reserve(left);
        }
        all.entry(name).or_default().subscribe()
    }

    pub(crate) fn wake(&self, names: &[K]) {
        for name in names {
            if let Some(sender) = self.all().get(name) {
                sender.send_replace(());
            }
        }
    }

    pub fn count(&self) -> u64 {
        self.all()
            .values()
            .map(|sender| sender.receiver_count() as u64)
            .sum()
    }

    /// The whole state was replaced.
    pub(crate) fn wake_all(&self) {
        self.all()
            .values()
            .for_each(|sender| sender.send_replace(()));
    }

    fn all(&self) -> MutexGuard<'_, HashMap<K, watch::Sender<()>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::{CollectionName, revisions::keys::Name};

    use super::*;

    #[test]
    fn a_write_wakes_only_its_database_and_those_who_left_are_forgotten() {
        let (waiters, database) = (Waiters::default(), |n| {
            (
                "notes".parse::<CollectionName>().unwrap(),
                Name::new(&format!("d{n}")).unwrap(),
            )
        });
        let waiting = [0, 1].map(|n| waiters.subscribe(database(n)));
        (2..10_000).for_each(|n| drop(waiters.subscribe(database(n))));
        assert_eq!(waiters.count(), 2);
        waiters.wake(&[database(1)]);
        assert_eq!(waiting.map(|one| one.has_changed().unwrap()), [false, true]);
        assert!(waiters.all().len() < 16);
    }
}
