//! The simulated wide-area network of a local store: proxies that add latency and limit bandwidth.
//!
//! All regions use the same addresses. Each region dials through its own [`Network`], which picks the proxy for the pair of regions.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use atoll_api::manifest::RegionName;
use atoll_client::{Dial, Dialing, Duplex, Network};

use super::proxy::{Proxy, Throttles};
use super::rate::{RateLimit, Throttle};

/// The network of one store. Its proxies end when the store and all of its nodes are dropped.
#[derive(Clone)]
pub(crate) struct Wan(Arc<Mutex<Links>>);

#[derive(Default)]
struct Links {
    round_trip: Option<Duration>,
    limits: Vec<RateLimit>,
    regions: BTreeMap<SocketAddr, RegionName>,
    /// By source and target.
    throttles: BTreeMap<(RegionName, RegionName), Arc<Throttle>>,
    /// By caller and node.
    proxies: BTreeMap<(RegionName, SocketAddr), Proxy>,
}

impl Wan {
    pub(crate) fn new(round_trip: Option<Duration>, limits: Vec<RateLimit>) -> Self {
        Wan(Arc::new(Mutex::new(Links {
            round_trip,
            limits,
            ..Links::default()
        })))
    }

    /// Registers the addresses of a region's nodes. Call this before the nodes start.
    pub(crate) fn add(&self, region: &RegionName, nodes: &[SocketAddr]) {
        let mut links = self.links();
        // A removed region may have had these ports.
        links.proxies.retain(|(_, node), _| !nodes.contains(node));
        links
            .regions
            .extend(nodes.iter().map(|node| (*node, region.clone())));
    }

    /// The network for the nodes of `region`.
    pub(crate) fn network(&self, region: &RegionName) -> Network {
        let links = self.links();
        if links.round_trip.is_none() && links.limits.is_empty() {
            return Network::Tcp;
        }
        Network::Other(Arc::new(Caller {
            wan: self.clone(),
            region: region.clone(),
        }))
    }

    fn links(&self) -> MutexGuard<'_, Links> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct Caller {
    wan: Wan,
    region: RegionName,
}

impl Dial for Caller {
    fn dial(&self, authority: &str) -> Dialing {
        let route = match authority.parse() {
            Ok(node) => self
                .wan
                .links()
                .route(&self.region, node)
                .map(|address| address.to_string()),
            Err(_) => Ok(authority.to_owned()),
        };
        Box::pin(async move {
            let route = route?;
            Ok(Box::new(Network::Tcp.connect(&route).await?) as Box<dyn Duplex>)
        })
    }
}

impl Links {
    /// The address at which `caller` reaches `node`.
    fn route(&mut self, caller: &RegionName, node: SocketAddr) -> io::Result<SocketAddr> {
        let Some(region) = self
            .regions
            .get(&node)
            .filter(|region| *region != caller)
            .cloned()
        else {
            return Ok(node);
        };
        let key = (caller.clone(), node);
        if let Some(proxy) = self.proxies.get(&key) {
            return Ok(proxy.address());
        }
        let throttles = Throttles {
            requests: self.throttle(caller, &region),
            responses: self.throttle(&region, caller),
        };
        if self.round_trip.is_none() && throttles.requests.is_none() {
            return Ok(node);
        }
        let any = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let delay = self.round_trip.unwrap_or_default() / 2;
        let proxy = Proxy::throttled(any, node, delay, throttles)?;
        Ok(self.proxies.entry(key).or_insert(proxy).address())
    }

    /// The lowest limit that covers either end applies.
    fn throttle(&mut self, from: &RegionName, to: &RegionName) -> Option<Arc<Throttle>> {
        let applies = |limit: &&RateLimit| {
            limit
                .region
                .as_ref()
                .is_none_or(|region| region == from || region == to)
        };
        let limits = self.limits.iter().filter(applies);
        let rate = limits.map(|limit| limit.bytes_per_second).min()?;
        let entry = self.throttles.entry((from.clone(), to.clone()));
        Some(Arc::clone(
            entry.or_insert_with(|| Arc::new(Throttle::new(rate))),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn regions() -> [RegionName; 3] {
        ["eu", "us", "ap"].map(|name| name.parse().unwrap())
    }

    #[test]
    fn each_direction_has_one_throttle_with_the_lowest_limit() {
        let limits = ["8Mbit", "ap=8kbit"].map(|text| text.parse::<RateLimit>().unwrap());
        let (wan, [eu, us, ap]) = (Wan::new(None, limits.to_vec()), regions());
        let [first, again, reverse, other] = [(&eu, &ap), (&eu, &ap), (&ap, &eu), (&eu, &us)]
            .map(|(from, to)| wan.links().throttle(from, to).unwrap());
        assert!(Arc::ptr_eq(&first, &again) && !Arc::ptr_eq(&first, &reverse));
        let rates = [first, reverse, other].map(|one| one.bytes_in(Duration::from_secs(1)));
        assert_eq!(rates, [1000, 1000, 1_000_000]);
    }

    #[tokio::test]
    async fn the_limit_towards_an_added_region_depends_on_the_caller() {
        let (wan, [eu, us, ap]) = (Wan::new(None, vec!["ap=8kbit".parse().unwrap()]), regions());
        let node = SocketAddr::from((Ipv4Addr::LOCALHOST, 1));
        let route = |caller: &RegionName| wan.links().route(caller, node).unwrap();
        assert_eq!(route(&ap), node);
        wan.add(&us, &[node]);
        let proxy = route(&ap);
        assert_ne!(proxy, node);
        assert_eq!([&eu, &us, &ap].map(route), [node, node, proxy]);
    }
}
