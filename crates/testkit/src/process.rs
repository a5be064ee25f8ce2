//! One `atoll node` process: started, killed, frozen, stopped in order, and never left behind.

use std::fs::OpenOptions;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use tokio::time::Instant;

const LOOK_AGAIN_AFTER: Duration = Duration::from_millis(10);

/// A process that can be started again and again with the same configuration. It ends when it is dropped.
///
/// Its methods fail with the system's error. Signals to one that does not run do nothing.
#[derive(Debug)]
pub struct Process {
    program: PathBuf,
    config: PathBuf,
    log: PathBuf,
    has_own_group: bool,
    child: Option<Child>,
}

impl Process {
    /// A node that does not run yet. What it prints is appended to `log`.
    #[must_use]
    pub fn new(program: PathBuf, config: PathBuf, log: PathBuf) -> Process {
        Process {
            program,
            config,
            log,
            has_own_group: false,
            child: None,
        }
    }

    /// Ctrl-C does not reach it: for a caller that handles the signal, and ends its nodes itself.
    #[must_use]
    pub fn in_own_group(mut self) -> Process {
        self.has_own_group = true;
        self
    }

    /// Starts it, unless it runs.
    pub fn start(&mut self) -> io::Result<()> {
        self.start_with(&[])
    }

    /// The same, with more variables in its environment.
    pub fn start_with(&mut self, variables: &[(String, String)]) -> io::Result<()> {
        if self.child.is_some() {
            return Ok(());
        }
        let log = OpenOptions::new()
            .create(true)
            .append(true)
            .open(&self.log)?;
        let mut command = Command::new(&self.program);
        command
            .arg("node")
            .arg("--config")
            .arg(&self.config)
            .env("NO_COLOR", "1")
            .envs(variables.iter().cloned())
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log);
        if self.has_own_group {
            command.process_group(0);
        }
        self.child = Some(command.spawn()?);
        Ok(())
    }

    /// Its id, from its start until it is killed or stopped.
    #[must_use]
    pub fn id(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// Ends it as a crash would.
    pub fn kill(&mut self) -> io::Result<()> {
        if let Some(mut child) = self.child.take() {
            child.kill()?; // SIGKILL
            child.wait()?;
        }
        Ok(())
    }

    /// It does nothing from now on, and does not know.
    pub fn freeze(&self) -> io::Result<()> {
        self.signal("STOP")
    }

    /// It goes on where it was frozen.
    pub fn thaw(&self) -> io::Result<()> {
        self.signal("CONT")
    }

    /// Asks it to stop, and answers with how it ended, if it ran. One that goes on for longer is killed, which is an error.
    pub async fn stop(&mut self, within: Duration) -> io::Result<Option<ExitStatus>> {
        self.signal("TERM")?;
        let started = Instant::now();
        while let Some(child) = &mut self.child {
            if let Some(status) = child.try_wait()? {
                self.child = None;
                return Ok(Some(status));
            }
            if started.elapsed() > within {
                self.kill()?;
                let what = format!("it was told to stop and went on for {within:?}");
                return Err(io::Error::other(what));
            }
            tokio::time::sleep(LOOK_AGAIN_AFTER).await;
        }
        Ok(None)
    }

    /// How it ended, if it did by itself.
    pub fn ended(&mut self) -> io::Result<Option<ExitStatus>> {
        self.child.as_mut().map_or(Ok(None), Child::try_wait)
    }

    /// Sends a signal such as `STOP`. By the shell: the standard library sends none but SIGKILL.
    pub fn signal(&self, name: &str) -> io::Result<()> {
        let Some(id) = self.id() else {
            return Ok(());
        };
        let order = format!("kill -s {name} {id}");
        let status = Command::new("/bin/sh").arg("-c").arg(&order).status()?;
        match status.success() {
            true => Ok(()),
            false => Err(io::Error::other(format!("`{order}` failed: {status}"))),
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.kill();
    }
}
