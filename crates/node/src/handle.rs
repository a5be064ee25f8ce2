//! A running node, for those who hold one in their process.

use std::ops::Deref;
use std::sync::Arc;

use atoll_node_region::node::LocalRegion;

/// A running node, shared. It answers as its part of the region does.
#[derive(Clone)]
pub struct Node(pub(crate) Arc<LocalRegion>);

impl Deref for Node {
    type Target = LocalRegion;

    fn deref(&self) -> &LocalRegion {
        &self.0
    }
}
