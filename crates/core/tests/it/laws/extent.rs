//! What little says may not become much, and what was put there can be taken away.

use atoll_core::extent::{
    ENTRY_BYTES_MAX, SLOTS_READ_MAX, VERSIONS_BYTES_MAX, VERSIONS_MAX, check_versions,
};
use atoll_core::intent::{Action, PARTS_MAX, Rejection};
use atoll_core::{DataType, Key, Policy, UpdateDelete, Value, VersionVector};

use crate::support::history::{World, key, spec};

fn world(data_type: DataType) -> World {
    let policy = Policy::LastWriterWins;
    World::new(spec(data_type, policy, UpdateDelete::UpdateWins), &[0])
}

/// Whether the writes are accepted as one entry.
fn takes(world: &mut World, writes: &[(Key, Action)]) -> bool {
    match world.write(0, writes, None) {
        Ok(_) => true,
        Err(Rejection::TooLarge(_)) => false,
        Err(other) => panic!("{other}"),
    }
}

/// `{"nnn…": {…}}`, with so many short fields below a name of so many letters, each with so many in its value.
fn below_a_name(letters: usize, fields: usize, value: usize) -> String {
    let (name, value) = ("n".repeat(letters), "v".repeat(value));
    let fields: Vec<String> = (0..fields).map(|i| format!(r#""{i}":"{value}""#)).collect();
    format!(r#"{{"{name}":{{{}}}}}"#, fields.join(","))
}

fn put(text: String) -> Action {
    Action::Put(Value::json(text))
}

/// Caught: no limit. Of 94 kB came an entry of 82 MB, which no link takes, and of 1 MiB as much as there is memory.
#[test]
fn a_long_name_above_many_short_fields_is_refused() {
    let many = PARTS_MAX - 2;
    let mut documents = world(DataType::Document);
    for letters in [4_080, 900_000] {
        let document = below_a_name(letters, many, 1);
        let patch = Action::Patch(document.clone().into());
        assert!(!takes(&mut documents, &[(key("k"), put(document))]));
        assert!(!takes(&mut documents, &[(key("k"), patch)]));
    }
    assert!(takes(
        &mut documents,
        &[(key("k"), put(below_a_name(400, many, 1)))]
    ));

    let elements: Vec<String> = (0..many).map(|i| i.to_string()).collect();
    let elements = elements.join(",");
    let mut maps = world(DataType::Map);
    for (letters, is_taken) in [(4_000, false), (200, true)] {
        let ops = format!(r#"{{"add":{{"{}":[{elements}]}}}}"#, "n".repeat(letters));
        assert_eq!(
            takes(&mut maps, &[(key("k"), Action::Ops(ops.into()))]),
            is_taken
        );
    }
}

/// Caught: writes counted for each operation and not for the entry.
#[test]
fn an_entry_that_links_would_not_take_is_refused() {
    let document = below_a_name(4_000, PARTS_MAX - 2, 55);
    let write = |name| (key(name), put(document.clone()));
    let mut world = world(DataType::Document);
    assert!(takes(&mut world, &[write("a")]));
    assert!(!takes(&mut world, &[write("b"), write("c")]));

    let value = format!("\"{}\"", "v".repeat((1 << 20) - 2));
    let mut plain = self::world(DataType::Register);
    let largest = (0..16).map(|i| (key(&i.to_string()), put(value.clone())));
    assert!(16 * value.len() < ENTRY_BYTES_MAX);
    assert!(takes(&mut plain, &largest.collect::<Vec<_>>()));
}

/// Caught: removals counted like what they remove, so that nobody could delete what had grown in several writes.
#[test]
fn what_has_grown_beyond_one_write_is_deleted_by_one() {
    for (data_type, before, after) in [
        (DataType::Set, r#"{"add":["#, "]}"),
        (DataType::Map, r#"{"add":{"f":["#, "]}}"),
    ] {
        let mut world = world(data_type);
        for part in 0..2 {
            let elements: Vec<String> =
                (0..PARTS_MAX).map(|i| format!(r#""{part}-{i}""#)).collect();
            let ops = format!("{before}{}{after}", elements.join(","));
            assert!(takes(&mut world, &[(key("k"), Action::Ops(ops.into()))]));
        }
        assert!(takes(&mut world, &[(key("k"), Action::Delete)]));
        let slots = world.replicas[0].slots(&world.lens().spec.name, &key("k"));
        assert!(slots.iter().all(|(_, slot)| !slot.has_live_sibling()));
    }
}

/// Caught: no limit. 450 kB kept a region busy for minutes.
#[test]
fn a_batch_does_not_read_the_same_slots_for_ever() {
    let mut world = world(DataType::Document);
    let fields = PARTS_MAX - 2;
    let nothing = || (key("k"), put("{}".into()));
    assert!(takes(
        &mut world,
        &[(key("k"), put(below_a_name(1, fields, 1)))]
    ));
    assert!(takes(&mut world, &vec![nothing(); 10]));
    let too_often = SLOTS_READ_MAX / fields + 1;
    assert!(!takes(&mut world, &vec![nothing(); too_often]));
}

/// Caught: no limit. With one context and values of 1 MiB a slot grew until no node could take the state over.
#[test]
fn a_context_that_is_repeated_does_not_pile_up_versions_for_ever() {
    let (short, long) = (1, (1 << 20) - 2);
    let fit = VERSIONS_BYTES_MAX / (long + 2);
    for (letters, fit) in [(short, VERSIONS_MAX), (long, fit)] {
        let value = format!("\"{}\"", "v".repeat(letters));
        let mut world = world(DataType::Register);
        let mut write = |context| {
            let changes = [(key("k"), put(value.clone()))];
            let entry = world.write(0, &changes, context).unwrap().unwrap();
            check_versions(&world.replicas[0].state, &entry, usize::MAX).unwrap()
        };
        let saw_nothing = || Some(VersionVector::new());
        for _ in 0..fit {
            assert_eq!(write(saw_nothing()), Ok(()));
        }
        let refused = write(saw_nothing());
        assert!(
            matches!(refused, Err(Rejection::PreconditionFailed(_))),
            "{refused:?}"
        );
        assert_eq!(write(None), Ok(()));
        assert_eq!(write(saw_nothing()), Ok(()));
    }
}
