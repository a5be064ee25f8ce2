//! Archives and restores where they meet cuts, rules, expiry and settings.

use std::time::Duration;

use serde_json::{Value, json};

use super::bucket::Bucket;
use super::{counting, manifest, now};
use crate::support::pace::put;
use crate::support::played::Store;
use crate::support::store::Plan;
use crate::support::until;

fn archived(bucket: &Bucket, more: &str, collections: &[(&str, &str)]) -> String {
    let backup = format!("backup: {{to: '{}', region: eu}}{more}", bucket.url("crm"));
    manifest(&backup, collections)
}

fn refusal(store: &Store, line: &str) -> String {
    let (_, told) = store.dev.refused(&Vec::from_iter(line.split(' ')));
    Vec::from_iter(told.split_whitespace()).join(" ")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_moment_that_kept_its_rules_comes_back_with_soft_deletes_and_expiry() {
    let bucket = Bucket::start("file").unwrap();
    let collections = [
        (
            "teams",
            "type: Document, fields: [{path: /owner, references: users}]",
        ),
        (
            "users",
            "type: Document, deletes: Soft, fields: [{path: /team, references: teams}, {path: /email, unique: true}]",
        ),
    ];
    let store = Store::start(&archived(&bucket, "", &collections)).await;
    store
        .play(
            r#"
        eu POST /v1/batch {"operations":[{"collection":"teams","key":"t","put":{"owner":"u"}},{"collection":"users","key":"u","put":{"team":"t"}}]}
        eu PUT users/keys/ann {"email":"a"}
        eu PUT users/keys/left {"name":"Bo"}
        eu DELETE users/keys/left
        eu PUT users/keys/stays {}
        atoll backup create good
        eu POST /v1/batch {"operations":[{"collection":"teams","key":"t","delete":true},{"collection":"users","key":"u","ops":{"purge":true}}]}
        eu PATCH users/keys/ann {"email":"b"}
        eu PUT users/keys/copy {"email":"a"}
        eu POST users/keys/left/ops {"purge":true}
        eu,atoll-expires-after=1h PATCH users/keys/stays {}
        settle
        atoll restore --backup good --collection teams,users --mode AsOf
        settle
        us GET teams/keys/t => 200 "owner":"u"
        us GET users/keys/u => 200 "team":"t"
        us GET users/keys/ann => 200 "email":"a"
        us GET users/keys/copy?deleted=true => 404
        us GET users/keys/left => 404
        us GET users/keys/left?deleted=true => 200 "name":"Bo""#,
        )
        .await;
    let stays = store.ask("us GET users/keys/stays").await;
    assert_eq!(stays.headers.get("atoll-expires-at"), None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cut_makes_moments_partial_and_a_sum_is_restored_once() {
    let bucket = Bucket::start("file").unwrap();
    let collections = [("votes", "type: Counter"), ("pages", "type: Register")];
    let store = Store::start(&archived(&bucket, "", &collections)).await;
    store
        .play(
            r#"
        us POST votes/keys/tea/ops {"increment":100}
        atoll backup create good
        eu POST votes/keys/tea/ops {"increment":5}
        settle
        cut ap
        ap PUT pages/keys/order 1
        atoll restore --backup good --collection votes --mode AsOf --region eu
        atoll restore --backup good --collection votes --mode AsOf --region ap"#,
        )
        .await;
    let at = now();
    assert!(
        store
            .atoll("backup create cut --partial")
            .contains("writes from ap")
    );
    let undo = |moment: &str| format!("restore --collection pages --mode AsOf {moment}");
    assert!(refusal(&store, &undo(&format!("--at {at}"))).contains("--partial"));
    store.play("heal\n atoll backup create healed").await;
    assert!(refusal(&store, &undo("--backup cut")).contains("--partial"));
    let list: Value = serde_json::from_str(&store.atoll("backup list -o json")).unwrap();
    assert_eq!(list["partial"], json!({"cut": ["ap"]}));
    for moment in ["--backup cut --partial", &format!("--at {at}")] {
        store.atoll(&undo(moment));
    }
    assert_eq!(store.ok("eu GET pages/keys/order").await, 1);
    assert_eq!(store.ok("us GET votes/keys/tea").await, 100);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn later_writes_stay_and_settings_end_no_archive_in_silence() {
    let bucket = Bucket::start("file").unwrap();
    let collections = [("votes", "type: Counter"), ("pages", "type: Register")];
    let store = Store::start(&archived(&bucket, "", &collections)).await;
    let increment = r#"eu POST votes/keys/tea/ops {"increment":1}"#;
    store
        .play(&format!("{increment}\n atoll backup create good"))
        .await;
    let after = now();
    tokio::time::sleep(Duration::from_millis(5)).await;
    store
        .play(&format!("{increment}\n atoll backup create"))
        .await;
    store.atoll(&format!(
        "restore --backup good --collection votes --mode AsOf --keep-after {after}"
    ));
    assert_eq!(store.ok("eu GET votes/keys/tea").await, 2);

    for (name, status) in [("first", 404), ("again", 200)] {
        store.ok("eu PUT pages/keys/later 1").await;
        let asked =
            json!({"name": name, "collections": ["pages"], "backup": "good", "mode": "AsOf"});
        let line = format!("eu POST /v1/admin/restores?once=undo {asked}");
        until("the restore is complete", async || {
            (store.ok(&line).await["state"] == "Complete").then_some(())
        })
        .await;
        assert_eq!(store.ask("eu GET pages/keys/later").await.status, status);
    }

    store
        .play(
            r#"
        atoll settings maxAge=168h backup.keep=48h
        eu GET /v1/admin/settings => 200 168h 48h file://
        eu PATCH /v1/admin/settings {"bakup":null} => 400 bakup
        eu PUT /v1/admin/settings {"changes":"2h"}
        eu PATCH /v1/admin/settings {"changes":"3h"}
        eu GET /v1/status => 200 backup=null
        atoll settings backup=null"#,
        )
        .await;
    assert_eq!(store.ok("eu GET /v1/status").await["backup"], Value::Null);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_region_goes_on_while_the_writer_is_gone() {
    let bucket = Bucket::start("file").unwrap();
    let mut store = Plan::new(&["eu", "us"], counting::collections())
        .start()
        .await;
    let (clients, url) = (store.clients(), bucket.url("shop"));
    let settings = json!({"backup": {"to": url, "region": "us", "every": "1s"}, "backupPolicy": {"anyRegion": true}});
    let writes = async |place: usize| {
        let backup = clients[place].status().await.ok()?.backup?;
        backup.until.filter(|_| backup.problem.is_none())
    };
    for client in &clients {
        client.patch_settings(&settings).await.unwrap();
    }
    until("us writes", async || writes(1).await).await;
    store.region_mut("us").stop().await;
    put(&clients[0], "home", 10).await;
    until("eu stands in", async || writes(0).await).await;
    until("a backup lacks us", async || {
        let contents = clients[0].archive_contents(None).await.ok()?;
        contents
            .partial
            .into_values()
            .find(|lacks| lacks == &["us"])
    })
    .await;
    store.region_mut("us").start();
    until("us writes again, alone", async || {
        writes(1).await.and(writes(0).await.is_none().then_some(()))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn texts_and_databases_come_back_into_the_running_store() {
    let bucket = Bucket::start("file").unwrap();
    let collections = [("pads", "type: Text"), ("notes", "type: Revisions")];
    let store = Store::start(&archived(&bucket, "", &collections)).await;
    let rev =
        async |path: &str| store.ok(&format!("eu GET /couch/notes/{path}")).await["_rev"].take();
    // Root `t` gets "ab"; the second update makes "bX" of it.
    let (ab, bx) = (
        r#"{"update":"AQEBAAQBAXQCYWIA"}"#,
        r#"{"update":"AQECAIQBAQFYAQEBAAE="}"#,
    );
    let file = r#""_attachments":{"f":{"content_type":"text/plain","data":"aGk="}}"#;
    store
        .play(&format!(
            r#"
        eu POST pads/keys/edited/ops {ab}
        eu POST pads/keys/gone/ops {ab}
        eu PUT /couch/notes/ann
        eu PUT /couch/notes/bo
        eu PUT /couch/notes/empty
        eu PUT /couch/notes/ann/a {{"n":1,{file}}}
        eu POST /couch/notes/ann/_bulk_docs {{"new_edits":false,"docs":[{{"_id":"old","_rev":"3-c","_deleted":true}}]}}
        eu PUT /couch/notes/bo/b {{"n":1,{file}}}
        eu PUT /couch/notes/bo/c {{"n":1}}
        atoll backup create good"#
        ))
        .await;
    let (a, b, c) = (rev("ann/a").await, rev("bo/b").await, rev("bo/c").await);
    store
        .play(&format!(
            r#"
        eu POST pads/keys/edited/ops {bx}
        eu POST pads/keys/gone/ops {bx}
        eu DELETE pads/keys/gone
        eu POST pads/keys/new/ops {ab}
        eu DELETE /couch/notes/ann
        eu DELETE /couch/notes/empty
        eu PUT /couch/notes/bo/b {{"_rev":{b},"n":2}}
        eu PUT /couch/notes/bo/c {{"_rev":{c},"_deleted":true}}
        eu PUT /couch/notes/bo/d {{}}
        settle"#
        ))
        .await;
    let counts = |more: &str| {
        let line = format!("restore --backup good --collection notes,pads -o json{more}");
        let job: Value = serde_json::from_str(&store.atoll(&line)).unwrap();
        let of = |place: usize| {
            ["broughtBack", "reverted", "deleted", "kept"]
                .map(|name| job["collections"][place][name].as_u64().unwrap())
        };
        [of(0), of(1)]
    };
    assert_eq!(counts(" --mode AsOf --plan"), [[2, 1, 1, 0], [1, 1, 1, 0]]);
    assert_eq!(counts(""), [[2, 0, 0, 2], [1, 0, 0, 2]]);
    assert_eq!(counts(" --mode AsOf"), [[0, 1, 1, 0], [0, 1, 1, 0]]);
    assert_eq!(counts(" --mode AsOf"), [[0; 4]; 2]);
    store
        .play(
            r#"
        settle
        us GET /couch/notes/empty => 200
        us GET /couch/notes/ann/old?rev=3-c => 200 "_deleted":true
        us GET /couch/notes/ann/a?attachments=true => 200 "n":1 aGk=
        us GET /couch/notes/bo/b?attachments=true => 200 "n":1 aGk= "3-
        us GET /couch/notes/bo/c => 200 "3-
        us GET /couch/notes/bo/d => 404
        us GET pads/keys/new => 404"#,
        )
        .await;
    assert_eq!(rev("ann/a").await, a);
    for name in ["edited", "gone"] {
        let text = store.send(&format!("us GET pads/keys/{name}?text=t")).await;
        assert_eq!(text.text().await.unwrap(), "ab");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_database_that_is_deleted_during_a_restore_stays_deleted() {
    let bucket = Bucket::start("file").unwrap();
    let store = Store::start(&archived(&bucket, "", &[("notes", "type: Revisions")])).await;
    store.ok("eu PUT /couch/notes/ann").await;
    for page in 0..10 {
        let docs = Vec::from_iter((0..500).map(|n| json!({"_id": format!("{page}-{n}")})));
        let docs = json!({"docs": docs});
        store
            .ok(&format!("eu POST /couch/notes/ann/_bulk_docs {docs}"))
            .await;
    }
    store
        .play("atoll backup create good\n eu DELETE /couch/notes/ann")
        .await;
    let asked = json!({"name": "undo", "collections": ["notes"], "backup": "good"});
    let line = format!("eu POST /v1/admin/restores?once=undo {asked}");
    store.ok(&line).await;
    until("the restore has created the database", async || {
        (store.ask("eu DELETE /couch/notes/ann").await.status == 200).then_some(())
    })
    .await;
    let job = until("the restore has ended", async || {
        Some(store.ok(&line).await).filter(|job| job["state"] != "Running")
    })
    .await;
    assert_eq!(job["state"], "Complete", "{job}");
    store.play("eu GET /couch/notes/ann => 404").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_waits_for_an_unreachable_home_region() {
    let bucket = Bucket::start("file").unwrap();
    let homed = "type: Register, writes: {at: Home, home: {regions: [ap]}}";
    let collections = [("pages", "type: Register"), ("seats", homed)];
    let store = Store::start(&archived(&bucket, "", &collections)).await;
    let good = "ap PUT seats/keys/k 1\n eu PUT pages/keys/k 1\n settle\n atoll backup create good";
    store.play(good).await;
    let mistake = "ap DELETE seats/keys/k\n eu DELETE pages/keys/k\n settle\n cut ap";
    store.play(mistake).await;
    let is_away = async || {
        let problem = store.ask("eu DELETE seats/keys/other").await.body;
        (problem["reason"] == "HomeAway").then_some(())
    };
    until("the home region is unreachable", is_away).await;
    let asked = json!({"name": "undo", "collections": ["pages", "seats"], "backup": "good", "mode": "AsOf"});
    let line = format!("eu POST /v1/admin/restores?once=undo {asked}");
    store.ok(&line).await;
    until("the first collection is restored", async || {
        (store.ask("eu GET pages/keys/k").await.status == 200).then_some(())
    })
    .await;
    until("a later write is rejected", is_away).await;
    assert_eq!(store.ok(&line).await["state"], "Running");
    store.play("heal").await;
    until("the restore is complete", async || {
        (store.ok(&line).await["state"] == "Complete").then_some(())
    })
    .await;
    store.play("settle\n eu GET seats/keys/k => 200").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_of_several_homes_take_one_write_for_each_home() {
    let bucket = Bucket::start("file").unwrap();
    let collections = [(
        "users",
        "type: Register, writes: {at: Home, home: {regions: [eu, us]}}",
    )];
    let store = Store::start(&archived(&bucket, "", &collections)).await;
    let all =
        |request: &str| String::from_iter((0..20).map(|n| request.replace('#', &n.to_string())));
    store
        .play(&(all("eu PUT users/keys/# 1\n") + "atoll backup create good"))
        .await;
    store
        .play(&(all("eu DELETE users/keys/#\n") + "settle"))
        .await;
    let entries = async || {
        let status = store.ok("eu GET /v1/status").await;
        let seqs = status["vector"].as_object().unwrap().values();
        seqs.filter_map(Value::as_u64).sum::<u64>()
    };
    let before = entries().await;
    store.atoll("restore --backup good --collection users");
    assert_eq!(entries().await - before, 2);
    store.play(&all("eu GET users/keys/# => 200\n")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_commands_of_the_manual_print_what_it_shows() {
    let bucket = Bucket::start("file").unwrap();
    let store = Store::start(&archived(&bucket, "", &[("pages", "type: Register")])).await;
    let good = "eu PUT pages/keys/home 1\n eu PUT pages/keys/about 1\n atoll backup create";
    store.play(good).await;
    let at = now();
    tokio::time::sleep(Duration::from_millis(5)).await;
    let mistake = "eu DELETE pages/keys/home\n eu PUT pages/keys/about 2\n settle";
    store.play(mistake).await;
    let page = include_str!("../../../../../docs/backups.md");
    let page = page.replace("s3://backups/shop", &bucket.url("crm"));
    let page = page
        .replace("2026-12-20T14:00:00Z", &at)
        .replace("kubectl atoll", "atoll");
    let commands = Vec::from_iter(page.split("   $ atoll ").skip(1));
    assert_eq!(commands.len(), 4);
    for command in commands {
        let (line, shown) = command.split_once('\n').unwrap();
        let told = store.atoll(line);
        // Figures, times and the store's own traits differ.
        let is_fixed = |word: &&str| {
            !word.contains(char::is_numeric) && !["shop", "encrypted", "KiB)"].contains(word)
        };
        for word in shown
            .split("```")
            .next()
            .unwrap()
            .split_whitespace()
            .filter(is_fixed)
        {
            assert!(told.contains(word), "{line}: {word}\n{told}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_later_delete_stays_when_the_store_has_forgotten_it() {
    let bucket = Bucket::start("file").unwrap();
    let (short, collections) = (
        "\n  retention: {changes: 1s}",
        [("pages", "type: Register")],
    );
    let store = Store::start(&archived(&bucket, short, &collections)).await;
    store
        .play("eu PUT pages/keys/a 1\n atoll backup create good")
        .await;
    let after = now();
    tokio::time::sleep(Duration::from_millis(5)).await;
    store.play("eu DELETE pages/keys/a").await;
    let mut number = 0;
    until("no slot is left of it", async || {
        number += 1;
        store.atoll(&format!("backup create n{number}"));
        (store.ok("eu POST /v1/admin/comparisons {}").await["slots"] == 0).then_some(())
    })
    .await;
    let undo = "restore --backup good --collection pages";
    let keeping = format!("{undo} --keep-after {after}");
    // The restore is rightly rejected if it starts more than `retention.changes` after the backup.
    until("a restore follows its backup in time", async || {
        number += 1;
        store.atoll(&format!("backup create n{number}"));
        let output = store.dev.run(&Vec::from_iter(keeping.split(' ')));
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.success() || errors.contains("reappear"),
            "{errors}"
        );
        output.status.success().then_some(())
    })
    .await;
    store
        .play(&format!(
            "eu GET pages/keys/a => 404\n atoll {undo}\n eu GET pages/keys/a => 200"
        ))
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn partitioned_restores_of_different_backups_do_not_add_up() {
    let bucket = Bucket::start("file").unwrap();
    let collections = [("c", "type: Counter"), ("m", "type: Map")];
    let store = Store::start(&archived(&bucket, "", &collections)).await;
    store
        .play(
            r#"
        eu POST c/keys/same/ops {"increment":7}
        eu POST c/keys/k/ops {"increment":10}
        eu POST m/keys/k/ops {"increment":{"a":10,"b":3},"put":{"name":"Ann"}}
        atoll backup create early
        eu POST c/keys/k/ops {"increment":5}
        eu POST m/keys/k/ops {"increment":{"a":5,"c":1},"add":{"tags":["x"]}}
        atoll backup create late
        settle
        cut ap"#,
        )
        .await;
    for (region, backup) in [("eu", "early"), ("ap", "late")] {
        let script = format!(
            r#"
        {region} POST c/keys/same/ops {{"increment":100}}
        {region} POST c/keys/k/ops {{"increment":100}}
        {region} POST m/keys/k/ops {{"increment":{{"a":100}}}}
        atoll restore --backup {backup} --collection c,m --mode AsOf --region {region}"#
        );
        store.play(&script).await;
    }
    store.play("heal").await;
    assert_eq!(store.ok("us GET c/keys/same").await, 7);
    assert_eq!(store.ok("us GET c/keys/k").await, 15);
    assert_eq!(
        store.ok("us GET m/keys/k").await,
        json!({"a": 15, "b": 3, "c": 1, "name": "Ann", "tags": ["x"]})
    );
    store.atoll("restore --backup early --collection m --mode AsOf --region eu");
    assert_eq!(
        store.ok("eu GET m/keys/k").await,
        json!({"a": 10, "b": 3, "name": "Ann"})
    );
}
