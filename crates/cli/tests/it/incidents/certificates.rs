//! Certificates that are nearly over, or of a CA that the others do not trust.

use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use atoll_testkit::Port;
use atoll_testkit::authority::{self, Authority, Issued, Leaf, STORE};
use serde_json::json;

use super::doctor::Doctor;
use super::plan;
use crate::support::store::Store;

/// Three regions with certificates of one CA.
struct Site {
    authority: Authority,
    store: Store,
    /// Where administrators come to.
    entrances: Vec<Port>,
}

impl Site {
    async fn start() -> Site {
        let authority = Authority::new("shop");
        let mut store = plan().start().await;
        let entrances: Vec<Port> = store.regions.iter().map(|_| Port::take()).collect();
        let addresses: Vec<(String, String)> = store
            .regions
            .iter()
            .zip(&entrances)
            .map(|(region, port)| (region.name.clone(), format!("https://{}", port.address)))
            .collect();
        for region in &mut store.regions {
            region.stop().await;
            region.lose_disk();
        }
        for (at, region) in store.regions.iter().enumerate() {
            let files = directory(&store, &region.name);
            std::fs::create_dir(&files).unwrap();
            let (name, node) = (&region.name, format!("{}-0", region.name));
            let issued = authority.issue(&Leaf::of(&authority::node(name, &node)));
            authority::write(&files, &authority.pem(), &issued);
            let peers = addresses.iter().filter(|(peer, _)| peer != name);
            let peers = peers.map(|(peer, at)| json!({"region": peer, "endpoint": at}));
            let peers: Vec<_> = peers.collect();
            region.reconfigure(|config| {
                config["store"]["id"] = json!(STORE.to_string());
                config["peers"] = json!(peers);
                config["node"] = json!({"name": node, "address": addresses[at].1, "listen": entrances[at].address.to_string()});
                config["tls"] = json!({
                    "certificate": files.join("tls.crt"), "key": files.join("tls.key"), "ca": files.join("ca.crt"),
                    "plainClients": true,
                });
            });
        }
        for region in &mut store.regions {
            region.start();
        }
        for region in &mut store.regions {
            region.ready().await;
        }
        Site {
            authority,
            store,
            entrances,
        }
    }

    /// Gives a region's node another certificate, which it reads by itself.
    fn give(&self, region: &str, ca: &str, issued: &Issued) {
        authority::write(&directory(&self.store, region), ca, issued);
    }

    fn doctor(&self) -> Doctor {
        Doctor::of(&self.store.regions)
    }
}

fn directory(store: &Store, region: &str) -> PathBuf {
    store.directory().join(format!("{region}-tls"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_certificate_that_is_nearly_over_is_named() {
    let site = Site::start().await;
    let doctor = site.doctor();
    doctor.finds_nothing().await;
    let good = Leaf::of(&authority::node("eu", "eu-0"));
    let soon = SystemTime::now() + Duration::from_secs(3600);
    let short = site.authority.issue_until(&good, soon);
    site.give("eu", &site.authority.pem(), &short);
    doctor.finds("CertificateExpiring eu-0").await;
    site.give("eu", &site.authority.pem(), &site.authority.issue(&good));
    doctor.finds_nothing().await;
    assert_eq!(site.entrances.len(), 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_certificate_of_another_ca_is_named() {
    let site = Site::start().await;
    let doctor = site.doctor();
    doctor.finds_nothing().await;
    let leaf = Leaf::of(&authority::node("us", "us-0"));
    let other = Authority::new("bank");
    // A node does not take what it would not trust itself.
    site.give("us", &site.authority.pem(), &other.issue(&leaf));
    doctor.finds("CertificateUnused us-0").await;
    site.give("us", &other.pem(), &other.issue(&leaf));
    doctor.finds("UnknownCa us-0").await;
    site.give("us", &site.authority.pem(), &site.authority.issue(&leaf));
    doctor.finds_nothing().await;
}
