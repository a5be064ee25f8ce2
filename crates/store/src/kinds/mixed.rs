//! A write that leaves a Mixed key empty says so at its root, so nobody has to read what is left.

use atoll_core::Operation;
use atoll_core::view::Lens;

use super::Kind;
use crate::StoreError;
use crate::engine::Read;

pub(super) struct Mixed;

impl Kind for Mixed {
    fn deletes_key(
        &self,
        _: &dyn Read,
        _: Option<Lens<'_>>,
        of: &Operation,
    ) -> Result<bool, StoreError> {
        Ok(of
            .writes
            .iter()
            .any(|write| write.path().is_root() && write.deletes()))
    }
}
