//! How many regions, how many nodes in each, and the links between all of them.

/// Names of regions, as many as a run can have.
const REGIONS: [&str; 7] = ["eu", "us", "ap", "sa", "af", "au", "me"];

/// Most regions of a run.
pub const REGIONS_MAX: usize = REGIONS.len();

/// Regions, and nodes in each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shape {
    /// Regions.
    pub regions: usize,
    /// Nodes of each.
    pub nodes: usize,
}

/// A node, by the places of its region and its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct NodeId {
    pub(crate) region: usize,
    pub(crate) place: usize,
}

/// The connections from the nodes of a region to one node, which share a proxy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Link {
    pub(crate) from: usize,
    pub(crate) to: NodeId,
}

/// The name of a region.
pub(crate) fn region_name(region: usize) -> &'static str {
    REGIONS[region]
}

impl NodeId {
    pub(crate) fn name(self) -> String {
        format!("{}-{}", region_name(self.region), self.place)
    }
}

impl Shape {
    pub(crate) fn node_ids(self) -> Vec<NodeId> {
        (0..self.regions)
            .flat_map(|region| (0..self.nodes).map(move |place| NodeId { region, place }))
            .collect()
    }

    /// Every way on which nodes meet.
    pub(crate) fn links(self) -> Vec<Link> {
        let mut links = Vec::new();
        for to in self.node_ids() {
            let sources = (0..self.regions).filter(|from| *from != to.region || self.nodes > 1);
            links.extend(sources.map(|from| Link { from, to }));
        }
        links
    }

    /// The links that cross a region's border.
    pub(crate) fn links_of_region(self, of: usize) -> Vec<usize> {
        let crosses = |link: &Link| (link.from == of) != (link.to.region == of);
        let links = self.links().into_iter().enumerate();
        links
            .filter(|(_, link)| crosses(link))
            .map(|(i, _)| i)
            .collect()
    }
}
