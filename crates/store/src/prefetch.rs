//! Loads the first slots of a pipeline's or batch's keys together, which RocksDB does faster than one by one.

use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;

use atoll_core::state::SlotName;

use crate::engine::{Direction, EngineError, Family, Read, Visit};
use crate::records::slot_key;
use crate::{Catalog, kinds};

/// Records in one call. More are hardly faster, and all are in memory before their sizes are known.
const CALL_RECORDS: usize = 8;
const KEYS_MAX: usize = 256;

/// A reader with some slots already loaded. The state must not change while it is used.
pub struct Prefetched<'a> {
    read: &'a dyn Read,
    slots: BTreeMap<Vec<u8>, Option<Bytes>>,
}

impl<'a> Prefetched<'a> {
    /// Stops as soon as `read` declines, so a batch of cached keys costs little.
    pub fn new(
        read: &'a dyn Read,
        catalog: &Catalog,
        roots: impl Iterator<Item = SlotName>,
    ) -> Self {
        let (mut slots, mut keys) = (BTreeMap::new(), Vec::<Vec<u8>>::new());
        for root in roots.take(KEYS_MAX) {
            let Some(spec) = catalog.collections.get(&root.collection) else {
                continue;
            };
            let mut add = |at: &SlotName| keys.push(slot_key::encode(at));
            kinds::of(spec.data_type).first_lookups(spec.data_type, &root, &mut add);
            if keys.len() >= CALL_RECORDS {
                let Some(values) = read.prefetch(Family::State, &keys) else {
                    break;
                };
                slots.extend(keys.drain(..).zip(values));
            }
        }
        Prefetched { read, slots }
    }
}

impl Read for Prefetched<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        match self.slots.get(key).filter(|_| family == Family::State) {
            Some(value) => Ok(value.clone()),
            None => self.read.get(family, key),
        }
    }

    fn get_uncached(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, EngineError> {
        self.read.get_uncached(family, key)
    }

    fn scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.read.scan(family, from, to, direction, visit)
    }

    fn scan_uncached(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.read.scan_uncached(family, from, to, visit)
    }

    fn short_scan(
        &self,
        family: Family,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        direction: Direction,
        visit: &mut Visit<'_>,
    ) -> Result<(), EngineError> {
        self.read.short_scan(family, from, to, direction, visit)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use atoll_core::{CollectionSpec, DataType, Policy, UpdateDelete};

    use super::*;
    use crate::engine::{Batch, RocksEngine, Settings, cached};
    use crate::records::checks::at;

    #[test]
    fn only_small_uncached_slots_are_prefetched_and_they_belong_to_the_snapshot() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RocksEngine::open(directory.path(), &Settings::default()).unwrap();
        let engine = cached(Arc::new(disk), 1 << 20);
        let roots = Vec::from_iter(
            (0..20)
                .rev()
                .map(|number| at("c", &format!("k{number}"), &[])),
        );
        let (mut catalog, name) = (Catalog::read(&*engine).unwrap(), &roots[0].collection);
        catalog.collections.insert(
            name.clone(),
            CollectionSpec {
                name: name.clone(),
                data_type: DataType::Register,
                policy: Policy::LastWriterWins,
                update_delete: UpdateDelete::UpdateWins,
                rules: Default::default(),
            },
        );
        let write = |copies: usize| {
            let mut batch = Batch::new();
            for key in roots.iter().step_by(2).map(slot_key::encode) {
                batch.put(Family::State, &key, &key.repeat(copies));
            }
            engine.commit(&batch).unwrap();
        };
        let loaded = |read: &dyn Read| {
            let prefetched = Prefetched::new(read, &catalog, roots.iter().cloned());
            for key in roots.iter().map(slot_key::encode) {
                assert_eq!(
                    prefetched.get(Family::State, &key),
                    read.get_uncached(Family::State, &key)
                );
            }
            prefetched.slots.len()
        };
        write(1);
        engine.with_snapshot(&mut |old| {
            write(2);
            assert_eq!(loaded(old), 16);
        });
        assert_eq!(loaded(&*engine), 16);
        assert_eq!(loaded(&*engine), 0);
        write(10_000);
        engine.invalidate_cache();
        assert_eq!(loaded(&*engine), 0);
    }
}
