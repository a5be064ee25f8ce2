//! HTTP v1: turns requests into core types, asks [`Data`] or the node, and turns their answers into responses.
//!
//! connection ([`server`]) → [`observe`] (admission, metrics, session header) → [`authorize`] → [`router`] → [`forward`]
//! (here, or at the region's leader) → one file a
//! subject: [`read`], [`page`], [`read_many`], [`mod@write`], [`text`], [`batch`], [`changes`], [`conflicts`], [`status`],
//! [`admin`], [`backups`], [`settings`], [`differences`], [`members`], [`probes`]. What they share: [`head`] reads headers, [`body`] bodies, [`path`] and [`query`]
//! the address; [`problem`] is the one mapping of refusals.
//!
//! Between clients and nodes stand proxies, caches and browsers: [`unread`], [`other_site`] and [`sending`] are for them.
//!
//! The answer goes back by [`sending`], which counts it until the client has it.
//!
//! Everything is checked here, at the boundary, before it is proposed: nothing that is refused changes
//! anything.

mod activity;
mod admin;
mod authorize;
mod backups;
mod batch;
pub(crate) mod body;
mod bounds;
mod changes;
mod condition;
mod conflicts;
mod depth;
mod differences;
mod find;
mod forward;
mod head;
pub(crate) mod json;
mod ledger_row;
mod media;
mod members;
mod observe;
pub(crate) mod other_site;
mod page;
pub(crate) mod path;
mod preview;
mod probes;
mod problem;
mod query;
mod read;
mod read_many;
mod region_nodes;
mod replay;
mod reply;
mod router;
mod sending;
mod server;
mod session;
mod settings;
mod shown;
mod state;
mod status;
mod text;
mod unread;
mod upgrade;
mod write;

use std::sync::Arc;

use axum::response::Response;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use crate::data::Data;
use crate::node::LocalRegion;

pub(crate) use self::body::UNCOUNTED_BYTES;
pub(crate) use self::bounds::BODY_TIMEOUT;
pub use self::bounds::Bounds;
pub(crate) use self::problem::Refused;
pub(crate) use self::server::{answer_while_starting, serve, serve_within};
pub(crate) use self::upgrade::Upgrade;

/// What a handler ends in.
type Answer = Result<Response, Refused>;

/// What all requests share.
#[derive(Clone)]
pub(crate) struct Http(Arc<Shared>);

struct Shared {
    data: Data,
    bounds: Bounds,
    /// Kibibytes of request bodies that may be held.
    bodies: Arc<Semaphore>,
    /// Kibibytes of answers that may be held for clients.
    answers: Arc<Semaphore>,
    /// Cancelled when the node is about to stop: streams without an end then end.
    stopping: CancellationToken,
    last_read: session::LastRead,
}

impl Http {
    fn new(node: Arc<LocalRegion>, bounds: Bounds, stopping: CancellationToken) -> Http {
        let bodies = Arc::new(Semaphore::new(bounds.body_memory_bytes / 1024));
        let answers = Arc::new(Semaphore::new(bounds.answer_memory_bytes / 1024));
        Http(Arc::new(Shared {
            data: Data::new(node),
            bounds,
            bodies,
            answers,
            stopping,
            last_read: session::LastRead::default(),
        }))
    }

    pub(crate) fn node(&self) -> &Arc<LocalRegion> {
        self.0.data.node()
    }

    pub(crate) fn data(&self) -> &Data {
        &self.0.data
    }

    /// Cancelled when the node is about to stop.
    pub(crate) fn stopping(&self) -> &CancellationToken {
        &self.0.stopping
    }

    fn bounds(&self) -> &Bounds {
        &self.0.bounds
    }
}
