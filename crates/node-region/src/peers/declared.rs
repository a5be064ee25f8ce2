//! What a node is told of the store's topology: by its file, until the log has one.

use atoll_core::RegionName;
use atoll_replication::message::Carries;
use atoll_replication::topology::{CheckedTopology, Topology};

use atoll_node_host::config::NodeConfig;

/// Which regions a region is to pull from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Declared {
    /// What follows from a topology, and from who lives.
    Topology(CheckedTopology),
    /// These, whatever happens: what the others are told is not known.
    Fixed(Vec<(RegionName, Carries)>),
}

impl Declared {
    /// What the file says.
    ///
    /// # Errors
    /// What is wrong and how to fix it.
    pub fn by(config: &NodeConfig) -> Result<Declared, String> {
        if let Some((regions, shape)) = config.declared_topology()? {
            let topology = CheckedTopology::new(regions, shape).map_err(|e| e.to_string())?;
            return Ok(Declared::Topology(topology));
        }
        let is_mesh = config
            .links
            .iter()
            .all(|link| link.carries == Carries::OwnEntries)
            && config
                .peers
                .iter()
                .all(|peer| config.links.iter().any(|l| l.from == peer.region));
        if is_mesh {
            let mut names: Vec<&str> = config.region_names().collect();
            names.sort_unstable();
            let names = names.into_iter().map(name).collect::<Result<_, _>>()?;
            let mesh =
                CheckedTopology::new(names, Topology::AllToAll).map_err(|e| e.to_string())?;
            return Ok(Declared::Topology(mesh));
        }
        let link =
            |link: &atoll_node_host::config::LinkConfig| Ok((name(&link.from)?, link.carries));
        let links = config.links.iter().map(link);
        links.collect::<Result<_, String>>().map(Declared::Fixed)
    }
}

fn name(text: &str) -> Result<RegionName, String> {
    text.parse().map_err(|e| format!("region {text:?}: {e}"))
}
