//! Posts one batch of CloudEvents. Errors omit the URL, which can contain a secret.

use std::path::Path;
use std::time::Duration;

use atoll_api::http::RawJson;
use atoll_client::Web;
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, RETRY_AFTER};
use http::{HeaderMap, HeaderValue, Method, Request, StatusCode, Uri};

use crate::failure::Failure;

const STALLED_AFTER: Duration = Duration::from_secs(60);
const RESPONSE_BYTES_MAX: usize = 16 << 20;
const RETRY_AFTER_SECONDS_MAX: u64 = 600;
const SHOWN_BYTES_MAX: usize = 200;

pub(super) struct Webhook {
    web: Web,
    url: Uri,
    headers: HeaderMap,
}

/// Why a batch was not acknowledged.
#[derive(Default)]
pub(super) struct Rejection {
    pub(super) cause: String,
    pub(super) is_too_large: bool,
    pub(super) retry_after: Duration,
}

impl Webhook {
    pub(super) fn new(
        url: &str,
        authorization: Option<&str>,
        ca: Option<&Path>,
    ) -> Result<Webhook, Failure> {
        let url = url
            .parse::<Uri>()
            .ok()
            .filter(|url| matches!(url.scheme_str(), Some("http" | "https")));
        let url = url.ok_or_else(|| Failure::usage("--to requires an http:// or https:// URL"))?;
        if url
            .authority()
            .is_some_and(|authority| authority.as_str().contains('@'))
        {
            return Err(Failure::usage("--to cannot contain credentials")
                .help("set ATOLL_TO_AUTHORIZATION"));
        }
        let mut headers = HeaderMap::new();
        headers.insert(
            CONTENT_TYPE,
            HeaderValue::from_static("application/cloudevents-batch+json"),
        );
        if let Some(value) = authorization {
            let value = HeaderValue::from_bytes(value.trim().as_bytes())
                .map_err(|_| Failure::usage("--to-authorization is not a valid header value"))?;
            headers.insert(AUTHORIZATION, value);
        }
        let ca = ca
            .map(std::fs::read)
            .transpose()
            .map_err(|error| Failure::usage(format!("cannot read --to-ca: {error}")))?;
        let web = Web::new(STALLED_AFTER, RESPONSE_BYTES_MAX)
            .extending_on_progress()
            .trusting(ca.unwrap_or_default());
        Ok(Webhook { web, url, headers })
    }

    pub(super) async fn post(&self, events: &[RawJson]) -> Result<(), Rejection> {
        let events = Vec::from_iter(events.iter().map(RawJson::get));
        let mut request = Request::new(Bytes::from(format!("[{}]", events.join(","))));
        *request.method_mut() = Method::POST;
        *request.uri_mut() = self.url.clone();
        *request.headers_mut() = self.headers.clone();
        let response = self.web.send(request).await.map_err(|error| Rejection {
            cause: error.to_string(),
            ..Rejection::default()
        })?;
        let (status, body) = (response.status(), response.body());
        if status.is_success() {
            return Ok(());
        }
        let seconds = response
            .headers()
            .get(RETRY_AFTER)
            .and_then(|value| value.to_str().ok()?.parse::<u64>().ok());
        let shown = String::from_utf8_lossy(&body[..body.len().min(SHOWN_BYTES_MAX)]);
        Err(Rejection {
            cause: format!("the receiver returned {status}: {shown:?}"),
            is_too_large: status == StatusCode::PAYLOAD_TOO_LARGE,
            retry_after: Duration::from_secs(seconds.unwrap_or(0).min(RETRY_AFTER_SECONDS_MAX)),
        })
    }
}
