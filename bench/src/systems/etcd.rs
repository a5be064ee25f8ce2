//! etcd: three members with their defaults, over gRPC.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::Request;
use hyper::client::conn::http2::{SendRequest, handshake};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message;
use tokio::net::TcpStream;

use super::{Connection, Elects, System};
use crate::data::{key, value};
use crate::process::Process;
use crate::site::{HOST, Site, ports};

pub(super) const SERVER: &str = "/usr/bin/etcd";
const MEMBERS: usize = 3;
/// A flag and a length stand before each message.
const PREFIX_BYTES: usize = 5;

pub(crate) struct Etcd {
    servers: Vec<Process>,
    ports: Vec<u16>,
    _site: Site,
}

impl Etcd {
    pub(crate) async fn start(parent: &Path) -> Result<Self> {
        let (site, peers, ports) = (Site::new(parent)?, ports(MEMBERS)?, ports(MEMBERS)?);
        let url = |port| format!("http://{HOST}:{port}");
        let all = Vec::from_iter((0..MEMBERS).map(|n| format!("m{n}={}", url(peers[n])))).join(",");
        let start = |n: usize| {
            let (peer, client) = (url(peers[n]), url(ports[n]));
            let arguments = format!(
                "--name m{n} --initial-cluster {all} --listen-peer-urls {peer} --initial-advertise-peer-urls {peer}
                 --listen-client-urls {client} --advertise-client-urls {client}"
            );
            Process::start(site.command(SERVER, &arguments))
        };
        let mut servers: Vec<_> = (0..MEMBERS).map(start).collect::<Result<_>>()?;
        for (server, &port) in servers.iter_mut().zip(&ports) {
            server
                .ready(async || Grpc::connect(port).await?.count().await)
                .await?;
        }
        Ok(Self {
            servers,
            ports,
            _site: site,
        })
    }
}

impl System for Etcd {
    type Connection = Grpc;

    fn servers(&self) -> &[Process] {
        &self.servers
    }

    async fn connect(&self, copy: usize) -> Result<Grpc> {
        Grpc::connect(self.ports[copy]).await
    }

    /// A member answers a read once it has all that was acknowledged.
    async fn settle(&self, copies: &mut [Grpc]) -> Result<()> {
        for copy in copies {
            copy.has(0).await?;
        }
        Ok(())
    }
}

impl Elects for Etcd {
    fn member(&mut self, copy: usize) -> &mut Process {
        &mut self.servers[copy]
    }

    async fn leads(&self, copy: usize) -> Result<bool> {
        let status: Status = self
            .connect(copy)
            .await?
            .call("Maintenance/Status", ())
            .await?;
        Ok(status.header.context("no header")?.member == status.leader)
    }
}

pub(crate) struct Grpc(SendRequest<Full<Bytes>>);

impl Grpc {
    async fn connect(port: u16) -> Result<Self> {
        let stream = TcpStream::connect((HOST, port)).await?;
        stream.set_nodelay(true)?;
        let (sender, connection) = handshake(TokioExecutor::new(), TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        Ok(Self(sender))
    }

    async fn call<T: Message + Default>(
        &mut self,
        method: &str,
        message: impl Message,
    ) -> Result<T> {
        let mut body = vec![0];
        body.extend(u32::try_from(message.encoded_len())?.to_be_bytes());
        message.encode(&mut body)?;
        let request = Request::post(format!("http://{HOST}/etcdserverpb.{method}"))
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(body.into())?;
        let (head, body) = self.0.send_request(request).await?.into_parts();
        let body = body.collect().await?;
        let end = body.trailers().unwrap_or(&head.headers);
        ensure!(
            end.get("grpc-status").is_some_and(|status| status == "0"),
            "{method}: {end:?}"
        );
        Ok(T::decode(
            body.to_bytes().get(PREFIX_BYTES..).context("no message")?,
        )?)
    }
}

impl Connection for Grpc {
    async fn put(&mut self, number: u64) -> Result<()> {
        let (key, value) = (key(number), value(number));
        self.call("KV/Put", Put { key, value }).await
    }

    async fn has(&mut self, number: u64) -> Result<bool> {
        let one = Range {
            key: key(number),
            ..Range::default()
        };
        Ok(self.call::<Found>("KV/Range", one).await?.count == 1)
    }

    async fn count(&mut self) -> Result<u64> {
        let all = Range {
            key: "\0".into(),
            end: "\0".into(),
            only_counts: true,
        };
        Ok(self.call::<Found>("KV/Range", all).await?.count)
    }
}

#[derive(Message)]
struct Put {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(string, tag = "2")]
    value: String,
}

#[derive(Message)]
struct Range {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(string, tag = "2")]
    end: String,
    #[prost(bool, tag = "9")]
    only_counts: bool,
}

#[derive(Message)]
struct Found {
    #[prost(uint64, tag = "4")]
    count: u64,
}

#[derive(Message)]
struct Status {
    #[prost(message, optional, tag = "1")]
    header: Option<Header>,
    #[prost(uint64, tag = "4")]
    leader: u64,
}

#[derive(Message)]
struct Header {
    #[prost(uint64, tag = "2")]
    member: u64,
}
