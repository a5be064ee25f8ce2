//! Calls of servers that are not nodes: plainly, or by TLS with the CAs that this machine trusts.

use std::sync::OnceLock;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderValue, Request, Response, header};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper_util::client::legacy::Client;
use hyper_util::rt::{TokioExecutor, TokioTimer};

use crate::dialer::{Connector, Dialer};
use crate::error::innermost;
use crate::network::Network;
use crate::tls::{Credentials, Expected, Protocols, TlsPem, system_cas};

const CONNECTS_WITHIN: Duration = Duration::from_secs(5);

type Pool = Client<Connector, Full<Bytes>>;

/// Sends a request once, and brings the whole answer.
#[derive(Debug)]
pub struct Web {
    plain: Pool,
    tls: OnceLock<Result<Pool, String>>,
    timeout: Duration,
    answer_bytes_max: usize,
}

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
    #[error("no answer within {0:?}")]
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
            answer_bytes_max,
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
                .get_or_init(trusting)
                .as_ref()
                .map_err(|why| WebError::Unreached(why.clone()))?,
            _ => &self.plain,
        };
        request.headers_mut().insert(
            header::USER_AGENT,
            HeaderValue::from_static(crate::USER_AGENT),
        );
        let answering = async {
            let response =
                pool.request(request.map(Full::new))
                    .await
                    .map_err(|error| match error.is_connect() {
                        true => WebError::Unreached(innermost(&error)),
                        false => WebError::Broken(innermost(&error)),
                    })?;
            let (head, body) = response.into_parts();
            let body = Limited::new(body, self.answer_bytes_max)
                .collect()
                .await
                .map_err(|error| WebError::Broken(innermost(&*error)))?;
            Ok(Response::from_parts(head, body.to_bytes()))
        };
        tokio::time::timeout(self.timeout, answering)
            .await
            .unwrap_or(Err(WebError::Late(self.timeout)))
    }
}

fn trusting() -> Result<Pool, String> {
    let credentials = system_cas().and_then(|ca| {
        Credentials::of_pem(
            TlsPem {
                ca,
                identity: None,
                client_ca: None,
            },
            None,
        )
    });
    Ok(pool(Dialer::with_tls(
        Network::Tcp,
        credentials.map_err(|error| error.to_string())?,
        Expected::Host,
    )))
}

fn pool(dialer: Dialer) -> Pool {
    let connector = Connector {
        dialer,
        protocols: Protocols::Http1,
        connect_timeout: CONNECTS_WITHIN,
    };
    Client::builder(TokioExecutor::new())
        .pool_timer(TokioTimer::new())
        .build(connector)
}
