//! One listener for each name, who gets all that is sent there, in order. One that is too far behind is ended.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::mpsc;

/// Several batches of a link.
const WAITING_MAX: usize = 8192;

pub struct Subscribers<K, T>(Arc<Mutex<HashMap<K, mpsc::Sender<T>>>>);

/// Listens until it is dropped.
pub struct Subscription<K: Hash + Eq, T> {
    of: Subscribers<K, T>,
    name: K,
    receiver: mpsc::Receiver<T>,
}

impl<K, T> Default for Subscribers<K, T> {
    fn default() -> Self {
        Subscribers(Arc::default())
    }
}

impl<K: Hash + Eq, T> Subscribers<K, T> {
    /// Ends an earlier subscription of that name.
    pub fn subscribe(&self, name: K) -> Subscription<K, T>
    where
        K: Clone,
    {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        self.all().insert(name.clone(), sender);
        Subscription {
            of: Subscribers(Arc::clone(&self.0)),
            name,
            receiver,
        }
    }

    pub fn send(&self, name: &K, item: T) {
        let mut all = self.all();
        if all
            .get(name)
            .is_some_and(|sender| sender.try_send(item).is_err())
        {
            all.remove(name);
        }
    }

    pub fn end_all(&self) {
        self.all().clear();
    }

    pub fn is_empty(&self) -> bool {
        self.all().is_empty()
    }

    fn all(&self) -> MutexGuard<'_, HashMap<K, mpsc::Sender<T>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<K: Hash + Eq, T> Subscription<K, T> {
    /// `None` once it was ended.
    pub async fn next(&mut self) -> Option<T> {
        self.receiver.recv().await
    }
}

impl<K: Hash + Eq, T> Drop for Subscription<K, T> {
    fn drop(&mut self) {
        self.receiver.close();
        let mut all = self.of.all();
        if all.get(&self.name).is_some_and(mpsc::Sender::is_closed) {
            all.remove(&self.name);
        }
    }
}
