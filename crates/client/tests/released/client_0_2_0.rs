//! A program as it could be written against `atoll-client` 0.2.0: it calls every public function, and names what comes back.
//!
//! `make test` compiles it, and never runs it. **It is never edited**: if it stops compiling, so do the programs of users.
#![allow(
    warnings,
    clippy::all,
    clippy::pedantic,
    reason = "later lints and deprecations must not change it"
)]

use std::error::Error;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use atoll_api::http::*;
use atoll_api::manifest::{ArchiveUrl, RegionName};
use atoll_client::link::{self, LinkError, LinkStream};
use atoll_client::otlp::{self, BadOtlp, Counts, Declared, Otlp, Outlet, Spans};
use atoll_client::tls::{
    self, CertificateName, ClientCertificates, Credentials, Expected, Material, Protocols, StoreId,
    TlsError, TlsFault, TlsFaultKind, TlsFiles, TlsPem,
};
use atoll_client::{
    Changes, Client, ClientError, Connection, Content, Dial, Dialer, Dialing, Duplex, Network,
    NodeAnswer, NodeClient, PeerAnswer, PeerClient, RawAnswer, Read, ReadOptions, Session,
    Settings, Stream, Web, WebError, WriteOptions,
};
use bytes::Bytes;
use http::{HeaderMap, Method};

type Done = Result<(), Box<dyn Error>>;

const SERVER: &str = "http://127.0.0.1:7400";
const SECOND: Duration = Duration::from_secs(1);

fn main() {}

/// A value of the type that is wanted.
fn any<T>() -> T {
    unreachable!("this program is only compiled")
}

fn clients() -> Done {
    let settings = Settings {
        connect_timeout: SECOND,
        request_timeout: SECOND,
        attempts: 3_u32,
        retry_pause: SECOND,
        retry_for: SECOND,
        answer_bytes_max: 1_usize << 20,
        keeps_session: true,
        token: None::<String>,
        dialer: Dialer::default(),
    };
    let client: Client = Client::new(SERVER)?;
    let _: Client = Client::with_settings(SERVER, settings.clone())?;
    let _: Client = Client::of_region(&[SERVER], Settings::default())?;
    let _: Client = client.clone().expiring(any::<ExpiresAfter>());
    let _: &str = client.server();
    let _: Option<String> = client.session();
    let session = Session::default();
    session.note("token");
    let _: Option<String> = session.token();
    let _: [&str; 2] = [atoll_client::USER_AGENT, link::LINK_PATH];
    let _: f64 = otlp::TRACE_RATIO;
    Ok(())
}

async fn writes(client: &Client, json: &RawJson) -> Done {
    let options = WriteOptions {
        context: None::<String>,
        if_match: None::<String>,
        if_absent: false,
        write_concern: WriteConcern::Regions(2),
        timeout: Some(SECOND),
        session: None::<String>,
        traceparent: None::<String>,
        idempotency_key: None::<String>,
    };
    let plain = &WriteOptions::default();
    let _: Receipt = client.put("c", "k", "text/plain", "v", &options).await?;
    let _: Receipt = client.put_json("c", "k", json, plain).await?;
    let _: Receipt = client.patch("c", "k", json, plain).await?;
    let _: Receipt = client.delete("c", "k", plain).await?;
    let _: Receipt = client
        .operate("c", "k", any::<&Operations>(), plain)
        .await?;
    let _: Receipt = client.create("c", "text/plain", vec![0_u8], plain).await?;
    let _: Receipt = client.restore("c", "k", plain).await?;
    let _: Receipt = client.purge("c", "k", plain).await?;
    let _: Receipt = client.update_text("c", "k", Bytes::new(), plain).await?;
    let _: BatchAnswer = client.batch(any::<&BatchRequest>(), plain).await?;
    let _: BatchAnswer = client.batch_items(any::<&BatchItems>(), plain).await?;
    let () = client.ensure_database("c", "d").await?;
    let () = client
        .put_revision(&["c", "d", "k"], "{}", vec![vec![0_u8]])
        .await?;
    Ok(())
}

async fn reads(client: &Client) -> Done {
    let options = ReadOptions {
        siblings: true,
        session: None::<String>,
        timeout: Some(SECOND),
    };
    let plain = &ReadOptions::default();
    let Read {
        content,
        etag,
        context,
        session,
    } = client.get("c", "k", &options).await?;
    let _: [Option<String>; 3] = [etag, context, session];
    match content {
        Content::Absent => {}
        Content::Value { media_type, bytes } => drop::<(String, Bytes)>((media_type, bytes)),
        Content::Siblings(siblings) => drop::<Vec<Sibling>>(siblings),
    }
    let _: Read = client.get_at_home("c", "k", plain).await?;
    let _: Read = client.get_deleted("c", "k", plain).await?;
    let _: Read = client
        .get_text("c", "k", any::<&TextQuery>(), plain)
        .await?;
    let _: ReadAnswer = client.read(any::<&ReadRequest>(), plain).await?;
    let _: KeyPage = client.page("c", &KeyQuery::default(), plain).await?;
    let _: FoundPage = client.find("c", any::<&FindQuery>(), plain).await?;
    let _: PreviewPage = client.preview("c", any::<&PreviewRequest>()).await?;
    let _: serde_json::Value = client
        .couch(&["c", "d"], &[("limit", "1")], None::<String>)
        .await?;
    let _: String = client.text("/metrics").await?;
    let mut changes: Changes = client.changes(&ChangesQuery::default()).await?;
    let _: Option<Result<ChangeLine, ClientError>> = changes.next().await;
    let _: ConflictList = client.conflicts(&ConflictQuery::default()).await?;
    let mut rows: Changes<Conflict> = client.follow_conflicts(&ConflictQuery::default()).await?;
    let _: Option<Result<Conflict, ClientError>> = rows.next().await;
    let _: Conflict = client.conflict("id").await?;
    Ok(())
}

async fn administration(client: &Client, topology: &TopologyDeclaration) -> Done {
    let _: Status = client.status().await?;
    let _: Overview = client.overview().await?;
    let _: Readiness = client.readiness().await?;
    let _: String = client.metrics().await?;
    let _: LinkList = client.links().await?;
    let _: LinkStatus = client.pause_link("eu:us").await?;
    let _: LinkStatus = client.resume_link("eu:us").await?;
    let _: NodeList = client.nodes().await?;
    let _: NodeList = client.add_node(SERVER).await?;
    let _: NodeList = client.remove_node("eu-1").await?;
    let _: CollectionList = client.put_collections(any::<&CollectionList>()).await?;
    let () = client.define_collections(any::<&DefinitionList>()).await?;
    let _: RegionSettings = client.put_settings(&RegionSettings::default()).await?;
    let _: MemberList = client.members().await?;
    let _: MemberStatus = client.drain_region("eu").await?;
    let _: MemberStatus = client.cancel_drain("eu").await?;
    let _: Removed = client.remove_region("eu", Some(0_u64)).await?;
    let _: TopologyStatus = client.topology().await?;
    let _: TopologyPlan = client.plan_topology(topology).await?;
    let _: TopologyStatus = client.put_topology(topology).await?;
    let _: BackupList = client.backups(None::<&ArchiveUrl>).await?;
    let _: Job = client.create_backup(any::<&BackupRequest>()).await?;
    let _: Job = client.verify_backups(any::<&BackupRequest>()).await?;
    let _: Job = client.restore_keys(any::<&RestoreRequest>()).await?;
    let _: JobList = client.restores().await?;
    let _: DifferenceList = client.differences().await?;
    let _: Comparison = client.compare(any::<&ComparisonRequest>()).await?;
    Ok(())
}

fn errors(error: ClientError) {
    let _: Option<Reason> = error.reason();
    let _: Option<&Problem> = error.problem();
    let _: bool = error.is_unsent();
    let _: String = atoll_client::innermost(&error);
    match error {
        ClientError::InvalidServer { server } => {}
        ClientError::UnusableKey => {}
        ClientError::InvalidHeader { header } => {}
        ClientError::Unreachable { server, cause } => {}
        ClientError::Timeout { server, timeout } => {}
        ClientError::Broken { server, cause } => {}
        ClientError::TooLong { server, bytes_max } => {}
        ClientError::WrongScheme { server, wrong } => {}
        ClientError::Untrusted { server, fault } => {}
        ClientError::Refused(problem) => drop::<Box<Problem>>(problem),
        ClientError::Unexpected {
            server,
            status,
            detail,
        } => {}
    }
}

/// Tasks share clients and move their calls between threads.
fn tasks(client: Client) {
    fn is_shared<T: Send + Sync + 'static>() {}
    is_shared::<(
        Client,
        ClientError,
        Settings,
        Session,
        NodeClient,
        Credentials,
    )>();
    tokio::spawn(async move {
        client
            .put("c", "k", "text/plain", "v", &WriteOptions::default())
            .await?;
        client.get("c", "k", &ReadOptions::default()).await
    });
}

struct InMemory;

impl Dial for InMemory {
    fn dial(&self, authority: &str) -> Dialing {
        Box::pin(async { Ok(Box::new(tokio::io::duplex(1).0) as Box<dyn Duplex>) })
    }
}

async fn connections(address: SocketAddr) -> Done {
    let network = Network::Other(Arc::new(InMemory));
    let stream: Stream = network.connect("127.0.0.1:7400").await?;
    let _: tokio::net::TcpListener = atoll_client::listen(address)?;

    let _: Connection = Connection::open(SERVER, SECOND).await?;
    let mut bare = Connection::open_in(&network, SERVER, SECOND).await?;
    let _: RawAnswer = bare
        .send(&Method::PUT, "/", Some("text/plain"), Bytes::new())
        .await?;
    let RawAnswer {
        status,
        headers,
        body,
    } = bare
        .send_with(&Method::GET, "/", HeaderMap::new(), Bytes::new())
        .await?;
    let _: (u16, HeaderMap, Bytes) = (status, headers, body);

    let _: LinkStream = link::open_over(stream, SERVER, SECOND).await?;
    let mut link: LinkStream = link::open(Network::Tcp, SERVER, SECOND).await?;
    link.upstream.send(Bytes::new()).await?;
    let _: Option<Result<Bytes, LinkError>> = link.downstream.next().await;

    let node: PeerClient = NodeClient::new(&Dialer::default(), SECOND);
    let body = || futures_util::stream::iter([Ok::<_, std::io::Error>(Bytes::new())]);
    let _: Bytes = node
        .call(SERVER, "/", HeaderMap::new(), Bytes::new(), SECOND)
        .await?;
    let _: Bytes = node.fetch(SERVER, "/", SECOND).await?;
    let _: Bytes = node
        .upload(SERVER, "/", HeaderMap::new(), body(), SECOND)
        .await?;
    let _: NodeAnswer = node
        .stream(SERVER, "/", HeaderMap::new(), body(), SECOND)
        .await?;
    let mut answer: PeerAnswer = node
        .hand_on(
            Method::GET,
            SERVER,
            "/",
            HeaderMap::new(),
            Bytes::new(),
            SECOND,
        )
        .await?;
    let _: (http::StatusCode, &HeaderMap) = (answer.status, &answer.headers);
    let _: Option<Result<Bytes, ClientError>> = answer.next().await;

    let web = Web::new(SECOND, 1_usize << 20);
    let _: Result<http::Response<Bytes>, WebError> =
        web.send(http::Request::new(Bytes::new())).await;
    Ok(())
}

fn certificates(
    store: StoreId,
    region: RegionName,
    chain: &[rustls::pki_types::CertificateDer<'_>],
) -> Done {
    let files = TlsFiles {
        ca: PathBuf::new(),
        identity: None::<(PathBuf, PathBuf)>,
        client_ca: None::<PathBuf>,
    };
    let pem = TlsPem {
        ca: Vec::<u8>::new(),
        identity: None::<(Vec<u8>, Vec<u8>)>,
        client_ca: None::<Vec<u8>>,
    };
    let _: Credentials = Credentials::of_pem(pem.clone(), None::<CertificateName>)?;
    let credentials: Credentials = Credentials::read(files, None::<CertificateName>)?;
    let _: Result<bool, TlsError> = credentials.refresh();
    let _: Result<bool, TlsError> = credentials.replace(pem);
    let _: tokio::sync::watch::Receiver<Arc<Material>> = credentials.changes();
    let material: Arc<Material> = credentials.current();
    let _: Result<(), TlsFault> = material.still_takes(chain);
    let _: Arc<rustls::ClientConfig> =
        material.client_config(Expected::Store(store), Protocols::Both);
    let _: Option<Arc<rustls::ServerConfig>> = material.server_config(ClientCertificates::Optional);
    let _: Dialer = Dialer::with_tls(Network::Tcp, credentials, Expected::Region(store, region));
    let _: String = tls::fingerprint(&chain[0]);
    let _: Option<i64> = tls::not_after(&chain[0]);
    let _: Option<CertificateName> = tls::name_of(&chain[0]);
    let _: Option<TlsFault> = TlsFault::in_chain(any::<&ClientError>());
    let fault: TlsFault = TlsFault::of(any::<&rustls::Error>());
    let _: &'static str = TlsFaultKind::name(fault.kind);
    Ok(())
}

fn telemetry(resource: &opentelemetry_sdk::Resource) {
    let declared = Declared {
        endpoint: None::<String>,
        ca: None::<PathBuf>,
        logs: true,
        trace_ratio: Some(0.5_f64),
    };
    let _: bool = otlp::is_disabled(|name: &str| None::<String>);
    let found: Result<Option<Otlp>, BadOtlp> =
        Otlp::find(&declared, &Network::Tcp, |name: &str| None::<String>);
    if let Ok(Some(collector)) = found {
        let counts = Counts::default();
        let _: Option<Spans> = collector.spans(resource, &counts);
        let _: Option<opentelemetry_sdk::metrics::PeriodicReader<_>> = collector.reader(&counts);
        let () = collector.open(&Outlet::default(), resource, &counts);
    }
}
