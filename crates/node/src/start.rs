//! Starting and stopping a node: data directory, Raft group, links, server; and back in the other order.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::net::TcpListener;

use atoll_api::manifest::RegionName;
use atoll_client::NodeClient;
use atoll_node_data::Data;
use atoll_store::damage::{self, SetAside, Spare};
use atoll_store::engine::{Engine, OpenError, RocksEngine, cached};
use atoll_store::{Region, StoreError};

use crate::formation::{self, Entrances};
use crate::handle::Node;
use crate::serving::Protocols;
use atoll_node_access::Door;
use atoll_node_data::{functions, restore};
use atoll_node_host::clock::Clock;
use atoll_node_host::config::NodeConfig;
use atoll_node_host::disk_health::DiskHealth;
use atoll_node_host::guarded_engine::guarded;
use atoll_node_host::host::Host;
use atoll_node_host::memory::{MemoryBudget, Pool};
use atoll_node_host::sizing;
use atoll_node_host::surroundings::{Listener, Surroundings, Work};
use atoll_node_host::tls::{self, NodeTls};
use atoll_node_http::{self as http, Bounds};
use atoll_node_raft::Group;
use atoll_node_raft::published::Published;
use atoll_node_raft::{self as raft, levels::NodeLevels, network::Network};
use atoll_node_redis::{Options as RedisOptions, Redis};
use atoll_node_region::node::LocalRegion;
use atoll_node_region::raft_node::RaftNode;
use atoll_node_region::recovery;
use atoll_node_region::upkeep::Begun;

/// How long an orderly stop waits for what the new leader makes of what this node has proposed.
const SETTLED_WITHIN: Duration = Duration::from_secs(3);
/// How long an orderly stop waits for requests under way.
const STOP_WITHIN: Duration = Duration::from_secs(10);
/// How long a stop waits for Raft, which may be waiting for a stalled disk.
const STALLED_STOP_WITHIN: Duration = Duration::from_millis(100);
/// Nodes of a region are near each other.
const NODE_CONNECTS_WITHIN: Duration = Duration::from_secs(1);
/// How long a stop waits for a collector to take the last telemetry.
const TELEMETRY_ENDS_WITHIN: Duration = Duration::from_secs(2);

/// Why a node did not start. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The configuration.
    #[error("invalid configuration: {0}")]
    Config(String),
    /// The data directory.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// What is in it.
    #[error("{}: {problem}", data.display())]
    Data {
        /// The directory.
        data: PathBuf,
        /// What is wrong and what to do.
        problem: String,
    },
    /// The address.
    #[error("cannot listen on {address}: {source}; is another node running there?")]
    Listen {
        /// Where.
        address: SocketAddr,
        /// Why not.
        source: std::io::Error,
    },
    /// The Raft group.
    #[error("the region's Raft group did not start: {0}")]
    Raft(String),
}

/// A node that was started, and how to stop it.
pub struct Running {
    node: Node,
    data: Data,
    address: SocketAddr,
    redis_address: Option<SocketAddr>,
    serving: tokio::task::JoinHandle<()>,
}

impl Running {
    /// Where it listens.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Where it speaks Redis' protocol, if it does.
    #[must_use]
    pub fn redis_address(&self) -> Option<SocketAddr> {
        self.redis_address
    }

    /// The node.
    #[must_use]
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// Returns a blocking function that ends all idle worker processes.
    pub fn worker_trimmer(&self) -> Box<dyn Fn() + Send> {
        self.data.worker_trimmer()
    }

    /// Whether only what was granted may be done.
    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.data.access().is_closed()
    }

    /// Makes or replaces a user whoever else may, and answers with its one token.
    ///
    /// # Errors
    /// When the region takes no writes, or the store knows no users yet.
    pub async fn appoint(
        &self,
        name: &str,
        spec: atoll_api::access::UserSpec,
    ) -> Result<String, String> {
        let token = Box::pin(self.data.appoint(name, spec)).await;
        token
            .map(|new| new.token)
            .map_err(|error| error.to_string())
    }

    /// Waits until the node has failed: its storage cannot be written any more. Never returns otherwise.
    pub async fn failed(&self) -> String {
        self.node.0.raft().published.failure().await.to_owned()
    }

    /// Stops as [`Running::stop`] does, once it is `forgotten`: until nobody is sent here any more, whoever comes is
    /// answered. Another node leads as soon as possible, and `/readyz` says at once that this one stops.
    pub async fn leave(self, forgotten: impl Future<Output = ()>) {
        tokio::join!(self.hand_over(), forgotten);
        self.stop().await;
    }

    /// Stops in order: no new requests, those under way are answered, the state is flushed.
    pub async fn stop(self) {
        let inner = &self.node.0;
        // The node that leads next may be about to stop, too.
        inner.backups().archive_at_stop().await;
        self.hand_over().await;
        inner.host().draining.store(true, Ordering::Relaxed);
        inner.host().closing.cancel();
        let _ = tokio::time::timeout(STOP_WITHIN, self.serving).await;
        inner.backups().archive_at_stop().await;
        inner.host().tasks.token.cancel();
        inner.host().tasks.tracker.close();
        // Stall detection has ended with the other background tasks, but the final flush can hang too.
        tokio::select! {
            biased;
            () = Box::pin(close_storage(inner)) => {}
            () = inner.raft().group.disk().stalled() => {
                tracing::warn!("the disk is stalled; the log will be replayed at the next start");
                let _ = tokio::time::timeout(STALLED_STOP_WITHIN, inner.raft().group.stop()).await;
            }
            () = Box::pin(raft::stall::run(inner.raft().group.clone())) => {}
        }
        let metrics = Arc::clone(&inner.host().metrics);
        let ended = inner
            .host()
            .surroundings
            .work
            .run(move || metrics.shutdown());
        let _ = tokio::time::timeout(TELEMETRY_ENDS_WITHIN, ended).await;
    }

    /// Sends clients elsewhere and has another node lead, while this one still answers: what is under way ends, what
    /// comes is handed on.
    async fn hand_over(&self) {
        let inner = &self.node.0;
        inner.host().leaving.store(true, Ordering::Relaxed);
        if inner.raft().group.hand_over().await {
            // And what this node has proposed is known once it hears from the new leader, which calls this one.
            let _ = tokio::time::timeout(SETTLED_WITHIN, inner.raft().proposer.settled()).await;
        }
    }
}

impl Node {
    /// Starts a node: opens its data, applies what was logged and not flushed, serves.
    ///
    /// # Errors
    /// [`StartError`].
    pub async fn start(config: NodeConfig) -> Result<Running, StartError> {
        Node::start_in(config, Surroundings::default()).await
    }

    /// Starts a node in other surroundings than the machine's.
    ///
    /// # Errors
    /// [`StartError`].
    pub async fn start_in(
        config: NodeConfig,
        surroundings: Surroundings,
    ) -> Result<Running, StartError> {
        config.check().map_err(StartError::Config)?;
        let listener = listen(&surroundings, config.listen).await?;
        Node::start_with(config, surroundings, listener).await
    }

    /// Starts a node on a socket that listens already.
    ///
    /// # Errors
    /// [`StartError`].
    pub async fn start_on(
        config: NodeConfig,
        listener: TcpListener,
    ) -> Result<Running, StartError> {
        config.check().map_err(StartError::Config)?;
        Node::start_with(config, Surroundings::default(), Listener::Tcp(listener)).await
    }

    /// Boxed, or every crate that starts a node compiles all that the node awaits once more: minutes for each test.
    #[inline(never)]
    fn start_with(
        config: NodeConfig,
        surroundings: Surroundings,
        listener: Listener,
    ) -> BoxFuture<'static, Result<Running, StartError>> {
        Box::pin(Node::assemble(config, surroundings, listener))
    }

    async fn assemble(
        config: NodeConfig,
        surroundings: Surroundings,
        listener: Listener,
    ) -> Result<Running, StartError> {
        let metrics = atoll_node_host::config::metrics(&config, &surroundings, |name| {
            std::env::var(name).ok()
        });
        let metrics = Arc::new(metrics.map_err(|bad| StartError::Config(bad.to_string()))?);
        let declared = config.declared_collections().map_err(StartError::Config)?;
        let specs: Vec<_> = declared.into_iter().flatten().map(Into::into).collect();
        functions::check(config.functions, &specs).map_err(StartError::Config)?;
        let tls = NodeTls::read(&config, &metrics).map_err(StartError::Config)?;
        let address = listener.address(config.listen);
        let address = address.map_err(|source| StartError::Listen {
            address: config.listen,
            source,
        })?;
        let plan = sizing::memory_plan(&config, &surroundings).map_err(StartError::Config)?;
        let memory = MemoryBudget::new(plan);
        let (engine, set_aside) =
            Box::pin(open_engine(&config, &memory, &surroundings, tls.as_ref())).await?;
        raft::spool::clear(&config.data);
        restore::scratch::clear(&config.data);
        let for_nodes = match config.node.as_ref().and_then(|node| node.listen) {
            Some(address) => Some(listen(&surroundings, address).await?),
            None => None,
        };
        let (mut for_redis, mut redis_address) = (None, None);
        if let Some(redis) = &config.redis {
            let listener = listen(&surroundings, redis.listen).await?;
            redis_address = listener.address(redis.listen).ok();
            let options = RedisOptions::from_variables(|name| surroundings.variable(name));
            for_redis = Some((listener, options.map_err(StartError::Config)?));
        }
        let region = RegionName::from(config.region_name().map_err(StartError::Config)?);
        let to_region = tls::dialer(tls.as_ref(), &surroundings.network, &region);
        let doors = doors(&config, tls.as_ref(), for_nodes.is_none());
        let met_at = Entrances {
            clients: for_nodes.is_some().then_some((&listener, &doors.clients)),
            nodes: match &for_nodes {
                Some(nodes) => (nodes, &doors.nodes),
                None => (&listener, &doors.clients),
            },
        };
        let unusable = |problem| StartError::Data {
            data: config.data.clone(),
            problem,
        };
        let clock = clock(&config, &surroundings);
        NodeLevels::mark_if_new(&engine, &clock).map_err(unusable)?;
        let formed = formation::form(&config, &engine, to_region.clone(), &met_at)
            .await
            .map_err(unusable)?;
        let disk = DiskHealth::new(surroundings.work);
        let engine = cached(guarded(engine, &disk), memory.plan().record_cache_bytes());
        let mut region = open_region(&config, engine)?;
        region.set_memory(memory.capacity(Pool::Apply));
        let identity = region.identity().clone();
        let engine = Arc::clone(region.engine());
        let published = Arc::new(Published::new(&region, Arc::clone(&metrics)).within(&memory));
        if surroundings.engine.is_none() {
            let marker = Box::pin(crate::crash_loop::check(&config, &met_at)).await;
            let _ = published.crash_marker.set(marker);
        }
        published.set_salvaging(set_aside.iter().any(|aside| aside.spare == Spare::Regions));
        let region_nodes = NodeClient::new(to_region.clone(), NODE_CONNECTS_WITHIN);
        // Of its own connections: what clients ask, and do not read, holds up none of Raft's messages.
        let raft_client = NodeClient::new(to_region, NODE_CONNECTS_WITHIN);
        let levels = NodeLevels::open(&engine, clock.clone(), Arc::clone(&published), disk.clone())
            .map_err(unusable)?;
        let starting = Group::start(
            region,
            Arc::clone(&published),
            formed.record.id,
            formed.record.founders.clone(),
            Network::new(
                raft_client,
                identity.clone(),
                config.reach(),
                tls.clone(),
                levels,
                disk,
                memory.clone(),
            )
            .spooling_in(&config.data),
            config
                .testing
                .as_ref()
                .and_then(|testing| testing.commands_kept),
            surroundings.work,
        );
        let started = match surroundings.work {
            Work::Threads => Box::pin(met_at.answer_during(starting)).await,
            Work::InLine { .. } => starting.await,
        };
        let group = started.map_err(StartError::Raft)?;
        let host = Host::new(config, surroundings, clock, tls, metrics, memory);
        let (raft, waiting) = RaftNode::new(
            &host,
            identity,
            formed.me,
            published,
            engine,
            group.clone(),
            region_nodes,
        );
        let inner = LocalRegion::new(host, raft).map_err(StartError::Config)?;
        let node = Node(Arc::clone(&inner));
        node.observe();
        let mut told = None;
        // A restore takes long, and the node says meanwhile how far it is.
        if group.leads_alone() && !inner.raft().awaits_restore() {
            let joins = Box::pin(met_at.turn_away_until(inner.members().joins())).await;
            let found = told.insert(inner.catalog_digest());
            let telling = Box::pin(met_at.turn_away_until(inner.tell_the_log(joins, found))).await;
            telling.map_err(StartError::Raft)?;
            // A new store of one node has its level before its first write.
            Box::pin(inner.raise_level_if_due()).await;
        }
        inner.begin_chores(Begun {
            waiting,
            told,
            others: formed.ask,
            set_aside,
        });
        let data = Data::new(Arc::clone(&inner));
        inner.chore("keep-access", data.clone().keep_access());
        data.start_escrow_tasks();
        if inner.host().surroundings.engine.is_none() {
            let export = atoll_node_v1::expiry_export::run(Arc::clone(&inner));
            inner.chore("export-expiring", export);
        }
        let serving = serve(&node, data.clone(), doors, listener, for_nodes, for_redis);
        Ok(Running {
            node,
            data,
            address,
            redis_address,
            serving,
        })
    }

    fn observe(&self) {
        let weak = Arc::downgrade(&self.0);
        self.0.metrics().add_observer(Arc::new(move |gauges| {
            if let Some(inner) = weak.upgrade() {
                *gauges = inner.gauges();
                gauges.is_closed = inner.raft().published.users.status.borrow().closed;
            }
        }));
    }
}

/// Waits for the background tasks, stops Raft and flushes the state.
async fn close_storage(inner: &LocalRegion) {
    let _ = tokio::time::timeout(STOP_WITHIN, inner.host().tasks.tracker.wait()).await;
    inner.raft().group.stop().await;
    let engine = Arc::clone(&inner.raft().engine);
    match inner
        .host()
        .surroundings
        .work
        .run(move || engine.flush())
        .await
    {
        Ok(Ok(())) => {}
        Ok(Err(error)) => {
            tracing::warn!(%error, "the final flush failed; the log will be replayed at the next start");
        }
        Err(error) => tracing::warn!(%error, "the final flush did not finish"),
    }
}

async fn listen(surroundings: &Surroundings, address: SocketAddr) -> Result<Listener, StartError> {
    let bound = surroundings.bind(address).await;
    bound.map_err(|source| StartError::Listen { address, source })
}

/// What the listeners demand.
struct Doors {
    clients: Door,
    nodes: Door,
}

fn doors(config: &NodeConfig, tls: Option<&NodeTls>, is_shared: bool) -> Doors {
    let Some(tls) = tls else {
        return Doors {
            clients: Door::Open {
                takes_region_nodes: is_shared,
            },
            nodes: Door::Open {
                takes_region_nodes: true,
            },
        };
    };
    let is_plain = config.tls.as_ref().is_some_and(|tls| tls.plain_clients);
    Doors {
        clients: if is_plain {
            Door::PlainClients
        } else {
            Door::Clients(tls.clone())
        },
        nodes: Door::Nodes(tls.clone()),
    }
}

/// Serves clients, and nodes, on one listener or on two, until the node closes.
fn serve(
    node: &Node,
    data: Data,
    doors: Doors,
    listener: Listener,
    for_nodes: Option<Listener>,
    for_redis: Option<(Listener, RedisOptions)>,
) -> tokio::task::JoinHandle<()> {
    let protocols = Protocols::new(&node.0, data, Bounds::of(node.config()));
    let serve = |entrance| {
        http::serve(
            protocols.http.clone(),
            entrance,
            node.0.host().closing.clone(),
        )
    };
    let redis = for_redis
        .zip(node.config().redis.as_ref())
        .map(|((listener, options), config)| {
            let redis = Redis::new(
                protocols.http.data(),
                config,
                options,
                doors.clients.clone(),
                node.0.host().closing.clone(),
            );
            redis.serve(listener, protocols.http.places())
        });
    let clients = serve(protocols.at(listener, doors.clients, false));
    let region_nodes = for_nodes.map(|listener| serve(protocols.at(listener, doors.nodes, true)));
    tokio::spawn(async move {
        match region_nodes {
            Some(region_nodes) => drop(tokio::join!(clients, region_nodes)),
            None => clients.await,
        }
        if let Some(redis) = redis {
            let _ = redis.await;
        }
    })
}

fn clock(config: &NodeConfig, surroundings: &Surroundings) -> Clock {
    let shift_ms = config
        .testing
        .as_ref()
        .map_or(0, |testing| testing.clock_shift_ms);
    let tolerance = config.objectives.max_clock_skew.as_duration();
    Clock::new(surroundings.wall_ms, shift_ms, tolerance)
}

async fn open_engine(
    config: &NodeConfig,
    memory: &MemoryBudget,
    surroundings: &Surroundings,
    tls: Option<&NodeTls>,
) -> Result<(Arc<dyn Engine>, Vec<SetAside>), StartError> {
    if let Some(engine) = &surroundings.engine {
        return Ok((Arc::clone(engine), Vec::new()));
    }
    let settings = sizing::settings(config, memory.plan()).map_err(StartError::Config)?;
    let failed = |error: std::io::Error| StartError::Data {
        data: config.data.clone(),
        problem: error.to_string(),
    };
    let dialer_to = |region: &atoll_core::RegionName| {
        tls::dialer(tls, &surroundings.network, &region.clone().into())
    };
    // Opening may be what finds the damage. A directory that is refused for another reason is not touched.
    let mut opened = RocksEngine::open(&config.data, &settings);
    if matches!(opened, Ok(_) | Err(OpenError::Engine(_)))
        && recovery::damage::set_aside_if_damaged(config, dialer_to)
            .await
            .map_err(failed)?
    {
        drop(opened);
        opened = RocksEngine::open(&config.data, &settings);
    }
    Ok((
        Arc::new(opened?),
        damage::waiting(&config.data).map_err(failed)?,
    ))
}

/// Opens the state of a formed directory, if it is the configuration's.
fn open_region(config: &NodeConfig, engine: Arc<dyn Engine>) -> Result<Region, StartError> {
    let data = |problem: String| StartError::Data {
        data: config.data.clone(),
        problem,
    };
    let store_error = |error: StoreError| data(error.to_string());
    let store = config.store_id().map_err(StartError::Config)?;
    let name = config.region_name().map_err(StartError::Config)?;
    match Region::identity_in(&*engine).map_err(store_error)? {
        Some(found) if found.store != store => {
            let problem = format!(
                "contains data of store {}, but the configuration specifies {store}; check store.id and data",
                found.store
            );
            return Err(data(problem));
        }
        Some(found) if found.region != name => {
            let problem = format!(
                "contains data of region {}, but the configuration specifies {name}; check region and data",
                found.region
            );
            return Err(data(problem));
        }
        Some(_) | None => {}
    }
    let region = Region::open(engine).map_err(store_error)?;
    region.ok_or_else(|| {
        data("was initialized but is empty again; check whether another process is writing to the directory".into())
    })
}
