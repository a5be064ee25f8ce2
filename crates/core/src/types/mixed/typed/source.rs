//! Reads the slots of a typed key as Redis sees them: without siblings, and without an outlived part.

use std::cell::Cell;
use std::rc::Rc;

use bytes::Bytes;
use serde_json::Value as Json;

use crate::lifetime::Outlived;
use crate::state::{SlotName, SlotPage};
use crate::types::mixed::effort::Effort;
use crate::types::mixed::{Keyspace, Outcome, names};
use crate::view::{self, Answer, Lens};
use crate::{CollectionSpec, Content, Path, Policy, Slot, UpdateDelete, types};

/// After this much work, a draft streams even small keys, so that they do not add up.
const LOADED_WORK_MAX: usize = 2 << 20;

pub(super) struct Source<'a> {
    pub(super) space: &'a dyn Keyspace,
    pub(super) root: SlotName,
    pub(super) effort: Rc<Effort<'a>>,
    /// Whether a pass over the key reserves no lasting memory. Never set in apply.
    pub(super) is_streamed: bool,
    /// Read ahead for the first pass over the key.
    first_page: Cell<Option<SlotPage>>,
    declared: Lens<'a>,
    spec: CollectionSpec,
    outlived: Option<Outlived>,
}

impl<'a> Source<'a> {
    /// Also returns the root slot.
    pub(super) fn open(
        space: &'a dyn Keyspace,
        declared: Lens<'a>,
        root: SlotName,
        effort: &Rc<Effort<'a>>,
        now_ms: u64,
        needs_all: bool,
    ) -> Outcome<(Source<'a>, Slot)> {
        let mut spec: CollectionSpec = declared.spec.clone();
        if spec.policy == Policy::KeepSiblings {
            spec.policy = Policy::LastWriterWins;
        }
        if spec.update_delete == UpdateDelete::KeepBoth {
            spec.update_delete = UpdateDelete::UpdateWins;
        }
        let slot = space.slot(&root)?;
        let source = Source {
            space,
            root,
            effort: Rc::clone(effort),
            is_streamed: space.keeps_values() && !needs_all,
            first_page: Cell::new(None),
            declared,
            spec,
            outlived: slot.outlived(now_ms),
        };
        let slot = source.visible(&Path::root(), slot);
        Ok((source, slot))
    }

    /// Whether to stream a Set or Map. A key of one page is faster to load, which uses the caches and needs no lookups.
    pub(super) fn choose_streaming(&mut self) -> Outcome<bool> {
        if self.is_streamed && self.effort.spent() < LOADED_WORK_MAX {
            let page: SlotPage = self.space.page_below(&self.root, &Path::root())?;
            self.is_streamed = page.next.is_some();
            self.first_page.set(Some(page));
        }
        Ok(self.is_streamed)
    }

    pub(super) fn lens(&self) -> Lens<'_> {
        Lens {
            spec: &self.spec,
            regions: self.declared.regions,
            level: self.declared.level,
        }
    }

    pub(super) fn slot(&self, path: Path) -> Outcome<Slot> {
        let at = self.root.at(path);
        Ok(self.visible(&at.path, self.space.slot(&at)?))
    }

    pub(super) fn each_below(
        &self,
        parent: &Path,
        visit: &mut dyn FnMut(Path, Slot),
    ) -> Outcome<()> {
        let at: SlotName = self.root.at(parent.clone());
        let mut show = |path: Path, slot: Slot| {
            let slot: Slot = self.visible(&path, slot);
            visit(path, slot);
        };
        let Some(mut page) = self.first_page.take().filter(|_| parent.is_root()) else {
            self.space.each_below(&at, &mut show)?;
            return Ok(());
        };
        loop {
            for (path, slot) in page.slots {
                show(path, slot);
            }
            let Some(after) = page.next else {
                return Ok(());
            };
            page = self.space.page_below(&at, &after)?;
        }
    }

    /// Like [`Source::each_below`], for a caller that [reserves](Source::reserve) what it keeps.
    pub(super) fn pass_below(
        &self,
        parent: &Path,
        visit: &mut dyn FnMut(Path, Slot),
    ) -> Outcome<()> {
        if self.is_streamed {
            self.space
                .streaming(&mut || self.each_below(parent, &mut *visit))
        } else {
            self.each_below(parent, visit)
        }
    }

    /// Reserves memory until the draft ends, unless reading the key has done that.
    pub(super) fn reserve(&self, bytes: usize) -> Outcome<()> {
        if self.is_streamed {
            self.space.keep_memory(bytes)
        } else {
            Ok(())
        }
    }

    /// The value of a Register or Counter with this root slot.
    pub(super) fn string(&self, root: Slot) -> Option<Bytes> {
        let Answer::One(value) = types::answer(&self.lens(), &[(Path::root(), root)]) else {
            return None;
        };
        Some(match serde_json::from_slice::<String>(&value.data) {
            Ok(text) if value.media.is_none() => Bytes::from(text),
            // A slice would keep the other siblings in memory.
            _ => Bytes::copy_from_slice(&value.data),
        })
    }

    /// The value of a Map's register field.
    pub(super) fn register(&self, slot: &Slot) -> Option<Bytes> {
        match &view::choose(&self.lens(), slot).winner?.content {
            Content::Value(value) => Some(shown(&String::from_utf8_lossy(&value.data))),
            Content::Object | Content::Tombstone => None,
        }
    }

    fn visible(&self, path: &Path, mut slot: Slot) -> Slot {
        if let Some(outlived) = &self.outlived {
            outlived.hide(path, &mut slot);
        }
        slot
    }
}

/// JSON text as a client gets it. Strings lose their quotes.
pub(super) fn shown(text: &str) -> Bytes {
    match crate::depth::parse::<Json>(text.as_bytes()) {
        Ok(Json::String(string)) => names::bytes(&string),
        Ok(other) => Bytes::from(other.to_string()),
        Err(_) => Bytes::copy_from_slice(text.as_bytes()),
    }
}
