//! Script sources by digest. A script stays cached until every user who has loaded or used it has flushed it.

use std::collections::{BTreeMap, HashMap, HashSet};

use bytes::Bytes;

use atoll_node_host::memory::{MemoryBudget, Pool, Reservation};

/// Charged for each script and user, in addition to the source and the name.
const ENTRY_BYTES: usize = 384;

pub(super) struct Cache {
    /// Beyond this, the user with the most bytes is flushed. Clients send a script again after `NOSCRIPT`.
    bytes_max: usize,
    scripts: HashMap<String, Script>,
    users: BTreeMap<String, Usage>,
    memory: MemoryBudget,
    /// The sum over all users.
    reservation: Reservation,
}

struct Script {
    source: Bytes,
    users: usize,
}

#[derive(Default)]
struct Usage {
    digests: HashSet<String>,
    bytes: usize,
}

impl Cache {
    pub(super) fn new(memory: &MemoryBudget, bytes_max: usize) -> Cache {
        Cache {
            bytes_max,
            scripts: HashMap::new(),
            users: BTreeMap::new(),
            memory: memory.clone(),
            reservation: memory.empty(Pool::Caches),
        }
    }

    pub(super) fn count(&self) -> usize {
        self.scripts.len()
    }

    pub(super) fn get(&mut self, user: &str, digest: &str) -> Option<Bytes> {
        let source = self.scripts.get(digest)?.source.clone();
        self.insert(user, digest, &source);
        Some(source)
    }

    pub(super) fn insert(&mut self, user: &str, digest: &str, source: &[u8]) {
        if self
            .users
            .get(user)
            .is_some_and(|usage| usage.digests.contains(digest))
        {
            return;
        }
        let bytes = ENTRY_BYTES + user.len() + source.len();
        // An empty cache takes the script in any case, or `SCRIPT LOAD` would have no effect.
        while self.reservation.bytes() + bytes > self.bytes_max
            && let Some(largest) = self.largest_user()
        {
            self.flush(&largest);
        }
        // A copy does not keep the connection's buffer alive.
        let new = || Script {
            source: Bytes::copy_from_slice(source),
            users: 0,
        };
        self.scripts
            .entry(digest.to_owned())
            .or_insert_with(new)
            .users += 1;
        let usage = self.users.entry(user.to_owned()).or_default();
        usage.digests.insert(digest.to_owned());
        usage.bytes += bytes;
        self.charge(self.reservation.bytes() + bytes);
    }

    /// Never fails, so other users of the pool cannot evict scripts.
    fn charge(&mut self, bytes: usize) {
        self.reservation = self.memory.charge(Pool::Caches, bytes);
    }

    pub(super) fn flush(&mut self, user: &str) {
        let usage = self.users.remove(user).unwrap_or_default();
        self.charge(self.reservation.bytes() - usage.bytes);
        for digest in &usage.digests {
            match self.scripts.get_mut(digest) {
                Some(script) if script.users > 1 => script.users -= 1,
                _ => drop(self.scripts.remove(digest)),
            }
        }
    }

    fn largest_user(&self) -> Option<String> {
        let (name, _) = self.users.iter().max_by_key(|(_, usage)| usage.bytes)?;
        Some(name.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_flushing_nor_flooding_removes_the_scripts_of_another_user() {
        let memory = MemoryBudget::default();
        let (mut cache, large) = (Cache::new(&memory, 4 << 20), vec![b' '; 1 << 20]);
        cache.insert("ann", "own", b"return 1");
        cache.insert("bob", "shared", b"return 2");
        assert!(cache.get("ann", "shared").is_some());
        for number in 0..10 {
            cache.insert("bob", &format!("large {number}"), &large);
            assert!(cache.count() <= 5);
            assert!((large.len()..=4 * large.len()).contains(&memory.reserved_bytes(Pool::Caches)));
        }
        cache.flush("bob");
        assert_eq!(cache.count(), 2);
        cache.flush("ann");
        assert_eq!((cache.count(), memory.reserved_bytes(Pool::Caches)), (0, 0));
    }
}
