//! The client of an API server, by itself or through a proxy.
//!
//! kube can pass through proxies, too, but asks `NO_PROXY` about the proxy and not about the server, and takes no list
//! with an empty entry in it. So it is told here how to connect, and makes the rest as ever.

use std::error::Error as StdError;

use http::Uri;
use hyper::rt::{Read, Write};
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy::Client as HttpClient;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::client::legacy::connect::{Connection, HttpConnector};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::TokioExecutor;
use kube::client::{Body, ConfigExt as _};
use kube::{Client, Config};
use tower::{BoxError, Service, ServiceBuilder};

/// Why there is no client.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NoClient {
    /// The proxy's address cannot be used. It is not shown: there may be a password in it.
    #[error(
        "the proxy address for the API server is invalid: use a URL such as http://proxy.example:3128 or socks5://proxy.example:1080"
    )]
    Proxy,
    /// Something else of the configuration.
    #[error(transparent)]
    Kube(Box<kube::Error>),
}

impl From<kube::Error> for NoClient {
    fn from(error: kube::Error) -> Self {
        NoClient::Kube(Box::new(error))
    }
}

/// The client of an API server. What kube has found out about proxies does not count.
///
/// # Errors
/// [`NoClient`].
pub(crate) fn client(mut config: Config, proxy: Option<String>) -> Result<Client, NoClient> {
    config.proxy_url = None;
    let Some(proxy) = proxy else {
        return Ok(Client::try_from(config)?);
    };
    let proxy = Matcher::builder().all(proxy).build();
    let proxy = proxy.intercept(&config.cluster_url);
    let proxy = proxy.ok_or(NoClient::Proxy)?;
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    match proxy.uri().scheme_str() {
        Some("http") => through(tunnel(&proxy, tcp), &config),
        Some("https") => {
            let tls = config.rustls_https_connector_with_connector(tcp)?;
            through(tunnel(&proxy, tls), &config)
        }
        Some("socks5" | "socks5h") => {
            let mut socks = SocksV5::new(proxy.uri().clone(), tcp);
            if let Some((user, password)) = proxy.raw_auth() {
                socks = socks.with_auth(user.to_owned(), password.to_owned());
            }
            through(socks, &config)
        }
        _ => Err(NoClient::Proxy),
    }
}

fn tunnel<C>(proxy: &Intercept, connector: C) -> Tunnel<C> {
    let tunnel = Tunnel::new(proxy.uri().clone(), connector);
    match proxy.basic_auth() {
        Some(shown) => tunnel.with_auth(shown.clone()),
        None => tunnel,
    }
}

/// What kube makes of a configuration, with connections of ours.
fn through<C>(connector: C, config: &Config) -> Result<Client, NoClient>
where
    C: Service<Uri> + Clone + Send + Sync + 'static,
    C::Response: Connection + Read + Write + Send + Unpin + 'static,
    C::Future: Send + 'static,
    C::Error: Into<Box<dyn StdError + Send + Sync>>,
{
    let connector = config.rustls_https_connector_with_connector(connector)?;
    let mut connector = TimeoutConnector::new(connector);
    connector.set_connect_timeout(config.connect_timeout);
    connector.set_read_timeout(config.read_timeout);
    connector.set_write_timeout(config.write_timeout);
    connector.set_reset_reader_on_write(config.reset_reader_on_write);
    let http: HttpClient<_, Body> = HttpClient::builder(TokioExecutor::new()).build(connector);
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .option_layer(config.auth_layer()?)
        .layer(config.extra_headers_layer()?)
        .map_err(BoxError::from)
        .service(http);
    Ok(Client::new(service, config.default_namespace.clone()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    const SERVER: &str = "http://api.example:6443";

    async fn head(stream: &mut TcpStream) -> String {
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            head.push(stream.read_u8().await.unwrap());
        }
        String::from_utf8(head).unwrap()
    }

    /// Caught: every command failed wherever `HTTPS_PROXY` is set.
    #[tokio::test]
    async fn the_api_server_is_reached_through_the_proxy() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let proxy = format!("http://ada:p%40ss@{}", listener.local_addr().unwrap());
        let passing = tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let asked = head(&mut stream).await;
            stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.unwrap();
            let passed = head(&mut stream).await;
            let answer = b"HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nhello";
            stream.write_all(answer).await.unwrap();
            (asked, passed)
        });
        let client = client(Config::new(SERVER.parse().unwrap()), Some(proxy)).unwrap();
        let request = http::Request::get("/version").body(Vec::new()).unwrap();
        assert_eq!(client.request_text(request).await.unwrap(), "hello");
        let (asked, passed) = passing.await.unwrap();
        assert!(asked.starts_with("CONNECT api.example:6443 "), "{asked}");
        // ada:p@ss
        let shown = "Proxy-Authorization: Basic YWRhOnBAc3M=";
        assert!(asked.contains(shown), "{asked}");
        assert!(passed.starts_with("GET /version "), "{passed}");
    }

    #[tokio::test]
    async fn a_proxy_without_a_usable_address_is_told_of_without_its_password() {
        for proxy in [
            "ftp://ada:secret@proxy",
            "socks4://ada:secret@proxy",
            "http://",
        ] {
            let refused = client(Config::new(SERVER.parse().unwrap()), Some(proxy.to_owned()));
            let told = refused.map(drop).unwrap_err().to_string();
            assert!(
                told.contains("proxy address for the API server is invalid")
                    && !told.contains("secret")
            );
        }
    }
}
