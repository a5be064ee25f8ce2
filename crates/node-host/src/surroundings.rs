//! What a node stands on: network, disk, wall clock, threads, log. A simulator puts its own in the place of each.
//!
//! Chosen when a node starts and carried from there. The machine's are the default, and cost a match.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use tokio::net::TcpListener;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::Semaphore;

use atoll_api::node_config::NodeConfig;
use atoll_client::otlp::Outlet;
use atoll_client::{Duplex, Network, Stream};
use atoll_store::engine::Engine;

use crate::memory::Probe;

/// What a node stands on.
#[derive(Clone)]
pub struct Surroundings {
    /// How it connects to others.
    pub network: Network,
    /// How it is connected to; absent: by TCP.
    pub listen: Option<Arc<dyn Listen>>,
    /// Its disk; absent: RocksDB in the directory of its configuration.
    pub engine: Option<Arc<dyn Engine>>,
    /// A memory limit to plan with, instead of the limit of the process.
    pub memory_limit_bytes: Option<usize>,
    /// Measures the process, if it has a memory limit and runs only this node.
    pub memory_probe: Option<Probe>,
    /// Milliseconds since 1970.
    pub wall_ms: fn() -> u64,
    /// Where work that blocks is done.
    pub work: Work,
    /// Whether the runtime has an extra worker for this node to [reserve](crate::spare_worker).
    pub has_spare_worker: bool,
    /// Where the process says its log to, so that a collector may get it.
    pub logs: Outlet,
    /// Reads its configuration again, for a region that waits for a person before it begins.
    pub reread: Option<Arc<dyn Fn() -> Option<NodeConfig> + Send + Sync>>,
    /// Overrides for [`Surroundings::variable`], for nodes that share a process.
    pub variables: Vec<(String, String)>,
}

impl Surroundings {
    /// The value of an environment variable, which is empty if unset.
    pub fn variable(&self, name: &str) -> String {
        match self.variables.iter().rfind(|(one, _)| one == name) {
            Some((_, value)) => value.clone(),
            None => std::env::var_os(name)
                .unwrap_or_default()
                .to_string_lossy()
                .into_owned(),
        }
    }
}

/// Where work that blocks is done, such as long reads, flushes and syncs.
#[derive(Debug, Clone, Copy)]
pub enum Work {
    /// On threads of its own.
    Threads,
    /// Where it is asked for: with an engine in memory, and where the order of things must not depend on the
    /// machine's scheduler. The log is synced so long after it was appended to.
    InLine {
        /// How long the sync of a log takes.
        sync_after: fn() -> Duration,
    },
}

/// Makes listeners.
pub trait Listen: Send + Sync {
    /// Listens on `address`.
    ///
    /// # Errors
    /// As the network has them.
    fn listen(&self, address: SocketAddr) -> Answer<'_, io::Result<Box<dyn Accept>>>;
}

/// Takes connections.
pub trait Accept: Send + Sync {
    /// The next connection.
    fn accept(&self) -> Answer<'_, io::Result<Box<dyn Duplex>>>;
}

/// What [`Listen`] and [`Accept`] answer with, later.
pub type Answer<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Where connections come in.
pub enum Listener {
    Tcp(TcpListener),
    Other(Box<dyn Accept>),
}

impl Default for Surroundings {
    fn default() -> Self {
        Surroundings {
            reread: None,
            variables: Vec::new(),
            network: Network::Tcp,
            listen: None,
            engine: None,
            memory_limit_bytes: None,
            memory_probe: None,
            wall_ms: system_ms,
            work: Work::Threads,
            has_spare_worker: false,
            logs: Outlet::default(),
        }
    }
}

impl Surroundings {
    pub async fn bind(&self, address: SocketAddr) -> io::Result<Listener> {
        match &self.listen {
            None => atoll_client::listen(address).map(Listener::Tcp),
            Some(listen) => listen.listen(address).await.map(Listener::Other),
        }
    }
}

fn system_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    u64::try_from(since.unwrap_or_default().as_millis()).unwrap_or(u64::MAX)
}

impl Listener {
    /// The next connection, without Nagle's delay.
    pub async fn accept(&self) -> io::Result<Stream> {
        match self {
            Listener::Tcp(listener) => {
                let (stream, _) = listener.accept().await?;
                if let Err(error) = stream.set_nodelay(true) {
                    tracing::debug!(%error, "cannot set TCP_NODELAY on a connection");
                }
                Ok(Stream::Tcp(stream))
            }
            Listener::Other(listener) => listener.accept().await.map(Stream::Other),
        }
    }

    /// Where it listens; another network than the system's listens where it was told to.
    pub fn address(&self, asked: SocketAddr) -> io::Result<SocketAddr> {
        match self {
            Listener::Tcp(listener) => listener.local_addr(),
            Listener::Other(_) => Ok(asked),
        }
    }
}

impl Work {
    /// Until when work that begins now may keep a thread from serving requests.
    pub fn deadline(self) -> Option<Instant> {
        const SHORT: Duration = Duration::from_millis(10);
        matches!(self, Work::Threads).then(|| Instant::now() + SHORT)
    }

    /// Does `work` where it is asked for, and has another thread serve requests meanwhile where there are several. That
    /// takes some microseconds.
    pub fn run_here<T>(self, work: impl FnOnce() -> T) -> T {
        let has_threads = || {
            let runtime = Handle::try_current().map(|runtime| runtime.runtime_flavor());
            matches!(runtime, Ok(RuntimeFlavor::MultiThread))
        };
        match self {
            Work::Threads if has_threads() => tokio::task::block_in_place(work),
            Work::Threads | Work::InLine { .. } => work(),
        }
    }

    /// Like [`Work::run_here`], unless `work` processes so few bytes that switching threads is not worthwhile.
    pub fn run_sized<T>(self, bytes: usize, work: impl FnOnce() -> T) -> T {
        const SHORT_BYTES: usize = 64 << 10;
        if bytes <= SHORT_BYTES {
            work()
        } else {
            self.run_here(work)
        }
    }

    /// Like [`Work::run_here`] while `threads` has a permit. Otherwise `work` blocks the caller's thread, which bounds the threads
    /// and the memory of a burst.
    pub fn run_bounded<T>(self, threads: &Semaphore, work: impl FnOnce() -> T) -> T {
        match threads.try_acquire() {
            Ok(_permit) => self.run_here(work),
            Err(_) => work(),
        }
    }

    /// Does `work`, away from the threads that serve requests where there are others.
    ///
    /// # Errors
    /// When it panicked.
    pub async fn run<T, F>(self, work: F) -> io::Result<T>
    where
        T: Send + 'static,
        F: FnOnce() -> T + Send + 'static,
    {
        match self {
            Work::Threads => {
                let done = tokio::task::spawn_blocking(work).await;
                done.map_err(io::Error::other)
            }
            Work::InLine { .. } => Ok(work()),
        }
    }
}
