//! Objects in a folder or on a server, by `object_store` over the one HTTP caller.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _};
use http_body_util::BodyExt as _;
use object_store::aws::AmazonS3Builder;
use object_store::azure::MicrosoftAzureBuilder;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{ClientOptions, Error, ObjectStore, ObjectStoreExt as _, PutMode, RetryConfig};

use atoll_api::manifest::{ArchiveService, ArchiveUrl};
use atoll_client::{Web, WebError};

use crate::error::ArchiveError;
use crate::seal::OBJECT_BYTES_MAX;
use crate::variables::Variables;

const ANSWER_WITHIN: Duration = Duration::from_secs(60);
const RETRIES: usize = 3;
/// Of a server's words, so many are passed on.
const WORDS_CHARACTERS_MAX: usize = 700;

pub(crate) struct Bucket(Box<dyn ObjectStore>);

/// An object as a listing has it.
pub(crate) struct Listed {
    pub(crate) name: String,
    pub(crate) changed_ms: u64,
}

impl Bucket {
    /// Asks no server yet.
    pub(crate) fn open(url: &ArchiveUrl, variables: &Variables) -> Result<Bucket, ArchiveError> {
        let retry = RetryConfig {
            max_retries: RETRIES,
            retry_timeout: ANSWER_WITHIN,
            ..RetryConfig::default()
        };
        let connector = Connector(Arc::new(Web::new(ANSWER_WITHIN, OBJECT_BYTES_MAX)));
        let store: Result<Box<dyn ObjectStore>, Error> = match url.service {
            ArchiveService::Folder => Ok(Box::new(LocalFileSystem::new().with_fsync(true))),
            ArchiveService::S3 => variables
                .of_cloud("aws_")
                .fold(AmazonS3Builder::new(), |builder, (name, value)| {
                    builder.with_config(name, value)
                })
                .with_bucket_name(&url.bucket)
                .with_retry(retry)
                .with_http_connector(connector)
                .build()
                .map(|store| Box::new(store) as _),
            ArchiveService::Azure => variables
                .of_cloud("azure_")
                .fold(MicrosoftAzureBuilder::new(), |builder, (name, value)| {
                    builder.with_config(name, value)
                })
                .with_container_name(&url.bucket)
                .with_retry(retry)
                .with_http_connector(connector)
                .build()
                .map(|store| Box::new(store) as _),
            ArchiveService::Google => variables
                .of_cloud("google_")
                .fold(
                    GoogleCloudStorageBuilder::new(),
                    |builder, (name, value)| builder.with_config(name, value),
                )
                .with_bucket_name(&url.bucket)
                .with_retry(retry)
                .with_http_connector(connector)
                .build()
                .map(|store| Box::new(store) as _),
        };
        let prefix =
            Path::parse(&url.path).map_err(|error| ArchiveError::Unusable(error.to_string()))?;
        Ok(Bucket(Box::new(PrefixStore::new(
            store.map_err(unreachable)?,
            prefix,
        ))))
    }

    /// `None` when it is not there.
    pub(crate) async fn get(&self, name: &str) -> Result<Option<Bytes>, ArchiveError> {
        match self.0.get(&name.into()).await {
            Ok(found) if found.meta.size > OBJECT_BYTES_MAX as u64 => {
                Err(ArchiveError::of(name, "is longer than any that is written"))
            }
            Ok(found) => found.bytes().await.map(Some).map_err(unreachable),
            Err(Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(unreachable(error)),
        }
    }

    /// With [`PutMode::Create`], one that is there already is [`ArchiveError::Overtaken`].
    pub(crate) async fn put(
        &self,
        name: &str,
        bytes: Bytes,
        mode: PutMode,
    ) -> Result<(), ArchiveError> {
        match self
            .0
            .put_opts(&name.into(), bytes.into(), mode.into())
            .await
        {
            Ok(_) => Ok(()),
            Err(Error::AlreadyExists { .. } | Error::Precondition { .. }) => {
                Err(ArchiveError::Overtaken)
            }
            Err(error) => Err(unreachable(error)),
        }
    }

    pub(crate) async fn delete(&self, name: &str) -> Result<(), ArchiveError> {
        match self.0.delete(&name.into()).await {
            Ok(()) | Err(Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(unreachable(error)),
        }
    }

    /// All objects below a folder, by name.
    pub(crate) async fn list(&self, folder: &str) -> Result<Vec<Listed>, ArchiveError> {
        let listed = self.0.list(Some(&folder.into())).map_ok(|object| Listed {
            name: object.location.into(),
            changed_ms: object
                .last_modified
                .timestamp_millis()
                .try_into()
                .unwrap_or(0),
        });
        let mut all: Vec<Listed> = listed.try_collect().await.map_err(unreachable)?;
        all.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(all)
    }

    /// Whether nothing lies below a folder. A bucket that is missing says so here.
    pub(crate) async fn is_empty(&self, folder: &str) -> Result<bool, ArchiveError> {
        Ok(self
            .0
            .list(Some(&folder.into()))
            .next()
            .await
            .transpose()
            .map_err(unreachable)?
            .is_none())
    }
}

#[allow(
    clippy::needless_pass_by_value,
    reason = "the shape that map_err needs"
)]
fn unreachable(error: Error) -> ArchiveError {
    let words = error
        .to_string()
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ");
    ArchiveError::Unreachable(words.chars().take(WORDS_CHARACTERS_MAX).collect())
}

#[derive(Clone, Debug)]
struct Connector(Arc<Web>);

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Connector {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (head, body) = request.into_parts();
        let request = http::Request::from_parts(head, body.collect().await?.to_bytes());
        let response = self.0.send(request).await.map_err(|error| {
            let kind = match error {
                WebError::Unreached(_) => HttpErrorKind::Connect,
                WebError::Broken(_) => HttpErrorKind::Interrupted,
                WebError::Late(_) => HttpErrorKind::Timeout,
            };
            HttpError::new(kind, error)
        })?;
        Ok(response.map(Into::into))
    }
}
