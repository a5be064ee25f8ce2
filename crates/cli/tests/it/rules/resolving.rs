//! Resolving a conflict changes nothing but the value.

use crate::support::played::{Store, manifest};

#[tokio::test]
async fn a_resolved_key_ends_when_it_would_have_or_stays() {
    let logins = "type: Register, expiresAfter: 30d, conflicts: {policy: KeepSiblings}";
    let store = Store::start(&manifest(&[("logins", logins)])).await;
    let script = "cut us
        eu,atoll-expires-after=1h PUT logins/keys/ends 1
        us,atoll-expires-after=2d PUT logins/keys/ends 2
        eu,atoll-expires-after=never PUT logins/keys/stays 1
        us,atoll-expires-after=never PUT logins/keys/stays 2
        heal";
    store.play(script).await;
    let listed = async || store.ok("eu GET logins/keys?values=true").await["items"].take();
    let before = listed().await;
    assert!(before[0]["expiresAt"].is_string() && before[1]["expiresAt"].is_null());
    for row in store.rows("logins").await {
        let id = row["id"].as_str().unwrap();
        store.atoll(&format!("conflicts resolve {id} --take eu --region eu"));
    }
    let after = listed().await;
    for key in 0..2 {
        assert_eq!(after[key]["value"], 1);
        assert_eq!(after[key]["expiresAt"], before[key]["expiresAt"]);
    }
}
