//! Calls of servers that are not nodes: plainly, or by TLS, which may go through a proxy.

mod transfer;

use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderValue, Request, Response, Uri, header};
use http_body_util::{BodyExt as _, Limited};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use tower::Service as _;

use self::transfer::{Progress, Upload};
use crate::dialer::{Connector, Dialer};
use crate::error::innermost;
use crate::network::{Dial, Dialing, Duplex, Network};
use crate::tls::{Credentials, Expected, Protocols, TlsPem, system_cas};

const CONNECTS_WITHIN: Duration = Duration::from_secs(5);

type Pool = Client<Connector, Upload>;

/// Sends a request once, and brings the whole answer.
#[derive(Debug)]
pub struct Web {
    plain: Pool,
    tls: OnceLock<Result<Pool, String>>,
    timeout: Duration,
    extends_on_progress: bool,
    answer_bytes_max: usize,
    cas: Vec<u8>,
    network: Network,
}

/// Reaches servers through the proxy that it names for them.
struct Proxied(Matcher);

/// Why there is no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WebError {
    /// Nothing was sent.
    #[error("{0}")]
    Unreached(String),
    /// The answer broke off, or is too long.
    #[error("{0}")]
    Broken(String),
    /// It took too long.
    #[error("no response within {0:?}")]
    Late(Duration),
}

impl Web {
    /// Each answer has to be whole within `timeout`.
    #[must_use]
    pub fn new(timeout: Duration, answer_bytes_max: usize) -> Web {
        Web {
            plain: pool(Dialer::default()),
            tls: OnceLock::new(),
            timeout,
            extends_on_progress: false,
            answer_bytes_max,
            cas: Vec::new(),
            network: Network::Tcp,
        }
    }

    /// The same, with a timeout that limits only the time without progress.
    #[must_use]
    pub fn extending_on_progress(self) -> Web {
        Web {
            extends_on_progress: true,
            ..self
        }
    }

    /// The same, which trusts these CAs in PEM beside those of the machine.
    #[must_use]
    pub fn trusting(self, cas: Vec<u8>) -> Web {
        Web { cas, ..self }
    }

    /// The same, which has TLS go through an HTTP proxy. `excludes` is as in `NO_PROXY`; this machine is always among them.
    #[must_use]
    pub fn through(self, proxy: &str, excludes: &str) -> Web {
        let excludes = format!("{excludes},localhost,127.0.0.0/8,::1");
        let proxies = Matcher::builder().https(proxy.to_owned()).no(excludes);
        Web {
            network: Network::Other(Arc::new(Proxied(proxies.build()))),
            ..self
        }
    }

    /// Sends a request.
    ///
    /// # Errors
    /// [`WebError`]. An answer of any status is none.
    pub async fn send(&self, mut request: Request<Bytes>) -> Result<Response<Bytes>, WebError> {
        let pool = match request.uri().scheme_str() {
            Some("https") => self
                .tls
                .get_or_init(|| self.pool_of_tls())
                .as_ref()
                .map_err(|why| WebError::Unreached(why.clone()))?,
            _ => &self.plain,
        };
        request.headers_mut().insert(
            header::USER_AGENT,
            HeaderValue::from_static(crate::USER_AGENT),
        );
        let progress = Progress::default();
        let answering = async {
            let response = pool
                .request(request.map(|body| Upload::new(body, &progress)))
                .await
                .map_err(|error| match error.is_connect() {
                    true => WebError::Unreached(innermost(&error)),
                    false => WebError::Broken(innermost(&error)),
                })?;
            let (head, body) = response.into_parts();
            let (mut body, mut bytes) = (Limited::new(body, self.answer_bytes_max), Vec::new());
            while let Some(frame) = body.frame().await {
                let frame = frame.map_err(|error| WebError::Broken(innermost(&*error)))?;
                bytes.extend_from_slice(&frame.into_data().unwrap_or_default());
                progress.received(bytes.len());
            }
            Ok(Response::from_parts(head, Bytes::from(bytes)))
        };
        tokio::select! {
            biased;
            response = answering => response,
            () = tokio::time::sleep(self.timeout), if !self.extends_on_progress => Err(WebError::Late(self.timeout)),
            waited = progress.stalled(self.timeout) => Err(WebError::Late(waited)),
        }
    }

    fn pool_of_tls(&self) -> Result<Pool, String> {
        let mut ca = match system_cas() {
            Err(error) if self.cas.is_empty() => return Err(error.to_string()),
            of_machine => of_machine.unwrap_or_default(),
        };
        ca.extend_from_slice(&self.cas);
        let pem = TlsPem {
            ca,
            identity: None,
            client_ca: None,
        };
        let credentials = Credentials::of_pem(pem, None).map_err(|error| error.to_string())?;
        let dialer = Dialer::with_tls(self.network.clone(), credentials, Expected::Host);
        Ok(pool(dialer))
    }
}

impl Dial for Proxied {
    fn dial(&self, authority: &str) -> Dialing {
        let server = format!("https://{authority}").parse::<Uri>();
        let proxy = server.as_ref().ok().and_then(|uri| self.0.intercept(uri));
        let authority = authority.to_owned();
        Box::pin(async move {
            let Some(proxy) = proxy else {
                return Ok(Box::new(Network::Tcp.connect(&authority).await?) as Box<dyn Duplex>);
            };
            let mut tunnel = Tunnel::new(proxy.uri().clone(), connector(Dialer::default()));
            if let Some(credentials) = proxy.basic_auth() {
                tunnel = tunnel.with_auth(credentials.clone());
            }
            let opened = tunnel.call(server.map_err(io::Error::other)?).await;
            let stream = opened.map_err(|error| {
                io::Error::other(format!("the proxy {}: {}", proxy.uri(), innermost(&error)))
            })?;
            Ok(Box::new(stream.into_inner()) as Box<dyn Duplex>)
        })
    }
}

fn connector(dialer: Dialer) -> Connector {
    Connector {
        dialer,
        protocols: Protocols::Http1,
        connect_timeout: CONNECTS_WITHIN,
    }
}

fn pool(dialer: Dialer) -> Pool {
    Client::builder(TokioExecutor::new())
        .pool_timer(TokioTimer::new())
        .http1_max_buf_size(transfer::BUFFER_BYTES)
        .build(connector(dialer))
}
