//! How nodes are found: by clients, those that take requests; by each other, all of them.

use serde_json::json;

use super::{Built, Kind, Parts};
use crate::names::{NODE_PORT, PORT};

/// What clients speak, and without certificates the other regions, which come by HTTP/2 alone: a mesh takes `http` for
/// HTTP/1.1. That is answered, too, to those who do not know the other word.
fn protocol(parts: &Parts<'_>) -> &'static str {
    if parts.serves_https() {
        "https"
    } else {
        "kubernetes.io/h2c"
    }
}

/// For clients of the region.
pub(super) fn for_clients(parts: &Parts<'_>) -> Built {
    let declared = parts.region.template.service.clone().unwrap_or_default();
    let mut ports = vec![
        json!({ "name": "http", "port": PORT, "targetPort": "http", "protocol": "TCP", "appProtocol": protocol(parts) }),
    ];
    if parts.declared.manifest.redis.is_some() {
        // By its name, so pods that have not been restarted for it get no clients.
        ports.push(json!({ "name": "redis", "port": crate::names::REDIS_PORT, "targetPort": "redis", "protocol": "TCP" }));
    }
    let rest = json!({
        "spec": {
            "type": declared.kind.unwrap_or_default(),
            "selector": parts.names.selector(),
            "ports": ports,
        },
    });
    let mut service = parts.object(Kind::Service, parts.names.object(), &[], rest);
    if let Some(annotations) = declared.annotations {
        service.body["metadata"]["annotations"] = json!(annotations);
    }
    if let Some(ranges) = declared.load_balancer_source_ranges {
        service.body["spec"]["loadBalancerSourceRanges"] = ranges.into();
    }
    service
}

/// Gives every node a name of its own, from its start on: nodes find each other before they take requests.
pub(super) fn for_nodes(parts: &Parts<'_>) -> Built {
    let rest = json!({
        "spec": {
            "type": "ClusterIP",
            "clusterIP": "None",
            "publishNotReadyAddresses": true,
            "selector": parts.names.selector(),
            "ports": [
                { "name": "http", "port": PORT, "targetPort": "http", "protocol": "TCP", "appProtocol": protocol(parts) },
                { "name": "node", "port": NODE_PORT, "targetPort": "node", "protocol": "TCP" },
            ],
        },
    });
    parts.object(Kind::Service, parts.names.nodes_service(), &[], rest)
}
