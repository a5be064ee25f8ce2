//! Nodes that are gone, damaged, full, or about to lose their certificates; telemetry and backups that nobody takes.

use crate::http::{PendingPod, RecoveryPhase, RegionOverview, Status};

use super::world::World;
use super::{Found, Kind, PATIENCE_SECONDS, Subject, named};

/// The `detail` of a stall for lack of space. Other versions recognize the cause by this text, so it must not change.
pub const AWAITING_DISK_SPACE: &str =
    "a committed write is waiting for disk space; enlarge the volume";

/// As the alerts have them.
const FREE_SHARE_MIN: f64 = 0.15;
const DAY_SECONDS: f64 = 86_400.0;
const CERTIFICATE_SECONDS_MIN: f64 = 7.0 * DAY_SECONDS;
const CA_SECONDS_MIN: f64 = 14.0 * DAY_SECONDS;

/// A large disk that others have filled is no danger while it has this much left, and room for the node to double.
const FREE_BYTES_AMPLE: u64 = 4 << 30;

pub(super) fn look(world: &World<'_>) -> Vec<Found> {
    let mut found: Vec<Found> = world.regions().flat_map(down).collect();
    for status in world.nodes() {
        found.extend(wrong_clock(status));
        found.extend(damage(status));
        found.extend(differences(status));
        found.extend(backup(status));
        found.extend(disk(status));
        found.extend(stalled_disk(status));
        found.extend(certificate(status));
        found.extend(unused_certificate(status));
    }
    found.extend(telemetry(world));
    found.extend(world.pending().map(volume));
    found
}

pub(super) fn of(status: &Status) -> Subject {
    Subject::Node {
        node: status.node.clone(),
        region: status.region.clone(),
    }
}

/// A wrong clock that does not stop the region's writes.
fn wrong_clock(status: &Status) -> Option<Found> {
    let mut offsets = status.clock.offset_seconds.iter();
    let (_, seconds) = offsets.find(|(name, _)| super::world::life_of(name) == status.region)?;
    let is_reported = status.clock.state == crate::http::ClockState::Unknown
        && status.uptime_seconds? >= PATIENCE_SECONDS;
    is_reported.then(|| {
        let direction = if *seconds > 0.0 { "ahead of" } else { "behind" };
        let summary = format!(
            "the clock of {} is {:.1} s {direction} the other nodes of {}",
            status.node,
            seconds.abs(),
            status.region
        );
        Found::new(Kind::ClockSkew, of(status), summary)
            .remedy("synchronize the clocks of the region's machines with NTP")
    })
}

fn down(region: &RegionOverview) -> impl Iterator<Item = Found> {
    region.nodes.iter().filter_map(|node| {
        let seconds = node.silent_seconds.filter(|s| *s >= PATIENCE_SECONDS)?;
        let subject = Subject::Node {
            node: node.name.clone(),
            region: region.region.clone(),
        };
        let summary = format!("{} is unreachable; its region continues without this node", node.name);
        let found = Found::new(Kind::NodeDown, subject, summary).lasting(Some(seconds));
        let found = found.remedy(format!("restart the node: {}", node.address));
        Some(found.remedy(format!(
            "if the disk is lost, start the node under its old name with an empty data directory; if the node is permanently lost: `atoll \
             nodes remove {} --region {}`",
            node.name, region.region
        )))
    })
}

fn volume(pending: &PendingPod) -> Found {
    let PendingPod {
        pod,
        region,
        detail,
    } = pending;
    let subject = Subject::Volume {
        pod: pod.clone(),
        region: region.clone(),
    };
    let summary = format!("{pod} is waiting for its volume to be provisioned");
    let found = Found::new(Kind::VolumePending, subject, summary).seen([detail.clone()]);
    found.remedy(
        "check `kubectl get storageclass`; if there is no default class, set storageClassName in the GeoStore",
    )
}

fn damage(status: &Status) -> Option<Found> {
    let recovery = status
        .recovery
        .as_ref()
        .filter(|recovery| recovery.phase == RecoveryPhase::Damaged)?;
    let found = Found::new(
        Kind::FileDamaged,
        of(status),
        format!("a table file on {} is corrupt", status.node),
    );
    Some(
        found
            .seen([recovery.to_string()])
            .remedy("bring the other nodes and regions back online; the node then replaces its data automatically"),
    )
}

fn differences(status: &Status) -> Option<Found> {
    let open = status
        .compared
        .map(|compared| compared.differences)
        .filter(|open| *open > 0)?;
    let found = Found::new(
        Kind::RegionsDiffer,
        of(status),
        format!(
            "{} found different data on nodes that have applied the same writes",
            status.node
        ),
    );
    Some(found.seen([format!("records not yet repaired: {open}")]).remedy(format!("inspect both copies with `atoll differences --region {}`; anti-entropy repair fixes them once enough regions are reachable", status.region)))
}

fn backup(status: &Status) -> Option<Found> {
    let backup = status.backup.as_ref()?;
    let summary = format!(
        "the backup archive at {} is behind or at risk; clients are not affected",
        backup.settings.to
    );
    Some(
        Found::new(Kind::BackupBehind, of(status), summary)
            .lasting(backup.age_seconds)
            .seen([backup.why_behind()?])
            .remedy("fix the reported error; the archive then catches up automatically"),
    )
}

fn disk(status: &Status) -> Option<Found> {
    let disk = status.disk?;
    #[allow(clippy::cast_precision_loss, reason = "a share")]
    let free = disk.free_bytes as f64 / disk.size_bytes.max(1) as f64;
    let is_ample = disk.free_bytes >= FREE_BYTES_AMPLE.max(disk.used_bytes);
    if disk.size_bytes == 0 || free >= FREE_SHARE_MIN || is_ample {
        return None;
    }
    let summary = format!(
        "the disk of {} has {:.0} % free space",
        status.node,
        free * 100.0
    );
    let found = Found::new(Kind::DiskFilling, of(status), summary);
    let megabytes = |bytes: u64| bytes / 1_000_000;
    let found = found.seen([format!(
        "{} MB of {} MB are free; Atoll uses {} MB",
        megabytes(disk.free_bytes),
        megabytes(disk.size_bytes),
        megabytes(disk.used_bytes)
    )]);
    Some(found.remedy("expand the disk, or delete files that do not belong to Atoll; writes are rejected before the disk is full"))
}

fn stalled_disk(status: &Status) -> Option<Found> {
    let stopped = status
        .writes_stopped
        .as_ref()
        .filter(|stopped| stopped.reason == Kind::DiskStalled.as_str())?;
    let Status { node, region, .. } = status;
    let (state, remedy) = if stopped.detail == AWAITING_DISK_SPACE {
        (
            "has no space for a committed write",
            "enlarge the volume (`template.storage.size` on Kubernetes); deleting keys does not help, and the node needs no restart",
        )
    } else {
        (
            "is stalled",
            "check the volume and the machine's kernel log; the node recovers automatically when the disk does",
        )
    };
    let summary = format!("the disk of node {node} in region {region} {state}");
    let found = Found::new(Kind::DiskStalled, of(status), summary)
        .lasting(stopped.seconds)
        .seen([stopped.detail.clone()]);
    Some(found.remedy(remedy))
}

fn certificate(status: &Status) -> Option<Found> {
    let tls = status.tls.as_ref()?;
    let left = tls.certificate_seconds_left.filter(|left| {
        let lifetime = tls.certificate_lifetime_seconds.unwrap_or(f64::INFINITY);
        *left < CERTIFICATE_SECONDS_MIN && *left < lifetime / 4.0
    });
    let ca = tls.ca_seconds_left.filter(|left| *left < CA_SECONDS_MIN);
    let (what, left) = match (left, ca) {
        (Some(left), _) => ("certificate", left),
        (None, left) => ("CA", left?),
    };
    let summary = if left > 0.0 {
        format!("the {what} of {} expires in {}", status.node, span(left))
    } else {
        format!("the {what} of {} has expired", status.node)
    };
    let found = Found::new(Kind::CertificateExpiring, of(status), summary);
    Some(found.remedy(
        "replace the files; nodes reload them automatically. On Kubernetes the operator renews certificates, so check its events",
    ))
}

fn unused_certificate(status: &Status) -> Option<Found> {
    let problem = status.tls.as_ref()?.problem.clone()?;
    let summary = format!(
        "{} is still using its old certificate: the new files cannot be loaded",
        status.node
    );
    let found = Found::new(Kind::CertificateUnused, of(status), summary).seen([problem]);
    Some(found.remedy("fix the files; the node reloads them automatically"))
}

fn span(seconds: f64) -> String {
    if seconds >= 2.0 * DAY_SECONDS {
        format!("{:.0} days", seconds / DAY_SECONDS)
    } else {
        format!("{:.1} hours", seconds / 3600.0)
    }
}

/// Once for the store: all nodes have the same collector.
fn telemetry(world: &World<'_>) -> Option<Found> {
    let dropped = |status: &&Status| {
        let recent = status.recent.as_ref();
        recent.is_some_and(|recent| recent.telemetry_dropped > 0)
    };
    let nodes: Vec<&str> = world
        .nodes()
        .filter(dropped)
        .map(|status| status.node.as_str())
        .collect();
    if nodes.is_empty() {
        return None;
    }
    let summary = "telemetry export to the collector is failing; clients are not affected";
    let found = Found::new(Kind::TelemetryDropped, Subject::Collector, summary);
    let found = found.seen([format!("dropped in the last minute at {}", named(&nodes))]);
    Some(found.remedy("restart the collector, or correct its address"))
}
