//! The fingerprint that a write leaves, for its answer's `ETag`.

use atoll_core::intent::{Action, Intent, Precondition};
use atoll_core::state::{ReadState, SlotName};
use atoll_core::{DataType, Entry, Path, Slot, SlotWrite, view};

use super::Work;
use crate::error::StoreError;

impl Work<'_> {
    /// Only where the writer knows all that the key holds now: it has put the whole of it, or changed what it had read.
    pub(super) fn tag_after(
        &mut self,
        intents: &[Intent],
        entry: &Entry,
    ) -> Result<Option<u128>, StoreError> {
        // Further operations delete expired keys.
        let ([intent], [operation, ..]) = (intents, &entry.operations[..]) else {
            return Ok(None);
        };
        let is_known = match (&intent.action, intent.precondition) {
            (Action::Delete, _) => false,
            (_, Some(Precondition::Matches(_) | Precondition::Absent)) => true,
            (action, _) => matches!(action, Action::Put(_)),
        };
        let spec = self.catalog.collections.get(&operation.collection);
        let Some(spec) =
            spec.filter(|spec| is_known && DataType::OF_KEYS.contains(&spec.data_type))
        else {
            return Ok(None);
        };
        let root = SlotName::root(&operation.collection, &operation.key);
        let is_new = matches!(
            operation.writes.first(),
            Some(SlotWrite::Assign { path, creates: true, clear: false, .. }) if path.is_root()
        );
        let mut slots = vec![(Path::root(), self.tx.slot(&root)?)];
        let is_at_hand = is_new && operation.context.is_none();
        if is_at_hand {
            // All that a new Document has is at hand.
            for path in operation.writes[1..].iter().map(SlotWrite::path) {
                slots.push((path.clone(), self.tx.slot(&root.at(path.clone()))?));
            }
            slots.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        }
        let is_seen = |slots: &[(Path, Slot)]| {
            operation.context.as_ref().is_none_or(|context| {
                let mut versions = slots.iter().flat_map(|(_, slot)| &slot.siblings);
                versions.all(|version| version.dot == entry.dot || context.covers(version.dot))
            })
        };
        let (mut has_seen_all, mut tag) = (is_seen(&slots), view::fingerprint(&slots));
        if !is_at_hand && !spec.data_type.is_one_slot() {
            // The key may not fit into memory.
            self.tx.each_below(&root, &mut |path, slot| {
                let one = [(path, slot)];
                has_seen_all &= is_seen(&one);
                tag = view::extend_fingerprint(tag, &one);
            })?;
        }
        Ok(has_seen_all.then_some(tag))
    }
}
