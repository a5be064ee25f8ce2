//! A relayed write keeps its caller's identity in a store that requires certificates and authentication.

use std::time::Duration;

use futures_util::future::try_join_all;
use serde_json::json;

use atoll_api::access::{TokenRequest, UserSpec};
use atoll_api::http::Reason;
use atoll_client::{Client, Settings, WriteOptions};
use atoll_node::{Node, NodeConfig};
use atoll_testkit::proxy::Proxy;

use super::refusals::administrator;
use super::site::{self, Site, Store};
use crate::support::until;

const RULES: &str = "topology: {type: Star, hub: ap, regions: [eu, us, ap]}
access: {closed: true}
collections: [{name: pages, type: Register, writes: {at: Home, home: {regions: [eu]}}}]
";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_users_write_is_relayed_within_the_users_permissions() {
    let site = Site::new(&[("eu", 1), ("us", 1), ("ap", 1)]);
    let (eu, us) = (&site.places[0], &site.places[1]);
    let direct = Proxy::before(eu.nodes.address, Duration::ZERO).await;
    let starting = site.places.iter().map(|place| {
        let mut text = site.text(place, "");
        text.replace_range(text.find("links: [").unwrap().., RULES);
        if place.region == "us" {
            text = text.replace(&eu.nodes_url(), &format!("https://{}", direct.address()));
        }
        Box::pin(Node::start(
            NodeConfig::from_yaml("node.yaml", &text).unwrap(),
        ))
    });
    let store = Store(try_join_all(starting).await.unwrap());
    let (root, options) = (site.holder(us, &administrator()), WriteOptions::default());
    let cart =
        json!({"permissions": [{"collections": ["pages"], "keys": "cart/", "verbs": ["Write"]}]});
    let cart = UserSpec::read(cart).unwrap();
    until("the user exists", async || {
        root.put_user("cart", &cart, &options).await.is_ok()
    })
    .await;
    let created = root.create_token("cart", &TokenRequest::default()).await;
    let settings = Settings {
        token: Some(created.unwrap().token),
        ..Site::trusting(&site.authority.pem())
    };
    let cart = Client::with_settings(&us.clients_url(), settings).unwrap();
    let write = async |client: &Client, key: &str| {
        let written = client
            .put_json("pages", key, &site::json(1), &options)
            .await;
        written.map(drop).map_err(|error| error.reason())
    };
    until("us writes", async || write(&cart, "cart/a").await.is_ok()).await;

    direct.cut();
    until("ap relays a write", async || {
        let relayed = r#"atoll_requests_relayed_total{to="eu",via="ap""#;
        write(&cart, "cart/b").await.is_ok() && root.metrics().await.unwrap().contains(relayed)
    })
    .await;
    assert_eq!(write(&cart, "other").await, Err(Some(Reason::Forbidden)));
    assert_eq!(
        write(&site.client("us"), "cart/c").await,
        Err(Some(Reason::Unauthorized))
    );
    store.stop().await;
}
