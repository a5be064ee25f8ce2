//! A node whose wall clock jumps refuses the very next write, and takes writes again when the time can be trusted.
#![allow(clippy::unwrap_used, reason = "a test may fail by panicking")]

use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt as _;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use atoll_api::http::{ClockState, RegionSettings};
use atoll_api::manifest::TimeSpan;
use atoll_core::{Level, MemberState};
use atoll_node::{Node, NodeConfig, Running, Surroundings};
use atoll_store::query;
use atoll_testkit::Port;
use serde_json::{Value, json};
use tempfile::TempDir;

const HOUR_MS: i64 = 3_600_000;

/// How far each node's clock is shifted; no two nodes share one.
static SHIFTS_MS: [AtomicI64; 12] = [const { AtomicI64::new(0) }; 12];

struct Region<const CLOCK: usize> {
    running: Running,
    _data: TempDir,
}

impl<const CLOCK: usize> Region<CLOCK> {
    async fn start(name: &str, listen: SocketAddr, peer: Option<(&str, SocketAddr)>) -> Self {
        let links = |peer: &str| ("links", json!([{"from": peer, "carries": "OwnEntries"}]));
        Self::start_linked(name, listen, peer, links).await
    }

    /// Only a topology lets regions go.
    async fn start_in_topology(name: &str, listen: SocketAddr, peer: (&str, SocketAddr)) -> Self {
        let topology = |_: &str| {
            (
                "topology",
                json!({"type": "AllToAll", "regions": ["eu", "us"]}),
            )
        };
        Self::start_linked(name, listen, Some(peer), topology).await
    }

    async fn start_linked(
        name: &str,
        listen: SocketAddr,
        peer: Option<(&str, SocketAddr)>,
        linking: fn(&str) -> (&'static str, serde_json::Value),
    ) -> Self {
        let data = tempfile::tempdir().unwrap();
        let mut config = json!({
            "store": {"name": "shop", "id": "00000000000000aa"},
            "region": name, "listen": listen, "data": data.path(),
            "collections": [{"name": "pages", "type": "Register"}],
        });
        if let Some((peer, address)) = peer {
            config["peers"] = json!([{"region": peer, "endpoint": format!("http://{address}")}]);
            let (setting, value) = linking(peer);
            config[setting] = value;
        }
        let config = NodeConfig::from_yaml("node.yaml", &config.to_string()).unwrap();
        let surroundings = Surroundings {
            wall_ms: Self::wall_ms,
            ..Surroundings::default()
        };
        let running = Box::pin(Node::start_in(config, surroundings))
            .await
            .unwrap();
        Region {
            running,
            _data: data,
        }
    }

    async fn restart_at(mut self, shift_ms: i64) -> Self {
        let node = self.running.node();
        let (config, surroundings) = (node.host().config.clone(), node.host().surroundings.clone());
        self.running.stop().await;
        crate::support::await_unlocked(&config.data).await;
        SHIFTS_MS[CLOCK].store(shift_ms, Ordering::SeqCst);
        self.running = Box::pin(Node::start_in(config, surroundings))
            .await
            .unwrap();
        self
    }

    /// Returns the HTTP status.
    async fn acquire(&self, lease: &str) -> u16 {
        let url = format!(
            "http://{}/v1/collections/pages/keys/{lease}",
            self.running.address()
        );
        let request = reqwest::Client::new()
            .put(url)
            .header("if-none-match", "*")
            .header("atoll-expires-after", "30m");
        request.json(&1).send().await.unwrap().status().as_u16()
    }

    /// Sends a request for a path below `keys`, and returns the HTTP status. With a TTL it is a PUT, and otherwise a DELETE.
    async fn send(&self, path: &str, ttl: Option<&str>) -> u16 {
        let url = format!(
            "http://{}/v1/collections/pages/keys{path}",
            self.running.address()
        );
        let client = reqwest::Client::new();
        let request = match ttl {
            Some(ttl) => client.put(url).header("atoll-expires-after", ttl).json(&1),
            None => client.delete(url),
        };
        request.send().await.unwrap().status().as_u16()
    }

    /// Whether the key is stored with a TTL, expired or not.
    fn stores_ttl(&self, key: &str) -> bool {
        let root = query::root(
            &*self.running.node().raft().engine,
            &"pages".parse().unwrap(),
            &key.parse().unwrap(),
        );
        atoll_core::expiry::of_key(&root.unwrap()).is_some()
    }

    fn wall_ms() -> u64 {
        let shift_ms = SHIFTS_MS[CLOCK].load(Ordering::SeqCst);
        (Surroundings::default().wall_ms)().saturating_add_signed(shift_ms)
    }

    /// Shifts the clock and writes; answers the reason of a refusal.
    async fn write_at(&self, shift_ms: i64) -> Option<String> {
        SHIFTS_MS[CLOCK].store(shift_ms, Ordering::SeqCst);
        let url = format!(
            "http://{}/v1/collections/pages/keys/k",
            self.running.address()
        );
        let answer = reqwest::Client::new().put(url).json(&1).send().await;
        let answer: Value = answer.unwrap().json().await.unwrap();
        answer["reason"].as_str().map(str::to_owned)
    }

    /// Waits for less than a region does whose new time nobody confirms.
    async fn clock_becomes(&self, state: ClockState) {
        for _ in 0..600 {
            if self.running.node().status().clock.state == state {
                return;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        panic!("never {state:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_region_that_is_cut_off_refuses_writes_until_its_clock_is_back() {
    let (here, nobody) = (Port::take(), Port::take());
    let eu = Region::<0>::start("eu", here.address, Some(("us", nobody.address))).await;
    for shift_ms in [HOUR_MS, -HOUR_MS] {
        assert_eq!(eu.write_at(shift_ms).await.unwrap(), "ClockSkew");
        assert!(eu.running.node().status().clock.offset_seconds["eu"].abs() > 3590.0);
        assert_eq!(eu.write_at(0).await, None);
    }
    eu.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_clock_that_jumps_ahead_expires_nothing() {
    let (here, there) = (Port::take(), Port::take());
    let eu = Region::<4>::start("eu", here.address, Some(("us", there.address))).await;
    let us = Region::<5>::start("us", there.address, Some(("eu", here.address))).await;
    let url = format!(
        "http://{}/v1/collections/pages/keys/k",
        eu.running.address()
    );
    for _ in 0..600 {
        let put = reqwest::Client::new()
            .put(&url)
            .header("atoll-expires-after", "30m")
            .json(&1)
            .send()
            .await;
        if put.unwrap().status().is_success() {
            break;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    for shift_ms in [HOUR_MS, 0] {
        SHIFTS_MS[4].store(shift_ms, Ordering::SeqCst);
        // Long enough for a sweep, if there were one.
        for _ in 0..30 {
            assert_eq!(reqwest::get(&url).await.unwrap().status(), 200);
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
    tokio::join!(eu.running.stop(), us.running.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_clock_that_jumps_ahead_drops_no_entry_and_lets_no_region_go() {
    /// Longer than the pause between two truncations, and than a region listens before it lets another go.
    const LOOKED_AT_WITHIN: Duration = Duration::from_secs(12);
    let (here, there) = (Port::take(), Port::take());
    let eu = Region::<6>::start_in_topology("eu", here.address, ("us", there.address)).await;
    let us = Region::<7>::start_in_topology("us", there.address, ("eu", here.address)).await;
    let (node, mut settings) = (eu.running.node(), RegionSettings::default());
    (settings.changes, settings.max_age) = (
        Some(TimeSpan::from_secs(600)),
        Some(TimeSpan::from_secs(1800)),
    );
    node.set_settings(&settings).unwrap();
    eu.clock_becomes(ClockState::Good).await;
    tokio::time::sleep(LOOKED_AT_WITHIN).await;
    us.running.stop().await;
    SHIFTS_MS[6].store(HOUR_MS, Ordering::SeqCst);
    tokio::time::sleep(LOOKED_AT_WITHIN).await;
    let states = Vec::from_iter(node.catalog().regions.members().map(|member| member.state));
    let entries = node.status().log.unwrap().entries;
    assert_eq!(
        (states, entries),
        (vec![MemberState::Active; 2], node.vector().total())
    );
    eu.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lone_region_goes_on_with_the_new_time() {
    let here = Port::take();
    let eu = Region::<1>::start("eu", here.address, None).await;
    assert_eq!(eu.write_at(HOUR_MS).await.unwrap(), "ClockSkew");
    eu.clock_becomes(ClockState::Unknown).await;
    assert_eq!(eu.write_at(HOUR_MS).await, None);
    eu.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_time_is_taken_once_another_region_has_it_too() {
    let (at_eu, at_us) = (Port::take(), Port::take());
    let eu = Region::<2>::start("eu", at_eu.address, Some(("us", at_us.address))).await;
    let us = Region::<3>::start("us", at_us.address, Some(("eu", at_eu.address))).await;
    eu.clock_becomes(ClockState::Good).await;
    assert_eq!(
        eu.write_at(HOUR_MS).await.unwrap(),
        "ClockSkew",
        "us agreed with the old time"
    );
    us.write_at(HOUR_MS).await;
    eu.clock_becomes(ClockState::Good).await;
    assert_eq!(eu.write_at(HOUR_MS).await, None);
    tokio::join!(eu.running.stop(), us.running.stop());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_partitioned_region_that_restarts_with_its_clock_ahead_keeps_leases() {
    let (at_eu, at_us) = (Port::take(), Port::take());
    let mut eu = Region::<8>::start("eu", at_eu.address, Some(("us", at_us.address))).await;
    let us = Region::<9>::start("us", at_us.address, Some(("eu", at_eu.address))).await;
    assert_eq!(us.acquire("held").await, 200);
    eu.running
        .node()
        .raft()
        .reach(&us.running.node().vector(), Duration::from_secs(30))
        .await
        .unwrap();
    wait_until(|| eu.running.node().catalog().level >= Level::EXPIRED_DELETES).await;
    us.running.stop().await;
    // The second restart finds timestamps of the wrong clock in the log.
    for free in ["first", "second"] {
        eu = Box::pin(eu.restart_at(HOUR_MS)).await;
        assert_eq!(eu.acquire("held").await, 503);
        assert_eq!(eu.acquire(free).await, 200);
    }
    assert_eq!(eu.send("/brief", Some("1s")).await, 200);
    let clock = eu.running.node().host().clock.clone();
    let expired_ms = clock.wall_ms() + 1100;
    wait_until(|| clock.wall_ms() > expired_ms).await;
    assert_eq!(eu.send("/brief", None).await, 404);
    assert_eq!(eu.send("/second", None).await, 200);
    let eu = Box::pin(eu.restart_at(0)).await;
    assert_eq!(eu.acquire("held").await, 412);
    assert!(!eu.stores_ttl("brief"));
    eu.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_node_that_restarts_with_its_clock_ahead_exports_its_leases() {
    let here = Port::take();
    let eu = Region::<10>::start("eu", here.address, None).await;
    assert_eq!(eu.acquire("held").await, 200);
    assert_eq!(eu.write_at(0).await, None);
    let node = eu.running.node();
    node.host()
        .clock
        .with_floor(|floor, now| floor.raise(now.wall_ms, now));
    node.raft().group.levels().clocks.save_floor().unwrap();
    let exports = node.host().config.data.join("expiring");
    for old in 5..10 {
        std::fs::create_dir_all(exports.join(old.to_string())).unwrap();
    }

    let eu = Box::pin(eu.restart_at(HOUR_MS)).await;
    wait_until(|| !exports.join("5").exists()).await;
    assert_eq!(exports.join("10").metadata().unwrap().mode() & 0o077, 0);
    let file = std::fs::read(exports.join("10/pages.ndjson")).unwrap();
    let only: Value = serde_json::from_slice(&file).unwrap();
    assert_eq!((&only["key"], &only["value"]), (&json!("held"), &json!(1)));
    assert!(only["expiresAt"].is_string() && exports.join("6").exists());
    eu.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_node_removes_a_deleted_key_that_its_clock_considers_expired() {
    let here = Port::take();
    let eu = Region::<11>::start("eu", here.address, None).await;
    for path in ["/a", "/b1", "/c"] {
        assert_eq!(eu.send(path, Some("50s")).await, 200);
    }
    let node = eu.running.node();
    node.host()
        .clock
        .with_floor(|floor, now| floor.raise(now.wall_ms, now));
    node.raft().group.levels().clocks.save_floor().unwrap();

    let eu = Box::pin(eu.restart_at(51_000)).await;
    let node = eu.running.node();
    wait_until(|| {
        node.host().clock.estimate().is_confirmed && node.catalog().level >= Level::EXPIRED_DELETES
    })
    .await;
    assert_eq!(eu.send("/a", None).await, 404);
    assert_eq!(eu.send("?prefix=b", None).await, 200);
    assert_eq!(
        ["a", "b1", "c"].map(|key| eu.stores_ttl(key)),
        [false, false, true]
    );
    eu.running.stop().await;
}

async fn wait_until(holds: impl Fn() -> bool) {
    for _ in 0..1200 {
        if holds() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("the condition did not hold within a minute");
}
