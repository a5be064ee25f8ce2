//! Keys that have many rows in one index, through long arrays or siblings.

use std::ops::Range;

use bytes::Bytes;

use atoll_core::field::Field;
use atoll_core::intent::{Action, Intent};
use atoll_core::{DataType, Level, Path, Policy, UpdateDelete, VersionVector};
use atoll_store::engine::Family;
use atoll_store::{Command, Outcome, Upkeep};

use super::commands::{at, configure, having_seen, intent, patch, put, request, spec};
use super::engines::{Kind, Seat};
use super::large::{check_replay, regions_with};
use super::regions::Regions;

/// Builds the index `{path: /tags, each: true, then: /n, enforce: false}`.
pub(super) fn add_index(regions: &mut Regions, place: usize) {
    let mut indexed = spec(
        "d",
        DataType::Document,
        Policy::LastWriterWins,
        UpdateDelete::UpdateWins,
    );
    indexed.rules.fields.push(Field {
        path: Path::from_pointer("/tags").unwrap(),
        has_elements: true,
        then: Some(Path::from_pointer("/n").unwrap()),
        ..Field::default()
    });
    regions.apply(place, configure(vec![indexed]));
    regions.upkeep(place, &Upkeep::Index);
}

pub(super) fn document(tags: Range<usize>, n: usize) -> String {
    format!(r#"{{"tags": {:?}, "n": {n}}}"#, Vec::from_iter(tags))
}

fn patch_with(context: &VersionVector, text: &str) -> [Intent; 1] {
    [having_seen(context.clone(), intent("d", "k", patch(text)))]
}

pub(super) fn rows(seat: &Seat) -> Vec<(Family, Bytes, Bytes)> {
    let mut records = seat.everything();
    records.retain(|(family, key, _)| *family == Family::Meta && key.starts_with(b"field/"));
    records
}

#[test]
fn the_rows_of_siblings_equal_those_of_a_build_with_any_memory() {
    let mut regions = regions_with(2, Level::NINTH, UpdateDelete::UpdateWins);
    add_index(&mut regions, 0);
    regions.write(0, 1, &[intent("d", "k", put(&document(500..510, 9)))]);
    let old: VersionVector = regions.applied(0).clone();
    for n in 0..4 {
        regions.write(0, 2, &patch_with(&old, &document(25 * n..25 * n + 50, n)));
    }
    regions.settle();
    add_index(&mut regions, 1);
    // Null is the fifth value of `n`.
    assert_eq!(rows(&regions.seats[0]).len(), 125 * 5);
    assert!(rows(&regions.seats[0]) == rows(&regions.seats[1]));

    regions.write(0, 3, &[intent("d", "k", Action::Delete)]);
    assert!(rows(&regions.seats[0]).is_empty());
    check_replay(&regions, Kind::Memory, 4 << 10);
}

#[test]
fn many_index_rows_end_a_command() {
    let mut regions = regions_with(1, Level::BOUNDED_COMMANDS, UpdateDelete::UpdateWins);
    add_index(&mut regions, 0);
    let long = request(&[intent("d", "k", put(&document(0..35_000, 0)))]);
    let group = regions.apply(
        0,
        Command::Write {
            now: at(1),
            requests: vec![long; 2],
        },
    );
    assert!(matches!(&group.outcomes[0], Outcome::Written(all) if matches!(all[..], [Ok(_)])));
}
