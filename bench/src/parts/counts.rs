//! What a write makes all servers do together, at 1 and 32 connections.
//!
//! `perf stat` counts system calls and context switches at nearly full speed. Callgrind counts instructions outside
//! the kernel; it slows nodes down, so timers weigh more and writes group differently.

use std::fs;

use anyhow::{Context as _, Result};

use crate::load::{CONNECTIONS, Length, Load};
use crate::options::{Options, Program};
use crate::process::Process;
use crate::report::Report;
use crate::site::Site;
use crate::systems::atoll::{Atoll, Shape};
use crate::systems::galera::Galera;
use crate::systems::pglogical::Pglogical;
use crate::systems::redis::Redis;
use crate::systems::{Peer, System};
use crate::usage;

pub(super) const FIGURES: [&str; 2] = ["calls", "instructions"];
const ALL_CALLS: &str = "raw_syscalls:sys_enter";
const ONE_CALL: &str = "syscalls:sys_enter_";
/// A counter for every call there is would take too many descriptors; the rest are reported as one.
const CALLS: &str = "futex epoll_*wait read write writev recvfrom sendto pread64 pwrite64 fdatasync fsync sched_yield madvise";

pub(super) async fn atoll(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    if options.wants("calls") {
        calls(
            &Atoll::start(program, options, Shape::USUAL).await?,
            options,
            report,
        )
        .await?;
    }
    if options.wants("instructions") {
        instructions(program, options, report).await?;
    }
    Ok(())
}

pub(super) async fn peer(peer: Peer, options: &Options, report: &mut Report) -> Result<()> {
    if !options.wants("calls") {
        return Ok(());
    }
    match peer {
        Peer::Pglogical | Peer::PglogicalSynced => {
            calls(
                &Pglogical::start(&options.data, peer).await?,
                options,
                report,
            )
            .await
        }
        Peer::Galera => calls(&Galera::start(&options.data).await?, options, report).await,
        Peer::Redis => calls(&Redis::start(&options.data).await?, options, report).await,
        Peer::Etcd | Peer::Rocksdb => Ok(()),
    }
}

async fn calls(system: &impl System, options: &Options, report: &mut Report) -> Result<()> {
    let mut load = Load::warmed(system).await?;
    for connections in [1, CONNECTIONS] {
        let site = Site::new(&options.data)?;
        let perf = attach(&site, system.servers()).await?;
        let writes = load
            .puts(connections, Length::Time(options.seconds))
            .await?
            .requests() as f64;
        for (name, count) in events(&perf.finish().await?)? {
            report.add(
                &figure(name, connections),
                (count / writes * 100.0).round() / 100.0,
            );
        }
    }
    load.verify().await
}

/// perf counts while its command runs: that says when it has begun, and ends with its input.
async fn attach(site: &Site, servers: &[Process]) -> Result<Process> {
    // Processes of connections that were just closed must be gone: perf refuses a pid that has ended.
    tokio::time::sleep(std::time::Duration::from_millis(200)).await;
    let pids: Vec<_> = usage::pids(servers)
        .iter()
        .map(ToString::to_string)
        .collect();
    let named: String = CALLS
        .split(' ')
        .map(|call| format!(",{ONE_CALL}{call}"))
        .collect();
    let arguments = format!(
        "stat -x , -e context-switches,{ALL_CALLS}{named} -p {} -- sh -c",
        pids.join(",")
    );
    let mut command = site.command("perf", &arguments);
    command.arg(": >counting; exec cat");
    let mut perf = Process::start(command)?;
    perf.ready(async || Ok(fs::metadata(site.path("counting"))?))
        .await?;
    Ok(perf)
}

fn events(output: &str) -> Result<Vec<(&str, f64)>> {
    let (mut events, mut all, mut named) = (Vec::new(), None, 0.0);
    for line in output.lines() {
        let [count, _, event, ..] = line.split(',').collect::<Vec<_>>()[..] else {
            continue;
        };
        let count: f64 = count
            .parse()
            .with_context(|| format!("perf says: {line}"))?;
        if event == ALL_CALLS {
            all = Some(count);
            events.push(("system calls", count));
        } else if let Some(call) = event.strip_prefix(ONE_CALL) {
            named += count;
            events.push((call, count));
        } else {
            events.push((event, count));
        }
    }
    events.push(("other calls", all.context("perf counted nothing")? - named));
    Ok(events)
}

async fn instructions(program: &Program, options: &Options, report: &mut Report) -> Result<()> {
    let store = Atoll::start(
        program,
        options,
        Shape {
            callgrind: true,
            ..Shape::USUAL
        },
    )
    .await?;
    let mut load = Load::warmed(&store).await?;
    for (dump, connections) in [(1, 1), (2, CONNECTIONS)] {
        control(&store, "zero").await?;
        load.puts(connections, Length::Requests(options.writes))
            .await?;
        control(&store, "dump").await?;
        let mut all = 0.0;
        for node in 0..store.servers().len() {
            let profile = fs::read_to_string(store.site.path(&format!("callgrind.{node}.{dump}")))?;
            let total = profile
                .lines()
                .find_map(|line| line.strip_prefix("totals: "));
            all += total.context("a profile has no total")?.parse::<f64>()?;
            if let Some(directory) = &options.profiles {
                fs::create_dir_all(directory)?;
                fs::write(
                    directory.join(format!("{}-at{connections}-node{node}.out", program.name)),
                    profile,
                )?;
            }
        }
        report.add(
            &figure("instructions", connections),
            all / options.writes as f64,
        );
    }
    load.verify().await
}

async fn control(store: &Atoll, action: &str) -> Result<()> {
    let tell = async |node: &Process| {
        let command = store
            .site
            .command("vgdb", &format!("--pid={} {action}", node.pid()));
        Process::start(command)?.finish().await
    };
    futures_util::future::try_join_all(store.servers().iter().map(tell))
        .await
        .map(drop)
}

fn figure(name: &str, connections: usize) -> String {
    let plural = if connections == 1 { "" } else { "s" };
    format!("a write, {connections} connection{plural}: {name}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_without_a_counter_are_the_remainder() {
        let output =
            "9,,raw_syscalls:sys_enter,5,100.00,,\n7,,syscalls:sys_enter_futex,5,100.00,,\n";
        assert_eq!(
            events(output).unwrap(),
            [("system calls", 9.0), ("futex", 7.0), ("other calls", 2.0)]
        );
    }

    #[test]
    fn a_counter_that_did_not_run_is_an_error() {
        assert!(events("<not counted>,,raw_syscalls:sys_enter,0,0,,").is_err());
    }
}
