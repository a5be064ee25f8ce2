//! MariaDB with Galera: three copies that all take writes, without a binary log.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use mysql_async::prelude::Queryable as _;
use mysql_async::{Conn, OptsBuilder, Statement};

use super::{Connection, Peer, System};
use crate::data::{key, value};
use crate::process::Process;
use crate::site::{HOST, Site, ports};

pub(super) const SERVER: &str = "/usr/sbin/mariadbd";
pub(super) const LIBRARY: &str = "/usr/lib/galera/libgalera_smm.so";
const COPIES: usize = 3;
const INSTALL: &str = "--no-defaults --datadir=./0 --auth-root-authentication-method=normal --skip-test-db --skip-name-resolve";
const SETTINGS: &str = "--skip-name-resolve --log-warnings=1 --socket=socket --innodb-buffer-pool-size=256M --innodb-autoinc-lock-mode=2
    --binlog-format=ROW --wsrep-on=ON --wsrep-slave-threads=4 --wsrep-sst-method=rsync";
const TABLES: &str = "CREATE DATABASE bench;
    CREATE TABLE bench.pages (k VARBINARY(16) PRIMARY KEY, v VARBINARY(100) NOT NULL) ENGINE=InnoDB";
/// A read that first waits for all that the cluster has committed.
const CATCH_UP: &str =
    "SET wsrep_sync_wait = 1; SELECT 1 FROM mysql.db LIMIT 1; SET wsrep_sync_wait = 0";

pub(crate) struct Galera {
    servers: Vec<Process>,
    ports: Vec<u16>,
    _site: Site,
}

pub(crate) struct Session {
    client: Conn,
    put: Statement,
    get: Statement,
}

impl Galera {
    pub(crate) async fn start(parent: &Path) -> Result<Self> {
        let site = Site::unprivileged(parent)?;
        Process::start(site.command("/usr/bin/mariadb-install-db", INSTALL))?
            .finish()
            .await?;
        for copy in 1..COPIES {
            Process::start(site.command("mkdir", &copy.to_string()))?
                .finish()
                .await?;
        }
        let (group, ports) = (ports(COPIES)?, ports(COPIES)?);
        let mut servers = Vec::new();
        for (copy, &port) in ports.iter().enumerate() {
            let mut server = Process::start(command(&site, copy, port, &group)?)?;
            server.ready(async || synced(port).await).await?;
            servers.push(server);
        }
        client(ports[0]).await?.query_drop(TABLES).await?;
        for &port in &ports {
            client(port).await?.query_drop(CATCH_UP).await?;
        }
        Ok(Self {
            servers,
            ports,
            _site: site,
        })
    }
}

impl System for Galera {
    type Connection = Session;

    fn servers(&self) -> &[Process] {
        &self.servers
    }

    async fn connect(&self, copy: usize) -> Result<Session> {
        let mut client = client(self.ports[copy]).await?;
        Ok(Session {
            put: client.prep("INSERT INTO bench.pages VALUES (?, ?)").await?,
            get: client.prep("SELECT v FROM bench.pages WHERE k = ?").await?,
            client,
        })
    }

    async fn settle(&self, copies: &mut [Session]) -> Result<()> {
        for copy in copies {
            copy.client.query_drop(CATCH_UP).await?;
        }
        Ok(())
    }
}

impl Connection for Session {
    async fn put(&mut self, number: u64) -> Result<()> {
        Ok(self
            .client
            .exec_drop(&self.put, (key(number), value(number)))
            .await?)
    }

    async fn has(&mut self, number: u64) -> Result<bool> {
        let value: Option<Vec<u8>> = self.client.exec_first(&self.get, (key(number),)).await?;
        Ok(value.is_some())
    }

    async fn count(&mut self) -> Result<u64> {
        self.client
            .query_first("SELECT count(*) FROM bench.pages")
            .await?
            .context("no count")
    }
}

/// The first copy founds the cluster; each other one joins those before it.
fn command(site: &Site, copy: usize, port: u16, group: &[u16]) -> Result<Command> {
    let (own, transfer, snapshot) = (group[copy], ports(1)?[0], ports(1)?[0]);
    let earlier: Vec<_> = group[..copy]
        .iter()
        .map(|port| format!("{HOST}:{port}"))
        .collect();
    let arguments = format!(
        "--no-defaults --bind-address={HOST} --port={port} {SETTINGS} {} --wsrep-provider={LIBRARY}
         --wsrep-node-name=n{copy} --wsrep-node-address={HOST}:{own} --wsrep-cluster-address=gcomm://{}
         --wsrep-sst-receive-address={HOST}:{snapshot}
         --wsrep-provider-options=gmcast.listen_addr=tcp://{HOST}:{own};ist.recv_addr={HOST}:{transfer};gcs.fc_limit=256",
        Peer::Galera.durability(), earlier.join(","));
    let mut command = site.command(SERVER, &arguments);
    command.arg("--datadir").arg(site.path(&copy.to_string()));
    Ok(command)
}

async fn synced(port: u16) -> Result<()> {
    let show = "SHOW STATUS LIKE 'wsrep_local_state_comment'";
    let (_, state): (String, String) = client(port)
        .await?
        .query_first(show)
        .await?
        .context("no state")?;
    ensure!(state == "Synced", "it is {state}");
    Ok(())
}

async fn client(port: u16) -> Result<Conn> {
    let options = OptsBuilder::default()
        .ip_or_hostname(HOST)
        .tcp_port(port)
        .user(Some("root"))
        .prefer_socket(false);
    Ok(Conn::new(options).await?)
}
