//! The fixtures, and a store of two regions that starts empty or from them.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use atoll_api::http::LevelStatus;
use atoll_node::{Node, NodeConfig, Running};
use atoll_store::engine::{Engine, RocksEngine, Settings};
use atoll_testkit::{Port, copy_directory};
use tempfile::TempDir;

pub(crate) const REGIONS: [&str; 2] = ["eu", "us"];

pub(crate) fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/released/33ac2a2")
        .join(name)
}

pub(crate) struct Store {
    root: TempDir,
    ports: [Port; 2],
}

impl Store {
    pub(crate) fn empty() -> Store {
        Store {
            root: tempfile::tempdir().unwrap(),
            ports: REGIONS.map(|_| Port::take()),
        }
    }

    pub(crate) fn of_the_first_release() -> Store {
        let store = Store::empty();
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
        });
        let config = NodeConfig::from_yaml("node.yaml", &config.to_string()).unwrap();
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
