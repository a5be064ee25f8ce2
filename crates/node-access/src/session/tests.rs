//! Sessions, from signing a cookie to its end.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]

use serde_json::{Value, json};

use atoll_api::access::UserSpec;

use super::*;
use crate::actor::JwtProof;
use crate::{Author, Edit};

const AUTHOR: Author<'static> = Author {
    name: "root",
    manager: None,
    drawn: 1,
};

fn apply(book: &mut Book, decide: impl FnOnce(&Book) -> Vec<Edit>) {
    for edit in decide(book) {
        book.set(&edit.key, &[edit.value]);
    }
}

fn put_user(book: &mut Book, name: &str, spec: Value) {
    apply(book, |book| {
        book.put_user(name, UserSpec::read(spec).unwrap(), AUTHOR)
            .unwrap()
    });
}

fn put_password(book: &mut Book, hash: &str, until_ms: Option<u64>) {
    apply(book, |book| {
        book.put_password("kim", hash.to_owned(), until_ms).unwrap()
    });
}

fn rotate(book: &mut Book, node: u8, day: u8) {
    let now_ms = u64::from(day) * DAY_MS;
    book.rotate_cookie_keys(&[node], now_ms);
    apply(book, |book| book.store_cookie_keys(8));
    apply(book, |book| book.clear_cookie_keys(now_ms));
}

/// Another node, or a backup.
fn copy_of_records(book: &Book) -> Book {
    let mut copy = Book::default();
    copy.replace_records(book.clone());
    copy
}

fn store() -> Book {
    let mut book = Book::default();
    put_user(&mut book, "kim", json!({}));
    put_password(&mut book, "hash", None);
    rotate(&mut book, 0, 0);
    book
}

fn session(id: u64) -> Session {
    Session::new(
        Proof::Password {
            user: "kim".to_owned(),
            stamp: digest("hash"),
        },
        id,
        1000 + id,
    )
}

fn cookie(book: &Book, id: u64) -> String {
    book.sign_cookie(&session(id)).unwrap()
}

fn accepts(book: &Book, cookie: &str) -> bool {
    book.verify_cookie(cookie)
        .is_some_and(|session| book.of_session(&session).is_ok())
}

fn logout(book: &Book, id: u64) -> Edit {
    book.store_logouts("kim", SessionList::of(&session(id)))
}

#[test]
fn a_changed_or_truncated_cookie_is_rejected() {
    let book = store();
    let valid = cookie(&book, 1);
    assert!(accepts(&book, &valid));
    for (at, old) in valid.char_indices() {
        let new = if old == 'A' { 'Q' } else { 'A' };
        assert!(
            !accepts(&book, &format!("{}{new}{}", &valid[..at], &valid[at + 1..])),
            "{at}"
        );
        assert!(!accepts(&book, &valid[..at]), "{at}");
    }
    assert!(!accepts(
        &book,
        &book.sign_cookie(&Session::new(Proof::Node, 1, 1)).unwrap()
    ));
}

#[test]
fn a_verified_session_ends_with_its_credential_or_its_keys() {
    let mut book = store();
    let verified = book.verify_cookie(&cookie(&book, 1)).unwrap();
    for (password_ms, session_ms) in [(None, 1001), (Some(5), 5), (Some(9000), 1001)] {
        put_password(&mut book, "hash", password_ms);
        let standing = book.of_session(&verified).unwrap();
        assert_eq!(
            (standing.credential_until_ms, standing.until_ms),
            (password_ms, Some(session_ms))
        );
    }
    put_password(&mut book, "another", None);
    assert!(book.of_session(&verified).is_err());

    let mut book = store();
    apply(&mut book, |book| book.revoke_cookie_keys(0));
    rotate(&mut book, 1, 0);
    assert!(book.of_session(&verified).is_err());
    assert!(accepts(&book, &cookie(&book, 2)));
}

#[test]
fn partitioned_regions_accept_each_others_cookies_until_their_last_common_key_retires() {
    let (mut eu, mut us) = (store(), copy_of_records(&store()));
    for day in 1..20 {
        let earlier = cookie(&eu, 1);
        // A restart keeps only the records.
        if day % 3 == 1 {
            eu = copy_of_records(&eu);
        }
        rotate(&mut eu, 0, day);
        rotate(&mut us, 1, day);
        assert!(accepts(&eu, &earlier));
        assert_eq!(accepts(&us, &cookie(&eu, 1)), day < 7, "{day}");
    }
    assert_eq!(eu.revoke_cookie_keys(0).len(), 9);
}

#[test]
fn a_restarted_node_recovers_its_key_unless_the_key_is_revoked() {
    let mut book = store();
    for new_keys in [0, 1] {
        let mut restarted = copy_of_records(&book);
        restarted.rotate_cookie_keys(&[0], 5);
        assert!(accepts(&restarted, &cookie(&restarted, 1)));
        assert_eq!(restarted.unstored_cookie_keys(8).len(), new_keys);
        apply(&mut book, |book| book.revoke_cookie_keys(0));
    }
}

#[test]
fn a_clock_jump_ends_no_session_and_does_not_stop_the_rotation() {
    let mut book = store();
    let first = cookie(&book, 1);
    for day in [90_u8, 1] {
        let now_ms = u64::from(day) * DAY_MS;
        assert!(book.needs_cookie_key(now_ms));
        book.rotate_cookie_keys(&[0], now_ms);
        assert!(accepts(&book, &first));
    }
}

#[test]
fn the_stored_records_verify_cookies_but_cannot_sign_them() {
    let mut book = store();
    let mut copy = copy_of_records(&book);
    assert!(accepts(&copy, &cookie(&book, 1)));
    assert_eq!(copy.sign_cookie(&session(1)), None);

    copy.rotate_cookie_keys(&[7], 0);
    let foreign = cookie(&copy, 1);
    assert!(accepts(&copy, &foreign) && !accepts(&book, &foreign));
    book.add_announced_keys(copy.unstored_cookie_keys(8));
    assert!(accepts(&book, &foreign));
}

#[test]
fn a_revocation_covers_cookies_that_a_partitioned_node_also_signed_with_a_newer_key() {
    let mut book = store();
    let revocation = book.revoke_cookie_keys(0);
    rotate(&mut book, 0, 1);
    let signed = cookie(&book, 1);
    apply(&mut book, |_| revocation);
    assert!(!accepts(&book, &signed));
    assert!(accepts(&book, &cookie(&book, 2)));
}

#[test]
fn concurrent_logouts_all_apply_and_survive_a_concurrent_cleanup() {
    let mut book = store();
    let (one, other) = (logout(&book, 1), logout(&book, 2));
    book.set(&one.key, &[one.value, None, other.value]);
    assert_eq!(
        [1, 2, 3].map(|id| accepts(&book, &cookie(&book, id))),
        [false, false, true]
    );
    assert!(book.clear_session_lists(DAY_MS).is_empty());
    assert_eq!(book.clear_session_lists(2 * DAY_MS).len(), 1);
}

#[test]
fn many_logouts_take_bounded_space_and_revive_no_session() {
    let mut book = store();
    for step in 0..200 {
        apply(&mut book, |book| vec![logout(book, step * 37 % 200)]);
    }
    assert!((0..200).all(|id| book.is_logged_out(&session(id))));
    assert!(!book.is_logged_out(&session(200)));
    assert!(logout(&book, 200).value.unwrap().len() < 2000);
}

#[test]
fn a_pending_logout_applies_until_it_is_stored() {
    let mut book = store();
    book.add_pending_logouts("kim".to_owned(), SessionList::of(&session(1)));
    book.replace_records(store());
    book.prune_pending_logouts(0);
    assert!(book.is_logged_out(&session(1)));
    apply(&mut book, |book| vec![logout(book, 1)]);
    book.prune_pending_logouts(0);
    assert!(book.pending_logouts().is_empty() && book.is_logged_out(&session(1)));
}

#[test]
fn a_cookie_keeps_two_hundred_groups_and_gains_none() {
    let mut book = store();
    for day in 1..8 {
        rotate(&mut book, 0, day);
    }
    let groups = Vec::from_iter((0..210).map(|number| format!("{number:036}")));
    for group in &groups {
        put_user(
            &mut book,
            &format!("g{group}"),
            json!({"identities": [{"issuer": "company", "claims": {"groups": group}}]}),
        );
    }
    let jwt = Proof::Jwt(Box::new(JwtProof {
        issuer: "company".to_owned(),
        stamp: digest("key"),
        subject: "s".repeat(255),
        claims: [("groups".to_owned(), groups[..200].to_vec())].into(),
        until_ms: 5,
    }));
    let signed = book.sign_cookie(&Session::new(jwt.clone(), 1, 9)).unwrap();
    check_cookie_size(&signed).unwrap();
    assert_eq!(book.verify_cookie(&signed).unwrap().credential, jwt);
}
