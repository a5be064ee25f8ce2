//! One region of three nodes, beside etcd: writes at the leader and through a follower, and the leader's death.

use std::cell::Cell;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use futures_util::future::{join, join_all, try_join_all};
use tokio::time::{sleep, timeout};

use crate::load::{CONNECTIONS, Length, Load, drive};
use crate::options::{Options, Program};
use crate::report::{Goal, Report, percentile};
use crate::systems::atoll::{Atoll, Shape};
use crate::systems::etcd::Etcd;
use crate::systems::{Connection, Elects, Peer};
use crate::wait;

pub(super) const FIGURES: [&str; 2] = ["writes", "failover"];
const AT_LEADER: &str = "writes a core-second at the leader";
const AT_FOLLOWER: &str = "writes a core-second through a follower";
const FAILOVER: &str = "from kill -9 to the next write, p50, ms";
const NODES: usize = 3;
const WRITERS: usize = 4;
/// etcd keeps a write that it has sent to a dead leader for seconds, so a client gives up and sends another.
const ATTEMPT: Duration = Duration::from_millis(100);

pub(super) async fn atoll(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    let shape = Shape {
        regions: 1,
        nodes: Some(NODES),
        ..Shape::USUAL
    };
    turn(
        Atoll::start(program, options, shape).await?,
        options,
        report,
    )
    .await
}

pub(super) async fn peer(peer: Peer, options: &Options, report: &mut Report) -> Result<()> {
    if peer != Peer::Etcd {
        return Ok(());
    }
    turn(Etcd::start(&options.data).await?, options, report).await
}

pub(super) fn goal(figure: &str) -> Option<Goal> {
    match figure {
        AT_LEADER => Some(Goal::AtLeast(3.5)),
        FAILOVER => Some(Goal::AtMost(0.4)),
        _ => None,
    }
}

pub(super) fn compare(name: &str, report: &mut Report) {
    let goal = Some(Goal::AtLeast(0.8));
    report.ratio(
        "through a follower / at the leader",
        (AT_FOLLOWER, name),
        (AT_LEADER, name),
        goal,
    );
}

async fn turn(mut system: impl Elects, options: &Options, report: &mut Report) -> Result<()> {
    let mut load = Load::warmed(&system).await?;
    if options.wants("writes") {
        for (figure, distance) in [(AT_LEADER, 0), (AT_FOLLOWER, 1)] {
            let node = (system.leader().await? + distance) % NODES;
            load.connections = try_join_all((0..CONNECTIONS).map(|_| system.connect(node))).await?;
            let cost = load
                .puts(CONNECTIONS, Length::Time(options.seconds))
                .await?;
            report.add(figure, cost.per_core_second());
        }
        load.verify().await?;
    }
    let next_key = Cell::new(load.keys);
    drop(load);
    if options.wants("failover") {
        let mut outages_ms = Vec::new();
        for _ in 0..options.kills {
            outages_ms.push(kill_leader(&mut system, &next_key).await?.as_secs_f64() * 1e3);
        }
        report.add(FAILOVER, percentile(&mut outages_ms, 50));
        report.add(
            "from kill -9 to the next write, p90, ms",
            percentile(&mut outages_ms, 90),
        );
        report.add(
            "from kill -9 to the next write, longest, ms",
            percentile(&mut outages_ms, 100),
        );
    }
    Ok(())
}

/// The time until a write that was sent after the kill is acknowledged. Fails if any acknowledged one is lost.
async fn kill_leader<S: Elects>(system: &mut S, next_key: &Cell<u64>) -> Result<Duration> {
    let leader = system.leader().await?;
    let (pid, killed, outage) = (
        system.member(leader).pid(),
        Cell::new(None::<Instant>),
        Cell::new(None),
    );
    let (running, began) = (&*system, Instant::now());
    let write = async |writer: usize| {
        let (follower, mut acknowledged) = ((leader + 1 + writer % 2) % NODES, Vec::new());
        let mut connection = running.connect(follower).await?;
        while outage.get().is_none() && began.elapsed().as_secs() < 30 {
            let (key, killed) = (next_key.replace(next_key.get() + 1), killed.get());
            if let Ok(Ok(())) = timeout(ATTEMPT, connection.put(key)).await {
                acknowledged.push(key);
                outage.set(outage.get().or(killed.map(|at| at.elapsed())));
            } else {
                sleep(Duration::from_millis(5)).await;
                connection = running.connect(follower).await?;
            }
        }
        anyhow::Ok(acknowledged)
    };
    let kill = async {
        sleep(Duration::from_millis(200)).await;
        killed.set(Some(Instant::now()));
        nix::sys::signal::kill(pid, nix::sys::signal::SIGKILL)
    };
    let (written, signalled) = join(join_all((0..WRITERS).map(&write)), kill).await;
    signalled?;
    let keys = written.into_iter().collect::<Result<Vec<_>>>()?.concat();
    system.member(leader).start_again()?;
    wait::until("the node to be back", async || {
        system.settle(&mut system.connections(NODES).await?).await
    })
    .await?;
    let check = async |from: &mut S::Connection, n| {
        let key = keys[usize::try_from(n)?];
        ensure!(
            wait::until("a read", async || from.has(key).await).await?,
            "acknowledged key {key} is lost"
        );
        Ok(())
    };
    drive(
        &mut system.connections(CONNECTIONS).await?,
        Length::Requests(keys.len() as u64),
        check,
    )
    .await?;
    outage.get().context("no leader was elected")
}
