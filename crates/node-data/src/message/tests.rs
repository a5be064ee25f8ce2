//! What is encoded is decoded as it was, and its bytes stay.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use atoll_api::http::WriteConcern;
use atoll_core::TraceContext;
use atoll_core::intent::{Action, Intent, Precondition};
use atoll_store::Request;

use super::*;

fn vector(seq: u64) -> VersionVector {
    [(ReplicaId(7), seq)].into_iter().collect()
}

fn write() -> Write {
    let intent = Intent {
        precondition: Some(Precondition::Present),
        context: Some(vector(1)),
        ..Intent::new(
            "pages".parse().unwrap(),
            "k".parse().unwrap(),
            Action::Delete,
        )
    };
    Write {
        request: Request {
            trace: TraceContext::new(5, 6),
            idempotency: Some("once".parse().unwrap()),
            ..Request::new(vec![intent])
        },
        seen: vec![vector(2)],
        concern: WriteConcern::Regions(2),
        within: Duration::from_millis(250),
        by: crate::Writer::default(),
        is_at_home: false,
        extends_on_progress: false,
        confirms: None,
        script: None,
        held_bytes: 0,
    }
}

fn receipts() -> [Receipt; 2] {
    let receipt = |entry, repeats, seen_by| Receipt {
        written: Written {
            tag: None,
            output: Output::None,
            entry,
            session: vector(3),
            repeats,
            count: None,
            key: None,
        },
        seen_by,
        home: None,
    };
    [
        receipt(None, false, None),
        receipt(
            Some((dot(7, 3), Timestamp(4))),
            true,
            Some(vec!["eu".into()]),
        ),
    ]
}

fn errors() -> impl Iterator<Item = DataError> {
    let Write {
        concern, within, ..
    } = write();
    let text = || "x".to_owned();
    let rejections = [
        Rejection::UnknownCollection(text()),
        Rejection::TypeMismatch(text()),
        Rejection::InvalidValue(text()),
        Rejection::TooLarge(text()),
        Rejection::PreconditionFailed(text()),
        Rejection::NoTimeLeft,
        Rejection::Joining,
        Rejection::Leaving,
        Rejection::Retired,
        RolledBack { has: 1, held: 2 }.into(),
        Rejection::IdempotencyKeyReused(text()),
    ];
    let of_the_node = [
        WriteError::ReadOnly { to: text() },
        WriteError::Behind { missing: 3 },
        WriteError::ClockSkew {
            offset: within,
            ahead: true,
        },
        WriteError::DiskFull(text()),
        WriteError::Draining,
        WriteError::NoLeader,
        WriteError::LeaderLost,
        WriteError::Undecided,
        WriteError::Overloaded,
        WriteError::Stopped,
        WriteError::Failed(text()),
    ];
    let of_waits = [
        DataError::NotReached {
            missing: [("ap".into(), 1), ("us".into(), 2)].into(),
            within,
        },
        DataError::ImpossibleConcern {
            concern,
            regions: 1,
        },
        DataError::ConcernNotMet {
            dot: dot(7, 3),
            concern,
            within,
            seen_by: vec![text()],
        },
    ];
    let refused = rejections.into_iter().map(Into::into).chain(of_the_node);
    refused.map(DataError::Write).chain(of_waits)
}

fn results() -> impl Iterator<Item = Result<Receipt, DataError>> {
    receipts().into_iter().map(Ok).chain(errors().map(Err))
}

#[test]
fn a_write_arrives_as_it_was_sent() {
    assert_eq!(decode_write(encode_write(&write())), Some(write()));
}

#[test]
fn every_outcome_arrives_as_it_was_sent() {
    for result in results() {
        let outcome = decode_outcome(encode_outcome(&result, &vector(9)), &write()).unwrap();
        assert_eq!(format!("{:?}", outcome.result), format!("{result:?}"));
        assert_eq!(outcome.leader_vector, Some(vector(9)));
    }
}

#[test]
fn a_tag_arrives_with_its_receipt() {
    let [mut receipt, _] = receipts();
    receipt.written.tag = Some(7);
    let outcome = decode_outcome(encode_outcome(&Ok(receipt), &vector(9)), &write()).unwrap();
    assert_eq!(outcome.result.unwrap().written.tag, Some(7));
}

#[test]
fn what_is_empty_or_unknown_is_no_answer() {
    assert_eq!(decode_write(Bytes::new()), None);
    assert_eq!(decode_read_index(Bytes::new()), None);
    assert_eq!(decode_read_index(encode_read_index(0)), Some(0));
    assert!(decode_outcome(Bytes::new(), &write()).is_none());
    assert!(decode_error(&coded("of-a-later-version", &[], &[]), &write()).is_none());
}

#[test]
fn the_bytes_are_pinned() {
    let outcomes = results().map(|result| encode_outcome(&result, &vector(9)));
    let messages = [encode_write(&write()), encode_read_index(300)];
    let lines = messages
        .into_iter()
        .chain(outcomes)
        .map(|bytes| bytes.escape_ascii().to_string());
    insta::assert_snapshot!(lines.collect::<Vec<_>>().join("\n"));
}

#[test]
fn a_forwarded_rejection_keeps_its_unique_field() {
    let field = UniqueField {
        collection: "users".into(),
        pointer: "/email".into(),
    };
    let rejection = field.rejection(1, "ann", "");
    let bytes = encode_rejection(&rejection).encode_to_vec();
    assert_eq!(
        decode_rejection(&ErrorPb::decode(&bytes[..]).unwrap()),
        Some(rejection)
    );
}

#[tokio::test(start_paused = true)]
async fn progress_extends_a_forwarded_write_only_without_an_explicit_timeout() {
    let second = Duration::from_secs(1);
    for extends_on_progress in [false, true] {
        let sent = Write {
            extends_on_progress,
            ..write()
        };
        let received = decode_write(encode_write(&sent)).unwrap();
        let upload = async {
            for _ in 0..10 {
                atoll_client::progress::report();
                tokio::time::sleep(second).await;
            }
        };
        let finished = received.await_call(3 * second, upload).await;
        assert_eq!(finished.is_some(), extends_on_progress);
    }
}
