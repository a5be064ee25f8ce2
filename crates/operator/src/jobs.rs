//! StoreBackups and StoreRestores: each is asked of a region in every pass, until it has ended.

use std::sync::Arc;

use atoll_api::http::{BackupRequest, Job, JobOptions, JobState, Reason, RestoreRequest};
use atoll_api::manifest::conditions::{ConditionKind, ConditionReason};
use atoll_api::manifest::{
    GeoStore, JobStatus, Moment, RegionName, Role, StoreBackup, StoreRestore, StoreRestoreSpec,
};
use atoll_client::{Client, ClientError};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::core::DeserializeGuard;
use kube::core::error_boundary::InvalidObject;

use crate::ask::{self, NodeClients};
use crate::error::PassError;
use crate::events::Weight;
use crate::observe::{ARCHIVES_FROM_LEVEL, Observed};
use crate::pass::Tools;
use crate::report::{self, JobProgress, Written};
use crate::validate::Declared;

/// Asking again does not help against these.
const FINAL: [Reason; 4] = [
    Reason::InvalidValue,
    Reason::UnknownCollection,
    Reason::TypeMismatch,
    Reason::BackupUnusable,
];

const STARTING: &str = "the restore is starting in region";

/// A kind's name, and its plural.
type JobKind = (&'static str, &'static str);

const BACKUP: JobKind = ("StoreBackup", "storebackups");
const RESTORE: JobKind = ("StoreRestore", "storerestores");

/// A StoreBackup or a StoreRestore that has not ended.
#[derive(Debug)]
pub(crate) struct OpenJob {
    kind: JobKind,
    pub(crate) namespace: String,
    /// Its store, or why the object cannot be read.
    pub(crate) store: Result<String, String>,
    name: String,
    uid: String,
    version: Option<String>,
    pub(crate) created: Moment,
    generation: Option<i64>,
    /// Absent for a backup.
    restore: Option<StoreRestoreSpec>,
    status: Option<JobStatus>,
}

impl OpenJob {
    pub(crate) fn of_backup(backup: DeserializeGuard<StoreBackup>) -> Option<Arc<OpenJob>> {
        match backup.0 {
            Ok(backup) => {
                let store = backup.spec.store_ref.name.to_string();
                OpenJob::new(BACKUP, backup.metadata, Ok(store), None, backup.status)
            }
            Err(object) => OpenJob::unreadable(BACKUP, object),
        }
    }

    pub(crate) fn of_restore(restore: DeserializeGuard<StoreRestore>) -> Option<Arc<OpenJob>> {
        match restore.0 {
            Ok(restore) => {
                let store = restore.spec.store_ref.name.to_string();
                OpenJob::new(
                    RESTORE,
                    restore.metadata,
                    Ok(store),
                    Some(restore.spec),
                    restore.status,
                )
            }
            Err(object) => OpenJob::unreadable(RESTORE, object),
        }
    }

    fn unreadable(kind: JobKind, object: InvalidObject) -> Option<Arc<OpenJob>> {
        OpenJob::new(kind, object.metadata, Err(object.error), None, None)
    }

    fn new(
        kind: JobKind,
        meta: ObjectMeta,
        store: Result<String, String>,
        restore: Option<StoreRestoreSpec>,
        status: Option<JobStatus>,
    ) -> Option<Arc<OpenJob>> {
        let ends = [
            ConditionKind::Complete.as_str(),
            ConditionKind::Failed.as_str(),
        ];
        let mut conditions = status.iter().flat_map(|status| &status.conditions);
        if meta.deletion_timestamp.is_some()
            || conditions.any(|one| one.status == "True" && ends.contains(&one.type_.as_str()))
        {
            return None;
        }
        let created = Moment::from_millis(
            meta.creation_timestamp?
                .0
                .as_millisecond()
                .try_into()
                .ok()?,
        );
        Some(Arc::new(OpenJob {
            kind,
            namespace: meta.namespace?,
            store,
            name: meta.name?,
            uid: meta.uid?,
            version: meta.resource_version,
            created,
            generation: meta.generation,
            restore,
            status,
        }))
    }

    /// Why no store takes it.
    fn without_store(&self) -> String {
        match &self.store {
            Ok(store) => format!("there is no GeoStore {store} in this namespace"),
            Err(why) => format!(
                "this version of the operator cannot read the object ({why}): correct and recreate the object, or upgrade the operator"
            ),
        }
    }

    /// The one that writes the archive. A restore stays in the writable region in which it started, because two regions would
    /// both write the differences.
    fn region<'a>(
        &'a self,
        declared: &'a Declared,
        observed: &'a Observed,
    ) -> Result<&'a RegionName, String> {
        let manifest = &declared.manifest;
        let backup = manifest
            .backup
            .as_ref()
            .ok_or_else(|| format!("GeoStore {} has no archive: set spec.backup", declared.name))?;
        if self.restore.is_none() {
            return Ok(observed.archive_writer(&backup.region));
        }
        let status = self.status.as_ref();

        // Earlier versions recorded no region.
        let is_running = status.is_some_and(|status| {
            status
                .conditions
                .iter()
                .any(|one| one.reason == ConditionReason::Running.as_str())
        });
        let started = self
            .recorded_region()
            .or(first_writable(declared).filter(|_| is_running));
        let is_member = |region: &&RegionName| {
            observed
                .member(region)
                .is_none_or(|member| member.state != atoll_api::http::MemberState::Retired)
        };
        let region = started
            .filter(is_member)
            .or(observed.writers(declared).first().copied());
        region.ok_or_else(|| "no writable region is reachable".to_owned())
    }

    fn recorded_region(&self) -> Option<&RegionName> {
        self.status.as_ref()?.region.as_ref()
    }

    /// A backup has all regions' writes. A restore runs once, however often its object is made.
    fn options(&self, newest_level: u8) -> JobOptions {
        let mut options = JobOptions::default();
        match &self.restore {
            _ if newest_level < JobOptions::LEVEL => {}
            None => options.partial = Some(false),
            Some(spec) => {
                options.partial = spec.partial;
                let asked = format!("{} {}", self.name, serde_json::json!(spec));
                options.once = (spec.plan != Some(true)).then_some(asked);
            }
        }
        options
    }

    async fn ask(&self, client: &Client, options: &JobOptions) -> JobProgress {
        let name = match if self.restore.is_some() {
            &self.uid
        } else {
            &self.name
        }
        .parse()
        {
            Ok(name) => name,
            Err(error) => return JobProgress::Failed(format!("{error}")),
        };
        let answer = match self.restore.clone() {
            None => {
                client
                    .create_backup_with(
                        &BackupRequest {
                            name,
                            archive: None,
                            since: Some(self.created),
                        },
                        options,
                    )
                    .await
            }
            Some(StoreRestoreSpec {
                store_ref: _,
                at,
                backup,
                collections,
                prefix,
                mode,
                keep_after,
                plan,
                partial: _,
            }) => {
                // The API server cuts its times to the second.
                let created = Moment::from_millis(self.created.as_millis() + 999);
                let (mode, keep_after, plan) = (
                    mode.unwrap_or_default(),
                    keep_after.or(Some(created)),
                    plan.unwrap_or_default(),
                );
                client
                    .restore_keys_with(
                        &RestoreRequest {
                            name,
                            archive: None,
                            at,
                            backup,
                            collections,
                            prefix,
                            mode,
                            keep_after,
                            plan,
                        },
                        options,
                    )
                    .await
            }
        };
        progress(answer)
    }
}

fn first_writable(declared: &Declared) -> Option<&RegionName> {
    let mut regions = declared.here().chain(&declared.manifest.regions);
    regions
        .find(|region| region.role == Role::Leader)
        .map(|region| &region.name)
}

fn progress(answer: Result<Job, ClientError>) -> JobProgress {
    let Job {
        state,
        reason,
        message,
        objects,
        bytes,
        collections,
        name: _,
    } = match answer {
        Ok(job) => job,
        Err(error) if error.reason().is_some_and(|reason| FINAL.contains(&reason)) => {
            return JobProgress::Failed(error.to_string());
        }
        Err(error) => return JobProgress::Waits(error.to_string()),
    };
    match state {
        JobState::Complete if collections.iter().any(|one| one.refused > 0) => {
            JobProgress::Failed(message)
        }
        JobState::Complete => JobProgress::Done(message),
        JobState::Failed if FINAL.iter().any(|one| Some(one.to_string()) == reason) => {
            JobProgress::Failed(message)
        }
        JobState::Failed => JobProgress::Waits(message),
        JobState::Running => {
            let parts: Vec<_> = [format!("{objects} objects, {bytes} bytes")]
                .into_iter()
                .chain(collections.iter().map(ToString::to_string))
                .collect();
            JobProgress::Runs(parts.join("; "))
        }
    }
}

impl Tools {
    /// Asks for the store's open jobs, oldest first. Answers whether there are any.
    pub(crate) async fn drive_jobs(
        &self,
        store: &GeoStore,
        declared: &Declared,
        observed: &Observed,
        clients: &NodeClients,
    ) -> Result<bool, PassError> {
        let jobs = self.caches.jobs(&declared.namespace, &declared.name);
        for job in &jobs {
            let region = job.region(declared, observed);
            let chosen = region.clone().ok().filter(|_| job.restore.is_some());
            // The choice is recorded first. An outdated CRD has no field for the record, and then allows only the default region.
            let mut conditions = job.status.iter().flat_map(|status| &status.conditions);
            let was_announced = conditions.any(|one| {
                one.message.starts_with(STARTING) || one.reason == ConditionReason::Running.as_str()
            });
            let recorded = job
                .recorded_region()
                .or(first_writable(declared).filter(|_| was_announced));
            let is_unrecorded = chosen.is_some() && chosen != recorded;
            let client = region.and_then(|region| match observed.said(region) {
                _ if is_unrecorded => Err(format!("{STARTING} {region}")),
                None => Err(format!("region {region} is unreachable")),
                Some(said) if said.newest_level < ARCHIVES_FROM_LEVEL => Err(format!(
                    "region {region} runs a version that does not support backups"
                )),
                Some(said) => {
                    ask::client_of(declared, observed, clients, region, self.settings.timeout)
                        .map(|client| (client, job.options(said.newest_level)))
                        .map_err(|error| error.to_string())
                }
            });
            let progress = match client {
                Ok((client, options)) => job.ask(&client, &options).await,
                Err(why) => JobProgress::Waits(why),
            };
            self.write_job(job, chosen, &progress).await?;
            let (kind, _) = job.kind;
            let (weight, ending, words) = match &progress {
                JobProgress::Done(what) => (Weight::Normal, "Complete", what),
                JobProgress::Failed(why) => (Weight::Warning, "Failed", why),
                JobProgress::Waits(_) | JobProgress::Runs(_) => continue,
            };
            let (reason, note) = (format!("{kind}{ending}"), format!("{}: {words}", job.name));
            self.events.tell(store, weight, &reason, &note).await;
        }
        Ok(!jobs.is_empty())
    }

    /// Jobs that cannot be read, or whose stores are not there, say so.
    pub(crate) async fn pass_over_jobs_without_store(&self) {
        for job in self.caches.jobs_without_store() {
            // Of one that cannot be read the status is not known, so what was told is remembered here.
            let said = format!("{} {:?}", job.uid, job.generation);
            if job.store.is_err() && self.statuses.has_told(&said) {
                continue;
            }
            match self
                .write_job(&job, None, &JobProgress::Waits(job.without_store()))
                .await
            {
                Err(error) => {
                    tracing::warn!(%error, "cannot update the status of a backup or restore whose GeoStore is missing");
                }
                Ok(()) if job.store.is_err() => self.statuses.tell(said),
                Ok(()) => {}
            }
        }
    }

    async fn write_job(
        &self,
        job: &OpenJob,
        region: Option<&RegionName>,
        progress: &JobProgress,
    ) -> Result<(), PassError> {
        let (kind, plural) = job.kind;
        let object = Written {
            kind,
            plural,
            namespace: &job.namespace,
            name: &job.name,
            version: job.version.as_deref(),
        };
        let mut status = report::of_job(
            progress,
            job.status.as_ref(),
            job.generation,
            Timestamp::now(),
        );
        status.region = region.or(job.recorded_region()).cloned();
        let is_news = !matches!(progress, JobProgress::Runs(_));
        self.statuses
            .write(
                &self.applier,
                &object,
                job.status.as_ref(),
                &status,
                is_news,
            )
            .await
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_job_is_given_up_only_where_asking_again_cannot_help() {
        let of = |state: &str, reason: &str| {
            let job = json!({ "name": "a", "state": state, "reason": reason, "message": "why", "objects": 2, "bytes": 9 });
            progress(Ok(serde_json::from_value(job).unwrap()))
        };
        assert_eq!(
            of("Failed", "BackupUnusable"),
            JobProgress::Failed("why".into())
        );
        assert_eq!(
            of("Failed", "BackupUnreachable"),
            JobProgress::Waits("why".into())
        );
        assert_eq!(of("Failed", "NoLeader"), JobProgress::Waits("why".into()));
        assert_eq!(
            of("Running", ""),
            JobProgress::Runs("2 objects, 9 bytes".into())
        );
    }

    #[test]
    fn a_restore_that_is_made_again_is_asked_for_as_the_same() {
        let once = |uid: &str, backup: &str, level| {
            let object = json!({
                "metadata": { "name": "a", "namespace": "team", "uid": uid, "creationTimestamp": "2026-01-01T00:00:00Z" },
                "spec": { "storeRef": { "name": "shop" }, "collections": ["pages"], "backup": backup },
            });
            let job = OpenJob::of_restore(serde_json::from_value(object).unwrap()).unwrap();
            job.options(level).once
        };
        assert_eq!(once("1", "good", 8), once("2", "good", 8));
        assert_ne!(once("1", "good", 8), once("1", "other", 8));
        assert_eq!(once("1", "good", 7), None);
    }

    #[test]
    fn a_restore_starts_in_a_reachable_region_and_stays_there_until_that_region_retires() {
        use crate::plan::scenarios::{STORE, at_rest, declared, world};
        let declared = declared(&format!("{STORE}  backup: {{ to: 's3://bucket/shop' }}\n"));
        let without_eu = at_rest().replacen("state: Active", "state: Joining", 1);
        let eu_retired = without_eu.replace("r-eu, state: Active", "r-eu, state: Retired");
        let running = report::of_job(
            &JobProgress::Runs(String::new()),
            None,
            None,
            Timestamp::UNIX_EPOCH,
        );
        for (status, regions, expected) in [
            (json!(null), &*at_rest(), Some("eu")),
            (json!(null), &without_eu, Some("us")),
            (json!(null), "regions: {}", None),
            (json!({ "region": "us" }), &at_rest(), Some("us")),
            (json!({ "region": "eu" }), &without_eu, Some("eu")),
            (json!({ "region": "eu" }), &eu_retired, Some("us")),
            // Started by version 0.3.0, which recorded no region.
            (json!(running), &without_eu, Some("eu")),
        ] {
            let object = json!({
                "metadata": { "name": "a", "namespace": "team", "uid": "1", "creationTimestamp": "2026-01-01T00:00:00Z" },
                "spec": { "storeRef": { "name": "shop" }, "collections": ["pages"], "backup": "good" },
                "status": status,
            });
            let job = OpenJob::of_restore(serde_json::from_value(object).unwrap()).unwrap();
            assert_eq!(
                job.region(&declared, &world(regions))
                    .ok()
                    .map(RegionName::as_str),
                expected,
                "{status}"
            );
        }
    }

    #[test]
    fn a_job_that_cannot_be_read_says_why() {
        let object = json!({
            "metadata": { "name": "a", "namespace": "team", "uid": "1", "creationTimestamp": "2026-01-01T00:00:00Z" },
            "spec": { "storeRef": { "name": "shop" }, "collections": ["pages"], "at": "2026-13-45T00:00:00Z" },
        });
        let job = OpenJob::of_restore(serde_json::from_value(object).unwrap()).unwrap();
        assert_eq!(job.kind, RESTORE);
        assert!(job.without_store().contains("2026-13-45"), "{job:?}");
    }

    #[test]
    fn a_job_that_has_ended_is_not_asked_for_again() {
        let is_open = |progress| {
            let object = json!({
                "metadata": { "name": "a", "namespace": "team", "uid": "1", "creationTimestamp": "2026-01-01T00:00:00Z" },
                "spec": { "storeRef": { "name": "shop" } },
                "status": report::of_job(&progress, None, None, Timestamp::UNIX_EPOCH),
            });
            OpenJob::of_backup(serde_json::from_value(object).unwrap()).is_some()
        };
        let all = [
            JobProgress::Waits,
            JobProgress::Runs,
            JobProgress::Done,
            JobProgress::Failed,
        ];
        assert_eq!(
            all.map(|progress| is_open(progress(String::new()))),
            [true, true, false, false]
        );
    }
}
