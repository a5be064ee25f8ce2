//! Removals that find their key expired by a clock that is later corrected.

use std::sync::Arc;

use bytes::Bytes;

use atoll_core::expiry::{self, Expiry};
use atoll_core::intent::{Action, Intent};
use atoll_core::types::mixed::{self, Batch, Call, Protocol, Scope};
use atoll_core::{DataType, Level, Policy, UpdateDelete};
use atoll_store::{Command, Outcome, Request, query};

use super::commands::{all_types, at, configure, intent, name, ops, put, request, spec};
use super::regions::Regions;

#[test]
fn a_delete_removes_an_expired_key_only_on_request() {
    for write in [
        intent("r", "k", put("1")),
        intent("d", "k", put(r#"{"a": 1}"#)),
        intent("c", "k", ops(r#"{"increment": 1}"#)),
        intent("s", "k", ops(r#"{"add": ["a"]}"#)),
    ] {
        let delete = [Intent {
            action: Action::Delete,
            ..write.clone()
        }];
        let write = [Intent {
            expiry: Some(Expiry::After(500)),
            ..write
        }];
        assert!(!survives(Level::EXPIRED_DELETES, true, &write, &delete));
        assert!(survives(Level::EXPIRED_DELETES, false, &write, &delete));
        assert!(survives(Level::NINTH, true, &write, &delete));
    }
}

#[test]
fn only_redis_removals_delete_an_expired_key() {
    for (write, line, is_removal) in [
        ("set k 1 px 500", "del k", true),
        ("set k 1 px 500", "getdel k", true),
        ("set k 1 px 500", "expire k 0", true),
        ("set k 1 px 500", "getex k pxat 1", true),
        ("set k 1 px 500", "flushdb", true),
        ("hset k a 1; pexpire k 500", "hdel k a", true),
        ("rpush k a; pexpire k 500", "lrem k 0 a", true),
        ("sadd s:k a; pexpire s:k 500", "srem s:k a", true),
        ("set k 1 px 500", "expire k 9", false),
        ("set k 1 px 500", "set k 2 xx", false),
        ("set k 1 px 500", "get k; del other", false),
    ] {
        let (write, later) = (redis(write), redis(line));
        let level = Level::EXPIRED_DELETES;
        assert_eq!(survives(level, true, &write, &later), !is_removal, "{line}");
        assert!(survives(level, false, &write, &later), "{line}");
    }
}

/// Whether the key of `write` is still stored after `later` has found it expired.
fn survives(level: Level, deletes_expired: bool, write: &[Intent], later: &[Intent]) -> bool {
    let mut regions = Regions::announced(1);
    regions.apply(0, Command::Level { now: at(1), level });
    let (policy, update_delete) = (Policy::LastWriterWins, UpdateDelete::UpdateWins);
    let mut collections = all_types(&policy, update_delete);
    collections.push(spec("db", DataType::Mixed, policy, update_delete));
    regions.apply(0, configure(collections));
    regions.write(0, 2, write).unwrap();
    let requests = vec![Request {
        deletes_expired,
        ..request(later)
    }];
    let group = regions.apply(
        0,
        Command::Write {
            now: at(1000),
            requests,
        },
    );
    assert!(matches!(&group.outcomes[0], Outcome::Written(all) if all[0].is_ok()));
    let engine = regions.seats[0].engine().clone();
    let root = query::root(&*engine, &write[0].collection, &write[0].key);
    expiry::of_key(&root.unwrap()).is_some()
}

fn redis(line: &str) -> Vec<Intent> {
    let call = |text: &str| {
        let mut words = text.split(' ').map(|word| Bytes::from(word.to_owned()));
        let command = mixed::Command::named(&words.next().unwrap()).unwrap();
        Call {
            command,
            arguments: words.collect(),
            seed: 1,
        }
    };
    let batch = Batch {
        scope: Arc::new(Scope {
            database: name("db"),
            prefixes: [("s:".to_owned(), name("s"))].into(),
        }),
        calls: line.split("; ").map(call).collect(),
        watched: Vec::new(),
        protocol: Protocol::Resp2,
    };
    batch.intents()
}
