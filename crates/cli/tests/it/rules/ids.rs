//! Keys that the store chooses.

use crate::support::played::{Store, manifest};

#[tokio::test]
async fn no_key_is_given_twice_and_a_repeated_request_gets_its_first() {
    let store = Store::start(&manifest(&[
        ("drawn", "type: Register"),
        ("orders", "type: Document, ids: {type: Region}"),
        ("bills", "type: Register, ids: {type: Range, ranges: [{region: eu, from: 1, to: 1}, {region: us, from: 2, to: 9}, {region: eu, from: 10, to: 10}]}"),
    ])).await;
    store.play(r#"
        eu,idempotency-key=a POST orders/keys {} => 201 "eu-1" location=/v1/collections/orders/keys/eu-1
        eu POST orders/keys [] => 409 TypeMismatch
        eu DELETE orders/keys/eu-1
        eu POST orders/keys {} => 201 "eu-2"
        eu PUT orders/keys/eu-3 {"taken": true}
        eu POST orders/keys {} => 201 "eu-4"
        settle
        us,idempotency-key=a POST orders/keys {} => 201 "eu-1"
        us POST bills/keys 0 => 201 "key":"2"
        eu POST bills/keys 0 => 201 "key":"1"
        eu POST bills/keys 0 => 201 "key":"10"
        eu POST bills/keys 0 => 409 RangeUsedUp
        ap POST bills/keys 0 => 409 RangeUsedUp
    "#).await;
    assert!(store.atoll("create orders {} --region us").contains("us-1"));
    let draw = async || {
        store.ok("eu,idempotency-key=b POST drawn/keys 7").await["key"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    let key = draw().await;
    assert_eq!((key.len(), &key[14..15], &key), (36, "7", &draw().await));
    assert_eq!(store.ok(&format!("eu GET drawn/keys/{key}")).await, 7);
}
