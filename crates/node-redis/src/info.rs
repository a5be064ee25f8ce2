//! `INFO`, with the fields that monitoring tools read. A field that the node cannot measure is omitted.

use std::time::Duration;

use bytes::Bytes;

use atoll_core::permission::Verb;
use atoll_core::types::mixed::Reply;
use atoll_node_host::telemetry::process;

use crate::Redis;
use crate::about::VERSION;
use crate::client::Client;
use crate::refusals::lower;

const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(200);
const SECTIONS: [&str; 11] = [
    "Server",
    "Clients",
    "Memory",
    "Persistence",
    "Stats",
    "Replication",
    "CPU",
    "Commandstats",
    "Cluster",
    "Keyspace",
    "Atoll",
];

pub(crate) async fn info(client: &Client, asked: &[Bytes]) -> Reply {
    let asks = |name: &str| {
        asked
            .iter()
            .any(|word| lower(word).eq_ignore_ascii_case(name))
    };
    let (redis, mut sections) = (&client.redis, Vec::new());
    for title in SECTIONS {
        let is_default = title != "Commandstats" && (asked.is_empty() || asks("default"));
        if !(is_default || asks(title) || asks("all") || asks("everything")) {
            continue;
        }
        let lines = match title {
            "Server" => server(redis),
            "Clients" => format!(
                "connected_clients:{}\nblocked_clients:{}\nmaxclients:{}\n",
                redis.connections.len(),
                redis.blocked.len(),
                redis.data.connections_max()
            ),
            "Memory" => memory(redis),
            "Persistence" => {
                "loading:0\nrdb_bgsave_in_progress:0\naof_enabled:1\naof_rewrite_in_progress:0\n"
                    .to_owned()
            }
            "Stats" => stats(client),
            "Replication" => "role:master\nconnected_slaves:0\n".to_owned(),
            "CPU" => process::cpu_time()
                .map(|[user, system]| {
                    format!("used_cpu_sys:{system:.6}\nused_cpu_user:{user:.6}\n")
                })
                .unwrap_or_default(),
            "Commandstats" => redis.statistics.command_lines(),
            "Cluster" => "cluster_enabled:0\n".to_owned(),
            "Keyspace" => Box::pin(keyspace(client)).await,
            _ => of_region(client),
        };
        sections.push(format!("# {title}\n{lines}"));
    }
    sections.join("\n").replace('\n', "\r\n").into()
}

fn server(redis: &Redis) -> String {
    let seconds = redis.started.elapsed().as_secs();
    format!(
        "redis_version:{VERSION}\nredis_mode:standalone\nos:{}\narch_bits:{}\nprocess_id:{}\ntcp_port:{}\n\
         uptime_in_seconds:{seconds}\nuptime_in_days:{}\nserver_name:atoll\natoll_version:{}\n",
        std::env::consts::OS,
        usize::BITS,
        std::process::id(),
        redis.port,
        seconds / 86_400,
        env!("CARGO_PKG_VERSION")
    )
}

fn memory(redis: &Redis) -> String {
    let used = process::memory_bytes().map(|bytes| {
        let mebibytes = bytes as f64 / 1_048_576.0;
        format!("used_memory:{bytes}\nused_memory_human:{mebibytes:.2}M\nused_memory_rss:{bytes}\n")
    });
    format!(
        "{}maxmemory:0\nmaxmemory_policy:noeviction\nnumber_of_cached_scripts:{}\n",
        used.unwrap_or_default(),
        redis.scripts.count()
    )
}

fn stats(client: &Client) -> String {
    let (counters, audience) = (
        &client.redis.statistics,
        client.check_channels(Verb::Read, b"").ok(),
    );
    let topics = |is_pattern| {
        audience.map_or(0, |audience| {
            client
                .redis
                .channels
                .census()
                .names(is_pattern, audience)
                .count() as u64
        })
    };
    let fields = [
        ("total_connections_received", counters.accepted.get()),
        ("total_commands_processed", counters.command_count()),
        ("total_net_input_bytes", counters.traffic.input_bytes.get()),
        (
            "total_net_output_bytes",
            counters.traffic.output_bytes.get(),
        ),
        ("rejected_connections", counters.rejected.get()),
        ("expired_keys", client.data.collected_keys()),
        ("evicted_keys", 0),
        ("keyspace_hits", counters.hits.get()),
        ("keyspace_misses", counters.misses.get()),
        ("pubsub_channels", topics(false)),
        ("pubsub_patterns", topics(true)),
        ("total_error_replies", counters.errors.get()),
    ];
    fields
        .map(|(name, value)| format!("{name}:{value}\n"))
        .concat()
}

/// Lists the databases that the client may read. A node without a leader reports its local data.
async fn keyspace(client: &Client) -> String {
    let _ = tokio::time::timeout(CATCH_UP_TIMEOUT, client.catch_up()).await;
    let (redis, mut lines) = (&client.redis, String::new());
    let expiring = redis.statistics.expiring(&redis.data).await;
    for (number, scope) in redis.databases.iter().enumerate() {
        if let Ok(Reply::Integer(keys @ 1..)) = client.ask(scope, vec!["dbsize".into()]).await {
            let found = expiring.get(&scope.database).copied().unwrap_or_default();
            let mean_ms = found.total_ttl_ms / u128::from(found.count.max(1));
            let expires = found.count.min(keys.unsigned_abs());
            lines += &format!("db{number}:keys={keys},expires={expires},avg_ttl={mean_ms}\n");
        }
    }
    lines
}

fn of_region(client: &Client) -> String {
    let mut lines = format!("region:{}\n", client.data.identity().region);
    if let Ok(health) = client.data.health() {
        for link in health.links {
            let state = format!("{:?}", link.state).to_lowercase();
            lines += &format!(
                "link_{}:state={state},lag_seconds={:.3},entries={}\n",
                link.from, link.lag_seconds, link.lag_entries
            );
        }
        lines += &format!(
            "conflicts_total:{}\nconflicts_open:{}\n",
            health.ledger_rows, health.open_conflicts
        );
    }
    lines
}
