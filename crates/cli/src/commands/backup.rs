//! `atoll backup`: makes, lists and verifies backups.

use std::sync::Arc;

use atoll_api::diagnosis::PATIENCE_SECONDS;
use atoll_api::http::{ArchiveContents, BackupRequest, Job, JobOptions, JobState, Status};
use atoll_api::manifest::{ArchiveUrl, BackupName, BackupSettings};
use atoll_archive::{Archive, ArchiveError, Traffic, Variables};
use atoll_client::Client;
use clap::{Args, Subcommand};

use crate::failure::Failure;
use crate::target::TargetArguments;
use crate::{job, output, wording};

#[derive(Args, Debug)]
pub(crate) struct BackupCommand {
    #[command(subcommand)]
    order: Order,
}

#[derive(Subcommand, Debug)]
enum Order {
    /// Create a backup and wait until it is complete
    Create {
        /// Backup name. Default: generated from the current time
        name: Option<BackupName>,
        /// Write to this archive instead of the one in spec.backup. The node must be able to reach the URL
        #[arg(long, value_name = "URL")]
        to: Option<ArchiveUrl>,
        /// Create the backup even if a region is unreachable. The backup then lacks that region's latest writes
        #[arg(long)]
        partial: bool,
    },
    /// List the backups and the restorable time range of an archive
    List(Source),
    /// Read every object in an archive, and report missing or corrupt objects
    Verify(Source),
}

#[derive(Args, Debug)]
struct Source {
    /// Read this archive directly, without a running store. Credentials come from the cloud provider's standard
    /// environment variables, and the encryption key from ATOLL_BACKUP_ENCRYPTION_KEY
    #[arg(long, value_name = "URL")]
    archive: Option<ArchiveUrl>,
}

impl BackupCommand {
    pub(crate) async fn run(self, target: &TargetArguments) -> Result<(), Failure> {
        let job = match self.order {
            Order::List(Source { archive }) => {
                let list = match archive {
                    Some(url) => open(&url).await?.list().await?,
                    None => writer(target).await?.archive_contents(None).await?,
                };
                return output::show(target.format(), &list, table);
            }
            Order::Create { name, to, partial } => {
                let request = BackupRequest {
                    name: name.map_or_else(|| job::name("manual"), Ok)?,
                    archive: to,
                    since: Some(job::now()),
                };
                let client = writer(target).await?;
                let mut options = JobOptions::default();
                let level = client.status().await?.level;
                if level.is_some_and(|level| level.next.unwrap_or(level.now) >= JobOptions::LEVEL) {
                    options.partial = Some(partial);
                }
                job::completed(async || client.create_backup_with(&request, &options).await).await?
            }
            Order::Verify(Source { archive: Some(url) }) => verify_here(&url).await?,
            Order::Verify(Source { archive: None }) => {
                let request = BackupRequest {
                    name: job::name("verify")?,
                    archive: None,
                    since: None,
                };
                let client = writer(target).await?;
                job::completed(async || client.verify_backups(&request).await).await?
            }
        };
        output::show(target.format(), &job, |job| {
            format!(
                "✓ {}: {} ({}, {})",
                job.name,
                job.message,
                wording::counted(job.objects, "object", "objects"),
                wording::bytes(job.bytes)
            )
        })
    }
}

/// The region that was asked for; or else the one that writes the store's archive, if it answers.
async fn writer(target: &TargetArguments) -> Result<Client, Failure> {
    let client = target.client().await?;
    let backup = client.status().await?.backup;
    let Some(backup) = backup.filter(|backup| target.region().is_none() && backup.from.is_none())
    else {
        return Ok(client);
    };
    let regions = client.overview().await?.regions;
    // A region without a leader could only reject the request, while this one explains how to move the backups.
    let can_write = |status: &&Status| {
        status
            .leaderless_seconds
            .is_none_or(|seconds| seconds < PATIENCE_SECONDS)
    };
    let answering = || {
        regions
            .iter()
            .filter_map(|region| region.status.as_ref())
            .filter(can_write)
    };
    let writing =
        answering().find(|status| status.backup.as_ref().is_some_and(|b| b.from.is_some()));
    match writing.or(answering().find(|status| status.region == backup.settings.region.as_str())) {
        Some(status) => target.client_of(&status.region).await,
        None => Ok(client),
    }
}

async fn open(url: &ArchiveUrl) -> Result<Archive, ArchiveError> {
    Archive::open(url, &Variables::of_process(BackupSettings::VARIABLES)).await
}

async fn verify_here(url: &ArchiveUrl) -> Result<Job, Failure> {
    let (mut archive, traffic) = (open(url).await?, Arc::<Traffic>::default());
    archive.count_in(Arc::clone(&traffic));
    archive.verify().await?;
    let (objects, bytes) = traffic.totals();
    let message = format!("all objects in {url} are intact");
    Ok(Job {
        name: job::name("verify")?,
        state: JobState::Complete,
        reason: None,
        message,
        objects,
        bytes,
        collections: Vec::new(),
    })
}

fn table(contents: &ArchiveContents) -> String {
    let list = &contents.list;
    let moments = list
        .from
        .zip(list.until)
        .map_or("no restore point yet".to_owned(), |(from, until)| {
            format!("restorable from {from} to {until}")
        });
    let encrypted = if list.encrypted {
        "encrypted"
    } else {
        "not encrypted"
    };
    let rows: Vec<_> = list
        .backups
        .iter()
        .map(|backup| {
            let lacks = contents.partial.get(&backup.name.to_string());
            let lacks = lacks.map(|regions| regions.join(", ")).unwrap_or_default();
            [backup.name.to_string(), backup.time.to_string(), lacks]
        })
        .collect();
    let gaps = contents.gaps.iter().map(|gap| {
        let (from, until, region) = (gap.from, gap.until, &gap.region);
        format!("\n  partial from {from} to {until}: may be missing writes from {region}")
    });
    format!(
        "{} · store {} · {encrypted} · {moments}{}\n\n{}",
        list.archive,
        list.store,
        gaps.collect::<String>(),
        output::table(["BACKUP", "TIME", "LACKS WRITES OF"], &rows)
    )
}

impl From<ArchiveError> for Failure {
    fn from(error: ArchiveError) -> Self {
        Failure::new(error.to_string())
    }
}
