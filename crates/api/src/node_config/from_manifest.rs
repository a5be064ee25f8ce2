//! What a manifest decides in the file of each node, wherever the node runs.

use std::net::SocketAddr;
use std::path::PathBuf;

use super::{
    AskAfter, ConflictRetention, IdempotencyConfig, Limits, LogRetentionConfig, MemoryConfig,
    NodeConfig, ObjectivesConfig, OtlpConfig, StoreConfig, TelemetryConfig, TopologyConfig,
};
use crate::manifest::{ByteSize, RegionName, RestoreFromSpec, Role, StoreManifest, TelemetrySpec};

impl NodeConfig {
    /// The file of a node of `region`, with the manifest's topology and settings.
    ///
    /// The caller adds what depends on where the store runs: nodes, peers, certificates, collections and the archive.
    #[must_use]
    pub fn for_region(
        manifest: &StoreManifest,
        store_id: String,
        region: &RegionName,
        listen: SocketAddr,
        data: PathBuf,
    ) -> NodeConfig {
        let declared = manifest.region(region.as_str());
        let role = declared.map(|region| region.role);
        let rocksdb = declared
            .and_then(|region| region.template.rocksdb)
            .unwrap_or_default();
        let bytes = |size: ByteSize| usize::try_from(size.as_bytes()).unwrap_or(usize::MAX);
        let first = manifest
            .regions
            .iter()
            .find(|region| region.role == Role::Leader);
        let is_first = first.is_some_and(|first| first.name == *region);
        let restore_from = manifest.restore_from.clone().filter(|_| is_first);
        NodeConfig {
            store: StoreConfig {
                name: manifest.name.to_string(),
                id: store_id,
            },
            region: region.to_string(),
            listen,
            node: None,
            nodes: Vec::new(),
            data,
            join: manifest.restore_from.is_some() && !is_first,
            restore_from: restore_from.map(|from| RestoreFromSpec {
                secret_ref: None,
                ..from
            }),
            archive: None,
            redis: None,
            access: None,
            peers: Vec::new(),
            role: role.unwrap_or_default(),
            tls: None,
            topology: Some(TopologyConfig::of(manifest)),
            links: Vec::new(),
            failover_after: manifest.failover_after,
            collections: None,
            functions: super::Functions::On,
            objectives: ObjectivesConfig {
                max_clock_skew: manifest.objectives.max_clock_skew,
                max_lag: manifest.objectives.max_lag,
            },
            conflict_retention: ConflictRetention {
                max_age: manifest.conflict_retention.max_age,
                max_rows: manifest.conflict_retention.max_rows,
            },
            log_retention: LogRetentionConfig {
                max_size: manifest.log_retention.max_size,
            },
            telemetry: telemetry(&manifest.telemetry),
            idempotency: IdempotencyConfig::default(),
            ask_after: AskAfter::default(),
            limits: Limits {
                background_jobs: rocksdb.background_jobs,
                open_files: rocksdb.open_files,
                ..Limits::default()
            },
            memory: MemoryConfig {
                cache_bytes: rocksdb.cache_size.map(bytes),
                buffer_bytes: rocksdb.buffer_size.map(bytes),
            },
            testing: None,
        }
    }
}

fn telemetry(spec: &TelemetrySpec) -> TelemetryConfig {
    let otlp = spec.otlp.as_ref().map(|otlp| OtlpConfig {
        endpoint: otlp.endpoint.to_string(),
        ca: None,
        logs: otlp.logs.unwrap_or_default(),
    });
    TelemetryConfig {
        otlp,
        trace_ratio: spec.trace_ratio.map(f64::from),
    }
}
