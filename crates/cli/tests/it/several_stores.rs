//! One `atoll dev` that runs several GeoStores.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use std::fs;

use crate::support::dev::{Dev, MANIFEST};

const RECORDS: &str = "
---
apiVersion: atoll.dev/v1alpha1
kind: GeoStore
metadata: { name: records }
spec: { topology: { type: AllToAll }, regions: [{ name: eu }] }
---
apiVersion: atoll.dev/v1alpha1
kind: Collection
metadata: { name: records-pages }
spec: { storeRef: { name: records }, name: pages, type: Register }
";

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

#[test]
fn a_second_store_has_its_own_data_and_regions() {
    let dev = Dev::start(tempfile::tempdir().unwrap());
    dev.told(&words("put pages home 1"));
    fs::write(&dev.manifest, [MANIFEST, RECORDS].concat()).unwrap();
    dev.signal("-HUP");
    dev.until(&["version"], |_| dev.log().contains("a GeoStore was added"));

    let dev = Dev::start_with(dev.end(), &words("--wan-rate eu=100Mbit"));
    dev.told(&words("put pages home 2 --geostore records"));
    assert_eq!(dev.told(&words("get pages home")), "1\n");
    for (line, expected) in [
        (
            "get pages home --geostore records --region us",
            "available regions: eu",
        ),
        (
            "get pages home --geostore typo",
            "available stores: shop, records",
        ),
    ] {
        let (code, message) = dev.refused(&words(line));
        assert!(code == 2 && message.contains(expected), "{message}");
    }

    let grown = RECORDS.replace("{ name: eu }", "{ name: eu }, { name: paris }");
    fs::write(&dev.manifest, [MANIFEST, grown.as_str()].concat()).unwrap();
    dev.signal("-HUP");
    let read = words("get pages home --geostore records --region paris");
    dev.until(&read, |value| value == "2\n");
    assert_eq!(dev.refused(&words("get pages home --region paris")).0, 2);
}
