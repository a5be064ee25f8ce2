//! Archives, restores and comparisons. The calls that begin a job answer at once; repeat them until it has ended.

use std::time::Duration;

use atoll_api::http::{
    ArchiveContents, BackupList, BackupRequest, Comparison, ComparisonRequest, DifferenceList, Job,
    JobList, JobOptions, RestoreRequest, media_type,
};
use atoll_api::manifest::ArchiveUrl;
use http::Method;
use serde::Serialize;

use crate::client::Client;
use crate::data::to_json;
use crate::error::ClientError;
use crate::request::Request;

/// The server waits for a bucket, or for other regions.
const PATIENCE: Option<Duration> = Some(Duration::from_secs(60));
/// The leader fetches large records from one node after another, perhaps over slow links.
const COMPARISON_PATIENCE: Duration = Duration::from_secs(240);

impl Client {
    /// What the store's archive holds, or another one.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn backups(&self, archive: Option<&ArchiveUrl>) -> Result<BackupList, ClientError> {
        Ok(self.archive_contents(archive).await?.list)
    }

    /// The same, with the moments that lack writes of some region.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn archive_contents(
        &self,
        archive: Option<&ArchiveUrl>,
    ) -> Result<ArchiveContents, ClientError> {
        let request = Request::new(Method::GET, self.address(&["v1", "admin", "backups"])?)
            .patience(PATIENCE);
        self.json(
            &self
                .ask(request.query("archive", archive.map(ToString::to_string).as_deref()))
                .await?,
        )
    }

    /// Makes a named backup. The store's own archive is written by one region: [`BackupStatus`](atoll_api::http::BackupStatus).
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn create_backup(&self, request: &BackupRequest) -> Result<Job, ClientError> {
        self.create_backup_with(request, &JobOptions::default())
            .await
    }

    /// The same with options.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn create_backup_with(
        &self,
        request: &BackupRequest,
        options: &JobOptions,
    ) -> Result<Job, ClientError> {
        self.job("backups", request, options).await
    }

    /// Reads and checks every object of an archive.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn verify_backups(&self, request: &BackupRequest) -> Result<Job, ClientError> {
        let address = self.address(&["v1", "admin", "backups", "verify"])?;
        let request = Request::new(Method::POST, address).body(media_type::JSON, to_json(request));
        self.json(&self.ask(request.safe()).await?)
    }

    /// Writes keys as they were at a moment.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn restore_keys(&self, request: &RestoreRequest) -> Result<Job, ClientError> {
        self.restore_keys_with(request, &JobOptions::default())
            .await
    }

    /// The same with options.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn restore_keys_with(
        &self,
        request: &RestoreRequest,
        options: &JobOptions,
    ) -> Result<Job, ClientError> {
        self.job("restores", request, options).await
    }

    /// The restores that the region's leader remembers.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn restores(&self) -> Result<JobList, ClientError> {
        self.json(
            &self
                .ask(Request::new(
                    Method::GET,
                    self.address(&["v1", "admin", "restores"])?,
                ))
                .await?,
        )
    }

    /// The slots that the region has found to differ.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn differences(&self) -> Result<DifferenceList, ClientError> {
        self.json(
            &self
                .ask(Request::new(
                    Method::GET,
                    self.address(&["v1", "admin", "differences"])?,
                ))
                .await?,
        )
    }

    /// Compares a part of the store on all nodes. Waits at least 4 minutes longer than other requests, and is not retried after that timeout.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn compare(&self, request: &ComparisonRequest) -> Result<Comparison, ClientError> {
        let waiting: Duration = self
            .waiting
            .as_ref()
            .map_or(Duration::ZERO, |waiting| waiting.timeout);
        let request = Request::new(Method::POST, self.address(&["v1", "admin", "comparisons"])?)
            .body(media_type::JSON, to_json(request))
            .patience(Some(COMPARISON_PATIENCE.max(waiting)));
        self.json(&self.ask(request.safe().ending_at_timeout()).await?)
    }

    async fn job(
        &self,
        kind: &str,
        body: &impl Serialize,
        options: &JobOptions,
    ) -> Result<Job, ClientError> {
        let partial = options.partial.map(|partial| partial.to_string());
        let request = Request::new(Method::POST, self.address(&["v1", "admin", kind])?)
            .query("partial", partial.as_deref())
            .query("once", options.once.as_deref())
            .body(media_type::JSON, to_json(body));
        self.json(&self.ask(request.safe()).await?)
    }
}
