//! Users in a store with certificates: nodes vouch for callers, and nobody else can.

use serde_json::json;

use atoll_api::access::{TokenRequest, UserSpec};
use atoll_api::http::{Reason, WriteConcern};
use atoll_client::{Client, ClientError, Settings, WriteOptions};
use atoll_node::{Node, NodeConfig};
use atoll_testkit::authority::{Authority, Leaf};

use super::refusals::administrator;
use super::site::{self, Site};
use crate::support::until;

const CART: &str = "spiffe://example.org/cart";

fn reason<T>(outcome: Result<T, ClientError>) -> Option<Reason> {
    outcome.err().map(|error| error.reason().unwrap())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_node_of_a_region_knows_a_caller_by_certificate_or_token() {
    let (site, people) = (Site::new(&[("eu", 3)]), Authority::new("people"));
    let file = site.places[0].directory.join("people.crt");
    std::fs::write(&file, people.pem()).unwrap();
    let store = site
        .start_with(&format!(", clientCa: {}", file.display()))
        .await;
    let (root, plainly) = (
        site.holder(&site.places[0], &administrator()),
        WriteOptions::default(),
    );
    let cart = json!({"permissions": [{"collections": ["pages"], "keys": "cart/", "verbs": ["Write"]}], "identities": [{"certificate": CART}]});
    for (name, spec) in [
        ("cart", cart),
        ("ops", json!({"administration": "Operate"})),
    ] {
        let spec = UserSpec::read(spec).unwrap();
        until("it is put", async || {
            root.put_user(name, &spec, &plainly).await.is_ok()
        })
        .await;
    }
    let token = root
        .create_token("ops", &TokenRequest::default())
        .await
        .unwrap()
        .token;
    root.set_closed(true, &plainly).await.unwrap();

    for place in &site.places {
        let client = |uri: &str, token: Option<String>| {
            let leaf = Leaf {
                uris: vec![uri.to_owned()],
                ..administrator()
            };
            let settings = Settings {
                token,
                ..Site::showing(&site.authority.pem(), &people.issue(&leaf))
            };
            Client::with_settings(&place.clients_url(), settings).unwrap()
        };
        let (cart, stranger) = (
            client(CART, None),
            client("spiffe://example.org/other", None),
        );
        let ops = client(CART, Some(token.clone()));
        let write = async |who: &Client, key: &str| {
            reason(who.put_json("pages", key, &site::json(1), &plainly).await)
        };
        until("it is closed", async || stranger.status().await.is_err()).await;
        assert_eq!(write(&cart, "cart/a").await, None);
        assert_eq!(write(&cart, "other/a").await, Some(Reason::Forbidden));
        assert_eq!(write(&stranger, "cart/a").await, Some(Reason::Unauthorized));
        assert_eq!(write(&ops, "cart/a").await, Some(Reason::Forbidden));
        // These are handed on to the leader, by a node that may do everything.
        assert_eq!(reason(cart.access().await), Some(Reason::Forbidden));
        assert_eq!(
            reason(ops.remove_user("cart", &plainly).await),
            Some(Reason::Forbidden)
        );
        assert_eq!(
            reason(cart.region_settings().await),
            Some(Reason::Forbidden)
        );
        assert_eq!(reason(ops.region_settings().await), None);
    }
    store.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_that_start_closed_are_opened_only_by_a_later_request() {
    let (site, options) = (Site::new(&[("eu", 3), ("us", 1)]), WriteOptions::default());
    let write = async |client: Client| {
        client
            .put_json("pages", "a", &site::json(1), &options)
            .await
    };
    // The second round starts from data in which authentication was explicitly disabled.
    for _ in 0..2 {
        let starting = site.places.iter().map(|place| {
            let text = site.text(place, "") + "access: {closed: true}";
            Box::pin(Node::start(
                NodeConfig::from_yaml("node.yaml", &text).unwrap(),
            ))
        });
        let started = futures_util::future::try_join_all(starting).await;
        let store = site::Store(started.unwrap());
        for place in &site.places {
            assert_eq!(
                reason(write(site.client_of(place)).await),
                Some(Reason::Unauthorized)
            );
        }
        let root = site.holder(&site.places[0], &administrator());
        until("the administrator writes", async || {
            write(root.clone()).await.is_ok()
        })
        .await;
        let state = root.access().await.unwrap();
        assert!(state.closed && state.closed_by_config);

        until("the setting is stored", async || {
            root.set_closed(true, &options).await.is_ok()
        })
        .await;
        let state = root.access().await.unwrap();
        assert!(state.closed && !state.closed_by_config);

        // The request fails until every node has caught up and has reached `eu`.
        let everywhere = WriteOptions {
            write_concern: WriteConcern::All,
            ..WriteOptions::default()
        };
        until("no node ignores the request", async || {
            root.set_closed(false, &everywhere).await.is_ok()
        })
        .await;
        for place in &site.places {
            until("the node is open", async || {
                write(site.client_of(place)).await.is_ok()
            })
            .await;
        }
        store.stop().await;
    }
}
