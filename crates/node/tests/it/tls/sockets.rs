//! WebSockets are let in as requests are, and end with the certificates that they were made with.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use atoll_core::collection::Rules;
use atoll_core::{CollectionSpec, DataType, Policy, UpdateDelete};
use atoll_testkit::authority::{self, Authority, Issued, Leaf};
use futures_util::{SinkExt as _, StreamExt as _};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::{Error, Message};

use super::site::{PATIENCE, Site};

type Socket = WebSocketStream<TlsStream<TcpStream>>;

async fn connect(site: &Site, shown: Option<&Issued>) -> Result<Socket, Error> {
    let mut roots = RootCertStore::empty();
    roots
        .add(CertificateDer::from_pem_slice(site.authority.pem().as_bytes()).unwrap())
        .unwrap();
    #[expect(deprecated, reason = "ring is the only TLS provider here")]
    let provider = rustls::crypto::ring::default_provider();
    let config = ClientConfig::builder_with_provider(provider.into())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots);
    let config = match shown.and_then(|issued| authority::pem("", issued).identity) {
        Some((certificate, key)) => config
            .with_client_auth_cert(
                vec![CertificateDer::from_pem_slice(&certificate).unwrap()],
                PrivateKeyDer::from_pem_slice(&key).unwrap(),
            )
            .unwrap(),
        None => config.with_no_client_auth(),
    };
    let address = site.places[0].clients.address;
    let stream = TlsConnector::from(Arc::new(config))
        .connect(address.ip().into(), TcpStream::connect(address).await?)
        .await?;
    let (mut socket, _) = Box::pin(tokio_tungstenite::client_async(
        format!("wss://{address}/live/pads/home"),
        stream,
    ))
    .await?;
    socket
        .send(Message::Binary(vec![0, 0, 1, 0].into()))
        .await?;
    assert!(socket.next().await.unwrap()?.is_binary());
    Ok(socket)
}

async fn close_code(mut socket: Socket) -> u16 {
    let closed = async {
        while let Some(message) = socket.next().await {
            if let Message::Close(Some(frame)) = message.unwrap() {
                return frame.code.into();
            }
        }
        panic!("no close frame");
    };
    tokio::time::timeout(PATIENCE, closed).await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_socket_needs_a_certificate_and_ends_with_it_or_with_that_of_the_node() {
    let (site, people) = (Site::new(&[("eu", 1)]), Authority::new("people"));
    let (place, file) = (&site.places[0], site.places[0].directory.join("people.crt"));
    std::fs::write(&file, people.pem()).unwrap();
    let store = site
        .start_with(&format!(", clientCa: {}", file.display()))
        .await;
    let pads = CollectionSpec {
        name: "pads".parse().unwrap(),
        data_type: DataType::Text,
        policy: Policy::LastWriterWins,
        update_delete: UpdateDelete::UpdateWins,
        rules: Rules::default(),
    };
    let node = store.0[0].node();
    node.configure(
        node.catalog()
            .collections
            .values()
            .cloned()
            .chain([pads])
            .collect(),
    )
    .await
    .unwrap();

    let refused = connect(&site, None).await.unwrap_err();
    assert!(
        matches!(&refused, Error::Http(answer) if answer.status() == 401),
        "{refused}"
    );
    let anybody = Leaf {
        uris: Vec::new(),
        ..Leaf::of(&place.name())
    };
    let lasting = connect(&site, Some(&people.issue(&anybody))).await.unwrap();
    let short = people.issue_until(&anybody, SystemTime::now() + Duration::from_secs(6));
    assert_eq!(
        close_code(connect(&site, Some(&short)).await.unwrap()).await,
        1012
    );
    place.write(
        &site.authority.pem(),
        &site.authority.issue(&Leaf::of(&place.name())),
    );
    assert_eq!(close_code(lasting).await, 1012);
    store.stop().await;
}
