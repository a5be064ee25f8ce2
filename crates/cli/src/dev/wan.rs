//! The simulated wide-area network of a local store: proxies that add latency and limit bandwidth.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use super::proxy::{Proxy, Throttles};
use super::rate::{RateLimit, Throttle};

/// The source and the target region of traffic. `None` is any caller of a shared address.
type Direction = [Option<String>; 2];

/// Owns the proxies, which end when it is dropped.
pub(crate) struct Wan {
    round_trip: Option<Duration>,
    limits: Vec<RateLimit>,
    throttles: BTreeMap<Direction, Arc<Throttle>>,
    proxies: Vec<Proxy>,
}

impl Wan {
    pub(crate) fn new(round_trip: Option<Duration>, limits: Vec<RateLimit>) -> Self {
        Wan {
            round_trip,
            limits,
            throttles: BTreeMap::new(),
            proxies: Vec::new(),
        }
    }

    /// The addresses at which `caller` reaches the `nodes` of `region`.
    ///
    /// A declared topology gives all regions the same addresses. Those have no `caller`, and their users share one limit.
    pub(crate) fn routes(
        &mut self,
        caller: Option<&str>,
        region: &str,
        nodes: &[SocketAddr],
    ) -> io::Result<Vec<SocketAddr>> {
        let throttles = Throttles {
            requests: self.throttle([caller, Some(region)]),
            responses: self.throttle([Some(region), caller]),
        };
        if self.round_trip.is_none() && throttles.requests.is_none() {
            return Ok(nodes.to_vec());
        }
        let any = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let delay = self.round_trip.unwrap_or_default() / 2;
        let mut routes = Vec::new();
        for node in nodes {
            let proxy = Proxy::throttled(any, *node, delay, throttles.clone())?;
            routes.push(proxy.address());
            self.proxies.push(proxy);
        }
        Ok(routes)
    }

    /// The lowest limit that covers either end applies.
    fn throttle(&mut self, ends: [Option<&str>; 2]) -> Option<Arc<Throttle>> {
        let direction: Direction = ends.map(|end| end.map(str::to_owned));
        let applies = |limit: &&RateLimit| {
            let region = limit.region.as_ref().map(ToString::to_string);
            region.is_none() || direction.contains(&region)
        };
        let limits = self.limits.iter().filter(applies);
        let rate = limits.map(|limit| limit.bytes_per_second).min()?;
        let entry = self.throttles.entry(direction);
        Some(Arc::clone(
            entry.or_insert_with(|| Arc::new(Throttle::new(rate))),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_direction_has_one_throttle_with_the_lowest_limit() {
        let limits = ["8Mbit", "ap=8kbit"].map(|text| text.parse::<RateLimit>().unwrap());
        let mut wan = Wan::new(None, limits.to_vec());
        let [first, again, reverse, other] =
            [["eu", "ap"], ["eu", "ap"], ["ap", "eu"], ["eu", "us"]]
                .map(|ends| wan.throttle(ends.map(Some)).unwrap());
        assert!(Arc::ptr_eq(&first, &again) && !Arc::ptr_eq(&first, &reverse));
        let rates = [first, reverse, other].map(|one| one.bytes_in(Duration::from_secs(1)));
        assert_eq!(rates, [1000, 1000, 1_000_000]);
    }
}
