//! Script sources by digest. A script stays cached until every user who has loaded or used it has flushed it.

use std::collections::{BTreeMap, HashMap, HashSet};

use bytes::Bytes;

/// Charged for each script in addition to its source.
const ENTRY_BYTES: usize = 256;

pub(super) struct Cache {
    /// Beyond this, the user with the most bytes is flushed. Clients send a script again after `NOSCRIPT`.
    bytes_max: usize,
    scripts: HashMap<String, Script>,
    users: BTreeMap<String, Usage>,
    /// The sum over all users.
    bytes: usize,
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
    pub(super) fn new(bytes_max: usize) -> Cache {
        Cache {
            bytes_max,
            scripts: HashMap::new(),
            users: BTreeMap::new(),
            bytes: 0,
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
        while self.bytes > self.bytes_max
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
        usage.bytes += ENTRY_BYTES + source.len();
        self.bytes += ENTRY_BYTES + source.len();
    }

    pub(super) fn flush(&mut self, user: &str) {
        let usage = self.users.remove(user).unwrap_or_default();
        self.bytes -= usage.bytes;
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
        let (mut cache, large) = (Cache::new(4 << 20), vec![b' '; 1 << 20]);
        cache.insert("ann", "own", b"return 1");
        cache.insert("bob", "shared", b"return 2");
        assert!(cache.get("ann", "shared").is_some());
        for number in 0..10 {
            cache.insert("bob", &format!("large {number}"), &large);
            assert!(cache.count() <= 6);
        }
        cache.flush("bob");
        assert_eq!(cache.count(), 2);
        cache.flush("ann");
        assert_eq!((cache.count(), cache.bytes), (0, 0));
    }
}
