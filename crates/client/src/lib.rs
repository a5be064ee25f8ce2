//! Asks: the one HTTP caller, sessions, retries, region links.
//!
//! Nothing else in Atoll makes HTTP calls: timeouts, retries and headers live here.
//!
//! - [`Client`]: one region, by one or several of its servers, and all that HTTP v1 can be asked; `data`,
//!   `ledger`, `admin`, `access`, `backups`, `rules`, `couch` and `members` by topic
//! - [`Client::bound`]: one from the files of a Service Binding; `declaring`: users as manifests have them
//! - `compat`: unknown fields and enum values from a newer server
//! - [`Connection`]: one bare connection, for load generators
//! - [`Subscription`]: a snapshot of a collection, and then its changes
//! - [`Session`]: all that a client has seen
//! - [`NodeClient`]: calls from one node to another; `progress` and `wide_area`: their timeouts on slow links
//! - [`Network`]: how connections are made
//! - [`Dialer`]: plainly or by TLS; [`tls`]: certificates
//! - [`listen`]: the other end, for nodes and the operator
//! - [`link`]: the long-lived stream between two regions
//! - `Web`: calls of servers that are not nodes; a default feature
//! - `otlp`: telemetry on its way to a collector; a default feature

mod access;
mod admin;
mod attempts;
mod backups;
mod binding;
mod body;
mod client;
mod compat;
mod connection;
mod couch;
mod data;
mod declaring;
mod dialer;
mod error;
mod inspection;
mod ledger;
pub mod link;
mod listening;
mod members;
mod moving;
mod network;
mod node_client;
mod options;
#[cfg(feature = "otlp")]
pub mod otlp;
#[doc(hidden)]
pub mod progress;
mod queries;
mod redirect;
mod request;
mod resend;
mod rules;
mod session;
mod stranded;
mod subscription;
mod texts;
pub mod tls;
mod waiting;
#[cfg(feature = "web")]
mod web;
mod wide_area;

#[doc(inline)]
pub use atoll_api::compat::UnknownValue;
pub use binding::BindingError;
pub use client::{Client, Settings};
pub use connection::{Connection, RawAnswer};
pub use data::{Changes, Content, Read};
pub use declaring::{AccessDeclaration, AccessDeclared, BindingOwner};
pub use dialer::{Dialer, WrongScheme};
pub use error::{ClientError, innermost};
pub use listening::listen;
pub use moving::{Moving, OnMove};
pub use network::{Dial, Dialing, Duplex, Network, Stream};
#[doc(hidden)]
pub use node_client::Transfer;
pub use node_client::{NodeAnswer, NodeClient};
pub use options::{ReadOptions, WriteOptions};
pub use session::Session;
pub use subscription::Subscription;
#[cfg(feature = "web")]
pub use web::{Web, WebError};
#[doc(hidden)]
pub use wide_area::WideAreaPath;

/// The earlier name of [`NodeClient`].
pub type PeerClient = NodeClient;
/// The earlier name of [`NodeAnswer`].
pub type PeerAnswer = NodeAnswer;

/// How we name ourselves to servers.
pub const USER_AGENT: &str = concat!("atoll/", env!("CARGO_PKG_VERSION"));
/// The same when one node asks how another is. Where there are no certificates, nothing else tells it from a client.
pub const NODE_AGENT: &str = concat!("atoll-node/", env!("CARGO_PKG_VERSION"));
