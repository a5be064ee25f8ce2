//! What one source sends: the filter, credit, questions, heartbeats, and when it wants to be called again.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::cell::Cell;
use std::convert::Infallible;
use std::time::Duration;

use bytes::Bytes;
use proptest::prelude::*;

use atoll_core::{Dot, ReplicaId, StoreId, VersionVector};
use atoll_replication::Now;
use atoll_replication::hearing::Row;
use atoll_replication::knowledge::Knowledge;
use atoll_replication::log::{Arrived, Log};
use atoll_replication::message::{
    Ack, Carries, Downstream, Hello, Ping, Resume, Upstream, Want, Welcome,
};
use atoll_replication::source::{Refused, Source, SourceLimits};

const A: ReplicaId = ReplicaId(1);
const B: ReplicaId = ReplicaId(2);
const C: ReplicaId = ReplicaId(3);

/// The source is A. Entries are 10 bytes that say their dot.
#[derive(Default)]
struct TestLog {
    entries: Vec<(Dot, Option<ReplicaId>)>,
    reads: Cell<usize>,
    has_headers: bool,
    lacks_memory: bool,
}

fn bytes(dot: Dot) -> Bytes {
    format!("{:>4}:{:<5}", dot.replica.0, dot.seq).into()
}

impl Log for TestLog {
    type Error = Infallible;

    fn end(&self) -> u64 {
        self.entries.len() as u64
    }

    fn start_for(&self, vector: &VersionVector) -> Result<u64, Infallible> {
        let first = self
            .entries
            .iter()
            .position(|(dot, _)| !vector.covers(*dot));
        Ok(first.map_or(self.end(), |i| i as u64))
    }

    fn read(
        &self,
        from: u64,
        _: usize,
        visit: &mut dyn FnMut(Arrived) -> bool,
    ) -> Result<u64, Infallible> {
        self.reads.set(self.reads.get() + 1);
        for arrival in from..self.end() {
            let (dot, sender) = self.entries[usize::try_from(arrival).unwrap()];
            if !visit(Arrived {
                arrival,
                dot,
                sender,
                frame: bytes(dot),
            }) {
                return Ok(arrival);
            }
        }
        Ok(self.end())
    }

    fn header(&self, arrival: u64) -> Option<Arrived> {
        let (dot, sender) = self.entries[usize::try_from(arrival).unwrap()];
        let frame = Bytes::new();
        self.has_headers.then_some(Arrived {
            arrival,
            dot,
            sender,
            frame,
        })
    }

    fn may_read(&self, _: u64) -> bool {
        !self.lacks_memory
    }

    fn entry(&self, dot: Dot) -> Result<Option<Bytes>, Infallible> {
        Ok(self
            .entries
            .iter()
            .any(|(d, _)| *d == dot)
            .then(|| bytes(dot)))
    }

    fn vector(&self) -> VersionVector {
        self.entries
            .iter()
            .map(|(dot, _)| (dot.replica, dot.seq))
            .collect()
    }
}

fn welcome() -> Welcome {
    Welcome {
        store: StoreId(7),
        region: "a".parse().unwrap(),
        replica: A,
        stamps: Vec::new(),
    }
}

fn hello(vector: VersionVector, carries: Carries, credit_bytes: u64) -> Hello {
    Hello {
        version: 1,
        store: StoreId(7),
        region: "b".parse().unwrap(),
        replica: B,
        vector,
        carries,
        credit_bytes,
        pruned: Vec::new(),
        stamps: Vec::new(),
        multiplexes: false,
    }
}

fn at(ms: u64) -> Now {
    Now {
        elapsed: Duration::from_millis(ms),
        wall_ms: 50_000 + ms,
    }
}

fn log(entries: &[(ReplicaId, u64, Option<ReplicaId>)]) -> TestLog {
    let entry = |&(replica, seq, sender): &_| (Dot::new(replica, seq), sender);
    TestLog {
        entries: entries.iter().map(entry).collect(),
        ..TestLog::default()
    }
}

fn open(hello: Hello, log: &TestLog) -> Source {
    open_lingering(hello, log, Duration::ZERO)
}

fn open_lingering(hello: Hello, log: &TestLog, linger: Duration) -> Source {
    let limits = SourceLimits {
        linger,
        ..SourceLimits::default()
    };
    let mut source = Source::new(hello, welcome(), limits).unwrap();
    let first = source.next(log, &Knowledge::new(A), at(0)).unwrap();
    assert_eq!(first, Some(Downstream::Welcome(welcome())));
    assert!(matches!(
        source.next(log, &Knowledge::new(A), at(0)).unwrap(),
        Some(Downstream::Heartbeat(_))
    ));
    source
}

/// The entries of the next batch, e.g. `"1:1 3:1"`; empty when no batch is next.
fn batch(source: &mut Source, log: &TestLog, ms: u64) -> String {
    match source.next(log, &Knowledge::new(A), at(ms)).unwrap() {
        Some(Downstream::Batch(batch)) => {
            assert_eq!(batch.entries.len(), batch.count as usize * 10);
            let entries = batch
                .entries
                .chunks(10)
                .map(|c| String::from_utf8_lossy(c).trim().to_owned());
            entries.collect::<Vec<_>>().join(" ")
        }
        _ => String::new(),
    }
}

fn acked(vector: VersionVector, consumed_bytes: u64) -> Upstream {
    Upstream::Ack(Ack {
        vector,
        consumed_bytes,
        known: Vec::new(),
        hearing: Vec::new(),
    })
}

#[test]
fn only_what_the_link_carries_and_the_target_lacks_is_sent() {
    let log = log(&[(A, 1, None), (C, 1, Some(C)), (B, 1, Some(B)), (A, 2, None)]);
    let has: VersionVector = [(A, 1), (B, 1)].into_iter().collect();
    let own = hello(has.clone(), Carries::OwnEntries, 1000);
    assert_eq!(batch(&mut open(own, &log), &log, 1), "1:2");
    let all = hello(has, Carries::Everything, 1000);
    assert_eq!(batch(&mut open(all, &log), &log, 1), "3:1 1:2");
}

#[test]
fn a_large_entry_is_read_only_to_be_sent_and_only_with_memory() {
    let mut log = log(&[(C, 1, Some(C)), (C, 2, Some(C))]);
    log.has_headers = true;
    let mut source = open(hello(VersionVector::new(), Carries::OwnEntries, 1000), &log);
    assert_eq!(batch(&mut source, &log, 1), "");
    log.entries.push((Dot::new(A, 1), None));
    log.lacks_memory = true;
    assert_eq!(batch(&mut source, &log, 2), "");
    assert_eq!(log.reads.get(), 0);
    assert!(source.wakeup() > at(2).elapsed);
    log.lacks_memory = false;
    assert_eq!(batch(&mut source, &log, 3), "1:1");
}

#[test]
fn what_the_target_itself_sends_does_not_go_back_but_what_it_lost_does() {
    let mut log = log(&[(C, 1, Some(B))]);
    let mut source = open(hello(VersionVector::new(), Carries::Everything, 1000), &log);
    log.entries.push((Dot::new(C, 2), Some(B)));
    log.entries.push((Dot::new(C, 3), Some(C)));
    assert_eq!(batch(&mut source, &log, 1), "3:1 3:3");
}

#[test]
fn what_the_target_wrote_does_not_go_back_to_it_round_the_ring_but_what_it_lost_does() {
    let mut log = log(&[(B, 1, Some(C))]);
    let mut source = open(hello(VersionVector::new(), Carries::Everything, 1000), &log);
    log.entries.push((Dot::new(B, 2), Some(C)));
    log.entries.push((Dot::new(C, 1), Some(C)));
    assert_eq!(batch(&mut source, &log, 1), "2:1 3:1");
}

#[test]
fn an_acknowledgement_says_what_need_not_be_sent() {
    let mut log = log(&[]);
    let mut source = open(hello(VersionVector::new(), Carries::Everything, 1000), &log);
    let ack = source
        .on_frame(acked([(C, 1)].into_iter().collect(), 0), at(1))
        .unwrap();
    assert!(ack.is_some());
    log.entries
        .extend([(Dot::new(C, 1), Some(C)), (Dot::new(C, 2), Some(C))]);
    assert_eq!(batch(&mut source, &log, 1), "3:2");
}

#[test]
fn credit_bounds_what_is_under_way_and_questions_may_go_a_little_beyond() {
    let log = log(&[
        (A, 1, None),
        (A, 2, None),
        (A, 3, None),
        (A, 4, None),
        (C, 1, Some(C)),
    ]);
    let mut source = open(hello(VersionVector::new(), Carries::OwnEntries, 20), &log);
    assert_eq!(batch(&mut source, &log, 1), "1:1 1:2");
    assert_eq!(batch(&mut source, &log, 1), "");
    assert!(
        source.wakeup() > at(1).elapsed,
        "an acknowledgement wakes it"
    );
    let want = Want {
        origin: C,
        from: 1,
        to: 9,
    };
    source.on_frame(Upstream::Want(want), at(1)).unwrap();
    assert_eq!(source.wakeup(), Duration::ZERO);
    assert_eq!(batch(&mut source, &log, 1), "3:1");
    assert_eq!(batch(&mut source, &log, 1), "", "it has no more of those");
    source
        .on_frame(acked(VersionVector::new(), 20), at(1))
        .unwrap();
    assert_eq!(source.unconsumed_bytes(), 10);
    assert_eq!(batch(&mut source, &log, 1), "1:3");
}

#[test]
fn who_starts_over_gets_what_its_waiting_entries_wait_for_whatever_credit_they_hold() {
    let log = log(&[(C, 1, Some(C)), (A, 1, None), (A, 2, None)]);
    let mut source = open(hello(VersionVector::new(), Carries::OwnEntries, 20), &log);
    assert_eq!(batch(&mut source, &log, 1), "1:1 1:2");
    let resume = Resume {
        vector: VersionVector::new(),
        carries: Carries::Everything,
        pruned: Vec::new(),
    };
    source.on_frame(Upstream::Resume(resume), at(1)).unwrap();
    assert_eq!(batch(&mut source, &log, 1), "3:1 1:1");
}

fn starts_over(source: &mut Source, carries: Carries) {
    let resume = Resume {
        vector: VersionVector::new(),
        carries,
        pruned: Vec::new(),
    };
    source.on_frame(Upstream::Resume(resume), at(1)).unwrap();
}

fn consumes(source: &mut Source, bytes: u64) {
    let ack = acked(VersionVector::new(), bytes);
    source.on_frame(ack, at(1)).unwrap();
}

/// Caught: `consumed` was raised to all that was sent, so later acknowledgements, which do not count what still
/// waits, changed nothing; the link stood still for ever once its new entries were consumed (schedule 92884).
#[test]
fn what_waits_since_before_a_new_start_takes_no_credit_however_much_is_sent_after_it() {
    let mut log = log(&[(A, 1, None), (A, 2, None)]);
    for seq in 1..=6 {
        log.entries.push((Dot::new(C, seq), Some(C)));
    }
    let mut source = open(hello(VersionVector::new(), Carries::OwnEntries, 20), &log);
    assert_eq!(batch(&mut source, &log, 1), "1:1 1:2");
    starts_over(&mut source, Carries::Everything);
    assert_eq!(batch(&mut source, &log, 1), "1:1 1:2");
    for (consumed, next) in [(20, "3:1 3:2"), (40, "3:3 3:4"), (60, "3:5 3:6")] {
        assert_eq!(batch(&mut source, &log, 1), "");
        consumes(&mut source, consumed);
        assert_eq!(source.unconsumed_bytes(), 20, "what waits");
        assert_eq!(batch(&mut source, &log, 1), next);
    }
}

proptest! {
    /// Whenever all that was sent since the target started over is consumed, more is sent, whatever waits there
    /// since before. And credit is as wide as it was once that is consumed, too.
    ///
    /// Caught: the fault of schedule 92884, by the first; `before_resume` left alone by acknowledgements, which
    /// widens the credit for ever, by the second.
    #[test]
    fn credit_counts_what_was_sent_since_the_last_start(
        steps in prop::collection::vec((0..4_u8, 1..5_u64), 1..60),
    ) {
        const CREDIT: u64 = 50;
        let entries: Vec<_> = (1..=500).map(|seq| (A, seq, None)).collect();
        let log = log(&entries);
        let mut source = open(hello(VersionVector::new(), Carries::Everything, CREDIT), &log);
        // Bytes at the target from before its last start, from after it, and consumed.
        let (mut before, mut since, mut consumed) = (0, 0, 0);
        for (step, entries) in steps {
            let bytes = entries * 10;
            match step {
                0 => since += batch(&mut source, &log, 1).split_whitespace().count() as u64 * 10,
                1 => {
                    consumed += bytes.min(before);
                    before -= bytes.min(before);
                    consumes(&mut source, consumed);
                }
                2 => {
                    consumed += bytes.min(since);
                    since -= bytes.min(since);
                    consumes(&mut source, consumed);
                }
                _ => {
                    (before, since) = (before + since, 0);
                    starts_over(&mut source, Carries::Everything);
                }
            }
            prop_assert_eq!(source.unconsumed_bytes(), before + since);
        }
        consumed += since;
        consumes(&mut source, consumed);
        prop_assert_ne!(batch(&mut source, &log, 1), "", "all since the last start is consumed");
        while !batch(&mut source, &log, 1).is_empty() {}
        let all = consumed + source.unconsumed_bytes();
        consumes(&mut source, all);
        while !batch(&mut source, &log, 1).is_empty() {}
        prop_assert_eq!(source.unconsumed_bytes(), CREDIT, "nothing waits: no more than the credit");
    }
}

#[test]
fn pruned_origins_are_left_out_until_the_target_starts_over() {
    let log = log(&[(A, 1, None), (C, 1, Some(C)), (A, 2, None), (C, 2, Some(C))]);
    let mut source = open(hello(VersionVector::new(), Carries::Everything, 1000), &log);
    source.on_frame(Upstream::Prune(vec![C]), at(1)).unwrap();
    assert_eq!(batch(&mut source, &log, 1), "1:1 1:2");
    let vector = [(A, 2), (C, 1)].into_iter().collect();
    let resume = Resume {
        vector,
        carries: Carries::Everything,
        pruned: Vec::new(),
    };
    source.on_frame(Upstream::Resume(resume), at(1)).unwrap();
    assert_eq!(batch(&mut source, &log, 1), "3:2");
}

#[test]
fn a_source_that_is_caught_up_reads_nothing() {
    let log = log(&[(A, 1, None)]);
    let mut source = open(hello(VersionVector::new(), Carries::Everything, 1000), &log);
    assert_eq!(batch(&mut source, &log, 1), "1:1");
    let reads = log.reads.get();
    for ms in 2..500 {
        assert_eq!(batch(&mut source, &log, ms), "");
    }
    assert_eq!(log.reads.get(), reads);
}

#[test]
fn heartbeats_come_when_due_and_soon_after_a_change() {
    let mut log = log(&[]);
    let mut knowledge = Knowledge::new(A);
    let mut source = open(hello(VersionVector::new(), Carries::Everything, 1000), &log);
    let beats = |source: &mut Source, log: &TestLog, knowledge: &Knowledge, ms| {
        let next = source.next(log, knowledge, at(ms)).unwrap();
        matches!(next, Some(Downstream::Heartbeat(h)) if h.source_ms == 50_000 + ms)
    };
    assert!(!beats(&mut source, &log, &knowledge, 999));
    assert_eq!(source.wakeup(), Duration::from_millis(1000));
    assert!(beats(&mut source, &log, &knowledge, 1000));
    log.entries.push((Dot::new(B, 1), Some(B)));
    assert!(!beats(&mut source, &log, &knowledge, 1020));
    assert_eq!(source.wakeup(), Duration::from_millis(1050));
    assert!(beats(&mut source, &log, &knowledge, 1050));
    knowledge.learn(C, &[(B, 1)].into_iter().collect());
    assert!(beats(&mut source, &log, &knowledge, 1100));
    assert!(!beats(&mut source, &log, &knowledge, 1200));
}

#[test]
fn a_busy_link_still_beats_and_answers_the_clock_first() {
    let entries: Vec<_> = (1..=10).map(|seq| (A, seq, None)).collect();
    let log = log(&entries);
    let limits = SourceLimits {
        batch_entries: 1,
        ..SourceLimits::default()
    };
    let mut source = Source::new(
        hello(VersionVector::new(), Carries::Everything, 1000),
        welcome(),
        limits,
    )
    .unwrap();
    let mut kinds = String::new();
    for step in 0..9 {
        if step == 4 {
            source
                .on_frame(
                    Upstream::Ping(Ping {
                        id: 1,
                        sent_ms: 3,
                        ..Ping::default()
                    }),
                    at(400),
                )
                .unwrap();
        }
        kinds += match source
            .next(&log, &Knowledge::new(A), at(step * 300))
            .unwrap()
        {
            Some(Downstream::Welcome(_)) => "W",
            Some(Downstream::Heartbeat(_)) => "h",
            Some(Downstream::Batch(_)) => "b",
            Some(Downstream::Pong(_)) => "p",
            Some(Downstream::Ephemeral(_)) => "e",
            None => "-",
        };
    }
    assert_eq!(kinds, "Whbbphbbb");
}

#[test]
fn targets_that_are_none_of_this_store_are_refused() {
    let check = |change: &dyn Fn(&mut Hello)| {
        let mut hello = hello(VersionVector::new(), Carries::Everything, 1);
        change(&mut hello);
        Source::new(hello, welcome(), SourceLimits::default())
            .err()
            .unwrap()
    };
    assert_eq!(check(&|h| h.version = 2), Refused::Version(2));
    let other = Refused::OtherStore {
        mine: StoreId(7),
        theirs: StoreId(8),
    };
    assert_eq!(check(&|h| h.store = StoreId(8)), other);
    assert_eq!(check(&|h| h.replica = A), Refused::Itself);
}

/// A link that lingers for 4 ms, and its empty log.
fn lingering() -> (Source, TestLog) {
    let log = TestLog::default();
    let hello = hello(VersionVector::new(), Carries::Everything, 1 << 20);
    (open_lingering(hello, &log, Duration::from_millis(4)), log)
}

/// Writes one entry, and answers with what is sent right then.
fn write(source: &mut Source, log: &mut TestLog, ms: u64) -> String {
    log.entries.push((Dot::new(A, log.end() + 1), None));
    batch(source, log, ms)
}

#[test]
fn writes_that_wait_for_each_other_never_linger() {
    let (mut source, mut log) = lingering();
    for seq in 1..=5 {
        assert_eq!(write(&mut source, &mut log, 1), format!("1:{seq}"));
        source
            .on_frame(acked(log.vector(), seq * 10), at(1))
            .unwrap();
    }
}

#[test]
fn a_busy_link_collects_entries_until_its_wakeup_or_a_flush() {
    let (mut source, mut log) = lingering();
    let sent = [100, 100, 101, 103].map(|ms| write(&mut source, &mut log, ms));
    assert_eq!(sent, ["1:1", "1:2", "", ""]);
    assert_eq!(source.next(&log, &Knowledge::new(A), at(103)), Ok(None));
    assert_eq!(source.wakeup(), at(104).elapsed);
    assert_eq!(batch(&mut source, &log, 104), "1:3 1:4");

    assert_eq!(write(&mut source, &mut log, 105), "");
    source.flush();
    assert_eq!(batch(&mut source, &log, 105), "1:5");
    assert_eq!(write(&mut source, &mut log, 109), "1:6", "after a pause");
}

#[test]
fn the_log_can_be_ignored_only_while_a_link_lingers() {
    let (mut source, mut log) = lingering();
    write(&mut source, &mut log, 100);
    assert_eq!(source.linger_remaining(at(100).elapsed), None);
    write(&mut source, &mut log, 100);
    let remaining = [101, 104].map(|ms| source.linger_remaining(at(ms).elapsed));
    assert_eq!(remaining, [Some(Duration::from_millis(3)), None]);
    source.flush();
    assert_eq!(source.linger_remaining(at(101).elapsed), None);
}

#[test]
fn a_link_lingers_longer_only_while_its_load_is_heavy() {
    let (mut source, mut log) = lingering();
    for (ms, entries, linger_ms) in [(100, 15, 4), (104, 16, 8), (112, 15, 4)] {
        let end = log.end();
        log.entries
            .extend((1..=entries).map(|n| (Dot::new(A, end + n), None)));
        assert_ne!(batch(&mut source, &log, ms), "");
        assert_eq!(
            source.linger_remaining(at(ms).elapsed),
            Some(Duration::from_millis(linger_ms))
        );
    }
}

#[test]
fn a_backlog_is_sent_without_lingering() {
    let (mut source, mut log) = lingering();
    log.entries
        .extend((1..=4001).map(|seq| (Dot::new(A, seq), None)));
    let sent = [(); 3].map(|()| batch(&mut source, &log, 1).split_whitespace().count());
    assert_eq!(sent, [2000, 2000, 1]);
}

#[test]
fn a_link_of_a_large_mesh_lingers_longer() {
    for (carries, regions, ms) in [
        (Carries::OwnEntries, 7, 4),
        (Carries::OwnEntries, 16, 16),
        (Carries::Everything, 16, 4),
    ] {
        let mut knowledge = Knowledge::new(A);
        for region in 0..regions {
            knowledge.learn_hearing([&Row {
                region: format!("r{region}").parse().unwrap(),
                beat: 1,
                hears: Vec::new(),
                silent: Vec::new(),
                offer: None,
            }]);
        }
        let (mut log, hello) = (
            TestLog::default(),
            hello(VersionVector::new(), carries, 1000),
        );
        let mut source = open_lingering(hello, &log, Duration::from_millis(4));
        source.next(&log, &knowledge, at(1000)).unwrap();
        for _ in 0..3 {
            write(&mut source, &mut log, 1000);
        }
        assert_eq!(source.wakeup(), at(1000 + ms).elapsed);
    }
}

#[test]
fn a_full_connection_gets_pongs_but_no_batches() {
    let log = log(&[(A, 1, None), (A, 2, None)]);
    let mut source = open(hello(VersionVector::new(), Carries::OwnEntries, 1000), &log);
    source.limit_batches(0);
    assert_eq!(source.next(&log, &Knowledge::new(A), at(1)).unwrap(), None);
    assert_eq!(source.wakeup(), Duration::from_secs(1));
    source
        .on_frame(Upstream::Ping(Ping::default()), at(2))
        .unwrap();
    let answer = source.next(&log, &Knowledge::new(A), at(2)).unwrap();
    assert!(matches!(answer, Some(Downstream::Pong(_))));
    source.limit_batches(10);
    assert_eq!(batch(&mut source, &log, 3), "1:1");
}

/// The heartbeats of one minute with two pings a second, in which `change` alters the knowledge ten times a second.
fn deferred_heartbeats(carries: Carries, change: impl Fn(&mut Knowledge, &mut Row)) -> usize {
    let (log, mut knowledge) = (log(&[]), Knowledge::new(A));
    let mut source = open(hello(VersionVector::new(), carries, 1000), &log);
    source.defer_gossip(Duration::from_millis(600));
    let mut rows = [("a", "b"), ("b", "a")].map(|(region, other)| Row {
        region: region.parse().unwrap(),
        beat: 0,
        hears: vec![(other.parse().unwrap(), carries)],
        silent: Vec::new(),
        offer: None,
    });
    let mut heartbeats = 0;
    for step in 1..=600 {
        let now = at(step * 100);
        rows[0].beat = step;
        change(&mut knowledge, &mut rows[0]);
        knowledge.learn_hearing(&rows);
        if step % 5 == 1 {
            source
                .on_frame(Upstream::Ping(Ping::default()), now)
                .unwrap();
        }
        while let Some(message) = source.next(&log, &knowledge, now).unwrap() {
            heartbeats += usize::from(matches!(message, Downstream::Heartbeat(_)));
        }
        assert!(source.wakeup() > now.elapsed);
    }
    heartbeats
}

#[test]
fn only_routine_gossip_waits_for_a_ping() {
    let write = |knowledge: &mut Knowledge, row: &mut Row| {
        knowledge.learn(C, &VersionVector::from_iter([(C, row.beat)]));
    };
    let flap = |_: &mut Knowledge, row: &mut Row| {
        row.silent = Vec::from_iter(row.silent.is_empty().then(|| "c".parse().unwrap()));
    };
    assert_eq!(deferred_heartbeats(Carries::Everything, |_, _| {}), 120);
    assert!((130..=160).contains(&deferred_heartbeats(Carries::OwnEntries, write)));
    assert_eq!(deferred_heartbeats(Carries::Everything, write), 600);
    assert_eq!(deferred_heartbeats(Carries::OwnEntries, flap), 600);
}
