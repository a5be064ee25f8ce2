//! No false alarm: one region's slots, brought to a later vector by another region's log, have that region's digest. Nodes
//! compare so while everybody writes, and would repair what is not broken.
//!
//! Seen to fail: `Mischief::LoseWrites`.

use bytes::Bytes;

use atoll_core::VersionVector;
use atoll_store::compare::{END, Records};
use atoll_store::{Region, StoreError};

use super::Violation;

/// Compares a region with the `earlier` slots, if it has their entries, and leaves its own there.
pub(crate) fn check(
    place: usize,
    region: &Region,
    earlier: &mut Option<Records>,
) -> Result<(), Violation> {
    let (read, vector) = (&**region.engine(), &region.applied().vector);
    let is_ahead = |records: &Records| {
        VersionVector::try_from(records.vector.clone())
            .is_ok_and(|theirs| !vector.covers_all(&theirs))
    };
    if earlier.as_ref().is_some_and(is_ahead) {
        return Ok(());
    }
    let mine = Records::read(read, Bytes::new(), END)?;
    let Some(theirs) = earlier.replace(mine.clone()) else {
        return Ok(());
    };
    let (mut mine, mut theirs) = (mine.decode()?, theirs.decode()?);
    match theirs.advance(read, vector) {
        Err(StoreError::Truncated) => return Ok(()),
        advanced => advanced?,
    }
    mine.hide_deleted_databases(read)?;
    theirs.hide_deleted_databases(read)?;
    if mine.digest() == theirs.digest() {
        return Ok(());
    }
    Err(Violation::new(
        "no-false-alarm",
        format!("r{place} has {mine:#?}, and expects {theirs:#?}"),
    ))
}
