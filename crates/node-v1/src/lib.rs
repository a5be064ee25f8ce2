//! HTTP v1, and the routes among nodes and regions: turns requests into core types, asks `Data` or the region, and turns
//! their answers into responses.
//!
//! [`router`] → [`forward`] (here, or at the region's leader) → one file a subject. What they share: [`head`] reads headers,
//! [`query`] the query, and [`session`] writes tokens.
//!
//! Everything is checked here, at the boundary, before it is proposed: nothing that is refused changes anything.
#![allow(
    missing_docs,
    reason = "what is public here is for the other crates of a node"
)]

mod access;
mod admin;
mod advice;
mod backups;
mod batch;
mod caller;
mod change_line;
mod changes;
mod compat;
mod condition;
mod conflicts;
mod differences;
pub mod expiry_export;
mod find;
mod forward;
mod head;
mod inspect;
mod ledger_row;
mod members;
mod page;
mod partitions;
mod preview;
mod probes;
mod query;
mod read;
mod read_many;
mod region_nodes;
mod replay;
mod reply;
mod router;
mod selection;
mod session;
mod settings;
mod settle;
mod shown;
mod signing_in;
mod state;
mod status;
mod text;
mod write;

use std::ops::Deref;
use std::sync::Arc;

use axum::response::Response;
use futures_util::future::BoxFuture;
use tokio::sync::Semaphore;

use atoll_core::revisions::Edit;
use atoll_node_data::Database;
use atoll_node_http::{Http, Refused};
use atoll_node_region::node::LocalRegion;

/// What a handler ends in.
type Answer = Result<Response, Refused>;

/// An operation on the document with this id.
pub type OnDocument<T> = fn(Database, String, T) -> BoxFuture<'static, Result<(), Refused>>;

/// What the resolution of a revision conflict needs from the CouchDB protocol.
#[derive(Clone, Copy)]
pub struct CouchDocuments {
    /// Runs the database's validators.
    pub validate: OnDocument<Vec<Edit>>,
    /// Validates and writes an edit whose JSON may have special members.
    pub write: OnDocument<Edit>,
}

/// What its handlers share. It alone of the protocols has the region, which it administers.
#[derive(Clone)]
pub struct V1(Arc<Shared>, Http);

struct Shared {
    node: Arc<LocalRegion>,
    last_read: session::LastRead,
    /// One permit. A declaration copies rules from the catalog, which another declaration must not change in the meantime.
    declaring: Semaphore,
    /// One permit. A comparison holds a chunk from every node, and a chunk can contain a value of the largest size.
    /// So can the list of differences.
    comparing: Semaphore,
    /// One permit. Advice holds a page of the ledger between its reads.
    advising: Semaphore,
    /// One permit. Listing the issuers parses every key set.
    listing_issuers: Semaphore,
    /// A request holds several copies of a conflict's values between its reads, so few requests may have large ones.
    large_conflicts: Arc<Semaphore>,
    documents: CouchDocuments,
    partitions: partitions::Isolated,
}

impl V1 {
    pub fn new(http: Http, node: Arc<LocalRegion>, documents: CouchDocuments) -> V1 {
        let last_read = session::LastRead::default();
        let declaring = Semaphore::new(1);
        V1(
            Arc::new(Shared {
                node,
                last_read,
                declaring,
                comparing: Semaphore::new(1),
                advising: Semaphore::new(1),
                listing_issuers: Semaphore::new(1),
                large_conflicts: Arc::new(Semaphore::new(settle::TURNS as usize)),
                documents,
                partitions: partitions::Isolated::default(),
            }),
            http,
        )
    }

    fn node(&self) -> &Arc<LocalRegion> {
        &self.0.node
    }
}

impl Deref for V1 {
    type Target = Http;

    fn deref(&self) -> &Http {
        &self.1
    }
}
