//! Traces: one request, from the client to where it is visible last.
//!
//! ```text
//!   PUT /v1/…            the request, at the node that got it
//!   ├ propose            waiting to become part of a command
//!   ├ sync               from there until a majority has it on disk
//!   ├ apply              the state changes
//!   ├ ship               a link takes the entry, until it is handed to the connection; one a link
//!   └ replicate          in another region, from when the entry comes until it is visible; one a region
//!     ├ wait             for what it depends on
//!     ├ sync
//!     └ apply
//! ```
//!
//! The context of the request's span travels in the entry, if its trace is kept, so every region hangs its spans below
//! the request. Whether a trace is kept is decided once, where it begins; what is not kept costs a comparison, and
//! what is kept is said once, when its end is known. Whoever proposes a command tells of it, so only one node of a
//! region does. Spans carry names of regions, links and routes, never keys, values or clients.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, OnceLock, RwLock};
use std::time::Duration;

use http::{HeaderMap, HeaderName};
use opentelemetry::KeyValue;

use atoll_client::otlp::{Parent, Span, SpanKind, Spans, Template, UnixNanos};
use atoll_core::TraceContext;

use super::names::{MadeOnce, made_once};

pub const TRACEPARENT: HeaderName = HeaderName::from_static(atoll_api::http::header::TRACEPARENT);
/// Shorter waits are not shown.
const WAIT_MIN: Duration = Duration::from_millis(1);

static PROPOSE: LazyLock<Template> = LazyLock::new(|| Template::named("propose"));
static SYNC: LazyLock<Template> = LazyLock::new(|| Template::named("sync"));
static APPLY: LazyLock<Template> = LazyLock::new(|| Template::named("apply"));
static WAIT: LazyLock<Template> = LazyLock::new(|| Template::named("wait"));
/// Bounded by routes, methods and statuses.
static REQUESTS: MadeOnce<Sort, Arc<Template>> = RwLock::new(BTreeMap::new());
/// Bounded by links, which are named `from:to`; at the end that sends, and at the one that gets.
static SHIP: MadeOnce<String, Arc<Template>> = RwLock::new(BTreeMap::new());
static REPLICATE: MadeOnce<String, Arc<Template>> = RwLock::new(BTreeMap::new());

/// Makes spans; makes none when no collector is to get them.
#[derive(Clone, Default)]
pub struct Traces(pub(super) Option<Spans>);

/// A write that is followed, and since when it waits to be proposed.
#[derive(Clone, Copy)]
pub struct Followed {
    request: TraceContext,
    since: UnixNanos,
}

/// Writes that are followed, and when they were handed to Raft.
pub struct Proposed {
    followed: Vec<Followed>,
    at: UnixNanos,
}

/// An entry that is followed: a link brought it, and it is handed to Raft.
pub struct Arrived {
    request: TraceContext,
    came: UnixNanos,
    waited: Duration,
    handed: UnixNanos,
    template: Arc<Template>,
}

/// A request under way; ends when it is answered, or when nobody waits for the answer any more.
pub struct RequestSpan {
    spans: Spans,
    context: TraceContext,
    parent: Option<TraceContext>,
    began: UnixNanos,
    sort: Sort,
}

/// Requests of one sort: their method and route, and their status if they were answered.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Sort {
    status: Option<u16>,
    method: &'static str,
    route: &'static str,
    scheme: &'static str,
}

/// When a command was applied by this node, from when until when; known once its outcome is.
///
/// Who proposed it reads that. The log keeps what waits to be applied as it was proposed; of what had to be read from
/// the disk meanwhile, nobody learns.
#[derive(Debug, Clone, Default)]
pub struct Application(Arc<OnceLock<(UnixNanos, UnixNanos)>>);

impl Application {
    pub(crate) fn times(&self) -> Option<(UnixNanos, UnixNanos)> {
        self.0.get().copied()
    }

    pub fn was(&self, from: UnixNanos, to: UnixNanos) {
        // A log that was applied again after the state was replaced: the first time counts.
        let _ = self.0.set((from, to));
    }
}

impl Traces {
    pub(crate) fn new(spans: Spans) -> Traces {
        Traces(Some(spans))
    }

    /// A request came: the span that its work belongs to, if its trace is kept. It is the request's own, which is told
    /// when it ends; or the caller's, where no collector gets any.
    pub fn request(
        &self,
        headers: &HeaderMap,
        method: &'static str,
        route: &'static str,
        scheme: &'static str,
    ) -> (Option<TraceContext>, Option<RequestSpan>) {
        let given = headers.get(TRACEPARENT);
        let given = given.and_then(|value| Parent::read(value.as_bytes()));
        let parent = given.and_then(Parent::kept);
        let begin = |spans: &Spans| {
            Some(RequestSpan {
                context: spans.begin(given)?,
                spans: spans.clone(),
                parent,
                began: UnixNanos::now(),
                sort: Sort {
                    status: None,
                    method,
                    route,
                    scheme,
                },
            })
        };
        let own = self.0.as_ref().and_then(begin);
        (own.as_ref().map(|own| own.context).or(parent), own)
    }

    /// A write of this request waits.
    pub fn follow(&self, request: Option<TraceContext>) -> Option<Followed> {
        let (_, request) = self.0.as_ref().zip(request)?;
        let since = UnixNanos::now();
        Some(Followed { request, since })
    }

    /// Writes are handed to Raft.
    pub fn proposed(&self, followed: impl Iterator<Item = Followed>) -> Option<Proposed> {
        let followed: Vec<Followed> = followed.collect();
        (!followed.is_empty()).then(|| Proposed {
            followed,
            at: UnixNanos::now(),
        })
    }

    /// What became of writes is known.
    pub fn applied(&self, proposed: &Proposed, application: &Application) {
        let Some(spans) = &self.0 else { return };
        let mut room = spans.room();
        for Followed { request, since } in &proposed.followed {
            room.put(&Span::part(&PROPOSE, request, (*since, proposed.at)));
            if let Some((from, to)) = application.times() {
                room.put(&Span::part(&SYNC, request, (proposed.at, from)));
                room.put(&Span::part(&APPLY, request, (from, to)));
            }
        }
    }

    /// An entry that a link brought has waited so long, and is handed to Raft.
    pub fn arrived(
        &self,
        request: Option<TraceContext>,
        waited: Duration,
        link: &str,
    ) -> Option<Arrived> {
        let (_, request) = self.0.as_ref().zip(request)?;
        let handed = UnixNanos::now();
        Some(Arrived {
            request,
            came: handed.before(waited),
            waited,
            handed,
            template: made_once(&REPLICATE, link, || {
                Arc::new(of_link("replicate", SpanKind::Consumer, link))
            }),
        })
    }

    /// What became of entries that links brought is known.
    pub fn replicated(&self, arrived: &[Arrived], application: &Application) {
        let (Some(spans), Some((from, to))) = (&self.0, application.times()) else {
            return;
        };
        let mut room = spans.room();
        for Arrived {
            request,
            came,
            waited,
            handed,
            template,
        } in arrived
        {
            let whole = Span::part(template, request, (*came, to));
            room.put(&whole);
            if *waited >= WAIT_MIN {
                room.put(&Span::part(&WAIT, &whole.context, (*came, *handed)));
            }
            room.put(&Span::part(&SYNC, &whole.context, (*handed, from)));
            room.put(&Span::part(&APPLY, &whole.context, (from, to)));
        }
    }

    /// When something begins that may be followed; none when nothing is.
    pub fn begin(&self) -> Option<UnixNanos> {
        self.0.as_ref().map(|_| UnixNanos::now())
    }

    /// A link took these entries from the log then, and has handed them to the connection.
    pub fn shipped(
        &self,
        requests: impl Iterator<Item = TraceContext>,
        since: UnixNanos,
        link: &str,
    ) {
        let Some(spans) = &self.0 else { return };
        let now = UnixNanos::now();
        let template = made_once(&SHIP, link, || {
            Arc::new(of_link("ship", SpanKind::Internal, link))
        });
        for request in requests {
            spans.put(&Span::part(&template, &request, (since, now)));
        }
    }

    /// No more spans.
    pub(super) fn shutdown(&self) {
        if let Some(spans) = &self.0 {
            spans.end();
        }
    }
}

fn of_link(name: &str, kind: SpanKind, link: &str) -> Template {
    let (from, to) = link.split_once(':').unwrap_or((link, ""));
    let ends = [("link.from", from), ("link.to", to)];
    let ends = ends.map(|(name, region)| KeyValue::new(name, region.to_owned()));
    Template::new(name, kind, ends, None)
}

impl RequestSpan {
    /// The request is answered.
    pub fn answered(mut self, status: u16) {
        self.sort.status = Some(status);
    }
}

impl Drop for RequestSpan {
    fn drop(&mut self) {
        let times = (self.began, UnixNanos::now());
        let template = made_once(&REQUESTS, &self.sort, || Arc::new(self.sort.template()));
        self.spans.put(&Span {
            template: &template,
            context: self.context,
            parent: self.parent.map(|parent| parent.span),
            times,
        });
    }
}

impl Sort {
    fn template(self) -> Template {
        let Sort {
            status,
            method,
            route,
            scheme,
        } = self;
        // Any variable segment can be a key or a user's name, so the template stands in for the path.
        let path = if route.starts_with('/') {
            route
        } else {
            "/REDACTED"
        };
        let name = format!("{method} {route}");
        let attributes = [
            KeyValue::new("http.request.method", method),
            KeyValue::new("http.route", route),
            KeyValue::new("url.path", path),
            KeyValue::new("url.scheme", scheme),
        ];
        let status_code = |status| KeyValue::new("http.response.status_code", i64::from(status));
        let attributes = attributes.into_iter().chain(status.map(status_code));
        let error = status.filter(|status| *status >= 500);
        let error_type = error.map(|status| KeyValue::new("error.type", status.to_string()));
        Template::new(
            name,
            SpanKind::Server,
            attributes.chain(error_type),
            error.map(|_| ""),
        )
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use atoll_client::otlp::{Bounds, Counts, Sampler, Taken, Within};
    use http::HeaderValue;
    use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
    use opentelemetry_proto::tonic::common::v1::any_value::Value;
    use opentelemetry_proto::tonic::trace::v1::Span as Told;
    use opentelemetry_sdk::Resource;
    use prost::Message as _;

    use super::*;

    const KEPT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    const NOT_KEPT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00";

    fn traces(ratio: f64) -> (Traces, Taken) {
        let (sampler, counts) = (Sampler::ratio(ratio), Counts::default());
        let whose = Resource::builder_empty().build();
        let (spans, taken) = Spans::new(&whose, sampler, Bounds::default(), counts);
        (Traces::new(spans), taken)
    }

    fn requested(
        traces: &Traces,
        traceparent: Option<&'static str>,
    ) -> (Option<TraceContext>, Option<RequestSpan>) {
        let value = traceparent.map(HeaderValue::from_static);
        let headers = value.map(|value| (TRACEPARENT, value)).into_iter();
        traces.request(&headers.collect(), "PUT", "/v1/{key}", "https")
    }

    fn kept(traceparent: &str) -> Option<TraceContext> {
        Parent::read(traceparent.as_bytes()).unwrap().kept()
    }

    /// As a collector reads them, in the order of their ends.
    fn told(taken: &mut Taken) -> Vec<Told> {
        let Some(letter) = taken.next(true) else {
            return Vec::new();
        };
        let mut said = ExportTraceServiceRequest::decode(letter.bytes).unwrap();
        said.resource_spans.remove(0).scope_spans.remove(0).spans
    }

    /// `name < parent's name`.
    fn shown(spans: &[Told]) -> Vec<String> {
        let parent = |span: &Told| {
            let mut all = spans.iter();
            all.find(|other| other.span_id == span.parent_span_id)
                .map_or("outside", |parent| &parent.name)
                .to_owned()
        };
        spans
            .iter()
            .map(|span| format!("{} < {}", span.name, parent(span)))
            .collect()
    }

    fn applied_now() -> Application {
        let application = Application::default();
        application.was(UnixNanos::now(), UnixNanos::now());
        application
    }

    /// Two regions tell the same collector: what the origin and the target show is one tree.
    #[test]
    fn a_write_is_followed_from_the_request_to_another_region() {
        let (traces, mut taken) = traces(0.0);
        let (request, span) = requested(&traces, Some(KEPT));
        let (mine, callers) = (request.unwrap(), kept(KEPT).unwrap());
        assert!(mine.trace == callers.trace && mine.span != callers.span);
        let proposed = traces.proposed(traces.follow(request).into_iter()).unwrap();
        traces.applied(&proposed, &applied_now());
        span.unwrap().answered(200);
        traces.shipped(request.into_iter(), UnixNanos::now(), "eu:us");
        let waited = Duration::from_millis(20);
        let arrived = traces.arrived(request, waited, "eu:us").unwrap();
        traces.replicated(&[arrived], &applied_now());
        let spans = told(&mut taken);
        insta::assert_snapshot!(shown(&spans).join("\n"), @r"
        propose < PUT /v1/{key}
        sync < PUT /v1/{key}
        apply < PUT /v1/{key}
        PUT /v1/{key} < outside
        ship < PUT /v1/{key}
        replicate < PUT /v1/{key}
        wait < replicate
        sync < replicate
        apply < replicate
        ");
        let began = |span: &Told| span.start_time_unix_nano;
        assert!(
            spans[..3]
                .iter()
                .all(|part| began(part) >= began(&spans[3]))
        );
        let trace = &KEPT[3..35];
        assert!(spans.iter().all(|span| hex(&span.trace_id) == trace));
        let keys = |of: &Told| {
            of.attributes
                .iter()
                .map(|a| a.key.clone())
                .collect::<Vec<_>>()
        };
        assert_eq!(
            keys(&spans[3]),
            [
                "http.request.method",
                "http.route",
                "url.path",
                "url.scheme",
                "http.response.status_code"
            ]
        );
        assert_eq!(keys(&spans[5]), ["link.from", "link.to"]);
        let [wait, sync, apply] = [6, 7, 8].map(|at: usize| &spans[at]);
        assert_eq!(
            wait.end_time_unix_nano - wait.start_time_unix_nano,
            20_000_000
        );
        assert_eq!(sync.end_time_unix_nano, apply.start_time_unix_nano);
        assert_eq!(spans[5].end_time_unix_nano, apply.end_time_unix_nano);
    }

    fn attribute(span: &Told, key: &str) -> Option<String> {
        let found = span.attributes.iter().find(|found| found.key == key)?;
        match found.value.clone()?.value? {
            Value::StringValue(text) => Some(text),
            Value::IntValue(number) => Some(number.to_string()),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn only_5xx_is_an_error_of_a_server_span() {
        let (traces, mut taken) = traces(1.0);
        for (status, error_type) in [(200, None), (404, None), (503, Some("503"))] {
            requested(&traces, None).1.unwrap().answered(status);
            let span = told(&mut taken).remove(0);
            assert_eq!(attribute(&span, "error.type").as_deref(), error_type);
            assert_eq!(span.status.is_some(), error_type.is_some());
            assert_eq!(attribute(&span, "url.scheme").unwrap(), "https");
        }
    }

    #[tokio::test]
    async fn client_spans_are_children_of_the_current_span_and_omit_credentials() {
        let (traces, mut taken) = traces(1.0);
        let address = "https://user:secret@[::1]:7401";
        assert!(traces.forwarded_write(address).context().is_none());
        let calls = async {
            traces
                .http_client("GET", address, "/v1/{key}")
                .set_http_status(404);
            traces.forwarded_write(address).set_error("no_response");
        };
        Within::new(kept(KEPT), Box::pin(calls)).await;
        let spans = told(&mut taken);
        assert_eq!(
            shown(&spans),
            ["GET /v1/{key} < outside", "forward < outside"]
        );
        assert_eq!(
            attribute(&spans[0], "url.full").unwrap(),
            "https://[::1]:7401/v1/{key}"
        );
        for (span, error_type) in spans.iter().zip(["404", "no_response"]) {
            assert_eq!(span.kind(), SpanKind::Client);
            assert_eq!(hex(&span.parent_span_id), KEPT[36..52]);
            assert_eq!(attribute(span, "server.address").unwrap(), "::1");
            assert_eq!(attribute(span, "server.port").unwrap(), "7401");
            assert_eq!(attribute(span, "error.type").unwrap(), error_type);
        }
    }

    #[test]
    fn redis_commands_that_are_not_sampled_are_not_inspected() {
        for traces in [Traces::default(), traces(0.0).0] {
            let commands = std::iter::from_fn(|| panic!("the commands were inspected"));
            assert!(traces.redis(0, commands).context().is_none());
        }
    }

    fn hex(bytes: &[u8]) -> String {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    #[test]
    fn what_the_client_does_not_keep_is_not_kept() {
        let (traces, mut taken) = traces(1.0);
        let (request, span) = requested(&traces, Some(NOT_KEPT));
        assert!(request.is_none() && span.is_none());
        assert!(traces.follow(request).is_none());
        assert!(traces.arrived(request, WAIT_MIN, "eu:us").is_none());
        traces.shipped(request.into_iter(), UnixNanos::now(), "eu:us");
        assert!(told(&mut taken).is_empty());
    }

    #[test]
    fn traces_begin_here_as_often_as_the_ratio_says() {
        for (ratio, is_kept) in [(0.0, false), (1.0, true)] {
            let (traces, _taken) = traces(ratio);
            let (request, span) = requested(&traces, None);
            assert_eq!((request.is_some(), span.is_some()), (is_kept, is_kept));
        }
    }

    #[test]
    fn a_request_that_nobody_waits_for_any_more_ends_without_a_status() {
        let (traces, mut taken) = traces(1.0);
        drop(requested(&traces, None));
        let spans = told(&mut taken);
        assert_eq!(shown(&spans), ["PUT /v1/{key} < outside"]);
        assert_eq!(spans[0].attributes.len(), 4);
        let (_, span) = requested(&traces, None);
        span.unwrap().answered(503);
        let spans = told(&mut taken);
        assert_eq!(spans[0].attributes.len(), 6);
        assert_eq!(spans[0].status.as_ref().unwrap().code, 2, "an error");
    }

    #[test]
    fn without_a_collector_entries_are_the_callers_and_nothing_is_told() {
        let traces = Traces::default();
        let (request, span) = requested(&traces, Some(KEPT));
        assert_eq!(request, kept(KEPT));
        assert!(span.is_none() && traces.follow(request).is_none() && traces.begin().is_none());
    }

    #[test]
    fn of_what_was_not_applied_here_only_the_waiting_is_told() {
        let (traces, mut taken) = traces(1.0);
        let proposed = traces.proposed(traces.follow(kept(KEPT)).into_iter());
        traces.applied(&proposed.unwrap(), &Application::default());
        assert_eq!(shown(&told(&mut taken)), ["propose < outside"]);
    }
}
