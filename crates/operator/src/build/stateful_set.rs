//! A region's nodes.
//!
//! Pods are changed one by one by the operator (`OnDelete`), never by the StatefulSet. They meet the
//! *restricted* Pod Security Standard: no user of the system, no capability, nothing written but the volume.

use std::collections::BTreeMap;

use atoll_api::manifest::{BackupSettings, DeletionPolicy, NodeTemplate, RestoreFromSpec};
use serde_json::{Value, json};

use super::{Built, Kind, Parts, additions, node_config, service_account, sso};
use crate::certificates::files;
use crate::names::{CONFIGURATION, DEFAULTS, JOINED, NODE_PORT, PORT, STORE, USED};

/// Nobody's user id, also where the image has no such user. A template may name others.
const USER: u32 = 65_532;
/// To its user's group, and to nobody else: octal 440.
pub(super) const READABLE: u32 = 0o440;
/// How long a node may take to hand over leadership and flush.
const GRACE_SECONDS: u32 = 60;
/// How long a start may take: state is rebuilt from the log.
const START_SECONDS_MAX: u32 = 3600;

pub(super) fn build(parts: &Parts<'_>, fingerprint: &str) -> Built {
    let retention = match parts.declared.deletion_policy {
        DeletionPolicy::Retain => "Retain",
        DeletionPolicy::Delete => "Delete",
    };
    let rest = json!({
        "spec": {
            "serviceName": parts.names.nodes_service(),
            "replicas": parts.plan.nodes,
            // Nodes of a region form it together.
            "podManagementPolicy": "Parallel",
            "updateStrategy": { "type": "OnDelete" },
            // Somebody else may scale it down: the operator alone knows whose volume nobody needs.
            "persistentVolumeClaimRetentionPolicy": { "whenDeleted": retention, "whenScaled": "Retain" },
            "selector": { "matchLabels": parts.names.selector() },
            "template": pod(parts, fingerprint),
            "volumeClaimTemplates": [claim(parts)],
        },
    });
    let joined = if parts.plan.joined { "true" } else { "false" };
    let mut labels = vec![(JOINED, joined)];
    labels.extend(parts.plan.has_defaults.then_some((DEFAULTS, "1")));
    parts.object(Kind::StatefulSet, parts.names.object(), &labels, rest)
}

fn claim(parts: &Parts<'_>) -> Value {
    let mut claim = json!({
        // With kind and version, as the API server fills them in.
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": { "name": "data", "labels": parts.names.selector() },
        "spec": {
            "accessModes": ["ReadWriteOnce"],
            "resources": { "requests": { "storage": parts.plan.claims.size } },
        },
    });
    if parts.plan.claims.is_marked {
        claim["metadata"]["labels"][USED] = "false".into();
    }
    if let Some(class) = &parts.plan.claims.class {
        claim["spec"]["storageClassName"] = class.as_str().into();
    }
    claim
}

fn pod(parts: &Parts<'_>, fingerprint: &str) -> Value {
    let template = &parts.region.template;
    let mut labels = template.pod_labels.clone().unwrap_or_default();
    labels.extend(parts.names.labels());
    let mut annotations = template.pod_annotations.clone().unwrap_or_default();
    annotations.insert(CONFIGURATION.to_owned(), fingerprint.to_owned());
    let mut spec = json!({
        "serviceAccountName": service_account::name(parts.declared),
        "automountServiceAccountToken": false,
        "enableServiceLinks": false,
        "terminationGracePeriodSeconds": GRACE_SECONDS,
        "securityContext": security(template),
        "topologySpreadConstraints": spread(parts),
        "containers": [container(parts, template)],
        "volumes": [{ "name": "config", "configMap": { "name": parts.names.object() } }],
    });
    if let (true, Some(volumes)) = (parts.declared.tls.is_some(), spec["volumes"].as_array_mut()) {
        let secret = json!({ "secretName": parts.names.certificates(), "defaultMode": READABLE });
        volumes.push(json!({ "name": "tls", "secret": secret }));
    }
    if let (Some(name), Some(volumes)) = (parts.collector_ca(), spec["volumes"].as_array_mut()) {
        let items = json!([{ "key": files::CA, "path": files::CA }]);
        let secret = json!({ "secretName": name, "defaultMode": READABLE, "items": items });
        volumes.push(json!({ "name": "collector", "secret": secret }));
    }
    archive_secrets(parts).for_each(|secret| secret.add_to(&mut spec));
    sso::add_to(&mut spec, &parts.declared.manifest.access.issuers);
    additions::add_to(&mut spec, parts);
    let scheduling = [
        ("affinity", affinity(parts)),
        ("tolerations", template.tolerations.clone()),
        ("imagePullSecrets", pull_secrets(parts)),
        ("nodeSelector", Some(json!(machines(parts)))),
        (
            "priorityClassName",
            template
                .priority_class_name
                .as_ref()
                .map(|name| json!(name)),
        ),
    ];
    for (field, value) in scheduling {
        if let Some(value) = value {
            spec[field] = value;
        }
    }
    json!({ "metadata": { "labels": labels, "annotations": annotations }, "spec": spec })
}

/// Whom pods run as. What a template leaves out is left to the platform: OpenShift takes no ids but its own.
fn security(template: &NodeTemplate) -> Value {
    let nobody = || json!({ "runAsUser": USER, "runAsGroup": USER, "fsGroup": USER });
    let declared = template.pod_security_context.clone();
    let mut context = json!({
        "runAsNonRoot": true,
        "fsGroupChangePolicy": "OnRootMismatch",
        "seccompProfile": { "type": "RuntimeDefault" },
    });
    if let (Some(context), Value::Object(own)) =
        (context.as_object_mut(), declared.unwrap_or_else(nobody))
    {
        context.extend(own);
    }
    context
}

/// Those that pull the operator's image, unless a template names others.
fn pull_secrets(parts: &Parts<'_>) -> Option<Value> {
    let declared = parts.region.template.image_pull_secrets.clone();
    let own = &parts.declared.pods.pull_secrets;
    let named = || {
        own.iter()
            .map(|name| json!({ "name": name }))
            .collect::<Value>()
    };
    declared.or_else(|| (!own.is_empty()).then(named))
}

/// Labels of the machines that can run the image. What another image than the operator's is built for, its owner knows.
fn machines(parts: &Parts<'_>) -> BTreeMap<String, String> {
    let template = &parts.region.template;
    let mut labels = BTreeMap::from([("kubernetes.io/os".to_owned(), "linux".to_owned())]);
    if let (None, Some(processor)) = (&template.image, &parts.declared.pods.architecture) {
        labels.insert("kubernetes.io/arch".to_owned(), processor.clone());
    }
    labels.extend(template.node_selector.clone().unwrap_or_default());
    labels
}

/// Away from the region's other nodes, and then from those of other regions, as well as it goes: no machine is to take
/// the whole store with it. Not by one more constraint of `spread`, for Kubernetes takes one for machines. Whoever
/// declares how pods spread, or keep away from others, has the say.
fn affinity(parts: &Parts<'_>) -> Option<Value> {
    let template = &parts.region.template;
    if template.topology_spread.is_some() {
        return template.affinity.clone();
    }
    let away = |weight: u32, labels: Value| {
        json!({
            "weight": weight,
            "podAffinityTerm": {
                "topologyKey": "kubernetes.io/hostname",
                "labelSelector": { "matchLabels": labels },
            },
        })
    };
    let mut affinity = template.affinity.clone().unwrap_or_else(|| json!({}));
    if let Some(affinity) = affinity.as_object_mut() {
        affinity.entry("podAntiAffinity").or_insert_with(|| {
            let region = away(100, json!(parts.names.selector()));
            let store = away(10, json!({ STORE: parts.declared.name }));
            json!({ "preferredDuringSchedulingIgnoredDuringExecution": [region, store] })
        });
    }
    Some(affinity)
}

/// Over zones, then over machines, as well as it goes.
fn spread(parts: &Parts<'_>) -> Value {
    if let Some(declared) = &parts.region.template.topology_spread {
        return declared.clone();
    }
    let over = |key: &str| {
        json!({
            "maxSkew": 1,
            "topologyKey": key,
            "whenUnsatisfiable": "ScheduleAnyway",
            "labelSelector": { "matchLabels": parts.names.selector() },
        })
    };
    json!([
        over("topology.kubernetes.io/zone"),
        over("kubernetes.io/hostname")
    ])
}

fn ports(parts: &Parts<'_>) -> Vec<Value> {
    let redis = parts
        .declared
        .manifest
        .redis
        .as_ref()
        .map(|_| ("redis", crate::names::REDIS_PORT));
    let all = [("http", PORT), ("node", NODE_PORT)]
        .into_iter()
        .chain(redis);
    all.map(|(name, port)| json!({ "name": name, "containerPort": port, "protocol": "TCP" }))
        .collect()
}

/// What a node says of itself to those who watch it, and shows to its collector.
fn environment(parts: &Parts<'_>) -> Value {
    let from = |name: &str, path: &str| json!({ "name": name, "valueFrom": { "fieldRef": { "fieldPath": path } } });
    let attributes = [
        ("k8s.pod.name", "POD_NAME"),
        ("k8s.namespace.name", "POD_NAMESPACE"),
        ("k8s.node.name", "MACHINE"),
    ];
    let attributes = attributes.map(|(attribute, variable)| format!("{attribute}=$({variable})"));
    let mut variables = vec![
        from("POD_NAME", "metadata.name"),
        from("POD_NAMESPACE", "metadata.namespace"),
        from("MACHINE", "spec.nodeName"),
        json!({ "name": "OTEL_RESOURCE_ATTRIBUTES", "value": attributes.join(",") }),
    ];
    if let Some(secret) = parts.collector_headers() {
        let key = json!({ "name": secret, "key": "headers" });
        let variable =
            json!({ "name": "OTEL_EXPORTER_OTLP_HEADERS", "valueFrom": { "secretKeyRef": key } });
        variables.push(variable);
    }
    if let Some(secret) = parts.backup_secret() {
        variables.push(json!({ "name": BackupSettings::SECRET_VARIABLE, "value": secret }));
    }
    variables.into()
}

/// A Secret with the credentials and the key of an archive. Nodes read it as files, which change while they run; those of
/// version 0.2.0 as variables.
struct ArchiveSecret<'a> {
    name: &'a str,
    volume: &'static str,
    /// What its variables begin with.
    prefix: &'static str,
    /// That of the archive which the store began with may be deleted afterwards.
    is_optional: bool,
}

fn archive_secrets<'a>(parts: &'a Parts<'_>) -> impl Iterator<Item = ArchiveSecret<'a>> {
    let own = parts.backup_secret().map(|name| ArchiveSecret {
        name,
        volume: "backup",
        prefix: BackupSettings::VARIABLES,
        is_optional: false,
    });
    let origin = parts.declared.manifest.restore_from.iter();
    let origin = origin.flat_map(|from| &from.secret_ref);
    own.into_iter().chain(origin.map(|secret| ArchiveSecret {
        name: &secret.name,
        volume: "restore",
        prefix: RestoreFromSpec::VARIABLES,
        is_optional: true,
    }))
}

impl ArchiveSecret<'_> {
    /// Gives it to a pod of one container.
    fn add_to(&self, pod: &mut Value) {
        let push = |list: &mut Value, item: Value| match list.as_array_mut() {
            Some(list) => list.push(item),
            None => *list = json!([item]),
        };
        let mut reference = json!({ "name": self.name });
        let mut secret = json!({ "secretName": self.name, "defaultMode": READABLE });
        if self.is_optional {
            (reference["optional"], secret["optional"]) = (true.into(), true.into());
        }
        let (name, folder) = (self.volume, format!("/etc/atoll-{}", self.volume));
        push(
            &mut pod["volumes"],
            json!({ "name": name, "secret": secret }),
        );
        let container = &mut pod["containers"][0];
        let mount = json!({ "name": name, "mountPath": folder, "readOnly": true });
        push(&mut container["volumeMounts"], mount);
        let variable = format!("{}{}", self.prefix, BackupSettings::FOLDER_VARIABLE);
        push(
            &mut container["env"],
            json!({ "name": variable, "value": folder }),
        );
        let all = json!({ "prefix": self.prefix, "secretRef": reference });
        push(&mut container["envFrom"], all);
    }
}

fn container(parts: &Parts<'_>, template: &NodeTemplate) -> Value {
    let image = template.image.as_ref().unwrap_or(&parts.declared.image);
    let has_tls = parts.declared.tls.is_some();
    let get = |path: &str, port: &str| {
        let mut get = json!({ "path": path, "port": port });
        if parts.serves_https() {
            get["scheme"] = "HTTPS".into();
        }
        json!({ "httpGet": get })
    };
    // Where nodes come, the kubelet has no certificate to show.
    let alive = if has_tls { "http" } else { "node" };
    let probe = |path: &str, port: &str, period: u32, failures: u32| {
        let mut probe = get(path, port);
        probe["periodSeconds"] = period.into();
        probe["timeoutSeconds"] = 3.into();
        probe["failureThreshold"] = failures.into();
        probe
    };
    let mut container = json!({
        "name": "atoll",
        "image": image,
        "args": ["node", "--config", "/etc/atoll/$(POD_NAME).yaml"],
        "env": environment(parts),
        "ports": ports(parts),
        "startupProbe": probe("/healthz", alive, 2, START_SECONDS_MAX / 2),
        "livenessProbe": probe("/healthz", alive, 10, 6),
        "readinessProbe": probe("/readyz", "http", 2, 2),
        "securityContext": {
            "allowPrivilegeEscalation": false,
            "readOnlyRootFilesystem": true,
            "runAsNonRoot": true,
            "capabilities": { "drop": ["ALL"] },
        },
        "volumeMounts": [
            { "name": "data", "mountPath": node_config::DATA },
            { "name": "config", "mountPath": "/etc/atoll", "readOnly": true },
        ],
    });
    if has_tls && let Some(mounts) = container["volumeMounts"].as_array_mut() {
        mounts.push(json!({ "name": "tls", "mountPath": node_config::TLS, "readOnly": true }));
    }
    if parts.collector_ca().is_some()
        && let Some(mounts) = container["volumeMounts"].as_array_mut()
    {
        let mount =
            json!({ "name": "collector", "mountPath": node_config::COLLECTOR, "readOnly": true });
        mounts.push(mount);
    }
    if parts.serves_https()
        && let Some(variables) = container["env"].as_array_mut()
    {
        // For whoever runs `atoll` there: `kubectl exec POD -- atoll get …`.
        variables.push(
            json!({ "name": "ATOLL_CA", "value": format!("{}/{}", node_config::TLS, files::CA) }),
        );
    }
    if let Some(policy) = &template.image_pull_policy {
        container["imagePullPolicy"] = policy.as_str().into();
    }
    if let Some(resources) = &template.resources {
        container["resources"] = resources.clone();
    }
    container
}
