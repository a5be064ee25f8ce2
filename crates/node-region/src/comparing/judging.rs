//! A leader gets suspect slots from all nodes of all regions, brings them to one vector, and has its own region repaired.
//! Other regions that are wrong are told to look. [`atoll_replication::comparing`] has the rule.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::FuturesUnordered;
use futures_util::{Stream, StreamExt as _, future};
use tokio::sync::Semaphore;

use atoll_client::progress;
use atoll_core::member::Member;
use atoll_core::{RegionName, ReplicaId, Slot, VersionVector};
use atoll_replication::comparing::{self, Vote};
use atoll_store::compare::{self, Excerpt, Records, Repair, SharedValues};
use atoll_store::engine::Read;
use atoll_store::records::difference::{Difference, KEPT_MAX, SlotCopy};
use atoll_store::records::{pending_repair, slot, slot_key};
use atoll_store::{StoreError, Upkeep, query};

use super::{Comparing, Step, huge_slots};
use crate::state_rpc::comparing::{Answer, Question, Range};
use crate::state_rpc::{Peer, Wants};
use atoll_node_host::chores;
use atoll_node_host::traffic::Purpose;
use atoll_node_raft::suspects::Suspects;

/// What stays open is judged again so often.
const AGAIN_EVERY: Duration = Duration::from_secs(5);
const ANSWER_WITHIN: Duration = Duration::from_secs(8);
/// A damaged slot that is written all the time is met all the time.
const PAUSE_MIN: Duration = Duration::from_millis(100);
/// Bytes of copies in one command; the last slot may go beyond.
const REPAIR_BYTES: usize = 1 << 20;
/// Longer responses are received one at a time. A chunk can end with a record of any size.
const SHORT_RESPONSE_BYTES: usize = 2 << 20;

/// What a look at some slots has found.
pub struct Judged {
    /// Where they end.
    pub to: Bytes,
    pub slots: u64,
    pub nodes: Vec<String>,
    pub silent: Vec<ReplicaId>,
    /// Each with the regions that have another copy than the right one; none where no copy is known to be right.
    pub differences: Vec<(Difference, Vec<ReplicaId>)>,
    /// The slots of the differences that this region has not repaired.
    pub unrepaired: BTreeSet<Bytes>,
    /// For each slot whose right copy has its discounts in separate records: the nodes with that copy, and their regions.
    discount_sources: BTreeMap<Bytes, Vec<(String, ReplicaId)>>,
}

impl Judged {
    /// Whether an earlier difference is repaired now. A difference also disappears if a node stops responding.
    fn confirms_repair(&self, earlier: &Difference) -> bool {
        let slot: &Bytes = &earlier.slot;
        if self.differences.iter().any(|(one, _)| one.slot == *slot) {
            return !self.unrepaired.contains(slot);
        }
        let mut nodes = earlier.copies.iter().flat_map(|copy| &copy.nodes);
        *slot < self.to && nodes.all(|node| self.nodes.contains(node))
    }
}

/// What one node has.
struct Witness {
    node: String,
    region: ReplicaId,
    slots: Excerpt,
}

pub(crate) async fn drive(inner: Arc<Comparing>) {
    let suspects: &Suspects = &inner.raft.published.suspects;
    let (mut backoff, mut open_due) = (PAUSE_MIN, Duration::ZERO);
    loop {
        let next: Option<Range> = tokio::time::timeout(AGAIN_EVERY, suspects.next())
            .await
            .ok();
        let began: Duration = inner.host.clock.elapsed();
        // Ranges that keep failing, or keep being reported, must not hold up the open differences.
        if next.is_none() || began >= open_due {
            inner.suspect_open();
            open_due = began + AGAIN_EVERY;
        }
        let Some(range) = next else {
            continue;
        };
        match Box::pin(inner.work_on(range)).await {
            Ok(()) => backoff = PAUSE_MIN,
            Err(why) => {
                // A node that is recovering or retired reports that state instead.
                if inner.can_compare() {
                    chores::failed(why);
                }
                backoff = (backoff * 2).min(AGAIN_EVERY);
            }
        }
        let work: Duration = inner.host.clock.elapsed().saturating_sub(began);
        chores::rest(work.clamp(backoff, AGAIN_EVERY)).await;
    }
}

impl Comparing {
    fn suspect_open(&self) {
        let open: Vec<Range> = self.found().open.keys().map(Range::of).collect();
        for range in open {
            self.raft.published.suspects.add(range);
        }
    }

    /// Judges the first slots of the current suspect, or hands it to the leader. After an error, it stays suspected.
    pub(super) async fn work_on(&self, range: Range) -> Result<(), String> {
        let reached: Result<Bytes, String> = if let Some(leader) = self.raft.group.followed() {
            self.suspect_open();
            self.found().open.clear();
            let region: RegionName = self.raft.identity.region.clone();
            let peer = Peer::at(
                self.host.dialer_to(&region),
                region,
                vec![leader.node.address],
            );
            let to: Bytes = range.to.clone();
            self.tell(peer, range).await.map(|()| to)
        } else {
            let judged = Box::pin(self.judge(range.clone())).await;
            (judged.map(|judged| judged.to)).or_else(|why| huge_slots::skip(&range.from, why))
        };
        let suspects: &Suspects = &self.raft.published.suspects;
        let to: Bytes = reached.inspect_err(|_| {
            suspects.postpone(self.host.clock.elapsed());
            // Otherwise a long election or recovery would end with a false alarm.
            if !self.raft.group.leads() || !self.can_compare() {
                suspects.forget_failures();
            }
        })?;
        suspects.finish(to);
        Ok(())
    }

    /// Judges the first slots of a range.
    pub async fn judge(&self, mut range: Range) -> Result<Judged, String> {
        let mut judged: Judged = Box::pin(self.judge_once(range.clone())).await?;
        let me: ReplicaId = self.raft.replica();
        // In a busy region, the repair of a counter takes two attempts.
        let is_postponed: bool = judged
            .differences
            .iter()
            .any(|(one, wrong)| wrong.contains(&me) && judged.unrepaired.contains(&one.slot));
        if is_postponed {
            range.to.clone_from(&judged.to);
            let again: Judged = Box::pin(self.judge_once(range)).await?;
            for (one, wrong) in &judged.differences {
                if wrong.contains(&me) && again.confirms_repair(one) {
                    judged.unrepaired.remove(&one.slot);
                }
            }
        }
        Ok(judged)
    }

    async fn judge_once(&self, range: Range) -> Result<Judged, String> {
        if !self.raft.group.leads() || !self.can_compare() || !self.rollback.is_sure_of_its_past() {
            return Err("cannot compare data: this region's data may be incomplete".into());
        }
        let step: Step = self.first_step(range);
        self.check_memory(&step)?;
        let range: Range = step.range.clone();
        let (catalog, me) = (self.raft.catalog(), self.raft.replica());
        let members = super::with_data(&catalog);
        // Every node applies at least these entries before it responds.
        let read_at: VersionVector = (*self.raft.vector()).clone();
        let others: Vec<Witness> = Box::pin(self.witnesses(&members, &range)).await?;
        let members: Vec<ReplicaId> = members.iter().map(|member| member.replica).collect();
        for witness in &others {
            self.reach_vector(witness.slots.vector().into()).await?;
        }
        let (own, asked, now_ms) = (
            (self.raft.me.name.clone(), me),
            range.clone(),
            self.host.clock.wall_ms(),
        );
        let turn = if step.is_huge() {
            self.turn_for(&step).await
        } else {
            self.raft.reading_turn(0).await
        };
        let ((mut judged, vector), _) = self
            .timed(move |read| {
                let _turn = turn;
                let (witnesses, vector) = at_one_vector(read, own, asked, others)?;
                Ok((weigh(&witnesses, &members, now_ms), vector))
            })
            .await?;
        let covered = Range {
            from: range.from,
            to: judged.to.clone(),
        };
        judged.unrepaired = self.act_on(&covered, &judged, &vector, &read_at).await?;
        Ok(judged)
    }

    /// The other nodes' copies of the first slots of a range.
    async fn witnesses(&self, members: &[&Member], range: &Range) -> Result<Vec<Witness>, String> {
        let regions = Vec::from_iter(members.iter().map(|member| &member.region));
        let mut answers = self.ask_all(&regions, range, Bytes::new());
        let (mut shared, mut witnesses) = (SharedValues::default(), Vec::<Witness>::new());
        while let Some(answer) = answers.next().await {
            let (node, region, records) = (answer.node, ReplicaId(answer.replica), answer.records);
            // Two addresses may lead to one node.
            let is_known: bool =
                (witnesses.iter()).any(|one| (&one.node, one.region) == (&node, region));
            if !is_known && members.iter().any(|member| member.replica == region) {
                let slots = self
                    .host
                    .surroundings
                    .work
                    .run_sized(records.bytes(), || shared.decode(records));
                let slots: Excerpt = slots.map_err(|error| error.to_string())?;
                witnesses.push(Witness {
                    node,
                    region,
                    slots,
                });
            }
        }
        witnesses.sort_by(|a, b| (&a.node, a.region).cmp(&(&b.node, b.region)));
        Ok(witnesses)
    }

    /// The responses of the other nodes of some regions, as they arrive.
    pub(super) fn ask_all<'a>(
        &'a self,
        regions: &[&RegionName],
        range: &Range,
        discounts_of: Bytes,
    ) -> impl Stream<Item = Answer> + Send + Unpin + use<'a> {
        let question = Question {
            range: range.clone(),
            vector: (&*self.raft.vector()).into(),
            wants_records: true,
            wants_span: false,
            discounts_of,
            stamps: self.rollback.stamps_for(&VersionVector::new()),
        };
        let addresses = |region: &RegionName| match *region == self.raft.identity.region {
            true => self
                .raft
                .group
                .standings()
                .iter()
                .filter(|node| node.member.name != self.raft.me.name)
                .map(|node| self.raft.group.address_of(&node.member))
                .collect(),
            false => self.members.addresses_of(region),
        };
        let peers: Vec<_> = regions
            .iter()
            .flat_map(|&region| {
                addresses(region).into_iter().map(|address| {
                    Peer::at(
                        self.host.dialer_for(region, Purpose::AntiEntropy),
                        region.clone(),
                        vec![address],
                    )
                })
            })
            .collect();
        let turn: Arc<Semaphore> = Arc::new(Semaphore::new(1));
        let asked = (peers.into_iter())
            .map(|peer| self.ask_in_turn(peer, question.clone(), Arc::clone(&turn)));
        let responses = FuturesUnordered::from_iter(asked);
        responses.filter_map(future::ready).boxed()
    }

    /// Only a long response needs the `turn`, so unreachable nodes time out together.
    async fn ask_in_turn(
        &self,
        mut peer: Peer,
        question: Question,
        turn: Arc<Semaphore>,
    ) -> Option<Answer> {
        let wants = || Wants::Compare(question.clone());
        let short = peer.ask_up_to(&self.raft, &self.board, wants(), SHORT_RESPONSE_BYTES);
        if let Some(answer) = progress::timeout(ANSWER_WITHIN, short).await.ok()?.ok()? {
            return Some(answer);
        }
        let _permit = turn.acquire().await;
        let long = peer.ask(&self.raft, &self.board, wants());
        progress::timeout(ANSWER_WITHIN, long).await.ok()?.ok()
    }

    /// Returns the slots that it has not repaired.
    async fn act_on(
        &self,
        range: &Range,
        judged: &Judged,
        vector: &VersionVector,
        read_at: &VersionVector,
    ) -> Result<BTreeSet<Bytes>, String> {
        let (me, mut repaired, mut open, mut others) = (
            self.raft.replica(),
            Vec::<Difference>::new(),
            Vec::<Difference>::new(),
            BTreeSet::<ReplicaId>::new(),
        );
        for (difference, wrong) in &judged.differences {
            others.extend(wrong.iter().filter(|region| **region != me));
            let mut can_repair: bool = wrong.contains(&me);
            if can_repair && let Some(sources) = judged.discount_sources.get(&difference.slot) {
                let staged = Box::pin(self.stage_discounts(&difference.slot, sources)).await;
                if let Err(why) = staged {
                    tracing::warn!(%why, "cannot copy the duplicate increments of a counter; its repair is postponed");
                    can_repair = false;
                }
            }
            if can_repair { &mut repaired } else { &mut open }.push(difference.clone());
        }
        let is_new = |one: &&Difference| !self.found().open.contains_key(&one.slot);
        for difference in repaired.iter().chain(open.iter().filter(is_new)) {
            // Logs have no keys.
            let collection = slot_key::decode(&difference.slot).map(|at| at.collection.to_string());
            let nodes: Vec<_> = difference
                .copies
                .iter()
                .map(|copy| copy.nodes.join(","))
                .collect();
            tracing::error!(
                collection = collection.unwrap_or_default(),
                nodes = nodes.join(" | "),
                "nodes that applied the same log entries have different data"
            );
        }
        if !repaired.is_empty() {
            self.raft
                .step(Upkeep::Repair(Repair {
                    vector: vector.into(),
                    differences: repaired.clone(),
                    discounts: None,
                    read_at: Some(read_at.into()),
                }))
                .await?;
            self.count_repaired().await;
            let (pending, _) = self
                .timed(move |read| still_pending(read, repaired))
                .await?;
            open.extend(pending);
        }
        let unrepaired: BTreeSet<Bytes> = open.iter().map(|one| one.slot.clone()).collect();
        {
            let mut found = self.found();
            found
                .open
                .retain(|slot, _| !(&range.from..&range.to).contains(&slot));
            let room = KEPT_MAX.saturating_sub(found.open.len());
            found.open.extend(
                open.into_iter()
                    .take(room)
                    .map(|one| (one.slot.clone(), one)),
            );
        }
        let catalog = self.raft.catalog();
        for region in others
            .into_iter()
            .filter_map(|replica| catalog.regions.name(replica))
        {
            // The difference stays open, so a region that misses this is told again.
            let _ = self
                .tell(
                    Peer::new(&self.host, &self.members, region.clone()),
                    range.clone(),
                )
                .await;
        }
        Ok(unrepaired)
    }

    async fn tell(&self, mut leader: Peer, range: Range) -> Result<(), String> {
        progress::timeout(
            ANSWER_WITHIN,
            leader.ask::<()>(&self.raft, &self.board, Wants::Look(range)),
        )
        .await
        .map_err(|e| e.to_string())?
    }
}

fn still_pending(
    read: &dyn Read,
    proposed: Vec<Difference>,
) -> Result<Vec<Difference>, StoreError> {
    let mut pending = Vec::<Difference>::new();
    for one in proposed {
        if pending_repair::exists(read, &one.slot)? {
            pending.push(one);
        }
    }
    Ok(pending)
}

/// This node's slots and those of the answers, all with the entries of this snapshot, and all ending alike.
fn at_one_vector(
    read: &dyn Read,
    (node, region): (String, ReplicaId),
    range: Range,
    others: Vec<Witness>,
) -> Result<(Vec<Witness>, VersionVector), StoreError> {
    let to = others
        .iter()
        .map(|other| other.slots.to().clone())
        .fold(range.to, Ord::min);
    let (mine, vector) = (
        Records::read(read, range.from, to)?.decode()?,
        query::applied(read)?.vector,
    );
    let mut witnesses = vec![Witness {
        node,
        region,
        slots: mine,
    }];
    for mut other in others {
        other.slots.cut(witnesses[0].slots.to());
        other.slots.advance(read, &vector)?;
        witnesses.push(other);
    }
    for witness in &mut witnesses {
        witness.slots.hide_deleted_databases(read)?;
    }
    Ok((witnesses, vector))
}

/// Ends early when as many differences are found as one command repairs.
fn weigh(witnesses: &[Witness], members: &[ReplicaId], now_ms: u64) -> Judged {
    let mut judged = Judged {
        to: witnesses[0].slots.to().clone(),
        slots: 0,
        nodes: witnesses
            .iter()
            .map(|witness| witness.node.clone())
            .collect(),
        silent: members
            .iter()
            .copied()
            .filter(|member| witnesses.iter().all(|witness| witness.region != *member))
            .collect(),
        differences: Vec::new(),
        unrepaired: BTreeSet::new(),
        discount_sources: BTreeMap::new(),
    };
    let (keys, empty, mut bytes): (BTreeSet<&Bytes>, _, _) = (
        witnesses
            .iter()
            .flat_map(|witness| witness.slots.keys())
            .collect(),
        Slot::default(),
        0,
    );
    for key in keys {
        if judged.differences.len() == KEPT_MAX || bytes > REPAIR_BYTES {
            judged.to = key.clone();
            break;
        }
        judged.slots += 1;
        let slots: Vec<&Slot> = witnesses
            .iter()
            .map(|witness| witness.slots.get(key).unwrap_or(&empty))
            .collect();
        if let Some((copies, wrong)) = weigh_slot(witnesses, &slots, members) {
            bytes += copies.iter().map(|copy| copy.record.len()).sum::<usize>();
            if let Some(sources) = discount_sources(witnesses, &slots, &copies) {
                judged.discount_sources.insert(key.clone(), sources);
            }
            judged.differences.push((
                Difference {
                    slot: key.clone(),
                    found_ms: now_ms,
                    copies,
                },
                wrong,
            ));
        }
    }
    judged
}

/// The nodes with the right copy, if that copy has only the totals of its discounts.
fn discount_sources(
    witnesses: &[Witness],
    slots: &[&Slot],
    copies: &[SlotCopy],
) -> Option<Vec<(String, ReplicaId)>> {
    let copy: &SlotCopy = copies.iter().find(|copy| copy.is_right)?;
    let right: Slot = slot::decode(copy.record.clone()).ok()?;
    if right.counter.discounts.external.is_empty() {
        return None;
    }
    let (digest, mut sources) = (compare::slot_digest(&right), Vec::new());
    for (witness, held) in witnesses.iter().zip(slots) {
        if compare::slot_digest(held) == digest {
            sources.push((witness.node.clone(), witness.region));
        }
    }
    Some(sources)
}

/// The distinct copies, the right one first, and the regions that have another; `None` when all agree.
fn weigh_slot(
    witnesses: &[Witness],
    slots: &[&Slot],
    members: &[ReplicaId],
) -> Option<(Vec<SlotCopy>, Vec<ReplicaId>)> {
    // A copy goes by the place of the first witness that has it.
    let mut distinct: BTreeMap<u128, usize> = BTreeMap::new();
    let firsts: Vec<usize> = (slots.iter().enumerate())
        .map(|(place, slot)| *distinct.entry(compare::slot_digest(slot)).or_insert(place))
        .collect();
    if !slots[0].is_damaged && firsts.iter().all(|first| *first == 0) {
        return None;
    }
    let vote = |place: usize| Vote {
        region: witnesses[place].region,
        copy: (!slots[place].is_damaged).then_some(firsts[place]),
        newest: slots[place]
            .siblings
            .iter()
            .map(|version| (version.time, version.dot.replica))
            .max(),
    };
    let votes: Vec<_> = (0..slots.len()).map(vote).collect();
    let right = comparing::right(&votes, members);
    let copy = |first: usize| SlotCopy {
        nodes: witnesses
            .iter()
            .zip(&firsts)
            .filter(|(_, its)| **its == first)
            .map(|(witness, _)| witness.node.clone())
            .collect(),
        record: slot::encode_checked(slots[first]).into(),
        is_right: right == Some(first),
    };
    let mut copies: Vec<_> = (0..slots.len())
        .filter(|place| firsts[*place] == *place)
        .map(copy)
        .collect();
    copies.sort_by_key(|copy| !copy.is_right);
    Some((
        copies,
        votes
            .iter()
            .filter(|vote| right.is_some() && vote.copy != right)
            .map(|vote| vote.region)
            .collect(),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_difference_is_not_repaired_because_a_node_stops_responding() {
        let copy = |node: &str| SlotCopy {
            nodes: vec![node.to_owned()],
            ..SlotCopy::default()
        };
        let earlier = Difference {
            slot: Bytes::from_static(b"a"),
            found_ms: 0,
            copies: vec![copy("eu-0"), copy("eu-1")],
        };
        let mut again = Judged {
            to: Bytes::from_static(b"b"),
            slots: 1,
            nodes: vec!["eu-0".to_owned(), "eu-1".to_owned()],
            silent: Vec::new(),
            differences: Vec::new(),
            unrepaired: BTreeSet::new(),
            discount_sources: BTreeMap::new(),
        };
        assert!(again.confirms_repair(&earlier));
        again.nodes.truncate(1);
        assert!(!again.confirms_repair(&earlier));

        // A completed repair reaches every node through the log.
        again
            .differences
            .push((earlier.clone(), vec![ReplicaId(1)]));
        assert!(again.confirms_repair(&earlier));
        again.unrepaired.insert(earlier.slot.clone());
        assert!(!again.confirms_repair(&earlier));
    }
}
