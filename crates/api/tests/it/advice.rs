//! The tallies behind `GET /v1/advice`.

use serde_json::json;

use atoll_api::advice::Tally;
use atoll_core::collection::Rules;
use atoll_core::{CollectionSpec, DataType, Policy, UpdateDelete};

#[test]
fn a_tally_counts_each_name_that_it_holds_once() {
    let mut tally = Tally::new(CollectionSpec {
        name: "users".parse().unwrap(),
        data_type: DataType::Document,
        policy: Policy::LastWriterWins,
        update_delete: UpdateDelete::UpdateWins,
        rules: Rules::default(),
    });
    for (key, field) in [("ann", "/email"), ("ann", "/email"), ("bo", "/id")] {
        let row = json!({
            "id": "1", "kind": "unique", "collection": "users", "key": key, "field": field,
            "versions": [], "policy": "LastWriterWins", "outcome": "open", "detected": "",
        });
        tally.add(&serde_json::from_str(&row.to_string()).unwrap());
    }
    assert_eq!(tally.name_bytes(), "ann/emailbo/id".len());
}
