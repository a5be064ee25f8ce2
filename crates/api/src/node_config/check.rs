//! Reading a node's file, and checking that its fields fit together.

use super::NodeConfig;
use super::RedisConfig;

/// A configuration that cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{file}: {problem}")]
pub struct InvalidConfig {
    /// The file.
    pub file: String,
    /// Where, what, and how to fix it.
    pub problem: String,
}

impl NodeConfig {
    /// Reads a configuration file's text.
    ///
    /// # Errors
    /// [`InvalidConfig`], naming the field.
    pub fn from_yaml(file: &str, text: &str) -> Result<NodeConfig, InvalidConfig> {
        let invalid = |problem: String| InvalidConfig {
            file: file.to_owned(),
            problem,
        };
        let config: NodeConfig =
            serde_yaml_ng::from_str(text).map_err(|e| invalid(e.to_string()))?;
        config.check().map_err(invalid)?;
        Ok(config)
    }

    /// Takes its field `archive` from a file of its own, [`OwnArchive::FILE`](super::OwnArchive::FILE).
    ///
    /// # Errors
    /// [`InvalidConfig`].
    pub fn read_archive(&mut self, file: &str, text: &str) -> Result<(), InvalidConfig> {
        self.archive = Some(part(file, text)?);
        Ok(())
    }

    /// The same for `redis`, and [`RedisConfig::FILE`].
    ///
    /// # Errors
    /// [`InvalidConfig`].
    pub fn read_redis(&mut self, file: &str, text: &str) -> Result<(), InvalidConfig> {
        self.redis = Some(part(file, text)?);
        Ok(())
    }

    /// Reads the `access` field from [`AccessConfig::FILE`](super::AccessConfig::FILE).
    ///
    /// # Errors
    /// [`InvalidConfig`].
    pub fn read_access(&mut self, file: &str, text: &str) -> Result<(), InvalidConfig> {
        self.access = Some(part(file, text)?);
        Ok(())
    }

    /// Checks what the shape does not say.
    ///
    /// # Errors
    /// What is wrong and how to fix it.
    pub fn check(&self) -> Result<(), String> {
        self.store_id()?;
        self.redis.as_ref().map_or(Ok(()), RedisConfig::check)?;
        let mut regions = self.regions()?;
        regions.sort_unstable();
        if let Some(twice) = regions.windows(2).find(|w| w[0] == w[1]) {
            return Err(format!("peers: region {} is listed twice", twice[0]));
        }
        if self.join && self.peers.is_empty() {
            return Err("join: a region cannot join without peers; list them in peers".into());
        }
        for link in &self.links {
            if !self.peers.iter().any(|peer| peer.region == link.from) {
                return Err(format!(
                    "links: {} is not among the peers; add its endpoint",
                    link.from
                ));
            }
        }
        self.check_tls()?;
        if self.starts_closed() {
            self.check_can_close()
                .map_err(|why| format!("access.closed: {why}"))?;
        }
        self.check_nodes()?;
        for peer in &self.peers {
            if peer.addresses().is_empty() {
                let region = &peer.region;
                let scheme = self.scheme();
                return Err(format!(
                    "peers: {region} has no endpoint; add one as {scheme}://host:port"
                ));
            }
            for address in peer.addresses() {
                let region = &peer.region;
                self.check_scheme(&address)
                    .map_err(|e| format!("peers: {region}: {e}"))?;
            }
        }
        self.declared_topology()?;
        self.declared_collections().map(|_| ())
    }

    fn check_nodes(&self) -> Result<(), String> {
        let check_node = |name: &str, address: &str| {
            check_name(name)?;
            self.check_scheme(address)
        };
        if let Some(node) = &self.node {
            check_node(&node.name, &node.address).map_err(|e| format!("node: {e}"))?;
        } else if !self.nodes.is_empty() {
            return Err(
                "nodes: this node is not identified; set node.name and node.address".into(),
            );
        }
        for (at, node) in self.nodes.iter().enumerate() {
            check_node(&node.name, &node.address).map_err(|e| format!("nodes[{at}]: {e}"))?;
            if self.nodes[..at].iter().any(|other| other.name == node.name) {
                return Err(format!("nodes: {} is listed twice", node.name));
            }
        }
        Ok(())
    }
}

fn check_name(name: &str) -> Result<(), String> {
    let is_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_');
    if name.is_empty() || name.len() > 253 || !name.chars().all(is_name) {
        return Err(format!(
            "{name:?} is not a valid node name; use letters, digits, '-', '_' and '.'"
        ));
    }
    Ok(())
}

fn part<T: serde::de::DeserializeOwned>(file: &str, text: &str) -> Result<T, InvalidConfig> {
    serde_yaml_ng::from_str(text).map_err(|error| InvalidConfig {
        file: file.to_owned(),
        problem: error.to_string(),
    })
}
