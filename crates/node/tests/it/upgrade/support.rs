//! The fixtures, and a store of two regions that starts empty or from them.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use atoll_api::http::LevelStatus;
use atoll_node::{Node, NodeConfig, Running};
use atoll_store::engine::{Engine, RocksEngine, Settings};
use atoll_testkit::{Port, copy_directory};
use tempfile::TempDir;

pub(crate) const REGIONS: [&str; 2] = ["eu", "us"];
/// A day after the fixtures were made. By the real clock their ledger rows would age, and be dropped.
const A_DAY_LATER_MS: i64 = 1_798_247_600_000;

pub(crate) fn fixture(name: &str) -> PathBuf {
    std::path::absolute("tests/released/33ac2a2")
        .unwrap()
        .join(name)
}

pub(crate) struct Store {
    root: TempDir,
    ports: [Port; 2],
    clock_shift_ms: i64,
}

impl Store {
    pub(crate) fn empty() -> Store {
        Store {
            root: tempfile::tempdir().unwrap(),
            ports: REGIONS.map(|_| Port::take()),
            clock_shift_ms: 0,
        }
    }

    pub(crate) fn of_the_first_release() -> Store {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap();
        let store = Store {
            clock_shift_ms: A_DAY_LATER_MS - i64::try_from(now.as_millis()).unwrap(),
            ..Store::empty()
        };
        for region in REGIONS {
            copy_directory(&fixture(region), &store.data(region)).unwrap();
        }
        store
    }

    pub(crate) async fn start(&self, region: &str) -> Running {
        let (me, peer) = if region == REGIONS[0] { (0, 1) } else { (1, 0) };
        let address = |at: usize| self.ports[at].address;
        let config = serde_json::json!({
            "store": {"name": "shop", "id": "00000000000000aa"},
            "region": region,
            "listen": address(me),
            "data": self.data(region),
            "peers": [{"region": REGIONS[peer], "endpoint": format!("http://{}", address(peer))}],
            "topology": {"type": "AllToAll", "regions": REGIONS},
            "testing": {"clockShiftMs": self.clock_shift_ms},
        });
        let config = NodeConfig::from_yaml("node.yaml", &config.to_string()).unwrap();
        crate::support::await_unlocked(&config.data).await;
        Box::pin(Node::start(config)).await.unwrap()
    }

    pub(crate) fn engine(&self, region: &str) -> Arc<dyn Engine> {
        Arc::new(RocksEngine::open(&self.data(region), &Settings::default()).unwrap())
    }

    pub(crate) fn format(&self, region: &str) -> String {
        let text = fs::read_to_string(self.data(region).join("FORMAT")).unwrap();
        text.lines().nth(1).unwrap().to_owned()
    }

    fn data(&self, region: &str) -> PathBuf {
        self.root.path().join(region)
    }
}

pub(crate) fn level(running: &Running) -> LevelStatus {
    running.node().status().level.unwrap()
}

pub(crate) async fn until(running: &Running, is_so: impl Fn(LevelStatus) -> bool) {
    for _ in 0..1200 {
        if is_so(level(running)) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("it stays at {:?}", level(running));
}
