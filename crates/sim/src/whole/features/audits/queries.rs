//! Generated keys, foreign keys, preconditions, bulk deletes, streams, monitoring routes and Redis connections work across regions.

use serde_json::{Value, json};

use super::super::http::{Request, key_path};
use super::super::plan::{AP, US};
use super::super::redis::{Connection, Reply};
use super::super::runtime::sleep_ms;
use super::super::world::{Checked, World, ensure};
use super::{expect, expect_all};
use crate::Violation;

pub(super) fn collections() -> Vec<Value> {
    vec![
        json!({"name": "customers", "type": "Document", "deletes": "Soft"}),
        json!({"name": "orders", "type": "Document", "ids": {"type": "Region"}, "fields": [{"path": "/customer", "references": "customers"}]}),
        json!({"name": "tickets", "type": "Document", "writes": {"at": "Home", "home": {"by": "Field", "field": "/office", "regions": ["us", "ap"]}}}),
    ]
}

pub(super) async fn run(world: &World) -> Checked {
    let (customer, orders) = (key_path("customers", "ann"), "/v1/collections/orders/keys");
    let order = Request::post(orders, &json!({"customer": "ann"}));
    let steps = vec![
        (order.clone(), 409, "MissingReference"),
        (Request::put(&customer, &json!({"name": "Ann"})), 200, ""),
        (order, 201, "-1"),
        (
            Request::get(&format!("{orders}?field=/customer&equals=ann&count=true")),
            200,
            "\"count\":1",
        ),
        (
            Request::delete("/v1/admin/collections/customers"),
            409,
            "StillReferenced",
        ),
        (Request::delete(&customer), 200, ""),
        (Request::get(&customer), 404, ""),
        (
            Request::post(&format!("{customer}/ops"), &json!({"restore": true})),
            200,
            "",
        ),
        (Request::get(&customer), 200, "Ann"),
        (
            Request::delete("/v1/collections/home/keys?prefix=e"),
            200,
            "deleted",
        ),
        (
            Request::get("/v1/collections/home/keys?prefix=e&count=true"),
            200,
            "\"count\":0",
        ),
        (Request::get("/metrics"), 200, "atoll_"),
        (Request::get("/v1/regions"), 200, "Active"),
        (Request::get("/v1/topology"), 200, "endpoints"),
    ];
    expect_all(world, steps).await?;
    check_preconditions(world).await?;
    follow_changes(world).await?;
    use_redis(world).await
}

/// A field selects the home region, so either home region could have the key.
async fn check_preconditions(world: &World) -> Checked {
    let path = key_path("tickets", "t");
    let put = |office: &str| Request::put(&path, &json!({"office": office}));
    expect(world, put("us").header("if-none-match", "*"), 200, "").await?;
    let stored = expect(world, Request::get(&path), 200, r#"{"office":"us"}"#).await?;
    let tag = stored.header("etag").unwrap_or_default();
    let steps = vec![
        (
            put("ap").header("if-none-match", "*"),
            412,
            "already exists",
        ),
        (put("ap").header("if-match", tag), 409, "SeveralHomes"),
        (put("us").header("if-match", tag), 200, ""),
    ];
    expect_all(world, steps).await
}

async fn follow_changes(world: &World) -> Checked {
    let follow = Request::get(
        "/v1/changes?collection=local&prefix=news&since=now&follow=true&limit=1&values=true",
    );
    let write = async {
        sleep_ms(300).await;
        Request::put(&key_path("local", "news"), &json!("fresh"))
            .require(world, US)
            .await
    };
    let (feed, written) = tokio::join!(follow.send(world, AP), write);
    written?;
    ensure(feed.body.contains("fresh"), "change-feed", || {
        format!("a follower of the feed gets {feed}")
    })
}

async fn use_redis(world: &World) -> Checked {
    let connect = async |region| {
        Connection::open(world, region)
            .await
            .ok_or_else(|| Violation::broken("Redis is unreachable"))
    };
    let mut connections = [connect(world.store.regions()[0]).await?, connect(AP).await?];
    let check = |command: &str, reply: Reply, expected: &str| {
        ensure(
            reply == Reply::Value(expected.into()),
            "documented-response",
            || format!("{command} -> {reply:?}, instead of {expected}"),
        )
    };
    for (connection, command, expected) in [
        (0, "WATCH jobs", "OK"),
        (0, "MULTI", "OK"),
        (0, "RPUSH jobs a b", "QUEUED"),
        (0, "ZADD scores 1 ann", "QUEUED"),
        (0, "EXEC", "2 1"),
        (1, "BLPOP jobs 1", "jobs a"),
        (1, "ZRANGE scores 0 -1", "ann"),
        (1, "KEYS s*", "scores"),
        (1, "FLUSHDB", "OK"),
        (1, "DBSIZE", "0"),
        (1, "SUBSCRIBE news", "subscribe news 1"),
    ] {
        check(
            command,
            connections[connection].call(command).await,
            expected,
        )?;
    }
    connections[0].call("PUBLISH news hello").await;
    check(
        "SUBSCRIBE",
        connections[1].receive().await,
        "message news hello",
    )
}
