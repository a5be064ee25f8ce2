//! Spans of Redis commands, and of requests that this node forwards to another node.
//!
//! Attributes follow OpenTelemetry's database and HTTP conventions. Their values come from fixed tables and from the
//! configuration, never from a client. Nothing is allocated for an operation that is not sampled.

use http::Uri;
use opentelemetry::KeyValue;

use atoll_client::otlp::{self, Parent, Span, SpanKind, Spans, Template, UnixNanos, Within};
use atoll_core::TraceContext;

use super::Traces;

/// The span of an operation in progress, which ends on drop. Does nothing if the operation is not sampled.
#[derive(Default)]
pub struct OperationSpan(Option<Box<Recording>>);

struct Recording {
    spans: Spans,
    context: TraceContext,
    parent: Option<TraceContext>,
    began: UnixNanos,
    name: String,
    kind: SpanKind,
    attributes: Vec<KeyValue>,
    error_type: Option<String>,
}

impl Traces {
    /// Starts a trace for one Redis command, or for pipelined commands that run as one batch.
    pub fn redis(
        &self,
        database: usize,
        commands: impl IntoIterator<Item = &'static str>,
    ) -> OperationSpan {
        let mut count = 0;
        let mut span = self.start(None, SpanKind::Server, || {
            let commands = Vec::from_iter(commands);
            count = commands.len();
            let name = match &commands[..] {
                [only] => only.to_uppercase(),
                [first, rest @ ..] if rest.iter().all(|other| other == first) => {
                    format!("PIPELINE {}", first.to_uppercase())
                }
                _ => "PIPELINE".to_owned(),
            };
            let attributes = vec![
                KeyValue::new("db.system.name", "redis"),
                KeyValue::new("db.namespace", database.to_string()),
                KeyValue::new("db.operation.name", name.clone()),
            ];
            (name, attributes)
        });
        span.set_batch_size(count);
        span
    }

    /// Starts a child of the current span for an HTTP request to the node at `address`. `route` must be a template.
    pub fn http_client(&self, method: &'static str, address: &str, route: &str) -> OperationSpan {
        self.start_client(|| {
            let (origin, mut attributes) = server(address).unwrap_or_default();
            attributes.extend([
                KeyValue::new("http.request.method", method),
                KeyValue::new("url.full", format!("{origin}{route}")),
                KeyValue::new("url.template", route.to_owned()),
            ]);
            (format!("{method} {route}"), attributes)
        })
    }

    /// Starts a child of the current span for a write that goes to the node at `address` as an internal message.
    pub fn forwarded_write(&self, address: &str) -> OperationSpan {
        self.start_client(|| ("forward".to_owned(), server(address).unwrap_or_default().1))
    }

    fn start_client(&self, describe: impl FnOnce() -> (String, Vec<KeyValue>)) -> OperationSpan {
        match otlp::current() {
            None => OperationSpan::default(),
            parent => self.start(parent, SpanKind::Client, describe),
        }
    }

    fn start(
        &self,
        parent: Option<TraceContext>,
        kind: SpanKind,
        describe: impl FnOnce() -> (String, Vec<KeyValue>),
    ) -> OperationSpan {
        OperationSpan(self.0.as_ref().and_then(|spans| {
            let context = spans.begin(parent.map(Parent::Kept))?;
            let (name, attributes) = describe();
            Some(Box::new(Recording {
                spans: spans.clone(),
                context,
                parent,
                began: UnixNanos::now(),
                name,
                kind,
                attributes,
                error_type: None,
            }))
        }))
    }
}

impl OperationSpan {
    /// `None` if the operation is not sampled.
    pub fn context(&self) -> Option<TraceContext> {
        self.0.as_ref().map(|span| span.context)
    }

    /// Runs `work` with this span as the current span, so that the spans of a write become its children.
    pub fn within<F>(&self, work: F) -> Within<F> {
        Within::new(self.context(), work)
    }

    /// Records the number of commands. By convention, fewer than two are not a batch.
    pub fn set_batch_size(&mut self, commands: usize) {
        if let Some(span) = self.0.as_mut().filter(|_| commands > 1) {
            let size = i64::try_from(commands).unwrap_or(i64::MAX);
            span.attributes
                .push(KeyValue::new("db.operation.batch.size", size));
        }
    }

    /// Records the response to an HTTP request. For a client, 4xx is an error too.
    pub fn set_http_status(&mut self, status: u16) {
        if let Some(span) = &mut self.0 {
            span.attributes.push(KeyValue::new(
                "http.response.status_code",
                i64::from(status),
            ));
            span.error_type = (status >= 400).then(|| status.to_string());
        }
    }

    /// Records a Redis error reply. A batch reports its first error.
    pub fn set_redis_error(&mut self, code: &'static str) {
        if let Some(span) = self.0.as_mut().filter(|span| span.error_type.is_none()) {
            span.attributes
                .push(KeyValue::new("db.response.status_code", code));
        }
        self.set_error(code);
    }

    /// Marks the operation as failed, unless an earlier error has done so.
    pub fn set_error(&mut self, error_type: &'static str) {
        if let Some(span) = &mut self.0 {
            span.error_type.get_or_insert_with(|| error_type.to_owned());
        }
    }

    /// Prevents the export of this span.
    pub fn discard(&mut self) {
        self.0 = None;
    }
}

impl Drop for OperationSpan {
    fn drop(&mut self) {
        let Some(span) = self.0.take() else { return };
        let times = (span.began, UnixNanos::now());
        // The status has no description, because error messages can quote keys.
        let status = span.error_type.as_ref().map(|_| "");
        let error_type = span
            .error_type
            .map(|name| KeyValue::new("error.type", name));
        let attributes = span.attributes.into_iter().chain(error_type);
        span.spans.put(&Span {
            template: &Template::new(span.name, span.kind, attributes, status),
            context: span.context,
            parent: span.parent.map(|parent| parent.span),
            times,
        });
    }
}

/// The origin of a node's URL without credentials, and the attributes that identify the node.
fn server(address: &str) -> Option<(String, Vec<KeyValue>)> {
    let uri: Uri = address.parse().ok()?;
    let (scheme, host) = (uri.scheme_str()?, uri.host()?);
    let port = uri
        .port_u16()
        .unwrap_or(if scheme == "https" { 443 } else { 80 });
    let attributes = vec![
        KeyValue::new("server.address", host.trim_matches(['[', ']']).to_owned()),
        KeyValue::new("server.port", i64::from(port)),
        KeyValue::new("url.scheme", scheme.to_owned()),
    ];
    Some((format!("{scheme}://{host}:{port}"), attributes))
}
