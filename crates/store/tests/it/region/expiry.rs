//! What level 7 stores for a key that expires. The simulator has the invariants.

use std::fmt::Write as _;
use std::ops::ControlFlow;

use atoll_core::expiry::{Expires, Expiry};
use atoll_core::intent::Intent;
use atoll_core::{DataType, Level, Policy, UpdateDelete};
use atoll_store::engine::{Direction, Family};
use atoll_store::records::{expiry, slot};
use atoll_store::{Command, Upkeep};

use super::commands::{at, configure, intent, put, request, spec};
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
