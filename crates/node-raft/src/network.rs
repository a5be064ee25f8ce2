//! How a node's Raft reaches the others: over HTTP/2, appends in a stream and all else with a call each.

use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream, Stream, StreamExt as _};
use http::{HeaderMap, HeaderName, HeaderValue};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::metrics::RaftServerMetrics;
use openraft::network::v2::RaftNetworkV2;
use openraft::network::{Backoff, RPCOption, RaftNetworkFactory, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::rt::WatchReceiver as _;
use openraft::type_config::alias::{SnapshotOf, VoteOf, WatchReceiverOf};
use openraft::{AnyError, EntryPayload};
use tokio::sync::mpsc;
use tokio::time::Instant;

use atoll_client::{ClientError, NodeClient};
use atoll_store::Identity;

use super::append_stream::AppendStream;
use super::disks::Disks;
use super::levels::NodeLevels;
use super::member::RegionNode;
use super::message::Head;
use super::outgoing::{Outgoing, Stored};
use super::oversized::OVERSIZED_BYTES;
use super::parts::Parts;
use super::progress::{Progress, STALLED_AFTER};
use super::purging::CatchingUp;
use super::snapshot::{self, SnapshotData};
use super::staleness::Staleness;
use super::vote_sync::VoteSync;
use super::{TypeConfig, message, piggyback};
use atoll_node_host::disk_health::DiskHealth;
use atoll_node_host::memory::{MemoryBudget, Pool, Reservation};
use atoll_node_host::tls::{NodeTls, Side};

/// Where the nodes of a region take each other's messages.
pub const PATH: &str = "/internal/v1/raft/";
/// The store, the region's replica id and the node that a message is for: it is taken by nobody else.
pub(crate) const STORE: HeaderName = HeaderName::from_static("atoll-store");
pub(crate) const REPLICA: HeaderName = HeaderName::from_static("atoll-replica");
pub(crate) const NODE: HeaderName = HeaderName::from_static("atoll-node");

/// A group of commands is bounded well below.
pub const MESSAGE_BYTES_MAX: usize = 256 << 20;
/// For how long appends are calls after a stream has failed.
const CALLS_FOR: Duration = Duration::from_secs(5);
/// What a follower takes of the log in a second, at least; Raft's own limit is a heartbeat, whatever the size.
const APPENDED_BYTES_PER_SECOND: u32 = 1 << 20;
/// How long a node that did not take the state waits for the next. Each costs a flush, during which nothing is applied.
const SNAPSHOT_PAUSE: Duration = Duration::from_secs(5);

/// Reaches the other nodes of one region.
#[derive(Clone)]
pub struct Network {
    peers: NodeClient,
    identity: Identity,
    /// Where nodes are reached, by their names, when not where they say.
    reach: BTreeMap<String, String>,
    tls: Option<NodeTls>,
    /// The region's nodes as its log has them; set once this node takes part.
    members: Arc<OnceLock<Members>>,
    pub(super) catching_up: CatchingUp,
    pub(super) disks: Disks,
    pub(super) own_disk: DiskHealth,
    /// Shared with the log once the group starts.
    pub(super) vote_sync: VoteSync,
    pub(super) staleness: Arc<Staleness>,
    pub(super) levels: Arc<NodeLevels>,
    pub(super) memory: MemoryBudget,
    spool_directory: Option<PathBuf>,
}

type Called<T> = Result<T, RPCError<TypeConfig>>;
type Members = WatchReceiverOf<TypeConfig, RaftServerMetrics<TypeConfig>>;

impl Network {
    pub fn new(
        peers: NodeClient,
        identity: Identity,
        reach: BTreeMap<String, String>,
        tls: Option<NodeTls>,
        levels: NodeLevels,
        own_disk: DiskHealth,
        memory: MemoryBudget,
    ) -> Network {
        Network {
            peers,
            identity,
            reach,
            tls,
            members: Arc::default(),
            catching_up: CatchingUp::default(),
            disks: Disks::default(),
            own_disk,
            vote_sync: VoteSync::default(),
            staleness: Arc::new(Staleness::new()),
            levels: Arc::new(levels),
            memory,
            spool_directory: None,
        }
    }

    /// Keeps oversized commands in temporary files in `directory` while followers receive them.
    #[must_use]
    pub fn spooling_in(mut self, directory: &Path) -> Network {
        self.spool_directory = Some(directory.to_path_buf());
        self
    }

    /// Counts an append and its entries. Each follower has one append in flight, which must not wait for a slower follower's.
    pub(super) fn charge(&self, append_bytes: usize) -> Reservation {
        self.memory.charge(Pool::Replication, 2 * append_bytes)
    }

    /// From now on, nodes are called where the region's log says that they are.
    pub(super) fn follow(&self, members: Members) {
        let _ = self.members.set(members);
    }

    fn member(&self, id: u64) -> Option<RegionNode> {
        let members = self.members.get()?.borrow_watched();
        let membership = members.membership_config.membership();
        membership.get_node(&id).cloned()
    }

    /// The region's voters, except for this node.
    pub(super) fn other_voters(&self) -> Vec<(u64, RegionNode)> {
        let Some(members) = self.members.get() else {
            return Vec::new();
        };
        let members = members.borrow_watched();
        let membership = members.membership_config.membership();
        let others = membership.voter_ids().filter(|id| *id != members.id);
        others
            .filter_map(|id| Some((id, membership.get_node(&id)?.clone())))
            .collect()
    }

    /// Extra time for a call that makes another node sync. That node's disk may be as slow as this one's, and busy with a sync.
    fn sync_allowance(&self) -> Duration {
        2 * self.own_disk.latency()
    }

    /// A call beside those that Raft makes.
    pub(super) async fn ask(
        &self,
        id: u64,
        node: &RegionNode,
        what: &str,
        body: Bytes,
        within: Duration,
    ) -> Result<Bytes, ClientError> {
        let (address, path) = (self.address_of(node), format!("{PATH}{what}"));
        self.peers
            .call(&address, &path, envelope(&self.identity, id), body, within)
            .await
    }

    /// Where this node reaches another one.
    pub(crate) fn address_of(&self, node: &RegionNode) -> String {
        let reached_at = self.reach.get(&node.name);
        reached_at.unwrap_or(&node.address).clone()
    }
}

/// The headers of a message for the node `target`.
pub fn envelope(identity: &Identity, target: u64) -> HeaderMap {
    let value = |of: &dyn fmt::Display| {
        HeaderValue::try_from(of.to_string()).expect("ids are visible ASCII")
    };
    HeaderMap::from_iter([
        (STORE, value(&identity.store)),
        (REPLICA, value(&identity.replica)),
        (NODE, value(&target)),
    ])
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Neighbour;

    async fn new_client(&mut self, target: u64, node: &RegionNode) -> Neighbour {
        Neighbour {
            network: self.clone(),
            first_known: node.clone(),
            envelope: envelope(&self.identity, target),
            target,
            pause: None,
            appends: None,
            calls_until: Instant::now(),
        }
    }

    async fn new_snapshot_client(&mut self, target: u64, node: &RegionNode) -> Neighbour {
        Neighbour {
            pause: Some(SNAPSHOT_PAUSE),
            ..self.new_client(target, node).await
        }
    }
}

/// One other node.
pub(crate) struct Neighbour {
    network: Network,
    /// As it was when Raft began to call it: Raft goes on with that when the node moves.
    first_known: RegionNode,
    envelope: HeaderMap,
    target: u64,
    /// How long nothing is sent after it was not reached; absent: as Raft has it, a moment.
    pause: Option<Duration>,
    appends: Option<AppendStream>,
    calls_until: Instant,
}

impl Neighbour {
    /// Where it is now.
    fn address(&self) -> String {
        let member = self.network.member(self.target);
        self.network
            .address_of(member.as_ref().unwrap_or(&self.first_known))
    }

    async fn call(
        &self,
        what: &str,
        body: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, RPCError<TypeConfig>> {
        let path = format!("{PATH}{what}");
        let (address, headers) = (self.address(), self.envelope.clone());
        self.network
            .peers
            .call(&address, &path, headers, body, timeout)
            .await
            .map_err(|error| self.failed(&address, &error))
    }

    /// A follower may get an append twice, which changes nothing.
    async fn append(
        &mut self,
        body: Parts,
        within: Duration,
    ) -> Result<Bytes, RPCError<TypeConfig>> {
        let now = Instant::now();
        if now >= self.calls_until {
            // Set beforehand, since Raft may give up this future.
            self.calls_until = now + CALLS_FOR;
            let streamed = tokio::time::timeout(within, self.append_in_stream(&body)).await;
            if let Some((answer, stream)) = streamed.map_err(|late| NetworkError::new(&late))? {
                (self.appends, self.calls_until) = (Some(stream), now);
                return Ok(answer);
            }
        }
        Box::pin(self.append_in_call(body, within)).await
    }

    async fn append_in_call(&self, body: Parts, within: Duration) -> Called<Bytes> {
        if let Parts::Whole(bytes) = body {
            return self.call("append", bytes, within).await;
        }
        let bytes: usize = body.size();
        let chunks: Vec<Bytes> = body.into_chunks().collect();
        self.upload_append(stream::iter(chunks), bytes, within)
            .await
    }

    async fn upload_append(
        &self,
        chunks: impl Stream<Item = Bytes> + Send + 'static,
        bytes: usize,
        within: Duration,
    ) -> Called<Bytes> {
        let path = format!("{PATH}append");
        let (address, mut headers) = (self.address(), self.envelope.clone());
        headers.insert(http::header::CONTENT_LENGTH, HeaderValue::from(bytes));
        let chunks = chunks.map(Ok::<Bytes, io::Error>);
        let sent = self
            .network
            .peers
            .upload(&address, &path, headers, chunks, within)
            .await;
        sent.map_err(|error| self.failed(&address, &error))
    }

    /// Sends a request whose only entry is a reference to `stored`.
    async fn append_oversized(
        &mut self,
        request: &AppendEntriesRequest<TypeConfig>,
        stored: Arc<Stored>,
        within: Duration,
    ) -> Called<Bytes> {
        // Raft retries often, so nothing is loaded until the follower has accepted an empty append at the same position.
        let empty = AppendEntriesRequest::<TypeConfig> {
            vote: request.vote,
            prev_log_id: request.prev_log_id,
            leader_commit: request.leader_commit,
            entries: Vec::new(),
        };
        let probe: Parts =
            message::append(&empty, self.network.levels.note()).map_err(|e| unreadable(&e))?;
        let answer: Bytes = self
            .append(probe, within + time_for(OVERSIZED_BYTES))
            .await?;
        let (accepted, _, _) =
            message::read_appended(answer.clone(), &empty).map_err(|e| unreadable(&e))?;
        if accepted.is_err() {
            return Ok(answer);
        }

        let network: &Network = &self.network;
        let mut entry = Outgoing::new(
            stored,
            network.memory.clone(),
            network.spool_directory.clone(),
        );
        let first: Bytes = entry.next_window().await.map_err(|e| unreadable(&e))?;
        let head: Bytes = message::append_head(request, network.levels.note(), entry.entry_bytes);
        let bytes: usize = head.len() + entry.entry_bytes;
        let (body, mut queued) = mpsc::channel::<Bytes>(1);
        let chunks = stream::iter([head]).chain(stream::poll_fn(move |cx| queued.poll_recv(cx)));
        let upload = Box::pin(self.upload_append(chunks, bytes, within + time_for(bytes)));
        tokio::select! {
            biased;
            Err(error) = entry.send(first, body) => Err(unreadable(&error)),
            answer = upload => answer,
        }
    }

    async fn append_in_stream(&mut self, body: &Parts) -> Option<(Bytes, AppendStream)> {
        let stream = match self.appends.take().filter(AppendStream::is_usable) {
            Some(stream) => stream.send(body),
            None => {
                let (address, envelope) = (self.address(), self.envelope.clone());
                Box::pin(AppendStream::open(
                    &self.network.peers,
                    &address,
                    envelope,
                    body,
                ))
                .await
            }
        };
        stream?.answer().await
    }

    fn failed(&self, address: &str, error: &ClientError) -> RPCError<TypeConfig> {
        if let (ClientError::Untrusted { fault, .. }, Some(tls)) = (error, &self.network.tls) {
            tls.refused(Side::Dialing, address, fault);
        }
        match error {
            ClientError::Unreachable { .. }
            | ClientError::Untrusted { .. }
            | ClientError::WrongScheme { .. }
            | ClientError::InvalidServer { .. } => {
                RPCError::Unreachable(Unreachable::new(&AnyError::error(error)))
            }
            _ => RPCError::Network(NetworkError::new(&AnyError::error(error))),
        }
    }

    /// The state did not arrive. Whatever the reason, Raft pauses only for a node that is not reached.
    fn not_taken(&self, address: &str, error: &ClientError) -> StreamingError<TypeConfig> {
        let failed = self.failed(address, error);
        if let RPCError::Network(_) = failed {
            tracing::warn!(node = self.target, address, %error, "snapshot transfer to a node failed");
        }
        Unreachable::new(&failed).into()
    }
}

/// What a follower may need to receive and sync so many bytes.
fn time_for(bytes: usize) -> Duration {
    let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
    Duration::from_secs(1) * bytes / APPENDED_BYTES_PER_SECOND
}

fn unreadable(error: &io::Error) -> RPCError<TypeConfig> {
    RPCError::Network(NetworkError::new(error))
}

impl RaftNetworkV2<TypeConfig> for Neighbour {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
        let mut within: Duration = option.hard_ttl();
        if !request.entries.is_empty() {
            within += self.network.sync_allowance();
        }
        let answer: Bytes = if let [entry] = request.entries.as_slice()
            && let EntryPayload::Normal(proposal) = &entry.payload
            && let Some(stored) = &proposal.stored
        {
            Box::pin(self.append_oversized(&request, Arc::clone(stored), within)).await?
        } else {
            let body: Parts = message::append(&request, self.network.levels.note())
                .map_err(|e| unreadable(&e))?;
            within += time_for(body.size());
            let _memory = self.network.charge(body.size());
            self.append(body, within).await?
        };
        let (answer, full, level) =
            message::read_appended(answer, &request).map_err(|e| unreadable(&e))?;
        self.network.disks.said(self.target, full);
        self.network.levels.answered(self.target, level);
        Ok(answer)
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Called<BoxStream<'s, Called<AppendResult<TypeConfig>>>>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
    {
        let merged = piggyback::merge(input, |request| request.entries.is_empty());
        stream_append_sequential(self, Box::pin(merged), option)
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let body = message::ask_vote(&request);
        self.network
            .staleness
            .check_vote(&request)
            .map_err(|e| NetworkError::new(&e))?;
        let within = option.hard_ttl() + self.network.sync_allowance();
        let answer = self.call("vote", body, within).await?;
        message::read_voted(answer).map_err(|e| unreadable(&e))
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let body = message::ask_vote(&request);
        if self.network.vote_sync.delays_campaign() {
            let why = AnyError::error("the election is delayed because the disk is slow");
            return Err(NetworkError::new(&why).into());
        }
        let checked = self.network.check_pre_vote(&request).await;
        checked.map_err(|e| NetworkError::new(&e))?;
        let answer = self.call("pre-vote", body, option.hard_ttl()).await?;
        message::read_voted(answer).map_err(|e| unreadable(&e))
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        let body = message::transfer(&request);
        // A target that will not have it says so by a problem; who leads stays as it is then.
        self.call("transfer", body, option.hard_ttl()).await?;
        Ok(Ok(()))
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<TypeConfig>,
        snapshot: SnapshotOf<TypeConfig, SnapshotData>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        if self.network.levels.is_too_old(self.target) {
            let why = "a node runs a version that does not support the store's feature level; upgrade that node";
            tracing::warn!(node = self.target, address = self.address(), "{why}");
            return Err(Unreachable::new(&AnyError::error(why)).into());
        }
        let last = snapshot.meta.last_log_id.map_or(0, |last| last.index);
        let keep_log = || self.network.catching_up.is_moving(self.target);
        self.network.catching_up.is_sent(self.target, last);
        let head = Head {
            vote,
            meta: snapshot.meta,
            state_bytes: snapshot.snapshot.size_bytes(),
        };
        let head = message::snapshot_head(&head).map_err(|e| unreadable(&e))?;
        let chunks = snapshot::stream(head, snapshot.snapshot, self.network.memory.clone())
            .map_err(|e| unreadable(&e))?;
        let (body, progress) = Progress::of(chunks);
        let path = format!("{PATH}snapshot");
        let (address, headers) = (self.address(), self.envelope.clone());
        tracing::info!(node = self.target, address, "sending a snapshot to a node");
        let peers = &self.network.peers;
        let sending = peers.upload(&address, &path, headers, body, Duration::MAX);
        let answer = tokio::select! {
            answer = sending => answer.map_err(|error| self.not_taken(&address, &error))?,
            () = progress.stalled(keep_log) => {
                let stalled = ClientError::Timeout { server: address.clone(), timeout: STALLED_AFTER };
                return Err(self.not_taken(&address, &stalled));
            }
            closed = cancel => return Err(closed.into()),
        };
        let vote = message::read_vote(answer).map_err(|e| unreadable(&e))?;
        Ok(SnapshotResponse::new(vote))
    }

    fn backoff(&self) -> Option<Backoff> {
        let pause = self.pause?;
        Some(Backoff::new(std::iter::repeat(pause)))
    }
}
