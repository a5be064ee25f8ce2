//! Who waits for a database to change. A commit wakes only those of its own databases.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::watch;

use atoll_core::CollectionName;
use atoll_core::revisions::keys::Name;

type Database = (CollectionName, Name);

#[derive(Default)]
pub struct Waiters(Mutex<HashMap<Database, watch::Sender<()>>>);

impl Waiters {
    pub fn subscribe(&self, database: Database) -> watch::Receiver<()> {
        let mut all = self.all();
        // Those that nobody waits for go before the map grows.
        if all.len() == all.capacity() {
            all.retain(|_, sender| !sender.is_closed());
            let left = all.len();
            all.reserve(left);
        }
        all.entry(database).or_default().subscribe()
    }

    pub(crate) fn wake(&self, databases: &[Database]) {
        for database in databases {
            if let Some(sender) = self.all().get(database) {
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

    fn all(&self) -> MutexGuard<'_, HashMap<Database, watch::Sender<()>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_wakes_only_its_database_and_those_who_left_are_forgotten() {
        let (waiters, database) = (Waiters::default(), |n| {
            (
                "notes".parse().unwrap(),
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
