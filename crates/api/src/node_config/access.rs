//! Whether a node requires authentication before the store's replicated setting says so.

use serde::{Deserialize, Serialize};

use super::NodeConfig;
use crate::manifest::StoreManifest;

/// The `access` section of a node's configuration.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
#[non_exhaustive]
pub struct AccessConfig {
    /// Require authentication from startup, whatever the data directory or an archive contains. `false` never opens a store.
    pub closed: bool,
}

impl AccessConfig {
    /// A file of this name beside a node's own supplies the `access` field, which versions up to 0.3.0 would reject.
    pub const FILE: &str = "atoll-access.yaml";

    /// Absent unless the manifest requires authentication.
    #[must_use]
    pub fn of(manifest: &StoreManifest) -> Option<AccessConfig> {
        (manifest.access.closed == Some(true)).then_some(AccessConfig { closed: true })
    }
}

impl NodeConfig {
    /// Whether the node requires authentication from startup.
    #[must_use]
    pub fn starts_closed(&self) -> bool {
        self.access.is_some_and(|access| access.closed)
    }

    /// Checks that the node is able to enforce authentication.
    ///
    /// # Errors
    /// The node has no certificates, and listens on an address other than loopback.
    pub fn check_can_close(&self) -> Result<(), &'static str> {
        let for_nodes = self.node.as_ref().and_then(|own| own.listen);
        let mut addresses = [self.listen].into_iter().chain(for_nodes);
        if self.tls.is_some() || addresses.all(|address| address.ip().is_loopback()) {
            return Ok(());
        }
        Err(
            "cannot require authentication without TLS, because anyone who can reach a node could impersonate another node; configure node certificates first",
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_without_tls_starts_closed_only_on_loopback() {
        let read = |listen: &str| {
            let text = format!(
                "{{ store: {{ name: shop, id: '00000000000a701f' }}, region: eu, listen: '{listen}', data: eu, access: {{ closed: true }} }}"
            );
            NodeConfig::from_yaml("eu.yaml", &text)
        };
        assert!(read("127.0.0.1:0").is_ok_and(|config| config.starts_closed()));
        assert!(read("0.0.0.0:0").is_err_and(|error| error.problem.starts_with("access.closed")));
    }
}
