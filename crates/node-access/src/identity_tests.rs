//! Identities, from signed JWTs and stored records to permissions.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use serde::Deserialize as _;
use serde_json::{Value, json};

use atoll_api::access::{IssuerDefinition, TokenRequest, UserSpec};
use atoll_core::permission::Verb;

use crate::{Author, Book, Edit, Minting, Proof, Standing, jwt};

const AUTHOR: Author<'static> = Author {
    name: "root",
    manager: None,
    drawn: 1,
};

fn key_pair(seed: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap()
}

fn key_set(seeds: &[u8]) -> Value {
    let key = |seed: &u8| json!({"kty": "OKP", "crv": "Ed25519", "x": BASE64.encode(key_pair(*seed).public_key())});
    json!({"keys": Value::from_iter(seeds.iter().map(key))})
}

/// A null in `changes` removes the field.
fn merged(mut base: Value, changes: &Value) -> Value {
    let fields = base.as_object_mut().unwrap();
    fields.extend(changes.as_object().unwrap().clone());
    fields.retain(|_, value| !value.is_null());
    base
}

fn sign(issuer: &str, claims: &Value) -> String {
    let base =
        json!({"iss": format!("https://{issuer}.example"), "aud": "atoll", "sub": "7", "exp": 60});
    let text = [json!({"alg": "EdDSA"}), merged(base, claims)]
        .map(|part| BASE64.encode(part.to_string()))
        .join(".");
    format!(
        "{text}.{}",
        BASE64.encode(key_pair(1).sign(text.as_bytes()))
    )
}

fn apply(book: &mut Book, edits: Vec<Edit>) {
    for edit in edits {
        book.set(&edit.key, &[edit.value]);
    }
    book.reconcile_keys();
}

/// Always stores the issuer, as an older version would. Returns whether this version accepts the change.
fn put_issuer(book: &mut Book, name: &str, settings: &Value) -> bool {
    let base = json!({"url": format!("https://{name}.example"), "audience": "atoll", "jwks": key_set(&[1])});
    let issuer = IssuerDefinition::deserialize(merged(base, settings)).unwrap();
    let is_accepted = book.check_issuer_overlaps(name, &issuer).is_ok();
    let edits = book.put_issuer(name, issuer, AUTHOR).unwrap();
    apply(book, edits);
    is_accepted
}

/// Like [`put_issuer`].
fn put_user(book: &mut Book, name: &str, keys: &str, fields: &Value) -> bool {
    let base =
        json!({"permissions": [{"collections": ["notes"], "keys": keys, "verbs": ["Read"]}]});
    let spec = UserSpec::read(merged(base, fields)).unwrap();
    let is_accepted = book.check_user_overlaps(name, &spec).is_ok();
    let edits = book.put_user(name, spec, AUTHOR).unwrap();
    apply(book, edits);
    is_accepted
}

fn minting(seed: u8, created_by: Vec<String>) -> Minting {
    Minting {
        request: TokenRequest::default(),
        secret: [seed; 32],
        now_ms: 0,
        until_ms: None,
        rests_on: None,
        created_by,
    }
}

fn everybody_of(issuer: &str) -> Value {
    json!({"identities": [{"issuer": issuer}]})
}

/// The subjects of issuer `a` have their own keys.
fn staffed() -> Book {
    let mut book = Book::default();
    assert!(put_issuer(&mut book, "a", &json!({})));
    assert!(put_user(
        &mut book,
        "staff",
        "{subject}/",
        &everybody_of("a")
    ));
    book
}

fn authenticate(book: &Book, issuer: &str, claims: &Value) -> Option<Standing> {
    let proof = jwt::verify(&sign(issuer, claims), &book.all_trusted(), 0).ok()?;
    book.standing(&Proof::Jwt(Box::new(proof))).ok()
}

#[test]
fn lists_of_issuers_hold_no_parsed_key_sets() {
    let book = staffed();
    assert!(
        book.issuer("a")
            .unwrap()
            .issuer
            .unwrap()
            .jwks
            .is_some_and(|set| !set.is_null())
    );
    assert_eq!(book.all_trusted()[0].issuer.jwks, Some(Value::Null));
    assert_eq!(book.issuer_versions("a")[0].jwks, Some(Value::Null));
    assert!(!book.all_trusted()[0].keys.is_empty());
}

#[test]
fn an_issuer_is_trusted_only_while_its_versions_agree() {
    let record = |audience: &str| {
        let issuer =
            json!({"url": "https://a.example", "audience": audience, "jwks": key_set(&[1])});
        Some(json!({"issuer": issuer}).to_string().into())
    };
    let removal = || Some(r#"{"issuer":null}"#.into());
    let mut book = Book::default();
    for (versions, definitions, is_trusted) in [
        (vec![record("x")], 1, true),
        (vec![record("x"), record("y")], 2, false),
        (vec![record("y"), record("y")], 2, true),
        (vec![removal(), record("y")], 1, false),
        (vec![record("y"), None], 1, false),
        (vec![removal()], 0, false),
        (vec![record("x")], 1, true),
        (vec![], 0, false),
    ] {
        book.set(&format!("{}a", crate::records::ISSUERS), &versions);
        assert_eq!(book.issuer_versions("a").len(), definitions);
        assert_eq!(book.issuer_count(), definitions.min(1));
        assert_eq!(book.all_trusted().len(), usize::from(is_trusted));
    }
}

#[test]
fn only_an_edit_that_adds_bytes_grows_the_records() {
    let mut book = Book::default();
    let edit = |name: &str, bytes: usize| {
        let (key, value) = (format!("other/{name}"), Some(vec![b' '; bytes].into()));
        vec![Edit { key, value }]
    };
    let first = book.grown_bytes(&edit("a", 1000)).unwrap();
    apply(&mut book, edit("a", 5000));
    apply(&mut book, edit("a", 1000));
    assert_eq!(book.grown_bytes(&edit("a", 1000)), None);
    assert_eq!(book.grown_bytes(&edit("a", 1001)), Some(first + 1));
    assert_eq!(book.grown_bytes(&edit("b", 1000)), Some(2 * first));
}

#[test]
fn a_declaration_is_rejected_exactly_if_it_adds_an_overlap() {
    for (settings, keys, fields, is_accepted) in [
        (json!({}), "{subject}/", everybody_of("b"), false),
        (json!({}), "b/{subject}/", everybody_of("b"), false),
        (json!({}), "{subject}:", everybody_of("b"), true),
        (
            json!({"subjectPrefix": "b-"}),
            "{subject}/",
            everybody_of("b"),
            true,
        ),
        (
            json!({"subjectPrefix": "b-"}),
            "{subjectHex}/",
            everybody_of("b"),
            false,
        ),
        (
            json!({"sharedSubjects": true}),
            "{subject}/",
            everybody_of("b"),
            true,
        ),
        (json!({}), "{subject}/", json!({}), false),
        (json!({}), "kim/", json!({}), false),
        (json!({}), "notes-kim/", json!({}), false),
        (json!({}), "userdb-6b696d/", json!({}), false),
        (json!({}), "", json!({}), true),
        (json!({}), "x", json!({"roles": ["staff"]}), false),
        (
            json!({}),
            "{subject}/",
            json!({"identities": [{"certificate": "kim"}]}),
            false,
        ),
    ] {
        let mut book = staffed();
        assert!(put_issuer(&mut book, "b", &settings));
        assert_eq!(
            put_user(&mut book, "kim", keys, &fields),
            is_accepted,
            "{settings} {keys} {fields}"
        );
        assert_eq!(book.subject_overlaps().is_empty(), is_accepted);
        // Neither repeating a declaration nor revoking an identity adds an overlap.
        assert!(put_user(&mut book, "kim", keys, &fields));
        assert!(put_issuer(&mut book, "b", &settings));
        assert!(put_user(&mut book, "kim", keys, &json!({})));
    }
}

#[test]
fn a_prefix_belongs_to_one_issuer() {
    let mut book = staffed();
    assert!(put_user(
        &mut book,
        "guests",
        "{subject}/",
        &everybody_of("b")
    ));
    assert_eq!(book.user("guests", 0).unwrap().warnings.len(), 1);
    assert!(put_issuer(&mut book, "b", &json!({"subjectPrefix": "b-"})));
    let guest = authenticate(&book, "b", &json!({})).unwrap();
    assert_eq!(guest.rights.readable("notes"), ["b-7/"]);
    assert_eq!(guest.principal().unwrap(), "b#b-7");
    assert_eq!(authenticate(&book, "a", &json!({"sub": "b-7"})), None);
    assert!(!put_issuer(&mut book, "b", &json!({})));
}

#[test]
fn the_claim_shapes_of_common_providers_match() {
    let groups = Vec::from_iter((0..200).map(|number| format!("{number:036}")));
    for (name, value, claims, is_match) in [
        (
            "resource_access.my.app.roles",
            "x",
            json!({"resource_access": {"my.app": {"roles": ["x"]}}}),
            true,
        ),
        (
            "app_metadata.plan",
            "x",
            json!({"app_metadata": {"plan": "x"}}),
            true,
        ),
        (
            "https://example.org/roles",
            "x",
            json!({"https://example.org/roles": ["x"]}),
            true,
        ),
        ("a.b", "x", json!({"a": {"b": "x"}, "a.b": []}), false),
        ("scp", "x", json!({"scp": "w x"}), true),
        ("scope", "w x", json!({"scope": "w x"}), true),
        ("name", "x", json!({"name": "w x"}), false),
        (
            "groups",
            groups[199].as_str(),
            json!({"groups": groups}),
            true,
        ),
        (
            "cognito:groups",
            "x",
            json!({"cognito:groups": ["x"], "aud": null, "client_id": "atoll"}),
            true,
        ),
        (
            "sub",
            "7",
            json!({"aud": "other", "client_id": "atoll"}),
            false,
        ),
        ("sub", "7", json!({"aud": ["other", "mobile"]}), true),
        ("sub", "7", json!({"cnf": {"jkt": "x"}}), false),
        (
            "sub",
            "7",
            json!({"events": {"http://schemas.openid.net/event/backchannel-logout": {}}}),
            false,
        ),
    ] {
        let mut book = Book::default();
        put_issuer(
            &mut book,
            "a",
            &json!({"audiences": ["mobile"], "clientIdAsAudience": true}),
        );
        put_user(
            &mut book,
            "team",
            "",
            &json!({"identities": [{"issuer": "a", "claims": {name: value}}]}),
        );
        assert_eq!(
            authenticate(&book, "a", &claims).is_some(),
            is_match,
            "{claims}"
        );
        assert_eq!(
            book.explain(&sign("a", &claims), 0).problem.is_none(),
            is_match
        );
    }
}

#[test]
fn callers_get_the_public_permissions_without_their_limit() {
    let mut book = staffed();
    put_issuer(&mut book, "b", &json!({}));
    put_user(
        &mut book,
        "anonymous",
        "public:",
        &json!({"limits": {"requestsPerSecond": 1}}),
    );
    let [member, stranger] =
        ["a", "b"].map(|issuer| authenticate(&book, issuer, &json!({})).unwrap());
    assert_eq!(member.rights.readable("notes"), ["7/", "public:"]);
    assert_eq!(member.requests_per_second, None);
    assert!(stranger.name.is_none() && stranger.check(Verb::Read, "notes", "public:a").is_ok());
}

#[test]
fn fetched_keys_apply_without_a_write_and_yield_to_later_replication() {
    let mut book = Book::default();
    put_issuer(&mut book, "a", &json!({"jwks": null}));
    let trusted = book.trusted("a").unwrap();
    let keys = |seeds: &[u8]| jwt::published_keys(&key_set(seeds)).unwrap();
    let steps: [(&str, &[u8], &[u8]); 5] = [
        ("replicate", &[1], &[1]),
        ("fetch", &[2], &[2]),
        ("replicate", &[1, 2], &[2]),
        ("replicate", &[3], &[3]),
        ("fetch", &[], &[]),
    ];
    for (step, seeds, accepted) in steps {
        if step == "fetch" {
            book.observe_keys(&trusted, keys(seeds));
        } else {
            let edits = book.put_keys(&trusted, keys(seeds)).unwrap();
            apply(&mut book, edits);
        }
        assert_eq!(book.trusted("a").unwrap().keys, keys(accepted));
    }
}

#[test]
fn a_cascade_revokes_descendants_that_arrive_later() {
    let mut book = staffed();
    let proof = |id: &str| Proof::Token {
        user: "staff".to_owned(),
        id: id.to_owned(),
    };
    let (mut lineage, mut created) = (Vec::new(), Vec::new());
    for seed in 0..4 {
        let (edits, token) = book.add_token("staff", minting(seed, lineage)).unwrap();
        apply(&mut book, edits.clone());
        lineage = book.standing(&proof(&token.id)).unwrap().lineage;
        created.push(edits);
    }
    let mut other_region = staffed();
    apply(&mut other_region, created[..2].concat());
    let edits = other_region
        .revoke_token_tree("staff", &lineage[1])
        .unwrap();
    apply(&mut other_region, [edits, created[2..].concat()].concat());
    let valid = lineage
        .iter()
        .map(|id| other_region.standing(&proof(id)).is_ok());
    assert_eq!(Vec::from_iter(valid), [true, false, false, false]);
}

#[test]
fn client_id_is_no_audience_by_default() {
    let claims = json!({"aud": null, "client_id": "atoll"});
    assert_eq!(authenticate(&staffed(), "a", &claims), None);
}

#[test]
fn a_credential_adds_an_overlap_unless_the_namesake_may_act_as_that_user() {
    let subject = |name: &str| json!({"identities": [{"issuer": "a", "claims": {"sub": name}}]});
    for (fields, is_accepted) in [
        (everybody_of("a"), true),
        (subject("kim"), true),
        (subject("7"), false),
        (everybody_of("b"), false),
    ] {
        let mut book = staffed();
        assert!(put_issuer(&mut book, "b", &json!({"subjectPrefix": "b-"})));
        assert!(put_user(&mut book, "kim", "{subject}/", &fields));
        assert_eq!(
            book.check_token_overlaps("kim").is_ok(),
            is_accepted,
            "{fields}"
        );
        assert_eq!(
            book.check_password_overlaps("kim").is_ok(),
            is_accepted,
            "{fields}"
        );

        // A token from an older version is reported, and can be replaced.
        let (edits, _) = book.add_token("kim", minting(0, Vec::new())).unwrap();
        apply(&mut book, edits);
        assert_eq!(book.subject_overlaps().is_empty(), is_accepted);
        book.check_token_overlaps("kim").unwrap();
    }
}

#[test]
fn a_proof_with_a_newer_key_names_the_issuer_to_fetch() {
    let proof = jwt::verify(&sign("a", &json!({})), &staffed().all_trusted(), 0).unwrap();
    let (proof, mut leader) = (Proof::Jwt(Box::new(proof)), staffed());
    assert_eq!(leader.issuer_of_unknown_key(&proof), None);
    put_issuer(&mut leader, "a", &json!({"jwks": key_set(&[2])}));
    assert_eq!(leader.issuer_of_unknown_key(&proof).unwrap(), "a");
}
