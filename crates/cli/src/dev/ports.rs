//! Who listens where: loopback ports that are free.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use atoll_api::manifest::StoreManifest;

use crate::failure::Failure;

/// Where ports are looked for when any will do: below those that systems give to outgoing connections, one
/// of which could take a port before its node has it.
const ANY: std::ops::Range<u16> = 10_000..30_000;
const ATTEMPTS_MAX: usize = 1000;
const PORTS_PER_STORE: usize = 100;

/// The first port of the store at `index`, or 0 for any free ports.
pub(crate) fn of_store(first: u16, index: usize) -> Result<u16, Failure> {
    if first == 0 {
        return Ok(0);
    }
    u16::try_from(usize::from(first) + index * PORTS_PER_STORE).map_err(|_| {
        Failure::usage("cannot allocate ports: the highest port is 65535")
            .help("choose a lower --port")
    })
}

/// Free loopback addresses for every node of every region: first each region's first node, in order, as if
/// it were alone; then the others.
pub(crate) fn of_nodes(
    first: u16,
    manifest: &StoreManifest,
) -> Result<Vec<Vec<SocketAddr>>, Failure> {
    let replicas = || {
        manifest
            .regions
            .iter()
            .map(|r| usize::from(r.replicas.get()))
    };
    let mut free = choose(first, replicas().sum())?.into_iter();
    let mut nodes: Vec<Vec<_>> = free
        .by_ref()
        .take(manifest.regions.len())
        .map(|a| vec![a])
        .collect();
    for (nodes, replicas) in nodes.iter_mut().zip(replicas()) {
        nodes.extend(free.by_ref().take(replicas - 1));
    }
    Ok(nodes)
}

/// Where a node speaks Redis' protocol: ten ports further, or as many tens as leave room for all nodes. Any port if that is taken,
/// or may be about to be.
pub(crate) fn of_redis(node: SocketAddr, manifest: &StoreManifest) -> SocketAddr {
    let nodes: u16 = manifest
        .regions
        .iter()
        .map(|region| u16::from(region.replicas.get()))
        .sum();
    let port = node.port().checked_add(nodes.next_multiple_of(10));
    SocketAddr::new(
        node.ip(),
        port.filter(|port| !ANY.contains(port) && listen(*port).is_ok())
            .unwrap_or(0),
    )
}

/// Free loopback addresses for `count` nodes, from `first` on, or any when that is 0.
pub(crate) fn choose(first: u16, count: usize) -> Result<Vec<SocketAddr>, Failure> {
    // All are held until all are found, so that no port is given out twice.
    let held = if first == 0 {
        any(count)?
    } else {
        following(first, count)?
    };
    let addresses: io::Result<Vec<_>> = held.iter().map(TcpListener::local_addr).collect();
    Ok(addresses?)
}

fn any(count: usize) -> Result<Vec<TcpListener>, Failure> {
    let mut held = Vec::with_capacity(count);
    for _ in 0..ATTEMPTS_MAX {
        if held.len() == count {
            return Ok(held);
        }
        held.extend(listen(rand::random_range(ANY)));
    }
    Err(Failure::new("no free ports were found").help("specify the first port with --port"))
}

fn following(first: u16, count: usize) -> Result<Vec<TcpListener>, Failure> {
    let too_many = || {
        let told =
            format!("cannot allocate {count} ports starting at {first}: the highest port is 65535");
        Failure::usage(told).help("choose a lower --port")
    };
    let port = |index| first.checked_add(u16::try_from(index).ok()?);
    let ports = (0..count).map(|index| port(index).ok_or_else(too_many));
    ports
        .map(|port| port.and_then(|port| listen(port).map_err(|error| taken(port, &error))))
        .collect()
}

fn listen(port: u16) -> io::Result<TcpListener> {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port))
}

fn taken(port: u16, error: &io::Error) -> Failure {
    let failure = Failure::new(format!("cannot listen on port {port}: {error}"));
    if error.kind() == io::ErrorKind::AddrInUse {
        failure.help(
            "another store may be running: stop that store, or choose other ports with --port (0 picks free ports)",
        )
    } else {
        failure.help("choose other ports with --port (0 picks free ports)")
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;

    #[test]
    fn any_ports_are_all_different() {
        let mut ports: Vec<_> = choose(0, 5).unwrap().iter().map(SocketAddr::port).collect();
        ports.sort_unstable();
        ports.dedup();
        assert_eq!(ports.len(), 5);
    }

    #[test]
    fn a_taken_port_is_named() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let port = listener.local_addr().unwrap().port();
        let told = choose(port, 1).unwrap_err().to_string();
        assert!(told.contains(&port.to_string()), "{told}");
        assert!(choose(65535, 2).is_err());
    }
}
