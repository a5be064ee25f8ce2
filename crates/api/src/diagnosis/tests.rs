//! Incidents written down as what regions say of them. The same with real processes: `crates/cli/tests/it/incidents`.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use serde_json::{Value, json};

use super::*;
use crate::http::{Connectivity, ConnectivityState, LinkStatus, RegionOverview, fault};

const REGIONS: [&str; 3] = ["eu", "us", "ap"];

fn status(region: &str, node: &str) -> Value {
    let others: Vec<&str> = REGIONS.into_iter().filter(|r| *r != region).collect();
    let peer = |r: &&str| json!({"region": r, "vector": {}, "heardSecondsAgo": 0.2});
    json!({
        "store": "shop", "region": region, "replica": "0", "role": "Leader", "node": node, "leads": true,
        "leader": format!("http://{node}"), "vector": {}, "version": "0.1.0", "uptimeSeconds": 600.0,
        "peers": others.iter().map(peer).collect::<Vec<_>>(),
        "clock": {"state": "Good", "offsetSeconds": {}, "maxSkewSeconds": 0.5},
        "collections": [{"name": "pages", "type": "Register", "conflicts": {"policy": "LastWriterWins"}}],
        "convergence": {"converged": true, "lagSeconds": 0.0, "lagEntries": 0, "openConflicts": 0},
        "topology": {"state": "Redundant"},
        "disk": {"usedBytes": 1, "freeBytes": 60, "sizeBytes": 100},
    })
}

fn link(from: &str, to: &str) -> LinkStatus {
    let link = json!({
        "name": format!("{from}:{to}"), "from": from, "to": to, "state": "Streaming", "role": "Declared",
        "lagSeconds": 0.0, "lagEntries": 0, "queue": 0,
    });
    serde_json::from_value(link).unwrap()
}

/// Three regions of one node that are well.
fn store() -> Overview {
    let region = |name: &&str| RegionOverview {
        region: (*name).to_owned(),
        server: format!("http://{name}-0"),
        status: serde_json::from_value(status(name, &format!("{name}-0"))).unwrap(),
        links: REGIONS
            .iter()
            .filter(|from| *from != name)
            .map(|from| link(from, name))
            .collect(),
        ..RegionOverview::default()
    };
    Overview {
        regions: REGIONS.iter().map(region).collect(),
        ..Overview::default()
    }
}

fn region<'a>(overview: &'a mut Overview, name: &str) -> &'a mut RegionOverview {
    let mut regions = overview.regions.iter_mut();
    regions.find(|region| region.region == name).unwrap()
}

fn status_of<'a>(overview: &'a mut Overview, name: &str) -> &'a mut crate::http::Status {
    region(overview, name).status.as_mut().unwrap()
}

fn link_of<'a>(overview: &'a mut Overview, name: &str) -> &'a mut LinkStatus {
    let mut links = overview.regions.iter_mut().flat_map(|r| &mut r.links);
    links.find(|link| link.name == name).unwrap()
}

/// Nobody of it answers, and the others have not heard of it for so long.
fn kill(overview: &mut Overview, name: &str, seconds: f64) {
    let dead = region(overview, name);
    dead.status = None;
    dead.links.clear();
    dead.error = Some(format!("http://{name}-0 cannot be reached"));
    for status in overview.regions.iter_mut().flat_map(|r| &mut r.status) {
        for peer in status.peers.iter_mut().filter(|peer| peer.region == name) {
            peer.heard_seconds_ago = Some(seconds);
        }
        let (own, away) = (status.region.clone(), name.to_owned());
        let near = REGIONS.iter().map(ToString::to_string);
        let near: Vec<String> = near.filter(|r| *r != own && *r != away).collect();
        status.topology = Some(Connectivity {
            state: ConnectivityState::Partitioned,
            sides: vec![[vec![own], near].concat(), vec![away]],
        });
    }
    let links = overview.regions.iter_mut().flat_map(|r| &mut r.links);
    for link in links.filter(|link| link.from == name) {
        silence(link, seconds);
    }
}

fn silence(link: &mut LinkStatus, seconds: f64) {
    link.state = crate::http::LinkState::BackingOff;
    link.silent_seconds = Some(seconds);
    link.late_seconds = Some(seconds);
}

/// Expects findings as `Name subject`, and no other.
fn check(overview: &Overview, expected: &[&str]) -> Vec<Finding> {
    let findings = diagnose(overview);
    let found = findings.iter().map(|f| format!("{} {}", f.name, f.subject));
    assert_eq!(found.collect::<Vec<_>>(), expected, "{findings:#?}");
    for finding in &findings {
        assert!(!finding.remedies.is_empty(), "{finding:?}");
    }
    let order = Vec::from_iter(overview.regions.iter().map(|one| one.region.clone()));
    let seen = together(lonely_views(overview), &order, &overview.pending);
    assert_eq!(seen.findings, findings, "the views of all regions together");
    findings
}

/// What each region would say if it reached no other.
fn lonely_views(overview: &Overview) -> Vec<Overview> {
    let view = |own: &RegionOverview| {
        let mut view = overview.clone();
        for other in view
            .regions
            .iter_mut()
            .filter(|other| other.region != own.region && other.status.is_some())
        {
            *other = RegionOverview {
                region: other.region.clone(),
                ..RegionOverview::default()
            };
        }
        view
    };
    overview.regions.iter().rev().map(view).collect()
}

#[test]
fn a_stalled_voter_is_named_once_and_cannot_blame_the_others() {
    let mut overview = store();
    for (name, stalled) in [
        ("eu", vec!["ap", "us"]),
        ("us", vec!["eu~2"]),
        ("ap", vec!["eu~2"]),
    ] {
        let mut said = status(name, name);
        said["majority"] = json!({"available": false, "term": 1, "voters": REGIONS, "stalled": stalled, "problem": "overdue"});
        overview
            .findings
            .extend(stalled_consensus(&serde_json::from_value(said).unwrap()));
    }
    // The CLI diagnoses a node's overview again.
    for _ in 0..2 {
        overview.findings = diagnose(&overview);
        let found = overview
            .findings
            .iter()
            .map(|f| format!("{} {}", f.name, f.subject));
        assert_eq!(Vec::from_iter(found), ["ConsensusStalled eu"]);
    }
}

#[test]
fn only_a_stalled_leader_explains_why_another_region_cannot_commit() {
    for (leader, expected) in [("ap", vec!["ap"]), ("us", vec!["ap", "eu"])] {
        let mut said = status("eu", "eu-0");
        said["majority"] = json!({"available": false, "term": 1, "leader": leader, "voters": REGIONS, "stalled": ["ap"], "problem": "timeouts"});
        let findings = stalled_consensus(&serde_json::from_value(said).unwrap());
        let subjects = Vec::from_iter(findings.iter().map(|one| one.subject.as_str()));
        assert_eq!(subjects, expected);
    }
}

#[test]
fn a_slow_link_explains_the_stalled_voter_behind_it() {
    let mut overview = store();
    let mut said = status("us", "us-0");
    said["majority"] = json!({"available": true, "term": 1, "voters": REGIONS, "stalled": ["ap"]});
    overview.findings = stalled_consensus(&serde_json::from_value(said).unwrap());
    let mut node = StatusWithChores::new(status_of(&mut overview, "ap").clone(), Vec::new());
    node.slow_links = vec![crate::http::SlowLink {
        from: "eu".into(),
        ..crate::http::SlowLink::default()
    }];
    overview.findings.extend(slow_links(&node));
    // The CLI diagnoses a node's overview again.
    for _ in 0..2 {
        overview.findings = check(&overview, &["LinkTooSlow eu:ap"]);
        assert_eq!(overview.findings[0].explains[0].name, "ConsensusStalled");
    }
}

#[test]
fn stock_is_reported_once_and_only_for_visible_collections() {
    let mut overview = store();
    let scan =
        |name| json!({"collection": name, "negative": 1, "stranded": 2, "unreachable": ["sa"]});
    for name in REGIONS {
        let status = status_of(&mut overview, name);
        let tickets = json!({"name": "tickets", "type": "Counter"});
        status
            .collections
            .push(serde_json::from_value(tickets).unwrap());
        let mut node = StatusWithChores::new(status.clone(), Vec::new());
        node.escrow =
            serde_json::from_value(json!({"stock": [scan("tickets"), scan("hidden")]})).unwrap();
        overview.findings.extend(unsellable_stock(&node));
    }
    overview.findings = diagnose(&overview);
    let found = overview
        .findings
        .iter()
        .map(|f| format!("{} {}", f.name, f.subject));
    assert_eq!(
        Vec::from_iter(found),
        ["StockNegative tickets", "StockStranded tickets"]
    );
    assert_eq!(diagnose(&overview), overview.findings);
}

#[test]
fn a_slow_link_explains_its_lag_and_has_an_estimate() {
    let mut overview = store();
    let own = overview.regions[0].status.clone().unwrap();
    link_of(&mut overview, &format!("us:{}", own.region)).late_seconds = Some(9.0);
    let mut node = StatusWithChores::new(own, Vec::new());
    node.slow_links = vec![crate::http::SlowLink {
        from: "us".into(),
        bytes_per_second: 8000,
        backlog_entries: 900,
        catch_up_seconds: Some(300),
        bandwidth_limit: None,
    }];
    overview.findings = slow_links(&node);
    overview.findings = diagnose(&overview);
    assert_eq!(diagnose(&overview), overview.findings);
    let [finding] = &overview.findings[..] else {
        panic!("{:?}", overview.findings)
    };
    assert_eq!(finding.name, "LinkTooSlow");
    assert_eq!(finding.explains[0].name, "LagAboveObjective");
    assert!(finding.evidence[1].ends_with("in about 5 minutes"));

    let mut uninformed = overview.clone();
    uninformed.findings.clear();
    uninformed.findings = diagnose(&uninformed);
    let combined = super::together(vec![uninformed, overview.clone()], &[], &[]);
    assert_eq!(combined.findings, overview.findings);
}

#[test]
fn a_slow_disk_is_reported_with_its_latency() {
    let mut overview = store();
    let own = overview.regions[0].status.clone().unwrap();
    let mut node = StatusWithChores::new(own, Vec::new());
    assert!(slow_disk(&node).is_empty());
    node.slow_sync_seconds = Some(2.5);
    overview.findings = slow_disk(&node);
    let findings = diagnose(&overview);
    assert_eq!(findings, overview.findings);
    assert_eq!(findings[0].name, "DiskSlow");
    assert_eq!(findings[0].evidence, ["the last sync took 2.5 s"]);
}

#[test]
fn a_region_without_a_majority_collection_is_named() {
    let mut overview = store();
    for name in ["us", "ap"] {
        let definition =
            json!({"name": "accounts", "type": "Document", "writes": {"at": "Majority"}});
        let accounts = json!({"name": "accounts", "type": "Document", "rules": {"definition": definition, "homes": ["us"]}});
        status_of(&mut overview, name)
            .collections
            .push(serde_json::from_value(accounts).unwrap());
    }
    check(
        &overview,
        &["ConsensusStalled eu", "CollectionsDiffer accounts"],
    );
}

#[test]
fn a_region_that_hears_nobody_advises_no_removal() {
    let mut overview = store();
    kill(&mut overview, "eu", 60.0);
    kill(&mut overview, "us", 60.0);
    let findings = check(&overview, &["RegionSilent eu", "RegionSilent us"]);
    assert!(
        !format!("{findings:?}").contains("region remove"),
        "{findings:#?}"
    );
}

#[test]
fn only_the_smaller_side_of_a_cut_is_kept_from_removing() {
    let mut overview = store();
    let up = region(&mut overview, "ap").clone();
    kill(&mut overview, "ap", 8.0);
    *region(&mut overview, "ap") = up;
    overview.findings = check(&overview, &["RegionsCutOff ap"]);
    assert!(
        is_cut_off_from_more(&overview, "ap", "eu") && !is_cut_off_from_more(&overview, "eu", "ap")
    );
    assert!(may_be_of_a_start(&overview.findings[0]) && !has_new_node(&overview));
}

#[test]
fn nothing_is_found_in_a_store_that_is_well() {
    check(&store(), &[]);
    check(&Overview::default(), &[]);
}

#[test]
fn a_restart_or_a_first_start_is_no_finding() {
    let mut restarting = store();
    kill(&mut restarting, "ap", 2.0);
    check(&restarting, &[]);
    let mut starting = store();
    kill(&mut starting, "ap", 0.0);
    for status in starting.regions.iter_mut().flat_map(|r| &mut r.status) {
        status.uptime_seconds = Some(4.0);
        status
            .peers
            .iter_mut()
            .for_each(|p| p.heard_seconds_ago = None);
    }
    check(&starting, &[]);
}

#[test]
fn a_dead_region_is_one_finding_that_explains_the_rest() {
    let mut dead = store();
    kill(&mut dead, "ap", 240.0);
    let found = check(&dead, &["RegionSilent ap"]);
    assert_eq!(found[0].seconds, Some(240.0));
    let remedies = found[0].remedies.join("; ");
    assert!(
        remedies.contains("CrashLoop") && !remedies.contains("--force"),
        "{remedies}"
    );
    let explained = found[0].explains.iter().map(|e| e.subject.as_str());
    assert_eq!(explained.collect::<Vec<_>>(), ["ap:eu", "ap:us"]);
}

#[test]
fn a_volume_that_nobody_provides_explains_why_its_region_is_silent() {
    let mut waiting = store();
    kill(&mut waiting, "eu", 60.0);
    waiting.pending.push(crate::http::PendingPod {
        pod: "shop-eu-0".into(),
        region: "eu".into(),
        detail: "pod has unbound immediate PersistentVolumeClaims".into(),
    });
    check(&waiting, &["VolumePending shop-eu-0"]);
}

#[test]
fn what_nodes_of_a_region_lack_is_told_by_their_names() {
    let mut three = store();
    let node = |name: &str, silent: Option<f64>| {
        let node = json!({"name": name, "address": "http://x", "id": "1", "role": "Follower", "silentSeconds": silent});
        serde_json::from_value(node).unwrap()
    };
    region(&mut three, "eu").nodes = vec![node("eu-0", None), node("eu-2", Some(12.0))];
    check(&three, &["NodeDown eu-2"]);
    status_of(&mut three, "eu").leaderless_seconds = Some(12.0);
    check(&three, &["LeaderMissing eu"]);
}

/// Caught: three nodes of which two had lost their disks were told to be brought back, with disks that nobody had.
#[test]
fn a_region_whose_majority_has_lost_its_data_has_one_way_out() {
    let mut lost = store();
    let node = |name: &str, role: &str| {
        let node = json!({"name": name, "address": "http://x", "id": "1", "role": role});
        serde_json::from_value(node).unwrap()
    };
    region(&mut lost, "eu").nodes = vec![
        node("eu-0", "Follower"),
        node("eu-1", "Follower"),
        node("eu-2", "Follower"),
    ];
    let status = status_of(&mut lost, "eu");
    status.leaderless_seconds = Some(40.0);
    status.emptied = vec!["eu-1".into()];
    check(&lost, &["LeaderMissing eu"]);
    status_of(&mut lost, "eu").emptied.push("eu-2".into());
    let found = check(&lost, &["MajorityLost eu"]);
    let way_out = found[0].remedies.last().unwrap();
    assert!(
        way_out.contains("`atoll region remove eu --force --region us`"),
        "{way_out}"
    );
}

#[test]
fn a_region_that_is_up_and_hears_nothing_is_cut_off() {
    let mut cut = store();
    for (name, sides) in [
        ("eu", [vec!["eu", "us"], vec!["ap"]]),
        ("us", [vec!["us", "eu"], vec!["ap"]]),
        ("ap", [vec!["ap"], vec!["eu", "us"]]),
    ] {
        let sides = sides.map(|side| side.into_iter().map(str::to_owned).collect());
        status_of(&mut cut, name).topology = Some(Connectivity {
            state: ConnectivityState::Partitioned,
            sides: sides.to_vec(),
        });
    }
    for name in ["ap:eu", "ap:us", "eu:ap", "us:ap"] {
        silence(link_of(&mut cut, name), 30.0);
    }
    let found = check(&cut, &["RegionsCutOff ap"]);
    assert_eq!(found[0].explains.len(), 4);
}

#[test]
fn a_region_whose_links_are_all_paused_is_cut_off_at_once() {
    let mut paused = store();
    for name in ["ap:eu", "ap:us", "eu:ap", "us:ap"] {
        link_of(&mut paused, name).state = crate::http::LinkState::Paused;
    }
    let found = check(&paused, &["RegionsCutOff ap"]);
    assert!(
        found[0].remedies[0].ends_with("`atoll dev heal ap`"),
        "{found:?}"
    );
}

#[test]
fn links_are_told_by_what_they_do() {
    let mut one = store();
    silence(link_of(&mut one, "us:ap"), 8.0);
    check(&one, &["LinkDown us:ap"]);
    link_of(&mut one, "us:ap").state = crate::http::LinkState::Paused;
    check(&one, &["LinkPaused us:ap"]);
    link_of(&mut one, "us:ap").state = crate::http::LinkState::Stopped;
    check(&one, &["EntryQuarantined us:ap"]);
    let mut late = store();
    link_of(&mut late, "us:eu").late_seconds = Some(9.0);
    check(&late, &["LagAboveObjective us:eu"]);
}

#[test]
fn who_waits_for_a_dead_region_is_told_before_it() {
    let mut leaving = store();
    kill(&mut leaving, "ap", 60.0);
    let drain = json!({"entries": 7, "waitingFor": [{"region": "ap", "missing": 2}]});
    status_of(&mut leaving, "us").drain = serde_json::from_value(drain).unwrap();
    let found = check(&leaving, &["CannotLeave us"]);
    assert_eq!(found[0].explains[0].name, "RegionSilent");
    assert!(!format!("{found:?}").contains("--force"), "{found:?}");
    let mut joining = store();
    kill(&mut joining, "ap", 60.0);
    let join = json!({"applied": 0, "known": 7, "waitingFor": ["ap"]});
    status_of(&mut joining, "us").join = serde_json::from_value(join).unwrap();
    check(&joining, &["JoinWaits us"]);
}

#[test]
fn a_region_that_lost_its_disk_waits_until_its_former_life_is_removed() {
    let mut anew = store();
    let join = json!({"applied": 0, "known": 7, "waitingFor": ["ap"]});
    status_of(&mut anew, "ap").join = serde_json::from_value(join).unwrap();
    let found = check(&anew, &["JoinWaits ap"]);
    assert!(found[0].remedies[0].contains("atoll region remove ap --force"));
}

#[test]
fn a_disk_that_others_have_filled_is_named_once_little_is_left() {
    let cases: [(u64, u64, &[&str]); 4] = [
        (1, 100, &[]),
        (1, 3, &["DiskFilling eu-0"]),
        (900, 100, &["DiskFilling eu-0"]),
        (800, 200, &[]),
    ];
    for (used_gib, free_gib, expected) in cases {
        let mut overview = store();
        let disk = status_of(&mut overview, "eu").disk.as_mut().unwrap();
        disk.used_bytes = used_gib << 30;
        disk.free_bytes = free_gib << 30;
        disk.size_bytes = 1000 << 30;
        check(&overview, expected);
    }
}

#[test]
fn a_stall_for_lack_of_space_names_its_cause_and_remedy() {
    let why = json!({"reason": "DiskStalled", "detail": AWAITING_DISK_SPACE});
    let mut full = store();
    status_of(&mut full, "eu").writes_stopped = serde_json::from_value(why).unwrap();
    let findings = check(&full, &["DiskStalled eu-0"]);
    assert!(findings[0].summary.contains("has no space"));
    assert!(findings[0].remedies[0].starts_with("enlarge the volume"));
}

#[test]
fn a_stalled_disk_is_reported_for_leaders_and_followers() {
    let why = json!({"reason": "DiskStalled", "detail": "…", "seconds": 6.0});
    let mut leader = store();
    let stalled = status_of(&mut leader, "eu");
    stalled.writes_stopped = serde_json::from_value(why).unwrap();
    let mut follower = store();
    let eu = follower.regions.iter_mut().find(|one| one.region == "eu");
    eu.unwrap().others.push(crate::http::Status {
        node: "eu-1".into(),
        ..stalled.clone()
    });
    stalled.leaderless_seconds = Some(6.0);
    check(&leader, &["DiskStalled eu-0"]);
    check(&follower, &["DiskStalled eu-1"]);
}

#[test]
fn a_region_that_takes_no_writes_says_why() {
    for (reason, kind) in [
        ("RolledBack", "RolledBack ap"),
        ("StorageFailed", "WritesStopped ap"),
    ] {
        let mut stopped = store();
        let why = json!({"reason": reason, "detail": "…"});
        status_of(&mut stopped, "ap").writes_stopped = serde_json::from_value(why).unwrap();
        check(&stopped, &[kind]);
    }
    let mut full = store();
    let why = json!({"reason": "DiskFull", "detail": "…"});
    status_of(&mut full, "eu").writes_stopped = serde_json::from_value(why).unwrap();
    status_of(&mut full, "eu").disk.as_mut().unwrap().free_bytes = 3;
    check(&full, &["DiskFilling eu-0"]);
    let mut skewed = store();
    let clock =
        json!({"state": "Skewed", "offsetSeconds": {"eu": 2.0, "ap": 2.0}, "maxSkewSeconds": 0.5});
    status_of(&mut skewed, "us").clock = serde_json::from_value(clock).unwrap();
    let found = check(&skewed, &["ClockSkew us"]);
    assert!(found[0].summary.contains("2.0 s ahead"), "{found:?}");
}

#[test]
fn a_node_whose_clock_differs_from_its_region_is_named() {
    let mut skewed = store();
    let clock = json!({"state": "Unknown", "offsetSeconds": {"us": -9.0}, "maxSkewSeconds": 0.5});
    status_of(&mut skewed, "us").clock = serde_json::from_value(clock).unwrap();
    let found = check(&skewed, &["ClockSkew us-0"]);
    assert!(found[0].summary.contains("9.0 s behind"), "{found:?}");
}

#[test]
fn certificates_and_addresses_that_are_wrong_are_told_by_whose_they_are() {
    let mut expiring = store();
    let tls = json!({"name": "eu-0", "refused": 0, "certificateSecondsLeft": 3600.0, "certificateLifetimeSeconds": 7.0e6});
    status_of(&mut expiring, "eu").tls = serde_json::from_value(tls).unwrap();
    check(&expiring, &["CertificateExpiring eu-0"]);
    for (word, kind) in [
        (fault::UNKNOWN_CA, "UnknownCa us"),
        (fault::WRONG_ENDPOINT, "WrongEndpoint us"),
    ] {
        let mut wrong = store();
        kill(&mut wrong, "us", 60.0);
        region(&mut wrong, "us").fault = Some(word.to_owned());
        check(&wrong, &[kind]);
    }
}

#[test]
fn collections_and_telemetry_are_told_once_for_the_store() {
    let mut differ = store();
    status_of(&mut differ, "ap").collections[0].data_type = crate::manifest::DataType::Set;
    let found = check(&differ, &["CollectionsDiffer pages"]);
    let remedies = found[0].remedies.join("; ");
    assert!(remedies.contains("`atoll region drain ap`"), "{remedies}");
    let mut busy = store();
    for name in REGIONS {
        let recent = json!({"telemetryDropped": 3, "conflicts": {"pages": {"perSecond": 5.0, "usualPerSecond": 0.1}}});
        status_of(&mut busy, name).recent = serde_json::from_value(recent).unwrap();
    }
    check(
        &busy,
        &["ConflictRateJump pages", "TelemetryDropped collector"],
    );
}

/// Links from a region that their target has removed.
fn remove(overview: &mut Overview, links: &[&str], fault: &str) {
    for name in links {
        let link = link_of(overview, name);
        silence(link, 30.0);
        link.fault = Some(fault.to_owned());
    }
}

#[test]
fn a_region_that_was_let_go_is_named_and_not_to_be_removed_again() {
    let mut overview = store();
    remove(&mut overview, &["ap:eu", "ap:us"], fault::LET_GO);
    check(&overview, &["RegionLetGo ap"]);
    kill(&mut overview, "ap", 30.0);
    let findings = check(&overview, &["RegionSilent ap", "RegionLetGo ap"]);
    assert!(!format!("{findings:?}").contains("--force"), "{findings:?}");
}

#[test]
fn sides_that_have_removed_each_other_are_one_finding() {
    let mut overview = store();
    remove(
        &mut overview,
        &["ap:eu", "ap:us", "eu:ap", "us:ap"],
        fault::TWO_STORES,
    );
    check(&overview, &["TwoStores ap, eu"]);
}

#[test]
fn a_collection_whose_homes_are_gone_is_named() {
    let mut overview = store();
    let rules = json!({"definition": {"name": "pages", "type": "Register"}, "pending": crate::http::RulesStatus::NO_HOME});
    for name in REGIONS {
        status_of(&mut overview, name).collections[0].rules =
            serde_json::from_value(rules.clone()).unwrap();
    }
    check(&overview, &["HomeAway pages"]);
}

fn dead_address(server: &str) -> RegionOverview {
    RegionOverview {
        region: server.to_owned(),
        server: server.to_owned(),
        error: Some("connection refused".to_owned()),
        ..RegionOverview::default()
    }
}

#[test]
fn a_store_that_does_not_respond_has_unknown_health() {
    let mut overview = Overview::default();
    overview.regions.push(dead_address("http://eu-0"));
    let found = check(&overview, &["HealthUnknown http://eu-0"]);
    assert_eq!(found[0].evidence, ["connection refused"]);
}

#[test]
fn a_dead_address_is_unreported_but_is_not_a_failed_region() {
    let mut overview = store();
    overview.regions.push(dead_address("http://eu-1"));
    check(&overview, &[]);
    assert_eq!(unreported(&overview), ["http://eu-1"]);
}

#[test]
fn an_unresponsive_region_is_named_unless_another_view_has_its_status() {
    let mut no_route = store();
    region(&mut no_route, "ap").status = None;
    check(&no_route, &[]);
    assert_eq!(unreported(&no_route), ["ap"]);
    let mut hung = no_route.clone();
    region(&mut hung, "ap").fault = Some(fault::UNRESPONSIVE.to_owned());
    hung.findings = check(&hung, &["HealthUnknown ap"]);
    assert_eq!(
        together(vec![no_route, hung.clone()], &[], &[]).findings,
        hung.findings
    );
    assert_eq!(together(vec![hung, store()], &[], &[]).findings, []);
}

#[test]
fn a_list_of_findings_is_not_empty_while_a_region_is_unreported() {
    let mut overview = store();
    overview.regions.push(dead_address("http://eu-1"));
    assert_eq!(findings_or_unknown(&overview), []);
    region(&mut overview, "ap").status = None;
    let found = findings_or_unknown(&overview);
    assert_eq!(found.len(), 1);
    assert_eq!(found[0].name, "HealthUnknown");
    assert_eq!(found[0].subject, "ap");
}

#[test]
fn only_a_finding_that_explains_an_incomplete_response_replaces_unknown_health() {
    let mut overview = store();
    region(&mut overview, "eu").error = Some("timed out".to_owned());
    for (name, subject, expected) in [
        ("CollectionsDiffer", "eu", vec!["HealthUnknown eu"]),
        ("CertificateExpiring", "eu-0", vec!["HealthUnknown eu"]),
        ("RegionSilent", "ap", vec!["HealthUnknown eu"]),
        ("LeaderMissing", "eu", vec![]),
        ("DiskStalled", "eu-0", vec![]),
        ("HealthUnknown", "ap, eu", vec![]),
    ] {
        overview.findings = vec![Finding {
            name: name.to_owned(),
            subject: subject.to_owned(),
            ..Finding::default()
        }];
        let found = findings_or_unknown(&overview);
        assert_eq!(found[0], overview.findings[0]);
        let added = found[1..]
            .iter()
            .map(|f| format!("{} {}", f.name, f.subject));
        assert_eq!(added.collect::<Vec<_>>(), expected, "{name}");
        assert_eq!(unexplained(&overview).len(), expected.len(), "{name}");
    }
}

#[test]
fn an_unresponsive_region_does_not_hide_a_lagging_link() {
    let mut overview = store();
    region(&mut overview, "us").status = None;
    region(&mut overview, "us").fault = Some(fault::UNRESPONSIVE.to_owned());
    link_of(&mut overview, "us:eu").late_seconds = Some(600.0);
    let found = diagnose(&overview);
    assert!(found.iter().any(|one| one.name == "LagAboveObjective"));
}

fn archived_by(writer: &str, age_seconds: f64) -> Overview {
    let mut overview = store();
    let backup = json!({"settings": {"to": "s3://backups/shop", "region": writer}, "ageSeconds": age_seconds});
    for name in REGIONS {
        status_of(&mut overview, name).backup = serde_json::from_value(backup.clone()).unwrap();
    }
    overview
}

#[test]
fn a_failed_archiving_region_is_one_finding_with_the_age_and_the_remedy() {
    for (seconds, age) in [(20.0, "20 seconds old"), (1800.0, "30 minutes old")] {
        let mut overview = archived_by("ap", seconds);
        kill(&mut overview, "ap", 20.0);
        let found = check(&overview, &["RegionSilent ap", "BackupBehind ap"]);
        assert!(found[1].summary.contains(age), "{found:?}");
        assert!(
            found[1].remedies[0].contains("backup.region=eu --server http://eu-0,http://us-0`")
        );
        remove(&mut overview, &["ap:eu", "ap:us"], fault::LET_GO);
        let found = check(
            &overview,
            &["RegionSilent ap", "RegionLetGo ap", "BackupBehind ap"],
        );
        assert!(found[2].summary.contains("ap was evicted"), "{found:?}");
    }
}

#[test]
fn backups_also_stop_without_a_quorum_a_disk_a_membership_or_the_settings() {
    let mut leaderless = archived_by("ap", 1.0);
    status_of(&mut leaderless, "ap").leaderless_seconds = Some(40.0);
    check(&leaderless, &["LeaderMissing ap", "BackupBehind ap"]);
    let mut stalled = archived_by("ap", 1.0);
    let why = json!({"reason": "DiskStalled", "detail": ""});
    status_of(&mut stalled, "ap").writes_stopped = serde_json::from_value(why).unwrap();
    check(&stalled, &["DiskStalled ap-0", "BackupBehind ap"]);
    check(&archived_by("sa", 40.0), &["BackupBehind sa"]);
    let mut unaware = archived_by("ap", 1.0);
    status_of(&mut unaware, "ap").backup = None;
    let found = check(&unaware, &["BackupBehind ap"]);
    assert!(found[0].summary.ends_with("is unknown"), "{found:?}");
}

#[test]
fn a_restart_or_a_takeover_does_not_stop_backups() {
    let mut overview = archived_by("ap", 30.0);
    check(&overview, &[]);
    kill(&mut overview, "ap", 2.0);
    check(&overview, &[]);
    kill(&mut overview, "ap", 300.0);
    let backup = status_of(&mut overview, "us").backup.as_mut().unwrap();
    backup.from = Some(crate::manifest::Moment::from_millis(1));
    check(&overview, &["RegionSilent ap"]);
}

#[test]
fn the_other_roles_of_a_failed_region_are_reported() {
    for (when_away, expected) in [
        ("Refuse", &["RegionSilent ap", "HomeAway pages"][..]),
        ("WriteHere", &["RegionSilent ap"][..]),
    ] {
        let mut overview = store();
        let writes = json!({"at": "Home", "whenAway": when_away});
        let rules = json!({"definition": {"name": "pages", "type": "Counter", "min": 0, "writes": writes}, "homes": ["eu", "ap"]});
        let level = json!({"now": 8, "next": 9, "waitingFor": ["ap"], "rollbackWindow": "1h"});
        for name in REGIONS {
            let status = status_of(&mut overview, name);
            status.collections[0].rules = serde_json::from_value(rules.clone()).unwrap();
            status.level = serde_json::from_value(level.clone()).unwrap();
        }
        check(&overview, &[]);
        kill(&mut overview, "ap", 60.0);
        let evidence = check(&overview, expected)[0].evidence.join("; ");
        for role in ["garbage collection", "escrow share", "feature level 9"] {
            assert!(evidence.contains(role), "{evidence}");
        }
    }
}
