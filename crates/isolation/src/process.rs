//! Starts, measures and kills one worker process.

use std::fs::{self, File};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::FileExt as _;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::time::{Duration, SystemTime};

use crate::supervision::CHECK_INTERVAL;
use crate::worker;

/// On Linux, this is the running executable even after its file was replaced or deleted.
const OWN_EXECUTABLE: &str = "/proc/self/exe";
/// Other environment variables can hold credentials.
const INHERITED: [&str; 3] = ["LD_LIBRARY_PATH", "LLVM_PROFILE_FILE", "TZ"];
/// The unit of CPU times in `/proc`.
const CLOCK_TICK: Duration = Duration::from_millis(10);

static EXECUTABLE_AT_START: OnceLock<Option<(PathBuf, SystemTime)>> = OnceLock::new();

/// Killed and reaped on drop.
pub(crate) struct Process {
    child: Child,
    pub(crate) socket: UnixStream,
    /// `None` on a system without `/proc`.
    status: Option<Arc<File>>,
}

impl Process {
    pub(crate) fn spawn() -> io::Result<Process> {
        let (socket, remote) = UnixStream::pair()?;
        socket.set_read_timeout(Some(CHECK_INTERVAL))?;
        socket.set_write_timeout(Some(CHECK_INTERVAL))?;
        let inherited = INHERITED
            .into_iter()
            .filter_map(|name| Some((name, std::env::var_os(name)?)));
        let child = Command::new(executable()?)
            .arg0(worker::NAME)
            .arg(worker::ARGUMENT)
            .arg(std::process::id().to_string())
            .env_clear()
            .envs(inherited)
            .stdin(OwnedFd::from(remote))
            .stdout(Stdio::null())
            // A panic message can quote users' data, which must stay out of the log.
            .stderr(Stdio::null())
            // Signals from the terminal are meant for the parent.
            .process_group(0)
            .spawn()?;
        let status: Option<Arc<File>> = track(&child);
        Ok(Process {
            child,
            socket,
            status,
        })
    }

    pub(crate) fn is_alive(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    /// Excludes the executable's pages, which the parent shares.
    pub(crate) fn resident_bytes(&self) -> Option<usize> {
        private_bytes(self.status.as_deref()?)
    }

    pub(crate) fn cpu_time(&self) -> Option<Duration> {
        cpu_time(&format!("/proc/{}/stat", self.child.id()))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The private memory of the calling process, without its workers. `None` on a system without `/proc`.
#[must_use]
pub fn own_resident_bytes() -> Option<usize> {
    private_bytes(&File::open("/proc/self/status").ok()?)
}

/// The private memory of all running and idle workers. 0 on a system without `/proc`.
#[must_use]
pub fn workers_resident_bytes() -> usize {
    let files: Vec<Arc<File>> = status_files().iter().filter_map(Weak::upgrade).collect();
    files.iter().filter_map(|file| private_bytes(file)).sum()
}

/// Opens a worker's status file. The worker counts towards [`workers_resident_bytes`] while the file is open.
fn track(child: &Child) -> Option<Arc<File>> {
    let status = Arc::new(File::open(format!("/proc/{}/status", child.id())).ok()?);
    let mut files = status_files();
    files.retain(|file| file.strong_count() > 0);
    files.push(Arc::downgrade(&status));
    Some(status)
}

fn status_files() -> MutexGuard<'static, Vec<Weak<File>>> {
    static FILES: Mutex<Vec<Weak<File>>> = Mutex::new(Vec::new());
    FILES.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(crate) fn thread_cpu_time() -> Option<Duration> {
    cpu_time("/proc/thread-self/stat")
}

fn cpu_time(path: &str) -> Option<Duration> {
    let stat = fs::read_to_string(path).ok()?;
    // `utime` and `stime` in proc_pid_stat(5).
    let times = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(2);
    times
        .map(|ticks| Some(CLOCK_TICK * ticks.parse::<u32>().ok()?))
        .sum()
}

fn private_bytes(status: &File) -> Option<usize> {
    let mut buffer = [0_u8; 4096];
    let length = status.read_at(&mut buffer, 0).ok()?;
    let status = std::str::from_utf8(&buffer[..length]).ok()?;
    let (_, rest) = status.split_once("RssAnon:")?;
    Some(rest.split_whitespace().next()?.parse::<usize>().ok()? << 10)
}

pub(crate) fn remember_executable() {
    EXECUTABLE_AT_START.get_or_init(executable_on_disk);
}

/// Never returns another version, whose results could differ.
fn executable() -> io::Result<PathBuf> {
    if fs::symlink_metadata(OWN_EXECUTABLE).is_ok() {
        return Ok(OWN_EXECUTABLE.into());
    }
    match (executable_on_disk(), EXECUTABLE_AT_START.get()) {
        (Some(now), Some(Some(at_start))) if now == *at_start => Ok(now.0),
        _ => Err(io::Error::other(
            "the executable was replaced; restart this node",
        )),
    }
}

fn executable_on_disk() -> Option<(PathBuf, SystemTime)> {
    let path = std::env::current_exe().ok()?;
    let modified = fs::metadata(&path).ok()?.modified().ok()?;
    Some((path, modified))
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use std::io::Read as _;

    use super::*;

    #[test]
    fn the_memory_of_a_worker_counts_until_the_worker_ends() {
        let mut child = Command::new("sh")
            .args(["-c", "text=$(printf %4000000s x); echo; read -r line"])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let _status = track(&child);
        child
            .stdout
            .take()
            .unwrap()
            .read_exact(&mut [0_u8])
            .unwrap();
        let running_bytes: usize = workers_resident_bytes();
        child.wait().unwrap();
        assert!(running_bytes > 2 << 20);
        assert_eq!(workers_resident_bytes(), 0);
    }
}
