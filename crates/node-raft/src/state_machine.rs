//! Raft's view of the region's state: applies what is committed, in groups.
//!
//! Building a snapshot flushes the state and names how far it is, so that Raft purges its log only up to what
//! is on disk (docs/develop/merging.md, "Apply").
//! Sending one takes a checkpoint of that moment; receiving one replaces the state.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{FutureExt, Stream, StreamExt};
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::type_config::alias::{LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf};
use openraft::{EntryPayload, Snapshot, StoredMembership};

use atoll_api::diagnosis::AWAITING_DISK_SPACE;
use atoll_client::otlp::UnixNanos;
use atoll_store::engine::{Engine, EngineError};
use atoll_store::records::BadRecord;
use atoll_store::{Command, Group, Outcome, Region, StoreError};

use super::codec::{self, Place};
use super::log_store::LogStore;
use super::oversized::OVERSIZED_BYTES;
use super::snapshot::{self, SnapshotData};
use super::{TypeConfig, log_store};
use crate::published::Published;
use atoll_node_host::memory::{Committed, MemoryBudget, RecordMemory};
use atoll_node_host::surroundings::Work;

/// Commands applied as one group at most.
const GROUP_COMMANDS: usize = 64;
/// And their bytes; the last one may go beyond. Their effects are bounded separately, by [`Region::set_memory`].
const GROUP_BYTES: usize = 1 << 20;
/// Groups from this size on may take so long that others have to serve requests meanwhile.
const LONG_BYTES: usize = 64 << 10;
/// The longest pause between attempts to apply a group that lacks disk space.
const PAUSE_MAX: Duration = Duration::from_secs(30);

pub(crate) struct StateMachine {
    region: Region,
    log: LogStore,
    place: Place,
    published: Arc<Published>,
    flushed: Arc<Mutex<Place>>,
    work: Work,
    /// Below [`LONG_BYTES`] after a smaller group has proved long, since an attempt that is given up is work done twice.
    long_bytes: usize,
    memory: MemoryBudget,
    /// A group that lacked disk space or memory, and the commands behind it.
    postponed: Vec<EntryResponder<TypeConfig>>,
    /// The size of the record that the postponed group needs memory for. `None` if the group lacked disk space.
    wanted_record_bytes: Option<usize>,
}

impl StateMachine {
    pub(super) fn open(
        mut region: Region,
        log: LogStore,
        published: Arc<Published>,
        memory: MemoryBudget,
        work: Work,
    ) -> Result<Self, String> {
        let stored = &region.applied().raft;
        let place = if stored.is_empty() {
            Place::default()
        } else {
            codec::read_place(stored).map_err(|e| e.to_string())?
        };
        region.permit_records(memory.unreserved_record_bytes());
        // What was just read from the disk is flushed.
        let flushed = Arc::new(Mutex::new(place.clone()));
        Ok(StateMachine {
            region,
            log,
            place,
            published,
            flushed,
            work,
            long_bytes: LONG_BYTES,
            memory,
            postponed: Vec::new(),
            wanted_record_bytes: None,
        })
    }

    /// Applies the log up to the last change of users that this node had applied, so that it can authenticate without a quorum.
    /// Raft's own replay of committed entries would not bound its memory.
    pub(super) async fn reapply_access(&mut self) -> io::Result<()> {
        let mut next = self.place.applied.map_or(0, |id| id.index + 1);
        let Some(last) = self.log.marked_index().filter(|last| *last >= next) else {
            return Ok(());
        };
        while next <= last {
            let end = (last + 1).min(next + GROUP_COMMANDS as u64);
            let entries = self.log.entries(next, end, GROUP_BYTES)?;
            if entries
                .first()
                .is_none_or(|entry| entry.log_id.index != next)
            {
                return Err(codec::invalid(format!(
                    "committed entry {next} is missing from the Raft log"
                )));
            }
            next += entries.len() as u64;
            let is_oversized: bool = entries
                .iter()
                .any(|entry| log_store::size(entry) > OVERSIZED_BYTES);
            let group = Vec::from_iter(entries.into_iter().map(|entry| (entry, None)));
            self.apply_with_room(group).await?;
            if is_oversized {
                self.log.oversized.flush().await;
            }
            tokio::task::yield_now().await;
        }
        // Raft assumes that its initial state is on disk.
        let mut flush = self.get_snapshot_builder().await;
        flush.build_snapshot().await.map(drop)
    }

    /// A write with an enlarged allowance leaves no memory for an oversized command, so the two take turns.
    async fn apply_in_turn(&mut self, next: Next) -> io::Result<()> {
        let Next { group, oversized } = next;
        let turn = match self.memory.enlarged_bytes(allowance_bytes(&group)) {
            Some(_) => Some(self.log.oversized.turn().await),
            None => None,
        };
        self.apply_with_room(group).await?;
        drop(turn);
        if let Some(queued) = oversized {
            Box::pin(self.apply_oversized(*queued)).await?;
        }
        Ok(())
    }

    async fn apply_oversized(&mut self, queued: EntryResponder<TypeConfig>) -> io::Result<()> {
        let (placeholder, responder) = queued;
        let _turn = self.log.oversized.turn().await;
        self.log.oversized.flush().await;
        let entry = self.work.run_here(|| self.log.load(placeholder))?;
        self.apply_with_room(vec![(entry, responder)]).await?;
        self.log.oversized.flush().await;
        Ok(())
    }

    /// Committed commands cannot be rejected, so they wait for memory and disk space.
    async fn apply_with_room(&mut self, group: Vec<EntryResponder<TypeConfig>>) -> io::Result<()> {
        let memory = match self.memory.enlarged_bytes(allowance_bytes(&group)) {
            Some(bytes) => {
                let command_bytes: usize =
                    group.iter().map(|(entry, _)| log_store::size(entry)).sum();
                Some(Box::pin(self.memory.reserve_committed(bytes, command_bytes)).await)
            }
            None => None,
        };
        self.apply_all(group)?;
        if !self.postponed.is_empty() {
            Box::pin(self.apply_postponed(memory)).await?;
        }
        Ok(())
    }

    /// While a group waits for disk space, the disk counts as stalled, so the node takes on nothing new, and another node can lead.
    async fn apply_postponed(&mut self, mut allowance: Option<Committed>) -> io::Result<()> {
        let (disk, published) = (self.log.disk.clone(), Arc::clone(&self.published));
        let (mut blocked, mut pause) = (None, Duration::from_secs(1));
        let (mut record_memory, mut permitted_bytes) = (None::<RecordMemory>, 0_usize);
        while !self.postponed.is_empty() {
            if let Some(wanted_bytes) = self.wanted_record_bytes.take() {
                // Doubling bounds the attempts of a group that meets ever larger records.
                permitted_bytes = wanted_bytes.max(2 * permitted_bytes);
                drop((allowance.take(), record_memory.take(), blocked.take()));
                let granted_bytes: usize = allowance_bytes(&self.postponed);
                let reserving = self
                    .memory
                    .reserve_for_record(permitted_bytes, granted_bytes);
                record_memory = Some(reserving.await);
                self.region.permit_records(permitted_bytes);
            } else {
                blocked.get_or_insert_with(|| disk.awaiting_space());
                if tokio::time::timeout(pause, published.stopped.wait())
                    .await
                    .is_ok()
                {
                    return Err(io::Error::other("stopped while waiting for disk space"));
                }
                pause = PAUSE_MAX.min(pause * 2);
            }
            let group = std::mem::take(&mut self.postponed);
            self.apply_all(group)?;
        }
        self.region
            .permit_records(self.memory.unreserved_record_bytes());
        Ok(())
    }

    /// As one group, but for the commands that stand alone.
    fn apply_all(&mut self, mut group: Vec<EntryResponder<TypeConfig>>) -> io::Result<()> {
        let stands_alone = |(entry, _): &EntryResponder<TypeConfig>| matches!(&entry.payload, EntryPayload::Normal(proposal) if proposal.command.stands_alone());
        while !group.is_empty() {
            let end = group
                .iter()
                .position(stands_alone)
                .map_or(group.len(), |at| at.max(1));
            let rest = group.split_off(end);
            self.apply_group(std::mem::replace(&mut group, rest))?;
        }
        Ok(())
    }

    fn apply_group(&mut self, group: Vec<EntryResponder<TypeConfig>>) -> io::Result<()> {
        if !self.postponed.is_empty() {
            self.postponed.extend(group);
            return Ok(());
        }
        let mut commands: Vec<Arc<Command>> = Vec::with_capacity(group.len());
        let mut earlier_membership = None;
        for (entry, _) in &group {
            self.place.applied = Some(entry.log_id);
            match &entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(proposal) => commands.push(Arc::clone(&proposal.command)),
                EntryPayload::Membership(membership) => {
                    let stored = StoredMembership::new(Some(entry.log_id), membership.clone());
                    let earlier =
                        std::mem::replace(&mut self.place, Place::new(Some(entry.log_id), stored));
                    earlier_membership = earlier_membership.or(Some(earlier.membership));
                }
            }
        }
        let raft = codec::place(&mut self.place)?;
        let began = UnixNanos::now();
        let bytes = group.iter().map(|(entry, _)| log_store::size(entry)).sum();
        self.published.begin_change();
        let is_alone = self.place.membership.membership().nodes().count() < 2;
        self.region.set_alone(is_alone);
        let index = |one: Option<&EntryResponder<TypeConfig>>| {
            one.map_or(0, |(entry, _)| entry.log_id.index)
        };
        let indexes = [index(group.first()), index(group.last())];
        let applied = self.apply_commands(&commands, bytes, raft, indexes);
        if matches!(applied, Err(StoreError::Record(BadRecord::Checksum))) {
            self.region.engine().note_damage();
        }
        if let Err(
            error @ (StoreError::RecordNeedsMemory(_)
            | StoreError::Engine(EngineError::DiskFull {
                reserve_bytes: 1.., ..
            })),
        ) = &applied
        {
            if let StoreError::RecordNeedsMemory(bytes) = error {
                self.wanted_record_bytes = Some(*bytes);
            } else {
                tracing::error!("{AWAITING_DISK_SPACE}");
            }
            if let Some(membership) = earlier_membership {
                self.place = Place::new(self.place.applied, membership);
            }
            self.postponed = group;
            return Ok(());
        }
        let Some(applied) = applied.map_err(|e| codec::invalid(&e))? else {
            // Nothing was applied. One at a time, each command releases its replies before the next one runs.
            if let Some(membership) = earlier_membership {
                self.place = Place::new(self.place.applied, membership);
            }
            return group
                .into_iter()
                .try_for_each(|one| self.apply_group(vec![one]));
        };
        if let Some(marker) = self.published.crash_marker.get() {
            marker.passed(indexes[1]);
        }
        // A region's only node needs no mark, because it applies its whole log at startup.
        if !applied.access.is_empty()
            && !is_alone
            && let Some(id) = &self.place.applied
            && let Err(error) = self.log.mark_committed(id)
        {
            tracing::warn!(%error, "cannot record a change of users as committed; after a crash, authentication will need a quorum");
        }
        crate::observer::notify(&self.published, &self.region, &commands, &applied);
        let outcomes = self.published.publish(&self.region, applied);
        let ended = UnixNanos::now();
        let mut outcomes = outcomes.into_iter();
        for (entry, responder) in group {
            let outcome = match entry.payload {
                EntryPayload::Normal(proposal) => {
                    proposal.applied.was(began, ended);
                    outcomes.next().unwrap_or(Outcome::Done)
                }
                EntryPayload::Blank | EntryPayload::Membership(_) => Outcome::Done,
            };
            if let Some(responder) = responder {
                responder.send(outcome);
            }
        }
        // No follower needs the entries, and the next writes can reuse their memory while it is in the CPU's cache.
        if is_alone {
            self.log.evict_through(indexes[1]);
        }
        Ok(())
    }

    /// Has another thread serve requests while a long group is applied. Where one thread serves everything, Raft's messages
    /// would wait for it, and the others elect another leader, which is at the same command then.
    fn apply_commands(
        &mut self,
        commands: &[Arc<Command>],
        bytes: usize,
        raft: Bytes,
        [first, last]: [u64; 2],
    ) -> Result<Option<Group>, StoreError> {
        self.long_bytes = LONG_BYTES.min(self.long_bytes + self.long_bytes / 64 + 64);
        if bytes < self.long_bytes && !commands.iter().any(|command| command.stands_alone()) {
            match self
                .region
                .apply_if_short(commands, raft.clone(), self.work.deadline())?
            {
                Some(group) => return Ok(Some(group)),
                None => self.long_bytes = bytes / 2,
            }
        }
        let apply = || self.region.apply_if_replies_fit(commands, raft);
        self.work
            .run_here(|| match self.published.crash_marker.get() {
                Some(marker) => marker.during(first, last, apply),
                None => apply(),
            })
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Flush;

    async fn applied_state(
        &mut self,
    ) -> Result<(Option<LogIdOf<TypeConfig>>, StoredMembershipOf<TypeConfig>), io::Error> {
        Ok((self.place.applied, self.place.membership.clone()))
    }

    async fn apply<Strm>(&mut self, entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + Send,
    {
        let mut entries = entries.fuse();
        loop {
            let next: Next = next_group(&self.log, &mut entries).await?;
            if next.group.is_empty() && next.oversized.is_none() {
                return Ok(());
            }
            self.apply_in_turn(next).await.inspect_err(|error| {
                tracing::error!(%error, "cannot update the stored state; stopping this node");
                self.published.fail(error.to_string());
            })?;
        }
    }

    async fn get_snapshot_builder(&mut self) -> Flush {
        Flush {
            engine: Arc::clone(self.region.engine()),
            place: self.place.clone(),
            flushed: Arc::clone(&self.flushed),
            work: self.work,
        }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMetaOf<TypeConfig>,
        snapshot: SnapshotData,
    ) -> Result<(), io::Error> {
        let SnapshotData::Received(spooled) = snapshot else {
            return Err(io::Error::other("the snapshot has no received data"));
        };
        // Nothing is read here until the new state is there: half of one answers nobody.
        self.published.begin_change();
        self.published.set_replacing(true);
        let engine = Arc::clone(self.region.engine());
        let install = move || snapshot::install(&spooled, &engine);
        self.work.run(install).await??;
        self.region.reload().map_err(|e| codec::invalid(&e))?;
        self.place = codec::read_place(&self.region.applied().raft)?;
        if self.place.applied != meta.last_log_id {
            return Err(io::Error::other(
                "the received state does not match the snapshot",
            ));
        }
        *self.flushed.lock().unwrap_or_else(PoisonError::into_inner) = self.place.clone();
        self.published.replace(&self.region);
        Ok(())
    }

    /// To be sent: the state as it is now. Alone, nobody is sent anything.
    async fn get_current_snapshot(
        &mut self,
    ) -> Result<Option<SnapshotOf<TypeConfig, SnapshotData>>, io::Error> {
        if self.place.applied.is_none() {
            return Ok(None);
        }
        if self.place.membership.membership().nodes().count() < 2 {
            let flushed = self.flushed.lock().unwrap_or_else(PoisonError::into_inner);
            return Ok(flushed
                .applied
                .is_some()
                .then(|| snapshot(flushed.clone(), SnapshotData::Flushed)));
        }
        let engine = Arc::clone(self.region.engine());
        let made = self.work.run(move || {
            let bytes = engine.disk().map_or(0, |disk| disk.used_bytes);
            engine.checkpoint().map(|checkpoint| (checkpoint, bytes))
        });
        let (checkpoint, bytes) = made.await?.map_err(io::Error::other)?;
        let data = SnapshotData::Checkpoint(checkpoint, bytes, self.work);
        Ok(Some(snapshot(self.place.clone(), data)))
    }
}

/// Requests run one at a time, so a group needs only its largest allowance.
fn allowance_bytes(group: &[EntryResponder<TypeConfig>]) -> usize {
    let all = group.iter().map(|(entry, _)| match &entry.payload {
        EntryPayload::Normal(proposal) => proposal.command.allowance_bytes(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    });
    all.max().unwrap_or(0)
}

struct Next {
    group: Vec<EntryResponder<TypeConfig>>,
    /// The placeholder of an oversized command that follows the group.
    oversized: Option<Box<EntryResponder<TypeConfig>>>,
}

/// What is there to be applied, as much as one group takes; nothing at the end.
async fn next_group<T>(log: &LogStore, entries: &mut T) -> io::Result<Next>
where
    T: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin,
{
    let (mut group, mut bytes) = (Vec::new(), 0);
    let mut next = entries.next().await;
    while let Some(entry) = next {
        let (queued, responder) = entry?;
        if matches!(queued.payload, EntryPayload::Blank)
            && log.oversized.id_at(queued.log_id.index).is_some()
        {
            let oversized = Some(Box::new((queued, responder)));
            return Ok(Next { group, oversized });
        }
        let entry = log.load(queued)?;
        bytes += log_store::size(&entry);
        group.push((entry, responder));
        let is_full = group.len() == GROUP_COMMANDS || bytes >= GROUP_BYTES;
        next = if is_full {
            None
        } else {
            entries.next().now_or_never().flatten()
        };
    }
    Ok(Next {
        group,
        oversized: None,
    })
}

/// Flushes the state.
pub(crate) struct Flush {
    engine: Arc<dyn Engine>,
    place: Place,
    flushed: Arc<Mutex<Place>>,
    work: Work,
}

impl RaftSnapshotBuilder<TypeConfig> for Flush {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> Result<SnapshotOf<TypeConfig, SnapshotData>, io::Error> {
        let engine = Arc::clone(&self.engine);
        let flushed = self.work.run(move || engine.flush()).await?;
        flushed.map_err(|e| io::Error::other(e.to_string()))?;
        *self.flushed.lock().unwrap_or_else(PoisonError::into_inner) = self.place.clone();
        Ok(snapshot(self.place.clone(), SnapshotData::Flushed))
    }
}

fn snapshot(place: Place, data: SnapshotData) -> SnapshotOf<TypeConfig, SnapshotData> {
    let Place {
        applied,
        membership,
        ..
    } = place;
    let meta = SnapshotMetaOf::<TypeConfig> {
        last_log_id: applied,
        last_membership: membership,
    };
    Snapshot {
        meta,
        snapshot: data,
    }
}
