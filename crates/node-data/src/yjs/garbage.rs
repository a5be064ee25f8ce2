//! Removes deleted content as Yjs does, and joins what was typed in a row.

use bytes::Bytes;

use super::clocks::Clocks;
use super::lib0::Reader;
use super::merged::Merged;
use super::run::{Run, kind};
use super::{decode, encode};

/// Of more snapshots in one text, all deleted content stays: it would take long to find what they show.
const SNAPSHOT_STEPS_MAX: usize = 10_000_000;
/// The first byte of a value that is a `Uint8Array`.
const BYTES: u8 = 116;

/// The smallest update that shows the same. What a snapshot in the text shows stays, and with `keeps_deleted` everything.
pub(crate) fn collect(merged: Merged<'_>, keeps_deleted: bool) -> Bytes {
    let Merged { runs, deleted } = merged;
    let pieces = runs.into_iter().flat_map(|run| run.cut_by(&deleted));
    let runs = Vec::from_iter(pieces.map(|(run, _)| run));
    let unseen = match keeps_deleted {
        true => Clocks::default(),
        false => in_no_snapshot(&runs, &deleted),
    };
    let pieces = runs.into_iter().flat_map(|run| run.cut_by(&unseen));
    let runs = pieces.map(|(mut run, is_unseen)| {
        if is_unseen && run.kind != kind::GARBAGE {
            run.hollow(kind::DELETED);
        }
        run
    });
    let mut merged = Merged {
        runs: runs.collect(),
        deleted,
    };
    remove_orphans(&mut merged);
    let is_deleted = |run: &Run<'_>| merged.deleted.find(run.id).0;
    let joins = |a: &Run<'_>, b: &Run<'_>| a.is_continued_by(b) && is_deleted(a) == is_deleted(b);
    encode::update(&merged.runs, &merged.deleted, joins).into()
}

/// What lies in a type that is gone needs no place either.
fn remove_orphans(merged: &mut Merged<'_>) {
    let mut is_met = vec![false; merged.runs.len()];
    for first in 0..merged.runs.len() {
        // All of these have one parent, or the later ones are its ancestors.
        let (mut chain, mut place) = (Vec::new(), first);
        while !std::mem::replace(&mut is_met[place], true) {
            let run = &merged.runs[place];
            let named = (run.left.or(run.right).or(run.parent_id()))
                .filter(|_| run.kind != kind::GARBAGE)
                .and_then(|id| merged.find(id));
            let Some(next) = named else { break };
            chain.push((place, next));
            place = next;
        }
        for (place, next) in chain.into_iter().rev() {
            let (named, run) = (merged.runs[next], &mut merged.runs[place]);
            let is_parent = run.left.or(run.right).is_none();
            if named.kind == kind::GARBAGE || is_parent && named.is_hollow() {
                run.hollow(kind::GARBAGE);
            }
        }
    }
}

/// The deleted clocks that no snapshot among the text's values shows.
fn in_no_snapshot(runs: &[Run<'_>], deleted: &Clocks) -> Clocks {
    let inserted = Clocks::of(runs.iter().map(Run::stretch));
    let (mut unseen, mut steps) = (deleted.clone(), 0);
    let mut look_at = |bytes: &[u8]| {
        if let Some(shown) = snapshot(bytes, &inserted) {
            steps += unseen.0.len();
            unseen = match steps > SNAPSHOT_STEPS_MAX {
                true => Clocks::default(),
                false => unseen.without(&shown),
            };
        }
    };
    for run in runs.iter().filter(|run| !deleted.find(run.id).0) {
        let mut reader = Reader(run.content);
        match run.kind {
            kind::BYTES => reader.bytes().into_iter().for_each(&mut look_at),
            kind::VALUES => (0..run.length).for_each(|_| arrays_in(&mut reader, &mut look_at)),
            _ => {}
        }
    }
    unseen
}

/// Shows each `Uint8Array` in a value that was checked.
fn arrays_in(reader: &mut Reader<'_>, visit: &mut impl FnMut(&[u8])) {
    let Some(&first @ BYTES..=118) = reader.0.first() else {
        let _ = decode::value(reader, 0);
        return;
    };
    reader.0 = &reader.0[1..];
    if first == BYTES {
        return reader.bytes().into_iter().for_each(visit);
    }
    for _ in 0..reader.number().unwrap_or(0) {
        // The members of an object have names.
        let _ = (first == 118).then(|| reader.bytes());
        arrays_in(reader, visit);
    }
}

/// What these bytes show, if `Y.encodeSnapshot` has made them of this text.
fn snapshot(bytes: &[u8], inserted: &Clocks) -> Option<Clocks> {
    let (mut reader, mut deleted) = (Reader(bytes), Clocks::default());
    decode::deletes(&mut reader, &mut deleted).ok()?;
    deleted.settle();
    let known = decode::state_vector(reader.0).ok()?;
    let is_of_it = known.0.iter().any(|one| inserted.find(one.first).0);
    is_of_it.then(|| known.without(&deleted))
}
