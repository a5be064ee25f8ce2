//! An election without the time-out, when the leader's process is gone.
//!
//! Its streams of appends end with it, and its address takes no connection. A follower that finds both asks the other voters.
//! They agree if they find the same, and rank below it; so mostly one node stands. A frozen, busy or cut-off leader keeps
//! its connections, or lets them time out, and is left to Raft's timers. So are nodes of 0.2.0, which never agree.
//! All this only says when to vote: a mistake costs an election, and no write.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use openraft::raft::TransferLeaderRequest;
use openraft::rt::WatchReceiver as _;
use tokio::sync::watch;

use atoll_client::ClientError;
use atoll_node_host::chores;

use super::{Group, TypeConfig, message};

/// The call that asks a voter.
pub(super) const CALL: &str = "succeed";
const AGREED: Bytes = Bytes::from_static(b"agreed");
/// A living leader opens its next stream sooner. The pause doubles.
const FIRST_PAUSE: Duration = Duration::from_millis(5);
const LAST_PAUSE: Duration = Duration::from_millis(160);
/// Well below the time that connecting may take, so that silence is not taken for a refusal.
const REFUSED_WITHIN: Duration = Duration::from_millis(100);

/// The leader that is gone, who stands for it, and the end of that node's log.
type Candidacy = TransferLeaderRequest<TypeConfig>;

/// The streams of appends that come to this node.
#[derive(Clone, Default)]
pub(super) struct Streams(watch::Sender<()>);

impl Streams {
    /// Counts one for as long as the result lives.
    pub(super) fn hold(&self) -> watch::Receiver<()> {
        self.0.subscribe()
    }
}

/// Runs on every node.
pub async fn run(group: Group) {
    let mut pause = FIRST_PAUSE;
    loop {
        if !group.streams.0.is_closed() {
            group.streams.0.closed().await;
            pause = FIRST_PAUSE;
        }
        chores::rest(pause).await;
        pause = LAST_PAUSE.min(2 * pause);
        let candidacy = group.candidacy();
        if group.disk_stalled().is_none()
            && group.is_leader_gone().await
            && group.most_agree(&candidacy).await
        {
            tracing::info!("the leader's process has exited; starting an election");
            // Raft passes it over if another leader is known by now.
            let _ = group.raft.handle_transfer_leader(candidacy).await;
        }
    }
}

impl Group {
    /// The answer to [`CALL`].
    pub(super) async fn judge(&self, theirs: &Candidacy) -> Bytes {
        if yields(&self.candidacy(), theirs) && self.is_leader_gone().await {
            AGREED
        } else {
            Bytes::new()
        }
    }

    fn candidacy(&self) -> Candidacy {
        let vote = self.raft.metrics().borrow_watched().vote;
        Candidacy::new(
            vote,
            self.me,
            self.raft.data_metrics().borrow_watched().last_log,
        )
    }

    async fn is_leader_gone(&self) -> bool {
        let Some(leader) = self.followed().filter(|_| self.streams.0.is_closed()) else {
            return false;
        };
        // Any answer shows that it lives.
        let body = message::transfer(&self.candidacy());
        let asked = self
            .network
            .ask(leader.id, &leader.node, CALL, body, REFUSED_WITHIN);
        matches!(asked.await, Err(ClientError::Unreachable { .. }))
    }

    async fn most_agree(&self, candidacy: &Candidacy) -> bool {
        let stored = self
            .raft
            .metrics()
            .borrow_watched()
            .membership_config
            .clone();
        let (membership, body) = (stored.membership(), message::transfer(candidacy));
        if !membership.voter_ids().any(|id| id == self.me) {
            return false;
        }
        let mut answers = FuturesUnordered::new();
        for (&id, node) in membership.nodes() {
            if id != self.me {
                let asked = self
                    .network
                    .ask(id, node, CALL, body.clone(), 2 * REFUSED_WITHIN);
                answers.push(async move { (asked.await.ok()? == AGREED).then_some(id) });
            }
        }
        let mut agreed = BTreeSet::from([self.me]);
        while let Some(voter) = answers.next().await {
            agreed.extend(voter);
            if is_majority(&agreed, membership.get_joint_config()) {
                return true;
            }
        }
        false
    }
}

/// Both have followed one leader, and the other node has the longer log, or else the greater id.
fn yields(mine: &Candidacy, theirs: &Candidacy) -> bool {
    mine.from_leader() == theirs.from_leader()
        && (mine.last_log_id(), mine.to_node_id()) < (theirs.last_log_id(), theirs.to_node_id())
}

/// While nodes are changed there are two sets of voters.
pub(super) fn is_majority(agreed: &BTreeSet<u64>, voters: &[BTreeSet<u64>]) -> bool {
    voters
        .iter()
        .all(|voters| 2 * voters.intersection(agreed).count() > voters.len())
}

#[cfg(test)]
mod tests {
    use openraft::type_config::alias::{LogIdOf, VoteOf};

    use super::*;

    fn candidacy(term: u64, node: u64, last: u64) -> Candidacy {
        let vote = VoteOf::<TypeConfig>::new_committed(term, 9);
        Candidacy::new(
            vote,
            node,
            Some(LogIdOf::<TypeConfig>::new(vote.leader_id, last)),
        )
    }

    #[test]
    fn of_two_followers_of_one_leader_exactly_one_yields() {
        let who_yields = |a, b| [yields(&a, &b), yields(&b, &a)];
        assert_eq!(
            who_yields(candidacy(1, 1, 5), candidacy(1, 2, 5)),
            [true, false]
        );
        assert_eq!(
            who_yields(candidacy(1, 1, 6), candidacy(1, 2, 5)),
            [false, true]
        );
        assert_eq!(
            who_yields(candidacy(1, 1, 5), candidacy(2, 2, 5)),
            [false, false]
        );
    }

    #[test]
    fn old_and_new_voters_must_agree_and_learners_do_not_count() {
        let voters = [[1, 2, 3].into(), [2, 3, 4].into()];
        assert!(is_majority(&[2, 3].into(), &voters));
        assert!(!is_majority(&[1, 2, 5].into(), &voters));
    }
}
