//! A minimal RESP2 client for the simulated network.

use std::time::Duration;

use atoll_client::Stream;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

use super::store::REDIS_PORT;
use super::world::World;

const TIMEOUT: Duration = Duration::from_millis(1500);

#[derive(Debug, PartialEq)]
pub(super) enum Reply {
    /// All scalars of the reply, separated by spaces. Nil is empty.
    Value(String),
    Error(String),
    /// The connection closed or timed out, so the command may have run.
    Lost,
}

pub(super) struct Connection<'a> {
    world: &'a World,
    host: &'a str,
    stream: BufReader<Stream>,
}

impl<'a> Connection<'a> {
    /// Connects to any node of the region, and authenticates.
    pub(super) async fn open(world: &'a World, region: usize) -> Option<Connection<'a>> {
        let host = &world.pick(world.store.hosts_in(region)).name;
        let stream = world
            .client_network()
            .connect(&format!("{host}:{REDIS_PORT}"))
            .await
            .ok()?;
        let mut connection = Connection {
            world,
            host,
            stream: BufReader::new(stream),
        };
        let credential = world.credential.borrow().clone();
        if let Some(token) = credential
            && connection.call(&format!("AUTH {token}")).await != Reply::Value("OK".into())
        {
            return None;
        }
        Some(connection)
    }

    /// Sends inline commands that are separated by `; `. Returns the first failure, or the last reply.
    pub(super) async fn call(&mut self, command: &str) -> Reply {
        let mut reply = Reply::Lost;
        for line in command.split("; ") {
            reply = match self
                .stream
                .write_all(format!("{line}\r\n").as_bytes())
                .await
            {
                Ok(()) => self.receive().await,
                Err(_) => Reply::Lost,
            };
            if !matches!(reply, Reply::Value(_)) {
                break;
            }
        }
        self.world.report.borrow_mut().operations += 1;
        self.world
            .log(&format!("{}: {command} -> {reply:?}", self.host));
        reply
    }

    pub(super) async fn receive(&mut self) -> Reply {
        let reply = tokio::time::timeout(TIMEOUT, self.parse()).await;
        reply.ok().flatten().unwrap_or(Reply::Lost)
    }

    /// The workload's values contain no line breaks.
    async fn parse(&mut self) -> Option<Reply> {
        let (mut scalars, mut remaining) = (Vec::new(), 1_usize);
        while remaining > 0 {
            remaining -= 1;
            match self.line().await?.split_at_checked(1)? {
                ("-", error) => return Some(Reply::Error(error.into())),
                ("$" | "*", "-1") => {}
                ("*", count) => remaining += count.parse::<usize>().ok()?,
                ("$", _) => scalars.push(self.line().await?),
                (_, scalar) => scalars.push(scalar.into()),
            }
        }
        Some(Reply::Value(scalars.join(" ")))
    }

    async fn line(&mut self) -> Option<String> {
        let mut line = String::new();
        self.stream.read_line(&mut line).await.ok()?;
        line.strip_suffix("\r\n").map(String::from)
    }
}
