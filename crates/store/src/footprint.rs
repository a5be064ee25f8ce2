//! The memory that a reader needs for whole keys, which it [reserves](crate::engine::Read::reserve_memory) while loading them.
//!
//! The size of a record is no measure of that: a short one decodes to over ten times its size, and a Set's elements are in its paths.

use atoll_core::content::Content;
use atoll_core::counter::Discount;
use atoll_core::{DataType, Dot, Path, Slot};

/// A page takes no further key beyond this, so that pages of small keys fit into a small node.
pub(crate) const PAGE_BYTES_MAX: usize = 96 << 20;
/// The allocator's rounding, and the reference counts of a slot's buffers.
const ALLOCATION_BYTES: usize = 64;
const LINEAGE_BYTES: usize = 160;
/// Text is rendered, and then put into the response, whose buffer is copied when it grows.
const TEXT_COPIES: usize = 3;
/// Replaces [`rendering_bytes`] for a flat Document, which needs neither inner tree nodes nor a copy of its slots.
const FLAT_RENDERING_BYTES: usize = 448;

/// The memory for the keys that were loaded so far.
#[derive(Clone, Copy, Default)]
pub(crate) struct Footprint {
    /// The slots and their text in the response.
    held_bytes: usize,
    /// Temporary structures. Keys are rendered one at a time, so only the largest counts.
    rendering_bytes_max: usize,
    key: CurrentKey,
}

/// A deleted key keeps its slots until they are garbage-collected, but is never rendered.
#[derive(Clone, Copy, Default)]
struct CurrentKey {
    slots: usize,
    /// Text that counts once the key is known to be rendered.
    pending_text_bytes: usize,
    /// The root of a Document hides its fields.
    has_deleted_root: bool,
    has_live_slot: bool,
    /// See [`flat_birth`].
    flat_birth: Option<Dot>,
}

impl Footprint {
    pub(crate) fn start_key(&mut self) {
        self.key = CurrentKey::default();
    }

    pub(crate) fn add(&mut self, data_type: DataType, path: &Path, slot: &Slot, record: &[u8]) {
        let (name, key) = (path.as_bytes(), &mut self.key);
        key.flat_birth = flat_birth(key, path, slot);
        key.slots += 1;
        key.pending_text_bytes += text_bytes(name) + value_text_bytes(data_type, slot);
        key.has_deleted_root |=
            data_type == DataType::Document && path.is_root() && slot.is_deleted();
        key.has_live_slot = key.has_live_slot || slot.has_live_sibling() || slot.counter.is_live();
        self.held_bytes += slot_bytes(slot) + name.len() + record.len();
        let temporary_bytes: usize = if key.has_live_slot && !key.has_deleted_root {
            self.held_bytes += std::mem::take(&mut key.pending_text_bytes);
            if data_type == DataType::Document && key.flat_birth.is_some() {
                FLAT_RENDERING_BYTES
            } else {
                rendering_bytes(data_type)
            }
        } else {
            size_of::<(Path, Slot)>()
        };
        self.rendering_bytes_max = self.rendering_bytes_max.max(key.slots * temporary_bytes);
    }

    pub(crate) fn bytes(&self) -> usize {
        self.held_bytes + self.rendering_bytes_max
    }
}

/// The birth of a Document that is still flat with this next slot: it has no nested fields, siblings or hidden versions.
fn flat_birth(key: &CurrentKey, path: &Path, slot: &Slot) -> Option<Dot> {
    let [version] = slot.siblings.as_slice() else {
        return None;
    };
    if slot.has_retracted() {
        return None;
    }
    if key.slots == 0 && path.is_root() && version.content == Content::Object {
        return version.provenance.births.iter().next();
    }
    let birth: Dot = key.flat_birth?;
    let belongs: bool = version.provenance.lineage.as_ref()?.known.covers(birth);
    // Each segment of a path ends with these bytes.
    let name: &[u8] = path.as_bytes().strip_suffix(&[0_u8, 1])?;
    (belongs && !name.contains(&0)).then_some(birth)
}

/// The memory of decoded slots, without their [paths and values](crate::query::size_of).
#[must_use]
pub fn overhead_bytes(slots: &[(Path, Slot)]) -> usize {
    slots.iter().map(|(_, slot)| slot_bytes(slot)).sum()
}

pub(crate) fn slot_bytes(slot: &Slot) -> usize {
    let versions = slot.siblings.iter();
    let lineages = versions.filter(|version| version.provenance.lineage.is_some());
    size_of::<(Path, Slot)>()
        + ALLOCATION_BYTES
        + size_of_val(slot.siblings.as_slice())
        + lineages.count() * LINEAGE_BYTES
        + size_of_val(slot.history.as_slice())
        + size_of_val(slot.counter.contributions.as_slice())
        + slot.counter.discounts.len() * size_of::<Discount>()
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
