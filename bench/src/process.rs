//! A child process that ends, with its descendants, when it is dropped.

use std::fs;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::NamedTempFile;

use crate::wait;

pub(crate) struct Process {
    command: Command,
    child: Child,
    output: NamedTempFile,
    last_signal: Signal,
}

impl Process {
    /// Starts it in a group of its own, which the terminal's Ctrl-C does not reach.
    pub(crate) fn start(mut command: Command) -> Result<Self> {
        let output = NamedTempFile::with_prefix("atoll-bench-")?;
        command.process_group(0).stdin(Stdio::piped());
        command
            .stdout(output.as_file().try_clone()?)
            .stderr(output.as_file().try_clone()?);
        let child = command
            .spawn()
            .with_context(|| format!("cannot start {command:?}"))?;
        Ok(Self {
            command,
            child,
            output,
            last_signal: Signal::SIGKILL,
        })
    }

    /// For a server that would leave something behind if it were killed at once.
    pub(crate) fn ended_by(mut self, signal: Signal) -> Self {
        self.last_signal = signal;
        self
    }

    pub(crate) fn pid(&self) -> Pid {
        Pid::from_raw(self.child.id().cast_signed())
    }

    /// Tries until it succeeds or the process ends. An error quotes the process.
    pub(crate) async fn ready<T>(
        &mut self,
        mut attempt: impl AsyncFnMut() -> Result<T>,
    ) -> Result<T> {
        let outcome = wait::until("a process to be ready", async || {
            match self.child.try_wait()? {
                Some(_) => Ok(None),
                None => attempt().await.map(Some),
            }
        })
        .await;
        outcome
            .and_then(|value| value.context("it ended"))
            .with_context(|| self.last_words())
    }

    /// Closes its input, waits for its success, and returns what it printed.
    pub(crate) async fn finish(mut self) -> Result<String> {
        drop(self.child.stdin.take());
        let status = wait::until("a process to end", async || {
            self.child.try_wait()?.context("it still runs")
        })
        .await;
        ensure!(
            status.with_context(|| self.last_words())?.success(),
            self.last_words()
        );
        Ok(fs::read_to_string(&self.output)?)
    }

    /// For its next starts.
    pub(crate) fn set_variable(&mut self, name: &str, value: &str) {
        self.command.env(name, value);
    }

    pub(crate) fn start_again(&mut self) -> Result<()> {
        self.kill();
        self.child = self.command.spawn()?;
        Ok(())
    }

    pub(crate) fn kill(&mut self) {
        if self.runs() {
            // Stopped, it starts no more children. Errors say only that a process is gone already.
            let _ = kill(self.pid(), Signal::SIGSTOP);
            for pid in family(self.pid()).into_iter().rev() {
                let _ = kill(pid, Signal::SIGKILL);
            }
            let _ = self.child.wait();
        }
    }

    fn runs(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    fn last_words(&self) -> String {
        let output = fs::read_to_string(&self.output).unwrap_or_default();
        let lines: Vec<_> = output.lines().collect();
        let last = lines[lines.len().saturating_sub(30)..].join("\n");
        format!("{} failed:\n{last}", self.command.get_program().display())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if self.last_signal != Signal::SIGKILL && self.runs() {
            let _ = kill(self.pid(), self.last_signal);
            for _ in (0..500).take_while(|_| self.runs()) {
                std::thread::sleep(Duration::from_millis(10));
            }
        }
        self.kill();
    }
}

/// A process and its descendants, parents first.
pub(crate) fn family(root: Pid) -> Vec<Pid> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let parents: Vec<(Pid, Pid)> = entries
        .filter_map(|entry| {
            let pid = Pid::from_raw(entry.file_name().to_str()?.parse().ok()?);
            Some((pid, Pid::from_raw(stat(pid, 4)?)))
        })
        .collect();
    let (mut family, mut next) = (vec![root], 0);
    while let Some(&member) = family.get(next) {
        family.extend(
            parents
                .iter()
                .filter(|(_, parent)| *parent == member)
                .map(|(child, _)| child),
        );
        next += 1;
    }
    family
}

/// A numeric field of `/proc/PID/stat`, numbered as in proc(5).
pub(crate) fn stat(pid: Pid, field: usize) -> Option<i32> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    stat.rsplit_once(") ")?
        .1
        .split(' ')
        .nth(field - 3)?
        .parse()
        .ok()
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_dropped_process_takes_its_children_along() -> Result<()> {
        let mut command = Command::new("sh");
        command.args(["-c", "sleep 200 & wait"]);
        let process = Process::start(command)?;
        let child = wait::until("the child", async || {
            family(process.pid()).get(1).copied().context("none yet")
        })
        .await?;
        drop(process);
        wait::until("its end", async || {
            ensure!(fs::read_link(format!("/proc/{child}/exe")).is_err());
            Ok(())
        })
        .await
    }
}
