//! A write that leaves a Mixed key empty says so at its root, so nobody has to read what is left.

use atoll_core::Operation;
use atoll_core::view::Lens;

use super::{Keys, Kind};
use crate::StoreError;
use crate::engine::Read;

pub(super) struct Mixed;

impl Kind for Mixed {
    fn deletes_key(
        &self,
        read: &dyn Read,
        lens: Option<Lens<'_>>,
        of: &Operation,
    ) -> Result<bool, StoreError> {
        // A retraction removes one copy's root mark, whether or not the key has a newer value.
        if of.is_retraction() || of.ends_one_lifetime() {
            return Keys.deletes_key(read, lens, of);
        }
        let at_root = of.writes.stream().filter(|write| write.changes_root());
        Ok(at_root.last().is_some_and(|write| write.deletes()))
    }
}
