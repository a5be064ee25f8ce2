//! The applied pops whose replies may not have been delivered.
//!
//! A pop is forgotten as soon as a later write might have removed its elements, had they stayed. In doubt, nothing returns.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use tokio::time::Instant;

use atoll_core::intent::Action;
use atoll_core::state::SlotName;
use atoll_core::types::mixed::{Batch, Call, Scope};
use atoll_core::{CollectionName, ReplicaId};
use atoll_node_data::requeue::{
    AppliedGroup, ApplyObserver, REQUEST_HASH, Request, cancelled_prefix, moved_collections,
};
use atoll_node_data::scripts::Written;
use atoll_node_host::memory::{MemoryBudget, Pool, Reservation};

use super::{EXPIRY_PROBE, KEPT_FOR};
use crate::popped::{Popped, is_pop};
use crate::{Redis, locked, probes};

const BYTES_MAX: usize = 16 << 20;
const OVERHEAD_BYTES: usize = 768;
/// These commands never cancel a pop.
const ADDITIONS: [&str; 9] = [
    "linsert", "lpush", "lpushx", "lset", "rpush", "rpushx", "sadd", "zadd", "zincrby",
];

#[derive(Default)]
pub(super) struct Pending {
    by_id: BTreeMap<u64, Record>,
    /// Ids in the order of apply.
    order: BTreeMap<u64, u64>,
    by_key: BTreeMap<SlotName, BTreeSet<u64>>,
    bytes: usize,
    pub(super) epoch: Option<(ReplicaId, u64)>,
}

#[derive(Clone)]
pub(super) struct Pop {
    pub(super) scope: Arc<Scope>,
    pub(super) root: SlotName,
    pub(super) popped: Popped,
    /// The key's expiry before the pop.
    pub(super) expires_ms: Option<u64>,
}

struct Record {
    pop: Pop,
    position: u64,
    is_abandoned: bool,
    /// Set by the first tick, because apply has no clock.
    kept_until: Option<Instant>,
    memory: Reservation,
}

impl ApplyObserver for Redis {
    fn observe(&self, group: &AppliedGroup<'_>) {
        let (mut pending, epoch) = (locked(&self.requeue.pending), Some(group.epoch()));
        if pending.epoch != epoch {
            *pending = Pending {
                epoch,
                ..Pending::default()
            };
        }
        group.visit_writes(|request, written| {
            pending.note_write(request, written, self.data.memory());
        });
        for collection in group.dropped() {
            pending.clear(collection, "");
        }
        if !pending.by_id.is_empty() {
            for collection in moved_collections(group) {
                pending.clear(&collection, "");
            }
        }
    }
}

impl Pending {
    pub(super) fn get(&self, id: u64) -> Option<Pop> {
        self.by_id.get(&id).map(|record| record.pop.clone())
    }

    pub(super) fn is_affected_by(&self, scope: &Scope, write: &Call) -> bool {
        let mut roots = write.keys().flat_map(|name| scope.locate(name));
        !self.by_id.is_empty()
            && !ADDITIONS.contains(&write.command.name)
            && (write.command.name == "flushdb"
                || roots.any(|root| self.by_key.contains_key(&root)))
    }

    /// Returns whether the pop is known.
    pub(super) fn abandon(&mut self, id: u64) -> bool {
        let Some(record) = self.by_id.get_mut(&id) else {
            return false;
        };
        record.is_abandoned = true;
        true
    }

    /// The abandoned pops. The latest comes first, which restores the order of a list.
    pub(super) fn abandoned(&self) -> Vec<u64> {
        let is_due = |id: &u64| self.by_id.get(id).is_some_and(|one| one.is_abandoned);
        self.order.values().rev().copied().filter(is_due).collect()
    }

    pub(super) fn remove(&mut self, id: u64) {
        let Some(record) = self.by_id.remove(&id) else {
            return;
        };
        self.bytes -= record.memory.bytes();
        self.order.remove(&record.position);
        if let Some(ids) = self.by_key.get_mut(&record.pop.root)
            && ids.remove(&id)
            && ids.is_empty()
        {
            self.by_key.remove(&record.pop.root);
        }
    }

    pub(super) fn evict(&mut self, now: Instant) {
        let ids = Vec::from_iter(self.by_id.keys().copied());
        self.retain(ids, |record| {
            now < *record.kept_until.get_or_insert(now + KEPT_FOR)
        });
    }

    fn note_write(&mut self, request: &Request, written: &Written, memory: &MemoryBudget) {
        if let Some((collection, prefix)) = cancelled_prefix(request) {
            return self.clear(collection, prefix);
        }
        let replies = written.output.replies();
        // Spares most writes the decoding: a recorded pop returns strings, after its probe.
        let has_strings = |reply: &Bytes| matches!(reply.first(), Some(b'$' | b'*' | b'~'));
        if self.by_id.is_empty() && !replies.iter().skip(1).any(has_strings) {
            return;
        }
        let Ok(Some(batch)) = Batch::of(&request.intents) else {
            for intent in request
                .intents
                .iter()
                .filter(|one| one.action != Action::Check)
            {
                self.retain(
                    self.ids_of(&SlotName::root(&intent.collection, &intent.key)),
                    |_| false,
                );
            }
            return;
        };
        let may_remove = request
            .derived
            .as_ref()
            .is_none_or(|one| one.request != REQUEST_HASH);
        let mut expiries = BTreeMap::new();
        for (call, reply) in batch.calls.iter().zip(replies) {
            if call.command.name == EXPIRY_PROBE {
                expiries.insert(
                    (call.seed, call.arguments[0].to_vec()),
                    probes::integer(reply),
                );
            } else if let Some(mut popped) = Popped::of(call, reply) {
                let bytes = OVERHEAD_BYTES + popped.detach();
                if let Some(&expires_ms) = expiries.get(&(call.seed, popped.key.to_vec()))
                    && written.entry.is_some()
                    && let Ok(root) = batch.scope.locate(&popped.key)
                {
                    let record = Record {
                        pop: Pop {
                            scope: Arc::clone(&batch.scope),
                            root,
                            popped,
                            expires_ms,
                        },
                        position: self.order.last_key_value().map_or(0, |(last, _)| last + 1),
                        is_abandoned: false,
                        kept_until: None,
                        memory: memory.charge(Pool::Clients, bytes),
                    };
                    self.insert(call.seed, record);
                }
            } else if may_remove && call.writes() && !is_pop(call) && !reply.starts_with(b"-") {
                self.note_call(&batch.scope, call);
            }
        }
    }

    fn note_call(&mut self, scope: &Scope, call: &Call) {
        if call.command.name == "flushdb" {
            return self.clear(&scope.database, "");
        }
        let elements = match call.command.name {
            name if ADDITIONS.contains(&name) => return,
            "srem" | "zrem" => call.arguments.get(1..),
            "lrem" | "smove" => call.arguments.get(2..),
            _ => None,
        };
        let removed = elements.map(|all| BTreeSet::from_iter(all.iter().map(|one| &one[..])));
        for root in call.keys().flat_map(|name| scope.locate(name)) {
            self.retain(self.ids_of(&root), |record| {
                removed
                    .as_ref()
                    .is_some_and(|all| record.pop.popped.exclude(all))
            });
        }
    }

    fn insert(&mut self, id: u64, record: Record) {
        self.remove(id);
        self.bytes += record.memory.bytes();
        self.order.insert(record.position, id);
        self.by_key
            .entry(record.pop.root.clone())
            .or_default()
            .insert(id);
        self.by_id.insert(id, record);
        while self.bytes > BYTES_MAX
            && let Some((_, oldest)) = self.order.pop_first()
        {
            self.remove(oldest);
        }
    }

    fn ids_of(&self, root: &SlotName) -> Vec<u64> {
        self.by_key
            .get(root)
            .into_iter()
            .flatten()
            .copied()
            .collect()
    }

    fn clear(&mut self, collection: &CollectionName, prefix: &str) {
        let ids = Vec::from_iter(self.by_id.keys().copied());
        self.retain(ids, |record| {
            let root = &record.pop.root;
            root.collection != *collection || !root.key.as_str().starts_with(prefix)
        });
    }

    fn retain(&mut self, ids: Vec<u64>, mut keeps: impl FnMut(&mut Record) -> bool) {
        for id in ids {
            if !self.by_id.get_mut(&id).is_none_or(&mut keeps) {
                self.remove(id);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use atoll_core::types::mixed::Protocol;
    use atoll_core::{Dot, Timestamp};
    use atoll_node_data::requeue::cancellation;
    use atoll_node_data::scripts::Output;

    use super::*;
    use crate::refusals;

    fn apply(pending: &mut Pending, lines: &[&'static str], replies: &[&'static str]) {
        let call = |line: &'static str| Call {
            seed: 7,
            ..refusals::call(line.split(' ').map(Bytes::from).collect()).unwrap()
        };
        let batch = Batch {
            scope: Arc::new(Scope {
                database: "jobs".parse().unwrap(),
                prefixes: BTreeMap::new(),
            }),
            calls: lines.iter().copied().map(call).collect(),
            watched: Vec::new(),
            protocol: Protocol::Resp2,
        };
        let written = Written {
            entry: Some((Dot::new(ReplicaId(1), 1), Timestamp(1))),
            output: Output::Redis(replies.iter().copied().map(Bytes::from).collect()),
            ..Written::default()
        };
        pending.note_write(
            &Request::new(batch.intents()),
            &written,
            &MemoryBudget::default(),
        );
    }

    #[test]
    fn a_cancellation_applies_only_to_its_collection_and_prefix() {
        for (name, prefix, is_kept) in [
            ("jobs", "", false),
            ("jobs", "q", false),
            ("jobs", "q2", true),
            ("other", "q", true),
        ] {
            let mut pending = Pending::default();
            apply(
                &mut pending,
                &["pexpiretime q1", "lpop q1"],
                &[":-1\r\n", "$1\r\na\r\n"],
            );
            let name: CollectionName = name.parse().unwrap();
            let request = cancellation(&name, "q1".parse().unwrap(), prefix);
            pending.note_write(&request, &Written::default(), &MemoryBudget::default());
            assert_eq!(pending.get(7).is_some(), is_kept, "{name} {prefix}");
        }
    }

    #[test]
    fn a_later_removal_applies_to_popped_elements() {
        for (later, expected) in [
            ("rpush q c", "lpush q b a"),
            ("del other", "lpush q b a"),
            ("lrem q 0 a", "lpush q b"),
            ("del other q", ""),
            ("rename other q", ""),
            ("ltrim q 1 0", ""),
            ("flushdb", ""),
        ] {
            let mut pending = Pending::default();
            apply(
                &mut pending,
                &["pexpiretime q", "lpop q 2"],
                &[":90\r\n", "*2\r\n$1\r\na\r\n$1\r\nb\r\n"],
            );
            assert_eq!(pending.get(7).unwrap().expires_ms, Some(90));
            apply(&mut pending, &[later], &[":0\r\n"]);
            let commands = pending
                .get(7)
                .map(|pop| pop.popped.undo())
                .unwrap_or_default();
            assert_eq!(
                commands.concat().join(&b' '),
                expected.as_bytes(),
                "{later}"
            );
            pending.remove(7);
            assert_eq!(
                (pending.bytes, pending.by_key.len(), pending.order.len()),
                (0, 0, 0)
            );
        }
    }
}
