//! What level 7 stores for a key that expires. The simulator has the invariants.

use std::fmt::Write as _;
use std::ops::ControlFlow;

use atoll_core::expiry::{Expires, Expiry};
use atoll_core::intent::Intent;
use atoll_core::{DataType, Level, Policy, UpdateDelete};
use atoll_store::engine::{Direction, Family};
use atoll_store::records::{expiry, slot};
use atoll_store::{Command, Outcome, Upkeep};

use super::commands::{all_types, at, configure, intent, ops, patch, put, request, spec};
use super::regions::Regions;

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        write!(text, "{byte:02x}").unwrap();
        text
    })
}

/// Disks, archives and other regions hold these bytes: a difference here is a break of the format.
#[test]
fn the_bytes_of_a_key_that_expires_stay() {
    let mut regions = Regions::announced(1);
    regions.apply(
        0,
        configure(vec![spec(
            "p",
            DataType::Register,
            Policy::LastWriterWins,
            UpdateDelete::UpdateWins,
        )]),
    );
    regions.apply(
        0,
        Command::Level {
            now: at(1),
            level: Level::SEVENTH,
        },
    );
    let write = Command::Write {
        now: at(2),
        requests: vec![request(&[Intent {
            expiry: Some(Expiry::After(500)),
            ..intent("p", "k", put("1"))
        }])],
    };
    let mut lines = vec![format!("write {}", hex(&write.encode()))];
    regions.apply(0, write);
    let (engine, origin) = (
        regions.seats[0].engine().clone(),
        regions.log(0)[0].dot.replica,
    );
    engine
        .scan_prefix(Family::State, b"", Direction::Forward, &mut |_, record| {
            lines.push(format!("slot {}", hex(record)));
            for bit in 0..record.len() * 8 {
                let mut changed = record.to_vec();
                changed[bit / 8] ^= 1 << (bit % 8);
                assert!(
                    slot::decode(changed.into()).is_err(),
                    "bit {bit} is not noticed"
                );
            }
            ControlFlow::Continue(())
        })
        .unwrap();
    let due = expiry::due(
        &*engine,
        Expires {
            at: u64::MAX,
            origin,
        },
        b"",
    )
    .unwrap();
    lines.push(format!("due {}", hex(&due[0])));
    let sweep = Command::Upkeep(Upkeep::Expire {
        now: at(20_000),
        due,
    });
    lines.push(format!("sweep {}", hex(&sweep.encode())));
    regions.apply(0, sweep);
    lines.extend(
        regions
            .frames(0)
            .iter()
            .skip(2)
            .map(|frame| format!("entry {}", hex(frame))),
    );
    insta::assert_snapshot!(lines.join("\n"));
}

#[test]
fn a_rejected_write_removes_no_expired_key() {
    let writes = [
        intent("r", "k", put("1")),
        intent("d", "k", put(r#"{"a": 1}"#)),
        intent("d", "k", patch(r#"{"a": 2}"#)),
        intent("c", "k", ops(r#"{"increment": 1}"#)),
        intent("s", "k", ops(r#"{"add": ["a"]}"#)),
    ];
    let expiring = writes.clone().map(|write| Intent {
        expiry: Some(Expiry::After(500)),
        ..write
    });
    let invalid = [&writes[..], &[intent("c", "other", ops("{"))]].concat();
    let run = |level, is_attempted: bool| {
        let mut regions = Regions::announced(1);
        regions.apply(
            0,
            configure(all_types(&Policy::LastWriterWins, UpdateDelete::UpdateWins)),
        );
        regions.apply(0, Command::Level { now: at(1), level });
        regions.write(0, 2, &expiring);
        if is_attempted {
            let group = regions.apply(
                0,
                Command::Write {
                    now: at(1000),
                    requests: vec![request(&invalid)],
                },
            );
            assert!(matches!(&group.outcomes[0], Outcome::Written(all) if all[0].is_err()));
            assert_eq!(group.arrivals.is_empty(), level >= Level::TENTATIVE_SWEEPS);
        }
        let group = regions.apply(
            0,
            Command::Write {
                now: at(2000),
                requests: vec![request(&writes)],
            },
        );
        (group.expired, regions.frames(0))
    };
    let after_rejection = run(Level::TENTATIVE_SWEEPS, true);
    assert_eq!(after_rejection.0, 4);
    assert_eq!(after_rejection, run(Level::TENTATIVE_SWEEPS, false));
    assert_eq!(run(Level::NINTH, true).0, 0);
}
