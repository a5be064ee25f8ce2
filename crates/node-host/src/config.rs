//! From a node's file to its telemetry and certificates. The file's shape is [`atoll_api::node_config`].

pub use atoll_api::node_config::*;
use atoll_client::otlp::{self, BadOtlp, Declared, Otlp};
use atoll_client::tls::TlsFiles;

use crate::surroundings::Surroundings;
use crate::telemetry::{Metrics, Whose};

/// Starts metrics, traces and logs as the file and the `OTEL_…` variables say. Call it in a runtime.
pub fn metrics(
    config: &NodeConfig,
    surroundings: &Surroundings,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Metrics, BadOtlp> {
    if otlp::is_disabled(&variable) {
        return Ok(Metrics::off());
    }
    let otlp = Otlp::find(&collector(config), &surroundings.network, variable)?;
    let whose = whose_telemetry(config);
    Ok(Metrics::start(&whose, otlp.as_ref(), &surroundings.logs))
}

fn collector(config: &NodeConfig) -> Declared {
    let TelemetryConfig { otlp, trace_ratio } = config.telemetry.clone();
    let declared = otlp.map(|OtlpConfig { endpoint, ca, logs }| Declared {
        endpoint: Some(endpoint),
        ca,
        logs,
        trace_ratio: None,
    });
    Declared {
        trace_ratio,
        ..declared.unwrap_or_default()
    }
}

fn whose_telemetry(config: &NodeConfig) -> Whose {
    let node = config.node.as_ref();
    Whose {
        store: config.store.name.clone(),
        store_id: config.store.id.clone(),
        region: config.region.clone(),
        node: node.map_or_else(|| config.region.clone(), |node| node.name.clone()),
    }
}

/// The files that the node reads its certificates from.
pub(crate) fn tls_files(tls: &TlsConfig) -> TlsFiles {
    TlsFiles {
        ca: tls.ca.clone(),
        identity: Some((tls.certificate.clone(), tls.key.clone())),
        client_ca: tls.client_ca.clone(),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;

    const NODE: &str = "{ store: { name: shop, id: '00000000000a701f' }, region: eu, listen: '127.0.0.1:0', data: eu, \
                        telemetry: { otlp: { endpoint: 'http://c:4318' } } }";

    #[tokio::test]
    async fn a_node_counts_unless_telemetry_is_switched_off() {
        let config = NodeConfig::from_yaml("eu.yaml", NODE).unwrap();
        let shown = |disabled: &'static str| {
            let variable = |name: &str| (name == "OTEL_SDK_DISABLED").then(|| disabled.to_owned());
            let metrics = metrics(&config, &Surroundings::default(), variable).unwrap();
            metrics.render()
        };
        assert_eq!(shown("True"), None);
        assert!(shown("false").unwrap().contains("region=\"eu\""));
    }
}
