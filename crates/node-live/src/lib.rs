//! Live text: Yjs over WebSockets at `/live`, over `data`. See docs/develop/texts.md.
//!
//! | files | do |
//! |---|---|
//! | [`handshake`], [`credentials`], [`socket`], [`close`] | one connection: frames, bounds, why it ends |
//! | [`conversation`], [`message`] | what y-websocket and Hocuspocus say on it |
//! | [`rooms`], [`room`], [`outbox`], [`cursors`] | one open text: its writes, and who hears what |
// Proving that a connection's future is `Send` descends through the write path into openraft.
#![recursion_limit = "256"]
#![allow(
    missing_docs,
    reason = "what is public here is for the other crates of a node"
)]

mod close;
mod conversation;
mod credentials;
mod cursors;
mod handshake;
mod message;
mod outbox;
mod room;
mod rooms;
mod socket;

use std::sync::Arc;

use axum::{Router, routing};
use http::Method;

use atoll_api::openapi::Matter;

use self::rooms::Rooms;
use atoll_node_http::{Http, Mounted, Protocol, mount};

#[derive(Clone)]
pub struct Live {
    http: Http,
    rooms: Arc<Rooms>,
}

impl Live {
    pub fn new(http: Http) -> Live {
        let rooms = Arc::<Rooms>::default();
        let counted = Arc::downgrade(&rooms);
        http.data().metrics().add_observer(Arc::new(move |gauges| {
            if let Some(rooms) = counted.upgrade() {
                (gauges.live_connections, gauges.live_texts) = (rooms.connections(), rooms.texts());
            }
        }));
        Live { http, rooms }
    }

    pub fn mount(&self) -> Mounted {
        let routes = Router::new().route("/live/{*rest}", routing::get(handshake::serve));
        mount(self.clone(), routes, ())
    }
}

impl Protocol for Live {
    fn http(&self) -> &Http {
        &self.http
    }

    fn route(_: &str, path: &str) -> Option<&'static str> {
        Some(handshake::template(path))
    }

    fn matter(_: &str, _: &Method) -> Option<Matter> {
        Some(Matter::Data)
    }

    fn takes_strangers(_: &str, _: &str) -> bool {
        true
    }

    fn is_bounded(_: &str) -> bool {
        false
    }
}
