//! What a restore does to one text. Editors hold what it has now, so it gets one more update, which undoes the later ones.

use std::sync::Arc;

use bytes::Bytes;

use atoll_core::intent::{Action, Intent, Precondition};
use atoll_core::text::Change as TextChange;
use atoll_core::{CollectionName, Key, VersionVector, view};
use atoll_store::texts::Reader;

use super::restoring::{Past, Restore};
use super::reverting::Change;
use super::writing_back::{KeyWrite, WritingBack};
use crate::yjs::{self, undo, updates};
use crate::{DataError, Text};
use atoll_node_region::backup::jobs::Failure;

/// A compaction between the read and the write fails the write's condition, so the text is read again.
const ATTEMPTS_MAX: usize = 8;

/// How a text differs from what it was.
struct Difference {
    change: Change,
    actions: Vec<Action>,
    /// The fingerprint of its slots.
    seen: u128,
    /// Whether a client has updated or deleted it since the restore began.
    is_edited: bool,
    /// Whether it has no content, as after a purge or a drop.
    is_erased: bool,
}

impl Restore {
    pub(super) async fn restore_text(
        &self,
        past: &Past,
        collection: &CollectionName,
        key: Key,
        is_newer: bool,
        writing: &mut WritingBack,
    ) -> Result<(), Failure> {
        let text = Text {
            data: self.data.clone(),
            collection: collection.clone(),
            key: key.clone(),
        };
        for attempt in 0..ATTEMPTS_MAX {
            let (scratch, name) = (Arc::clone(&past.scratch), text.name());
            let began = self.newer.than.clone();
            let read = text.read(move |now| {
                let then = Reader::open(&**scratch.region().engine(), &name.0, &name.1)?;
                difference(&then, now, &began)
            });
            let Difference {
                change,
                actions,
                seen,
                is_edited,
                is_erased,
            } = match read.await {
                Ok((None, _)) => return Ok(()),
                Ok((Some(difference), _)) => difference,
                Err(error @ (DataError::NotMerged | DataError::Write(_))) => {
                    writing.count(collection, &key, Err(error.to_string()));
                    return Ok(());
                }
                Err(error) => return Err(error.into()),
            };
            let must_keep = is_newer || is_edited || (attempt > 0 && is_erased);
            let change = self.allowed(past, change, must_keep);
            if change == Change::Keep || self.request.plan {
                writing.count(collection, &key, Ok(change));
                return Ok(());
            }
            let intent = |(place, action)| Intent {
                action,
                precondition: (place == 0).then_some(Precondition::Matches(seen)),
                ..TextChange::Restore(()).intent(collection.clone(), key.clone())
            };
            let intents = actions.into_iter().enumerate().map(intent).collect();
            let write = KeyWrite {
                collection: collection.clone(),
                key: key.clone(),
                change,
                intents,
            };
            if writing.write_if_unchanged(write).await? {
                return Ok(());
            }
        }
        let why = "the text changed during every attempt; repeat the restore";
        writing.count(collection, &key, Err(why.to_owned()));
        Ok(())
    }
}

fn difference(
    then: &Reader<'_>,
    now: &Reader<'_>,
    began: &VersionVector,
) -> Result<Option<Difference>, DataError> {
    let merged = |reader: &Reader<'_>| updates::merge(&reader.updates(reader.text.parts())?);
    let (mut actions, mut is_erased) = (Vec::new(), false);
    let change = match (then.text.is_present(), now.text.is_present()) {
        (false, false) => return Ok(None),
        (false, true) => Change::Delete,
        (true, false) => Change::BringBack,
        (true, true) => Change::Revert,
    };
    if change == Change::Delete {
        actions.push(Action::Delete);
    } else {
        let (was, is) = (merged(then)?, merged(now)?);
        is_erased = is == updates::EMPTY;
        let update: Option<Bytes> = match is_erased {
            true => Some(was),
            false => undo::back_to(&was, &is)?,
        };
        let bytes = update.as_ref().map_or(0, Bytes::len);
        yjs::check_room(now.text.bytes(), bytes)?;
        actions.extend(
            now.text
                .is_deleted()
                .then(|| TextChange::Restore(()).action()),
        );
        actions.extend(update.map(|update| TextChange::Update(update).action()));
    }
    Ok((!actions.is_empty()).then(|| Difference {
        change,
        actions,
        seen: view::fingerprint(&now.slots),
        is_edited: now.text.has_edits_outside(began),
        is_erased,
    }))
}
