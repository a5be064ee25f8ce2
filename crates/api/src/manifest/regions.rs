//! The store without its collections: from a GeoStore document to its declaration.

use std::collections::BTreeSet;

use super::REGIONS_MAX;
use super::byte_size::ByteSize;
use super::declared::{
    ConflictRetention, DeclaredRegion, FAILOVER_AFTER_DEFAULT, FAILOVER_AFTER_MIN, LogRetention,
    Objectives, STORAGE_SIZE_DEFAULT, StoreManifest,
};
use super::decode::DecodeFault;
use super::error::{Fault, Report};
use super::geostore::{GeoStoreSpec, ObjectivesSpec, RegionSpec, Replicas, RetentionSpec, Role};
use super::names::{RegionName, StoreName};
use super::object::Document;
use super::origin::Origin;
use super::template::{NodeTemplate, StorageTemplate};
use super::time_span::TimeSpan;
use super::{backup, topology};

/// A document of kind GeoStore.
pub(crate) type StoreDocument = Document<StoreName, GeoStoreSpec>;

/// Checks a store and fills in its defaults; collections come later. What is answered is whole only when
/// nothing was reported.
pub(crate) fn declare(document: &StoreDocument, report: &mut Report) -> Option<StoreManifest> {
    let GeoStoreSpec {
        topology,
        regions,
        // Of Kubernetes alone.
        version: _,
        store_id: _,
        deletion_policy: _,
        update_strategy: _,
        paused: _,
        template,
        objectives,
        retention,
        telemetry,
        browser_origins,
        backup: archive,
        restore_from,
        tls,
        access,
        redis,
    } = &document.object.spec;
    if let Some(Err(message)) = redis.as_ref().map(super::RedisSpec::check) {
        report.add(
            &document.place,
            "spec.redis",
            DecodeFault::Invalid { message },
        );
    }
    let access = access.clone().unwrap_or_default();
    for fault in access.faults(super::TlsSpec::mode_of(tls.as_ref()) == super::TlsMode::Mutual) {
        let (field, message) = (format!("spec.access.{}", fault.field), fault.message);
        report.add(&document.place, field, DecodeFault::Invalid { message });
    }
    let browser_origins = browser_origins.clone().unwrap_or_default();
    if browser_origins.len() > Origin::COUNT_MAX {
        let message = format!("too many origins: list at most {}", Origin::COUNT_MAX);
        report.add(
            &document.place,
            "spec.browserOrigins",
            Fault::from(DecodeFault::Invalid { message }),
        );
    }
    check_regions(document, report);
    check_limits(document, report);
    check_failover(document, report);
    let names: Vec<RegionName> = regions.iter().map(|region| region.name.clone()).collect();
    let shape_fields = [
        "spec.topology.order",
        "spec.topology.hub",
        "spec.topology.links",
    ];
    let is_readable = document.is_counted("spec.regions")
        && shape_fields
            .into_iter()
            .all(|field| document.is_intact(field));
    let shape = if is_readable && !names.is_empty() {
        declare_topology(document, &names, report)
    } else {
        None
    };
    let regions: Vec<_> = regions
        .iter()
        .map(|region| declare_region(region, template.as_ref()))
        .collect();
    let backup = backup::declare(document, &regions, report);
    Some(StoreManifest {
        name: document.object.metadata.name.clone(),
        namespace: document.object.metadata.namespace.clone(),
        topology: shape?,
        browser_origins,
        failover_after: topology.failover_after.unwrap_or(FAILOVER_AFTER_DEFAULT),
        regions,
        backup,
        backup_policy: backup::BackupPolicy::of(archive.as_ref()),
        when_empty: (archive.as_ref().and_then(|archive| archive.when_empty)).unwrap_or_default(),
        restore_from: restore_from.clone(),
        objectives: declare_objectives(objectives.as_ref()),
        log_retention: declare_log_retention(retention.as_ref()),
        conflict_retention: declare_conflict_retention(retention.as_ref()),
        telemetry: telemetry.clone().unwrap_or_default(),
        collections: Vec::new(),
        access,
        redis: redis.clone(),
        users: Vec::new(),
        preferred_regions: Default::default(),
        passed_over: topology::passed_over(topology),
    })
}

fn check_regions(document: &StoreDocument, report: &mut Report) {
    if !document.is_counted("spec.regions") {
        return;
    }
    let regions = &document.object.spec.regions;
    let mut names = BTreeSet::new();
    for (index, region) in regions.iter().enumerate() {
        if !names.insert(&region.name) {
            let fault = Fault::RegionTwice {
                name: region.name.clone(),
            };
            report.add(
                &document.place,
                format!("spec.regions[{index}].name"),
                fault,
            );
        }
    }
    let fault = match regions.len() {
        0 => Fault::NoRegions,
        count if count > REGIONS_MAX => Fault::TooManyRegions { count },
        _ if regions
            .iter()
            .all(|region| region.role == Some(Role::ReadOnly)) =>
        {
            Fault::NoLeader
        }
        _ => return,
    };
    report.add(&document.place, "spec.regions", fault);
}

fn check_limits(document: &StoreDocument, report: &mut Report) {
    let GeoStoreSpec {
        objectives,
        retention,
        ..
    } = &document.object.spec;
    let conflicts = retention.as_ref().and_then(|r| r.conflicts.as_ref());
    let spans = [
        (
            "spec.retention.changes",
            retention.as_ref().and_then(|r| r.changes),
        ),
        (
            "spec.objectives.maxLag",
            objectives.as_ref().and_then(|o| o.max_lag),
        ),
        (
            "spec.objectives.maxClockSkew",
            objectives.as_ref().and_then(|o| o.max_clock_skew),
        ),
        (
            "spec.retention.maxAge",
            retention.as_ref().and_then(|r| r.max_age),
        ),
        (
            "spec.retention.conflicts.maxAge",
            conflicts.and_then(|c| c.max_age),
        ),
    ];
    let sizes = [
        (
            "spec.objectives.bandwidthLimit",
            objectives
                .as_ref()
                .and_then(|o| o.bandwidth_limit)
                .map(ByteSize::as_bytes),
        ),
        (
            "spec.objectives.catchUpRate",
            objectives
                .as_ref()
                .and_then(|o| o.catch_up_rate)
                .map(ByteSize::as_bytes),
        ),
        (
            "spec.retention.maxSize",
            retention
                .as_ref()
                .and_then(|r| r.max_size)
                .map(ByteSize::as_bytes),
        ),
        (
            "spec.retention.conflicts.maxRows",
            conflicts.and_then(|c| c.max_rows),
        ),
    ];
    let numbers = spans
        .into_iter()
        .map(|(field, span)| (field, span.map(TimeSpan::as_millis)));
    for (field, number) in numbers.chain(sizes) {
        if number == Some(0) {
            report.add(&document.place, field, Fault::Zero);
        }
    }
    let LogRetention {
        changes, max_age, ..
    } = declare_log_retention(retention.as_ref());
    if changes > max_age {
        report.add(
            &document.place,
            "spec.retention.changes",
            Fault::ChangesAboveMaxAge { changes, max_age },
        );
    }
}

fn check_failover(document: &StoreDocument, report: &mut Report) {
    let failover_after = document.object.spec.topology.failover_after;
    if failover_after.is_some_and(|after| after < FAILOVER_AFTER_MIN) {
        let field = "spec.topology.failoverAfter";
        report.add(&document.place, field, Fault::FailoverTooSoon);
    }
}

fn declare_topology(
    document: &StoreDocument,
    names: &[RegionName],
    report: &mut Report,
) -> Option<super::Topology> {
    let GeoStoreSpec {
        topology, regions, ..
    } = &document.object.spec;
    let leads = |region: &&RegionSpec| region.role.unwrap_or_default() == Role::Leader;
    match topology::declare(topology, names, regions.iter().filter(leads).count()) {
        Ok(topology) => Some(topology),
        Err(faults) => {
            for (field, fault) in faults {
                let path = format!("spec.topology.{field}");
                report.add(&document.place, path.trim_end_matches('.'), fault);
            }
            None
        }
    }
}

fn declare_region(spec: &RegionSpec, template: Option<&NodeTemplate>) -> DeclaredRegion {
    let RegionSpec {
        name,
        replicas,
        role,
        location,
        template: overrides,
    } = spec;
    let storage = StorageTemplate {
        size: Some(STORAGE_SIZE_DEFAULT),
        storage_class_name: None,
    };
    let defaults = NodeTemplate {
        storage: Some(storage),
        ..NodeTemplate::default()
    };
    let template = [template, overrides.as_ref()]
        .into_iter()
        .flatten()
        .fold(defaults, |template, over| template.overridden_by(over));
    DeclaredRegion {
        name: name.clone(),
        replicas: replicas.unwrap_or(Replicas::ONE),
        role: role.unwrap_or_default(),
        location: location.clone(),
        template,
    }
}

fn declare_objectives(spec: Option<&ObjectivesSpec>) -> Objectives {
    Objectives {
        max_lag: spec
            .and_then(|s| s.max_lag)
            .unwrap_or(Objectives::DEFAULT.max_lag),
        max_clock_skew: spec
            .and_then(|s| s.max_clock_skew)
            .unwrap_or(Objectives::DEFAULT.max_clock_skew),
        catch_up_rate: spec
            .and_then(|s| s.catch_up_rate)
            .unwrap_or(Objectives::DEFAULT.catch_up_rate),
        bandwidth_limit: spec.and_then(|s| s.bandwidth_limit),
    }
}

fn declare_log_retention(spec: Option<&RetentionSpec>) -> LogRetention {
    spec.map_or(LogRetention::DEFAULT, |s| {
        LogRetention::new(s.changes, s.max_age, s.max_size)
    })
}

fn declare_conflict_retention(spec: Option<&RetentionSpec>) -> ConflictRetention {
    let spec = spec.and_then(|s| s.conflicts.as_ref());
    ConflictRetention {
        max_age: spec
            .and_then(|s| s.max_age)
            .unwrap_or(ConflictRetention::DEFAULT.max_age),
        max_rows: spec
            .and_then(|s| s.max_rows)
            .unwrap_or(ConflictRetention::DEFAULT.max_rows),
    }
}
