//! What a template adds to a pod, and what new regions get by default.

use atoll_api::manifest::LogFormat;
use atoll_api::node_config::MEMORY_VARIABLE;
use serde_json::{Value, json};

use super::Parts;

/// Of a pod of one container.
pub(super) fn add_to(pod: &mut Value, parts: &Parts<'_>) {
    let template = &parts.region.template;
    extend(&mut pod["volumes"], "name", template.volumes.clone());
    let container = &mut pod["containers"][0];
    extend(
        &mut container["volumeMounts"],
        "mountPath",
        template.volume_mounts.clone(),
    );
    let log = template.log.clone().unwrap_or_default();
    let level = log
        .level
        .map(|level| json!({ "name": "ATOLL_LOG", "value": level }));
    let format = (log.format == Some(LogFormat::Json))
        .then(|| json!({ "name": "ATOLL_LOG_FORMAT", "value": "json" }));
    // A node finds its limit by itself, but not its request. Older regions would restart for the variable.
    let request = template
        .resources
        .as_ref()
        .and_then(|resources| resources.pointer("/requests/memory"));
    let memory = (request.is_some() && parts.plan.has_defaults).then(|| {
        json!({ "name": MEMORY_VARIABLE, "valueFrom": { "resourceFieldRef": { "resource": "requests.memory", "divisor": "1" } } })
    });
    extend(
        &mut container["env"],
        "name",
        Some(memory.into_iter().chain(level).chain(format).collect()),
    );
    extend(&mut container["env"], "name", template.env.clone());
    if parts.plan.has_defaults {
        container["terminationMessagePolicy"] = "FallbackToLogsOnError".into();
        if template.resources.is_none() {
            container["resources"] = json!({ "requests": { "cpu": "100m", "memory": "256Mi" } });
        }
    }
}

/// An item takes the place of one with the same `key`.
pub(super) fn extend(list: &mut Value, key: &str, more: Option<Value>) {
    if let (Value::Array(list), Some(Value::Array(more))) = (list, more) {
        list.retain(|own| more.iter().all(|item| item[key] != own[key]));
        list.extend(more);
    }
}
