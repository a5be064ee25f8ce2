//! Connections, bounds, bodies and refusals, for every protocol over HTTP. It knows no route.
//!
//! connection ([`server`]) → [`observe`] (admission, metrics) → [`authorize`] → the routes of a [`protocol`]. They read bodies
//! by [`body`], and [`problem`] is the one mapping of refusals. The answer goes back by [`sending`], which counts it until the
//! client has it.
//!
//! Between clients and nodes stand proxies, caches and browsers: [`unread`], [`other_site`], [`cors`] and [`sending`] are for them.
#![allow(
    missing_docs,
    reason = "what is public here is for the other crates of a node"
)]

pub mod activity;
pub mod authorize;
pub mod body;
pub mod bounds;
pub mod cookie;
mod cors;
pub mod event_source;
pub mod json;
pub mod media;
mod observe;
pub mod other_site;
pub mod path;
pub mod problem;
mod protocol;
mod quotes;
mod receipts;
pub mod sending;
pub mod serializing;
mod server;
pub mod session;
mod unread;
mod upgrade;

use std::sync::Arc;

use axum::response::Response;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use atoll_node_data::Data;
use atoll_node_host::tls::NodeTls;

pub use atoll_core::depth;

pub use self::body::UNCOUNTED_BYTES;
pub use self::bounds::BODY_TIMEOUT;
pub use self::bounds::Bounds;
pub use self::observe::method_name;
pub use self::problem::Refused;
pub use self::protocol::{Mounted, Protocol, mount};
pub use self::server::{Entrance, answer_while_starting, serve};
pub use self::upgrade::Upgrade;

/// What a handler ends in.
type Answer = Result<Response, Refused>;

/// What all requests of a node share, by whichever listener they come; and the data, for one caller.
#[derive(Clone)]
pub struct Http(Arc<Shared>, Data);

struct Shared {
    tls: Option<NodeTls>,
    bounds: Bounds,
    connections: Arc<Semaphore>,
    /// Cancelled when the node is about to stop: streams without an end then end.
    stopping: CancellationToken,
}

impl Http {
    pub fn new(data: Data, tls: Option<NodeTls>, bounds: Bounds) -> Http {
        let shared = Shared {
            tls,
            connections: Arc::new(Semaphore::new(bounds.connections)),
            bounds,
            stopping: CancellationToken::new(),
        };
        Http(Arc::new(shared), data)
    }

    pub fn data(&self) -> &Data {
        &self.1
    }

    /// One for each connection that the node takes on, by whichever protocol.
    pub fn places(&self) -> Arc<Semaphore> {
        Arc::clone(&self.0.connections)
    }

    pub fn has_tls(&self) -> bool {
        self.0.tls.is_some()
    }

    /// Cancelled when the node is about to stop.
    pub fn stopping(&self) -> &CancellationToken {
        &self.0.stopping
    }

    fn bounds(&self) -> &Bounds {
        &self.0.bounds
    }
}
