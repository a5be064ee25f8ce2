//! Keys of the past, written into the running store.

use serde_json::{Value, json};

use super::bucket::Bucket;
use super::{manifest, now, text};
use crate::support::number;
use crate::support::played::Store;

fn counts(store: &Store, line: &str) -> [u64; 4] {
    let job: Value =
        serde_json::from_str(&store.atoll(&format!("restore {line} -o json"))).unwrap();
    ["broughtBack", "reverted", "deleted", "kept"]
        .map(|name| job["collections"][0][name].as_u64().unwrap())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_and_spoiled_pages_come_back_and_newer_writes_stay() {
    let (bucket, pages) = (Bucket::start("file").unwrap(), number("PAGES", 2000));
    let store = Store::start(&manifest(
        &format!("backup: {{to: '{}'}}", bucket.url("crm")),
        &[("pages", "type: Document")],
    ))
    .await;
    let page = |n: u64, title: &str| (format!("{n:07}"), json!({"title": title, "n": n}));
    let (deleted, spoiled) = (pages / 10, pages / 100);
    store
        .fill("eu", "pages", (0..pages).map(|n| page(n, "good")))
        .await;
    store.play("settle\n atoll backup create").await;
    let at = now();
    for numbers in Vec::from_iter(0..deleted).chunks(1000) {
        let operations =
            Vec::from_iter(numbers.iter().map(
                |n| json!({"collection": "pages", "key": page(*n * 10, "").0, "delete": true}),
            ));
        store
            .ok(&format!(
                "us POST /v1/batch {}",
                json!({"operations": operations})
            ))
            .await;
    }
    store
        .fill(
            "us",
            "pages",
            (0..spoiled).map(|n| page(n * 100 + 1, "spoiled")),
        )
        .await;
    store.play("us PUT pages/keys/spam {}\n settle").await;
    let noticed = now();
    store
        .fill(
            "ap",
            "pages",
            [page(0, "newer"), page(2, "newer")].into_iter(),
        )
        .await;
    store.play("settle\n atoll backup create").await;
    let (stop, mut written) = (std::sync::atomic::AtomicBool::new(false), 0);
    let clients = async {
        while !stop.load(std::sync::atomic::Ordering::Relaxed) {
            store
                .ok(&format!("ap PUT pages/keys/new-{written} {{}}"))
                .await;
            written += 1;
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
    };
    let (restoring, line) = (
        store.clone(),
        format!("--collection pages --at {at} --keep-after {noticed}"),
    );
    let restores = async {
        let runs = ["Missing --plan", "Missing", "AsOf --plan", "AsOf", "asof"];
        let done = tokio::task::spawn_blocking(move || {
            runs.map(|mode| counts(&restoring, &format!("{line} --mode {mode}")))
        })
        .await;
        stop.store(true, std::sync::atomic::Ordering::Relaxed);
        done.unwrap()
    };
    let ((), done) = tokio::join!(clients, restores);
    println!("brought back, reverted, deleted, kept: {done:?}; {written} writes meanwhile");
    let (missing, as_of) = ([deleted - 1, 0, 0], [0, spoiled, 1]);
    assert_eq!(
        done.map(|[brought_back, reverted, deleted, _]| [brought_back, reverted, deleted]),
        [missing, missing, as_of, as_of, [0; 3]]
    );
    store.play("settle").await;
    let all = store.all("us GET pages/keys?values=true&limit=1000").await;
    let titled = |title: &str| {
        all.iter()
            .filter(|item| item["value"]["title"] == title)
            .count() as u64
    };
    assert_eq!(
        (titled("good"), titled("newer"), all.len() as u64),
        (pages - 2, 2, pages + written)
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_type_comes_back_and_what_cannot_be_had_is_refused() {
    let bucket = Bucket::start("file").unwrap();
    let types = [
        ("r", "type: Register"),
        ("c", "type: Counter"),
        ("s", "type: Set"),
        ("m", "type: Map"),
        ("t", "type: Text"),
    ];
    let store = Store::start(&manifest(
        &format!("backup: {{to: '{}'}}", bucket.url("crm")),
        &types,
    ))
    .await;
    let all = async || {
        let mut all = Vec::new();
        for collection in ["r", "c", "s", "m"] {
            all.push(
                store
                    .all(&format!("us GET {collection}/keys?values=true"))
                    .await,
            );
        }
        all
    };
    store
        .play(
            r#"
        eu,atoll-expires-after=1h PUT r/keys/k 1.50
        eu POST c/keys/k/ops {"increment":7}
        us POST s/keys/k/ops {"add":["a",2]}
        ap POST m/keys/k/ops {"put":{"name":"Ann"},"increment":{"visits":3},"add":{"tags":["x"]}}
        settle
        atoll backup create good"#,
        )
        .await;
    let before = all().await;
    store
        .play(
            r#"
        eu DELETE r/keys/k
        us POST c/keys/k/ops {"increment":5}
        us POST s/keys/k/ops {"add":["b"],"remove":[2]}
        ap POST m/keys/k/ops {"put":{"other":1},"increment":{"visits":1}}
        settle
        atoll restore --backup good --collection r,c,s,m --mode AsOf
        settle
        atoll backup verify"#,
        )
        .await;
    assert_eq!(all().await, before);
    assert!(text(&before[0][0]["expiresAt"]) > now().as_str());
    for (line, words) in [
        (
            "restore --collection r --at 2020-01-01T00:00:00Z",
            "choose a point in time from",
        ),
        (
            "restore --collection r --at 2099-01-01T00:00:00Z",
            "choose a point in time from",
        ),
        (
            "restore --collection r --at yesterday",
            "give a date, time and zone",
        ),
        ("restore --collection r --backup bad", "good"),
        (
            "restore --collection x --backup good",
            "collections that can be restored: c, m, r, s, t",
        ),
        ("backup create good", "another"),
        ("backup create --to s3://name:secret@bucket", "credentials"),
    ] {
        let (_, told) = store.dev.refused(&Vec::from_iter(line.split(' ')));
        assert!(told.contains(words), "{line}: {told}");
    }
    assert!(store.atoll("backup list").contains("good"));
    let other = Store::start(&manifest("", &types)).await;
    assert!(
        other
            .dev
            .refused(&["backup", "create", "--to", &bucket.url("crm")])
            .1
            .contains("another store")
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn oversized_values_are_restored() {
    use base64::Engine as _;

    let bucket = Bucket::start("file").unwrap();
    let types = [
        ("c", "type: Counter"),
        ("m", "type: Map"),
        ("d", "type: Document"),
        ("t", "type: Text"),
    ];
    let backup = format!("backup: {{to: '{}'}}", bucket.url("crm"));
    let store = Store::start(&manifest(&backup, &types)).await;
    let path = store.dev.directory.path().join("text.ndjson");
    for client in [7_u8, 8] {
        // The client inserts a binary value of 9 MiB into the root `t`, and deletes nothing.
        let mut update = vec![1, 1, client, 0, 3, 1, 1, b't', 0x80, 0x80, 0xC0, 4];
        update.resize(update.len() + (9 << 20) + 1, 0);
        let update = base64::engine::general_purpose::STANDARD.encode(update);
        std::fs::write(&path, format!(r#"{{"key":"k","valueBase64":"{update}"}}"#)).unwrap();
        store.atoll(&format!("import t {}", path.display()));
        let script = r#"eu POST c/keys/k/ops {"increment":9223372036854775807,"oversized":true}
            eu POST m/keys/k/ops {"increment":{"n":-9223372036854775808},"oversized":true}"#;
        store.play(script).await;
    }
    let numbers = "1e15,".repeat(60_000);
    store
        .ok(&format!(r#"eu PUT d/keys/k {{"a":[{numbers}1]}}"#))
        .await;
    store.play("settle\n atoll backup create good").await;
    for (name, _) in types {
        let before = store.atoll(&format!("export {name}"));
        store
            .play(&format!("eu DELETE {name}/keys/k\n settle"))
            .await;
        let line = format!("--backup good --collection {name} --mode AsOf");
        assert_eq!(counts(&store, &line), [1, 0, 0, 0], "{name}");
        store.play("settle").await;
        assert!(
            store.atoll(&format!("export {name}")) == before,
            "{name} differs"
        );
    }
}
