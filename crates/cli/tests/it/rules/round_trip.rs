//! Import knows the rules of its collection, and takes back all that export writes.

use crate::support::played::{Store, manifest};

const PEOPLE: &str = "type: Document, deletes: Soft, expiresAfter: 1d, fields: [{path: /boss, references: NAME}, \
                      {path: /age, type: Integer}, {path: /mail, unique: true}]";

#[tokio::test]
async fn references_in_any_order_soft_deletes_and_never_come_back() {
    let (people, copy) = (
        PEOPLE.replace("NAME", "people"),
        PEOPLE.replace("NAME", "copy"),
    );
    let store = Store::start(&manifest(&[("people", &people), ("copy", &copy)])).await;
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str| folder.path().join(name).display().to_string();
    let table = "id,boss,age,mail,zip\na,d,007,,01\nb,c,,,\nc,b,3,,02\nd,e,4,,03\ne,,5,,04\n";
    std::fs::write(file("people.csv"), table).unwrap();
    let told = store.atoll(&format!("import people {} --batch 1", file("people.csv")));
    assert!(told.contains("5 keys written"), "{told}");
    let script = r#"eu GET people/keys/a => 200 {"age":7,"boss":"d","id":"a","zip":"01"}
        eu GET people/keys/b => 200 {"boss":"c","id":"b","zip":""}
        eu DELETE people/keys/e
        eu,atoll-expires-after=never POST people/keys/a/ops {"touch": true}"#;
    store.play(script).await;
    let export = |name| store.atoll(&format!("export {name} --deleted"));
    let lines = export("people");
    assert!(lines.contains(r#""expiresAfter":"never""#) && lines.contains(r#""deleted":true"#));
    std::fs::write(file("people.ndjson"), &lines).unwrap();
    store.atoll(&format!("import copy {} --batch 2", file("people.ndjson")));
    assert_eq!(export("copy"), lines);
}
