//! Redis' protocol. See docs/develop/redis.md.
//!
//! | file | does |
//! |---|---|
//! | this one | accepts connections |
//! | [`connection`] | takes one client's commands from its [`socket`] and [`parser`], and queues its [`output`], within [`memory`] |
//! | [`pipeline`], [`transaction`], [`blocking`] | commands on keys: in a row, in `MULTI`, and [`pops`] that wait in [`lines`] |
//! | [`sharing`] | makes one entry of the writes of several clients |
//! | [`scripts`] | keeps scripts, and commits what [`lua`] makes of them |
//! | [`subscribing`] | a client's part in [`channels`] |
//! | [`client`], [`about`], [`info`], [`statistics`] | who asks, and what the node says of itself |
//! | [`session`] | session guarantees and `WAIT` |
//! | [`requeue`] | puts back what was [`popped`] for a client that cannot receive it |
//! | [`notifications`] | keyspace notifications, derived from [`probes`] |
//! | [`gossip`] | exchanges ephemeral messages with other nodes |
//! | [`options`] | settings from environment variables |
//! | [`refusals`] | every error in Redis' words |
//! | [`telemetry`] | error codes for metrics and spans |

mod about;
mod blocking;
mod channels;
mod client;
mod connection;
mod gossip;
mod info;
mod lines;
mod lua;
mod memory;
mod notifications;
mod options;
mod output;
mod parser;
mod pipeline;
mod popped;
mod pops;
mod probes;
mod refusals;
mod requeue;
mod scripts;
mod session;
mod sharing;
mod socket;
mod statistics;
mod subscribing;
mod telemetry;
mod transaction;

use std::future::poll_fn;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::io::AsyncWriteExt as _;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use atoll_api::node_config::RedisConfig;
use atoll_core::types::mixed::Scope;
use atoll_node_access::Door;
use atoll_node_data::Data;
use atoll_node_host::surroundings::{Listener, Work};

use self::connection::Connection;
pub use self::lua::PROGRAM;
pub use self::options::Options;

const HANDSHAKE_WITHIN: Duration = Duration::from_secs(10);
/// How long commands under way may take once the node is about to stop.
const STOP_WITHIN: Duration = Duration::from_secs(8);
/// After the system refused to give a connection, such as for want of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
const TOO_MANY: &[u8] =
    b"-ERR max number of clients reached; raise limits.connections, or use another node\r\n";

/// What all Redis clients of a node share.
pub struct Redis {
    data: Data,
    door: Door,
    /// By the number that `SELECT` takes.
    databases: Vec<Arc<Scope>>,
    stopping: CancellationToken,
    connections: TaskTracker,
    blocked: TaskTracker,
    sharing: sharing::Sharing,
    pops: pops::Pops,
    channels: channels::Channels,
    scripts: scripts::Scripts,
    settings: about::Settings,
    notifications: notifications::setting::Setting,
    options: Options,
    requeue: requeue::Requeue,
    statistics: statistics::Statistics,
    started: Instant,
    port: u16,
}

impl Redis {
    /// It serves until `stopping` is cancelled. The configuration must have been checked.
    pub fn new(
        data: &Data,
        config: &RedisConfig,
        options: Options,
        door: Door,
        stopping: CancellationToken,
    ) -> Arc<Redis> {
        let redis = Arc::new(Redis {
            data: data.anonymous(),
            door,
            databases: config.scopes().map(Arc::new).collect(),
            stopping,
            connections: TaskTracker::new(),
            blocked: TaskTracker::new(),
            sharing: sharing::Sharing::default(),
            pops: pops::Pops::default(),
            channels: channels::Channels::new(data.memory()),
            scripts: scripts::Scripts::new(data.memory()),
            settings: about::Settings::default(),
            notifications: notifications::setting::Setting::new(options.events),
            options,
            requeue: requeue::Requeue::default(),
            statistics: statistics::Statistics::new(),
            started: Instant::now(),
            port: config.listen.port(),
        });
        data.set_script_runner(Arc::<Redis>::downgrade(&redis));
        data.set_apply_observer(Arc::<Redis>::downgrade(&redis));
        let connections = redis.connections.clone();
        data.metrics().add_observer(Arc::new(move |gauges| {
            gauges.redis_connections = connections.len() as u64;
        }));
        redis
    }

    /// Each connection takes one of `places`. In the end, commands under way are answered.
    pub fn serve(
        self: Arc<Self>,
        listener: Listener,
        places: Arc<Semaphore>,
    ) -> tokio::task::JoinHandle<()> {
        tokio::spawn(async move {
            let killed = CancellationToken::new();
            let serving = async {
                tokio::join!(
                    self.accept(listener, &places, &killed),
                    gossip::run(&self),
                    Box::pin(requeue::undo::run(&self)),
                    notifications::expired::watch(&self)
                )
            };
            self.stopping.run_until_cancelled(serving).await;
            self.connections.close();
            let _ = timeout(STOP_WITHIN, self.connections.wait()).await;
            killed.cancel();
        })
    }

    async fn accept(
        self: &Arc<Self>,
        listener: Listener,
        places: &Arc<Semaphore>,
        killed: &CancellationToken,
    ) {
        for id in 1..=usize::MAX {
            let Ok(mut stream) = listener.accept().await else {
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            };
            let Ok(place) = Arc::clone(places).try_acquire_owned() else {
                self.statistics.rejected.add(1);
                if self.door.is_plain() {
                    let _ = timeout(ACCEPT_PAUSE, stream.write_all(TOO_MANY)).await;
                }
                continue;
            };
            self.statistics.accepted.add(1);
            let redis = Arc::clone(self);
            self.connections
                .spawn(killed.child_token().run_until_cancelled_owned(async move {
                    let admitting = Box::pin(redis.door.admit_or_say(stream, refusals::NEEDS_TLS));
                    if let Ok(Some(guest)) = timeout(HANDSHAKE_WITHIN, admitting).await {
                        let slices = Arc::clone(redis.data.time_slices());
                        let serving = Box::pin(Connection::serve(redis, id, guest));
                        slices.run(serving).await;
                    }
                    drop(place);
                }));
        }
    }
}

/// Awaits commands that have `words` arguments. With very many, one step can take long enough to delay other clients.
async fn run_steps<F: Future + Unpin>(work: Work, words: usize, mut commands: F) -> F::Output {
    const SHORT_WORDS: usize = 16_384;
    poll_fn(|context| match words <= SHORT_WORDS {
        true => commands.poll_unpin(context),
        false => work.run_here(|| commands.poll_unpin(context)),
    })
    .await
}

fn locked<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex
        .lock()
        .unwrap_or_else(std::sync::PoisonError::into_inner)
}
