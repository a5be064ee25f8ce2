//! What tests of nodes in this process share.

use std::time::Duration;

use atoll_core::intent::{Action, Intent, Parsed};
use atoll_store::Request;

/// Long enough for a busy machine.
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);

/// Waits until something is so.
pub(crate) async fn until(what: &str, mut is_so: impl AsyncFnMut() -> bool) {
    atoll_testkit::until(what, PATIENCE, async || is_so().await.then_some(())).await;
}

/// One change of one key, without conditions.
pub(crate) fn request(collection: &str, key: &str, action: Action) -> Request {
    let intent = Intent {
        collection: collection.parse().expect("a collection's name"),
        key: key.parse().expect("a key"),
        action,
        precondition: None,
        context: None,
        parsed: Parsed::default(),
        expiry: None,
    };
    Request {
        intents: vec![intent],
        trace: None,
        idempotency: None,
        generates_key: false,
        is_away: false,
    }
}
