//! What clients of this node share for as long as some of them want one key.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, Mutex, Weak};

use crate::locked;

pub(crate) struct Lines<K, T>(Mutex<HashMap<K, Weak<T>>>);

impl<K, T> Default for Lines<K, T> {
    fn default() -> Self {
        Lines(Mutex::default())
    }
}

impl<K: Hash + Eq, T: Default> Lines<K, T> {
    pub(crate) fn join(&self, key: K) -> Arc<T> {
        let mut all = locked(&self.0);
        if all.len() == all.capacity() {
            all.retain(|_, line| line.strong_count() > 0);
            let left = all.len();
            all.reserve(left);
        }
        let known = all.entry(key).or_default();
        let line = known.upgrade().unwrap_or_default();
        *known = Arc::downgrade(&line);
        line
    }

    pub(crate) fn find(&self, key: &K) -> Option<Arc<T>> {
        locked(&self.0).get(key)?.upgrade()
    }

    pub(crate) fn is_unused(&self) -> bool {
        locked(&self.0).is_empty()
    }
}
