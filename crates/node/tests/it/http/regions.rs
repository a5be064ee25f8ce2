//! What one client sees of two regions: sessions, cursors and write concerns that cross between them.

use std::time::Duration;

use atoll_api::http::{ChangeLine, Problem, Receipt};
use atoll_testkit::Port;
use reqwest::Method;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::support::{Store, header, refusal};

const PATH: &str = "/v1/collections/pages/keys/a";

/// Two regions, each pulling from the other.
pub(super) async fn two() -> (Store, Store) {
    two_with("").await
}

/// With further lines of configuration for us.
async fn two_with(of_us_alone: &str) -> (Store, Store) {
    let listen = async || TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (eu, us) = (listen().await, listen().await);
    let pulls_from = |region: &str, listener: &TcpListener| {
        format!(
            "peers: [{{region: {region}, endpoint: \"http://{}\"}}]\nlinks: [{{from: {region}, carries: OwnEntries}}]\n",
            listener.local_addr().unwrap()
        )
    };
    let (of_eu, of_us) = (pulls_from("us", &us), pulls_from("eu", &eu) + of_us_alone);
    tokio::join!(
        Box::pin(Store::start_region("eu", eu, &of_eu)),
        Box::pin(Store::start_region("us", us, &of_us))
    )
}

/// Looks at what a GET answers until it is as it should be.
pub(super) async fn until(store: &Store, path: &str, is_so: impl Fn(&Value) -> bool) {
    for _ in 0..600 {
        if is_so(&store.json(path).await) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    panic!("{path}: {}", store.json(path).await);
}

/// Writes with a concern beyond the region, and says who has it.
async fn written(store: &Store, concern: &str) -> Vec<String> {
    let put = store
        .ask(Method::PUT, PATH)
        .header("atoll-write-concern", concern);
    let put = put.header("atoll-timeout", "30s").json(&1);
    let receipt: Receipt = put.send().await.unwrap().json().await.unwrap();
    let mut seen_by = receipt.seen_by.unwrap();
    seen_by.sort_unstable();
    seen_by
}

async fn changes(store: &Store, query: &str) -> Vec<ChangeLine> {
    let text = store
        .get(&format!("/v1/changes?{query}"))
        .await
        .text()
        .await
        .unwrap();
    text.lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sessions_cursors_and_concerns_cross_regions() {
    let (eu, us) = two().await;
    assert_eq!(written(&eu, "all").await, ["eu", "us"]);

    let put = eu.done(Method::PUT, PATH, &json!(2)).await;
    let read = us
        .ask(Method::GET, PATH)
        .header("atoll-session", header(&put, "atoll-session"));
    let read = read.header("atoll-timeout", "30s").send().await.unwrap();
    let back = header(&read, "atoll-session");
    assert_eq!(
        read.text().await.unwrap(),
        "2",
        "its own write, in the other region"
    );
    let put = us
        .ask(Method::PUT, PATH)
        .header("atoll-session", back)
        .json(&3)
        .send()
        .await
        .unwrap();
    let read = eu
        .ask(Method::GET, PATH)
        .header("atoll-session", header(&put, "atoll-session"));
    let read = read.header("atoll-timeout", "30s").send().await.unwrap();
    assert_eq!(read.text().await.unwrap(), "3");
    assert_eq!(
        eu.json("/v1/conflicts").await["conflicts"],
        json!([]),
        "each had seen the last"
    );

    let in_eu = changes(&eu, "").await;
    let regions: Vec<&str> = in_eu.iter().map(|line| line.region.as_str()).collect();
    assert_eq!(regions, ["eu", "eu", "us"]);
    for (index, line) in in_eu.iter().enumerate() {
        let rest = changes(&us, &format!("since={}", line.cursor)).await;
        let dots = |lines: &[ChangeLine]| lines.iter().map(|l| l.dot.clone()).collect::<Vec<_>>();
        assert_eq!(dots(&rest), dots(&in_eu[index + 1..]), "after line {index}");
    }

    let paused = eu
        .ask(Method::POST, "/v1/links/us%3Aeu/pause")
        .send()
        .await
        .unwrap();
    assert_eq!(
        paused.json::<serde_json::Value>().await.unwrap()["state"],
        "Paused"
    );
    let resumed = eu
        .ask(Method::POST, "/v1/links/us:eu/resume")
        .send()
        .await
        .unwrap();
    assert_ne!(
        resumed.json::<serde_json::Value>().await.unwrap()["state"],
        "Paused"
    );
    eu.running.stop().await;
    us.running.stop().await;
}

/// Caught: `all` that was the regions of eu's file, so that nobody else needed the write, or one that had left; and a
/// store that never converged again.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn regions_that_joined_count_until_they_have_left() {
    let eu = Store::start().await;
    let place = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let at = |address| format!("http://{address}");
    let topology = json!({
        "topology": {"type": "AllToAll"},
        "regions": [
            {"name": "eu", "endpoints": [at(eu.address())]},
            {"name": "us", "endpoints": [at(place.local_addr().unwrap())]},
        ],
    });
    eu.done(Method::PUT, "/v1/topology", &topology).await;
    let joins = format!(
        "join: true\npeers: [{{region: eu, endpoint: \"{}\"}}]\nlinks: [{{from: eu, carries: OwnEntries}}]\n",
        at(eu.address())
    );
    let us = Store::start_region("us", place, &joins).await;
    until(&us, "/v1/status", |status| status["state"] == "Active").await;
    until(&eu, "/v1/regions", |list| {
        list["members"][1]["state"] == "Active"
    })
    .await;

    assert_eq!(written(&eu, "all").await, ["eu", "us"]);
    let prefers_us = json!({"collections": [{
        "name": "pages", "type": "Register",
        "conflicts": {"policy": "OriginPriority", "origins": ["us", "eu"]},
    }]});
    eu.done(Method::PUT, "/v1/admin/collections", &prefers_us)
        .await;

    let drain = eu.ask(Method::POST, "/v1/regions/us/drain").send().await;
    assert_eq!(drain.unwrap().status(), 200);
    until(&eu, "/v1/regions", |list| {
        list["members"][1]["state"] == "Retired"
    })
    .await;
    us.running.stop().await;
    assert_eq!(written(&eu, "all").await, ["eu"]);
    let status = eu.json("/v1/status").await;
    assert_eq!(status["convergence"]["converged"], true, "{status}");
    eu.running.stop().await;
}

/// Caught: a region that was declared ReadOnly, and took writes like any other.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_only_region_takes_no_writes_until_its_role_changes() {
    let (eu, us) = two_with("role: ReadOnly\n").await;
    assert_eq!(written(&eu, "all").await, ["eu", "us"]);
    assert_eq!(us.json(PATH).await, 1, "it follows, and serves reads");
    let role = async || us.json("/v1/status").await["role"].clone();
    assert_eq!(role().await, "ReadOnly");
    let refused = async |detail: &str| {
        let put = us.send(Method::PUT, PATH, &json!(2)).await;
        let problem: Problem = put.json().await.unwrap();
        assert_eq!(problem.reason_word, "WrongState");
        assert!(problem.detail.contains(detail), "{problem:?}");
    };
    refused("write to another region").await;

    let declare = async |role: &str| {
        let regions = json!([{"name": "eu"}, {"name": "us", "role": role}]);
        let topology = json!({"topology": {"type": "AllToAll"}, "regions": regions});
        eu.done(Method::PUT, "/v1/topology", &topology).await;
        until(&us, "/v1/status", |status| status["role"] == role).await;
        until(&eu, "/v1/topology", |status| status["unheard"] == json!([])).await;
    };
    declare("Leader").await;
    us.done(Method::PUT, PATH, &json!(2)).await;
    declare("ReadOnly").await;
    refused("write to eu").await;
    let nobody = json!({"topology": {"type": "AllToAll"}, "regions": [
        {"name": "eu", "role": "ReadOnly"}, {"name": "us", "role": "ReadOnly"},
    ]});
    let nobody = eu.send(Method::PUT, "/v1/topology", &nobody).await;
    assert_eq!(refusal(nobody).await, (400, "InvalidValue".into()));
    eu.running.stop().await;
    us.running.stop().await;
}

/// Caught: a refusal whose session had forgotten the write, so that the next read was answered without it.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_session_outlives_the_refusal_to_wait_for_it() {
    let (eu, us) = two().await;
    let pause = us.ask(Method::POST, "/v1/links/eu:us/pause").send().await;
    assert_eq!(pause.unwrap().status(), 200);
    let put = eu.done(Method::PUT, PATH, &json!(1)).await;
    let mut session = header(&put, "atoll-session");
    for _ in 0..2 {
        let read = us.ask(Method::GET, PATH).header("atoll-session", session);
        let read = read.header("atoll-timeout", "50ms").send().await.unwrap();
        session = header(&read, "atoll-session");
        assert_eq!(refusal(read).await, (503, "SessionNotReached".into()));
    }
    eu.running.stop().await;
    us.running.stop().await;
}

/// Caught: with the link stopped instead, it stays so until it is resumed by hand.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_goes_on_by_itself_once_the_right_region_answers() {
    let listen = async |address| TcpListener::bind(address).await.unwrap();
    let port = Port::take();
    let address = port.address;
    let place = listen(address).await;
    let pulls = format!(
        "peers: [{{region: us, endpoint: \"http://{address}\"}}]\nlinks: [{{from: us, carries: OwnEntries}}]\n"
    );
    let wrong = Store::start_region("ap", place, "").await;
    let eu = Store::start_with(&pulls).await;
    let until = async |what: &str, is_so: &dyn Fn(&serde_json::Value) -> bool| {
        for _ in 0..600 {
            let link = eu.json("/v1/links").await["links"][0].clone();
            if is_so(&link) {
                return;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        panic!("{what}: {}", eu.json("/v1/links").await);
    };
    until("it says who answers", &|link| {
        link["detail"] == "the endpoint belongs to region ap; check the endpoint"
    })
    .await;
    wrong.running.stop().await;
    let us = Store::start_region("us", listen(address).await, "").await;
    until("it goes on", &|link| link["state"] == "Streaming").await;
    eu.running.stop().await;
    us.running.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_concern_that_is_not_met_in_time_says_that_the_write_stands() {
    let nowhere = "peers: [{region: us, endpoint: \"http://127.0.0.1:1\"}]\n";
    let store = Store::start_with(nowhere).await;
    let put = store
        .ask(Method::PUT, PATH)
        .header("atoll-write-concern", "regions=2");
    let late = put
        .header("atoll-timeout", "50ms")
        .json(&1)
        .send()
        .await
        .unwrap();
    assert_eq!(late.status(), 504);
    let problem: Problem = late.json().await.unwrap();
    assert_eq!(problem.reason_word, "WriteConcernTimeout");
    assert_eq!(problem.seen_by, Some(vec!["eu".to_owned()]));
    assert!(problem.dot.is_some(), "{problem:?}");
    assert_eq!(store.json(PATH).await, json!(1), "the write stands");
    let never = store
        .ask(Method::PUT, PATH)
        .header("atoll-write-concern", "regions=3");
    let never = never.json(&2).send().await.unwrap();
    assert_eq!(refusal(never).await, (400, "InvalidHeader".into()));
    assert_eq!(store.json(PATH).await, json!(1));
    store.running.stop().await;
}
