//! Documents that programs of different releases read and write.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use std::collections::BTreeSet;
use std::iter::once;

use atoll_api::access::{IssuerDefinition, UserSpec};
use atoll_api::compat::{Document, Release, Vocabulary, decode_leniently};
use atoll_api::http::{
    BatchItems, BatchRequest, ClockState, CollectionList, DefinitionList, JobState, KeyPage,
    KeyQuery, LinkState, ListPage, ListQuery, MemberState, NodeRole, Progress, RecoveryPhase,
    RegionSettings, TopologyDeclaration,
};
use atoll_api::manifest::{CollectionDefinition, Role};
use atoll_api::openapi::ROUTES;
use serde::de::value::{Error, MapDeserializer, SeqDeserializer};
use serde::de::{DeserializeOwned, Error as _, IgnoredAny, IntoDeserializer, Visitor};
use serde::{Deserializer, forward_to_deserialize_any};
use serde_json::{Value, from_value, json};

/// Follows `path` through a type's `Deserialize` implementation, and records the fields or variants at its end.
struct Probe<'a> {
    path: &'a [&'a str],
    found: &'a mut Vec<String>,
}

impl IntoDeserializer<'_, Error> for Probe<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl<'de> Deserializer<'de> for Probe<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(Error::custom("end of the path"))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        if let Some((field, path)) = self.path.split_first() {
            return visitor.visit_map(MapDeserializer::new(once((*field, Probe { path, ..self }))));
        }
        self.found
            .extend(fields.iter().map(|name| format!(".{name}")));
        self.deserialize_any(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.found
            .extend(variants.iter().map(|name| format!("={name}")));
        self.deserialize_any(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(SeqDeserializer::new(once(self)))
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf
        unit unit_struct newtype_struct tuple tuple_struct map identifier ignored_any
    }
}

/// Every field and enum value that `T` accepts, in the notation of [`Document::terms`].
fn terms_of<T: DeserializeOwned>(prefix: &str) -> BTreeSet<String> {
    let (mut terms, mut pending) = (BTreeSet::new(), vec![String::new()]);
    while let Some(parent) = pending.pop() {
        let (path, mut found) = (Vec::from_iter(parent.split('.').skip(1)), Vec::new());
        assert!(
            T::deserialize(Probe {
                path: &path,
                found: &mut found
            })
            .is_err()
        );
        for step in found {
            terms.insert(format!("{prefix}{parent}{step}"));
            if step.starts_with('.') {
                pending.push(format!("{parent}{step}"));
            }
        }
    }
    terms
}

fn release(user_agent: &str) -> Release {
    Release::from_user_agent(user_agent).unwrap()
}

#[test]
fn every_writable_field_and_enum_value_names_its_release() {
    let collections =
        &terms_of::<DefinitionList>("") | &terms_of::<CollectionDefinition>(".collections");
    let this_build = release(concat!("atoll/", env!("CARGO_PKG_VERSION")));
    for (document, accepted) in [
        (Document::Collections, collections),
        (Document::Settings, terms_of::<RegionSettings>("")),
        (Document::Topology, terms_of::<TopologyDeclaration>("")),
        (Document::User, terms_of::<UserSpec>("")),
        (Document::Issuer, terms_of::<IssuerDefinition>("")),
    ] {
        let (releases, listed): (Vec<_>, BTreeSet<_>) = document.terms().into_iter().unzip();
        assert_eq!(
            &accepted ^ &listed,
            BTreeSet::new(),
            "{document:?}: add a row with the next release to src/compat/schema.rs"
        );
        assert!(releases.iter().all(|since| *since <= this_build));
    }
}

#[test]
fn published_releases_gain_no_fields() {
    let documents = [
        Document::Collections,
        Document::Settings,
        Document::Topology,
        Document::User,
        Document::Issuer,
    ];
    let terms = documents.map(Document::terms).concat();
    for (published, count) in [
        ("atoll/0.1.0", 37),
        ("atoll/0.2.0", 58),
        ("atoll/0.3.0", 46),
    ] {
        let added = terms
            .iter()
            .filter(|(since, _)| *since == release(published));
        assert_eq!(added.count(), count, "{published}");
    }
}

#[test]
fn every_route_that_replaces_a_document_is_covered() {
    let documents = [
        "putCollections",
        "putSettings",
        "putTopology",
        "putUser",
        "putIssuer",
    ];
    let single_values = ["putKey", "putAccess", "putPassword", "partitionRegion"];
    let routes = ROUTES.iter().filter(|route| route.method.as_str() == "PUT");
    assert_eq!(
        BTreeSet::from_iter(routes.map(|route| route.id)),
        BTreeSet::from_iter(documents.into_iter().chain(single_values)),
        "a new PUT route needs a compat::Document"
    );
}

#[test]
fn the_release_comes_from_the_atoll_product_of_a_user_agent() {
    assert_eq!(release("deploy/7 atoll/0.2.5-rc1"), release("atoll/0.2"));
    assert!(release("atoll/0.10.0") > release("atoll/0.3.0"));
    for other in [
        "",
        "curl/8.5.0",
        "atoll/",
        "atoll/1",
        "atoll/x.y",
        "my-atoll/0.1.0",
    ] {
        assert_eq!(Release::from_user_agent(other), None, "{other}");
    }
}

/// The collections that a node declares when `user_agent` replaces `stored` with `sent`.
fn declared(user_agent: &str, stored: &Value, sent: &Value) -> Value {
    let mut request = json!({"collections": sent});
    let writer = Vocabulary::of_writer(
        Document::Collections,
        Release::from_user_agent(user_agent),
        &request,
    );
    writer
        .preserve_unknown(&json!({"collections": stored}), &mut request)
        .unwrap();
    request["collections"].take()
}

#[test]
fn a_writer_removes_only_the_rules_of_its_own_release() {
    let stored = json!([
        {"name": "stock", "type": "Counter", "min": 0, "expiresAfter": "1h"},
        {"name": "staff", "type": "Document", "writes": {"at": "Majority"},
         "fields": [{"path": "/age"}, {"path": "/email", "unique": true, "required": true}]},
        {"name": "cache", "type": "Mixed"},
    ]);
    let bare = json!([{"name": "stock", "type": "Counter"}, {"name": "staff", "type": "Document"}]);
    assert_eq!(declared("atoll/0.1.0", &stored, &bare), stored);
    let kept = json!([
        {"name": "stock", "type": "Counter", "min": 0},
        {"name": "staff", "type": "Document", "writes": {"at": "Majority"}, "fields": [{"path": "/email", "required": true}]},
        {"name": "cache", "type": "Mixed"},
    ]);
    assert_eq!(declared("atoll/0.2.0", &stored, &bare), kept);
    let mut with_field = bare.clone();
    with_field[1]["fields"] = json!([{"path": "/email"}]);
    assert_eq!(declared("atoll/0.1.0", &stored, &with_field), kept);
    for user_agent in ["atoll/0.3.0", "atoll/9.0.0", "curl/8.5.0", ""] {
        assert_eq!(declared(user_agent, &stored, &bare), bare, "{user_agent}");
    }
    let explicit = json!([{"name": "stock", "type": "Counter", "min": null}]);
    assert_eq!(declared("atoll/0.2.0", &stored, &explicit)[0], explicit[0]);
}

#[test]
fn a_merge_function_survives_a_writer_that_read_its_fallback_policy() {
    let pages =
        |conflicts: Value| json!([{"name": "pages", "type": "Register", "conflicts": conflicts}]);
    let stored =
        pages(json!({"policy": "Custom", "merge": {"source": "f", "otherwise": "KeepSiblings"}}));
    let sent = pages(json!({"policy": "KeepSiblings"}));
    assert_eq!(declared("atoll/0.1.0", &stored, &sent), stored);
    assert_eq!(declared("atoll/0.2.0", &stored, &sent), sent);
}

#[test]
fn unknown_states_become_placeholders_that_are_not_healthy() {
    fn placeholder<T: DeserializeOwned>() -> T {
        assert!(from_value::<T>(json!("New")).is_err());
        let (value, unknown) = decode_leniently::<T, IgnoredAny>(&json!("New")).unwrap();
        assert_eq!(unknown[0].value, "New");
        value
    }
    assert_eq!(placeholder::<ClockState>(), ClockState::Unknown);
    assert_eq!(placeholder::<JobState>(), JobState::Failed);
    assert_eq!(placeholder::<LinkState>(), LinkState::Connecting);
    assert_eq!(placeholder::<MemberState>(), MemberState::Joining);
    assert_eq!(placeholder::<NodeRole>(), NodeRole::Learner);
    assert_eq!(placeholder::<Progress>(), Progress::Starting);
    assert_eq!(placeholder::<RecoveryPhase>(), RecoveryPhase::Copying);
    assert_eq!(placeholder::<Role>(), Role::ReadOnly);
}

#[test]
fn malformed_responses_and_unknown_types_in_stored_data_are_errors() {
    for page in [
        json!({"items": 1}),
        json!({"items": [{"key": 1}]}),
        json!({"items": [{"key": "k", "fieldTypes": {"f": "Graph"}}]}),
    ] {
        assert!(
            decode_leniently::<ListPage, IgnoredAny>(&page).is_err(),
            "{page}"
        );
    }
}

#[test]
fn superseded_types_convert_without_loss() {
    let batch = json!({"operations": [{"collection": "c", "key": "k", "put": 1, "ifMatch": "*"}]});
    let old: BatchRequest = from_value(batch.clone()).unwrap();
    assert_eq!(json!(BatchItems::from(old)), batch);
    let list = json!({"collections": [{"name": "c", "type": "Register", "conflicts": {"policy": "KeepSiblings"}}]});
    let old: CollectionList = from_value(list.clone()).unwrap();
    assert_eq!(json!(DefinitionList::from(old)), list);
    let query = json!({"prefix": "a", "start": "b", "end": "c", "limit": 1, "values": true});
    let old: KeyQuery = from_value(query.clone()).unwrap();
    assert_eq!(ListQuery::from(old), from_value(query).unwrap());
    let page = json!({"items": [{"key": "k"}], "next": "l"});
    let new: ListPage = from_value(page.clone()).unwrap();
    assert_eq!(json!(KeyPage::from(new)), page);
}
