//! Opens an archive: whose it is, whether the key fits, and what its server does not do.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use object_store::PutMode;

use atoll_api::manifest::{ArchiveService, ArchiveUrl};
use atoll_core::{ReplicaId, StoreId};

use crate::archive::{Archive, vector};
use crate::bucket::Bucket;
use crate::error::ArchiveError;
use crate::layout::{self, LABEL, LATEST, Label, SEGMENTS};
use crate::seal::{FORMAT, Seal};
use crate::server::Patience;
use crate::variables::Variables;

/// The store that wants to write an archive.
#[derive(Clone, Debug)]
pub struct Owner {
    /// Its name.
    pub name: String,
    /// Its id.
    pub id: StoreId,
    /// The region that writes.
    pub replica: ReplicaId,
    /// All that were ever its members.
    pub members: Vec<ReplicaId>,
    /// Whether it refuses to write without a key.
    pub demands_encryption: bool,
}

impl Archive {
    /// Opens an archive that is there.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn open(url: &ArchiveUrl, variables: &Variables) -> Result<Archive, ArchiveError> {
        let none = || ArchiveError::Unusable(format!("there is no archive at {url}"));
        Archive::look_for(url, variables).await?.ok_or_else(none)
    }

    /// The same; `None` where the bucket answers that there is none.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn look_for(
        url: &ArchiveUrl,
        variables: &Variables,
    ) -> Result<Option<Archive>, ArchiveError> {
        let bucket = Bucket::open(url, variables, Patience::Short)?;
        let Some(label) = read_label(&bucket).await? else {
            return match bucket.list(SEGMENTS).await?.is_empty() {
                true => Ok(None),
                false => Err(ArchiveError::of(LABEL, "is missing")),
            };
        };
        let archive = Archive::new(url, bucket, Seal::new(variables.key()?)?, label)?;
        archive.with_patience(variables).map(Some)
    }

    /// Whether its first whole copy was never finished.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn is_empty(&self) -> Result<bool, ArchiveError> {
        Ok(self.bucket.get(LATEST).await?.is_none() && self.last_segment().await? == 0)
    }

    /// For how long no store has written it, by the bucket's clock, which `replica` writes an object to read.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn unwritten_for(&self, replica: ReplicaId) -> Result<Duration, ArchiveError> {
        if self.clock().is_none() {
            let name = layout::probe_name(replica);
            let text = Bytes::from_static(b"time");
            self.bucket.put(&name, text, PutMode::Overwrite).await?;
            // A bucket that refuses deletes is told of once the archive is written.
            let _ = self.bucket.delete(vec![name]).await;
        }
        let now_ms = self.bucket.now_ms().unwrap_or(0);
        let changed_ms = self.bucket.changed_ms(LATEST).await?;
        let changed_ms = changed_ms.ok_or_else(|| ArchiveError::of(LATEST, "is missing"))?;
        Ok(Duration::from_millis(now_ms.saturating_sub(changed_ms)))
    }

    /// Opens a store's own archive, or begins it. Nothing is written to that of another store.
    ///
    /// # Errors
    /// [`ArchiveError`].
    pub async fn claim(
        url: &ArchiveUrl,
        variables: &Variables,
        owner: &Owner,
    ) -> Result<Archive, ArchiveError> {
        let bucket = Bucket::open(url, variables, Patience::Short)?;
        let seal = Seal::new(variables.key()?)?;
        if owner.demands_encryption && seal.key_check().is_none() {
            return Err(ArchiveError::Unusable(
                "the archive is configured as encrypted, but no key was provided; add encryptionKey to the archive's Secret".into(),
            ));
        }
        let found = read_label(&bucket).await?;
        let label = found.clone().unwrap_or_else(|| label_of(owner, &seal));
        let mut archive = Archive::new(url, bucket, seal, label)?;
        archive.check_is_of(owner)?;
        let is_new = found.is_none() && !archive.has_lost_its_label(owner).await?;
        let misnamed_key = variables.misnamed_key();
        if let Some(why) = misnamed_key.clone().filter(|_| is_new) {
            return Err(ArchiveError::Unusable(why));
        }
        archive.warning = archive.probe(owner.replica).await?.or(misnamed_key);
        if found.is_none() {
            archive.write_label().await?;
        }
        archive.with_patience(variables)
    }

    /// An empty one that lasts as long as this value and its clones, for simulations.
    ///
    /// # Errors
    /// None that a caller could mend.
    pub async fn in_memory(owner: &Owner) -> Result<Archive, ArchiveError> {
        let url = ArchiveUrl {
            service: ArchiveService::Folder,
            bucket: String::new(),
            path: "memory".into(),
        };
        let seal = Seal::new(None)?;
        let label = label_of(owner, &seal);
        let archive = Archive::new(&url, Bucket::in_memory(), seal, label)?;
        archive.write_label().await?;
        Ok(archive)
    }

    pub(crate) async fn write_label(&self) -> Result<(), ArchiveError> {
        let text = serde_json::json!(self.label).to_string();
        self.bucket.put(LABEL, text.into(), PutMode::Create).await
    }

    fn new(
        url: &ArchiveUrl,
        bucket: Bucket,
        seal: Seal,
        label: Label,
    ) -> Result<Archive, ArchiveError> {
        let problem = match (&label.key_check, seal.key_check()) {
            _ if label.format > FORMAT => {
                "specifies a format that is too new for this version; upgrade Atoll"
            }
            (Some(_), None) => "shows that the archive is encrypted; provide the encryption key",
            (None, Some(_)) => {
                "shows that the archive is not encrypted; omit the encryption key, or use another path"
            }
            (Some(theirs), Some(ours)) if *theirs != ours => {
                "was written with another key; provide the encryption key that the archive was created with"
            }
            _ => {
                return Ok(Archive {
                    bucket: Arc::new(bucket),
                    seal: Arc::new(seal),
                    url: url.clone(),
                    variables: Arc::default(),
                    label,
                    traffic: Arc::default(),
                    warning: None,
                    turns: None,
                });
            }
        };
        Err(ArchiveError::of(LABEL, problem))
    }

    pub(crate) fn with_patience(self, variables: &Variables) -> Result<Archive, ArchiveError> {
        let bucket = Bucket::open(&self.url, variables, Patience::Long)?;
        Ok(Archive {
            bucket: Arc::new(bucket.with_clock_of(&self.bucket)),
            variables: Arc::new(variables.clone()),
            ..self
        })
    }

    fn check_is_of(&self, owner: &Owner) -> Result<(), ArchiveError> {
        let (url, label) = (&self.url, &self.label);
        if !self.is_of(owner.id) {
            return Err(ArchiveError::Unusable(format!(
                "{url} is the archive of another store, {} with the id {}; use another path",
                label.store, label.store_id
            )));
        }
        let mut members = owner.members.iter();
        if members.all(|member| member.to_string() != label.founder) {
            return Err(ArchiveError::Unusable(format!(
                "{url} is the archive of another store with the same id, or of an earlier store with this name, and \
                 contains data that this store does not have. To restore that data, recreate the store with empty \
                 volumes and backup.whenEmpty: Restore. To continue without that data, change backup.to"
            )));
        }
        Ok(())
    }

    /// Of an archive without a label: `false` when it is empty. A bucket's rule for old objects takes the label first.
    async fn has_lost_its_label(&self, owner: &Owner) -> Result<bool, ArchiveError> {
        let number = self.last_segment().await?;
        if number == 0 {
            return Ok(false);
        }
        let to = vector(
            &layout::segment_name(number),
            &self.segment(number).await?.to,
        )?;
        if owner.members.iter().all(|member| to.get(*member) == 0) {
            let problem = "is missing, and the other objects belong to another store";
            return Err(ArchiveError::of(LABEL, problem));
        }
        Ok(true)
    }

    /// Tries all that a writer needs of the server. One that only refuses deletes can be used: answers with its words.
    async fn probe(&self, replica: ReplicaId) -> Result<Option<String>, ArchiveError> {
        let name = layout::probe_name(replica);
        let put = |text, mode| self.bucket.put(&name, Bytes::from_static(text), mode);
        put(b"first", PutMode::Overwrite).await?;
        match put(b"second", PutMode::Create).await {
            Err(ArchiveError::Overtaken) => put(b"third", PutMode::Overwrite).await?,
            Err(error) => return Err(error),
            Ok(()) => {
                return Err(ArchiveError::Unusable(format!(
                    "the server of {} ignores conditional writes (If-None-Match), so two writers could corrupt the \
                     archive; upgrade that server, or use another one",
                    self.url
                )));
            }
        }
        let outcome = self.bucket.delete(vec![name.clone()]).await;
        // What a server answers to a delete of many varies; whether the object is gone does not.
        Ok(self.bucket.get(&name).await?.map(|_| {
            let words = outcome.map_or_else(
                |error| error.to_string(),
                |()| "a deleted object still exists".into(),
            );
            format!("old backups cannot be removed: {words}")
        }))
    }
}

async fn read_label(bucket: &Bucket) -> Result<Option<Label>, ArchiveError> {
    let Some(text) = bucket.get(LABEL).await? else {
        return Ok(None);
    };
    serde_json::from_slice(&text)
        .map_err(|error| ArchiveError::of(LABEL, format!("is truncated or modified: {error}")))
}

fn label_of(owner: &Owner, seal: &Seal) -> Label {
    Label {
        format: FORMAT,
        store: owner.name.clone(),
        store_id: owner.id.to_string(),
        founder: owner.replica.to_string(),
        key_check: seal.key_check(),
    }
}
