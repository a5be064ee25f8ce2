//! Reads and writes of data, for every protocol: typed arguments in, typed answers and one kind of error out.
//!
//! | file | does |
//! |---|---|
//! | [`access`] | for whom it acts: every read and write is checked against their rights |
//! | [`read`] | one key, or several, as they are at one instant |
//! | [`metered`] | reserves memory for long reads; [`allowance`] and [`dry_run`] do so for writes in apply; [`log_gates`] and [`record_loads`] limit loads of unknown size |
//! | [`list`] | keys in order |
//! | [`revisions`] | CouchDB's databases; [`batch`] writes many revisions |
//! | [`texts`] | what Yjs shares; [`yjs`] reads its updates |
//! | [`mixed`] | Redis' commands; [`expirations`] lists expiring keys; [`shared_queues`] finds pops in several regions |
//! | [`elements`] | reads and changes parts of a Redis key for tools |
//! | [`sizes`] | counts the keys and bytes of collections |
//! | [`scripts`] | routes Redis scripts; [`key_locks`] orders them with other writes |
//! | [`requeue`] | supports the undoing of Redis pops |
//! | [`workers`] | runs users' code in other processes |
//! | [`restore`] | writes an archive's keys back; [`split`] divides a key that exceeds one write |
//! | [`process`] | what a protocol needs of its node beside data |
//! | [`conflicts`] | the ledger; [`new_conflicts`] follows it |
//! | [`merging`] | merge functions and previews; [`functions`] runs them |
//! | [`home`] | has a write decided in another region; [`creating`] makes its conditions hold |
//! | [`deleting`] | the keys of a prefix |
//! | [`changes`] | what changes, in order of arrival; [`feed`] reads it from a [`cursor`] on; [`watchers`] wakes followers |
//! | [`mod@write`] | one atomic write, at any node; [`commit`] is the leader's part |
//! | [`current`] | waits until this node has all that the region acknowledged |
//! | [`completeness`] | reports nothing as absent while the state is incomplete |
//! | [`leader`] | finds and calls the leader; [`message`] has the bytes |
//! | [`session`] | waits until the region has what a caller has seen |
//!
//! A read is one snapshot, and says how far the state was then. What a protocol makes of it is made where it was read:
//! large answers never hold up the threads that serve requests.
#![allow(
    missing_docs,
    reason = "what is public here is for the other crates of a node"
)]

mod access;
mod allowance;
mod batch;
mod changes;
mod commit;
mod completeness;
mod conflicts;
mod creating;
mod current;
mod cursor;
mod deleting;
mod dropping;
mod dry_run;
mod elements;
mod error;
mod expirations;
mod feed;
mod filtering;
pub mod functions;
mod home;
pub mod home_call;
mod index_backlog;
mod key_locks;
pub mod leader;
mod list;
mod log_gates;
mod majority;
mod merging;
mod message;
mod metered;
mod mixed;
mod new_conflicts;
mod process;
mod query_plan;
mod read;
mod record_loads;
pub mod redis_text;
pub mod requeue;
mod resolved;
pub mod restore;
mod revisions;
mod rights;
pub mod scripts;
mod session;
mod shared_queues;
mod sizes;
pub mod split;
mod texts;
mod watchers;
pub mod workers;
mod write;
pub mod yjs;

use std::sync::{Arc, Mutex};

use tokio::sync::Semaphore;

use atoll_core::view::Lens;
use atoll_core::{CollectionName, VersionVector};
use atoll_store::engine::Read;
use atoll_store::{Catalog, StoreError};

pub use self::access::{SESSION_LASTS, UserChange};
pub use self::batch::Batch;
pub use self::changes::{ChangeFilter, Changes, More};
pub use self::commit::{Receipt, Write, Writer};
pub use self::conflicts::{ConflictFilter, DROP, KINDS, Row, Versions};
pub use self::cursor::Cursor;
pub use self::deleting::Deleted;
pub use self::error::DataError;
pub use self::expirations::RootWrite;
pub use self::feed::Line;
pub use self::feed::values::Change;
pub use self::filtering::{Filtered, Source};
use self::leader::CallError;
pub use self::merging::Difference;
use self::metered::Retains;
pub use self::mixed::Trial;
pub use self::new_conflicts::NewConflicts;
pub use self::process::Health;
pub use self::read::{Found, Wanted};
pub use self::resolved::Resolved;
pub use self::revisions::Database;
pub use self::sizes::Size;
pub use self::texts::Text;
use atoll_node_access::{Actor, Proof};
pub use atoll_node_host::memory;
use atoll_node_raft::group::Leader;
use atoll_node_raft::rounds::Rounds;
pub use atoll_node_raft::write_error::{WriteError, reason_of_rejection};
use atoll_node_raft::write_stream::WriteStreams;
pub use atoll_node_region::ephemeral::Message as EphemeralMessage;
use atoll_node_region::node::LocalRegion;
pub use atoll_store::detach::Detach;

/// Reads at once that may be as long as an answer; others wait.
const READS_MAX: usize = 32;
/// Scripts can occupy half of these.
const READS_MIN: usize = 8;
/// A read loads a record before it can reserve the record's size, so a small node runs fewer reads.
const RECORD_BYTES_MAX: usize = 8 << 20;
/// Keys that are read on a thread that serves requests.
const FEW_ITEMS: usize = 128;
/// Followers of changes at once.
const FOLLOWERS_MAX: usize = 1024;

/// Each holds a whole document.
const FOLDS_AT_ONCE: usize = 2;

/// The data of a node, as far as one caller may have it. A new one acts for nobody: see [`Data::acting_for`].
#[derive(Clone)]
pub struct Data(Arc<Shared>, Actor);

struct Shared {
    node: Arc<LocalRegion>,
    reads: Arc<Semaphore>,
    dry_runs: dry_run::Turns,
    record_loads: Arc<record_loads::RecordLoads>,
    log_gates: log_gates::LogGates,
    followers: Arc<Semaphore>,
    read_index: Rounds<Result<u64, CallError>>,
    /// The last leader that lacked the calls of followers.
    outdated: Mutex<Option<Leader>>,
    write_streams: WriteStreams,
    functions: functions::Functions,
    scripts: scripts::State,
    workers: workers::Workers,
    folds: Semaphore,
    watchers: watchers::Watchers,
    creating: creating::Creating,
    escrow: rights::State,
    sizes: sizes::Sizes,
    users: access::Users,
}

impl Data {
    pub fn new(node: Arc<LocalRegion>) -> Data {
        let read_bytes: usize = node.host().memory.capacity(memory::Pool::Reads);
        let reads = read_bytes / RECORD_BYTES_MAX;
        let shared = Shared {
            users: access::Users::new(&node),
            write_streams: WriteStreams::new(
                node.raft().region_nodes.clone(),
                node.raft().identity.clone(),
            ),
            record_loads: Arc::new(record_loads::RecordLoads::new(node.host().memory.clone())),
            node,
            reads: Arc::new(Semaphore::new(reads.clamp(READS_MIN, READS_MAX))),
            dry_runs: dry_run::Turns::new(),
            log_gates: log_gates::LogGates::new(read_bytes),
            followers: Arc::new(Semaphore::new(FOLLOWERS_MAX)),
            read_index: Rounds::default(),
            outdated: Mutex::default(),
            functions: functions::Functions::default(),
            scripts: scripts::State::default(),
            workers: workers::Workers::default(),
            creating: creating::Creating::default(),
            escrow: rights::State::default(),
            sizes: sizes::Sizes::default(),
            watchers: watchers::Watchers::default(),
            folds: Semaphore::new(FOLDS_AT_ONCE),
        };
        Data(Arc::new(shared), Actor::new(Proof::Nobody))
    }

    pub(crate) fn node(&self) -> &Arc<LocalRegion> {
        &self.0.node
    }

    /// What `read` makes of one instant of the state, and how far the state was then.
    fn snapshot<T>(
        &self,
        read: impl FnOnce(&dyn Read) -> Result<T, StoreError>,
    ) -> Result<(T, VersionVector), DataError> {
        self.check_whole()?;
        self.node().engine().snapshot(|snapshot| {
            // A replacement may have begun or ended while the snapshot was taken.
            self.check_whole()?;
            let vector = atoll_store::query::applied(snapshot)?.vector;
            Ok((read(snapshot)?, vector))
        })
    }

    /// The same for a short read, which seldom meets a commit. It is repeated if it does.
    fn short_read<T>(
        &self,
        read: impl Fn(&dyn Read) -> Result<T, StoreError>,
    ) -> Result<(T, Arc<VersionVector>), DataError> {
        let node = self.node();
        match node
            .raft()
            .published
            .if_unchanged(|| self.check_whole().map(|()| read(&*node.raft().engine)))
        {
            Some((answer, vector)) => Ok((answer??, vector)),
            None => self
                .snapshot(read)
                .map(|(answer, vector)| (answer, Arc::new(vector))),
        }
    }

    /// What `show` makes of a snapshot's `items`. Few small ones are read here: going to another thread and back would
    /// take as long.
    async fn read_items<R, T: Send + 'static>(
        &self,
        items: usize,
        read: impl Fn(&dyn Read) -> Result<R, StoreError> + Send + 'static,
        show: impl FnOnce(R) -> Result<T, DataError> + Send + 'static,
    ) -> Result<(T, VersionVector), DataError> {
        let deadline = self.work().deadline();
        if items <= FEW_ITEMS
            && let (Some(found), vector) = self.snapshot(|all| {
                self.0
                    .record_loads
                    .attempt(all, deadline, &read)
                    .transpose()
            })?
        {
            return Ok((show(found)?, vector));
        }
        Box::pin(self.long_read(
            Retains::Response,
            move |_, state| read(state),
            move |_, found, vector| Ok((show(found)?, vector)),
        ))
        .await
    }

    /// Refuses while this node's state is being replaced by the leader's, and while its region joins: keys would seem absent.
    /// Also rejects reads that would pile up behind a blocked disk.
    fn check_whole(&self) -> Result<(), DataError> {
        if self.node().raft().group.disk().is_saturated() {
            return Err(atoll_node_raft::write_error::WriteError::DiskStalled.into());
        }
        if self.node().raft().published.is_replacing() {
            return Err(DataError::Lagging);
        }
        if self.region_lacks_data() {
            return Err(DataError::Recovering);
        }
        Ok(())
    }

    /// Runs what may read much away from the threads that serve requests, some at once: each holds what it has read.
    pub async fn run<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Data) -> Result<T, DataError> + Send + 'static,
    ) -> Result<T, DataError> {
        let stalled = self.node().raft().group.disk().stalled();
        let turn = Box::pin(record_loads::await_turn(&self.0.reads, stalled)).await?;
        let data = self.clone();
        let run = self.work().run(move || {
            // The read continues if its client disconnects.
            let _turn = turn;
            read(&data)
        });
        run.await.unwrap_or_else(|error| {
            tracing::error!(%error, "read was interrupted");
            Err(DataError::EndedEarly)
        })
    }
}

/// How to look at a collection; one that is not declared is refused.
pub fn lens<'a>(catalog: &'a Catalog, collection: &CollectionName) -> Result<Lens<'a>, DataError> {
    let unknown = || DataError::UnknownCollection(collection.clone());
    catalog.lens(collection).ok_or_else(unknown)
}
