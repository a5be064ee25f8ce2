//! Updates as bytes: checked, merged, cut down to what a client lacks, and written anew without what was deleted.

use bytes::Bytes;
use serde::de::IgnoredAny;

use atoll_core::Level;
use atoll_node_host::memory::{self, Reservation};

use super::clocks::Clocks;
use super::lib0::Malformed;
use super::merged::Merged;
use super::run::{Run, kind};
use super::shape::{Shape, Typed};
use super::{decode, document, garbage, hazards, repair};
use crate::{Data, DataError};

/// An update that has nothing.
pub(crate) const EMPTY: &[u8] = &[0, 0];
/// Updates up to this size are checked and merged on the threads that serve requests.
pub const SMALL_BYTES: usize = 16 << 10;
const NEEDS_UPGRADE: Malformed =
    Malformed("older nodes cannot read a value in the update; upgrade all regions");

/// An update that all nodes and other editors can read.
#[derive(Debug, Clone)]
pub struct Checked {
    pub bytes: Bytes,
    pub inserts: bool,
    pub first: Option<Typed>,
}

impl Checked {
    /// The outer error means that the update could not be checked.
    pub async fn of(bytes: Bytes, data: &Data) -> Result<Result<Checked, Malformed>, DataError> {
        Checked::within(bytes, data, None).await
    }

    /// Like [`Checked::of`], for a caller that holds no memory of the `requests` pool. The check keeps a set of the update's clients.
    pub async fn admitted(
        bytes: Bytes,
        data: &Data,
    ) -> Result<Result<Checked, Malformed>, DataError> {
        let memory: Option<Reservation> = if bytes.len() > memory::SMALL_BYTES {
            data.admit_write(bytes.len(), None).await?
        } else {
            None
        };
        Checked::within(bytes, data, memory).await
    }

    async fn within(
        bytes: Bytes,
        data: &Data,
        memory: Option<Reservation>,
    ) -> Result<Result<Checked, Malformed>, DataError> {
        let level = data.catalog().level;
        let checked = if bytes.len() <= SMALL_BYTES {
            Checked::at_once(bytes, level)
        } else {
            let checked = Box::pin(data.work().run(move || Checked::at_once(bytes, level))).await;
            checked.unwrap_or(Err(Malformed("the update cannot be decoded")))
        };
        drop(memory);
        if level < Level::EXACT_TEXTS
            && let Ok(update) = &checked
            && !Box::pin(data.yrs_decodes(update.bytes.clone())).await?
        {
            return Ok(Err(NEEDS_UPGRADE));
        }
        Ok(checked)
    }

    fn at_once(bytes: Bytes, level: Level) -> Result<Checked, Malformed> {
        let (mut inserts, mut first, mut is_json, mut has_hook) = (false, None, true, false);
        let mut is_safe: Result<(), Malformed> = Ok(());
        decode::update(&bytes, &mut decode::Count::default(), |run| {
            inserts = true;
            first = first.or_else(|| Typed::of(&run));
            is_json &= document::json_of(&run)
                .is_none_or(|json| serde_json::from_slice::<IgnoredAny>(json).is_ok());
            has_hook |= document::is_hook(&run);
            is_safe = is_safe.and_then(|()| hazards::check(&run));
        })?;
        is_safe?;
        if !is_json {
            return Err(Malformed(
                "a format attribute or an embedded object is not valid JSON",
            ));
        }
        if level < Level::EXACT_TEXTS && has_hook {
            return Err(NEEDS_UPGRADE);
        }
        Ok(Checked {
            bytes,
            inserts,
            first,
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
        [one] => Ok(one.clone()),
        many => Ok(merged(many)?.encode()),
    }
}

/// Like [`merge`], for all updates of a text that an editor will load.
pub fn for_editors(updates: &[Bytes]) -> Result<Bytes, DataError> {
    // A single update is served as it is stored, even if it cannot be decoded.
    let Ok(mut all) = Merged::of(updates) else {
        return merge(updates);
    };
    match (repair::structure(&mut all), updates) {
        (false, [one]) => Ok(one.clone()),
        _ => Ok(all.encode()),
    }
}

/// Like [`merge`], for updates that it is to replace: it is seen to have each of their clocks.
pub fn bundle(updates: &[Bytes]) -> Result<Bytes, DataError> {
    let bundle = merge(updates)?;
    covers(std::slice::from_ref(&bundle), updates)
        .then_some(bundle)
        .ok_or(DataError::NotMerged)
}

/// A bundle without what was deleted in it. It is read again, and seen to have all other content byte for byte.
pub(crate) fn whole(updates: &[Bytes], keeps_deleted: bool) -> Result<Bytes, DataError> {
    let whole = [garbage::collect(repaired(updates)?, keeps_deleted)];
    let (before, after) = (repaired(updates)?, merged(&whole)?);
    let orphans = after.runs.iter().filter(|run| run.kind == kind::GARBAGE);
    let deleted = before.deleted.0.iter().copied();
    let gone = Clocks::of(orphans.map(Run::stretch).chain(deleted));
    let is_same = content(before.beyond(&gone)) == content(after.beyond(&gone));
    match is_same && covers(&whole, updates) {
        true => Ok(whole[0].clone()),
        false => bundle(updates),
    }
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
    match decode::state_vector(state_vector) {
        Ok(known) if !known.is_empty() => Ok(repaired(updates)?.beyond(&known).encode()),
        _ => for_editors(updates),
    }
}

fn merged(updates: &[Bytes]) -> Result<Merged<'_>, DataError> {
    Merged::of(updates).map_err(|_| DataError::NotMerged)
}

fn repaired(updates: &[Bytes]) -> Result<Merged<'_>, DataError> {
    let mut all = merged(updates)?;
    repair::structure(&mut all);
    Ok(all)
}

/// The bytes of all runs, however those are cut.
fn content(merged: Merged<'_>) -> Vec<u8> {
    let mut all = Vec::new();
    for run in merged.runs {
        let [before, behind] = run.halves.map(|has| if has { "\u{fffd}" } else { "" });
        all.extend([before.as_bytes(), run.content, behind.as_bytes()].concat());
    }
    all
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use yrs::updates::decoder::Decode as _;
    use yrs::{Doc, GetString as _, Text as _, Transact as _, Update};

    use super::document::with_document;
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
            prop_assert!(!repair::structure(&mut merged(&picked(picks[0])).unwrap()));
            let mut parts = vec![whole(&picked(picks[0]), false).unwrap(), bundle(&picked(picks[1])).unwrap(), whole(&updates[..updates.len() / 2], false).unwrap()];
            parts.extend(picked(!(picks[0] | picks[1])));
            prop_assert_eq!(&with_document(&merge(&parts).unwrap(), text_of).unwrap(), &text);
            prop_assert_eq!(&with_document(&whole(&parts, false).unwrap(), text_of).unwrap(), &text);
        }

        #[test]
        fn a_damaged_update_is_refused_or_can_be_folded(steps in steps(), at in any::<prop::sample::Index>(), byte in any::<u8>()) {
            let (mut updates, _) = typed(&steps);
            let mut damaged = merge(&updates).unwrap().to_vec();
            *at.get_mut(&mut damaged) = byte;
            updates.extend(Checked::at_once(damaged.into(), Level::NEWEST).map(|checked| checked.bytes));
            prop_assert!(covers(&[whole(&updates, false).unwrap()], &updates));
        }
    }
}
