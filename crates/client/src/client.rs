//! The servers of one region as a client sees them: connections, timeouts, retries, the session.
//!
//! What can be asked is in the neighbours: `data` (keys, batches, changes), `ledger` and `admin`; when to try
//! again in `attempts`. Writes of data carry an idempotency key, so that they can be sent again although the
//! first one may stand: it is applied once.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use atoll_api::http::{ExpiresAfter, Problem, header};
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue, USER_AGENT};
use http::{HeaderMap, Method, Response, StatusCode, Uri};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper_util::client::legacy;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::{DeserializeOwned, IgnoredAny};
use url::Url;

use crate::attempts::{Attempts, Made, Servers};
use crate::body;
use crate::compat::Unknown;
use crate::couch;
use crate::dialer::{Connector, Dialer};
use crate::error::{ClientError, too_slow};
use crate::options::to_value;
use crate::redirect;
use crate::request::{Answer, Request};
use crate::resend::Resends;
use crate::session::Session;
use crate::stranded::stranded;
use crate::tls::Protocols;
use crate::waiting::Waiting;

/// Connections kept open while nobody uses them.
const IDLE_CONNECTIONS_MAX: usize = 256;
/// How long: less than the 75 seconds after which a node closes them, maybe under the next request.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Most of an unexpected answer's body that is shown.
const SHOWN_BYTES_MAX: usize = 200;

/// Encoded in a segment of a path: all but RFC 3986's unreserved characters. Left to itself, the URL standard drops
/// tabs and line breaks, and with them names another key.
const IN_SEGMENT: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

/// How a client behaves.
#[derive(Clone, Debug)]
pub struct Settings {
    /// How long connecting may take.
    pub connect_timeout: Duration,
    /// How long an answer may take, on top of what the server is asked to wait.
    pub request_timeout: Duration,
    /// How often a request is tried at each server when trying again is safe and may help; at least once.
    pub attempts: u32,
    /// The pause before a server is asked again; it doubles up to half a second, and varies by half.
    pub retry_pause: Duration,
    /// How long the servers of a region are asked in turn when there are several: longer than it takes to
    /// elect a leader.
    pub retry_for: Duration,
    /// Most bytes that are taken of an answer. A node's own are far smaller, but for a Document that grew beyond that.
    pub answer_bytes_max: usize,
    /// Whether answers' sessions are kept and sent along.
    pub keeps_session: bool,
    /// Bearer token.
    pub token: Option<String>,
    /// How connections are made: plainly, or with certificates.
    pub dialer: Dialer,
}

impl Default for Settings {
    fn default() -> Self {
        Settings {
            connect_timeout: Duration::from_secs(3),
            request_timeout: Duration::from_secs(30),
            attempts: 3,
            retry_pause: Duration::from_millis(50),
            retry_for: Duration::from_secs(10),
            answer_bytes_max: 256 << 20,
            keeps_session: false,
            token: None,
            dialer: Dialer::default(),
        }
    }
}

/// One region, by one or several of its servers. Clones share connections and session.
#[derive(Clone, Debug)]
pub struct Client {
    http: legacy::Client<Connector, Full<Bytes>>,
    /// What every request carries.
    pub(crate) headers: Arc<HeaderMap>,
    /// The selector of [`Client::only_if`].
    pub(crate) condition: Option<Arc<atoll_api::http::RawJson>>,
    pub(crate) servers: Arc<Servers>,
    settings: Arc<Settings>,
    /// None, one, or one for each region.
    pub(crate) sessions: Arc<[Session]>,
    pub(crate) unknown: Arc<Mutex<Unknown>>,
    pub(crate) rejects_unknown_values: bool,
    pub(crate) waiting: Option<Arc<Waiting>>,
}

impl Client {
    /// A client of the server at `http://host:port`, or `https` with certificates ([`Settings::dialer`]).
    ///
    /// # Errors
    /// [`ClientError::InvalidServer`].
    pub fn new(server: &str) -> Result<Self, ClientError> {
        Client::with_settings(server, Settings::default())
    }

    /// The same client, whose writes say how long their keys live.
    #[must_use]
    pub fn expiring(&self, after: ExpiresAfter) -> Client {
        let mut client = self.clone();
        if let Ok(value) = after.to_string().try_into() {
            Arc::make_mut(&mut client.headers)
                .insert(atoll_api::http::header::EXPIRES_AFTER, value);
        }
        client
    }

    /// The same client, which signs in with a password.
    #[must_use]
    pub fn signed_in(&self, user: &str, password: &str) -> Client {
        use base64::Engine as _;
        let (mut client, pair) = (
            self.clone(),
            base64::engine::general_purpose::STANDARD.encode(format!("{user}:{password}")),
        );
        if let Ok(mut value) = HeaderValue::try_from(format!("Basic {pair}")) {
            value.set_sensitive(true);
            Arc::make_mut(&mut client.headers).insert(AUTHORIZATION, value);
        }
        client
    }

    /// A client that behaves as told.
    ///
    /// # Errors
    /// [`ClientError::InvalidServer`], or [`ClientError::InvalidHeader`] for the token.
    pub fn with_settings(server: &str, settings: Settings) -> Result<Self, ClientError> {
        Client::of_region(&[server], settings)
    }

    /// A client of a region by the addresses of its nodes, all of them or some. When one is unreachable, is
    /// about to stop or has no leader, the next is asked.
    ///
    /// # Errors
    /// [`ClientError::InvalidServer`], also for none, [`ClientError::WrongScheme`], or
    /// [`ClientError::InvalidHeader`] for the token.
    pub fn of_region<S: AsRef<str>>(
        servers: &[S],
        settings: Settings,
    ) -> Result<Self, ClientError> {
        let invalid = |server: &str| ClientError::InvalidServer {
            server: server.to_owned(),
        };
        let urls = servers.iter().map(|server| {
            let server = server.as_ref();
            plain_address(server).ok_or_else(|| invalid(server))
        });
        let urls: Vec<Url> = urls.collect::<Result<_, _>>()?;
        if urls.is_empty() {
            return Err(invalid("nothing"));
        }
        let dialer = settings.dialer.clone();
        for url in &urls {
            let checked = dialer.check(Some(url.scheme()));
            checked.map_err(|wrong| ClientError::wrong_scheme(url.as_str(), wrong))?;
        }
        let mut headers = HeaderMap::new();
        headers.insert(USER_AGENT, HeaderValue::from_static(crate::USER_AGENT));
        if let Some(token) = &settings.token {
            let mut value = to_value("authorization", &format!("Bearer {token}"))?;
            value.set_sensitive(true);
            headers.insert(AUTHORIZATION, value);
        }
        let connector = Connector {
            dialer,
            protocols: Protocols::Http1,
            connect_timeout: settings.connect_timeout,
        };
        let http = legacy::Client::builder(TokioExecutor::new())
            .timer(TokioTimer::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_TIMEOUT)
            .pool_max_idle_per_host(IDLE_CONNECTIONS_MAX)
            .build(connector);
        let sessions = Arc::from_iter(settings.keeps_session.then(Session::default));
        Ok(Client {
            http,
            headers: Arc::new(headers),
            servers: Arc::new(Servers::new(urls)),
            settings: Arc::new(settings),
            sessions,
            unknown: Arc::default(),
            rejects_unknown_values: false,
            waiting: None,
            condition: None,
        })
    }

    /// The address of the server that is asked first: the one that answered last, unless it passed a write to its leader.
    #[must_use]
    pub fn server(&self) -> &str {
        self.servers.name(self.servers.preferred())
    }

    /// Whether a request is ever sent twice.
    pub(crate) fn tries_again(&self) -> bool {
        self.settings.attempts > 1 || self.servers.len() > 1
    }

    /// The session so far, for a client of another region; absent when none is kept or nothing was seen.
    #[must_use]
    pub fn session(&self) -> Option<String> {
        self.session_at(self.servers.url(self.servers.preferred()))?
            .token()
    }

    fn session_at(&self, url: &Url) -> Option<&Session> {
        self.sessions
            .get(self.servers.region_at(url))
            .or(self.sessions.first())
    }

    /// Whatever `path` answers, as text; `path` begins with a slash. For `/metrics` and the like.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn text(&self, path: &str) -> Result<String, ClientError> {
        let request = Request::new(Method::GET, self.at(path)?);
        let answer = self.ask(request).await?;
        String::from_utf8(answer.body.into())
            .map_err(|_| self.unexpected(answer.status, "the body is not UTF-8"))
    }

    /// Passes a request of HTTP v1 on, once, with this client's credentials. Every status is an answer.
    ///
    /// # Errors
    /// When its address is not below `/v1/`, or there is no answer.
    pub async fn pass_on(
        &self,
        asked: http::Request<Bytes>,
    ) -> Result<Response<Bytes>, ClientError> {
        let ((head, body), place) = (asked.into_parts(), self.servers.preferred());
        let (url, server) = (self.at(&head.uri.to_string())?, self.servers.name(place));
        if !url.path().starts_with("/v1/")
            || head.uri.authority().is_some()
            || !head.uri.path().starts_with("/v1/")
        {
            return Err(ClientError::UnusableKey);
        }
        let mut request = Request::new(head.method, self.servers.place_at(&url, place));
        request.body =
            text(&head.headers, CONTENT_TYPE.as_str()).map(|media_type| (media_type, body));
        request.headers = head.headers;
        let asking = async {
            let (head, body) = self
                .send(&request, &request.url, &self.headers, server)
                .await?
                .into_parts();
            Ok(Response::from_parts(
                head,
                body::whole(body, self.settings.answer_bytes_max, server).await?,
            ))
        };
        let timeout = self.settings.request_timeout;
        let answered = tokio::time::timeout(timeout, asking)
            .await
            .unwrap_or_else(|_| Err(too_slow(server, timeout)));
        answered.inspect_err(|_| self.servers.leave(place))
    }

    /// The address below the server, from segments that are encoded here.
    pub(crate) fn address(&self, segments: &[&str]) -> Result<Url, ClientError> {
        // The URL standard takes them for directories, even percent-encoded.
        if segments
            .iter()
            .any(|segment| matches!(*segment, "." | ".."))
        {
            return Err(ClientError::UnusableKey);
        }
        let mut path = String::new();
        for segment in segments {
            path.push('/');
            path.extend(utf8_percent_encode(segment, IN_SEGMENT));
        }
        let mut url = self.servers.url(0).clone();
        url.set_path(&path);
        Ok(url)
    }

    fn at(&self, path: &str) -> Result<Url, ClientError> {
        self.servers
            .url(0)
            .join(path)
            .map_err(|_| ClientError::InvalidServer {
                server: format!("{}{path}", self.server()),
            })
    }

    /// Sends a request as often as it is safe and sensible; any status below 400 is an answer.
    pub(crate) async fn ask(&self, mut request: Request) -> Result<Answer, ClientError> {
        if let Some(selector) = &self.condition
            && !request.is_safe
        {
            request = request.query("if", Some(selector.get()));
        }
        let mut trial = Trial::of(&request, self.settings.request_timeout);
        loop {
            let place = self.servers.preferred();
            match self.ask_once(&request, place, trial.timeout).await {
                Ok(answer) => return Ok(answer),
                Err(failed) => self.turn_away(&mut trial, place, failed).await?,
            }
        }
    }

    /// As [`Client::ask`], but the body is still to come, for as long as it takes.
    pub(crate) async fn open(&self, request: Request) -> Result<Response<Incoming>, ClientError> {
        let mut trial = Trial::of(&request, self.settings.request_timeout);
        loop {
            let place = self.servers.preferred();
            match self.send_once(&request, place, trial.timeout).await {
                Ok(response) => return Ok(response),
                Err(failed) => self.turn_away(&mut trial, place, failed).await?,
            }
        }
    }

    /// Goes on to the next server after a pause, or gives up with the error that it was given.
    async fn turn_away(
        &self,
        trial: &mut Trial,
        place: usize,
        failed: Failed,
    ) -> Result<(), ClientError> {
        let Failed { error, told } = failed;
        if trial.ends_at_timeout
            && matches!(error, ClientError::Timeout { timeout, .. } if timeout >= trial.timeout)
        {
            self.servers.leave(place);
            return Err(error);
        }
        let attempts = Attempts {
            rounds: self.settings.attempts,
            lasting: self.settings.retry_for,
            pause: self.settings.retry_pause,
            servers: self.servers.len(),
            timeout: trial.timeout,
        };
        trial.made += 1;
        let made = Made {
            attempts: trial.made,
            after: trial.begun.elapsed(),
            told,
        };
        let next = attempts.next(&error, trial.is_repeatable, made, rand::random());
        let waiting = self.waiting.as_ref();
        let extended = waiting.and_then(|waiting| waiting.next(&error, trial.is_repeatable, made));
        let Some(pause) = next.or(extended) else {
            // A rejection says that nothing was written, which an earlier attempt may have made untrue.
            if waiting.is_some() && error.is_retryable_rejection() {
                return Err(trial.open.take().unwrap_or(error));
            }
            return Err(trial.end_with(error));
        };
        if error.leaves_open() {
            trial.open.get_or_insert(error);
        }
        self.servers.leave(place);
        tokio::time::sleep(pause).await;
        Ok(())
    }

    async fn ask_once(
        &self,
        request: &Request,
        place: usize,
        timeout: Duration,
    ) -> Result<Answer, Failed> {
        let server = self.servers.name(place);
        let asking = async {
            let (head, body) = self.send_once(request, place, timeout).await?.into_parts();
            Ok(Answer {
                status: head.status,
                headers: head.headers,
                body: body::whole(body, self.settings.answer_bytes_max, server).await?,
            })
        };
        let answered = tokio::time::timeout(timeout, asking).await;
        answered.unwrap_or_else(|_| Err(too_slow(server, timeout).into()))
    }

    async fn send_once(
        &self,
        request: &Request,
        place: usize,
        head_timeout: Duration,
    ) -> Result<Response<Incoming>, Failed> {
        let server = self.servers.name(place);
        let sending = self.send_on(request, self.servers.place_at(&request.url, place), server);
        let Ok(sent) = tokio::time::timeout(head_timeout, sending).await else {
            return Err(too_slow(server, head_timeout).into());
        };
        let response = sent?;
        if let Some(waiting) = &self.waiting {
            waiting.note_response();
        }
        if response.headers().contains_key(header::FOLLOWER) {
            self.servers.look_for_leader(place);
        }
        if let (Some(session), Some(token)) = (
            self.session_at(self.servers.url(place)),
            text(response.headers(), header::SESSION),
        ) {
            session.note(&token);
        }
        match response.status().as_u16() {
            404 if request.takes_absence => Ok(response),
            400.. => {
                let (status, told) = (response.status(), retry_after(response.headers()));
                let bytes_max = self.settings.answer_bytes_max;
                let error = match body::whole(response.into_body(), bytes_max, server).await {
                    Err(error @ ClientError::TooLong { .. }) => error,
                    read => self.refusal(status, &read.unwrap_or_default()),
                };
                Err(Failed { error, told })
            }
            _ => Ok(response),
        }
    }

    /// Sends a request to an address, and once more to the one that is named instead.
    async fn send_on(
        &self,
        request: &Request,
        url: Url,
        server: &str,
    ) -> Result<Response<Incoming>, ClientError> {
        let response = self.send(request, &url, &self.headers, server).await?;
        let (status, headers) = (response.status(), response.headers());
        if !redirect::is_one(status) {
            return Ok(response);
        }
        let next = redirect::next(request, &url, status, headers, &self.settings.dialer);
        let next = next.map_err(|detail| self.unexpected(status, &detail))?;
        let mut headers = HeaderMap::clone(&self.headers);
        if !redirect::is_same_server(&url, &next) {
            headers.remove(AUTHORIZATION);
        }
        let there = next.origin().ascii_serialization();
        let response = self.send(request, &next, &headers, &there).await?;
        let is_ours = !next.path().starts_with("/v1/")
            || response.status().as_u16() >= 400
            || response.headers().contains_key(header::SESSION);
        if redirect::is_one(response.status()) || !is_ours {
            let detail = format!("redirected to {next}, which is not an Atoll node");
            return Err(self.unexpected(status, &detail));
        }
        Ok(response)
    }

    async fn send(
        &self,
        request: &Request,
        url: &Url,
        headers: &HeaderMap,
        server: &str,
    ) -> Result<Response<Incoming>, ClientError> {
        let mut resends = Resends::default();
        loop {
            let mut message = self.message(request, url, headers)?;
            let connection = legacy::connect::capture_connection(&mut message);
            let sent = tokio::select! {
                biased;
                sent = self.http.request(message) => sent,
                error = stranded(&connection, server) => return Err(error),
            };
            match sent {
                Err(error) if resends.allow(&error) => {}
                sent => return sent.map_err(|error| ClientError::from_call(&error, server)),
            }
        }
    }

    /// `headers`: what every request carries.
    fn message(
        &self,
        request: &Request,
        url: &Url,
        headers: &HeaderMap,
    ) -> Result<http::Request<Full<Bytes>>, ClientError> {
        let uri = Uri::try_from(url.as_str()).map_err(|_| ClientError::UnusableKey)?;
        let mut message = http::Request::new(Full::default());
        *message.method_mut() = request.method.clone();
        *message.uri_mut() = uri;
        *message.headers_mut() = headers.clone();
        let headers = message.headers_mut();
        headers.extend(request.headers.clone());
        if !headers.contains_key(header::SESSION)
            && let Some(token) = self.session_at(url).and_then(Session::token)
        {
            let token = to_value(header::SESSION, &token)?;
            headers.insert(header::SESSION, token);
        }
        if let Some((media_type, body)) = &request.body {
            headers.insert(CONTENT_TYPE, to_value(header::CONTENT_TYPE, media_type)?);
            *message.body_mut() = Full::new(body.clone());
        }
        Ok(message)
    }

    pub(crate) fn refusal(&self, status: StatusCode, body: &[u8]) -> ClientError {
        match serde_json::from_slice::<Problem>(body) {
            Ok(problem) if !problem.reason_word.is_empty() => {
                ClientError::Refused(Box::new(couch::in_own_words(problem, status, body)))
            }
            _ => self.unexpected(status, &shown(body)),
        }
    }

    pub(crate) fn unexpected(&self, status: StatusCode, detail: &str) -> ClientError {
        ClientError::Unexpected {
            server: self.server().to_owned(),
            status: status.as_u16(),
            detail: detail.to_owned(),
        }
    }

    /// An answer's JSON.
    pub(crate) fn json<T: DeserializeOwned>(&self, answer: &Answer) -> Result<T, ClientError> {
        Ok(self.decode::<T, IgnoredAny>(answer)?.0)
    }
}

/// Why an attempt did not end well, and how long the other side wants to be left alone.
struct Failed {
    error: ClientError,
    told: Option<Duration>,
}

impl From<ClientError> for Failed {
    fn from(error: ClientError) -> Self {
        Failed { error, told: None }
    }
}

/// `Retry-After` in seconds. A date says that it will take longer than anybody waits for an answer.
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let seconds = text(headers, header::RETRY_AFTER)?.trim().parse().ok()?;
    Some(Duration::from_secs(seconds))
}

/// How far the attempts at one request are.
struct Trial {
    begun: Instant,
    /// How long one answer may take.
    timeout: Duration,
    made: u32,
    /// Whether it may be sent again although it may stand.
    is_repeatable: bool,
    ends_at_timeout: bool,
    /// The first error after which it may stand.
    open: Option<ClientError>,
}

impl Trial {
    fn of(request: &Request, timeout: Duration) -> Self {
        Trial {
            begun: Instant::now(),
            timeout: timeout + request.patience,
            made: 0,
            is_repeatable: request.is_safe || request.headers.contains_key(header::IDEMPOTENCY_KEY),
            ends_at_timeout: request.ends_at_timeout,
            open: None,
        }
    }

    /// What the caller is told: that nobody is there now says nothing of an earlier attempt, which may stand.
    fn end_with(&mut self, last: ClientError) -> ClientError {
        match self.open.take() {
            Some(open) if last.is_passing() => open,
            _ => last,
        }
    }
}

/// An address of a server and nothing else: `http://host:port`, or `https`.
fn plain_address(server: &str) -> Option<Url> {
    let url: Url = server.parse().ok()?;
    let is_plain = matches!(url.path(), "" | "/") && url.query().is_none();
    let is_http = matches!(url.scheme(), "http" | "https");
    (is_http && url.host().is_some() && is_plain).then_some(url)
}

/// A header as text.
pub(crate) fn text(headers: &HeaderMap, name: &str) -> Option<String> {
    headers.get(name)?.to_str().ok().map(ToOwned::to_owned)
}

fn shown(body: &[u8]) -> String {
    let text = String::from_utf8_lossy(body);
    let text = text.trim();
    if text.is_empty() {
        return "the body is empty".to_owned();
    }
    text.chars().take(SHOWN_BYTES_MAX).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;

    /// Caught: "a\tb" that read, wrote and deleted "ab".
    #[test]
    fn keys_are_encoded_as_one_segment() {
        let client = Client::new("http://127.0.0.1:7400").unwrap();
        let at = |key| client.address(&["v1", "collections", "pages", "keys", key]);
        for (key, path) in [
            ("home", "home"),
            ("a/b?c#d%", "a%2Fb%3Fc%23d%25"),
            ("é ü", "%C3%A9%20%C3%BC"),
            ("...", "..."),
            ("a\tb\r\nc\\", "a%09b%0D%0Ac%5C"),
        ] {
            let expected = format!("http://127.0.0.1:7400/v1/collections/pages/keys/{path}");
            assert_eq!(at(key).unwrap().as_str(), expected);
        }
        for key in [".", ".."] {
            assert!(matches!(at(key), Err(ClientError::UnusableKey)), "{key}");
        }
    }

    #[test]
    fn a_server_is_a_plain_http_address() {
        for good in [
            "http://127.0.0.1:7400",
            "http://[::1]:7400/",
            "http://eu.example",
        ] {
            assert!(Client::new(good).is_ok(), "{good}");
        }
        for bad in ["", "127.0.0.1:7400", "ftp://eu:1", "http://eu/x", "eu"] {
            let error = Client::new(bad).unwrap_err();
            assert!(matches!(error, ClientError::InvalidServer { .. }), "{bad}");
        }
        let error = Client::new("https://eu:1").unwrap_err();
        assert!(matches!(error, ClientError::WrongScheme { .. }), "{error}");
    }
}
