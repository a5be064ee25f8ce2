//! What a restore does to one text. Editors hold what it has now, so it gets one more update, which undoes the later ones.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt as _;

use atoll_core::extent::ENTRY_BYTES_MAX;
use atoll_core::intent::{Action, Intent, Precondition, Rejection};
use atoll_core::text::Change as TextChange;
use atoll_core::{CollectionName, Key, VersionVector, view};
use atoll_store::texts::Reader;

use super::large_keys::LOOKS_INCOMPLETE;
use super::recheck::{self, ATTEMPTS_MAX, Observed, Verdict};
use super::restoring::{Past, Restore};
use super::retry;
use super::reverting::Change;
use super::writing_back::{KeyWrite, WritingBack};
use crate::yjs::{self, footprint, updates};
use crate::{DataError, Text};
use atoll_node_region::backup::jobs::Failure;

/// Leaves space for the rest of the log entry.
const UPDATE_BYTES_MAX: usize = ENTRY_BYTES_MAX - (64 << 10);

/// How a text differs from what it was.
struct Difference {
    change: Change,
    actions: Vec<Action>,
    /// The further parts of an update that exceeds one write.
    rest: Vec<Action>,
    /// The fingerprint of its slots.
    seen: u128,
    /// Whether a client has updated or deleted it since the restore began.
    is_edited: bool,
    /// Whether it has no content, as after a purge or a drop.
    is_erased: bool,
    /// Whether it lacks content that a restore writes in parts.
    is_incomplete: bool,
}

/// A text's content in the archive and now.
struct Contents {
    was: Bytes,
    is: Bytes,
    stored_bytes: u64,
    /// The update that completes an incomplete text that nobody has edited.
    missing: Option<Bytes>,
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
        let mut previous: Option<Observed> = None;
        // A compaction between the read and the write fails the write's condition, so the text is read again.
        for attempt in 0..ATTEMPTS_MAX {
            let applied = self.data.node().vector();
            let compared = writing
                .retry
                .run(retry::affects_only_key, || {
                    self.compare_text(past, &text).boxed()
                })
                .await;
            let Difference {
                change,
                actions,
                rest,
                seen,
                is_edited,
                is_erased,
                is_incomplete,
            } = match compared {
                Ok(None) => return Ok(()),
                Ok(Some(difference)) => difference,
                Err(error) if retry::affects_only_key(&error) => {
                    writing.count(collection, &key, Err(error.to_string()));
                    return Ok(());
                }
                Err(error) => return Err(error.into()),
            };
            let mut must_keep = is_newer || is_edited;
            // A purge or a drop leaves no edit, so only the log shows whether it came after the previous read.
            if is_erased
                && !must_keep
                && let Some(before) = previous.take()
            {
                match recheck::one(&self.data, collection, &key, before, attempt).await? {
                    Verdict::Retry(_) => {}
                    Verdict::ClientWrite => must_keep = true,
                    Verdict::GiveUp(why) => {
                        writing.count(collection, &key, Err(why.to_owned()));
                        return Ok(());
                    }
                }
            }
            let change = self.allowed(past, change, must_keep);
            if change == Change::Keep && is_incomplete {
                writing.count(collection, &key, Err(LOOKS_INCOMPLETE.to_owned()));
                return Ok(());
            }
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
            let observed = Observed {
                fingerprint: seen,
                applied,
                needs_check: false,
            };
            previous = Some(observed.clone());
            let write = KeyWrite {
                collection: collection.clone(),
                key: key.clone(),
                change,
                intents,
                is_large: false,
                observed,
            };
            let further = |action: Action| Intent {
                precondition: Some(Precondition::Present),
                ..Intent::new(collection.clone(), key.clone(), action)
            };
            let rest: Vec<Intent> = rest.into_iter().map(further).collect();
            if writing.write_if_unchanged(write, rest).await? {
                return Ok(());
            }
        }
        let why = "the text changed during every attempt; repeat the restore";
        writing.count(collection, &key, Err(why.to_owned()));
        Ok(())
    }

    /// `None` if there is nothing to write.
    async fn compare_text(
        &self,
        past: &Past,
        text: &Text,
    ) -> Result<Option<Difference>, DataError> {
        let (scratch, name) = (Arc::clone(&past.scratch), text.name());
        let began = self.newer.than.clone();
        let read = text.read(move |now| {
            let then = Reader::open(&**scratch.region().engine(), &name.0, &name.1)?;
            difference(&then, now, &began)
        });
        match read.await?.0 {
            Some((difference, Some(contents))) => with_update(text, difference, contents).await,
            found => Ok(found.map(|(difference, _)| difference)),
        }
    }
}

fn difference(
    then: &Reader<'_>,
    now: &Reader<'_>,
    began: &VersionVector,
) -> Result<Option<(Difference, Option<Contents>)>, DataError> {
    let mut is_incomplete = false;
    let (mut actions, mut is_erased, mut contents) = (Vec::new(), false, None);
    let change = match (then.text.is_present(), now.text.is_present()) {
        (false, false) => return Ok(None),
        (false, true) => Change::Delete,
        (true, false) => Change::BringBack,
        (true, true) => Change::Revert,
    };
    if change == Change::Delete {
        actions.push(Action::Delete);
    } else {
        let archived = then.updates(then.text.parts())?;
        footprint::reserve(now, &archived, footprint::MERGE)?;
        let current = footprint::load(now, footprint::MERGE)?;
        let (was, is) = (updates::merge(&archived)?, updates::merge(&current)?);
        is_erased = is == updates::EMPTY;
        is_incomplete =
            change == Change::Revert && needs_parts(&was) && !updates::covers(&current, &archived);
        let missing = if is_incomplete && updates::covers(&archived, &current) {
            Some(updates::difference(
                &archived,
                &updates::state_vector(&current)?,
            )?)
        } else {
            None
        };
        contents = Some(Contents {
            was,
            is,
            stored_bytes: now.text.bytes(),
            missing,
        });
        actions.extend(
            now.text
                .is_deleted()
                .then(|| TextChange::Restore(()).action()),
        );
    }
    let difference = Difference {
        change,
        actions,
        rest: Vec::new(),
        seen: view::fingerprint(&now.slots),
        is_edited: now.text.has_edits_outside(began),
        is_erased,
        is_incomplete,
    };
    Ok(Some((difference, contents)))
}

/// Adds the update that restores the content. `None` if there is nothing to write.
async fn with_update(
    text: &Text,
    mut difference: Difference,
    contents: Contents,
) -> Result<Option<Difference>, DataError> {
    let update = match difference.is_erased {
        true => Some(contents.was),
        false if contents.missing.is_some() => contents.missing,
        false if contents.was == contents.is => None,
        false => text.data.revert_text(contents.was, contents.is).await?,
    };
    let added_bytes = update.as_ref().map_or(0, Bytes::len);
    // The ordinary limit would count the replaced content, which the next compaction removes.
    yjs::parts::check_room(&text.data, contents.stored_bytes, added_bytes)?;
    if let Some(update) = update {
        difference.rest = text
            .data
            .work()
            .run_sized(added_bytes, || in_parts(update))?;
        difference.actions.push(difference.rest.remove(0));
    }
    Ok((!difference.actions.is_empty()).then_some(difference))
}

fn needs_parts(update: &[u8]) -> bool {
    update.len() > UPDATE_BYTES_MAX || yjs::parts::has_too_many_changes(update)
}

/// One or more updates that each fit a write.
fn in_parts(update: Bytes) -> Result<Vec<Action>, Rejection> {
    if !needs_parts(&update) {
        return Ok(vec![TextChange::Update(update).action()]);
    }
    let parts = yjs::parts::split(&update, yjs::parts::PART_BYTES)?;
    let action = |part: Vec<u8>| TextChange::Update(part.into()).action();
    Ok(parts.into_iter().map(action).collect())
}
