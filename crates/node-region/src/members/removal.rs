//! Removing a dead region: who heard of it last, what is known to be lost, and its retirement in its absence.
//!
//! Every member that answers is asked, so that the number is as exact as it can be and a region that anyone
//! hears of is not removed by somebody who does not.

use std::time::Duration;

use atoll_api::diagnosis::PATIENCE_SECONDS;
use atoll_api::http::{MemberList, Removed};
use atoll_core::member::Member;
use atoll_core::{MemberState, ReplicaId};
use atoll_replication::membership::Remains;
use atoll_store::{Catalog, Command};
use futures_util::future;

use super::MembersRefused;
use crate::node::LocalRegion;
use crate::peers::ALIVE_WITHIN;
use crate::remote::{ANSWER_WITHIN, ask_any, is_leaderless};

/// A region that has had no leader for so long has lost a majority of its nodes: those that are left answer, and can do
/// nothing. An election takes a second, a restart of nodes less than this.
const LEADERLESS_SECONDS: f64 = 30.0;
/// For the answer of one that is asked whether it can leave.
const LEADS_WITHIN: Duration = Duration::from_secs(1);

/// What is known of a region that is to be removed.
#[derive(Debug, Default, PartialEq, Eq)]
struct Found {
    remains: Remains,
    /// Who heard of it last, and when.
    heard: Option<(Duration, String)>,
    /// It has had no leader for long: its nodes that are left are heard, and it will never write again.
    is_leaderless: bool,
    /// Who did not answer.
    unheard: Vec<String>,
}

impl Found {
    fn hear(&mut self, by: &str, ago: Duration) {
        if self.heard.as_ref().is_none_or(|(last, _)| ago < *last) {
            self.heard = Some((ago, by.to_owned()));
        }
    }

    /// What `by` knows of the replica id.
    fn take(&mut self, by: &str, list: &MemberList, replica: ReplicaId) {
        let replica = replica.to_string();
        for member in list.members.iter().filter(|m| m.replica == replica) {
            self.remains.take(member.announced, member.held);
            if let Some(seconds) = member.heard_seconds_ago {
                self.hear(by, Duration::from_secs_f64(seconds.clamp(0.0, 1e9)));
            }
        }
    }

    /// What the region that is to be removed says of itself. One without a leader is as dead as one that is silent, and
    /// what its nodes that are left have written may be nowhere else.
    fn take_own(&mut self, by: &str, list: &MemberList, replica: ReplicaId) {
        if is_leaderless(list, LEADERLESS_SECONDS).is_none() {
            self.hear(by, Duration::ZERO);
            return;
        }
        self.is_leaderless = true;
        let replica = replica.to_string();
        for member in list.members.iter().filter(|m| m.replica == replica) {
            self.remains.take(member.announced.max(member.held), 0);
        }
    }

    fn check(&self, region: &str, lost: Option<u64>) -> Result<(), MembersRefused> {
        if let Some((ago, by)) = &self.heard
            && *ago < ALIVE_WITHIN
            && !self.is_leaderless
        {
            return Err(MembersRefused::Alive {
                region: region.to_owned(),
                by: by.clone(),
                ago_ms: u64::try_from(ago.as_millis()).unwrap_or(u64::MAX),
            });
        }
        if lost != Some(self.remains.lost()) {
            return Err(MembersRefused::LostNotConfirmed {
                region: region.to_owned(),
                lost: self.remains.lost(),
                announced: self.remains.announced,
                held: self.remains.held,
            });
        }
        Ok(())
    }
}

impl LocalRegion {
    /// Retires a dead region when `lost` is how many of its entries are known to be lost.
    pub async fn remove(
        &self,
        name: &str,
        force: bool,
        lost: Option<u64>,
    ) -> Result<Removed, MembersRefused> {
        let member = self.dead_member_named(name)?;
        let replica = member.replica;
        let region = self.catalog().regions.shown(replica);
        if replica == self.replica() {
            return Err(MembersRefused::Own(region));
        }
        if !force {
            return Err(MembersRefused::NeedsForce(region));
        }
        let regions = &self.catalog().regions;
        regions.change(replica, MemberState::Retired, 0)?;
        if !self
            .members
            .standing(|standing| standing.can_remove(replica))
        {
            return Err(MembersRefused::NotKnownYet);
        }
        let found = self.find_out(&member).await;
        found.check(&region, lost)?;
        self.change_member(replica, MemberState::Retired, found.remains.held)
            .await?;
        tracing::warn!(
            member = region,
            known_lost = found.remains.lost(),
            unreachable = ?found.unheard,
            "region force-removed; the total number of its unreplicated writes is unknown"
        );
        Ok(Removed {
            region,
            replica: replica.to_string(),
            last: found.remains.held,
            lost: found.remains.lost(),
            unheard: found.unheard,
        })
    }

    /// Retires a member without a person's word. Unless it `may_answer`, no region must hear it, and none of its nodes answer.
    /// Answers with how many of its entries are known to be nowhere else.
    pub(super) async fn remove_unasked(&self, member: &Member, may_answer: bool) -> Option<u64> {
        let found = self.find_out(member).await;
        let lost = found.remains.lost();
        let answers =
            found.is_leaderless || found.check(member.region.as_str(), Some(lost)).is_err();
        if answers && !may_answer {
            return None;
        }
        let regions = &self.catalog().regions;
        let change = regions
            .change(member.replica, MemberState::Retired, found.remains.held)
            .ok()?;
        let now = self.time.trusted_time();
        self.propose_change(Command::Member { now, change })
            .await
            .ok()
            .map(|_| lost)
    }

    /// The member that is meant by the name of a dead one. A region that lost its disk is there twice until its former
    /// life is removed: of two the silent one is meant.
    fn dead_member_named(&self, name: &str) -> Result<Member, MembersRefused> {
        let latest = self.member_named(name)?;
        let now = self.host.clock.elapsed();
        let is_silent = |member: &&Member| {
            let heard = self.peers.heard_at(member.replica);
            member.replica != self.replica()
                && heard.is_none_or(|at| now.saturating_sub(at) >= ALIVE_WITHIN)
        };
        if name != latest.region.as_str() || is_silent(&&latest) {
            return Ok(latest);
        }
        let regions = &self.catalog().regions;
        let lives = regions.present().filter(|m| m.region == latest.region);
        let former = lives.filter(|m| m.replica != latest.replica);
        Ok(former.filter(is_silent).last().cloned().unwrap_or(latest))
    }

    /// Refuses to let a region leave that answers and has no leader: it would leave for ever.
    pub(super) async fn check_leads(
        &self,
        catalog: &Catalog,
        member: &Member,
        region: &str,
    ) -> Result<(), MembersRefused> {
        if member.replica == self.replica() {
            return Ok(());
        }
        let endpoints = self.endpoints(catalog, &member.region);
        let dialer = self.host.dialer_to(&member.region);
        let answer = ask_any(&endpoints, &dialer, LEADS_WITHIN).await;
        let leaderless = answer.and_then(|list| is_leaderless(&list, PATIENCE_SECONDS));
        leaderless.map_or(Ok(()), |seconds| {
            Err(MembersRefused::Leaderless {
                region: region.to_owned(),
                seconds,
            })
        })
    }

    async fn find_out(&self, dead: &Member) -> Found {
        let catalog = self.catalog();
        let replica = dead.replica;
        let mut found = Found::default();
        found.take(
            self.raft.identity.region.as_str(),
            &self.member_list(),
            replica,
        );
        let others = catalog.regions.present();
        let others = others.filter(|m| m.replica != self.replica());
        let asked = others.map(|member| {
            let endpoints = self.endpoints(&catalog, &member.region);
            let dialer = self.host.dialer_to(&member.region);
            async move { (member, ask_any(&endpoints, &dialer, ANSWER_WITHIN).await) }
        });
        for (member, answer) in future::join_all(asked).await {
            let by = catalog.regions.shown(member.replica);
            let its_own = |list: &MemberList| list.replica == member.replica.to_string();
            match answer.filter(its_own) {
                Some(list) if member.replica == replica => found.take_own(&by, &list, replica),
                Some(list) => found.take(&by, &list, replica),
                None if member.replica == replica => {}
                None => {
                    let last_heard = self.peers.durable(member.replica).unwrap_or_default();
                    found
                        .remains
                        .take_unheard(Some(member.state), last_heard.get(replica));
                    found.unheard.push(by);
                }
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    fn found() -> Found {
        Found {
            remains: Remains {
                announced: 10,
                held: 7,
            },
            ..Found::default()
        }
    }

    /// Caught: any number is right when some number is given.
    #[test]
    fn the_right_number_is_demanded() {
        let wrong = |lost| found().check("ap", lost).unwrap_err();
        for lost in [None, Some(0), Some(4)] {
            let MembersRefused::LostNotConfirmed { lost: named, .. } = wrong(lost) else {
                panic!("{lost:?}");
            };
            assert_eq!(named, 3);
        }
        assert_eq!(found().check("ap", Some(3)), Ok(()));
    }

    /// Caught: the last to be asked decides.
    #[test]
    fn a_region_that_anyone_hears_of_is_alive() {
        let mut heard = found();
        heard.hear("us", Duration::from_millis(900));
        heard.hear("eu", Duration::from_secs(60));
        let alive = heard.check("ap", Some(3));
        let Err(MembersRefused::Alive { by, ago_ms, .. }) = alive else {
            panic!("{alive:?}");
        };
        assert_eq!((by.as_str(), ago_ms), ("us", 900));
        let mut silent = found();
        silent.hear("us", ALIVE_WITHIN);
        assert_eq!(silent.check("ap", Some(3)), Ok(()));
    }
    /// Caught: a region that had lost two of three disks could neither leave nor be removed, because one node answered.
    #[test]
    fn a_region_without_a_leader_is_dead_and_says_what_only_it_has() {
        let list = |leaderless: f64| -> MemberList {
            let own = serde_json::json!({
                "name": "eu", "region": "eu", "replica": ReplicaId(7).to_string(), "state": "Active", "vector": {},
                "lagEntries": 0, "held": 12, "announced": 12,
            });
            let list = serde_json::json!({
                "store": "1", "region": "eu", "replica": ReplicaId(7).to_string(), "revision": 0,
                "leaderlessSeconds": leaderless, "members": [own],
            });
            serde_json::from_value(list).unwrap()
        };
        let after = |leaderless| {
            let mut found = found();
            found.hear("us", Duration::ZERO);
            found.take_own("eu", &list(leaderless), ReplicaId(7));
            found.check("eu", Some(5))
        };
        assert!(matches!(after(2.0), Err(MembersRefused::Alive { .. })));
        assert_eq!(after(31.0), Ok(()), "12 were written, 7 are elsewhere");
    }
}
