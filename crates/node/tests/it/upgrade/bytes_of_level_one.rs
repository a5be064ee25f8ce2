//! At level 1 this program reads and writes the bytes of the first release.

use std::ops::ControlFlow;
use std::sync::Arc;

use atoll_core::Level;
use atoll_replication::frame::{Decoder, Encoder, LinkMessage};
use atoll_replication::message::{Downstream, Upstream};
use atoll_store::engine::{Direction, Engine, Family, MemoryEngine};
use atoll_store::log::LogReader;
use atoll_store::raft_log::RaftLog;
use atoll_store::{Command, Region};
use bytes::Bytes;

use super::support::{REGIONS, Store, fixture};

/// A Raft entry begins with its kind, term and node.
const RAFT_HEADER_BYTES: usize = 17;
const KIND_COMMAND: u8 = 1;

fn commands(engine: &Arc<dyn Engine>) -> Vec<Command> {
    let log = RaftLog::open(Arc::clone(engine)).unwrap();
    let entries = log.read(0, u64::MAX).unwrap().into_iter();
    let read = |(index, entry): (u64, Bytes)| {
        let bytes = entry.slice(RAFT_HEADER_BYTES..);
        let command = Command::decode(&bytes).unwrap();
        assert_eq!(
            (command.encode(), command.level()),
            (bytes, Level::FIRST),
            "command {index}"
        );
        command
    };
    entries
        .filter(|(_, entry)| entry[0] == KIND_COMMAND)
        .map(read)
        .collect()
}

fn pairs(region: &Region, family: Family) -> Vec<[Bytes; 2]> {
    let mut pairs = Vec::new();
    let mut keep = |key: &[u8], value: &[u8]| {
        pairs.push([key, value].map(Bytes::copy_from_slice));
        ControlFlow::Continue(())
    };
    region
        .engine()
        .scan_prefix(family, b"", Direction::Forward, &mut keep)
        .unwrap();
    pairs
}

#[test]
fn its_raft_log_gives_the_same_bytes_in_all_families() {
    let store = Store::of_the_first_release();
    for name in REGIONS {
        let old = Region::open(store.engine(name)).unwrap().unwrap();
        let engine = Arc::new(MemoryEngine::new());
        Region::form(&*engine, old.identity()).unwrap();
        let mut new = Region::open(engine).unwrap().unwrap();
        for command in commands(old.engine()) {
            new.apply(&[command], old.applied().raft.clone()).unwrap();
        }
        for family in Family::ALL.into_iter().filter(|f| *f != Family::Raft) {
            let (old, new) = (pairs(&old, family), pairs(&new, family));
            assert!(!old.is_empty(), "{name} has no {family:?}");
            for (old, new) in old.iter().zip(&new) {
                assert_eq!(old, new, "{family:?} of {name}");
            }
            assert_eq!(old.len(), new.len(), "{family:?} of {name}");
        }
    }
}

/// The messages of one direction, which must be written again as they were.
fn messages<M: LinkMessage>(file: &str) -> Vec<M> {
    let bytes = std::fs::read(fixture(file)).unwrap();
    let (mut decoder, mut encoder) = (Decoder::new(), Encoder::new());
    decoder.push(&bytes);
    let messages: Vec<M> = std::iter::from_fn(|| decoder.next().unwrap()).collect();
    let again = messages.iter().flat_map(|message| encoder.encode(message));
    assert!(again.eq(bytes), "{file} is written differently");
    messages
}

#[test]
fn its_link_is_read_whole_and_written_the_same() {
    let (up, down) = (messages("link.upstream"), messages("link.downstream"));
    let (Upstream::Hello(hello), Downstream::Welcome(welcome)) = (&up[0], &down[0]) else {
        panic!("no greeting");
    };
    assert_eq!([welcome.region.as_str(), hello.region.as_str()], REGIONS);
    let (mut sent, mut rows) = (Vec::new(), Vec::new());
    for message in &down {
        match message {
            Downstream::Batch(batch) => sent.extend_from_slice(&batch.entries),
            Downstream::Heartbeat(heartbeat) => rows.extend(&heartbeat.hearing),
            Downstream::Welcome(_) | Downstream::Pong(_) | Downstream::Ephemeral(_) => {}
        }
    }
    assert!(!rows.is_empty() && rows.iter().all(|row| row.offer.is_none()));
    let (store, mut written) = (Store::of_the_first_release(), Vec::new());
    let read = LogReader::new(store.engine("eu")).read(1, &mut |arrival| {
        if arrival.dot.replica == welcome.replica {
            written.extend_from_slice(&arrival.frame);
        }
        true
    });
    read.unwrap();
    assert!(sent == written, "the link carried all that eu wrote");
}
