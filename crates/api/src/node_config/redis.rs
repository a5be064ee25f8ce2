//! Where a node speaks Redis' protocol.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use atoll_core::types::mixed::Scope;

use crate::manifest::{CollectionName, RedisSpec};

/// A [`RedisSpec`], and an address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct RedisConfig {
    /// Where it listens.
    pub listen: SocketAddr,
    /// As [`RedisSpec::databases`].
    pub databases: Vec<CollectionName>,
    /// As [`RedisSpec::prefixes`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub prefixes: BTreeMap<String, CollectionName>,
}

impl RedisConfig {
    /// A file of this name beside a node's own stands for its field `redis`, which version 0.2.0 would refuse.
    pub const FILE: &str = "atoll-redis.yaml";

    /// That of a store's node.
    #[must_use]
    pub fn of(spec: &RedisSpec, listen: SocketAddr) -> RedisConfig {
        let RedisSpec {
            databases,
            prefixes,
        } = spec.clone();
        RedisConfig {
            listen,
            databases,
            prefixes,
        }
    }

    /// One for each database.
    pub fn scopes(&self) -> impl Iterator<Item = Scope> {
        self.databases.iter().map(|database| Scope {
            database: database.clone().into(),
            prefixes: (self.prefixes.iter())
                .map(|(prefix, name)| (prefix.clone(), name.clone().into()))
                .collect(),
        })
    }

    pub(super) fn check(&self) -> Result<(), String> {
        let RedisConfig {
            databases,
            prefixes,
            listen: _,
        } = self.clone();
        RedisSpec {
            databases,
            prefixes,
        }
        .check()
        .map_err(|why| format!("redis: {why}"))
    }
}
