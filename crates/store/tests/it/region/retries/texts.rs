//! A delete reaches the copy of an update that a region has compacted.

use atoll_core::Timestamp;
use atoll_core::intent::{Action, Intent};
use atoll_core::text::{Change, Text};
use atoll_store::query;

use super::super::commands::{key, name};
use super::super::recovery::ALL;
use super::super::regions::Regions;
use super::{converge, on, send, store};

fn text(regions: &Regions, place: usize) -> Text {
    Text::of(&query::slots(&**regions.seats[place].engine(), &name("t"), &key("k")).unwrap())
}

fn edit(regions: &mut Regions, place: usize, id: &str) {
    let update = on("t", Change::Update("a".into()).action());
    assert!(send(regions, place, 10, id, &update));
}

/// Prepares a compaction of everything that region 1 has.
fn snapshot(regions: &Regions) -> Vec<Intent> {
    text(regions, 1)
        .whole(&key("k"), "all".into(), 1, Timestamp(0))
        .into_iter()
        .map(|(key, change)| change.intent(name("t"), key))
        .collect()
}

#[test]
fn a_compaction_survives_a_delete_only_with_another_edit() {
    for (copies, has_other_edit) in [(1, false), (32, false), (1, true), (40, true)] {
        let mut regions = store(2);
        edit(&mut regions, 1, "shared");
        regions.settle();
        if has_other_edit {
            edit(&mut regions, 1, "other");
        }
        for id in 0..copies {
            (0..2).for_each(|place| edit(&mut regions, place, &format!("copy{id}")));
        }
        let bundle = text(&regions, 1).bundle(regions.seats[1].region().replica(), "own".into());
        assert!(send(&mut regions, 1, 20, "", &on("t", bundle.action())));
        let compaction = snapshot(&regions);
        assert!(send(&mut regions, 1, 20, "", &compaction));
        regions.write(0, 30, &on("t", Action::Delete));
        regions.deliver(0, 1, ALL);
        assert_eq!(text(&regions, 1).is_present(), has_other_edit, "{copies}");
        converge(&mut regions);
        assert_eq!(text(&regions, 0).is_present(), has_other_edit, "{copies}");
    }
}

#[test]
fn a_compaction_that_missed_a_retraction_does_not_restore_the_text() {
    for is_delete_applied_first in [false, true] {
        let mut regions = store(2);
        (0..2).for_each(|place| edit(&mut regions, place, "a"));
        regions.deliver(0, 1, ALL);
        regions.write(0, 20, &on("t", Action::Delete));
        let compaction = snapshot(&regions);
        if is_delete_applied_first {
            regions.deliver(0, 1, ALL);
        }
        assert!(send(&mut regions, 1, 30, "", &compaction));
        regions.deliver(1, 0, ALL);
        assert!(text(&regions, 0).is_deleted());
        converge(&mut regions);
        assert!(text(&regions, 1).is_deleted());
    }
}
