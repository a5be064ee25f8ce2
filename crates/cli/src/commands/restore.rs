//! `atoll restore`: writes keys as they were at a moment into the running store.

use atoll_api::http::{Job, JobOptions, RestoreMode, RestoreRequest};
use atoll_api::manifest::{ArchiveUrl, BackupName, CollectionName, Moment};
use clap::{Args, ValueEnum};

use crate::failure::Failure;
use crate::target::TargetArguments;
use crate::{job, output, wording};

#[derive(Args, Debug)]
pub(crate) struct RestoreCommand {
    /// Collections to restore, separated by commas
    #[arg(
        long = "collection",
        value_name = "NAME",
        required = true,
        value_delimiter = ','
    )]
    collections: Vec<CollectionName>,
    /// Point in time to restore, such as 2026-12-20T14:00:00Z
    #[arg(
        long,
        value_name = "TIME",
        required_unless_present = "backup",
        conflicts_with = "backup"
    )]
    at: Option<Moment>,
    /// Restore this named backup instead of a point in time
    #[arg(long, value_name = "NAME")]
    backup: Option<BackupName>,
    /// Which keys to restore
    #[arg(long, value_enum, ignore_case = true, default_value = "Missing")]
    mode: Mode,
    /// Restore only keys with this prefix
    #[arg(long, value_name = "TEXT")]
    prefix: Option<String>,
    /// Skip keys written after this time. Keys that get a new value during the restore are also skipped
    #[arg(long, value_name = "TIME")]
    keep_after: Option<Moment>,
    /// Read from this archive instead of the one in spec.backup. The node must be able to reach the URL
    #[arg(long, value_name = "URL")]
    from: Option<ArchiveUrl>,
    /// Dry run: report the affected keys without writing
    #[arg(long)]
    plan: bool,
    /// Allow a point in time that may lack some region's writes. In that case, no keys are deleted
    #[arg(long)]
    partial: bool,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
#[value(rename_all = "PascalCase")]
enum Mode {
    /// Restore only keys that no longer exist
    Missing,
    /// Restore all keys that differ: revert later changes and delete keys created later
    #[value(alias = "as-of")]
    AsOf,
}

impl RestoreCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let RestoreCommand {
            collections,
            at,
            backup,
            mode,
            prefix,
            keep_after,
            from,
            plan,
            partial,
        } = self;
        let mode = match mode {
            Mode::Missing => RestoreMode::Missing,
            Mode::AsOf => RestoreMode::AsOf,
        };
        // A leader that takes over does not know when the restore began.
        let keep_after = keep_after.or(Some(job::now()));
        let request = RestoreRequest {
            name: job::name("restore")?,
            archive: from,
            at,
            backup,
            collections,
            prefix,
            mode,
            keep_after,
            plan,
        };
        let client = target.client().await?;
        let mut options = JobOptions::default();
        options.partial = partial.then_some(true);
        let job =
            job::completed(async || client.restore_keys_with(&request, &options).await).await?;
        output::show(target.format(), &job, |job| table(job, plan))?;
        if partial {
            output::note(&job.message);
        }
        match job.collections.iter().map(|done| done.refused).sum() {
            0 => Ok(()),
            refused => Err(Failure::new(format!(
                "the restore is incomplete: {} rejected; all other keys were restored",
                wording::counted(refused, "key was", "keys were")
            ))),
        }
    }
}

fn table(job: &Job, is_plan: bool) -> String {
    let rows: Vec<_> = job
        .collections
        .iter()
        .map(|done| {
            let [brought_back, reverted, deleted, kept, refused] = [
                done.brought_back,
                done.reverted,
                done.deleted,
                done.kept,
                done.refused,
            ]
            .map(wording::count);
            [
                done.collection.clone(),
                brought_back,
                reverted,
                deleted,
                kept,
                refused,
            ]
        })
        .collect();
    let mut lines = vec![
        output::table(
            [
                "COLLECTION",
                "BROUGHT BACK",
                "REVERTED",
                "DELETED",
                "KEPT",
                "REFUSED",
            ],
            &rows,
        ),
        String::new(),
    ];
    for done in &job.collections {
        lines.extend(
            done.examples
                .iter()
                .map(|example| format!("  {} {example}", done.collection)),
        );
    }
    lines.extend(is_plan.then(|| "\nThis was a dry run: nothing was written.".to_owned()));
    lines.join("\n")
}
