//! What the type Revisions stores, and what becomes of it when a region copies the state. The simulator has the invariants.

use bytes::Bytes;

use atoll_core::field::Field;
use atoll_core::revisions::keys::{self, Name};
use atoll_core::revisions::{Attachment, Body, Change, Edit, Edits, Order, Rev, Sequence, Upload};
use atoll_core::{DataType, Key, Level, Path, Policy, UpdateDelete};
use atoll_store::query::PageBounds;
use atoll_store::revisions::Reader;
use atoll_store::{Command, Outcome, Upkeep, kinds};

use super::commands::{at, configure, name, request, spec};
use super::engines::Kind;
use super::recovery::{bytes, come_back};
use super::regions::Regions;

fn ann() -> Name {
    Name::new("ann").unwrap()
}

fn change(regions: &mut Regions, place: usize, key: Key, change: Change) {
    regions
        .write(place, 10, &[change.intent(name("n"), key)])
        .unwrap();
}

fn order(regions: &mut Regions, place: usize, order: Order) {
    change(
        regions,
        place,
        ann().key().clone(),
        Change::Order(order.into()),
    );
}

/// With a history it is a push; without, a new document.
fn write(
    regions: &mut Regions,
    place: usize,
    id: &str,
    history: &[(u64, &str)],
    attachments: Vec<Attachment>,
) {
    let rev = |&(generation, hash): &(u64, &str)| Rev {
        generation,
        hash: hash.into(),
    };
    let edit = Edit {
        is_replicated: !history.is_empty(),
        history: history.iter().map(rev).collect(),
        is_deleted: false,
        body: Body {
            json: Bytes::from_static(br#"{"a":1}"#),
            attachments,
        },
    };
    let edits = Edits {
        long_id: None,
        edits: vec![edit],
    };
    change(regions, place, ann().document(id), Change::Edits(edits));
}

fn keep(regions: &mut Regions, place: usize) {
    regions.upkeep(place, &Upkeep::Revisions { now: at(20) });
}

fn with_database() -> Regions {
    let mut regions = Regions::at_level_three(2);
    let mut notes = spec(
        "n",
        DataType::Revisions,
        Policy::LastWriterWins,
        UpdateDelete::UpdateWins,
    );
    notes.rules.fields = vec![Field {
        path: Path::from_pointer("/a").unwrap(),
        is_unique: false,
        references: None,
        is_enforced: true,
        ..Field::default()
    }];
    for place in 0..2 {
        regions.apply(place, configure(vec![notes.clone()]));
        keep(&mut regions, place);
    }
    order(&mut regions, 0, Order::Create);
    regions.settle();
    regions
}

#[test]
fn a_long_page_has_each_document_once() {
    let mut regions = with_database();
    let ids = Vec::from_iter((0..600).map(|n| format!("{n:03}")));
    for id in &ids {
        write(&mut regions, 0, id, &[], Vec::new());
    }
    let keys = Vec::from_iter(ids.iter().map(|id| ann().document(id)));
    let seat = &regions.seats[0];
    let lens = seat.region().catalog().lens(&name("n")).unwrap();
    for limit in [1, 255, 256, 257, 512, 599, 600, 100_000] {
        let bounds = PageBounds {
            limit,
            bytes_max: usize::MAX,
            ..PageBounds::default()
        };
        let (page, next) = kinds::page(&**seat.engine(), &lens, &bounds).unwrap();
        assert!(page.iter().map(|(key, _)| key).eq(keys.iter().take(limit)));
        assert_eq!(next.as_ref(), keys.get(limit));
    }
}

#[test]
fn a_region_that_comes_back_has_the_same_changes_and_brings_its_own() {
    let mut regions = with_database();
    write(&mut regions, 0, "both", &[(1, "a")], Vec::new());
    write(&mut regions, 1, "both", &[(1, "b")], Vec::new());
    write(&mut regions, 1, "own", &[], Vec::new());
    come_back(&mut regions);
    keep(&mut regions, 1);
    let [first, second] = [0, 1].map(|place| {
        let (engine, collection) = (regions.seats[place].engine(), name("n"));
        let reader = Reader::open(&**engine, &collection, ann())
            .unwrap()
            .unwrap();
        let changes = reader.changes(&Sequence::default(), false, 10).unwrap();
        let mut positions = Vec::from_iter(changes.iter().map(|changed| changed.position));
        positions.sort();
        (reader.totals.counts.documents, positions.len(), positions)
    });
    assert_eq!((first.0, first.1, &first), (2, 3, &second));
    regions.check_follower(1, Kind::Rocks);
}

/// Pushes `generation` and all its ancestors, which take 201 bytes each.
fn push(branch: usize, generation: u64) -> Edit {
    let rev = |generation| Rev {
        generation,
        hash: format!("{branch:0200}"),
    };
    Edit {
        is_replicated: true,
        history: (1..=generation).rev().map(rev).collect(),
        is_deleted: false,
        body: Body {
            json: Bytes::from_static(b"{}"),
            attachments: Vec::new(),
        },
    }
}

#[test]
fn from_level_ten_an_oversized_tree_accepts_updates_but_no_long_histories() {
    let accepts = |regions: &mut Regions, id: &str, edits: Vec<Edit>| {
        let change = Change::Edits(Edits {
            long_id: None,
            edits,
        });
        let intent = change.intent(name("n"), ann().document(id));
        let command = Command::Write {
            now: at(10),
            requests: vec![request(&[intent])],
        };
        let outcome = regions.apply(0, command).outcomes.remove(0);
        matches!(outcome, Outcome::Written(written) if written[0].is_ok())
    };
    let all = |generation| Vec::from_iter((0..24).map(|branch| push(branch, generation)));
    let mut regions = with_database();
    for (level, id) in [(Level::NINTH, "old"), (Level::EXACT_LIMITS, "new")] {
        regions.apply(0, Command::Level { now: at(10), level });
        regions.settle();
        assert!(accepts(&mut regions, id, all(1)));
        assert!(accepts(&mut regions, id, all(100)));
        assert_eq!(accepts(&mut regions, id, all(500)), level == Level::NINTH);
    }
    assert!(!accepts(&mut regions, "old", vec![push(0, 600)]));
    assert!(accepts(&mut regions, "old", all(501)));
    assert!(accepts(&mut regions, "old", vec![push(0, 505)]));
    for (branch, is_deleted) in [(1, false), (2, true)] {
        let edit = Edit {
            is_replicated: false,
            is_deleted,
            ..push(branch, 501)
        };
        assert!(accepts(&mut regions, "old", vec![edit]));
    }
}

#[test]
fn format_five_keeps_its_bytes() {
    let mut regions = with_database();
    write(&mut regions, 0, "gone", &[], Vec::new());
    order(&mut regions, 0, Order::Delete);
    order(&mut regions, 0, Order::Create);
    let upload = Upload {
        high: 1,
        low: 2,
        length: 1,
    };
    let owner = ann().owner(&upload, 0);
    change(
        &mut regions,
        1,
        keys::chunk(&owner),
        Change::Chunk(Bytes::from_static(b"x")),
    );
    change(
        &mut regions,
        1,
        owner,
        Change::Chunk(ann().document("filed").bytes()),
    );
    let file = Attachment {
        name: "file".into(),
        content_type: "text/plain".into(),
        digest: "md5-x".into(),
        revpos: 0,
        upload,
    };
    write(&mut regions, 1, "filed", &[], vec![file]);
    write(&mut regions, 1, "_local/checkpoint", &[], Vec::new());
    write(&mut regions, 1, &"long".repeat(200), &[], Vec::new());
    let hex = "0123456789abcdef".repeat(2);
    write(&mut regions, 0, "both", &[(2, &hex), (1, "a")], Vec::new());
    write(&mut regions, 1, "both", &[(1, "a")], Vec::new());
    write(&mut regions, 1, "both", &[(2, "b"), (1, "a")], Vec::new());
    order(&mut regions, 1, Order::Compact);
    regions.settle();
    insta::assert_snapshot!(bytes(&regions, |command| !matches!(
        command,
        Command::Remote { .. }
    )));
}
