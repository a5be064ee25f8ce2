//! Nodes that die, and a disk that is nearly full.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use atoll_testkit::copy_directory;
use serde_json::json;

use super::doctor::Doctor;
use super::{pages, three};
use crate::support::nodes::Nodes;
use crate::support::process::Process;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_dead_node_of_three_is_named_and_two_are_a_lost_majority() {
    let mut region = Nodes::start(3, pages(), json!({})).await;
    let doctor = Doctor::of(&region.nodes);
    doctor.finds_nothing().await;
    region.nodes[2].kill();
    doctor.finds("NodeDown eu-2").await;
    let (output, dead) = (doctor.run(&["doctor"]).await, region.nodes[2].url());
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(stdout.contains(&format!("✗ {dead}")), "{stdout}");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(stderr.contains(&dead), "{stderr}");
    region.nodes[1].kill();
    doctor.finds("LeaderMissing eu").await;
    region.nodes[1].start();
    region.nodes[2].start();
    doctor.finds_nothing().await;
}

/// Cleared by the first way that its runbook names: the old disks are there.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_region_of_which_most_nodes_lost_their_disks_is_named() {
    let mut region = Nodes::start(3, pages(), json!({})).await;
    let doctor = Doctor::of(&region.nodes);
    doctor.finds_nothing().await;
    let aside = |node: &Process| node.data.with_extension("aside");
    region.nodes[1..].iter_mut().for_each(Process::kill);
    for node in &mut region.nodes[1..] {
        fs::rename(&node.data, aside(node)).unwrap();
        node.start();
    }
    let found = doctor.finds("MajorityLost eu").await;
    assert!(found.summary.contains("eu-1 and eu-2"), "{}", found.summary);
    region.nodes[1..].iter_mut().for_each(Process::kill);
    for node in &mut region.nodes[1..] {
        fs::remove_dir_all(&node.data).unwrap();
        fs::rename(aside(node), &node.data).unwrap();
        node.start();
    }
    doctor.finds_nothing().await;
}

/// A small file system in memory, until it is dropped; only root can make one.
struct SmallDisk(PathBuf);

impl SmallDisk {
    fn mount(at: &Path, megabytes: u64) -> Option<SmallDisk> {
        std::fs::create_dir(at).unwrap();
        let size = format!("size={megabytes}m");
        let mut mount = Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(at);
        let is_mounted = mount.output().is_ok_and(|output| output.status.success());
        is_mounted.then(|| SmallDisk(at.to_owned()))
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(&self.0).status();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_disk_that_is_nearly_full_is_named() {
    let (mut store, doctor) = three().await;
    let at = store.directory().join("small");
    let Some(disk) = SmallDisk::mount(&at, 1024) else {
        atoll_testkit::skip("mounting a small disk requires root");
        return;
    };
    let eu = store.region_mut("eu");
    eu.stop().await;
    let moved = at.join("data");
    copy_directory(&eu.data, &moved).unwrap();
    eu.reconfigure(|config| config["data"] = json!(moved));
    eu.start();
    eu.ready().await;
    doctor.finds_nothing().await;
    let ballast = at.join("ballast");
    let filled = Command::new("fallocate")
        .args(["-l", "900M"])
        .arg(&ballast)
        .status();
    assert!(filled.unwrap().success());
    doctor.finds("DiskFilling eu-0").await;
    File::options()
        .write(true)
        .open(&ballast)
        .unwrap()
        .set_len(0)
        .unwrap();
    doctor.finds_nothing().await;
    store.region_mut("eu").stop().await;
    drop(disk);
}
