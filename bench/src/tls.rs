//! The certificates of a store, and how a connection authenticates.

use std::sync::Arc;

use anyhow::Result;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::client::WantsClientCert;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, ConfigBuilder, RootCertStore};

use crate::process::Process;
use crate::site::{HOST, Site};

#[derive(Clone)]
pub(crate) struct Credentials {
    connector: TlsConnector,
    /// The value of the `Authorization` header.
    pub(crate) authorization: Option<String>,
}

impl Credentials {
    /// Writes `ca.crt`, and `NAME.crt` and `NAME.key` for each `REGION/NAME`. Returns an administrator's credentials.
    pub(crate) async fn issue(site: &Site, store_id: &str, nodes: Vec<String>) -> Result<Self> {
        let mut command = site.command("sh", "-c");
        command.arg(include_str!("../certificates.sh"));
        command
            .args(["certificates.sh", store_id, "-/admin"])
            .args(nodes);
        Process::start(command)?.finish().await?;
        let config = trusting(site)?.with_client_auth_cert(
            vec![CertificateDer::from_pem_file(site.path("admin.crt"))?],
            PrivateKeyDer::from_pem_file(site.path("admin.key"))?,
        )?;
        Ok(Self {
            connector: Arc::new(config).into(),
            authorization: None,
        })
    }

    /// For a client without a certificate.
    pub(crate) fn client(site: &Site, token: Option<&str>) -> Result<Self> {
        let config = trusting(site)?.with_no_client_auth();
        Ok(Self {
            connector: Arc::new(config).into(),
            authorization: token.map(|token| format!("Bearer {token}")),
        })
    }

    pub(crate) async fn handshake(&self, stream: TcpStream) -> Result<Box<TlsStream<TcpStream>>> {
        // Boxed, because TLS state would enlarge the future of every caller.
        let connecting = Box::pin(self.connector.connect(ServerName::try_from(HOST)?, stream));
        Ok(Box::new(connecting.await?))
    }
}

fn trusting(site: &Site) -> Result<ConfigBuilder<ClientConfig, WantsClientCert>> {
    #[expect(deprecated, reason = "Atoll also uses ring")]
    let provider = tokio_rustls::rustls::crypto::ring::default_provider();
    Ok(ClientConfig::builder_with_provider(provider.into())
        .with_safe_default_protocol_versions()?
        .with_root_certificates(roots(site)?))
}

fn roots(site: &Site) -> Result<RootCertStore> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(site.path("ca.crt"))?)?;
    Ok(roots)
}
