//! What is measured: one file a system, and here what they have in common. Keys are numbers, as in `data`.

pub(crate) mod atoll;
pub(crate) mod atoll_requests;
pub(crate) mod etcd;
pub(crate) mod galera;
pub(crate) mod pglogical;
pub(crate) mod redis;
pub(crate) mod rocksdb;

use std::ops::Range;
use std::path::Path;

use anyhow::{Context as _, Result};
use futures_util::future::try_join_all;

use crate::process::Process;
use crate::wait;

/// Running servers, each with a copy of the data.
pub(crate) trait System {
    type Connection: Connection;

    /// One for each copy.
    fn servers(&self) -> &[Process];

    /// Copies 0 and 1 are in different regions, if there are several.
    async fn connect(&self, copy: usize) -> Result<Self::Connection>;

    /// Waits until every copy has all that was acknowledged. Takes a connection to each.
    async fn settle(&self, copies: &mut [Self::Connection]) -> Result<()>;

    /// So many connections, dealt out over the copies.
    async fn connections(&self, count: usize) -> Result<Vec<Self::Connection>> {
        try_join_all((0..count).map(|n| self.connect(n % self.servers().len()))).await
    }
}

pub(crate) trait Connection {
    /// Writes a new key durably.
    async fn put(&mut self, number: u64) -> Result<()>;
    /// Reads a key's value, and says whether there is one.
    async fn has(&mut self, number: u64) -> Result<bool>;
    /// The keys in this copy.
    async fn count(&mut self) -> Result<u64>;
}

/// Many keys with one request.
pub(crate) trait Bulk {
    async fn put_many(&mut self, numbers: Range<u64>) -> Result<()>;
    /// Returns how many it found.
    async fn read_many(&mut self, numbers: Range<u64>) -> Result<usize>;
}

pub(crate) trait Ordered {
    /// Reads up to 100 keys with their values, from this one on. Returns how many.
    async fn page(&mut self, start: u64) -> Result<usize>;
}

pub(crate) trait Restart {
    /// Kills all servers with SIGKILL, and starts them without waiting for them.
    fn restart(&mut self) -> Result<()>;
}

/// Servers of which one leads.
pub(crate) trait Elects: System {
    fn member(&mut self, copy: usize) -> &mut Process;
    async fn leads(&self, copy: usize) -> Result<bool>;

    async fn leader(&self) -> Result<usize> {
        wait::until("a leader", async || {
            let leading =
                try_join_all((0..self.servers().len()).map(|copy| self.leads(copy))).await?;
            leading
                .iter()
                .position(|leads| *leads)
                .context("nobody leads")
        })
        .await
    }
}

/// Another database, from Debian's packages.
#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Peer {
    /// With its default: what a copy applies is synced later
    Pglogical,
    /// Every copy syncs what it applies, as in Atoll
    PglogicalSynced,
    Galera,
    /// Only in the part `region`
    Etcd,
    Redis,
    /// Only batches
    Rocksdb,
}

impl Peer {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Pglogical => "pglogical",
            Self::PglogicalSynced => "pglogical-synced",
            Self::Etcd => "etcd",
            Self::Galera => "galera",
            Self::Redis => "redis",
            Self::Rocksdb => "rocksdb",
        }
    }

    pub(crate) fn missing_packages(self) -> Vec<&'static str> {
        let needs: &[_] = match self {
            Self::Pglogical | Self::PglogicalSynced => &[
                ("postgresql-15", pglogical::SERVER),
                ("postgresql-15-pglogical", pglogical::LIBRARY),
            ],
            Self::Galera => &[
                ("mariadb-server", galera::SERVER),
                ("galera-4", galera::LIBRARY),
            ],
            Self::Etcd => &[("etcd-server", etcd::SERVER)],
            Self::Redis => &[("redis-server", redis::SERVER)],
            Self::Rocksdb => &[("rocksdb-tools", rocksdb::PROGRAM)],
        };
        let missing = needs.iter().filter(|(_, file)| !Path::new(file).exists());
        missing.map(|(package, _)| *package).collect()
    }

    /// The settings that decide what is on disk, separated by spaces.
    pub(crate) fn durability(self) -> &'static str {
        match self {
            Self::Pglogical => {
                "--fsync=on --synchronous_commit=on --pglogical.synchronous_commit=off"
            }
            Self::PglogicalSynced => {
                "--fsync=on --synchronous_commit=on --pglogical.synchronous_commit=on"
            }
            Self::Galera => "--innodb-flush-log-at-trx-commit=1",
            Self::Etcd => "",
            Self::Redis => "--appendonly yes --appendfsync always",
            Self::Rocksdb => "--sync=1",
        }
    }
}
