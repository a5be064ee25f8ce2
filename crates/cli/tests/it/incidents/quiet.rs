//! What passes by itself is no finding.

use std::time::Duration;

use super::doctor::Doctor;
use super::{REGIONS, pages, three};
use crate::support::nodes::Nodes;

/// For a start to be looked at from its first moment on.
const LOOKS: usize = 10;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_store_that_starts_or_rolls_has_no_finding() {
    let mut regions = Nodes::start_regions(&["eu", "us"], 3, pages()).await;
    let nodes = regions.iter().flat_map(|region| &region.nodes);
    let doctor = Doctor::at(nodes.map(crate::support::process::Process::url));
    // A region's response can be incomplete while its leader changes.
    let faults = async || {
        let mut findings = doctor.findings().await;
        findings.retain(|one| !one.summary.ends_with("missing or incomplete"));
        findings
    };
    for _ in 0..LOOKS {
        assert_eq!(faults().await, []);
    }
    for node in regions.iter_mut().flat_map(|region| &mut region.nodes) {
        node.stop().await;
        assert_eq!(faults().await, [], "{} is down", node.name);
        node.start();
        node.ready().await;
        assert_eq!(faults().await, [], "{} is back", node.name);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_server_is_enough_for_every_region_and_one_that_sleeps_holds_up_nobody() {
    let (store, _) = three().await;
    let one = [store.region("eu").url()];
    let run = |arguments: &'static [&'static str]| {
        let mut command = std::process::Command::new(crate::support::dev::program());
        command.args(arguments).args(["--server", &one[0]]);
        async move {
            let ran = tokio::task::spawn_blocking(move || command.output());
            ran.await.unwrap().unwrap()
        }
    };
    let shown = run(&["status"]).await;
    let text = String::from_utf8_lossy(&shown.stdout);
    assert!(shown.status.success(), "{shown:?}");
    for region in REGIONS {
        assert!(text.contains(&format!("\n{region} ")), "{text}");
    }
    let put = run(&["put", "pages", "home", "1", "--region", "ap"]).await;
    assert!(put.status.success(), "{put:?}");
    let verified = run(&["verify"]).await;
    assert!(verified.status.success(), "{verified:?}");

    store.region("ap").signal("STOP");
    let began = std::time::Instant::now();
    run(&["status"]).await;
    let took = began.elapsed();
    store.region("ap").signal("CONT");
    // It has 90 seconds on its own; here only the bound of one question may pass, on a busy machine a few times over.
    assert!(took < Duration::from_secs(30), "{took:?}");
}
