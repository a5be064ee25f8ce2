//! Who may talk to a region's nodes, and to whom they may talk. Where a namespace lets nobody through by default, this is
//! what opens the way for them; elsewhere it keeps others out.
//!
//! In: anybody where clients are answered; where Raft speaks, the region's own nodes, and with certificates also the store's
//! other nodes and the operator, who come there, too.
//!
//! Out: names are looked up, nodes are reached, of whatever store, and so are other clusters, the collector and buckets.

use std::collections::BTreeSet;

use atoll_api::manifest::ArchiveService;
use serde_json::{Value, json};

use super::{Built, Kind, Parts};
use crate::names::{self, NODE_PORT, PORT, STORE};

/// Where names are looked up: the usual port, and that of DNS pods which stand behind it on some platforms.
const DNS: [u16; 2] = [53, 5353];

/// Where buckets are, and the services that tell a pod its identity.
const WEB: [u16; 2] = [80, 443];
/// Where GKE gives pods their identity.
const GKE_METADATA: u16 = 988;

pub(super) fn build(parts: &Parts<'_>) -> Built {
    let redis = parts
        .declared
        .manifest
        .redis
        .as_ref()
        .map(|_| names::REDIS_PORT);
    let selector = parts.names.selector();
    let rest = json!({
        "spec": {
            "podSelector": { "matchLabels": selector },
            "policyTypes": ["Ingress", "Egress"],
            "ingress": [{ "ports": ports([PORT].into_iter().chain(redis)) }, from_nodes(parts)],
            "egress": to_all(parts),
        },
    });
    parts.object(Kind::NetworkPolicy, parts.names.object(), &[], rest)
}

fn ports(ports: impl IntoIterator<Item = u16>) -> Vec<Value> {
    let ports = ports.into_iter();
    ports
        .map(|port| json!({ "port": port, "protocol": "TCP" }))
        .collect()
}

fn from_nodes(parts: &Parts<'_>) -> Value {
    let mut rule = json!({ "ports": ports([NODE_PORT]) });
    if parts.declared.tls.is_none() {
        rule["from"] = json!([{ "podSelector": { "matchLabels": parts.names.selector() } }]);
    } else if !has_other_clusters(parts) {
        rule["from"] = json!([
            { "podSelector": { "matchLabels": { STORE: parts.declared.name } } },
            {
                "namespaceSelector": {},
                "podSelector": { "matchLabels": { "app.kubernetes.io/component": "operator" } },
            },
        ]);
    }
    // Otherwise other clusters come, from addresses that nobody knows here: their certificates tell them. They do so also
    // when the last region there has just left: its operator is to hear of it.
    rule
}

fn has_other_clusters(parts: &Parts<'_>) -> bool {
    let mut regions = parts.declared.manifest.regions.iter();
    regions.any(|region| region.location.is_some())
}

fn to_all(parts: &Parts<'_>) -> Vec<Value> {
    let mut names = ports(DNS);
    names.extend(DNS.map(|port| json!({ "port": port, "protocol": "UDP" })));
    let named = named(parts);
    let all = named.iter().copied().chain([PORT, NODE_PORT]);
    let all: BTreeSet<u16> = all.collect();
    let mut rules = vec![json!({ "ports": names }), json!({ "ports": ports(all) })];
    if !named.is_empty() {
        // What stands behind a Service of this cluster may listen at another port than the Service.
        rules.push(json!({ "to": [{ "namespaceSelector": {} }] }));
    }
    rules
}

/// The ports of all that the manifest names by an address: regions of other clusters, the collector, issuers and archives.
fn named(parts: &Parts<'_>) -> BTreeSet<u16> {
    let declared = parts.declared;
    let elsewhere = declared.manifest.regions.iter();
    let elsewhere = elsewhere.filter(|region| region.location.is_some());
    let endpoints = elsewhere.flat_map(|region| declared.endpoints(region));
    let collector = parts.collector().map(|otlp| otlp.endpoint.to_string());
    let issuers = declared
        .manifest
        .access
        .issuers
        .iter()
        .filter(|issuer| issuer.jwks.is_none());
    // Discovery may name another server for the keys.
    let issuers = issuers.flat_map(|issuer| {
        [
            issuer.jwks_url.as_ref().unwrap_or(&issuer.url).clone(),
            "https://keys".to_owned(),
        ]
    });
    let addresses = endpoints.chain(collector).chain(issuers);
    let addresses = addresses.filter_map(|address| address.parse().ok());
    let own = declared.manifest.backup.iter().map(|backup| &backup.to);
    let archives = own.chain(declared.manifest.restore_from.iter().map(|from| &from.url));
    let buckets = archives
        .filter(|url| url.service != ArchiveService::Folder)
        .flat_map(|url| {
            let is_google = url.service == ArchiveService::Google;
            WEB.into_iter().chain(is_google.then_some(GKE_METADATA))
        });
    addresses
        .map(|address| names::port(&address))
        .chain(buckets)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::super::{Kind, build};
    use crate::observe::Observed;
    use crate::plan::plan;
    use crate::plan::scenarios::{STORE, declared};

    /// Whom nodes may reach, in one line.
    fn out(store: &str) -> String {
        let declared = declared(store);
        let built = build(&declared, &plan(&declared, &Observed::default()));
        let mut built = built.iter();
        let policy = built.find(|built| built.kind == Kind::NetworkPolicy);
        policy.map_or_else(String::new, |policy| {
            policy.body["spec"]["egress"].to_string()
        })
    }

    /// Caught: a namespace that lets nobody through by default, in which regions never reached each other.
    #[test]
    fn nodes_may_go_where_they_need_to_and_nowhere_else() {
        let alone = out(STORE);
        assert!(alone.contains("53") && alone.contains("7401"), "{alone}");
        assert!(!alone.contains("namespaceSelector"), "{alone}");
        let collector =
            "  telemetry: { otlp: { endpoint: 'http://collector.watch:4317' } }\n  template:";
        let watched = out(&STORE.replace("  template:", collector));
        assert!(watched.contains(r#"{"port":4317,"#), "{watched}");
    }
}
