//! Web pages of `browserOrigins` reach data, and nothing else.

use crate::support::played::{Store, manifest};

#[tokio::test]
async fn a_declared_page_may_read_and_write_and_not_administer() {
    let store = Store::start(&manifest(&[("notes", "type: Register")])).await;
    // `atoll dev` declares the pages on loopback.
    let (ours, other) = (
        "eu,origin=http://localhost:5173",
        "eu,origin=https://other.example",
    );
    let asks = "access-control-request-method=PUT,access-control-request-headers=atoll-session";
    let allowed = "access-control-allow-origin=http://localhost:5173";
    let script = format!(
        "{ours},{asks} OPTIONS notes/keys/a => 204 {allowed} allow-methods=PUT allow-headers=atoll-session
        {ours} GET notes/keys/a => 404 {allowed}
        {ours} PUT notes/keys/a 1 => 200 {allowed} expose-headers=etag
        {other},{asks} OPTIONS notes/keys/a => 403 browserOrigins"
    );
    store.play(&script).await;
    for request in [
        format!("{other} GET notes/keys/a"),
        format!("{ours} GET /v1/admin/settings"),
        format!("{ours},{asks} OPTIONS /v1/admin/collections"),
    ] {
        let headers = store.ask(&request).await.headers;
        assert!(
            !headers.contains_key("access-control-allow-origin"),
            "{request}"
        );
    }
}
