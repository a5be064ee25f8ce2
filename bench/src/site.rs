//! Where a system runs: a temporary directory, a user, and ports on loopback.

use std::ffi::OsStr;
use std::net::TcpListener;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Context as _, Result};
use nix::unistd::{Uid, User, chown};
use tempfile::TempDir;

pub(crate) const HOST: &str = "127.0.0.1";

/// Removed when dropped: declare it after the processes that use it.
pub(crate) struct Site {
    directory: TempDir,
    user: Option<User>,
}

impl Site {
    pub(crate) fn new(parent: &Path) -> Result<Self> {
        let directory = TempDir::with_prefix_in("atoll-bench-", parent)?;
        Ok(Self {
            directory,
            user: None,
        })
    }

    /// For servers that must not run as root; root runs them as `nobody`.
    pub(crate) fn unprivileged(parent: &Path) -> Result<Self> {
        let mut site = Self::new(parent)?;
        if Uid::effective().is_root() {
            let user = User::from_name("nobody")?.context("there is no user `nobody`")?;
            chown(site.directory.path(), Some(user.uid), Some(user.gid))?;
            site.user = Some(user);
        }
        Ok(site)
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// A command that runs here. `arguments` are split at white space.
    pub(crate) fn command(&self, program: impl AsRef<OsStr>, arguments: &str) -> Command {
        let mut command = Command::new(program);
        command
            .args(arguments.split_whitespace())
            .current_dir(&self.directory);
        command
            .env("TMPDIR", self.directory.path())
            .env("LC_ALL", "C");
        if let Some(user) = &self.user {
            command.uid(user.uid.as_raw()).gid(user.gid.as_raw());
        }
        command
    }
}

/// Free ports below Linux's ephemeral range, where no outgoing connection takes them meanwhile.
pub(crate) fn ports(count: usize) -> Result<Vec<u16>> {
    static TRIED: AtomicU32 = AtomicU32::new(0);
    let next = |_| {
        let offset = std::process::id() * 101 + TRIED.fetch_add(1, Ordering::Relaxed);
        let port = u16::try_from(20_000 + offset % 10_000).ok()?;
        TcpListener::bind((HOST, port)).ok().map(|_| port)
    };
    (0..count)
        .map(|_| (0..10_000).find_map(next).context("no port is free"))
        .collect()
}
