//! The list of a node's chores.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use atoll_store::damage::SetAside;

use crate::link::inbound::Inbound;
use crate::node::LocalRegion;
pub use crate::on_leading::CatalogDigest;
use crate::on_leading::lead;
use crate::{
    backup, clock_guard, clock_witnesses, comparing, deferred_work, dropping, ephemeral, escrow,
    expiry, level, majority, members, nodes, pacing, recovery, retention, revisions, rollback,
    rules, status, two_stores, wellbeing,
};
use atoll_node_host::{chores, spare_worker};
use atoll_node_raft::proposer;
use atoll_node_raft::{purging, stall, succession};

const DISK_LOOKED_AT_EVERY: Duration = Duration::from_millis(500);

/// What a start leaves to the chores.
pub struct Begun {
    pub waiting: proposer::Waiting,
    /// What the node had found, if it has told the log already.
    pub told: Option<CatalogDigest>,
    /// The region's nodes that are asked to admit this one.
    pub others: Vec<String>,
    pub set_aside: Vec<SetAside>,
}

impl LocalRegion {
    pub fn begin_chores(self: &Arc<Self>, begun: Begun) {
        let Begun {
            waiting,
            told,
            others,
            set_aside,
        } = begun;
        let (me, metrics) = (|| Arc::clone(self), Arc::clone(&self.host.metrics));
        let (group, clock) = (self.raft.group.clone(), self.host.clock.clone());
        self.chore(
            "purge-raft-log",
            purging::run(self.raft.group.clone(), Arc::clone(&self.raft.engine)),
        );
        self.chore("propose", proposer::run(group, clock, metrics, waiting));
        self.chore("watch-leader", succession::run(self.raft.group.clone()));
        self.chore("lead", lead(me(), told));
        if !others.is_empty() {
            self.chore("join-region", nodes::join(me(), others));
        }
        self.chore("end-node-changes", nodes::change::end_what_was_begun(me()));
        self.chore("watch-disk", watch_disk(me()));
        self.chore("watch-syncs", stall::run(self.raft.group.clone()));
        if self.host.surroundings.has_spare_worker {
            let (disk, stop) = (
                self.raft.group.disk().clone(),
                self.host.tasks.token.clone(),
            );
            self.host.tasks.spawn(spare_worker::run(disk, stop));
        }
        if let Some(probe) = self.host.surroundings.memory_probe {
            let memory = self.host.memory.clone();
            memory.set_probe(probe);
            self.chore("measure-memory", memory.watch_excess());
        }
        self.time.refresh();
        self.chore(
            "confirm-clock",
            clock_guard::watch(self.clock_guard.clone()),
        );
        self.chore("save-clock-floor", clock_witnesses::save(self.time.clone()));
        self.chore("membership", members::drive(me()));
        self.chore("watch-rollback", rollback::watch(self.rollback.clone()));
        self.chore(
            "verify-escrow",
            escrow::adopt_verification(self.escrow.clone()),
        );
        self.chore("watch-health", wellbeing::watch(self.wellbeing.clone()));
        self.chore("count-conflicts", status::count_open_conflicts(me()));
        self.chore("raise-level", level::drive(me()));
        self.chore("truncate-log", retention::truncate(me()));
        self.chore("reclaim-disk", retention::reclaim(me()));
        self.chore("sweep-expired", expiry::drive(me()));
        self.chore(
            "write-archive",
            backup::writing::drive(self.backups.clone()),
        );
        self.chore("compare", comparing::walk(self.comparing.clone()));
        self.chore("repair", comparing::judging::drive(self.comparing.clone()));
        self.chore("keep-rules", rules::drive(me()));
        self.chore("agree", majority::drive(self.consensus.clone()));
        self.chore("finish-deletes", deferred_work::finish_deletes(me()));
        self.chore("finish-backlogs", deferred_work::finish_backlogs(me()));
        self.chore("clear-dropped", dropping::drive(me()));
        self.chore("reclaim-dropped", dropping::reclaim(me()));
        self.chore("keep-revisions", revisions::drive(me()));
        self.chore("flush-chunks", pacing::flush_chunks(me()));
        self.chore("recover", recovery::drive(self.recovery.clone()));
        self.chore(
            "watch-damage",
            recovery::damage::watch(self.recovery.clone()),
        );
        self.chore(
            "salvage",
            recovery::damage::clear_up(self.recovery.clone(), set_aside),
        );
        self.chore("let-go", members::letting_go::drive(me()));
        self.chore(
            "watch-two-stores",
            two_stores::watch(self.other_stores.clone()),
        );
        self.chore(
            "exchange-cursors",
            ephemeral::exchange(self.ephemeral.clone()),
        );
        if let Some(tls) = self.host.tls.clone() {
            self.chore("watch-certificates", tls.watch());
        }
        self.chore(
            "pull-links",
            Inbound::new(me(), self.raft.group.leadership()).run(),
        );
    }

    /// If it panics the node fails, as it does with its disk: it would be ready, and do half of its work.
    pub fn chore(&self, name: &'static str, work: impl Future<Output = ()> + Send + 'static) {
        let running = self.host.tasks.chores.clone().run(name, Box::pin(work));
        let published = Arc::clone(&self.raft.published);
        self.host.tasks.spawn_until_stopped(async move {
            running.await.unwrap_or_else(|why| published.fail(why));
        });
    }
}

/// Writes are refused before the disks are full.
async fn watch_disk(inner: Arc<LocalRegion>) {
    loop {
        // Querying a network file system can hang.
        let engine = Arc::clone(&inner.raft.engine);
        let writable = inner
            .host
            .surroundings
            .work
            .run(move || engine.writable())
            .await;
        let full = writable
            .ok()
            .and_then(Result::err)
            .map(|error| error.to_string());
        if !inner.raft.group.leads() {
            inner.raft.waiting_entry_bytes.store(0, Ordering::Relaxed);
        }
        let waiting = inner.raft.waiting_entry_bytes.load(Ordering::Relaxed);
        let full = full.or_else(|| inner.raft.lacks_room_for(waiting));
        let full = full.or_else(|| inner.raft.group.lacks_room());
        inner.raft.set_full_disk(full);
        inner.state_server.release_checkpoints();
        inner.asking.release_stale();
        chores::rest(DISK_LOOKED_AT_EVERY).await;
    }
}
