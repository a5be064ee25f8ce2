//! Short requests on much stored data, which apply streams or reads on demand.

use std::ops::Range;

use bytes::Bytes;

use atoll_core::field::Field;
use atoll_core::intent::{Action, Intent, Precondition};
use atoll_core::view::{self, Answer};
use atoll_core::{DataType, Level, Path, Policy, UpdateDelete, Value, types};
use atoll_store::{Upkeep, query};

use super::commands::{configure, intent, key, name, ops, patch, provided, put, spec};
use super::engines::{Kind, Seat};
use super::large::{check_replay, elements_left, regions_with};
use super::redis_clients::{Pair, batch};

#[test]
fn a_redis_write_finds_each_kind_of_map_field() {
    let (mut pair, long) = (Pair::new(None), "n".repeat(2000));
    let fields = format!(
        r#"{{"put": {{"r": "x", "o": [1], "{long}": 2}}, "increment": {{"c": 5}}, "add": {{"s": ["a", 10, 9]}}}}"#
    );
    pair.0.write(0, 2, &[intent("m", "k", ops(&fields))]);
    // The other kinds hide these.
    pair.0.write(
        1,
        2,
        &[intent(
            "m",
            "k",
            ops(r#"{"add": {"r": [1]}, "increment": {"s": 1}}"#),
        )],
    );
    pair.0.settle();
    let line = format!(
        "hlen m:k, hmget m:k r o s, hincrby m:k c 1, hincrby m:k {long} 1, hdel m:k r none"
    );
    assert_eq!(
        replies(&mut pair, &line),
        r#":5 *3 $1 x $3 [1] $10 [9,10,"a"] :6 :3 :1"#
    );
    assert_eq!(
        pair.merged(9, &format!("hmget m:k c {long} s")),
        r#"6 3 [9,10,"a"]"#
    );
    assert_eq!(pair.merged(9, "hlen m:k"), "4");
}

#[test]
fn a_set_has_the_members_and_order_of_a_mixed_key() {
    let mut pair = Pair::new(None);
    let members = Vec::from_iter((0..900).map(|n| format!("{n:0100}"))).join(" ");
    pair.0
        .write(0, 2, &[intent("s", "k", ops(r#"{"add": [1, "1", true]}"#))]);
    pair.run(
        0,
        3,
        &format!("sadd s:k {members}; sadd k 1 true {members}"),
    );
    for line in [
        "scard KEY",
        "smembers KEY",
        "sscan KEY 99999999999999 count 200",
    ] {
        let [typed, mixed] = ["s:k", "k"].map(|at| pair.read(0, 4, &line.replace("KEY", at)));
        assert_eq!(typed, mixed, "{line}");
    }
    assert_eq!(replies(&mut pair, "srem s:k 1"), ":1");
    assert_eq!(pair.merged(9, "scard s:k"), "901");
}

#[test]
fn a_transaction_reads_released_strings_again() {
    let (mut pair, long) = (Pair::new(None), "v".repeat(2000));
    pair.run(
        0,
        2,
        &format!("setrange large 3000000 x; set a {long}; set r:a {long}"),
    );
    let line = "strlen large, append a b, append r:a b";
    assert_eq!(replies(&mut pair, line), ":3000001 :2001 :2001");
    assert_eq!(pair.merged(9, "mget a r:a"), format!("{long}b {long}b"));
}

#[test]
fn a_streamed_put_stores_the_same_bytes() {
    for level in [Level::NINTH, Level::NEWEST] {
        let mut regions = regions_with(1, level, UpdateDelete::UpdateWins);
        // The replay has the default, with which a PUT keeps this Document in memory.
        regions.seats[0].set_bulk_deletes_min(16);
        regions.seats[0].set_memory(64 << 10);
        for range in [0..200, 5..205, 3..203] {
            let inner = fields(range, "1");
            let text = format!(r#"{{"a": {inner}, "b": {{"c": {inner}}}, "same": {{"x": null}}}}"#);
            regions.write(0, 1, &[intent("d", "k", put(&text))]);
        }
        let wanted = r#"{"a":{"f9":1}}"#;
        regions.write(0, 1, &[intent("d", "k", put(wanted))]);
        assert_eq!(
            answer(&regions.seats[0], "d"),
            Answer::One(Value::json(wanted))
        );
        check_replay(&regions, Kind::Memory, 64 << 20);
    }
}

#[test]
fn a_put_removes_more_fields_than_a_request_can_write() {
    let mut regions = regions_with(2, Level::NEWEST, UpdateDelete::UpdateWins);
    for text in [
        fields(0..5100, "1"),
        fields(5100..10_200, "1"),
        r#"{"z": {"a": 1, "b": 1, "c": 1}}"#.to_owned(),
    ] {
        regions.write(0, 1, &[intent("d", "k", patch(&text))]);
    }
    let wanted = r#"{"f7":2,"z":{"c":1}}"#;
    regions.write(0, 2, &[intent("d", "k", put(wanted))]);
    regions.settle();
    for seat in &regions.seats {
        assert_eq!(answer(seat, "d"), Answer::One(Value::json(wanted)));
    }
}

#[test]
fn removing_many_small_sets_spares_what_the_same_write_adds() {
    let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
    let elements = format!("{:?}", Vec::from_iter(0..1000_u32));
    for range in [0..6, 6..11] {
        let add = format!(r#"{{"add": {}}}"#, fields(range, &elements));
        regions.write(0, 1, &[intent("m", "k", ops(&add))]);
    }
    let names = Vec::from_iter((0..11).map(|n| format!("f{n}")));
    let replace = format!(r#"{{"remove": {names:?}, "add": {{"f10": [7]}}}}"#);
    regions.write(0, 2, &[intent("m", "k", ops(&replace))]);
    assert_eq!(
        answer(&regions.seats[0], "m"),
        Answer::One(Value::json(r#"{"f10":[7]}"#))
    );
}

#[test]
fn a_conditional_write_returns_the_etag_of_a_key_of_many_pages() {
    let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
    let seat = &mut regions.seats[0];
    seat.set_memory(16 << 10);
    let first = seat
        .write(1, &[intent("d", "k", put(&fields(0..200, "1")))])
        .unwrap();
    let change = [provided(
        Precondition::Matches(first.tag.unwrap()),
        intent("d", "k", patch(r#"{"f99": 2}"#)),
    )];
    let second = seat.write(2, &change).unwrap();
    let slots = query::slots(&**seat.engine(), &name("d"), &key("k")).unwrap();
    assert_eq!(second.tag, Some(view::fingerprint(&slots)));
    assert!(seat.write(3, &change).is_err());
}

#[test]
fn the_fields_of_a_deleted_document_are_collected_alike_with_any_memory() {
    let mut regions = regions_with(2, Level::NEWEST, UpdateDelete::UpdateWins);
    regions.write(0, 1, &[intent("d", "k", put(&fields(0..300, "1")))]);
    for ms in 2..300_u64 {
        regions.write(
            0,
            ms,
            &[intent("d", "k", patch(&fields(0..1, &ms.to_string())))],
        );
    }
    regions.write(0, 300, &[intent("d", "k", Action::Delete)]);
    regions.rest(&[0, 1]);
    assert_eq!(elements_left(&regions.seats[0]), 0);
    check_replay(&regions, Kind::Memory, 64 << 10);
}

#[test]
fn indexes_and_constraints_are_the_same_with_any_memory() {
    let mut regions = regions_with(2, Level::NEWEST, UpdateDelete::UpdateWins);
    let mut indexed = spec(
        "d",
        DataType::Document,
        Policy::LastWriterWins,
        UpdateDelete::UpdateWins,
    );
    for (pointer, is_unique) in [("/u", true), ("/tags", false)] {
        indexed.rules.fields.push(Field {
            path: Path::from_pointer(pointer).unwrap(),
            is_unique,
            has_elements: !is_unique,
            is_enforced: true,
            ..Field::default()
        });
    }
    let documents = |shift: usize| -> Vec<Intent> {
        Vec::from_iter((0..20_usize).map(|n| {
            let (unique, tags) = (n + shift, Vec::from_iter(shift..shift + 30));
            intent(
                "d",
                &n.to_string(),
                put(&format!(r#"{{"u": "{unique:0500}", "tags": {tags:?}}}"#)),
            )
        }))
    };
    regions.write(0, 1, &documents(0));
    for place in 0..2 {
        regions.apply(place, configure(vec![indexed.clone()]));
        regions.upkeep(place, &Upkeep::Index);
    }
    regions.write(0, 2, &documents(1));
    regions.settle();
    check_replay(&regions, Kind::Memory, 16 << 10);

    let seat = &mut regions.seats[0];
    seat.set_memory(16 << 10);
    let before = seat.state();
    assert!(
        seat.write(3, &documents(2)[..19]).is_err(),
        "the last key keeps its value"
    );
    assert!(seat.state() == before);
}

#[test]
fn every_field_that_refers_to_a_key_protects_it() {
    let mut regions = regions_with(1, Level::NEWEST, UpdateDelete::UpdateWins);
    let [targets, mut holders] = ["d", "h"].map(|one| {
        spec(
            one,
            DataType::Document,
            Policy::LastWriterWins,
            UpdateDelete::UpdateWins,
        )
    });
    for (pointer, target) in [("/a", "d"), ("/b", "h"), ("/c", "d")] {
        holders.rules.fields.push(Field {
            path: Path::from_pointer(pointer).unwrap(),
            references: Some(name(target)),
            is_enforced: true,
            ..Field::default()
        });
    }
    regions.apply(0, configure(vec![targets, holders]));
    regions.upkeep(0, &Upkeep::Index);
    regions.write(0, 1, &[intent("d", "k", put("{}"))]);
    for (field, is_free) in [("a", false), ("c", false), ("b", true)] {
        regions.write(
            0,
            2,
            &[intent("h", "k", put(&format!(r#"{{"{field}": "k"}}"#)))],
        );
        let deleted = regions.seats[0].write(2, &[intent("d", "k", Action::Delete)]);
        assert_eq!(deleted.is_ok(), is_free, "{field}");
    }
}

#[test]
fn level_nine_reads_the_slots_of_another_type_as_one_member() {
    let mut regions = regions_with(1, Level::NINTH, UpdateDelete::UpdateWins);
    regions.write(
        0,
        1,
        &[intent("m", "k", ops(r#"{"put": {"a": 1, "b": 2}}"#))],
    );
    regions.apply(0, configure(Vec::new()));
    regions.apply(
        0,
        configure(vec![spec(
            "m",
            DataType::Set,
            Policy::LastWriterWins,
            UpdateDelete::UpdateWins,
        )]),
    );
    assert_eq!(
        replies(&mut Pair(regions), "sadd m:k x, scard m:k"),
        ":1 :2"
    );
}

/// A JSON object whose fields `fN` all have one value.
fn fields(range: Range<usize>, value: &str) -> String {
    let all = Vec::from_iter(range.map(|n| format!(r#""f{n}": {value}"#)));
    format!("{{{}}}", all.join(","))
}

fn answer(seat: &Seat, collection: &str) -> Answer {
    let collection = name(collection);
    let slots = query::slots(&**seat.engine(), &collection, &key("k")).unwrap();
    types::answer(&seat.region().catalog().lens(&collection).unwrap(), &slots)
}

/// Runs a transaction in apply, and returns the lines of its replies.
fn replies(pair: &mut Pair, line: &str) -> String {
    let written = pair.0.seats[0].write(5, &batch(line, 0).intents()).unwrap();
    let all: Vec<Bytes> = written.output.into_replies();
    String::from_utf8(all.concat())
        .unwrap()
        .trim_end()
        .replace("\r\n", " ")
}
