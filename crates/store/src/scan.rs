//! Filters the keys of a page while they are read, and bounds how many are examined.

use std::cell::Cell;

use atoll_core::view::Lens;

use crate::engine::Read;
use crate::error::StoreError;
use crate::query::{self, Page, PageBounds, Slots};

/// A predicate, and the budget of one page.
pub struct Scan<'a> {
    predicate: &'a dyn Fn(&Slots) -> bool,
    keys_max: usize,
    examined: Cell<usize>,
}

impl<'a> Scan<'a> {
    /// Examines at most `keys_max` keys, including deleted and expired ones.
    pub fn new(predicate: &'a dyn Fn(&Slots) -> bool, keys_max: usize) -> Self {
        Scan {
            predicate,
            keys_max,
            examined: Cell::new(0),
        }
    }

    /// A page of matching keys in key order, for a type with plain keys.
    ///
    /// # Errors
    /// When the state cannot be read.
    pub fn page(
        &self,
        read: &dyn Read,
        lens: &Lens<'_>,
        bounds: &PageBounds,
    ) -> Result<Page, StoreError> {
        query::scan_page(read, lens, bounds, None, self)
    }

    /// The number of keys so far.
    pub fn examined(&self) -> usize {
        self.examined.get()
    }

    pub(crate) fn accepts(&self, is_visible: bool, slots: &Slots) -> bool {
        self.count_key();
        is_visible && (self.predicate)(slots)
    }

    pub(crate) fn count_key(&self) {
        self.examined.set(self.examined() + 1);
    }

    pub(crate) fn remaining(&self) -> usize {
        self.keys_max.saturating_sub(self.examined())
    }

    pub(crate) fn is_exhausted(&self) -> bool {
        self.examined() >= self.keys_max
    }
}
