//! Which keys may have changed since a vector, read from the state: for those whom the log no longer reaches.

use std::ops::{Bound, ControlFlow};

use bytes::Bytes;

use atoll_core::state::SlotName;
use atoll_core::view::Lens;
use atoll_core::{CollectionName, Dot, Key, Timestamp, VersionVector, types};

use crate::catalog::Catalog;
use crate::engine::{Family, Read, flow, prefix_end};
use crate::error::StoreError;
use crate::kinds;
use crate::query::{self, Slots};
use crate::records::{forgotten, retained, slot, slot_key};
use crate::visible::Visible;

/// Bytes of slots that are read at once; the last key may go beyond.
const BYTES_MAX: usize = 256 << 10;

/// Which keys [`changed`] lists.
pub struct Selection<'a> {
    /// One collection, or all.
    pub only: Option<&'a CollectionName>,
    /// Narrows the scan of one collection. Ignored without `only`.
    pub prefix: &'a str,
    /// Keys are skipped if this covers all their versions.
    pub since: &'a VersionVector,
    /// Whether to include keys that readers do not find.
    pub with_deleted: bool,
}

/// A key as it stands.
#[derive(Debug)]
pub struct Listed {
    /// Its collection.
    pub collection: CollectionName,
    /// The key.
    pub key: Key,
    /// Its newest version; of a counter, one of its last additions.
    pub dot: Dot,
    /// That version's time. Counters keep none, and get that of the region's last entry.
    pub time: Timestamp,
    /// Whether readers find it.
    pub is_present: bool,
    /// Whether it has concurrent versions, so that its value can depend on the conflict policy.
    pub has_siblings: bool,
    /// Where the listing goes on behind it.
    pub next: Vec<u8>,
}

/// Whether a delete that `since` does not cover has left nothing in the state, so that no listing can tell of it.
///
/// # Errors
/// When the state cannot be read.
pub fn misses_deletes(
    read: &dyn Read,
    catalog: &Catalog,
    only: Option<&CollectionName>,
    since: &VersionVector,
) -> Result<bool, StoreError> {
    if since.is_empty() {
        return Ok(false);
    }
    let (drops, is_asked) = (&catalog.dropped.drops, |name: &&_| {
        only.is_none_or(|only| only == *name)
    });
    if drops
        .0
        .keys()
        .filter(is_asked)
        .any(|name| drops.are_missed(name, since))
    {
        return Ok(true);
    }
    // Before level 3 nobody noted when elements were removed.
    let is_early = !since.covers_all(&retained::read(read)?.before_raise);
    for spec in catalog
        .collections
        .values()
        .filter(|spec| only.is_none_or(|name| *name == spec.name))
    {
        let forgotten = forgotten::read(read, &spec.name)?;
        if !since.covers_all(&forgotten.swept)
            || !since.covers_all(&forgotten.removed) && kinds::of(spec.data_type).shows_removals()
            || is_early && spec.data_type.has_elements()
        {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Some keys from `from` on that may have changed since a vector, and where to go on unless that is all.
///
/// # Errors
/// When the state cannot be read.
pub fn changed(
    read: &dyn Read,
    catalog: &Catalog,
    selection: &Selection<'_>,
    from: &[u8],
) -> Result<(Vec<Listed>, Option<Vec<u8>>), StoreError> {
    let now = query::applied(read)?.time;
    let (Keys { keys, next, .. }, mut shown) =
        (Keys::read(read, catalog, selection, from)?, Vec::new());
    for (collection, key, slots) in keys {
        let slots = catalog
            .kind(&collection)
            .shown(read, &collection, &key, slots)?;
        shown.extend(slots.map(|slots| (collection, key, slots)));
    }
    let listed = shown.into_iter().filter_map(|(collection, key, slots)| {
        let versions = || slots.iter().flat_map(|(_, slot)| &slot.siblings);
        let counted = slots
            .iter()
            .find_map(|(_, slot)| slot.counter.contributions.last());
        let has_siblings = slots.iter().any(|(_, slot)| slot.siblings.len() > 1);
        // Neither a reset nor the retraction of a sibling leaves a dot.
        let has_changed =
            counted.is_some() || has_siblings || versions().any(|v| !selection.since.covers(v.dot));
        let is_present = types::is_present(&catalog.lens(&collection)?, &slots);
        if !(has_changed && (is_present || selection.with_deleted)) {
            return None;
        }
        let counted = counted.map(|sum| (now, Dot::new(sum.replica, sum.position.seq)));
        let (time, dot) = versions().map(|v| (v.time, v.dot)).max().or(counted)?;
        let next = prefix_end(&slot_key::key_prefix(&collection, &key))?;
        Some(Listed {
            collection,
            key,
            dot,
            time,
            is_present,
            has_siblings,
            next,
        })
    });
    Ok((listed.collect(), next))
}

/// Keys, deleted ones too. Those beyond [`BYTES_MAX`] are [summarized](summarize).
#[derive(Default)]
struct Keys {
    keys: Vec<(CollectionName, Key, Slots)>,
    bytes: usize,
    next: Option<Vec<u8>>,
}

impl Keys {
    fn read(
        read: &dyn Read,
        catalog: &Catalog,
        selection: &Selection<'_>,
        from: &[u8],
    ) -> Result<Keys, StoreError> {
        let prefix = selection
            .only
            .map(|name| slot_key::lower_bound(name, selection.prefix.as_bytes()))
            .unwrap_or_default();
        let end = prefix_end(&prefix);
        if end.as_deref().is_some_and(|end| from >= end) {
            return Ok(Keys::default());
        }
        let to = end.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let (mut keys, mut added) = (Keys::default(), Ok(()));
        Visible::new(read)?.scan_uncached(
            Family::State,
            Bound::Included(from.max(&prefix[..])),
            to,
            &mut |key, value| -> ControlFlow<()> {
                added = keys.add(key, value);
                if keys.bytes > BYTES_MAX
                    && let Some((collection, _, slots)) = keys.keys.last_mut()
                    && let Some(lens) = catalog.lens(collection)
                {
                    if lens.spec.data_type.has_plain_keys() {
                        summarize(&lens, selection.since, slots);
                    } else if let Err(error) = read.reserve_memory(keys.bytes) {
                        added = Err(StoreError::from(error));
                    }
                }
                flow(added.is_ok() && keys.next.is_none())
            },
        )?;
        added.map(|()| keys)
    }

    fn add(&mut self, place: &[u8], value: &[u8]) -> Result<(), StoreError> {
        let SlotName {
            collection,
            key,
            path,
        } = slot_key::decode(place)?;
        let slot = (path, slot::decode(Bytes::copy_from_slice(value))?);
        match self.keys.last_mut() {
            Some(last) if last.0 == collection && last.1 == key => last.2.push(slot),
            _ if self.bytes > BYTES_MAX => {
                self.next = Some(slot_key::key_prefix(&collection, &key));
            }
            _ => self.keys.push((collection, key, vec![slot])),
        }
        self.bytes += value.len();
        Ok(())
    }
}

/// Keeps only the slots that determine how [`changed`] lists a key.
fn summarize(lens: &Lens<'_>, since: &VersionVector, slots: &mut Slots) {
    let (places, versions) = (|| 0..slots.len(), |n: usize| slots[n].1.siblings.iter());
    let kept = [
        Some(0),
        places().find(|&n| slots[n].1.siblings.len() > 1),
        places().find(|&n| types::is_present(lens, &slots[n..=n])),
        places().find(|&n| !slots[n].1.counter.contributions.is_empty()),
        places().find(|&n| versions(n).any(|v| !since.covers(v.dot))),
        places().max_by_key(|&n| versions(n).map(|v| (v.time, v.dot)).max()),
    ];
    let mut place = 0..;
    slots.retain(|_| kept.contains(&place.next()));
}
