//! Bandwidth limits for simulated links: the `--wan-rate` argument, and the throttle that enforces it.

use std::num::NonZeroU64;
use std::str::FromStr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use atoll_api::manifest::{ByteSize, RegionName};
use tokio::time::Instant;

/// A limit for the links of one region, or for all links.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RateLimit {
    pub(crate) region: Option<RegionName>,
    pub(crate) bytes_per_second: NonZeroU64,
}

impl FromStr for RateLimit {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (region, rate) = match text.split_once('=') {
            Some((region, rate)) => {
                let region = region.parse::<RegionName>();
                (Some(region.map_err(|error| error.to_string())?), rate)
            }
            None => (None, text),
        };
        let bytes_per_second = rate
            .strip_suffix("bit")
            .or_else(|| rate.strip_suffix("bit/s"))
            .and_then(|quantity| quantity.parse::<ByteSize>().ok())
            .map(ByteSize::as_bytes)
            .filter(|bits| *bits >= 1000)
            .and_then(|bits| NonZeroU64::new(bits / 8))
            .ok_or("expected a rate of at least 1kbit, such as 64kbit, 1.5Mbit or ap=2Mbit")?;
        Ok(RateLimit {
            region,
            bytes_per_second,
        })
    }
}

/// One direction of a link. All connections over the link share it.
#[derive(Debug)]
pub(crate) struct Throttle {
    bytes_per_second: NonZeroU64,
    idle_at: Mutex<Instant>,
}

impl Throttle {
    pub(crate) fn new(bytes_per_second: NonZeroU64) -> Self {
        Throttle {
            bytes_per_second,
            idle_at: Mutex::new(Instant::now()),
        }
    }

    /// The bytes that the link carries in `time`, rounded up.
    pub(crate) fn bytes_in(&self, time: Duration) -> u32 {
        let bytes = (u128::from(self.bytes_per_second.get()) * time.as_millis()).div_ceil(1000);
        u32::try_from(bytes).unwrap_or(u32::MAX)
    }

    /// Queues bytes behind all earlier ones, and returns when they will have been sent.
    pub(crate) fn reserve(&self, now: Instant, bytes: usize) -> Instant {
        let seconds = bytes as f64 / self.bytes_per_second.get() as f64;
        let mut idle_at = self.idle_at.lock().unwrap_or_else(PoisonError::into_inner);
        *idle_at = now.max(*idle_at) + Duration::from_secs_f64(seconds);
        *idle_at
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_bits_per_second_and_need_the_unit() {
        for (text, bytes) in [("32kbit", 4000), ("ap=1.5Mbit/s", 187_500)] {
            let limit: RateLimit = text.parse().unwrap();
            assert_eq!(limit.bytes_per_second.get(), bytes);
        }
        for text in ["", "2M", "2MB", "0kbit", "8bit", "-1Mbit", "=1Mbit", "ap="] {
            assert!(text.parse::<RateLimit>().is_err(), "{text}");
        }
    }

    #[test]
    fn bytes_queue_and_idle_time_allows_no_burst() {
        let throttle = Throttle::new(NonZeroU64::new(1000).unwrap());
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        assert_eq!(throttle.reserve(at(0), 2000), at(2));
        assert_eq!(throttle.reserve(at(1), 1000), at(3));
        assert_eq!(throttle.reserve(at(60), 1000), at(61));
    }
}
