//! The memory that a reader needs for whole keys, which it [reserves](Read::reserve_memory) while loading them.
//!
//! The size of a record is no measure of that: a short one decodes to over ten times its size, and a Set's elements are in its paths.

use std::ops::Bound;
use std::sync::Arc;

use atoll_core::content::Content;
use atoll_core::counter::Discount;
use atoll_core::provenance::Lineage;
use atoll_core::slot::Version;
use atoll_core::{CollectionName, DataType, Dot, Key, Path, Slot};

use crate::engine::{Bounds, Direction, Family, HugeRecord, Read};
use crate::query::Slots;
use crate::records::slot_key;

/// A page takes no further key beyond this, so that pages of small keys fit into a small node.
pub(crate) const PAGE_BYTES_MAX: usize = 96 << 20;
/// The allocator's rounding, and the reference counts of a slot's buffers.
const ALLOCATION_BYTES: usize = 64;
/// A metered reader charges each record for this much of its key.
const SHORT_NAME_BYTES: usize = 256;
/// Without its lists.
const LINEAGE_BYTES: usize = 144;
/// Text is rendered, and then put into the response, whose buffer is copied when it grows.
const TEXT_COPIES: usize = 3;
/// Replaces [`rendering_bytes`] for each version of a Document that has no hidden ones, and is thus rendered without a copy.
const FIELD_RENDERING_BYTES: usize = 352;
/// The first tree node for the fields of a nested object.
const OBJECT_RENDERING_BYTES: usize = 704;

/// The memory for the keys that were loaded so far.
#[derive(Default)]
pub(crate) struct Footprint {
    /// The slots and their text in the response.
    held_bytes: usize,
    /// Temporary structures. Keys are rendered one at a time, so only the largest counts.
    rendering_bytes_max: usize,
    key: CurrentKey,
}

/// A deleted key keeps its slots until they are garbage-collected, but is never rendered.
#[derive(Default)]
struct CurrentKey {
    slots: usize,
    versions: usize,
    /// For rendering a Document: its nested objects, and the rounding of its names.
    tree_bytes: usize,
    /// Text that counts once the key is known to be rendered.
    pending_text_bytes: usize,
    /// The root of a Document hides its fields.
    has_deleted_root: bool,
    has_live_slot: bool,
    hidden: HiddenVersions,
    /// The objects on the way to the last slot, each with one of its births.
    objects: Vec<(Path, Dot)>,
    last_lineage: Option<Arc<Lineage>>,
}

/// Whether a Document is copied for rendering.
#[derive(Default, PartialEq, Eq)]
enum HiddenVersions {
    #[default]
    Absent,
    Possible,
    /// Fields arrive before their objects, so the root decides.
    Undecided,
}

impl Footprint {
    /// The same memory, ready for another key.
    pub(crate) fn for_next_key(&self) -> Footprint {
        Footprint {
            held_bytes: self.held_bytes,
            rendering_bytes_max: self.rendering_bytes_max,
            key: CurrentKey::default(),
        }
    }

    /// Counts the name of a page's next key, as held and as text.
    pub(crate) fn add_name(&mut self, key: &Key) {
        let bytes: usize = key.as_bytes().len().saturating_sub(SHORT_NAME_BYTES);
        self.held_bytes += (1 + TEXT_COPIES) * bytes;
    }

    /// Counts the next slot, after making it share what it has in common with the previous one.
    pub(crate) fn add(&mut self, data_type: DataType, path: &Path, slot: &mut Slot, record: &[u8]) {
        let shared_bytes: usize = self.key.share_lineages(slot);
        self.add_decoded(data_type, path, slot, record.len());
        self.held_bytes -= shared_bytes;
    }

    fn add_decoded(&mut self, data_type: DataType, path: &Path, slot: &Slot, record_bytes: usize) {
        let (name, key) = (path.as_bytes(), &mut self.key);
        if data_type == DataType::Document {
            key.add_field(path, slot);
        }
        key.slots += 1;
        key.versions += slot.siblings.len().max(1);
        key.pending_text_bytes += slot_text_bytes(data_type, path, slot);
        key.has_deleted_root |=
            data_type == DataType::Document && path.is_root() && slot.is_deleted();
        key.has_live_slot = key.has_live_slot || slot.has_live_sibling() || slot.counter.is_live();
        self.held_bytes += slot_bytes(slot) + name.len() + record_bytes;
        let temporary_bytes: usize = if key.has_live_slot && !key.has_deleted_root {
            self.held_bytes += std::mem::take(&mut key.pending_text_bytes);
            if data_type == DataType::Document {
                key.document_rendering_bytes()
            } else {
                key.slots * rendering_bytes(data_type)
            }
        } else {
            key.slots * size_of::<(Path, Slot)>()
        };
        self.rendering_bytes_max = self.rendering_bytes_max.max(temporary_bytes);
    }

    /// The slots of the next key arrive in reverse order.
    pub(crate) fn start_reversed(&mut self) {
        self.key.hidden = HiddenVersions::Undecided;
    }

    /// Looks for hidden versions once the root of a Document has been added after its `fields`.
    pub(crate) fn finish_reversed(&mut self, root: &Slot, fields: &[(Path, Slot)]) {
        let mut forward = CurrentKey::default();
        forward.add_field(&Path::root(), root);
        for (path, slot) in fields.iter().rev() {
            forward.add_field(path, slot);
        }
        self.key.hidden = forward.hidden;
        if !self.key.has_deleted_root {
            self.rendering_bytes_max = self
                .rendering_bytes_max
                .max(self.key.document_rendering_bytes());
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.held_bytes + self.rendering_bytes_max
    }
}

impl CurrentKey {
    fn document_rendering_bytes(&self) -> usize {
        let version_bytes: usize = match self.hidden {
            HiddenVersions::Absent | HiddenVersions::Undecided => FIELD_RENDERING_BYTES,
            HiddenVersions::Possible => rendering_bytes(DataType::Document),
        };
        self.tree_bytes + self.versions * version_bytes
    }

    /// Most fields of a Document have the same lineage, but each record decodes to its own copy. Returns the bytes saved.
    fn share_lineages(&mut self, slot: &mut Slot) -> usize {
        let mut saved_bytes: usize = 0;
        for version in &mut slot.siblings {
            let lineage: &mut Option<Arc<Lineage>> = &mut version.provenance.lineage;
            if lineage.is_some() && *lineage == self.last_lineage {
                lineage.clone_from(&self.last_lineage);
                saved_bytes += lineage.as_deref().map_or(0, lineage_bytes);
            } else {
                self.last_lineage.clone_from(lineage);
            }
        }
        saved_bytes
    }

    fn add_field(&mut self, path: &Path, slot: &Slot) {
        let name: &[u8] = path.as_bytes();
        self.tree_bytes += name.len() / 2;
        while self
            .objects
            .pop_if(|(object, _)| !name.starts_with(object.as_bytes()))
            .is_some()
        {}
        if self.hidden == HiddenVersions::Absent && !self.shows_all_versions(path, slot) {
            self.hidden = HiddenVersions::Possible;
        }
        if let Some(mark) = slot
            .siblings
            .iter()
            .find(|version| version.content == Content::Object)
        {
            if !path.is_root() {
                self.tree_bytes += OBJECT_RENDERING_BYTES;
            }
            if let Some(birth) = mark.provenance.births.iter().next() {
                self.objects.push((path.clone(), birth));
            }
        }
    }

    /// Whether all versions certainly belong to the object directly above, and none of them hides another.
    fn shows_all_versions(&self, path: &Path, slot: &Slot) -> bool {
        let rank = |version: &Version| {
            (
                version.provenance.precedence().creation,
                version.provenance.deletes,
            )
        };
        let mut others = slot.siblings.iter().skip(1);
        if slot.has_retracted() || others.any(|other| rank(other) != rank(&slot.siblings[0])) {
            return false;
        }
        let Some((object, birth)) = self.objects.last() else {
            // After loading, expiry can hide some versions of the root.
            return path.is_root() && (slot.siblings.len() < 2 || slot.next_expiry().is_none());
        };
        let below: &[u8] = &path.as_bytes()[object.as_bytes().len()..];
        // Each segment of a path ends with these bytes.
        let name: Option<&[u8]> = below.strip_suffix(&[0_u8, 1]);
        name.is_some_and(|name| !name.contains(&0))
            && slot.siblings.iter().all(|version| {
                let lineage: Option<&Lineage> = version.provenance.lineage.as_deref();
                lineage.is_some_and(|lineage| lineage.known.covers(*birth))
            })
    }
}

/// The memory for keys that are already loaded, and for rendering them into one response.
#[must_use]
pub fn response_bytes<'a>(keys: impl IntoIterator<Item = (DataType, &'a Slots)>) -> usize {
    let mut memory = Footprint::default();
    for (data_type, slots) in keys {
        memory = memory.for_next_key();
        let mut previous: Option<&Arc<Lineage>> = None;
        for (path, slot) in slots {
            memory.add_decoded(data_type, path, slot, slot.held_bytes());
            for version in &slot.siblings {
                let lineage: Option<&Arc<Lineage>> = version.provenance.lineage.as_ref();
                if let Some((own, _)) = lineage.zip(previous).filter(|(a, b)| Arc::ptr_eq(a, b)) {
                    memory.held_bytes -= lineage_bytes(own);
                }
                previous = lineage;
            }
        }
    }
    memory.bytes()
}

/// The memory of decoded slots, without their [paths and values](crate::query::size_of).
#[must_use]
pub fn overhead_bytes(slots: &[(Path, Slot)]) -> usize {
    slots.iter().map(|(_, slot)| slot_bytes(slot)).sum()
}

pub(crate) fn slot_bytes(slot: &Slot) -> usize {
    let versions = slot.siblings.iter();
    let lineages = versions.filter_map(|version| version.provenance.lineage.as_deref());
    size_of::<(Path, Slot)>()
        + ALLOCATION_BYTES
        + size_of_val(slot.siblings.as_slice())
        + lineages.map(lineage_bytes).sum::<usize>()
        + size_of_val(slot.history.as_slice())
        + size_of_val(slot.counter.contributions.as_slice())
        + slot.counter.discounts.len() * size_of::<Discount>()
}

fn lineage_bytes(lineage: &Lineage) -> usize {
    LINEAGE_BYTES
        + lineage.known.len().next_power_of_two() * size_of::<Dot>()
        + size_of_val(lineage.expired.as_slice())
}

/// For one slot. Also covers the copy of the list of slots when that grows.
fn rendering_bytes(data_type: DataType) -> usize {
    match data_type {
        // A tree of the fields, and for a Document a copy of the slots without hidden versions.
        DataType::Document | DataType::Map => 768,
        DataType::Mixed => 384,
        DataType::Register
        | DataType::Counter
        | DataType::Set
        | DataType::Revisions
        | DataType::Text => size_of::<(Path, Slot)>(),
    }
}

/// The memory of a slot's name and values in a response.
pub(crate) fn slot_text_bytes(data_type: DataType, path: &Path, slot: &Slot) -> usize {
    // A response names the field again for each of its siblings.
    let has_fields: bool = matches!(data_type, DataType::Document | DataType::Map);
    let names: usize = match slot.siblings.len() {
        count @ 2.. if has_fields => count + 1,
        _ => 1,
    };
    names * text_bytes(path.as_bytes()) + value_text_bytes(data_type, slot)
}

fn value_text_bytes(data_type: DataType, slot: &Slot) -> usize {
    match data_type {
        // Whoever decodes the updates reserves the memory for that.
        DataType::Text => 0,
        DataType::Mixed => slot
            .siblings
            .iter()
            .map(|version| match &version.content {
                Content::Value(value) => text_bytes(&value.data),
                Content::Object | Content::Tombstone => 0,
            })
            .sum(),
        DataType::Register
        | DataType::Document
        | DataType::Counter
        | DataType::Set
        | DataType::Map
        | DataType::Revisions => TEXT_COPIES * slot.held_bytes(),
    }
}

/// For bytes that become a JSON string. Two of the copies have the escapes.
fn text_bytes(raw: &[u8]) -> usize {
    let controls = raw.iter().filter(|byte| byte.is_ascii_control()).count();
    let invalid: usize = raw.utf8_chunks().map(|chunk| chunk.invalid().len()).sum();
    TEXT_COPIES * raw.len() + 2 * (5 * controls + 3 * invalid)
}

/// The memory that loads the largest huge slot of some keys. Zero if they have none.
pub fn huge_load_bytes<'a>(
    read: &dyn Read,
    keys: impl IntoIterator<Item = (&'a CollectionName, &'a Key)>,
) -> usize {
    // Most stores have none, and this test allocates nothing.
    if HugeRecord::below(read, &[]).is_none() {
        return 0;
    }
    let mut most: usize = 0;
    for (collection, key) in keys {
        let prefix: Vec<u8> = slot_key::key_prefix(collection, key);
        let mut next: Option<HugeRecord> = HugeRecord::below(read, &prefix);
        while let Some(record) = next.filter(|record| record.key.starts_with(&prefix)) {
            most = most.max(record.load_bytes());
            let rest: Bounds<'_> = (Bound::Excluded(&record.key), Bound::Unbounded);
            next = read.first_huge(Family::State, rest, Direction::Forward);
        }
    }
    most
}

#[cfg(test)]
mod tests {
    use atoll_core::provenance::Provenance;
    use atoll_core::slot::ConflictMark;
    use atoll_core::{ReplicaId, Timestamp};

    use super::*;

    /// Without a lineage, these versions may be hidden.
    fn slot_with(siblings: u64) -> Slot {
        let version = |replica: u64| Version {
            dot: Dot::new(ReplicaId(replica), 1),
            time: Timestamp(1),
            content: Content::Object,
            creates: true,
            provenance: Provenance::default(),
            conflict: ConflictMark::default(),
        };
        Slot {
            siblings: (1..=siblings).map(version).collect(),
            ..Slot::default()
        }
    }

    #[test]
    fn a_lineage_counts_each_region() {
        let (mut slot, mut lineage) = (slot_with(1), Lineage::default());
        let plain_bytes: usize = slot_bytes(&slot);
        for replica in 1..=16_u64 {
            lineage.known.raise(Dot::new(ReplicaId(replica), 1));
        }
        slot.siblings[0].provenance.lineage = Some(Arc::new(lineage));
        assert!(slot_bytes(&slot) > plain_bytes + size_of::<Lineage>() + 16 * size_of::<Dot>());
    }

    #[test]
    fn loaded_keys_count_as_much_as_while_they_were_loaded() {
        let mut field: Slot = slot_with(16);
        for version in &mut field.siblings {
            version.provenance.lineage = Some(Arc::new(Lineage::default()));
        }
        let name: Path = Path::root().child(&[1; 1000]);
        let mut keys: [Slots; 2] =
            [(); 2].map(|()| vec![(Path::root(), slot_with(1)), (name.clone(), field.clone())]);
        let mut loading = Footprint::default();
        for slots in &mut keys {
            loading = loading.for_next_key();
            for (path, slot) in slots {
                loading.add(DataType::Document, path, slot, &[]);
            }
        }
        let loaded: usize = response_bytes(keys.iter().map(|slots| (DataType::Document, slots)));
        assert_eq!(loaded, loading.bytes());
        assert!(loaded > 2 * 16 * 6 * 1000);
    }

    #[test]
    fn concurrent_roots_that_expire_may_be_hidden() {
        let (key, mut root) = (CurrentKey::default(), slot_with(2));
        assert!(key.shows_all_versions(&Path::root(), &root));
        for version in &mut root.siblings {
            version.provenance.expires = Some(1000 * version.dot.replica.0);
        }
        assert!(!key.shows_all_versions(&Path::root(), &root));
    }

    #[test]
    fn each_sibling_counts_its_copy_and_its_name_in_both_directions() {
        let path: Path = Path::root().child(&[b'n'; 1000]);
        let (mut root, mut field) = (slot_with(1), slot_with(16));
        let (mut forward, mut backward) = (Footprint::default(), Footprint::default());
        forward.add(DataType::Document, &Path::root(), &mut root, &[]);
        forward.add(DataType::Document, &path, &mut field, &[]);
        assert!(forward.held_bytes > 16 * TEXT_COPIES * 1000);
        assert!(forward.rendering_bytes_max > 16 * (FIELD_RENDERING_BYTES + size_of::<Version>()));

        backward.start_reversed();
        backward.add(DataType::Document, &path, &mut field, &[]);
        backward.add(DataType::Document, &Path::root(), &mut root, &[]);
        backward.finish_reversed(&root, &[(path, field)]);
        assert_eq!(backward.bytes(), forward.bytes());
    }
}
