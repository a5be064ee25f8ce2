//! Bounds of what clients may do: those of the format and of the protocol here, those of one node in its
//! configuration.

use std::time::Duration;

use atoll_node_host::config::NodeConfig;

/// Most operations of one batch.
pub const BATCH_OPERATIONS_MAX: usize = 10_000;
/// Deepest nesting of a JSON value.
pub const JSON_DEPTH_MAX: usize = 64;
/// Longest media type.
pub(crate) const MEDIA_TYPE_BYTES_MAX: usize = 255;
/// Names and values of all headers of a request.
pub const HEADERS_BYTES_MAX: usize = 32 << 10;
/// Most headers of a request.
pub(crate) const HEADERS_MAX: usize = 100;
/// What hyper buffers of a request's head before it answers 431 by itself.
pub(crate) const HEAD_BUFFER_BYTES: usize = 128 << 10;
/// Values in one answer: a page stops before, a read of many keys is refused beyond.
pub const ANSWER_BYTES_MAX: usize = 16 << 20;
/// HTTP/2 streams of one connection at once.
pub(crate) const STREAMS_MAX: u32 = 512;
/// From the end of a request's headers to the end of its body.
pub const BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// How long requests may take to end once the node is about to stop.
pub(crate) const DRAIN_TIMEOUT: Duration = Duration::from_secs(8);

/// One node's bounds.
#[derive(Debug, Clone)]
pub struct Bounds {
    /// Connections at once.
    pub connections: usize,
    /// Requests at once.
    pub requests: usize,
    /// From a request's first byte to the end of its headers.
    pub header_timeout: Duration,
    /// From the end of the headers to the end of the body.
    pub body_timeout: Duration,
    /// How long a connection may do nothing, or leave an answer lying there.
    pub idle_timeout: Duration,
}

impl Bounds {
    /// Those of a node with this configuration.
    pub fn of(config: &NodeConfig) -> Bounds {
        let limits = &config.limits;
        Bounds {
            connections: limits.connections,
            requests: 4096,
            header_timeout: Duration::from_secs(10),
            body_timeout: BODY_TIMEOUT,
            idle_timeout: Duration::from_secs(75),
        }
    }

    /// How often a connection looks whether it has outstayed.
    pub(crate) fn tick(&self) -> Duration {
        let shortest = self.header_timeout.min(self.idle_timeout);
        (shortest / 4).clamp(Duration::from_millis(20), Duration::from_secs(5))
    }
}
