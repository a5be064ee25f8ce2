//! Redis' commands. Five keys get elements that no other write has, and a sixth counts them, so what they must hold is known
//! exactly. A seventh becomes any kind, and expires. Now and then the collection is dropped.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use serde_json::{Value as Json, json};

use atoll_core::drops::Dropping;
use atoll_core::state::SlotName;
use atoll_core::types::mixed::{self, Batch, Call, Protocol, Reply, Scope};
use atoll_core::view::Answer;
use atoll_core::{CollectionSpec, DataType, Dot, Level, VersionVector};
use atoll_store::engine::Family;
use atoll_store::mixed::Space;
use atoll_store::{Command, Outcome, Upkeep};

use super::expiry::Expiry;
use super::{Workload, plain};
use crate::Violation;
use crate::dice::Dice;
use crate::together::trio::{REGIONS, Trio, equal};

/// A key, and the commands that add, remove and list the element `#`.
struct Exact {
    key: &'static str,
    add: &'static str,
    remove: &'static str,
    list: &'static str,
}

#[rustfmt::skip]
const EXACT: [Exact; 5] = [
    Exact { key: "h", add: "hincrby h # 1", remove: "hdel h #", list: "hkeys h" },
    Exact { key: "s", add: "sadd s #", remove: "srem s #", list: "smembers s" },
    Exact { key: "z", add: "zadd z # #", remove: "zrem z #", list: "zrange z 0 -1" },
    Exact { key: "l", add: "rpush l #", remove: "lrem l 0 #", list: "lrange l 0 -1" },
    Exact { key: "x", add: "xadd x # f #", remove: "xdel x #", list: "xrange x - +" },
];
const COUNT: &str = "n";
#[rustfmt::skip]
const ON_ANY: [&str; 22] = [
    "incrbyfloat k 0.1", "hincrbyfloat k a -0.7", "zincrby k 0.1 a", "append k x",
    "set k #", "set k # px 20", "incr k", "del k", "del k", "pexpire k 9", "persist k", "hset k a #", "hincrby k a 1", "hdel k a",
    "sadd k a #", "spop k", "zadd k # a 1 b", "zincrby k 2 a", "zpopmin k", "lpush k a #", "lset k 0 #", "rpop k",
];

pub(super) struct Cache {
    dice: Dice,
    spec: CollectionSpec,
    scope: Arc<Scope>,
    /// Only for its sweeps.
    expiry: Expiry,
    deeds: Vec<Deed>,
    drops: Vec<Dot>,
}

/// What a client was told is done.
struct Deed {
    dot: Dot,
    seen: VersionVector,
    key: &'static str,
    /// `None`: all of the key.
    element: Option<String>,
    adds: bool,
}

impl Cache {
    pub(super) fn new(mut dice: Dice) -> Result<Cache, Violation> {
        let spec = plain("cache", DataType::Mixed)?;
        let scope = Arc::new(Scope {
            database: spec.name.clone(),
            prefixes: BTreeMap::new(),
        });
        Ok(Cache {
            expiry: Expiry::new(Dice::new(dice.draw())),
            dice,
            spec,
            scope,
            deeds: Vec::new(),
            drops: Vec::new(),
        })
    }

    fn write(
        &mut self,
        store: &mut Trio,
        place: usize,
        lines: &[&str],
        element: &str,
    ) -> Result<Option<Dot>, Violation> {
        let calls = lines
            .iter()
            .map(|line| call(&line.replace('#', element), self.dice.draw()));
        let batch = Batch {
            calls: calls.collect::<Result<_, _>>()?,
            scope: Arc::clone(&self.scope),
            watched: Vec::new(),
            protocol: Protocol::Resp2,
        };
        Ok(store
            .write(place, batch.intents())?
            .ok()
            .and_then(|written| written.entry)
            .map(|(dot, _)| dot))
    }

    fn drop_all(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        let dropping = Dropping {
            collection: self.spec.name.clone(),
            stays_declared: self.dice.one_in(2),
            discarded: 0,
            request: None,
            seen: None,
        };
        if let Outcome::Written(written) = store.apply(
            place,
            Command::Upkeep(Upkeep::Drop {
                now: store.now(),
                dropping,
            }),
        )? {
            self.drops.extend(
                written
                    .into_iter()
                    .flatten()
                    .filter_map(|one| one.entry)
                    .map(|(dot, _)| dot),
            );
        }
        Ok(())
    }

    /// The additions that have seen every drop, and that no removal has seen.
    fn left(&self, applied: &VersionVector, key: &str) -> Vec<&Deed> {
        let counts = |deed: &&Deed| {
            deed.key == key
                && applied.covers(deed.dot)
                && self
                    .drops
                    .iter()
                    .all(|drop| deed.seen.covers(*drop) || !applied.covers(*drop))
        };
        let (mut adds, removals): (Vec<_>, Vec<_>) =
            self.deeds.iter().filter(counts).partition(|deed| deed.adds);
        adds.retain(|add| {
            !removals.iter().any(|one| {
                one.seen.covers(add.dot) && (one.element.is_none() || one.element == add.element)
            })
        });
        adds
    }

    /// All that a reply says, as texts.
    fn read(&self, store: &Trio, place: usize, line: &str) -> Result<Vec<String>, Violation> {
        let (region, call) = (store.region(place), call(line, 0)?);
        let reply = Space::stored(&**region.engine(), region.catalog()).draft(
            &self.scope,
            store.now_ms,
            |mut draft| {
                draft.uses_cached_strings = true;
                draft.run(&call)
            },
        );
        reply
            .map(texts)
            .map_err(|failure| Violation::broken(format!("{failure:?}")))
    }

    /// Commands read the index, and HTTP reads the slots.
    fn check_index(&self, store: &Trio, place: usize) -> Result<(), Violation> {
        let read = |line| self.read(store, place, line);
        let pairs = |all: Vec<String>| {
            Json::from_iter(
                all.as_chunks()
                    .0
                    .iter()
                    .cloned()
                    .map(|[name, value]| (name, value)),
            )
        };
        let by_commands = match &*read("type k")?.concat() {
            "string" => json!({ "string": read("get k")?.concat() }),
            "hash" => json!({ "hash": pairs(read("hgetall k")?) }),
            "set" => json!({ "set": read("sort k alpha")? }),
            "zset" => json!({ "zset": pairs(read("zrange k 0 -1 withscores")?) }),
            "list" => json!({ "list": read("lrange k 0 -1")? }),
            _ => Json::Null,
        };
        let root = SlotName::root(&self.spec.name, &"k".parse().map_err(Violation::broken)?);
        let by_slots = match store.answer(place, &root, store.now_ms)? {
            Answer::One(value) => serde_json::from_slice(&value.data).map_err(Violation::broken)?,
            Answer::Absent | Answer::Several(_) => Json::Null,
        };
        // The scan has displaced the cached string, which the next write must invalidate.
        read("mget k")?;
        equal("index-follows-slots", &by_slots, &by_commands)
    }
}

impl Workload for Cache {
    fn level(&self) -> Level {
        Level::MIXED
    }

    fn declare(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        store.declare(place, std::slice::from_ref(&self.spec))
    }

    fn step(&mut self, store: &mut Trio, place: usize) -> Result<(), Violation> {
        let (exact, new, seen) = (
            self.dice.pick(&EXACT),
            store.now_ms.to_string(),
            store.applied(place).clone(),
        );
        let oldest = self
            .left(&seen, exact.key)
            .first()
            .and_then(|add| add.element.clone());
        let (lines, keys, element, adds) = match self.dice.below(64) {
            0 => return self.drop_all(store, place),
            1..=4 => {
                let key = *self.dice.pick(&[exact.key, COUNT]);
                (vec!["del #"], vec![key], None, false)
            }
            5..=14 if oldest.is_some() => (vec![exact.remove], vec![exact.key], oldest, false),
            5..=34 => (
                vec![exact.add, "incr n"],
                vec![exact.key, COUNT],
                Some(new),
                true,
            ),
            _ => (
                [(); 2].map(|()| *self.dice.pick(&ON_ANY)).to_vec(),
                Vec::new(),
                Some(new),
                false,
            ),
        };
        if let Some(dot) = self.write(
            store,
            place,
            &lines,
            element.as_deref().unwrap_or_else(|| keys[0]),
        )? {
            self.deeds.extend(keys.into_iter().map(|key| Deed {
                dot,
                seen: seen.clone(),
                key,
                element: element.clone(),
                adds,
            }));
        }
        Ok(())
    }

    fn keep(&mut self, store: &mut Trio, place: usize) -> Result<bool, Violation> {
        store.finish(place, &Upkeep::ClearDropped)?;
        store.finish(place, &Upkeep::Index)?;
        self.expiry.keep(store, place)
    }

    fn check(&self, store: &Trio, place: usize) -> Result<(), Violation> {
        if !store.has(place, &self.spec.name) || store.region(place).catalog().needs_indexing() {
            return Ok(());
        }
        for Exact { key, list, .. } in EXACT {
            if key == "x" && store.region(place).catalog().level < Level::STREAMS {
                continue;
            }
            let (left, mut shown) = (
                self.left(store.applied(place), key),
                self.read(store, place, list)?,
            );
            if key == "x" {
                // Each entry is an ID, a field and the element.
                shown = shown.into_iter().skip(2).step_by(3).collect();
            }
            if key == "l" {
                let in_order =
                    Vec::from_iter(shown.iter().filter_map(|one| {
                        left.iter().find(|add| add.element.as_ref() == Some(one))
                    }));
                equal(
                    "pushed-in-order",
                    &true,
                    &in_order.is_sorted_by(|earlier, later| !earlier.seen.covers(later.dot)),
                )?;
                shown.sort();
            }
            equal(
                "elements-merge",
                &Vec::from_iter(left.iter().filter_map(|add| add.element.clone())),
                &shown,
            )?;
        }
        let count = self
            .read(store, place, "get n")?
            .concat()
            .parse()
            .unwrap_or(0);
        equal(
            "all-increments-count",
            &self.left(store.applied(place), COUNT).len(),
            &count,
        )?;
        self.check_index(store, place)
    }

    fn check_at_rest(&mut self, store: &mut Trio) -> Result<(), Violation> {
        // One region builds its index anew.
        store.undeclare(0, std::slice::from_ref(&self.spec))?;
        store.finish(0, &Upkeep::Index)?;
        self.declare(store, 0)?;
        store.finish(0, &Upkeep::Index)?;
        let records = |place| store.records(place, Family::Meta, b"field/cache\0");
        (1..REGIONS)
            .try_for_each(|place| equal("index-follows-slots", &records(0)?, &records(place)?))
    }
}

fn call(line: &str, seed: u64) -> Result<Call, Violation> {
    let mut words = line.split(' ').map(|word| Bytes::from(word.to_owned()));
    let command = words.next().and_then(|name| mixed::Command::named(&name));
    Ok(Call {
        command: command.ok_or_else(|| Violation::broken(line))?,
        arguments: words.collect(),
        seed,
    })
}

fn texts(reply: Reply) -> Vec<String> {
    match reply {
        Reply::Array(all) | Reply::Set(all) | Reply::Map(all) | Reply::Pairs(all) => {
            all.into_iter().flat_map(texts).collect()
        }
        Reply::Bulk(text) => vec![String::from_utf8_lossy(&text).into()],
        Reply::Status(text) | Reply::Error(text) => vec![text.into()],
        Reply::Double(score) => vec![score.to_string()],
        _ => Vec::new(),
    }
}
