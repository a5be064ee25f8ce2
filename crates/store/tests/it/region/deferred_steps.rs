//! In whatever situation a large key is removed, no command changes many of its slots.

use atoll_core::expiry::Expiry;
use atoll_core::intent::{Action, Intent};
use atoll_core::{UpdateDelete, VersionVector};
use atoll_store::records::slot;
use atoll_store::{Command, Upkeep};

use super::commands::{having_seen, intent, ops, patch, put};
use super::deferred_deletes::{
    THRESHOLD, check_replay, deferring, has_slices, observe, slots, write,
};
use super::engines::{Kind, Seat, identity};
use super::large::{elements_left, numbers, redis, stabilize};
use super::regions::Regions;
use super::shown::shown;

/// More than a write to an expired key resets without parts.
const FIELDS: usize = 1100;
/// The slots before a delete is deferred, and those of a small write.
const CHANGED_MAX: usize = THRESHOLD + 5;
/// After the expiry of [`expiring`].
const LATER_MS: u64 = 1000;

#[test]
fn a_document_that_another_region_has_not_acknowledged() {
    let create = on("d", put(&object("#", FIELDS)));
    check("d", &create, |_| vec![on("d", Action::Delete)]);
    let create = on("d", put(&format!(r#"{{"n":{}}}"#, object("#", FIELDS))));
    check("d", &create, |_| vec![on("d", patch(r#"{"n":null}"#))]);
}

#[test]
fn a_delete_with_an_older_context() {
    for (collection, create) in large_keys() {
        check(collection, &create, |context| {
            vec![having_seen(context, on(collection, Action::Delete))]
        });
    }
}

#[test]
fn a_put_that_replaces_the_key() {
    let small = || vec![on("d", put(r#"{"f7":1,"new":2}"#))];
    check("d", &on("d", put(&object("#", FIELDS))), |_| small());
    let nested = object(r#"{"a":#,"b":{"c":1}}"#, FIELDS / 4);
    check("d", &on("d", put(&nested)), |_| small());
    let replace = on("cache", put(r#"{"hash":{"f7":"1"}}"#));
    check("cache", &hash(), |_| vec![replace.clone()]);
}

#[test]
fn a_batch_that_writes_the_key_again() {
    for (collection, create) in large_keys() {
        check(collection, &create, |_| {
            vec![on(collection, Action::Delete), small_write(collection)]
        });
    }
}

#[test]
fn a_write_to_an_expired_key_that_another_region_may_have_renewed() {
    let counters = object("1", FIELDS);
    let with_set = format!(r#"{{"increment":{counters},"add":{{"s":[1,2,3]}}}}"#);
    let with_set = ("m", on("m", ops(&with_set)));
    for (collection, create) in large_keys().into_iter().chain([with_set]) {
        check(collection, &expiring(create), |_| {
            vec![small_write(collection)]
        });
    }
}

#[test]
fn concurrent_writes_to_many_fields_survive_while_the_other_fields_wait() {
    let mut regions = deferring(2, UpdateDelete::UpdateWins, THRESHOLD);
    regions.write(0, 1, &redis(&format!("hset k {}", numbers(1200, 200))));
    stabilize(&mut regions);
    let racing = Vec::from_iter((0..400).map(|n| format!("{:0200} x", 2 * n)));
    regions.write(1, 2, &redis(&format!("hset k {}", racing.join(" "))));
    regions.write(0, 3, &redis("del k"));
    let before = slots(&regions.seats[1]);
    regions.deliver(0, 1, usize::MAX);
    assert_eq!(
        slots(&regions.seats[1]).difference(&before).count(),
        1 + 400
    );
    let observed = observe(&regions.seats[1], "cache", 4);
    assert_eq!(shown(&**regions.seats[1].engine()).ledger.len(), 400);
    assert_eq!(regions.upkeep(1, &Upkeep::ContinueDeletes), 20);
    assert_eq!(observe(&regions.seats[1], "cache", 4), observed);
}

#[test]
fn an_element_that_a_batch_removes_twice_and_adds_again_is_present() {
    let mut regions = deferring(2, UpdateDelete::UpdateWins, THRESHOLD);
    let elements = |step: usize| format!("{:?}", Vec::from_iter((0..2400).step_by(step)));
    let change = |body: String| on("m", ops(&body));
    let add = change(format!(r#"{{"add":{{"s":{}}}}}"#, elements(1)));
    regions.write(0, 1, &[add]);
    let batch = [
        format!(r#"{{"remove":{{"s":{}}}}}"#, elements(2)),
        r#"{"remove":["s"]}"#.to_owned(),
        r#"{"add":{"s":[1200]}}"#.to_owned(),
    ];
    regions.write(0, 2, &batch.map(change));
    regions.settle();
    for place in 0..2 {
        regions.upkeep(place, &Upkeep::ContinueDeletes);
        assert_eq!(elements_left(&regions.seats[place]), 1);
    }
}

#[test]
fn a_batch_that_writes_most_deleted_fields_again_leaves_no_copies_of_slices() {
    let mut regions = deferring(2, UpdateDelete::UpdateWins, THRESHOLD);
    let increment = |count: usize| {
        on(
            "m",
            ops(&format!(r#"{{"increment":{}}}"#, object("1", count))),
        )
    };
    regions.write(0, 1, &[increment(9000)]);
    regions.write(0, 2, &[on("m", Action::Delete), increment(8000)]);
    regions.settle();
    for seat in &regions.seats {
        assert!(!has_slices(seat));
        assert_eq!(elements_left(seat), 8000);
    }
}

#[test]
fn a_count_that_finishes_the_key_midway_keeps_the_history_of_its_page() {
    let [lazy, eager] = [6000, usize::MAX].map(|threshold| {
        let mut regions = deferring(2, UpdateDelete::UpdateWins, threshold);
        let both = format!(r#"{{"a":{0},"b":{0}}}"#, object("#", 4000));
        regions.write(0, 1, &[on("d", put(&both))]);
        let emptied = on("d", put(r#"{"a":{},"b":{}}"#));
        regions.write(0, 2, &[emptied, on("d", patch(r#"{"a":null}"#))]);
        assert!(!has_slices(&regions.seats[0]));
        let stored = slots(&regions.seats[0]).into_iter();
        Vec::from_iter(stored.map(|(_, _, record)| slot::decode(record).unwrap().inline_history))
    });
    assert!(lazy == eager);
}

#[test]
fn a_tombstone_is_kept_if_pruning_removes_its_slot_before_the_steps() {
    let mut regions = deferring(2, UpdateDelete::UpdateWins, THRESHOLD);
    regions.write(0, 1, &[on("d", put(&object("#", 200)))]);
    stabilize(&mut regions);
    regions.write(0, 2, &[on("d", Action::Delete)]);
    regions.write(0, 3, &[on("d", put("{}"))]);
    regions.upkeep(0, &Upkeep::ContinueDeletes);
    regions.write(1, 4, &[on("d", put("{}"))]);
    regions.settle();
    for place in 0..2 {
        regions.tell_stable(place);
    }
    regions.truncate(0);
    let stored = slots(&regions.seats[0]).into_iter();
    let mut fields = stored
        .skip(1)
        .map(|(_, _, record)| slot::decode(record).unwrap());
    assert!(fields.all(|field| field.history.is_empty()));
    let [first, second] = [0, 1].map(|place| {
        regions.upkeep(place, &Upkeep::ContinueDeletes);
        shown(&**regions.seats[place].engine()).slots.len()
    });
    assert_eq!((first, second), (201, 201));
}

#[test]
fn stacked_slices_leave_the_same_history_with_any_memory() {
    let mut regions = deferring(2, UpdateDelete::UpdateWins, THRESHOLD);
    let create = expiring(on("d", put(&object("#", 200))));
    let create = having_seen(regions.applied(0).clone(), create);
    // Counting these equal siblings leaves no history. Clearing them then leaves more history than one write prunes.
    for ms in 1..=12 {
        regions.write(0, ms, std::slice::from_ref(&create));
    }
    regions.write(0, LATER_MS, &[on("d", put("{}"))]);
    stabilize(&mut regions);
    assert!(regions.upkeep(0, &Upkeep::ContinueDeletes) > 1);
    check_replay(&regions, THRESHOLD);
}

#[test]
fn removing_a_small_part_of_a_hash_does_not_rebuild_its_index() {
    let mut regions = deferring(2, UpdateDelete::UpdateWins, THRESHOLD);
    regions.write(0, 1, &[hash()]);
    let fields = Vec::from_iter((0..FIELDS / 4).map(|n| format!("f{n}")));
    regions.write(0, 2, &redis(&format!("hdel k {}", fields.join(" "))));
    assert!(!has_slices(&regions.seats[0]));
}

/// Creates a key, and removes it before the other region has acknowledged it. `removal` gets a context that lacks a later write.
fn check(collection: &str, create: &Intent, removal: impl Fn(VersionVector) -> Vec<Intent>) {
    let [(mut lazy, starts, outcome), (eager, _, expected)] =
        [THRESHOLD, usize::MAX].map(|threshold| {
            let mut regions = deferring(2, UpdateDelete::UpdateWins, threshold);
            regions.write(0, 1, std::slice::from_ref(create));
            let context = regions.applied(0).clone();
            regions.write(0, 2, &redis("set other 1"));
            regions.deliver(0, 1, usize::MAX);
            let starts = [0, 1].map(|place| regions.commands[place].len());
            let (_, outcome) = write(&mut regions, 0, LATER_MS, &removal(context));
            regions.deliver(0, 1, usize::MAX);
            (regions, starts, outcome)
        });
    assert_eq!(outcome, expected, "{collection}");
    assert!(has_slices(&lazy.seats[0]), "{collection}");
    for (place, start) in starts.into_iter().enumerate() {
        let expected = observe(&eager.seats[place], collection, LATER_MS);
        assert_eq!(observe(&lazy.seats[place], collection, LATER_MS), expected);
        lazy.upkeep(place, &Upkeep::ContinueDeletes);
        assert_eq!(observe(&lazy.seats[place], collection, LATER_MS), expected);
        assert_eq!(
            shown(&**lazy.seats[place].engine()),
            shown(&**eager.seats[place].engine())
        );
        let most = most_changed(&lazy, place, start);
        assert!(most <= CHANGED_MAX, "{collection} in {place}: {most}");
    }
    check_replay(&lazy, THRESHOLD);
}

/// The most slots that one of a region's commands from `start` on has changed.
pub(super) fn most_changed(regions: &Regions, place: usize, start: usize) -> usize {
    let mut seat = Seat::new(Kind::Memory, &identity(place));
    seat.set_deferred_deletes_min(THRESHOLD);
    let (earlier, later): (&[Command], _) = regions.commands[place].split_at(start);
    for command in earlier {
        seat.apply(std::slice::from_ref(command));
    }
    let (mut before, mut most) = (slots(&seat), 0);
    for command in later {
        seat.apply(std::slice::from_ref(command));
        let after = slots(&seat);
        let removed = before.len().saturating_sub(after.len());
        most = most.max(after.difference(&before).count() + removed);
        before = after;
    }
    most
}

fn large_keys() -> Vec<(&'static str, Intent)> {
    let map = |operation: &str, value: &str| {
        let fields = object(value, FIELDS);
        ("m", on("m", ops(&format!(r#"{{"{operation}":{fields}}}"#))))
    };
    vec![
        ("d", on("d", put(&object("#", FIELDS)))),
        ("cache", hash()),
        map("put", "#"),
        map("increment", "1"),
    ]
}

fn hash() -> Intent {
    let fields = object(r##""#""##, FIELDS);
    on("cache", put(&format!(r#"{{"hash":{fields}}}"#)))
}

/// Writes a field that the large key has, too.
fn small_write(collection: &str) -> Intent {
    let action = match collection {
        "d" => put(r#"{"f7":1}"#),
        "m" => ops(r#"{"put":{"f7":1},"increment":{"f8":1}}"#),
        _ => put(r#"{"hash":{"f7":"1"}}"#),
    };
    on(collection, action)
}

fn expiring(create: Intent) -> Intent {
    Intent {
        expiry: Some(Expiry::After(LATER_MS / 2)),
        ..create
    }
}

fn on(collection: &str, action: Action) -> Intent {
    intent(collection, "k", action)
}

/// Each field has `value`, with its number in place of `#`.
pub(super) fn object(value: &str, count: usize) -> String {
    let field = |n: usize| format!(r#""f{n}":{}"#, value.replace('#', &n.to_string()));
    format!("{{{}}}", Vec::from_iter((0..count).map(field)).join(","))
}
