//! Redis: a single copy that syncs before it answers.

use std::ops::Range;
use std::path::Path;

use anyhow::Result;
use redis::aio::MultiplexedConnection;
use redis::cmd;

use super::{Bulk, Connection, Peer, Restart, System};
use crate::data::{key, value};
use crate::process::Process;
use crate::site::{HOST, Site, ports};

pub(super) const SERVER: &str = "/usr/bin/redis-server";

pub(crate) struct Redis {
    server: Process,
    client: redis::Client,
    _site: Site,
}

impl Redis {
    pub(crate) async fn start(parent: &Path) -> Result<Self> {
        let (site, port) = (Site::unprivileged(parent)?, ports(1)?[0]);
        let mut command = site.command(
            SERVER,
            &format!("--bind {HOST} --port {port} {}", Peer::Redis.durability()),
        );
        command.args(["--save", ""]);
        let mut server = Process::start(command)?;
        let client = redis::Client::open((HOST, port))?;
        server
            .ready(async || {
                client
                    .get_multiplexed_async_connection()
                    .await?
                    .count()
                    .await
            })
            .await?;
        Ok(Self {
            server,
            client,
            _site: site,
        })
    }
}

impl System for Redis {
    type Connection = MultiplexedConnection;

    fn servers(&self) -> &[Process] {
        std::slice::from_ref(&self.server)
    }

    async fn connect(&self, _: usize) -> Result<Self::Connection> {
        Ok(self.client.get_multiplexed_async_connection().await?)
    }

    async fn settle(&self, _: &mut [Self::Connection]) -> Result<()> {
        Ok(())
    }
}

impl Restart for Redis {
    fn restart(&mut self) -> Result<()> {
        self.server.start_again()
    }
}

impl Connection for MultiplexedConnection {
    async fn put(&mut self, number: u64) -> Result<()> {
        Ok(cmd("SET")
            .arg(key(number))
            .arg(value(number))
            .exec_async(self)
            .await?)
    }

    async fn has(&mut self, number: u64) -> Result<bool> {
        let value: Option<String> = cmd("GET").arg(key(number)).query_async(self).await?;
        Ok(value.is_some())
    }

    async fn count(&mut self) -> Result<u64> {
        Ok(cmd("DBSIZE").query_async(self).await?)
    }
}

impl Bulk for MultiplexedConnection {
    async fn put_many(&mut self, numbers: Range<u64>) -> Result<()> {
        let pairs: Vec<_> = numbers.map(|n| (key(n), value(n))).collect();
        Ok(cmd("MSET").arg(pairs).exec_async(self).await?)
    }

    async fn read_many(&mut self, numbers: Range<u64>) -> Result<usize> {
        let keys: Vec<_> = numbers.map(key).collect();
        let values: Vec<Option<String>> = cmd("MGET").arg(keys).query_async(self).await?;
        Ok(values.iter().flatten().count())
    }
}
