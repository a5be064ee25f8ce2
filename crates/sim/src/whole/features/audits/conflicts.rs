//! Concurrent writes are merged by a function, or are listed and resolved, with the same result in every region.

use serde_json::{Value, json};

use super::super::http::{Request, key_path};
use super::super::network::Condition;
use super::super::plan::{AP, US};
use super::super::world::{Checked, World};
use super::{expect, expect_all};

const SUM: &str = "function merge(base, versions) { return versions.reduce((sum, { value }) => sum + value - base, base); }";

pub(super) fn collections() -> Vec<Value> {
    vec![
        json!({"name": "sums", "type": "Register", "conflicts": {"policy": "Custom", "merge": {"source": SUM}}}),
        json!({"name": "notes", "type": "Register", "conflicts": {"policy": "KeepSiblings", "base": true}}),
        json!({"name": "users", "type": "Document", "fields": [{"path": "/email", "unique": true}]}),
    ]
}

pub(super) async fn run(world: &World) -> Checked {
    let write = |sum: u64, note: Value, user: &str, email: &str| {
        Request::post(
            "/v1/batch",
            &json!({"operations": [
                {"collection": "sums", "key": "k", "put": sum},
                {"collection": "notes", "key": "k", "put": note},
                {"collection": "users", "key": user, "put": {"email": email}},
            ]}),
        )
    };
    expect(
        world,
        write(10, json!({"a": 0, "b": 0}), "ann", "first"),
        200,
        "",
    )
    .await?;
    world.settle().await?;
    for other in world
        .store
        .regions()
        .into_iter()
        .filter(|region| *region != US)
    {
        world.store.network.set((US, other), Condition::Blackhole);
    }
    write(12, json!({"a": 1, "b": 0}), "bob", "shared")
        .require(world, US)
        .await?;
    write(15, json!({"a": 0, "b": 2}), "eve", "shared")
        .require(world, AP)
        .await?;
    world.store.network.heal();

    let open = || Request::get("/v1/conflicts?collection=notes&state=open");
    let rows = expect(world, open(), 200, "siblings-kept").await?.json();
    let row = format!(
        "/v1/conflicts/{}",
        rows["conflicts"][0]["id"].as_str().unwrap_or_default()
    );
    let settle = |collection, take| {
        Request::post(
            "/v1/conflicts/settle",
            &json!({"collection": collection, "take": take}),
        )
    };
    let preview = json!({"conflicts": {"policy": "LastWriterWins"}});
    let steps = vec![
        (Request::get(&key_path("sums", "k")), 200, "17"),
        (Request::get("/v1/conflicts?collection=sums"), 200, "merged"),
        (
            Request::post("/v1/collections/sums/preview", &preview),
            200,
            "17",
        ),
        (Request::put(&key_path("sums", "k"), &json!(18)), 200, ""),
        (Request::get(&key_path("sums", "k")), 200, "18"),
        (Request::get(&key_path("notes", "k")), 300, "siblings"),
        (Request::get(&row), 200, "notes"),
        (Request::get(&format!("{row}/question")), 200, "suggestion"),
        (Request::get("/v1/advice"), 200, "notes"),
        (settle("notes", "merge"), 200, "\"settled\":1"),
        (
            Request::get(&key_path("notes", "k")),
            200,
            r#"{"a":1,"b":2}"#,
        ),
        (open(), 200, "[]"),
        (
            Request::get("/v1/conflicts?collection=users&kind=unique"),
            200,
            "eve",
        ),
        (settle("users", "us"), 200, "\"settled\":1"),
        (Request::get(&key_path("users", "eve")), 200, "{}"),
    ];
    expect_all(world, steps).await
}
