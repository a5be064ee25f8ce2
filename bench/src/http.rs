//! One HTTP/1 connection to a port on loopback.

use anyhow::{Result, ensure};
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::{Method, Request, Response, header};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use crate::site::HOST;
use crate::tls::Credentials;

pub(crate) struct Http {
    port: u16,
    credentials: Option<Credentials>,
    sender: SendRequest<Full<Bytes>>,
}

impl Http {
    /// Uses TLS if there are credentials.
    pub(crate) async fn connect(port: u16, credentials: Option<Credentials>) -> Result<Self> {
        let stream = TcpStream::connect((HOST, port)).await?;
        stream.set_nodelay(true)?;
        let sender = match &credentials {
            Some(credentials) => open(credentials.handshake(stream).await?).await?,
            None => open(stream).await?,
        };
        Ok(Self {
            port,
            credentials,
            sender,
        })
    }

    /// Sends JSON, or no body. Reconnects if the server closed the idle connection; never repeats a request.
    pub(crate) async fn send(
        &mut self,
        method: Method,
        path: &str,
        body: String,
    ) -> Result<Response<Incoming>> {
        self.send_with(method, path, &[], body).await
    }

    async fn send_with(
        &mut self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        body: String,
    ) -> Result<Response<Incoming>> {
        if self.sender.ready().await.is_err() {
            *self = Box::pin(Self::connect(self.port, self.credentials.clone())).await?;
        }
        let mut request = Request::builder().uri(path).header(header::HOST, HOST);
        if let Some(credentials) = &self.credentials
            && let Some(value) = &credentials.authorization
        {
            request = request.header(header::AUTHORIZATION, value.as_str());
        }
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        if method == Method::PATCH {
            request = request.header(header::CONTENT_TYPE, "application/merge-patch+json");
        } else if !body.is_empty() {
            request = request.header(header::CONTENT_TYPE, "application/json");
        }
        Ok(self
            .sender
            .send_request(request.method(method).body(body.into())?)
            .await?)
    }

    /// The body of a successful answer.
    pub(crate) async fn call(&mut self, method: Method, path: &str, body: String) -> Result<Bytes> {
        self.call_with(method, path, &[], body).await
    }

    /// The same, with more headers.
    pub(crate) async fn call_with(
        &mut self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        body: String,
    ) -> Result<Bytes> {
        let response = self.send_with(method, path, headers, body).await?;
        let status = response.status();
        let body = response.collect().await?.to_bytes();
        ensure!(
            status.is_success(),
            "{path}: {status} {}",
            String::from_utf8_lossy(&body)
        );
        Ok(body)
    }

    pub(crate) async fn get(&mut self, path: &str) -> Result<Bytes> {
        self.call(Method::GET, path, String::new()).await
    }

    pub(crate) async fn json(&mut self, path: &str) -> Result<Value> {
        Ok(serde_json::from_slice(&self.get(path).await?)?)
    }
}

async fn open(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
) -> Result<SendRequest<Full<Bytes>>> {
    let (sender, connection) = handshake(TokioIo::new(stream)).await?;
    // It ends with the sender, which also reports its errors.
    tokio::spawn(connection);
    Ok(sender)
}
