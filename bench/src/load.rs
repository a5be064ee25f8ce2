//! The load generator: one thread, and one request in flight on each connection. Any error ends the load.

use std::cell::Cell;
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use futures_util::future::try_join_all;

use crate::systems::{Bulk, Connection as _, System};
use crate::usage::cpu_seconds;

pub(crate) const CONNECTIONS: usize = 32;
pub(crate) const BATCH_ITEMS: u64 = 1000;
const BATCH_CONNECTIONS: usize = 6;

/// Open connections to a system, dealt out over its copies, and the keys that were put through them.
pub(crate) struct Load<'a, S: System> {
    pub(crate) system: &'a S,
    pub(crate) connections: Vec<S::Connection>,
    /// All keys below this number exist.
    pub(crate) keys: u64,
}

#[derive(Clone, Copy)]
pub(crate) enum Length {
    Time(Duration),
    Requests(u64),
}

/// What a load cost, until every copy had all of it.
pub(crate) struct Cost {
    /// Of each request.
    pub(crate) latencies_ms: Vec<f64>,
    pub(crate) cpu_seconds: f64,
    pub(crate) seconds: f64,
}

impl<'a, S: System> Load<'a, S> {
    pub(crate) async fn on(system: &'a S) -> Result<Self> {
        let connections = system.connections(CONNECTIONS).await?;
        Ok(Self {
            system,
            connections,
            keys: 0,
        })
    }

    /// With the costs of a first use behind it.
    pub(crate) async fn warmed(system: &'a S) -> Result<Self> {
        let mut load = Self::on(system).await?;
        load.puts(CONNECTIONS, Length::Requests(640)).await?;
        Ok(load)
    }

    /// Drives the first so many connections.
    pub(crate) async fn run<T>(
        &mut self,
        connections: usize,
        length: Length,
        request: impl AsyncFn(&mut S::Connection, u64) -> Result<T>,
    ) -> Result<Cost> {
        cost(
            self.system,
            drive(&mut self.connections[..connections], length, request),
        )
        .await
    }

    /// Each request puts a new key.
    pub(crate) async fn puts(&mut self, connections: usize, length: Length) -> Result<Cost> {
        let first = self.keys;
        let cost = self
            .run(connections, length, async |to, n| to.put(first + n).await)
            .await?;
        self.keys += cost.requests();
        Ok(cost)
    }

    /// Each request puts [`BATCH_ITEMS`] new keys.
    pub(crate) async fn batches(&mut self, length: Length) -> Result<Cost>
    where
        S::Connection: Bulk,
    {
        let first = self.keys;
        let batch = |n| -> Range<u64> { first + n * BATCH_ITEMS..first + (n + 1) * BATCH_ITEMS };
        let cost = self
            .run(BATCH_CONNECTIONS, length, async |to, n| {
                to.put_many(batch(n)).await
            })
            .await?;
        self.keys += cost.requests() * BATCH_ITEMS;
        Ok(cost)
    }

    /// Each request reads a key that exists.
    pub(crate) async fn gets(&mut self, length: Length) -> Result<Cost> {
        let keys = self.keys;
        self.run(CONNECTIONS, length, async |from, n| {
            ensure!(from.has(n % keys).await?, "a key is missing");
            Ok(())
        })
        .await
    }

    /// Fails unless every copy has as many keys as were acknowledged.
    pub(crate) async fn verify(&self) -> Result<()> {
        for copy in 0..self.system.servers().len() {
            let found = self.system.connect(copy).await?.count().await?;
            ensure!(
                found == self.keys,
                "copy {copy} has {found} of {} keys",
                self.keys
            );
        }
        Ok(())
    }
}

impl Cost {
    pub(crate) fn requests(&self) -> u64 {
        self.latencies_ms.len() as u64
    }

    pub(crate) fn per_core_second(&self) -> f64 {
        self.requests() as f64 / self.cpu_seconds
    }

    pub(crate) fn per_second(&self) -> f64 {
        self.requests() as f64 / self.seconds
    }
}

/// Measures `work`, which returns its latencies, and the replication that follows.
pub(crate) async fn cost(
    system: &impl System,
    work: impl Future<Output = Result<Vec<f64>>>,
) -> Result<Cost> {
    let mut copies = system.connections(system.servers().len()).await?;
    let (before, began) = (cpu_seconds(system.servers()), Instant::now());
    let latencies_ms = work.await?;
    system.settle(&mut copies).await?;
    let seconds = began.elapsed().as_secs_f64();
    Ok(Cost {
        latencies_ms,
        seconds,
        cpu_seconds: cpu_seconds(system.servers()) - before,
    })
}

/// Sends requests, numbered from 0, and returns their latencies in milliseconds.
pub(crate) async fn drive<C, T>(
    connections: &mut [C],
    length: Length,
    request: impl AsyncFn(&mut C, u64) -> Result<T>,
) -> Result<Vec<f64>> {
    let (next, began) = (Cell::new(0), Instant::now());
    let goes_on = || match length {
        Length::Time(time) => began.elapsed() < time,
        Length::Requests(requests) => next.get() < requests,
    };
    let one = async |connection: &mut C| {
        let mut latencies = Vec::new();
        while goes_on() {
            let sent = Instant::now();
            request(connection, next.replace(next.get() + 1)).await?;
            latencies.push(sent.elapsed().as_secs_f64() * 1e3);
        }
        anyhow::Ok(latencies)
    };
    Ok(try_join_all(connections.iter_mut().map(&one))
        .await?
        .concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn connections_share_the_numbers_without_gap_or_repeat() {
        let mut connections = [Vec::new(), Vec::new()];
        let request = async |sent: &mut Vec<u64>, n| {
            sent.push(n);
            tokio::task::yield_now().await;
            Ok(())
        };
        let latencies = drive(&mut connections, Length::Requests(5), request)
            .await
            .unwrap();
        assert_eq!(latencies.len(), 5);
        assert_eq!(connections, [vec![0, 2, 4], vec![1, 3]]);
    }
}
