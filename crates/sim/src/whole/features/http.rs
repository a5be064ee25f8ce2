//! HTTP requests to the simulated nodes.

use std::fmt;
use std::pin::Pin;
use std::time::Duration;

use atoll_api::http::{header, media_type};
use atoll_client::Connection;
use atoll_core::VersionVector;
use atoll_core::token::{self, TokenKind};
use bytes::Bytes;
use http::{HeaderMap, Method};
use serde_json::Value;

use super::host::Host;
use super::runtime::{now_ms, sleep_ms};
use super::store::STORE_ID;
use super::world::{Checked, RECOVERY_MS, World, ensure};
use crate::whole::store::address;

/// Boxed, to keep the futures of the many callers small.
type Pending<'a, T> = Pin<Box<dyn Future<Output = T> + 'a>>;

#[derive(Clone)]
pub(super) struct Request {
    method: Method,
    path: String,
    headers: HeaderMap,
    body: Bytes,
    timeout_ms: u64,
}

#[derive(Default)]
pub(super) struct Response {
    /// 0 if there was no response.
    pub(super) status: u16,
    pub(super) body: String,
    headers: HeaderMap,
    was_sent: bool,
}

impl Request {
    pub(super) fn new(method: Method, path: &str, media_type: &str, body: Bytes) -> Request {
        let request = Request {
            method,
            path: path.into(),
            headers: HeaderMap::new(),
            body,
            timeout_ms: 5000,
        };
        request.header(header::CONTENT_TYPE, media_type)
    }

    pub(super) fn get(path: &str) -> Request {
        Request::new(Method::GET, path, media_type::JSON, Bytes::new())
    }

    pub(super) fn delete(path: &str) -> Request {
        Request::new(Method::DELETE, path, media_type::JSON, Bytes::new())
    }

    pub(super) fn put(path: &str, body: &Value) -> Request {
        Request::new(Method::PUT, path, media_type::JSON, body.to_string().into())
    }

    pub(super) fn post(path: &str, body: &Value) -> Request {
        Request::new(
            Method::POST,
            path,
            media_type::JSON,
            body.to_string().into(),
        )
    }

    pub(super) fn patch(path: &str, body: &Value) -> Request {
        Request::new(
            Method::PATCH,
            path,
            media_type::MERGE_PATCH,
            body.to_string().into(),
        )
    }

    pub(super) fn header(mut self, name: &'static str, value: &str) -> Request {
        self.headers
            .insert(name, value.parse().expect("header values are ASCII"));
        self
    }

    pub(super) fn bearer(self, token: &str) -> Request {
        self.header(header::AUTHORIZATION, &format!("Bearer {token}"))
    }

    pub(super) fn idempotent(self, world: &World) -> Request {
        self.header(
            header::IDEMPOTENCY_KEY,
            &format!("request-{}", world.unique_id()),
        )
    }

    /// Sets the server's timeout. The client waits slightly longer.
    pub(super) fn timeout_ms(mut self, ms: u64) -> Request {
        self.timeout_ms = ms + 200;
        self.header(header::TIMEOUT, &format!("{ms}ms"))
    }

    /// One attempt at any node of the region.
    pub(super) fn send<'a>(&'a self, world: &'a World, region: usize) -> Pending<'a, Response> {
        self.send_to(world, world.pick(world.store.hosts_in(region)))
    }

    pub(super) fn send_to<'a>(&'a self, world: &'a World, host: &'a Host) -> Pending<'a, Response> {
        Box::pin(async move {
            let Request {
                method,
                path,
                headers,
                body,
                timeout_ms,
            } = match &*world.credential.borrow() {
                Some(token) if !self.headers.contains_key(header::AUTHORIZATION) => {
                    self.clone().bearer(token)
                }
                _ => self.clone(),
            };
            let (mut response, timeout) = (Response::default(), Duration::from_millis(timeout_ms));
            if let Ok(mut connection) =
                Connection::open_in(&world.client_network(), &address(&host.name), timeout).await
            {
                response.was_sent = true;
                if let Ok(answer) = connection.send_with(&method, &path, headers, body).await {
                    response.body = String::from_utf8_lossy(&answer.body).into_owned();
                    (response.status, response.headers) = (answer.status, answer.headers);
                }
            }
            world.report.borrow_mut().operations += 1;
            // These bodies measure the real process or the real archive, and so differ between runs.
            let varying = [
                "/metrics",
                "/v1/status",
                "/v1/overview",
                "/v1/admin/backups",
                "/v1/admin/restores",
            ];
            let line = match response.is_success()
                && varying.iter().any(|route| path.starts_with(route))
            {
                true => format!("{}: {self} -> {}", host.name, response.status),
                false => format!("{}: {self} -> {response}", host.name),
            };
            world.log(&line);
            world.record(ensure(response.status != 500, "documented-errors", || line));
            response
        })
    }

    /// Retries for as long as the manual calls the error temporary.
    pub(super) fn retry<'a>(&'a self, world: &'a World, region: usize) -> Pending<'a, Response> {
        Box::pin(async move {
            let deadline_ms = now_ms() + RECOVERY_MS;
            loop {
                let response = self.send(world, region).await;
                if !response.is_temporary() || now_ms() > deadline_ms {
                    return response;
                }
                sleep_ms(300).await;
            }
        })
    }

    /// Retries, and requires success.
    pub(super) fn require<'a>(
        &'a self,
        world: &'a World,
        region: usize,
    ) -> Pending<'a, Checked<Response>> {
        Box::pin(async move {
            let response = self.retry(world, region).await;
            ensure(response.is_success(), "request-succeeds", || {
                format!("{self} -> {response}")
            })?;
            Ok(response)
        })
    }
}

impl Response {
    /// Includes 300, which returns siblings.
    pub(super) fn is_success(&self) -> bool {
        (200..=300).contains(&self.status)
    }

    pub(super) fn is_temporary(&self) -> bool {
        matches!(self.status, 0 | 503 | 504)
    }

    /// Whether a write that did not succeed may have been applied.
    pub(super) fn is_ambiguous(&self) -> bool {
        self.status == 0 && self.was_sent
            || matches!(
                self.reason().as_str(),
                "OutcomeUnknown" | "WriteConcernTimeout" | "StorageFailed"
            )
    }

    pub(super) fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_default()
    }

    /// A string member of the body, or an empty string.
    pub(super) fn text(&self, member: &str) -> String {
        self.json()[member].as_str().unwrap_or_default().into()
    }

    /// An array member of the body, or an empty array.
    pub(super) fn array(&self, member: &str) -> Vec<Value> {
        self.json()[member].as_array().cloned().unwrap_or_default()
    }

    pub(super) fn reason(&self) -> String {
        self.text("reason")
    }

    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    pub(super) fn session(&self) -> Option<VersionVector> {
        token::read(TokenKind::Session, STORE_ID, self.header(header::SESSION)?).ok()
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let body = std::str::from_utf8(&self.body)
            .ok()
            .filter(|body| body.len() < 200);
        write!(f, "{} {} {}", self.method, self.path, body.unwrap_or("…"))
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.status, self.header(header::DOT)) {
            (0, _) => f.write_str("no response"),
            (status @ 400.., _) => write!(f, "{status} {} {}", self.reason(), self.text("detail")),
            (status, Some(dot)) => write!(f, "{status} {dot}"),
            (status, None) => write!(f, "{status} {}", self.body.replace(char::is_control, " ")),
        }
    }
}

pub(super) fn key_path(collection: &str, key: &str) -> String {
    format!("/v1/collections/{collection}/keys/{key}")
}
