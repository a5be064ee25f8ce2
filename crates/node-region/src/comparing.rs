//! Every node compares its slots with another's all the time: followers with their leader, leaders with the next region.
//! What differs goes to the leader, which [judges](judging) it. See docs/develop/comparing.md.

mod discounts;
mod huge_slots;
pub(crate) mod judging;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

use atoll_api::http::ComparedStatus;
use atoll_core::member::Member;
use atoll_core::wire::pb;
use atoll_core::{Level, MemberState, RegionName, VersionVector};
use atoll_replication::comparing::{self, SPAN_CHUNKS, Stride};
use atoll_replication::stamp::Past;
use atoll_store::compare::{self, Excerpt, Records, Span};
use atoll_store::copy;
use atoll_store::engine::Read;
use atoll_store::records::difference::{self, Difference};
use atoll_store::{Catalog, StoreError};

use self::huge_slots::Step;
use crate::member_view::MemberView;
use crate::peers::board::LinkBoard;
use crate::raft_node::RaftNode;
use crate::rollback::RollbackCheck;
use crate::state_rpc::comparing::{Answer, Question, Range};
use crate::state_rpc::{NotGiven, Peer, Wants};
use atoll_node_host::chores;
use atoll_node_host::host::Host;
use atoll_node_host::traffic::Purpose;
use atoll_node_raft::reading_turn::ReadingTurn;
use atoll_node_raft::suspects::Suspects;

/// Between two rounds, and after a question that nobody has answered.
const REST: Duration = Duration::from_secs(10);
/// How long one side waits for the other's entries.
const REACHED_WITHIN: Duration = Duration::from_secs(5);
/// A range that cannot be judged for this long counts as a difference. Elections and bursts of writes are shorter.
const UNJUDGED_MAX: Duration = Duration::from_secs(60);
/// The most chunks that are compared again before the round continues.
const RECHECKS_MAX: usize = 64;
const DAY_MS: u64 = 86_400_000;

/// Anti-entropy: finds and repairs slots that differ between nodes.
pub struct Comparing {
    host: Arc<Host>,
    raft: Arc<RaftNode>,
    board: Arc<LinkBoard>,
    members: Arc<MemberView>,
    rollback: Arc<RollbackCheck>,
    found: Mutex<Found>,
    /// What this node saw differ, until it sees it equal. A judgment may lack the differing node, and a leader may restart.
    mismatches: Suspects,
}

#[derive(Default)]
struct Found {
    /// When the last whole round began that left nothing suspected.
    round_began: Duration,
    /// The largest slot that this node has logged as too large.
    rejected_bytes: usize,
    /// What differs and is not repaired, by slot.
    open: BTreeMap<Bytes, Difference>,
    /// When the slots were found that the region has repaired, as read a moment ago.
    repaired_ms: Vec<u64>,
}

impl Comparing {
    pub(crate) fn new(
        host: &Arc<Host>,
        raft: &Arc<RaftNode>,
        board: &Arc<LinkBoard>,
        members: &Arc<MemberView>,
        rollback: &Arc<RollbackCheck>,
    ) -> Arc<Self> {
        Arc::new(Comparing {
            host: Arc::clone(host),
            raft: Arc::clone(raft),
            board: Arc::clone(board),
            members: Arc::clone(members),
            rollback: Arc::clone(rollback),
            found: Mutex::default(),
            mismatches: Suspects::default(),
        })
    }

    fn found(&self) -> MutexGuard<'_, Found> {
        self.found.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) async fn walk(inner: Arc<Comparing>) {
    let (mut from, mut began, mut peer, mut failures) = (Bytes::new(), Duration::ZERO, None, 0);
    let (mut pause, mut stride) = (REST, Stride::default());
    let (mut whole_round_began, mut recheck_at) = (Duration::ZERO, Duration::ZERO);
    // Whether this round has passed over a slot that is too large for either node.
    let mut has_skipped: bool = false;
    loop {
        chores::rest(pause).await;
        pause = REST;
        if !inner.can_compare() {
            continue;
        }
        if from.is_empty() {
            began = inner.host.clock.elapsed();
        }
        inner.count_repaired().await;
        let other = inner.other_side(failures);
        if peer.as_ref().map(|(known, _)| known) != other.as_ref() {
            peer = other.map(|(region, addresses)| {
                (
                    (region.clone(), addresses.clone()),
                    Peer::at(
                        inner.host.dialer_for(&region, Purpose::AntiEntropy),
                        region,
                        addresses,
                    ),
                )
            });
        }
        if inner.host.clock.elapsed() >= recheck_at {
            Box::pin(inner.recheck(peer.as_mut().map(|(_, peer)| peer))).await;
            recheck_at = inner.host.clock.elapsed() + REST;
        }
        let asked = peer.as_mut().map(|(_, peer)| peer);
        let compared = Box::pin(inner.compare_next(from.clone(), asked, &mut stride)).await;
        match compared.or_else(|why| {
            let next: Bytes = huge_slots::skip(&from, why.clone())?;
            chores::failed(why);
            has_skipped = true;
            Ok::<_, String>((next, Duration::ZERO))
        }) {
            Ok((to, rest)) if to < compare::END => (from, pause) = (to, rest),
            Ok((_, rest)) => {
                if std::mem::take(&mut has_skipped) {
                    // Another region may have the memory.
                    failures += 1;
                } else {
                    (whole_round_began, failures) = (began, 0);
                }
                (from, pause) = (Bytes::new(), rest.max(REST));
                stride = Stride::default();
            }
            Err(why) => {
                chores::failed(why);
                failures += 1;
                stride = Stride::default();
            }
        }
        inner.confirm_round(whole_round_began);
    }
}

/// The members that are compared: one that joins has no data yet.
fn with_data(catalog: &Catalog) -> Vec<&Member> {
    let present = catalog.regions.present();
    present
        .filter(|member| member.state != MemberState::Joining)
        .collect()
}

impl Comparing {
    pub(crate) fn compared_status(&self) -> Option<ComparedStatus> {
        self.status_at(self.host.clock.elapsed())
    }

    fn status_at(&self, now: Duration) -> Option<ComparedStatus> {
        let overdue: usize = self.raft.published.suspects.failing_for(UNJUDGED_MAX, now);
        let unjudged: usize = if overdue > 0 && self.can_compare() {
            overdue
        } else {
            0
        };
        let (is_at_level, leads, now_ms) = (
            self.raft.catalog().level >= Level::COMPARING,
            self.raft.group.leads(),
            self.host.clock.wall_ms(),
        );
        let found = self.found();
        is_at_level.then(|| ComparedStatus {
            oldest_seconds: now.saturating_sub(found.round_began).as_secs_f64(),
            // An open difference can also be unjudged.
            differences: if leads {
                found.open.len().max(unjudged) as u64
            } else {
                0
            },
            repaired: found
                .repaired_ms
                .iter()
                .filter(|ms| **ms + DAY_MS > now_ms)
                .count() as u64,
        })
    }

    /// Those that the region has repaired, and those that are open.
    pub async fn differences(&self) -> Result<(Vec<Difference>, Vec<Difference>), String> {
        let repaired = self
            .raft
            .read_aside(|engine| difference::read(engine))
            .await?;
        Ok((repaired, self.found().open.values().cloned().collect()))
    }

    async fn count_repaired(&self) {
        if let Ok(times) = self
            .raft
            .read_aside(|engine| difference::times(engine))
            .await
        {
            self.found().repaired_ms = times;
        }
    }

    /// Whether this node's slots are a function of its vector.
    fn can_compare(&self) -> bool {
        let catalog = self.raft.catalog();
        catalog.level >= Level::COMPARING
            && matches!(
                catalog.regions.state(self.raft.replica()),
                Some(MemberState::Active | MemberState::Draining)
            )
            && self.raft.has_its_state()
            && !self.raft.published.is_replacing()
            && !self.raft.published.is_recovering()
            && self.rollback.rolled_back().is_none()
    }

    /// Whom this node asks, after so many others have not answered; `None` in a store of one region that it leads.
    fn other_side(&self, failures: usize) -> Option<(RegionName, Vec<String>)> {
        if let Some(leader) = self.raft.group.followed() {
            return Some((self.raft.identity.region.clone(), vec![leader.node.address]));
        }
        let (catalog, me) = (self.raft.catalog(), self.raft.replica());
        let mut members = with_data(&catalog);
        let place = members.iter().position(|member| member.replica == me)?;
        members.remove(place);
        let next = members.get((place + failures) % members.len().max(1))?;
        Some((next.region.clone(), self.members.addresses_of(&next.region)))
    }

    fn suspect(&self, range: Range) {
        self.mismatches.add(range.clone());
        self.raft.published.suspects.add(range);
    }

    /// Shows a whole round in the status, unless a range is still suspected.
    fn confirm_round(&self, began: Duration) {
        if self.mismatches.is_empty() && self.raft.published.suspects.is_empty() {
            self.found().round_began = began;
        }
    }

    /// Compares earlier mismatches again, up to the first that remains.
    async fn recheck(&self, mut peer: Option<&mut Peer>) {
        for _ in 0..RECHECKS_MAX {
            let Some(range) = self.mismatches.current().filter(|_| self.can_compare()) else {
                return;
            };
            match Box::pin(self.compare_chunk(range.from.clone(), peer.as_deref_mut())).await {
                Ok((to, pause)) => {
                    // Without a peer, only checksums were checked. The mismatch may have been with a former leader.
                    if peer.is_none() {
                        self.raft.published.suspects.add(Range {
                            from: range.from.clone(),
                            to: to.clone(),
                        });
                    }
                    // A chunk that still differs has been queued again.
                    self.mismatches.finish(to);
                    tokio::time::sleep(pause).await;
                }
                Err(why) => {
                    chores::failed(why);
                    self.mismatches.postpone(self.host.clock.elapsed());
                }
            }
            if self.mismatches.contains(&range.from) {
                return;
            }
        }
    }

    /// Compares the next slots. Answers with where they end, and how long to rest.
    async fn compare_next(
        &self,
        from: Bytes,
        peer: Option<&mut Peer>,
        stride: &mut Stride,
    ) -> Result<(Bytes, Duration), String> {
        let has_spans = self.raft.catalog().level >= Level::SPAN_DIGESTS;
        let peer = match peer {
            Some(peer) if has_spans && peer.region != self.raft.identity.region => peer,
            other => return Box::pin(self.compare_chunk(from, other)).await,
        };
        let pause_min = comparing::wide_area_pause(with_data(&self.raft.catalog()).len());
        let step: Step = self.first_step(Range {
            from: from.clone(),
            to: compare::END,
        });
        if !stride.is_span() || step.is_huge() {
            let (to, pause) = Box::pin(self.compare_chunk(from, Some(peer))).await?;
            stride.on_chunk();
            let is_last = to == compare::END;
            return Ok((to, if is_last { pause.max(pause_min) } else { pause }));
        }
        match Box::pin(self.compare_span(step.range, peer)).await? {
            (Some(to), pause) => Ok((to, pause.max(pause_min))),
            (None, pause) => {
                stride.on_mismatch();
                Ok((from, pause))
            }
        }
    }

    /// Returns the span's end if both copies are intact and equal, and how long to rest.
    async fn compare_span(
        &self,
        range: Range,
        peer: &mut Peer,
    ) -> Result<(Option<Bytes>, Duration), String> {
        let from: Bytes = range.from.clone();
        let (Span { bounds, digest }, work) = self
            .timed(move |read| Span::read(read, &range.from, &range.to, SPAN_CHUNKS))
            .await?;
        let to = bounds.to;
        let question = Question {
            range: Range {
                from,
                to: to.clone(),
            },
            vector: bounds.vector,
            wants_records: false,
            wants_span: true,
            discounts_of: Bytes::new(),
            stamps: self.rollback.stamps_for(&VersionVector::new()),
        };
        let answer: Answer = peer
            .ask(&self.raft, &self.board, Wants::Compare(question))
            .await?;
        let is_equal = answer.records.to == to
            && digest.is_some_and(|digest| digest.to_be_bytes() == answer.digest[..]);
        let their_work = Duration::from_micros(answer.work_micros);
        Ok((
            is_equal.then_some(to),
            comparing::pause(work, their_work, answer.askers),
        ))
    }

    async fn compare_chunk(
        &self,
        from: Bytes,
        peer: Option<&mut Peer>,
    ) -> Result<(Bytes, Duration), String> {
        let step: Step = self.first_step(Range {
            from: from.clone(),
            to: compare::END,
        });
        self.check_memory(&step)?;
        let turn = self.turn_for(&step).await;
        let (mut mine, read) = self
            .timed(move |read| {
                let _turn = turn;
                Records::read(read, step.range.from, step.range.to)?.decode()
            })
            .await?;
        let range = |mine: &Excerpt| Range {
            from: from.clone(),
            to: mine.to().clone(),
        };
        let Some(peer) = peer.filter(|_| !mine.is_damaged()) else {
            if mine.is_damaged() {
                self.suspect(range(&mine));
            }
            return Ok((mine.to().clone(), comparing::pause(read, Duration::ZERO, 1)));
        };
        let question = Question {
            range: range(&mine),
            vector: mine.vector().into(),
            wants_records: false,
            wants_span: false,
            discounts_of: Bytes::new(),
            stamps: self.rollback.stamps_for(mine.vector()),
        };
        let answer: Answer = peer
            .ask(&self.raft, &self.board, Wants::Compare(question))
            .await?;
        let theirs = self.reach_vector(answer.records.vector).await?;
        // Advancing would load that entry, possibly while the next one is applied.
        if !mine.vector().covers_all(&theirs)
            && self.raft.published.large.has_huge_beyond(mine.vector())
        {
            return Err(StoreError::Inconclusive.to_string());
        }
        mine.cut(&answer.records.to);
        let compared = range(&mine);
        let (digest, advanced) = self
            .timed(move |log| mine.advance(log, &theirs).map(|()| mine.digest()))
            .await?;
        if digest.to_be_bytes() != answer.digest[..] {
            self.suspect(compared.clone());
        }
        Ok((
            compared.to,
            comparing::pause(
                read + advanced,
                Duration::from_micros(answer.work_micros),
                answer.askers,
            ),
        ))
    }

    /// Answers another node, once this one has the entries that the other has.
    pub(crate) async fn answer(&self, question: Question) -> Result<Bytes, NotGiven> {
        let Question {
            range,
            vector,
            wants_records,
            wants_span,
            discounts_of,
            stamps,
        } = question;
        let incarnation = self.raft.published.incarnation();
        if !self.can_compare() || self.reach_vector(vector).await.is_err() {
            return Err(NotGiven::NotNow("this node's data is incomplete"));
        }
        let catalog = self.raft.catalog();
        let is_forked = |member: &Member| {
            matches!(
                self.rollback.past_of(member.replica, &stamps),
                Past::Forked(_)
            )
        };
        if catalog.regions.present().any(is_forked) {
            return Err(NotGiven::NotNow(
                "a region has accepted writes on a stale data directory",
            ));
        }
        let (range, turn) = if discounts_of.is_empty() {
            let step: Step = self.first_step(range);
            self.check_memory(&step).map_err(NotGiven::Storage)?;
            (step.range.clone(), self.turn_for(&step).await)
        } else {
            (range, None)
        };
        // The read continues if the peer disconnects.
        let turn: Option<Arc<ReadingTurn>> = turn.map(Arc::new);
        let held: Option<Arc<ReadingTurn>> = turn.clone();
        let read = self.timed(move |read| {
            let _turn = held;
            if !discounts_of.is_empty() {
                let page: Records = Records::read_discounts(read, &discounts_of, range.from)?;
                return Ok((page, Bytes::new()));
            }
            if wants_span {
                // The same slots can fill more chunks here.
                let span = Span::read(read, &range.from, &range.to, 2 * SPAN_CHUNKS)?;
                let digest = span
                    .digest
                    .map(|digest| Bytes::copy_from_slice(&digest.to_be_bytes()));
                return Ok((span.bounds, digest.unwrap_or_default()));
            }
            let records = Records::read(read, range.from, range.to)?;
            Ok(match wants_records {
                true => (records, Bytes::new()),
                false => (
                    records.bounds(),
                    Bytes::copy_from_slice(&records.decode()?.digest().to_be_bytes()),
                ),
            })
        });
        let ((records, digest), work) = read.await.map_err(NotGiven::Storage)?;
        if !self.can_compare() || self.raft.published.incarnation() != incarnation {
            return Err(NotGiven::NotNow(
                "this node's state was replaced during the comparison",
            ));
        }
        let (work_micros, askers) = (
            work.as_micros().try_into().unwrap_or(u64::MAX),
            self.raft
                .group
                .standings()
                .len()
                .try_into()
                .unwrap_or(u32::MAX),
        );
        let sealed: Bytes = copy::seal(&Answer {
            records,
            digest,
            work_micros,
            askers,
            node: self.raft.me.name.clone(),
            replica: incarnation.replica.0,
        });
        Ok(match turn {
            Some(_) => self.charge_until_sent(sealed),
            None => sealed,
        })
    }

    async fn reach_vector(&self, vector: pb::Vector) -> Result<VersionVector, String> {
        let vector = VersionVector::try_from(vector).map_err(|e| e.to_string())?;
        self.raft
            .reach(&vector, REACHED_WITHIN)
            .await
            .map_err(|_| "timed out waiting for the other node's log entries")?;
        Ok(vector)
    }

    /// What `read` makes of a snapshot, and how long that took.
    async fn timed<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Read) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<(T, Duration), String> {
        let began = Instant::now();
        Ok((
            self.raft.read_aside(|engine| engine.snapshot(read)).await?,
            began.elapsed(),
        ))
    }
}

#[cfg(test)]
mod tests {
    use atoll_store::engine::{Batch, Family};

    use super::*;
    use crate::fixture::{Fixture, ME};

    #[tokio::test]
    async fn a_node_that_lost_its_own_entries_serves_no_digest() {
        let eu = Fixture::new().await;
        let comparing = Comparing::new(&eu.host, &eu.raft, &eu.board, &eu.members, &eu.rollback);
        let mut question = Question::default();
        question.range.to = compare::END;
        let sealed = comparing.answer(question.clone()).await.unwrap();
        let answer: Answer = copy::unseal(&sealed).unwrap();
        assert_eq!((answer.replica, answer.records.to), (ME.0, compare::END));

        eu.peer_reports(ME, 100);
        eu.rollback.compare_with_the_past();
        let rejected = comparing.answer(question).await;
        assert!(matches!(rejected, Err(NotGiven::NotNow(_))));
    }

    #[tokio::test]
    async fn judging_reads_the_log_in_its_turn() {
        let eu = Fixture::small().await;
        let comparing = Comparing::new(&eu.host, &eu.raft, &eu.board, &eu.members, &eu.rollback);
        let reader = Box::pin(comparing.judge(Range::below(Vec::new())));
        eu.expect_reading_turn(reader).await.unwrap();
    }

    #[tokio::test]
    async fn a_failed_judgment_keeps_its_range() {
        let eu = Fixture::new().await;
        let comparing = Comparing::new(&eu.host, &eu.raft, &eu.board, &eu.members, &eu.rollback);
        let suspects: &Suspects = &eu.raft.published.suspects;
        eu.peer_reports(ME, 100);
        suspects.add(Range::below(Vec::new()));
        let range: Range = suspects.next().await;
        assert!(Box::pin(comparing.work_on(range.clone())).await.is_err());
        assert_eq!(suspects.current(), Some(range.clone()));
        assert_eq!(suspects.failing_for(Duration::ZERO, Duration::MAX), 1);

        // The time that a node needs to recover does not count towards an alarm.
        eu.rollback.compare_with_the_past();
        assert!(Box::pin(comparing.work_on(range.clone())).await.is_err());
        assert_eq!(suspects.current(), Some(range));
        assert_eq!(suspects.failing_for(Duration::ZERO, Duration::MAX), 0);
    }

    #[tokio::test]
    async fn constant_reports_do_not_hold_up_an_open_difference() {
        let eu = Fixture::new().await;
        let comparing = Comparing::new(&eu.host, &eu.raft, &eu.board, &eu.members, &eu.rollback);
        let suspects: &Suspects = &eu.raft.published.suspects;
        let (repaired, busy) = (Bytes::from_static(b"a"), Bytes::from_static(b"b"));
        comparing
            .found()
            .open
            .insert(repaired, Difference::default());
        let driver = tokio::spawn(judging::drive(Arc::clone(&comparing)));
        for _ in 0..1000 {
            if comparing.found().open.is_empty() {
                break;
            }
            suspects.add(Range::of(&busy));
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        driver.abort();
        assert!(comparing.found().open.is_empty());
    }

    #[tokio::test]
    async fn the_status_shows_an_unjudged_range_until_a_retry_succeeds() {
        let eu = Fixture::new().await;
        let comparing = Comparing::new(&eu.host, &eu.raft, &eu.board, &eu.members, &eu.rollback);
        let suspects: &Suspects = &eu.raft.published.suspects;
        let after_round = |now: Duration| {
            comparing.confirm_round(now);
            let status: ComparedStatus = comparing.status_at(now).unwrap();
            (
                Duration::from_secs_f64(status.oldest_seconds),
                status.differences,
            )
        };
        suspects.add(Range::below(Vec::new()));
        assert!(suspects.current().is_some());
        suspects.postpone(Duration::ZERO);
        assert_eq!(after_round(REST), (REST, 0));
        assert_eq!(after_round(UNJUDGED_MAX), (UNJUDGED_MAX, 1));

        let range: Range = suspects.next().await;
        Box::pin(comparing.work_on(range)).await.unwrap();
        assert_eq!(after_round(UNJUDGED_MAX), (Duration::ZERO, 0));
    }

    #[tokio::test]
    async fn a_mismatch_is_reported_again_until_it_is_gone() {
        let eu = Fixture::new().await;
        let comparing = Comparing::new(&eu.host, &eu.raft, &eu.board, &eu.members, &eu.rollback);
        let suspects: &Suspects = &eu.raft.published.suspects;
        let (mut corrupt, mut remove) = (Batch::new(), Batch::new());
        corrupt.put(Family::State, b"k", b"corrupt");
        remove.delete(Family::State, b"k");
        eu.raft.engine.commit(&corrupt).unwrap();
        Box::pin(comparing.compare_chunk(Bytes::new(), None))
            .await
            .unwrap();
        suspects.finish(suspects.current().unwrap().to);
        comparing.confirm_round(REST);
        assert_eq!(comparing.found().round_began, Duration::ZERO);

        Box::pin(comparing.recheck(None)).await;
        suspects.finish(suspects.current().unwrap().to);
        eu.raft.engine.commit(&remove).unwrap();
        Box::pin(comparing.recheck(None)).await;
        // Valid checksums do not show that the nodes are equal.
        comparing.confirm_round(REST);
        assert_eq!(comparing.found().round_began, Duration::ZERO);
        let range: Range = suspects.current().unwrap();
        Box::pin(comparing.work_on(range)).await.unwrap();
        comparing.confirm_round(REST);
        assert_eq!(comparing.found().round_began, REST);
    }
}
