//! The third phase of a run: one region after the other is let go, or starts from an old copy, and writes meanwhile.
//!
//! Such a region changes its name, and the log is cut, so the checks of the earlier phases cannot follow. Here every write is
//! repeated until it is acknowledged, and has to be shown by every node afterwards.
//!
//! The two sides of a cut run by turns, so that the test controls which side evicts the other.

mod marks;

use std::fs;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use atoll_api::http::MemberState;
use atoll_dice::Dice;
use atoll_testkit::copy_directory;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, sleep_until};

use self::marks::{Holder, Mark};
use crate::cluster::{Cluster, Node};
use crate::journal::Journal;
use crate::selection::{self, Selection};
use crate::settle::{patiently, settle};
use crate::shape::region_name;

/// Long enough to renew a key.
const SHORT_LIFE: Duration = Duration::from_secs(15);
const LONG_LIFE: Duration = Duration::from_secs(86_400);
/// From a key's expiry until the store would have swept it.
const SWEPT_AFTER: Duration = Duration::from_secs(15);
/// The maximum number of attempts to renew keys before they expire.
const EVICTION_ATTEMPTS: u8 = 3;

/// A phase of this length has every kind of round, however slow the machine is.
pub(crate) const EVERY_KIND_FROM: Duration = Duration::from_secs(120);

/// The fault of a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Absence {
    Eviction,
    StaleRegion,
}

/// What the third phase came to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Absences {
    /// Regions that were let go.
    pub let_go: u64,
    /// Regions that started from an old copy.
    pub old_copies: u64,
    /// Writes that were acknowledged, and looked for.
    pub writes: usize,
}

struct Rounds<'a> {
    cluster: &'a Cluster,
    dice: Dice,
    standing: Vec<Mark>,
    /// Deleted, or expired.
    gone: Vec<Mark>,
}

/// Its collections, as a node's configuration declares them.
pub(crate) fn declared() -> impl Iterator<Item = Value> {
    Holder::ALL.into_iter().map(Holder::declared)
}

/// Begins rounds until the time is over.
pub(crate) async fn play(
    cluster: &Cluster,
    seed: u64,
    length: Duration,
    selection: &Selection,
    journal: &Journal,
) -> anyhow::Result<Absences> {
    if selection.absences.is_empty() {
        return Ok(Absences::default());
    }
    cluster
        .patch_settings(&json!({"changes": "2s", "maxAge": "10s"}))
        .await?;
    let mut rounds = Rounds {
        cluster,
        dice: Dice::new(seed),
        standing: Vec::new(),
        gone: Vec::new(),
    };
    let (mut played, end) = (Absences::default(), Instant::now() + length);
    let plays_all = selection.is_explicit || length >= EVERY_KIND_FROM;
    let is_due = |round| Instant::now() < end || (plays_all && round < selection.absences.len());
    for (round, absence) in (0..)
        .take_while(|round| is_due(*round))
        .zip(selection.absences.iter().cycle())
    {
        let (away, name) = (
            rounds.dice.index(cluster.shape.regions),
            format!("r{round}"),
        );
        let (standing, gone) = (rounds.standing.len(), rounds.gone.len());
        let title = format!(
            "{name}: {} of {}",
            selection::name(absence),
            region_name(away)
        );
        journal.note(&title);
        let result = match absence {
            Absence::Eviction => {
                played.let_go += 1;
                rounds.evict(away, &name, journal).await
            }
            Absence::StaleRegion => {
                played.old_copies += 1;
                rounds.run_on_old_copy(away, &name).await
            }
        };
        if journal.require("rejoin", result.context(title)).is_none() {
            // An unfinished round leaves it open which of its keys expire.
            rounds.standing.truncate(standing);
            rounds.gone.truncate(gone);
            journal.require("recovery", cluster.heal().await);
        }
        journal.require(
            "rejoin",
            check(cluster, &rounds.standing[standing..], &rounds.gone[gone..]).await,
        );
    }
    journal.require(
        "rejoin",
        check(cluster, &rounds.standing, &rounds.gone).await,
    );
    played.writes = rounds.standing.len() + rounds.gone.len();
    Ok(played)
}

async fn check(cluster: &Cluster, standing: &[Mark], gone: &[Mark]) -> anyhow::Result<()> {
    let mut wrong = Vec::new();
    for node in &cluster.nodes {
        for mark in standing {
            if !mark.is_shown(node).await? {
                wrong.push(format!("{} has lost {mark:?}", node.id.name()));
            }
        }
        for mark in gone {
            if mark.is_shown(node).await? {
                wrong.push(format!("{} shows {mark:?} again", node.id.name()));
            }
        }
    }
    ensure!(wrong.is_empty(), "{}", wrong.join("; "));
    Ok(())
}

impl<'a> Rounds<'a> {
    /// Starts again with new keys if the renewal was late, for example while the nodes truncate a long log.
    async fn evict(&mut self, away: usize, name: &str, journal: &Journal) -> anyhow::Result<()> {
        let (standing, gone) = (self.standing.len(), self.gone.len());
        for attempt in 1..=EVICTION_ATTEMPTS {
            let name = format!("{name}-{attempt}");
            if self.try_evict(away, &name).await? {
                return Ok(());
            }
            journal.note(&format!("{name}: the keys were not renewed in time"));
            // It is unknown which keys of this attempt have expired.
            self.standing.truncate(standing);
            self.gone.truncate(gone);
            self.cluster.heal().await?;
            settle(self.cluster).await?;
        }
        bail!("the machine is too slow to renew keys in time ({EVICTION_ATTEMPTS} attempts)")
    }

    /// The region renews keys that the others see expire. Returns `false`, before the eviction, if the renewal was late.
    async fn try_evict(&mut self, away: usize, name: &str) -> anyhow::Result<bool> {
        let other = (away + 1) % self.cluster.shape.regions;
        let expiry = Instant::now() + SHORT_LIFE;
        self.write(other, name, 0, Some(SHORT_LIFE)).await?;
        let mut deleted = Vec::new();
        for holder in Holder::ALL.into_iter().filter(|one| one.can_expire()) {
            let mark = |end| Mark {
                holder,
                name: format!("{name}-{end}"),
                number: 0,
            };
            let (brief, doomed) = (mark("brief"), mark("doomed"));
            brief.write(self.node(away), Some(SHORT_LIFE)).await?;
            doomed.write(self.node(away), None).await?;
            self.gone.push(brief);
            deleted.push(doomed);
        }
        settle(self.cluster).await?;
        let former = self.replica(away).await?;
        self.run_only(|region| region == away).await?;
        self.write(away, name, 1, Some(LONG_LIFE)).await?;
        if Instant::now() >= expiry {
            return Ok(false);
        }
        self.run_only(|region| region != away).await?;
        for mark in deleted {
            mark.delete(self.node(other)).await?;
            self.gone.push(mark);
        }
        let client = &self.node(other).client;
        let is_let_go = patiently(async || {
            let members = client.members().await?.members;
            let mut retired = members
                .iter()
                .filter(|one| one.state == MemberState::Retired);
            ensure!(retired.any(|one| one.replica == former), "{members:?}");
            Ok(())
        });
        is_let_go.await.context("it is not let go")?;
        sleep_until(expiry + SWEPT_AFTER).await;
        self.write(other, &format!("{name}-meanwhile"), 0, None)
            .await?;
        self.run_only(|region| region == away).await?;
        self.write(away, name, 2, None).await?;
        // A key that has expired is written anew.
        for holder in Holder::ALL.into_iter().filter(|one| one.can_expire()) {
            let mark = Mark {
                holder,
                name: format!("{name}-brief"),
                number: 1,
            };
            mark.write(self.node(away), None).await?;
            self.standing.push(mark);
        }
        self.take_back(away, &former).await?;
        Ok(true)
    }

    /// It writes fewer entries than its copy lacks, or more.
    async fn run_on_old_copy(&mut self, away: usize, name: &str) -> anyhow::Result<()> {
        let nodes = self.cluster.nodes_of(away);
        let copy = |node: &Node| node.data.with_extension("copy");
        self.write(away, name, 0, None).await?;
        settle(self.cluster).await?;
        while_killed(nodes, |node| copy_directory(&node.data, &copy(node))).await?;
        for number in 1..=2 {
            self.write(away, name, number, None).await?;
        }
        settle(self.cluster).await?;
        let former = self.replica(away).await?;
        self.run_only(|region| region != away).await?;
        let other = (away + 1) % self.cluster.shape.regions;
        self.write(other, name, 6, None).await?;
        for node in nodes {
            fs::remove_dir_all(&node.data)?;
            fs::rename(copy(node), &node.data)?;
        }
        self.run_only(|region| region == away).await?;
        for number in 3..=*self.dice.pick(&[3, 5]) {
            self.write(away, name, number, None).await?;
        }
        self.take_back(away, &former).await
    }

    /// A mark in every collection.
    async fn write(
        &mut self,
        region: usize,
        name: &str,
        number: u8,
        life: Option<Duration>,
    ) -> anyhow::Result<()> {
        for holder in Holder::ALL {
            let mark = Mark {
                holder,
                name: name.to_owned(),
                number,
            };
            let life = life.filter(|_| holder.can_expire());
            mark.write(self.node(region), life).await?;
            self.standing.push(mark);
        }
        Ok(())
    }

    async fn replica(&mut self, region: usize) -> anyhow::Result<String> {
        let client = &self.node(region).client;
        patiently(async || Ok(client.status().await?.replica)).await
    }

    /// Kills the nodes of all other regions, and then starts those of these.
    async fn run_only(&self, runs: impl Fn(usize) -> bool) -> anyhow::Result<()> {
        let nodes = || self.cluster.nodes.iter();
        for node in nodes().filter(|node| !runs(node.id.region)) {
            node.process.lock().await.kill()?;
        }
        for node in nodes().filter(|node| runs(node.id.region)) {
            node.start().await?;
        }
        Ok(())
    }

    /// Starts all, and may kill the region on its way back.
    async fn take_back(&mut self, region: usize, former: &str) -> anyhow::Result<()> {
        self.run_only(|_| true).await?;
        if self.dice.one_in(2) {
            sleep(self.dice.ms(0, 6000)).await;
            while_killed(self.cluster.nodes_of(region), |_| Ok(())).await?;
        }
        let client = &self.node(region).client;
        let is_back = patiently(async || {
            let status = client.status().await?;
            if status.replica == former || status.state != Some(MemberState::Active) {
                bail!("it is {} and {:?}", status.replica, status.state);
            }
            Ok(())
        });
        is_back.await.context("it does not come back")?;
        settle(self.cluster).await.map(drop)
    }

    fn node(&mut self, region: usize) -> &'a Node {
        self.dice.pick(self.cluster.nodes_of(region))
    }
}

/// Kills all of these nodes, does something to each, and starts them again.
async fn while_killed(
    nodes: &[Node],
    act: impl Fn(&Node) -> std::io::Result<()>,
) -> anyhow::Result<()> {
    for node in nodes {
        node.process.lock().await.kill()?;
    }
    for node in nodes {
        act(node)?;
        node.start().await?;
    }
    Ok(())
}
