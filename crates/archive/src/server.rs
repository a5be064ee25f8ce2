//! Makes `object_store`'s client of a bucket, over the one HTTP caller.

use std::sync::Arc;
use std::time::Duration;

use http_body_util::BodyExt as _;
use object_store::aws::{AmazonS3Builder, Checksum};
use object_store::azure::MicrosoftAzureBuilder;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{BackoffConfig, ClientConfigKey, ClientOptions, ObjectStore, RetryConfig};

use atoll_api::manifest::{ArchiveService, ArchiveUrl, TimeSpan};
use atoll_client::{Web, WebError};

use crate::error::ArchiveError;
use crate::seal::OBJECT_BYTES_MAX;
use crate::variables::{NO_PROXY, PROXY, TIMEOUT, Variables};

const ANSWER_WITHIN: Duration = Duration::from_secs(60);

/// For how long one request is tried again.
#[derive(Clone, Copy)]
pub(crate) enum Patience {
    /// For a few seconds: a server that is wrong from the start is named at once.
    Short,
    /// For minutes: a burst of refusals does not end a long job.
    Long,
}

/// Asks no server yet.
pub(crate) fn client(
    url: &ArchiveUrl,
    variables: &Variables,
    patience: Patience,
) -> Result<Arc<dyn ObjectStore>, ArchiveError> {
    let (retry, options) = (patience.retry(), ClientOptions::new().with_allow_http(true));
    let store: object_store::Result<Box<dyn ObjectStore>> = match url.service {
        ArchiveService::Folder => Ok(Box::new(LocalFileSystem::new().with_fsync(true))),
        ArchiveService::S3 => {
            // Object Lock refuses a put without a checksum.
            let builder = AmazonS3Builder::new().with_checksum_algorithm(Checksum::SHA256);
            variables
                .of_cloud("aws_")
                .fold(builder.with_client_options(options), |builder, (k, v)| {
                    builder.with_config(k, v)
                })
                .with_bucket_name(&url.bucket)
                .with_retry(retry)
                .with_http_connector(Connector::new(variables)?)
                .build()
                .map(|store| Box::new(store) as _)
        }
        ArchiveService::Azure => variables
            .of_cloud("azure_")
            .fold(
                MicrosoftAzureBuilder::new().with_client_options(options),
                |builder, (name, value)| builder.with_config(name, value),
            )
            .with_container_name(&url.bucket)
            .with_retry(retry)
            .with_http_connector(Connector::new(variables)?)
            .build()
            .map(|store| Box::new(store) as _),
        ArchiveService::Google => variables
            .of_cloud("google_")
            .fold(
                GoogleCloudStorageBuilder::new().with_client_options(options),
                |builder, (name, value)| builder.with_config(name, value),
            )
            .with_bucket_name(&url.bucket)
            .with_retry(retry)
            .with_http_connector(Connector::new(variables)?)
            .build()
            .map(|store| Box::new(store) as _),
    };
    let prefix =
        Path::parse(&url.path).map_err(|error| ArchiveError::Unusable(error.to_string()))?;
    Ok(Arc::new(PrefixStore::new(store?, prefix)))
}

impl Patience {
    fn retry(self) -> RetryConfig {
        let (max_retries, seconds) = match self {
            Patience::Short => (100, 4),
            Patience::Long => (1000, 180),
        };
        RetryConfig {
            max_retries,
            retry_timeout: Duration::from_secs(seconds),
            backoff: BackoffConfig {
                init_backoff: Duration::from_millis(50),
                max_backoff: Duration::from_secs(seconds / 30 + 1),
                base: 3.0,
            },
        }
    }
}

#[derive(Clone, Debug)]
struct Connector {
    web: Arc<Web>,
    allows_http: bool,
}

impl Connector {
    fn new(variables: &Variables) -> Result<Connector, ArchiveError> {
        let timeout = variables.option(&TIMEOUT).map(str::parse::<TimeSpan>);
        let timeout = timeout
            .transpose()
            .map_err(|error| ArchiveError::Unusable(format!("invalid bucket timeout: {error}")))?
            .map_or(ANSWER_WITHIN, TimeSpan::as_duration);
        let mut web = Web::new(timeout, OBJECT_BYTES_MAX)
            .extending_on_progress()
            .trusting(variables.cas()?);
        if let Some(proxy) = variables.option(&PROXY) {
            web = web.through(proxy, variables.option(&NO_PROXY).unwrap_or_default());
        }
        Ok(Connector {
            web: Arc::new(web),
            allows_http: true,
        })
    }
}

impl HttpConnector for Connector {
    /// The options for a cloud's service of credentials allow plain HTTP in any case.
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let said = options.get_config_value(&ClientConfigKey::AllowHttp);
        let said = said.unwrap_or_default().to_ascii_lowercase();
        Ok(HttpClient::new(Connector {
            web: Arc::clone(&self.web),
            allows_http: ["1", "true", "on", "yes", "y"].contains(&said.as_str()),
        }))
    }
}

#[async_trait::async_trait]
impl HttpService for Connector {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if !self.allows_http && request.uri().scheme_str() != Some("https") {
            let why = "the server's address is plain HTTP, which ALLOW_HTTP forbids";
            let error = WebError::Unreached(why.into());
            return Err(HttpError::new(HttpErrorKind::Unknown, error));
        }
        let (head, body) = request.into_parts();
        let request = http::Request::from_parts(head, body.collect().await?.to_bytes());
        let response = self.web.send(request).await.map_err(|error| {
            // Every request may be sent twice: a put that only creates is read back when it meets an object.
            let kind = match error {
                WebError::Unreached(_) => HttpErrorKind::Connect,
                WebError::Broken(_) | WebError::Late(_) => HttpErrorKind::Request,
            };
            HttpError::new(kind, error)
        })?;
        Ok(response.map(Into::into))
    }
}
