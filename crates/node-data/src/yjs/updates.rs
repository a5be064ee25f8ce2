//! Updates as bytes: checked, merged, cut down to what a client lacks, and written anew without what was deleted.

use std::panic::{AssertUnwindSafe, catch_unwind};

use bytes::Bytes;
use yrs::updates::decoder::Decode as _;
use yrs::{Doc, OffsetKind, Options, ReadTxn as _, StateVector, Transact as _, Update};

use atoll_core::text::FOLDED_AT;

use super::lib0::Malformed;
use super::shape::{Shape, Typed};
use crate::DataError;
use atoll_node_host::surroundings::Work;

/// An update that has nothing.
const EMPTY: &[u8] = &[0, 0];
/// Updates up to this size are checked and merged on the threads that serve requests.
pub const SMALL_BYTES: usize = 16 << 10;
/// `yrs` recurses into nested types, and a stack that overflows ends the process. Only what is used of it takes memory.
const STACK_BYTES: usize = 2 << 20;
const STACK_BYTES_A_TYPE: usize = 4 << 10;

/// An update that `yrs` and other editors can read.
#[derive(Debug, Clone)]
pub struct Checked {
    pub bytes: Bytes,
    pub inserts: bool,
    pub first: Option<Typed>,
}

impl Checked {
    pub async fn of(bytes: Bytes, work: Work) -> Result<Checked, Malformed> {
        if bytes.len() <= SMALL_BYTES {
            return Checked::at_once(bytes);
        }
        let checked = Box::pin(work.run(move || Checked::at_once(bytes))).await;
        checked.unwrap_or(Err(Malformed("it cannot be read")))
    }

    fn at_once(bytes: Bytes) -> Result<Checked, Malformed> {
        let shape = Shape::of(&bytes)?;
        guarded(|| Update::decode_v1(&bytes).ok())
            .map_err(|_| Malformed("a format or an embedded object is no JSON"))?;
        Ok(Checked {
            bytes,
            inserts: !shape.inserted.is_empty(),
            first: shape.first,
        })
    }

    pub fn empty() -> Checked {
        Checked {
            bytes: Bytes::from_static(EMPTY),
            inserts: false,
            first: None,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.bytes == EMPTY
    }
}

/// One update that has all that these have.
pub fn merge(updates: &[Bytes]) -> Result<Bytes, DataError> {
    match updates {
        [] => Ok(Bytes::from_static(EMPTY)),
        [one] => Ok(one.clone()),
        many if many.len() > 2 * FOLDED_AT => merge(
            &many
                .chunks(FOLDED_AT)
                .map(merge)
                .collect::<Result<Vec<_>, _>>()?,
        ),
        some => guarded(|| yrs::merge_updates_v1(some).ok()).map(Bytes::from),
    }
}

/// The same for updates that it is to replace: it is seen to have each of their clocks.
pub fn bundle(updates: &[Bytes]) -> Result<Bytes, DataError> {
    let merged = merge(updates)?;
    covers(std::slice::from_ref(&merged), updates)
        .then_some(merged)
        .ok_or(DataError::NotMerged)
}

/// A bundle without what was deleted in it. Updates that rest on missing ones may stay a bundle.
pub(crate) fn whole(updates: &[Bytes]) -> Result<Bytes, DataError> {
    let merged = bundle(updates)?;
    let written = with_document(&merged, |doc| {
        Bytes::from(
            doc.transact()
                .encode_state_as_update_v1(&StateVector::default()),
        )
    });
    Ok(written
        .ok()
        .filter(|whole| covers(std::slice::from_ref(whole), updates))
        .unwrap_or(merged))
}

/// Whether `all` have each insert and delete of `some`.
pub fn covers(all: &[Bytes], some: &[Bytes]) -> bool {
    matches!((Shape::of_all(all), Shape::of_all(some)), (Ok(all), Ok(some)) if all.covers(&some))
}

pub fn state_vector(updates: &[Bytes]) -> Result<Vec<u8>, DataError> {
    Shape::of_all(updates)
        .map(|shape| shape.state_vector())
        .map_err(|_| DataError::NotMerged)
}

/// What a client lacks that has a [checked](super::shape::check_state_vector) state vector.
pub fn difference(updates: &[Bytes], state_vector: &[u8]) -> Result<Bytes, DataError> {
    let merged = merge(updates)?;
    if state_vector == [0] {
        return Ok(merged);
    }
    // A clock in the middle of a character cuts nothing off: the client gets all.
    Ok(guarded(|| yrs::diff_updates_v1(&merged, state_vector).ok()).map_or(merged, Bytes::from))
}

/// Loads an update into a document, on a thread whose stack is deep enough for it.
pub(crate) fn with_document<T: Send>(
    update: &[u8],
    look: impl FnOnce(&Doc) -> T + Send,
) -> Result<T, DataError> {
    with_room_for(update, EMPTY, look)
}

/// The same for one that is to get a `later` update, too.
pub(crate) fn with_room_for<T: Send>(
    update: &[u8],
    later: &[u8],
    look: impl FnOnce(&Doc) -> T + Send,
) -> Result<T, DataError> {
    let types_of = |update| Shape::of(update).map_err(|_| DataError::NotMerged);
    let types = types_of(update)?.types + types_of(later)?.types;
    let load = || {
        // Cleaning up would delete formats, and no editor would be told.
        let doc = Doc::with_options(Options {
            offset_kind: OffsetKind::Utf16,
            cleanup_formatting: false,
            ..Options::default()
        });
        doc.transact_mut()
            .apply_update(Update::decode_v1(update).ok()?)
            .ok()?;
        Some(look(&doc))
    };
    let thread = std::thread::Builder::new()
        .name("text".into())
        .stack_size(STACK_BYTES + types * STACK_BYTES_A_TYPE);
    std::thread::scope(|scope| thread.spawn_scoped(scope, load).ok()?.join().ok()?)
        .ok_or(DataError::NotMerged)
}

/// `yrs` panics at some updates that contradict each other.
fn guarded<T>(work: impl FnOnce() -> Option<T>) -> Result<T, DataError> {
    catch_unwind(AssertUnwindSafe(work))
        .ok()
        .flatten()
        .ok_or(DataError::NotMerged)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use yrs::{GetString as _, Text as _};

    use super::*;

    /// Three editors, each of which sometimes takes all updates so far. Answers with those, and with the text of them all.
    fn typed(steps: &[(usize, u32, bool, bool)]) -> (Vec<Bytes>, String) {
        let docs = [1, 2, 3, 4].map(Doc::with_client_id);
        let mut updates: Vec<Bytes> = Vec::new();
        let take_all = |doc: &Doc, updates: &[Bytes]| {
            for update in updates {
                doc.transact_mut()
                    .apply_update(Update::decode_v1(update).unwrap())
                    .unwrap();
            }
        };
        for &(editor, at, deletes, syncs) in steps {
            let (doc, text) = (&docs[editor], docs[editor].get_or_insert_text("t"));
            if syncs {
                take_all(doc, &updates);
            }
            let mut txn = doc.transact_mut();
            match text.len(&txn) {
                length if deletes && length > 0 => text.remove_range(&mut txn, at % length, 1),
                length => text.insert(&mut txn, at % (length + 1), &at.to_string()),
            }
            updates.push(txn.encode_update_v1().into());
        }
        take_all(&docs[3], &updates);
        (updates, text_of(&docs[3]))
    }

    fn text_of(doc: &Doc) -> String {
        doc.get_or_insert_text("t").get_string(&doc.transact())
    }

    fn steps() -> impl Strategy<Value = Vec<(usize, u32, bool, bool)>> {
        prop::collection::vec(
            (
                0..3_usize,
                0..100_u32,
                any::<bool>(),
                prop::bool::weighted(0.2),
            ),
            1..60,
        )
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: atoll_dice::cases(200), rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn folds_of_any_updates_that_overlap_merge_to_the_same_text(steps in steps(), picks in any::<[u64; 2]>()) {
            let (updates, text) = typed(&steps);
            let picked = |mask: u64| Vec::from_iter((0..).zip(&updates).filter(|(n, _)| mask >> n & 1 == 1).map(|(_, one)| one.clone()));
            let mut parts = vec![whole(&picked(picks[0])).unwrap(), bundle(&picked(picks[1])).unwrap(), whole(&updates[..updates.len() / 2]).unwrap()];
            parts.extend(picked(!(picks[0] | picks[1])));
            prop_assert_eq!(&with_document(&merge(&parts).unwrap(), text_of).unwrap(), &text);
            prop_assert_eq!(&with_document(&whole(&parts).unwrap(), text_of).unwrap(), &text);
        }

        #[test]
        fn a_damaged_update_is_refused_or_can_be_folded(steps in steps(), at in any::<prop::sample::Index>(), byte in any::<u8>()) {
            let (mut updates, _) = typed(&steps);
            let mut damaged = merge(&updates).unwrap().to_vec();
            *at.get_mut(&mut damaged) = byte;
            updates.extend(Checked::at_once(damaged.into()).map(|checked| checked.bytes));
            prop_assert!(covers(&[whole(&updates).unwrap()], &updates));
        }
    }
}
