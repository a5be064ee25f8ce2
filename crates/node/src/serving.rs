//! The protocols that a node speaks, and the listeners that it speaks them on.

use std::sync::Arc;

use atoll_node_access::Door;
use atoll_node_couch::Couch;
use atoll_node_data::Data;
use atoll_node_host::surroundings::Listener;
use atoll_node_http::{Bounds, Entrance, Http};
use atoll_node_live::Live;
use atoll_node_region::node::LocalRegion;
use atoll_node_v1::{CouchDocuments, V1};

/// All share one [`Data`] and one set of bounds.
pub(crate) struct Protocols {
    pub(crate) http: Http,
    v1: V1,
    couch: Couch,
    live: Live,
}

impl Protocols {
    pub(crate) fn new(region: &Arc<LocalRegion>, data: Data, bounds: Bounds) -> Protocols {
        let http = Http::new(data, region.host().tls.clone(), bounds);
        let documents = CouchDocuments {
            validate: |database, id, edits| {
                Box::pin(atoll_node_couch::validate_edits(database, id, edits))
            },
            write: |database, id, edit| {
                Box::pin(atoll_node_couch::write_document(database, id, edit))
            },
        };
        Protocols {
            v1: V1::new(http.clone(), Arc::clone(region), documents),
            couch: Couch::new(http.clone()),
            live: Live::new(http.clone()),
            http,
        }
    }

    pub(crate) fn at(&self, listener: Listener, door: Door, is_for_nodes: bool) -> Entrance {
        Entrance {
            protocols: vec![
                self.couch.mount(),
                self.live.mount(),
                crate::console::Console(self.http.clone()).mount(),
                self.v1.mount(&door),
            ],
            listener,
            door,
            is_for_nodes,
        }
    }
}
