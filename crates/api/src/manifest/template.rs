//! What a region's nodes look like: the store's template, and a region's differences.
//!
//! Without Kubernetes only `storage`, `rocksdb` and the Redis variables in `env` mean something; the rest is carried along unread.

use std::collections::BTreeMap;
use std::num::{NonZeroU8, NonZeroU16};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::byte_size::ByteSize;

/// Settings of a region's nodes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct NodeTemplate {
    /// Persistent volume of each node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub storage: Option<StorageTemplate>,
    /// Full container image reference. Default: the operator's image, at the store's version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "k8s", schemars(length(min = 1, max = 512)))]
    pub image: Option<String>,
    /// Pull policy for the image. Default: chosen by Kubernetes from the image tag.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "k8s",
        schemars(extend("enum" = ["Always", "IfNotPresent", "Never"]))
    )]
    pub image_pull_policy: Option<String>,
    /// Image pull Secrets in the store's namespace. Default: the same names as the operator's image pull Secrets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "k8s",
        schemars(with = "Option<Vec<k8s_openapi::api::core::v1::LocalObjectReference>>")
    )]
    pub image_pull_secrets: Option<Value>,
    /// Resource requests and limits of the node container. Default: new regions request 100m CPU and 256Mi of memory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "k8s",
        schemars(with = "Option<k8s_openapi::api::core::v1::ResourceRequirements>")
    )]
    pub resources: Option<Value>,
    /// RocksDB tuning. Default: derived from `resources`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rocksdb: Option<RocksdbTemplate>,
    /// Node selector of the pods, in addition to `kubernetes.io/os: linux`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_selector: Option<BTreeMap<String, String>>,
    /// PriorityClass of the pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "k8s", schemars(length(min = 1, max = 253)))]
    pub priority_class_name: Option<String>,
    /// Affinity rules of the pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "k8s",
        schemars(with = "Option<k8s_openapi::api::core::v1::Affinity>")
    )]
    pub affinity: Option<Value>,
    /// Taints that pods tolerate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "k8s",
        schemars(with = "Option<Vec<k8s_openapi::api::core::v1::Toleration>>")
    )]
    pub tolerations: Option<Value>,
    /// Topology spread constraints across zones and machines. Default: best-effort spreading of a region's pods, away from each other and
    /// from the store's other regions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "k8s",
        schemars(with = "Option<Vec<k8s_openapi::api::core::v1::TopologySpreadConstraint>>")
    )]
    pub topology_spread: Option<Value>,
    /// Security context of the pods. Omitted settings are left to the platform, so use `{}` on OpenShift. If you set a user, also set
    /// fsGroup, which owns the volumes. Default: user, group and fsGroup 65532.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "k8s",
        schemars(with = "Option<k8s_openapi::api::core::v1::PodSecurityContext>")
    )]
    pub pod_security_context: Option<Value>,
    /// Labels added to pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_labels: Option<BTreeMap<String, String>>,
    /// Annotations added to pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_annotations: Option<BTreeMap<String, String>>,
    /// Annotations added to the pods' ServiceAccount, for example for cloud workload identity.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service_account_annotations: Option<BTreeMap<String, String>>,
    /// Labels added to all of a region's resources except pods and volumes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub labels: Option<BTreeMap<String, String>>,
    /// The Service for clients.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<ServiceTemplate>,
    /// Log level and format of the nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log: Option<LogTemplate>,
    /// Extra environment variables of the node container. These override the operator's variables of the same name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "k8s",
        schemars(with = "Option<Vec<k8s_openapi::api::core::v1::EnvVar>>")
    )]
    pub env: Option<Value>,
    /// Extra volumes, in the format of a pod's `volumes`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "k8s", schemars(with = "Option<Vec<NamedObject>>"))]
    pub volumes: Option<Value>,
    /// Extra volume mounts of the node container.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "k8s",
        schemars(with = "Option<Vec<k8s_openapi::api::core::v1::VolumeMount>>")
    )]
    pub volume_mounts: Option<Value>,
}

/// A named object. Kubernetes validates the other fields when the pod is created.
#[cfg(feature = "k8s")]
#[derive(schemars::JsonSchema)]
#[schemars(extend("x-kubernetes-preserve-unknown-fields" = true))]
#[allow(dead_code, reason = "it is only a schema")]
struct NamedObject {
    /// Name of the object.
    name: String,
}

/// How clients come to a region.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct ServiceTemplate {
    /// Service type. Unless `spec.access.closed` is true, anyone who can reach the Service can read and write all data. Default: ClusterIP.
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<ServiceType>,
    /// Annotations of the Service, for example to configure a load balancer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub annotations: Option<BTreeMap<String, String>>,
    /// Client CIDR ranges that the load balancer allows, such as `192.0.2.0/24`. Default: all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub load_balancer_source_ranges: Option<Vec<String>>,
}

/// The type of a Service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum ServiceType {
    /// Reachable only inside the cluster.
    #[default]
    #[serde(rename = "ClusterIP")]
    ClusterIp,
    /// Also exposed on a port of each Kubernetes node.
    NodePort,
    /// Also exposed through a load balancer.
    LoadBalancer,
}

/// What a node's RocksDB takes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct RocksdbTemplate {
    /// Size of the read caches, including indexes and filters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cache_size: Option<ByteSize>,
    /// Total size of the write buffers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub buffer_size: Option<ByteSize>,
    /// Maximum number of concurrent flushes and compactions. Requires Atoll 0.3.0 or later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "k8s", schemars(extend("format" = "int32")))]
    pub background_jobs: Option<NonZeroU8>,
    /// Maximum number of open files. Requires Atoll 0.3.0 or later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "k8s", schemars(extend("format" = "int32")))]
    pub open_files: Option<NonZeroU16>,
}

/// A node's log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub struct LogTemplate {
    /// Log level (error, warn, info or debug), or a filter such as `info,atoll_node=debug`. Default: info.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(
        feature = "k8s",
        schemars(
            length(max = 512),
            regex(pattern = r"^(([a-z_:]+=)?(off|error|warn|info|debug|trace)(,|$))+$")
        )
    )]
    pub level: Option<String>,
    /// Log format. Default: Text.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub format: Option<LogFormat>,
}

/// How lines of a log are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
pub enum LogFormat {
    /// Human-readable lines.
    Text,
    /// One JSON object per line.
    Json,
}

/// A node's disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "k8s", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct StorageTemplate {
    /// Size of each node's volume. Default: 10Gi.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<ByteSize>,
    /// StorageClass of the volumes. Default: the cluster's default StorageClass.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "k8s", schemars(length(min = 1, max = 253)))]
    pub storage_class_name: Option<String>,
}

impl NodeTemplate {
    /// This template with `overrides` laid over it, field by field: `storage` by its own fields, labels
    /// and annotations by name, everything else as a whole.
    #[must_use]
    pub fn overridden_by(&self, overrides: &NodeTemplate) -> NodeTemplate {
        let NodeTemplate {
            storage,
            image,
            image_pull_policy,
            image_pull_secrets,
            resources,
            rocksdb,
            node_selector,
            priority_class_name,
            affinity,
            tolerations,
            topology_spread,
            pod_security_context,
            pod_labels,
            pod_annotations,
            service_account_annotations,
            labels,
            service,
            log,
            env,
            volumes,
            volume_mounts,
        } = overrides;
        NodeTemplate {
            labels: merged(self.labels.as_ref(), labels.as_ref(), by_name),
            service: service.as_ref().or(self.service.as_ref()).cloned(),
            rocksdb: rocksdb.or(self.rocksdb),
            log: log.as_ref().or(self.log.as_ref()).cloned(),
            env: env.as_ref().or(self.env.as_ref()).cloned(),
            volumes: volumes.as_ref().or(self.volumes.as_ref()).cloned(),
            volume_mounts: volume_mounts
                .as_ref()
                .or(self.volume_mounts.as_ref())
                .cloned(),
            storage: merged(
                self.storage.as_ref(),
                storage.as_ref(),
                StorageTemplate::overridden_by,
            ),
            image: image.as_ref().or(self.image.as_ref()).cloned(),
            image_pull_policy: image_pull_policy
                .as_ref()
                .or(self.image_pull_policy.as_ref())
                .cloned(),
            image_pull_secrets: image_pull_secrets
                .as_ref()
                .or(self.image_pull_secrets.as_ref())
                .cloned(),
            resources: resources.as_ref().or(self.resources.as_ref()).cloned(),
            node_selector: merged(self.node_selector.as_ref(), node_selector.as_ref(), by_name),
            priority_class_name: priority_class_name
                .as_ref()
                .or(self.priority_class_name.as_ref())
                .cloned(),
            affinity: affinity.as_ref().or(self.affinity.as_ref()).cloned(),
            tolerations: tolerations.as_ref().or(self.tolerations.as_ref()).cloned(),
            topology_spread: topology_spread
                .as_ref()
                .or(self.topology_spread.as_ref())
                .cloned(),
            pod_security_context: pod_security_context
                .as_ref()
                .or(self.pod_security_context.as_ref())
                .cloned(),
            pod_labels: merged(self.pod_labels.as_ref(), pod_labels.as_ref(), by_name),
            pod_annotations: merged(
                self.pod_annotations.as_ref(),
                pod_annotations.as_ref(),
                by_name,
            ),
            service_account_annotations: merged(
                self.service_account_annotations.as_ref(),
                service_account_annotations.as_ref(),
                by_name,
            ),
        }
    }
}

impl StorageTemplate {
    fn overridden_by(&self, overrides: &StorageTemplate) -> StorageTemplate {
        let StorageTemplate {
            size,
            storage_class_name,
        } = overrides;
        StorageTemplate {
            size: size.or(self.size),
            storage_class_name: storage_class_name
                .as_ref()
                .or(self.storage_class_name.as_ref())
                .cloned(),
        }
    }
}

fn by_name(
    base: &BTreeMap<String, String>,
    over: &BTreeMap<String, String>,
) -> BTreeMap<String, String> {
    base.iter()
        .chain(over)
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect()
}

fn merged<T: Clone>(base: Option<&T>, over: Option<&T>, merge: impl Fn(&T, &T) -> T) -> Option<T> {
    match (base, over) {
        (Some(base), Some(over)) => Some(merge(base, over)),
        (one, other) => other.or(one).cloned(),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;

    #[test]
    fn overrides_are_merged_field_by_field() {
        let read = |text: &str| serde_yaml_ng::from_str::<NodeTemplate>(text).unwrap();
        let base =
            read("{storage: {size: 10Gi, storageClassName: fast}, podLabels: {a: '1', b: '1'}}");
        let over =
            read("{storage: {size: 20Gi}, podLabels: {b: '2'}, resources: {limits: {cpu: '2'}}}");
        let expected = read(
            "{storage: {size: 20Gi, storageClassName: fast}, podLabels: {a: '1', b: '2'}, \
             resources: {limits: {cpu: '2'}}}",
        );
        assert_eq!(base.overridden_by(&over), expected);
        assert_eq!(base.overridden_by(&NodeTemplate::default()), base);
        assert_eq!(NodeTemplate::default().overridden_by(&over), over);
    }
}
