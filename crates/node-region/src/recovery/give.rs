//! Gives this region's state to one that joins: from a checkpoint, at `objectives.catchUpRate`.

use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use prost::Message as _;

use atoll_core::{Level, MemberState, RegionName, ReplicaId};
use atoll_node_host::host::Host;
use atoll_node_host::memory::{MemoryBudget, Pool, Reservation};
use atoll_node_raft::checkpoint_reader::CheckpointReader;
use atoll_node_raft::network::MESSAGE_BYTES_MAX;
use atoll_store::copy::{self, Question};
use atoll_store::engine::Read;

use crate::comparing::Comparing;
use crate::member_view::MemberView;
use crate::member_view::visitors::{OpenTo, Visitor};
use crate::peers::Peers;
use crate::peers::declared::Declared;
use crate::raft_node::RaftNode;
use crate::rollback::RollbackCheck;
use crate::state_rpc::{NotGiven, Pipeline, ReportPb, Request, Wants, chunks};
use crate::two_stores::OtherStores;

/// A checkpoint is kept for so long after the last question.
const KEPT_FOR: Duration = Duration::from_secs(300);

/// Chunks of a stream double in size from here, so that a slow and unstable link still completes some.
const FIRST_CHUNK_BYTES: usize = 64 << 10;

/// A chunk can fail after a costly load, and its target asks again at once.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(10);
/// What [`copy::seal`] adds.
const DIGEST_BYTES: usize = 16;

/// For members to be heard, and to take what a region had when it was asked.
const FOLLOWED_WITHIN: Duration = Duration::from_secs(10);

/// Serves the state RPC, and keeps one checkpoint for each region that copies the state.
pub struct StateServer {
    host: Arc<Host>,
    raft: Arc<RaftNode>,
    peers: Arc<Peers>,
    members: Arc<MemberView>,
    rollback: Arc<RollbackCheck>,
    other_stores: Arc<OtherStores>,
    comparing: Arc<Comparing>,
    kept: Mutex<BTreeMap<ReplicaId, Kept>>,
    /// When the rate allows the next chunk. It is held while one is read, which bounds the memory.
    next_at: tokio::sync::Mutex<Duration>,
}

struct Kept {
    id: u64,
    read: Arc<dyn Read>,
    asked_at: Duration,
    /// The end of the pause after a failed chunk.
    retry_at: Duration,
    /// Shared with open streams, which may take longer than [`KEPT_FOR`] to drain.
    lease: Arc<()>,
}

/// The rest of a stream of chunks. It does not hold the checkpoint, so a full disk can release that.
struct Streaming {
    server: Arc<StateServer>,
    visitor: Visitor,
    questions: VecDeque<Question>,
    chunk_bytes: usize,
    _lease: Option<Arc<()>>,
}

impl Streaming {
    async fn next(&mut self) -> Result<Option<Bytes>, NotGiven> {
        let (Some(question), Some(target)) = (self.questions.pop_front(), self.visitor.replica)
        else {
            return Ok(None);
        };
        let server = &self.server;
        if server.host.closing.is_cancelled() {
            return Err(NotGiven::NotNow("this node is shutting down"));
        }
        server
            .members
            .check_visitor(&self.visitor, OpenTo::AllRegions)?;
        let (frame, rest) = server
            .give_chunk(target, question, self.chunk_bytes, |sealed| {
                chunks::frame(&sealed)
            })
            .await?;
        if let Some(rest) = rest {
            self.questions.push_front(rest);
        }
        self.chunk_bytes = self.chunk_bytes.saturating_mul(2);
        Ok(Some(frame))
    }

    /// A failure after the first chunk only ends the stream. The target's next request gets the error.
    async fn respond(mut self) -> Result<Response, NotGiven> {
        let first = self.next().await?;
        let (server, region) = (Arc::clone(&self.server), self.visitor.region.clone());
        let rest = stream::unfold(self, |mut streaming| async move {
            let frame = streaming.next().await.ok()??;
            Some((frame, streaming))
        });
        let mut response = server.limited(&region, stream::iter(first).chain(rest));
        *response.status_mut() = chunks::STREAM;
        Ok(response)
    }
}

impl StateServer {
    pub(crate) fn new(
        host: &Arc<Host>,
        raft: &Arc<RaftNode>,
        peers: &Arc<Peers>,
        members: &Arc<MemberView>,
        rollback: &Arc<RollbackCheck>,
        other_stores: &Arc<OtherStores>,
        comparing: &Arc<Comparing>,
    ) -> Arc<Self> {
        Arc::new(StateServer {
            host: Arc::clone(host),
            raft: Arc::clone(raft),
            peers: Arc::clone(peers),
            members: Arc::clone(members),
            rollback: Arc::clone(rollback),
            other_stores: Arc::clone(other_stores),
            comparing: Arc::clone(comparing),
            kept: Mutex::default(),
            next_at: tokio::sync::Mutex::default(),
        })
    }

    pub fn has_checkpoint(&self) -> bool {
        !self.kept().is_empty()
    }

    fn kept(&self) -> MutexGuard<'_, BTreeMap<ReplicaId, Kept>> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Answers a request. `shown` is the region of its certificate.
    pub async fn give(
        self: &Arc<Self>,
        request: &Bytes,
        shown: Option<RegionName>,
    ) -> Result<Response, NotGiven> {
        let Request {
            store,
            region,
            replica,
            wants,
            is_paused,
            pipeline,
        } = copy::unseal(request).ok_or(NotGiven::Unreadable)?;
        let (region, target): (RegionName, _) = (
            region.parse().map_err(|_| NotGiven::Unreadable)?,
            ReplicaId(replica),
        );
        let catalog = self.raft.catalog();
        if store != self.raft.identity.store.0 || shown.is_some_and(|shown| shown != region) {
            return Err(NotGiven::Foreign);
        }
        let wants = wants.ok_or(NotGiven::Unreadable)?;
        let visitor = Visitor {
            region: region.clone(),
            replica: Some(target),
            is_paused,
        };
        let open_to = match wants {
            Wants::Compare(_) | Wants::Look(_) => OpenTo::Members,
            Wants::Report(()) | Wants::Head(()) | Wants::Chunk(_) | Wants::Side(()) => {
                OpenTo::AllRegions
            }
        };
        self.members.check_visitor(&visitor, open_to)?;
        let sealed = match wants {
            Wants::Chunk(question) => {
                if let Some(Pipeline { more }) = pipeline {
                    let lease = self.kept().get(&target).map(|kept| Arc::clone(&kept.lease));
                    let streaming = Streaming {
                        server: Arc::clone(self),
                        visitor,
                        questions: std::iter::once(question).chain(more).collect(),
                        chunk_bytes: FIRST_CHUNK_BYTES,
                        _lease: lease,
                    };
                    return Box::pin(streaming.respond()).await;
                }
                // Version 0.3.0 has a fixed deadline for a chunk.
                let bytes_max = self
                    .host
                    .traffic
                    .path(&region)
                    .piece_bytes()
                    .saturating_mul(16);
                Ok(self.give_chunk(target, question, bytes_max, Ok).await?.0)
            }
            Wants::Compare(question) => self.comparing.answer(question).await,
            Wants::Look(range) if self.raft.group.leads() => {
                self.raft.published.suspects.add(range);
                Ok(copy::seal(&()))
            }
            Wants::Look(_) => Err(NotGiven::NotLeading),
            Wants::Head(()) => self.give_head(target, &region).await,
            Wants::Side(()) => {
                self.check_is_admitted_leader()?;
                Ok(copy::seal(&self.other_stores.tell_side(target)?))
            }
            Wants::Report(()) => {
                self.check_speaks_for_the_store()?;
                if catalog.regions.is_removed(target) {
                    self.check_all_members_follow(&region).await?;
                }
                Ok(copy::seal(&ReportPb {
                    is_removed: catalog.regions.is_removed(target),
                    applied: (&*self.raft.vector()).into(),
                    gone: (&self.raft.published.retained().gone).into(),
                }))
            }
        }?;
        if self.host.traffic.limit.get().is_none() || region == self.raft.identity.region {
            return Ok(Response::new(Body::from(sealed)));
        }
        Ok(self.limited(&region, stream::iter([sealed])))
    }

    /// A response that keeps to the bandwidth limit.
    fn limited(
        &self,
        to: &RegionName,
        parts: impl Stream<Item = Bytes> + Send + 'static,
    ) -> Response {
        let path = self.host.traffic.path(to);
        let pieces = parts.flat_map(move |part| Arc::clone(&path).pace(part));
        Response::new(Body::from_stream(pieces.map(Ok::<_, Infallible>)))
    }

    /// Gives up the checkpoints that nobody needs, and all of them when the disk is full: they keep deleted files.
    pub(crate) fn release_checkpoints(&self) {
        let (now, catalog, has_room) = (
            self.host.clock.elapsed(),
            self.raft.catalog(),
            self.raft.full_disk().is_none(),
        );
        self.kept().retain(|target, kept| {
            if Arc::strong_count(&kept.lease) > 1 {
                kept.asked_at = now;
            }
            has_room
                && now < kept.asked_at + KEPT_FOR
                && catalog.regions.state(*target) == Some(MemberState::Joining)
        });
    }

    fn check_speaks_for_the_store(&self) -> Result<(), NotGiven> {
        self.check_is_admitted_leader()?;
        let joins = self.other_stores.to_join().is_some();
        if joins || !self.rollback.is_sure_of_its_past() || self.raft.damaged_file().is_some() {
            return Err(NotGiven::NotNow("this region's data may be incomplete"));
        }
        Ok(())
    }

    fn check_is_admitted_leader(&self) -> Result<(), NotGiven> {
        if !self.raft.group.has_taken_over() {
            return Err(NotGiven::NotLeading);
        }
        let catalog = self.raft.catalog();
        if catalog.level < Level::STATE_TRANSFER
            || self.raft.published.retained().backfill.is_some()
        {
            return Err(NotGiven::NotNow(
                "this region has not reached feature level 3 yet",
            ));
        }
        let is_admitted = matches!(
            catalog.regions.state(self.raft.replica()),
            Some(MemberState::Active | MemberState::Draining)
        );
        if !is_admitted {
            return Err(NotGiven::NotNow("this region's data may be incomplete"));
        }
        Ok(())
    }

    /// A region that is told of its removal gives up its state, and gets another only when all members know of it. So it is
    /// told when each of them has just shown that it is there and takes entries.
    async fn check_all_members_follow(&self, asking: &RegionName) -> Result<(), NotGiven> {
        let (had, rows) = (self.raft.vector(), self.peers.knowledge().hearing());
        // Regions with fixed links send no rows.
        let rows = (!matches!(self.members.declared(), Declared::Fixed(_))).then_some(&rows[..]);
        let follow = || {
            self.members
                .standing(|standing| standing.all_follow(asking, &had, rows))
        };
        let mut revision = self.peers.revision();
        let followed = tokio::time::timeout(FOLLOWED_WITHIN, async {
            while !follow() && revision.changed().await.is_ok() {}
        });
        followed.await.map_err(|_| {
            NotGiven::NotNow(
                "cannot provide a state copy while a member region is unreachable or lagging",
            )
        })
    }

    async fn give_head(&self, target: ReplicaId, name: &RegionName) -> Result<Bytes, NotGiven> {
        let (incarnation, region, id) = (
            self.raft.published.incarnation(),
            self.raft.identity.region.clone(),
            rand::random(),
        );
        self.check_speaks_for_the_store()?;
        if !self
            .members
            .standing(|standing| standing.gives_state(target, name))
        {
            return Err(NotGiven::NotNow(
                "not all members know that the region is joining; the topology must include the region",
            ));
        }
        if self.raft.full_disk().is_some() {
            return Err(NotGiven::NotNow(
                "this region does not have enough disk space for a checkpoint",
            ));
        }
        let (head, read) = self
            .raft
            .read_aside(move |engine| {
                let read = engine.checkpoint()?;
                Ok((copy::head(&*read, id, &region)?, read))
            })
            .await
            .map_err(NotGiven::Storage)?;
        if self.raft.published.incarnation() != incarnation || !self.raft.group.leads() {
            return Err(NotGiven::NotNow(
                "this node's state was replaced during the request",
            ));
        }
        tracing::info!(target_region = %name, "another region is copying this region's state");
        let retry_at: Option<Duration> = self.kept().get(&target).map(|kept| kept.retry_at);
        self.kept().insert(
            target,
            Kept {
                id,
                read,
                asked_at: self.host.clock.elapsed(),
                retry_at: retry_at.unwrap_or_default(),
                lease: Arc::default(),
            },
        );
        Ok(copy::seal(&head))
    }

    /// Returns a chunk that is sealed and then encoded, and the part of the question that remains.
    async fn give_chunk(
        &self,
        target: ReplicaId,
        question: Question,
        bytes_max: usize,
        encode: fn(Bytes) -> io::Result<Bytes>,
    ) -> Result<(Bytes, Option<Question>), NotGiven> {
        let (checkpoint, retry_at) = match self.kept().get_mut(&target) {
            Some(kept) if kept.id == question.at.checkpoint => {
                kept.asked_at = self.host.clock.elapsed();
                (Arc::clone(&kept.read), kept.retry_at)
            }
            _ if !self.raft.group.leads() => return Err(NotGiven::NotLeading),
            _ => return Err(NotGiven::NotNow("this node does not have that checkpoint")),
        };
        if let Some(pause) = retry_at.checked_sub(self.host.clock.elapsed()) {
            tokio::time::sleep(pause).await;
        }
        let mut next_at = self.next_at.lock().await;
        tokio::time::sleep(next_at.saturating_sub(self.host.clock.elapsed())).await;
        let (began, rate) = (
            self.host.clock.elapsed(),
            self.raft.retention().catch_up_rate.as_bytes(),
        );
        let bytes_max = usize::try_from(rate / 4)
            .unwrap_or(usize::MAX)
            .min(bytes_max);
        let memory: MemoryBudget = self.host.memory.clone();
        let mut reader =
            CheckpointReader::new(checkpoint, memory.clone(), self.host.surroundings.work);
        let checkpoint: Arc<dyn Read> = reader.checkpoint();
        // A former leader continues to serve its checkpoints.
        let turn_of = |bytes: usize| self.raft.group.turn_of(bytes);
        let reading = reader.run(turn_of, move || -> io::Result<_> {
            let chunk = copy::answer(&*checkpoint, question.clone(), bytes_max)
                .map_err(io::Error::other)?;
            if chunk.encoded_len() + DIGEST_BYTES > MESSAGE_BYTES_MAX {
                return Ok(None);
            }
            let (sealed, rest) = (copy::seal(&chunk), question.clone().after(&chunk));
            drop(chunk);
            let sealed_bytes: usize = sealed.len();
            let encoded: Bytes = encode(sealed)?;
            let charge: Reservation = memory.charge(Pool::Replication, encoded.len());
            Ok(Some((sealed_bytes, charge.attach(encoded), rest)))
        });
        let read = Box::pin(reading).await.flatten();
        if !matches!(read, Ok(Some(_)))
            && let Some(kept) = self.kept().get_mut(&target)
        {
            kept.retry_at = self.host.clock.elapsed() + PAUSE_AFTER_FAILURE;
        }
        let read = read.map_err(|error| {
            tracing::warn!(%error, "cannot send a state copy");
            NotGiven::Storage(error.to_string())
        })?;
        let (sealed_bytes, encoded, rest) = read.ok_or(NotGiven::NotNow(
            "a record exceeds the limit of about 254 MiB for state copies; overwrite or delete the key that has the largest siblings",
        ))?;
        *next_at = began + Duration::from_micros(sealed_bytes as u64 * 1_000_000 / rate.max(1));
        Ok((encoded, rest))
    }
}

#[cfg(test)]
mod tests {
    use atoll_store::copy::Position;
    use atoll_store::engine::{Batch, Engine as _, Family, MemoryEngine};

    use super::*;
    use crate::fixture::{Fixture, ME, PEER};

    fn server_of(eu: &Fixture) -> Arc<StateServer> {
        let (host, raft, members) = (&eu.host, &eu.raft, &eu.members);
        let others = OtherStores::new(&eu.host, raft, &eu.board, members);
        let comparing = Comparing::new(host, raft, &eu.board, members, &eu.rollback);
        StateServer::new(
            host,
            raft,
            &eu.peers,
            members,
            &eu.rollback,
            &others,
            &comparing,
        )
    }

    /// Lets both [`ME`] and [`PEER`] copy `source`, and returns the first question of an empty region.
    fn offer(server: &StateServer, source: MemoryEngine) -> Question {
        let read: Arc<dyn Read> = Arc::new(source);
        for target in [ME, PEER] {
            let kept = Kept {
                id: 0,
                read: Arc::clone(&read),
                asked_at: Duration::ZERO,
                retry_at: Duration::ZERO,
                lease: Arc::default(),
            };
            server.kept().insert(target, kept);
        }
        copy::ask(&MemoryEngine::new(), Position::default()).unwrap()
    }

    #[tokio::test]
    async fn a_record_above_the_message_limit_fails_with_a_remedy() {
        let (server, source) = (server_of(&Fixture::new().await), MemoryEngine::new());
        let mut batch = Batch::new();
        batch.put(Family::State, b"huge", &vec![0; MESSAGE_BYTES_MAX]);
        source.commit_owned(batch).unwrap();
        let question = offer(&server, source);
        let given = Box::pin(server.give_chunk(PEER, question, usize::MAX, Ok)).await;
        let error = given.err().unwrap().to_string();
        assert!(error.contains("overwrite or delete the key"), "{error}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_failed_chunk_delays_only_its_own_target() {
        let eu = Fixture::new().await;
        let server = server_of(&eu);
        let question = offer(&server, MemoryEngine::new());
        let fail = |_| Err(io::Error::other("broken"));
        let failed = Box::pin(server.give_chunk(PEER, question.clone(), 1, fail)).await;
        assert!(matches!(failed, Err(NotGiven::Storage(_))));
        let began = tokio::time::Instant::now();
        for (target, waits) in [(ME, false), (PEER, true)] {
            let giving = Box::pin(server.give_chunk(target, question.clone(), 1, Ok));
            giving.await.unwrap();
            assert_eq!(began.elapsed() > PAUSE_AFTER_FAILURE / 2, waits);
        }
    }

    #[tokio::test]
    async fn only_members_of_the_same_store_may_report_suspect_slots() {
        let eu = Fixture::new().await;
        let server = server_of(&eu);
        for (store, replica, is_served) in [(1, ME, true), (2, ME, false), (1, PEER, false)] {
            let request = copy::seal(&Request {
                store,
                region: "eu".into(),
                replica: replica.0,
                wants: Some(Wants::Look(Default::default())),
                is_paused: false,
                pipeline: None,
            });
            let response = Box::pin(server.give(&request, None)).await;
            assert_eq!(response.is_ok(), is_served, "{response:?}");
        }
    }
}
