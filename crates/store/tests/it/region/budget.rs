//! An apply that gives up when it reads much leaves nothing behind, and the second attempt does the same as a first.

use std::sync::Arc;

use atoll_core::intent::Action;
use atoll_core::{Policy, UpdateDelete};
use atoll_store::{Command, Region};
use bytes::Bytes;

use super::commands::{all_types, at, configure, intent, ops, request};
use super::engines::{Kind, Seat, identity};

fn write(action: Action) -> Command {
    let requests = vec![request(&[intent("s", "k", action)])];
    Command::Write {
        now: at(1),
        requests,
    }
}

fn with_a_large_set() -> (Seat, Region) {
    let mut seat = Seat::new(Kind::Memory, &identity(0));
    let elements: Vec<u32> = (0..5000).collect();
    seat.apply(&[
        configure(all_types(&Policy::LastWriterWins, UpdateDelete::UpdateWins)),
        write(ops(&format!(r#"{{"add": {elements:?}}}"#))),
    ]);
    let region = Region::open(Arc::clone(seat.engine())).unwrap().unwrap();
    (seat, region)
}

#[test]
fn a_short_command_that_reads_much_is_given_up_whole() {
    let ((seat, mut region), (twin, mut plain)) = (with_a_large_set(), with_a_large_set());
    let commands = [write(ops(r#"{"add": [-1]}"#)), write(Action::Delete)];
    let (add, delete) = commands.split_at(1);

    assert!(
        region
            .apply_if_short(&commands, Bytes::new(), None)
            .unwrap()
            .is_none()
    );
    assert_eq!(region.applied(), plain.applied());
    assert!(seat.everything() == twin.everything());

    assert!(
        region
            .apply_if_short(add, Bytes::new(), None)
            .unwrap()
            .is_some()
    );
    region.apply(delete, Bytes::new()).unwrap();
    plain.apply(&commands, Bytes::new()).unwrap();
    assert!(seat.everything() == twin.everything());
}
