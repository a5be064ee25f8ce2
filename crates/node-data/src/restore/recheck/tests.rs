//! Interleaves a restore's reads and writes with maintenance and clients, on a real state machine.

#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use bytes::Bytes;

use atoll_core::collection::Rules;
use atoll_core::expiry::{Expires, Expiry};
use atoll_core::intent::Rejection;
use atoll_core::types::mixed::{Batch, COMMANDS, Call, Protocol, Scope};
use atoll_core::{CollectionSpec, Policy, ReplicaId, StoreId, Timestamp, UpdateDelete, Value};
use atoll_store::engine::MemoryEngine;
use atoll_store::{Command, Identity, Outcome, Region, Request, Upkeep, records};

use super::*;
use crate::restore::reverting::{self, Shown};

const TYPES_WITH_GARBAGE: [DataType; 5] = [
    DataType::Register,
    DataType::Document,
    DataType::Counter,
    DataType::Map,
    DataType::Mixed,
];

/// One region with one key, whose first value is the archived one.
struct Store {
    region: Region,
    now_ms: u64,
    archived: Option<Shown>,
}

fn collection() -> CollectionName {
    "c".parse().unwrap()
}

fn key() -> Key {
    "k".parse().unwrap()
}

fn intent(action: Action) -> Intent {
    Intent::new(collection(), key(), action)
}

fn update(data_type: DataType, n: u32) -> Intent {
    intent(match data_type {
        DataType::Counter => Action::Ops(format!(r#"{{"increment":{n}}}"#).into()),
        DataType::Set => Action::Ops(format!(r#"{{"add":[{n}]}}"#).into()),
        DataType::Map => Action::Ops(format!(r#"{{"put":{{"a":{n}}}}}"#).into()),
        _ => Action::Put(Value::json(format!(r#"{{"hash":{{"a":"{n}"}}}}"#))),
    })
}

impl Store {
    fn new(data_type: DataType) -> Store {
        let engine = Arc::new(MemoryEngine::new());
        let identity = Identity {
            store: StoreId(1),
            region: "eu".parse().unwrap(),
            replica: ReplicaId(1),
        };
        Region::form(&*engine, &identity).unwrap();
        let mut store = Store {
            region: Region::open(engine).unwrap().unwrap(),
            now_ms: 1_714_521_600_000,
            archived: None,
        };
        let (now, level) = (store.now(), Level::NEWEST);
        let collections = vec![CollectionSpec {
            name: collection(),
            data_type,
            policy: Policy::LastWriterWins,
            update_delete: UpdateDelete::UpdateWins,
            rules: Rules::default(),
        }];
        store.apply(Command::Announce { now });
        store.apply(Command::Level { now, level });
        store.apply(Command::Configure { collections });
        store.write(vec![update(data_type, 1)]).unwrap();
        store.collect_garbage();
        store.archived = store.shown();
        store
    }

    fn with_deleted_key(data_type: DataType) -> Store {
        let mut store = Store::new(data_type);
        store.write(vec![intent(Action::Delete)]).unwrap();
        store
    }

    fn now(&self) -> Timestamp {
        Timestamp::from_millis(self.now_ms)
    }

    fn lens(&self) -> Lens<'_> {
        self.region.catalog().lens(&collection()).unwrap()
    }

    fn slots(&self) -> Slots {
        query::slots(&**self.region.engine(), &collection(), &key()).unwrap()
    }

    fn shown(&self) -> Option<Shown> {
        Shown::of(&self.lens(), self.slots())
    }

    fn apply(&mut self, command: Command) -> Outcome {
        let mut group = self.region.apply(&[command], Bytes::new()).unwrap();
        group.outcomes.remove(0)
    }

    fn write(&mut self, intents: Vec<Intent>) -> Result<(), Rejection> {
        let (now, requests) = (self.now(), vec![Request::new(intents)]);
        match self.apply(Command::Write { now, requests }) {
            Outcome::Written(mut results) => results.remove(0).map(drop),
            _ => panic!("not the outcome of a write"),
        }
    }

    /// Truncates the whole log, which then holds only the resulting garbage collection.
    fn collect_garbage(&mut self) {
        let vector = self.region.applied().vector.clone();
        let truncate = Command::Upkeep(Upkeep::Truncate {
            now: self.now(),
            old: vector.clone(),
            bytes_max: u64::MAX,
        });
        self.apply(Command::Stable { vector });
        assert!((0..100).any(|_| self.apply(truncate.clone()) == Outcome::Done));
    }

    fn sweep_expired(&mut self) {
        let (now, vector) = (self.now(), self.region.applied().vector.clone());
        let until = Expires {
            at: self.now_ms,
            origin: ReplicaId(1),
        };
        let due = records::expiry::due(&**self.region.engine(), until, b"").unwrap();
        assert!(!due.is_empty());
        self.apply(Command::Stable { vector });
        self.apply(Command::Upkeep(Upkeep::Expire { now, due }));
    }

    fn observe(&self) -> Observed {
        Observed {
            fingerprint: view::fingerprint(&self.slots()),
            applied: Arc::new(self.region.applied().vector.clone()),
            needs_check: false,
        }
    }

    fn restore(&mut self, observed: &Observed) -> Result<(), Rejection> {
        let mut intents = reverting::intents(&self.lens(), &key(), self.archived.as_ref()).unwrap();
        observed.guard(&mut intents);
        self.write(intents)
    }

    /// Requires that the restore's write fails its precondition.
    fn verdict(&mut self, observed: Observed, attempts: u32) -> Verdict {
        let data_type = self.lens().spec.data_type;
        let rejection = self.restore(&observed).expect_err(data_type.name());
        assert!(matches!(
            rejection.cause(),
            Rejection::PreconditionFailed(_)
        ));
        let (gates, keys) = (LogGates::new(0), [(key(), observed)]);
        let (live, lens) = (&**self.region.engine(), self.lens());
        let verdicts = decide(live, &gates, &lens, &keys, attempts, self.now_ms);
        verdicts.unwrap().remove(0)
    }

    fn assert_retry_restores(&mut self, observed: Observed) {
        match self.verdict(observed, 1) {
            Verdict::Retry(again) => self.restore(&again).unwrap(),
            other => panic!("{other:?} for {}", self.lens().spec.data_type.name()),
        }
        assert_eq!(self.shown(), self.archived);
    }
}

#[test]
fn a_key_is_restored_after_garbage_collection_between_read_and_write() {
    for data_type in TYPES_WITH_GARBAGE {
        let mut store = Store::with_deleted_key(data_type);
        let observed = store.observe();
        store.collect_garbage();
        let mut unrelated = update(data_type, 2);
        unrelated.key = "other".parse().unwrap();
        store.write(vec![unrelated]).unwrap();
        store.assert_retry_restores(observed);
    }
}

#[test]
fn a_key_is_restored_after_it_expires_between_read_and_write() {
    for data_type in TYPES_WITH_GARBAGE.into_iter().chain([DataType::Set]) {
        for is_swept in [false, true] {
            let mut store = Store::new(data_type);
            let mut expiring = update(data_type, 2);
            expiring.expiry = Some(Expiry::After(1000));
            store.write(vec![expiring]).unwrap();
            let observed = store.observe();
            store.now_ms += 60_000;
            if is_swept {
                store.sweep_expired();
            }
            store.assert_retry_restores(observed);
        }
    }
}

#[test]
fn an_expired_redis_counter_is_restored_before_its_garbage_collection() {
    let call = |name: &str, arguments: &[&'static str]| Call {
        command: COMMANDS.iter().find(|one| one.name == name).unwrap(),
        arguments: arguments.iter().copied().map(Bytes::from).collect(),
        seed: 0,
    };
    let batch = Batch {
        scope: Arc::new(Scope {
            database: collection(),
            prefixes: BTreeMap::new(),
        }),
        calls: vec![
            call("hincrby", &["k", "a", "5"]),
            call("expire", &["k", "1"]),
        ],
        watched: Vec::new(),
        protocol: Protocol::Resp2,
    };
    let mut store = Store::new(DataType::Mixed);
    store.write(batch.intents()).unwrap();
    let observed = store.observe();
    store.now_ms += 60_000;
    store.assert_retry_restores(observed);
}

#[test]
fn a_racing_write_is_kept_even_after_log_truncation() {
    for data_type in TYPES_WITH_GARBAGE {
        let mut store = Store::with_deleted_key(data_type);
        let observed = store.observe();
        store.collect_garbage();
        store.write(vec![update(data_type, 2)]).unwrap();
        assert_eq!(store.verdict(observed.clone(), 1), Verdict::ClientWrite);
        store.collect_garbage();
        assert_eq!(store.verdict(observed, 1), Verdict::ClientWrite);
    }
}

#[test]
fn a_key_that_truncated_writes_have_grown_is_not_loaded() {
    let mut store = Store::new(DataType::Register);
    let observed = store.observe();
    let value = Value::json(format!(r#""{}""#, "x".repeat(2 * UNCHARGED_KEY_BYTES)));
    store.write(vec![intent(Action::Put(value))]).unwrap();
    assert_eq!(store.verdict(observed.clone(), 1), Verdict::ClientWrite);
    store.collect_garbage();
    assert_eq!(store.verdict(observed, 1), Verdict::GiveUp(TRUNCATED));
}

#[test]
fn a_racing_delete_is_not_undone_even_after_its_garbage_collection() {
    for data_type in TYPES_WITH_GARBAGE.into_iter().chain([DataType::Set]) {
        let mut store = Store::new(data_type);
        store.write(vec![update(data_type, 2)]).unwrap();
        let observed = store.observe();
        store.write(vec![intent(Action::Delete)]).unwrap();
        assert_eq!(store.verdict(observed.clone(), 1), Verdict::ClientWrite);
        store.collect_garbage();
        store.collect_garbage();
        assert_eq!(store.verdict(observed, 1), Verdict::GiveUp(TRUNCATED));
    }
}

#[test]
fn a_racing_delete_is_found_beyond_the_first_page_of_the_log() {
    let mut store = Store::new(DataType::Register);
    let observed = store.observe();
    let text = format!("{:?}", "x".repeat(LOG_PAGE_BYTES / 2));
    let mut filler = intent(Action::Put(Value::json(text)));
    for name in ["a", "b", "c"] {
        filler.key = name.parse().unwrap();
        store.write(vec![filler.clone()]).unwrap();
    }
    store.write(vec![intent(Action::Delete)]).unwrap();
    assert_eq!(store.verdict(observed, 1), Verdict::ClientWrite);
}

#[test]
fn exhausted_retries_do_not_count_as_a_client_write() {
    let mut store = Store::with_deleted_key(DataType::Register);
    let observed = store.observe();
    store.collect_garbage();
    let before_last = store.verdict(observed.clone(), ATTEMPTS_MAX - 1);
    assert!(matches!(before_last, Verdict::Retry(_)));
    let last = store.verdict(observed, ATTEMPTS_MAX);
    assert_eq!(last, Verdict::GiveUp(EXHAUSTED));
}
