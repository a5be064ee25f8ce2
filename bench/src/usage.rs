//! What servers have used: CPU time and memory.

use std::fs;
use std::time::Duration;

use anyhow::{Context as _, Result};
use nix::time::clock_getcpuclockid;
use nix::unistd::Pid;

use crate::process::{Process, family, stat};

const TICKS_PER_SECOND: f64 = 100.0;

/// Of the servers and their descendants.
pub(crate) fn pids(servers: &[Process]) -> Vec<Pid> {
    servers
        .iter()
        .flat_map(|server| family(server.pid()))
        .collect()
}

/// User and kernel time of all threads, by exact clocks. Only children that have ended are known in ticks.
pub(crate) fn cpu_seconds(servers: &[Process]) -> f64 {
    let of = |pid| {
        let own = Duration::from(clock_getcpuclockid(pid).ok()?.now().ok()?);
        let ended_ticks = stat(pid, 16)? + stat(pid, 17)?;
        Some(own.as_secs_f64() + f64::from(ended_ticks) / TICKS_PER_SECOND)
    };
    pids(servers).into_iter().filter_map(of).sum()
}

/// The most resident memory that any one of them has had.
pub(crate) fn peak_megabytes(servers: &[Process]) -> Result<f64> {
    servers.iter().try_fold(0.0, |most: f64, server| {
        let status = fs::read_to_string(format!("/proc/{}/status", server.pid()))?;
        let mut words = status
            .split_whitespace()
            .skip_while(|word| *word != "VmHWM:");
        let kibibytes: f64 = words.nth(1).context("a server has ended")?.parse()?;
        Ok(most.max(kibibytes * 1024.0 / 1e6))
    })
}

/// Has the peak begin again; answers with the resident memory now.
pub(crate) fn forget_peak(server: &Process) -> Result<f64> {
    fs::write(format!("/proc/{}/clear_refs", server.pid()), "5")?;
    peak_megabytes(std::slice::from_ref(server))
}

/// Waits until flushes, compactions and checkpoints have ended, for ten minutes at most.
pub(crate) async fn until_idle(servers: &[Process]) {
    for _ in 0..1200 {
        let before = cpu_seconds(servers);
        tokio::time::sleep(Duration::from_millis(500)).await;
        if cpu_seconds(servers) - before < 0.1 {
            return;
        }
    }
}
