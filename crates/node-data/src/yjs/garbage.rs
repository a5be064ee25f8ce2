//! Removes deleted content as Yjs does, and joins what was typed in a row.

use bytes::Bytes;

use super::clocks::{Clocks, Id};
use super::lib0::Reader;
use super::merged::Merged;
use super::run::{Run, kind};
use super::{decode, encode};

/// Of more snapshots in one text, all deleted content stays: it would take long to find what they show.
const SNAPSHOT_STEPS_MAX: usize = 10_000_000;
/// If snapshots would add more runs than this, all deleted content stays. Each added run takes only one byte of a snapshot.
pub(super) const SNAPSHOT_CUTS_MAX: usize = 50_000;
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

/// The deleted clocks that no snapshot among the text's values shows. Empty if the snapshots need too much time or memory.
fn in_no_snapshot(runs: &[Run<'_>], deleted: &Clocks) -> Clocks {
    let inserted = Clocks::of(runs.iter().map(Run::stretch));
    let (mut unseen, mut steps) = (deleted.clone(), 0);
    let ranges_max: usize = runs.len() + deleted.0.len() + SNAPSHOT_CUTS_MAX;
    let mut look_at = |bytes: &[u8]| {
        let Some(ranges) = snapshot_ranges(bytes, &inserted) else {
            return;
        };
        if ranges > ranges_max as u64 {
            unseen = Clocks::default();
        } else if let Some(shown) = snapshot(bytes) {
            steps += unseen.0.len();
            unseen = unseen.without(&shown);
            if steps > SNAPSHOT_STEPS_MAX || unseen.0.len() > ranges_max {
                unseen = Clocks::default();
            }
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
    let pieces: usize = runs.iter().flat_map(|run| run.cut_by(&unseen)).count();
    if pieces > runs.len() + SNAPSHOT_CUTS_MAX {
        return Clocks::default();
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

/// The number of deleted ranges or of clients, whichever is larger, if these bytes look like a snapshot of this text.
///
/// Allocates nothing. The byte length would not do as a bound, because a large image must not stop garbage collection.
fn snapshot_ranges(bytes: &[u8], inserted: &Clocks) -> Option<u64> {
    let mut reader = Reader(bytes);
    let mut number = || reader.number().ok();
    let (clients_with_deletes, mut ranges) = (number()?, 0_u64);
    for _ in 0..clients_with_deletes {
        let (_client, count) = (number()?, number()?);
        for _ in 0..count {
            let (_clock, _length) = (number()?, number()?);
        }
        ranges += count;
    }
    let (clients, mut is_of_text) = (number()?, false);
    for _ in 0..clients {
        let (client, end) = (number()?, number()?);
        is_of_text |= end > 0 && inserted.find(Id { client, clock: 0 }).0;
    }
    reader.end().ok()?;
    is_of_text.then_some(ranges.max(clients_with_deletes).max(clients))
}

/// What these bytes show, if `Y.encodeSnapshot` has made them.
fn snapshot(bytes: &[u8]) -> Option<Clocks> {
    let (mut reader, mut deleted) = (Reader(bytes), Clocks::default());
    decode::deletes(&mut reader, &mut deleted).ok()?;
    deleted.settle();
    let known = decode::state_vector(reader.0).ok()?;
    Some(known.without(&deleted))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::yjs::lib0::Write as _;

    /// A snapshot of client 0 that deletes every second one of its `2 * ranges` clocks.
    fn striped(ranges: usize) -> Vec<u8> {
        let mut bytes: Vec<u8> = vec![1, 0];
        bytes.write_var(ranges);
        for range in 0..ranges {
            bytes.write_var(2 * range);
            bytes.push(1);
        }
        bytes.extend_from_slice(&[1, 0]);
        bytes.write_var(2 * ranges);
        bytes
    }

    /// The number of collectable ranges in a text of `count` deleted runs, followed by a `Uint8Array`.
    fn collectable(count: usize, length: usize, array: &[u8]) -> usize {
        let mut content: Vec<u8> = Vec::new();
        content.write_var(array.len());
        content.extend_from_slice(array);
        let deleted_run = |index: usize| Run {
            id: Id::default().at((index * length) as u64),
            length: length as u64,
            kind: kind::DELETED,
            ..Run::default()
        };
        let mut runs: Vec<Run<'_>> = (0..count).map(deleted_run).collect();
        let deleted = Clocks::of(runs.iter().map(Run::stretch));
        runs.push(Run {
            length: 1,
            kind: kind::BYTES,
            content: &content,
            ..deleted_run(count)
        });
        in_no_snapshot(&runs, &deleted).0.len()
    }

    #[test]
    fn a_snapshot_that_adds_too_many_runs_keeps_all_deleted_content() {
        let most = SNAPSHOT_CUTS_MAX / 2;
        for (ranges, expected) in [(most, most), (most + 1, 0)] {
            assert_eq!(collectable(1, 2 * ranges, &striped(ranges)), expected);
        }
    }

    #[test]
    fn snapshot_ranges_at_existing_cuts_do_not_count() {
        let ranges = SNAPSHOT_CUTS_MAX + 10;
        assert_eq!(collectable(2 * ranges, 1, &striped(ranges)), ranges);
    }

    #[test]
    fn an_oversized_snapshot_keeps_all_deleted_content_but_other_bytes_do_not() {
        let mut array = striped(SNAPSHOT_CUTS_MAX + 10);
        assert_eq!(collectable(1, 2, &array), 0);
        array.push(0);
        assert_eq!(collectable(1, 2, &array), 1);
    }
}
