//! Pages of keys: in order, within bounds, without gaps.

use atoll_api::http::{ConflictList, KeyPage};
use reqwest::{Method, StatusCode};
use serde_json::json;

use super::support::{Store, header};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pages_list_present_keys_in_order_without_gaps() {
    let store = Store::start().await;
    let put = |i: u32| json!({"collection": "users", "key": format!("k{i:03}"), "put": {"i": i}});
    let operations: Vec<_> = (0..250).map(put).collect();
    store
        .done(
            Method::POST,
            "/v1/batch",
            &json!({"operations": operations}),
        )
        .await;
    store
        .ask(Method::DELETE, "/v1/collections/users/keys/k007")
        .send()
        .await
        .unwrap();

    let (mut keys, mut start) = (Vec::new(), String::new());
    loop {
        let path = format!("/v1/collections/users/keys?values=true&limit=40&start={start}");
        let page: KeyPage = serde_json::from_value(store.json(&path).await).unwrap();
        assert!(page.items.len() <= 40);
        for item in page.items {
            let i: u32 = item.key[1..].parse().unwrap();
            assert_eq!(item.value.unwrap().get(), format!("{{\"i\":{i}}}"));
            keys.push(i);
        }
        match page.next {
            Some(next) => start = next,
            None => break,
        }
    }
    let expected: Vec<u32> = (0..250).filter(|i| *i != 7).collect();
    assert_eq!(keys, expected);

    let names = async |query: &str| {
        let page = store
            .json(&format!("/v1/collections/users/keys?{query}"))
            .await;
        let items = page["items"].as_array().unwrap().clone();
        let name = |item: serde_json::Value| item["key"].as_str().unwrap().to_owned();
        items.into_iter().map(name).collect::<Vec<_>>()
    };
    assert_eq!(names("prefix=k00").await.len(), 9);
    assert_eq!(names("start=k005&end=k009").await, ["k005", "k006", "k008"]);
    assert_eq!(names("prefix=k01&start=k018").await, ["k018", "k019"]);
    assert_eq!(names("prefix=zz").await, [""; 0]);
    assert_eq!(names("").await.len(), 100, "the default limit");
    store.running.stop().await;
}

/// Caught: 7 and ["a"] that nobody could tell from a number and a list that were put.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_page_of_maps_says_which_fields_are_counters_and_sets() {
    let store = Store::start().await;
    let fields = json!({"put": {"f": 7}, "increment": {"n": 7}, "add": {"t": ["a"]}});
    let path = "/v1/collections/carts/keys/k/ops";
    store.done(Method::POST, path, &fields).await;
    let page = store.json("/v1/collections/carts/keys?values=true").await;
    let item = json!({
        "key": "k",
        "value": {"f": 7, "n": 7, "t": ["a"]},
        "fieldTypes": {"n": "Counter", "t": "Set"},
    });
    assert_eq!(page["items"], json!([item]));
    store.running.stop().await;
}

/// Caught: pages of a hundred conflicts, each with two values of up to 1 MiB.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_page_of_conflicts_ends_where_its_values_are_too_many() {
    let store = Store::start().await;
    for i in 0..6 {
        let path = format!("/v1/collections/kept/keys/k{i}");
        let nothing_seen = header(&store.get(&path).await, "atoll-context");
        for letter in ["v", "w"] {
            let value = json!(letter.repeat(1_000_000));
            let put = store.ask(Method::PUT, &path).json(&value);
            let put = put.header("atoll-context", &nothing_seen).send().await;
            assert_eq!(put.unwrap().status(), StatusCode::OK);
        }
    }
    let (mut keys, mut since) = (Vec::new(), String::new());
    loop {
        let path = format!("/v1/conflicts?state=open{since}");
        let page: ConflictList = serde_json::from_value(store.json(&path).await).unwrap();
        assert!((1..6).contains(&page.conflicts.len()), "{path}");
        keys.extend(page.conflicts.into_iter().map(|row| row.key));
        match page.next {
            Some(next) => since = format!("&since={next}"),
            None => break,
        }
    }
    assert_eq!(keys, ["k0", "k1", "k2", "k3", "k4", "k5"]);
    store.running.stop().await;
}
