//! The requests that all systems have in common, in Atoll's HTTP.

use std::ops::Range;

use anyhow::{Context as _, Result, ensure};
use http_body_util::BodyExt as _;
use hyper::{Method, StatusCode};

use super::{Bulk, Connection, Ordered};
use crate::data::{key, value};
use crate::http::Http;

pub(crate) fn path(collection: &str, number: u64) -> String {
    format!("/v1/collections/{collection}/keys/{}", key(number))
}

impl Connection for Http {
    async fn put(&mut self, number: u64) -> Result<()> {
        self.call(Method::PUT, &path("pages", number), value(number))
            .await
            .map(drop)
    }

    async fn has(&mut self, number: u64) -> Result<bool> {
        let response = self
            .send(Method::GET, &path("pages", number), String::new())
            .await?;
        let status = response.status();
        let body = response.collect().await?.to_bytes();
        ensure!(
            matches!(status, StatusCode::OK | StatusCode::NOT_FOUND),
            "GET: {status} {body:?}"
        );
        Ok(status == StatusCode::OK)
    }

    async fn count(&mut self) -> Result<u64> {
        let (mut count, mut next) = (0, Some("0".to_owned()));
        while let Some(start) = next {
            let page = self
                .json(&format!(
                    "/v1/collections/pages/keys?limit=10000&start={start}"
                ))
                .await?;
            count += page["items"]
                .as_array()
                .context("a page without items")?
                .len() as u64;
            next = page["next"]
                .as_str()
                .map(|next| next.bytes().map(|byte| format!("%{byte:02x}")).collect());
        }
        Ok(count)
    }
}

impl Http {
    /// One batch of these values, under keys that repeat after so many.
    pub(crate) async fn put_over(
        &mut self,
        numbers: impl Iterator<Item = u64>,
        keys: u64,
    ) -> Result<()> {
        let item = |n| {
            format!(
                r#"{{"collection":"pages","key":"{}","put":{}}}"#,
                key(n % keys),
                value(n)
            )
        };
        let body = format!(
            r#"{{"operations":[{}]}}"#,
            Vec::from_iter(numbers.map(item)).join(",")
        );
        self.call(Method::POST, "/v1/batch", body).await.map(drop)
    }
}

impl Bulk for Http {
    async fn put_many(&mut self, numbers: Range<u64>) -> Result<()> {
        self.put_over(numbers, u64::MAX).await
    }

    async fn read_many(&mut self, numbers: Range<u64>) -> Result<usize> {
        let item = |n| format!(r#"{{"collection":"pages","key":"{}"}}"#, key(n));
        let body = format!(
            r#"{{"keys":[{}]}}"#,
            Vec::from_iter(numbers.map(item)).join(",")
        );
        values(&self.call(Method::POST, "/v1/read", body).await?)
    }
}

impl Ordered for Http {
    async fn page(&mut self, start: u64) -> Result<usize> {
        let path = format!(
            "/v1/collections/pages/keys?limit=100&values=true&start={}",
            key(start)
        );
        values(&self.get(&path).await?)
    }
}

/// Counts without parsing, which would take the servers' CPU.
fn values(body: &[u8]) -> Result<usize> {
    Ok(str::from_utf8(body)?.matches(r#""value":"#).count())
}
