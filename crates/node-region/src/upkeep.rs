//! The list of a node's chores.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use atoll_store::Catalog;
use atoll_store::damage::SetAside;

use crate::link::inbound::Inbound;
use crate::node::LocalRegion;
use crate::on_leading::lead;
use crate::{
    backup, comparing, ephemeral, expiry, level, members, nodes, pacing, recovery, retention,
    revisions, rollback, rules, status, wellbeing,
};
use atoll_node_host::{chores, spare_worker};
use atoll_node_raft::proposer;
use atoll_node_raft::{purging, stall, succession};

const DISK_LOOKED_AT_EVERY: Duration = Duration::from_millis(500);

/// What a start leaves to the chores.
pub struct Begun {
    pub waiting: proposer::Waiting,
    /// What the node had found, if it has told the log already.
    pub told: Option<Arc<Catalog>>,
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
        let (me, metrics) = (|| Arc::clone(self), Arc::clone(&self.metrics));
        let (group, clock) = (self.group.clone(), self.clock.clone());
        self.chore(
            "purge-raft-log",
            purging::run(self.group.clone(), Arc::clone(&self.engine)),
        );
        self.chore("propose", proposer::run(group, clock, metrics, waiting));
        self.chore("watch-leader", succession::run(self.group.clone()));
        self.chore("lead", lead(me(), told));
        if !others.is_empty() {
            self.chore("join-region", nodes::join(me(), others));
        }
        self.chore("end-node-changes", nodes::change::end_what_was_begun(me()));
        self.chore("watch-disk", watch_disk(me()));
        self.chore("watch-syncs", stall::run(self.group.clone()));
        if self.surroundings.has_spare_worker {
            let (disk, stop) = (self.group.disk().clone(), self.tasks.token.clone());
            self.tasks.spawn(spare_worker::run(disk, stop));
        }
        crate::clock_witnesses::refresh(self);
        self.chore("confirm-clock", crate::clock_witnesses::watch(me()));
        self.chore("save-clock-floor", crate::clock_witnesses::save(me()));
        self.chore("membership", members::drive(me()));
        self.chore("watch-rollback", rollback::watch(me()));
        self.chore("verify-escrow", crate::escrow::adopt_verification(me()));
        self.chore("watch-health", wellbeing::watch(me()));
        self.chore("count-conflicts", status::count_open_conflicts(me()));
        self.chore("raise-level", level::drive(me()));
        self.chore("truncate-log", retention::truncate(me()));
        self.chore("reclaim-disk", retention::reclaim(me()));
        self.chore("sweep-expired", expiry::drive(me()));
        self.chore("write-archive", backup::writing::drive(me()));
        self.chore("compare", comparing::walk(me()));
        self.chore("repair", comparing::judging::drive(me()));
        self.chore("keep-rules", rules::drive(me()));
        self.chore("agree", crate::majority::drive(me()));
        self.chore("clear-dropped", crate::dropping::drive(me()));
        self.chore("reclaim-dropped", crate::dropping::reclaim(me()));
        self.chore("keep-revisions", revisions::drive(me()));
        self.chore("flush-chunks", pacing::flush_chunks(me()));
        self.chore("recover", recovery::drive(me()));
        self.chore("watch-damage", recovery::damage::watch(me()));
        self.chore("salvage", recovery::damage::clear_up(me(), set_aside));
        self.chore("let-go", members::letting_go::drive(me()));
        self.chore("watch-two-stores", crate::two_stores::watch(me()));
        self.chore("exchange-cursors", ephemeral::exchange(me()));
        if let Some(tls) = self.tls.clone() {
            self.chore("watch-certificates", tls.watch());
        }
        self.chore(
            "pull-links",
            Inbound::new(me(), self.group.leadership()).run(),
        );
    }

    /// If it panics the node fails, as it does with its disk: it would be ready, and do half of its work.
    pub fn chore(&self, name: &'static str, work: impl Future<Output = ()> + Send + 'static) {
        let running = self.tasks.chores.clone().run(name, Box::pin(work));
        let published = Arc::clone(&self.published);
        self.tasks.spawn_until_stopped(async move {
            running.await.unwrap_or_else(|why| published.fail(why));
        });
    }
}

/// Writes are refused before the disks are full.
async fn watch_disk(inner: Arc<LocalRegion>) {
    loop {
        // Querying a network file system can hang.
        let engine = Arc::clone(&inner.engine);
        let writable = inner.surroundings.work.run(move || engine.writable()).await;
        let full = writable
            .ok()
            .and_then(Result::err)
            .map(|error| error.to_string());
        let full = full.or_else(|| inner.group.lacks_room());
        *inner.disk.lock().unwrap_or_else(PoisonError::into_inner) = full;
        inner.release_checkpoints();
        chores::rest(DISK_LOOKED_AT_EVERY).await;
    }
}
