//! PostgreSQL with pglogical: two copies, each subscribed to the other.

use std::ops::Range;
use std::path::Path;

use anyhow::{Result, ensure};
use nix::sys::signal::Signal;
use tokio_postgres::{Client, NoTls, Statement};

use super::{Bulk, Connection, Ordered, Peer, System};
use crate::data::{key, value};
use crate::process::Process;
use crate::site::{HOST, Site, ports};
use crate::wait;

pub(super) const SERVER: &str = "/usr/lib/postgresql/15/bin/postgres";
pub(super) const LIBRARY: &str = "/usr/lib/postgresql/15/lib/pglogical.so";
const SAMPLE: &str = "/usr/share/postgresql/15/postgresql.conf.sample";
const SETTINGS: &str = "--unix_socket_directories= --shared_buffers=256MB --wal_level=logical
    --shared_preload_libraries=pglogical --track_commit_timestamp=on --pglogical.conflict_resolution=last_update_wins";
const TABLES: &str = "CREATE EXTENSION pglogical;
    CREATE TABLE pages (k text PRIMARY KEY, v text NOT NULL);
    CREATE TABLE marks (id uuid PRIMARY KEY DEFAULT gen_random_uuid())";

pub(crate) struct Pglogical {
    servers: Vec<Process>,
    ports: Vec<u16>,
    _site: Site,
}

pub(crate) struct Session {
    client: Client,
    put: Statement,
    get: Statement,
    read_many: Statement,
    page: Statement,
}

impl Pglogical {
    pub(crate) async fn start(parent: &Path, peer: Peer) -> Result<Self> {
        let (site, ports) = (Site::unprivileged(parent)?, ports(2)?);
        let plugin = plugin_setting()?;
        let mut servers = Vec::new();
        for &port in &ports {
            let arguments = format!("-D {port} -U bench --auth=trust --no-locale --no-sync");
            Process::start(site.command(Path::new(SERVER).with_file_name("initdb"), &arguments))?
                .finish()
                .await?;
            let arguments = format!(
                "-D {port} -h {HOST} -p {port} {SETTINGS} {plugin} {}",
                peer.durability()
            );
            // SIGQUIT lets it remove its shared memory.
            let mut server =
                Process::start(site.command(SERVER, &arguments))?.ended_by(Signal::SIGQUIT);
            let client = server.ready(async || client(port).await).await?;
            client.batch_execute(TABLES).await?;
            let publish = format!(
                "SELECT pglogical.create_node('n{port}', '{}');
                 SELECT pglogical.replication_set_add_all_tables('default', '{{public}}')",
                address(port)
            );
            client.batch_execute(&publish).await?;
            servers.push(server);
        }
        subscribe(&mut servers[0], ports[0], ports[1]).await?;
        subscribe(&mut servers[1], ports[1], ports[0]).await?;
        Ok(Self {
            servers,
            ports,
            _site: site,
        })
    }
}

impl System for Pglogical {
    type Connection = Session;

    fn servers(&self) -> &[Process] {
        &self.servers
    }

    async fn connect(&self, copy: usize) -> Result<Session> {
        let client = client(self.ports[copy]).await?;
        Ok(Session {
            put: client.prepare("INSERT INTO pages VALUES ($1, $2)").await?,
            get: client.prepare("SELECT v FROM pages WHERE k = $1").await?,
            read_many: client
                .prepare("SELECT k, v FROM pages WHERE k = ANY($1)")
                .await?,
            page: client
                .prepare("SELECT k, v FROM pages WHERE k >= $1 ORDER BY k LIMIT 100")
                .await?,
            client,
        })
    }

    /// Transactions are applied in commit order, so a mark arrives after all that came before it.
    async fn settle(&self, copies: &mut [Session]) -> Result<()> {
        for (from, to) in [(0, 1), (1, 0)] {
            let insert = "INSERT INTO marks DEFAULT VALUES RETURNING id::text";
            let mark: String = copies[from]
                .client
                .query_one(insert, &[])
                .await?
                .try_get(0)?;
            let target = &copies[to].client;
            let select = target
                .prepare("SELECT FROM marks WHERE id::text = $1")
                .await?;
            wait::until("pglogical to apply", async || {
                Ok(target.query_one(&select, &[&mark]).await?)
            })
            .await?;
        }
        Ok(())
    }
}

impl Connection for Session {
    async fn put(&mut self, number: u64) -> Result<()> {
        self.client
            .execute(&self.put, &[&key(number), &value(number)])
            .await?;
        Ok(())
    }

    async fn has(&mut self, number: u64) -> Result<bool> {
        Ok(self
            .client
            .query_opt(&self.get, &[&key(number)])
            .await?
            .is_some())
    }

    async fn count(&mut self) -> Result<u64> {
        let row = self
            .client
            .query_one("SELECT count(*) FROM pages", &[])
            .await?;
        Ok(row.try_get::<_, i64>(0)?.try_into()?)
    }
}

impl Bulk for Session {
    async fn put_many(&mut self, numbers: Range<u64>) -> Result<()> {
        let (keys, values): (Vec<_>, Vec<_>) = numbers.map(|n| (key(n), value(n))).unzip();
        let insert = "INSERT INTO pages SELECT * FROM unnest($1::text[], $2::text[])";
        self.client.execute(insert, &[&keys, &values]).await?;
        Ok(())
    }

    async fn read_many(&mut self, numbers: Range<u64>) -> Result<usize> {
        let keys: Vec<_> = numbers.map(key).collect();
        Ok(self.client.query(&self.read_many, &[&keys]).await?.len())
    }
}

impl Ordered for Session {
    async fn page(&mut self, start: u64) -> Result<usize> {
        Ok(self.client.query(&self.page, &[&key(start)]).await?.len())
    }
}

/// Newer releases want output plugins to be listed; older ones refuse the setting.
fn plugin_setting() -> Result<&'static str> {
    let sample = std::fs::read_to_string(SAMPLE)?;
    Ok(if sample.contains("output_plugin_libraries") {
        "--output_plugin_libraries=pglogical_output"
    } else {
        ""
    })
}

async fn subscribe(server: &mut Process, port: u16, source: u16) -> Result<()> {
    let client = client(port).await?;
    let create = format!(
        "SELECT pglogical.create_subscription('s{port}', '{}', synchronize_data := false, forward_origins := '{{}}')",
        address(source)
    );
    client.batch_execute(&create).await?;
    server
        .ready(async || {
            let select = "SELECT status FROM pglogical.show_subscription_status()";
            let status: String = client.query_one(select, &[]).await?.try_get(0)?;
            ensure!(status == "replicating", "the subscription is {status}");
            Ok(())
        })
        .await
}

async fn client(port: u16) -> Result<Client> {
    let (client, connection) = tokio_postgres::connect(&address(port), NoTls).await?;
    // It ends with the client, which also reports its errors.
    tokio::spawn(connection);
    Ok(client)
}

fn address(port: u16) -> String {
    format!("host={HOST} port={port} user=bench dbname=postgres")
}
