//! Tokens: what a client has seen, as it is told and tells it.

use std::sync::{Mutex, PoisonError};

use http::HeaderValue;

use atoll_core::token::{self, TokenKind};
use atoll_core::{CollectionName, Key, VersionVector};

use super::V1;
use super::head::Head;
use atoll_node_http::problem::Refused;

/// Waits until the region has all that the request's session and context have seen.
pub(crate) async fn reach(http: &V1, head: &Head) -> Result<(), Refused> {
    for vector in [&head.session, &head.context].into_iter().flatten() {
        http.data().reach(vector, head.timeout()).await?;
    }
    Ok(())
}

/// With `Atoll-Consistency: home`, waits for the homes of these keys, or of whole collections.
pub(crate) async fn reach_homes(
    http: &V1,
    head: &Head,
    keys: impl FnOnce() -> Vec<(CollectionName, Option<Key>)>,
) -> Result<(), Refused> {
    if head.reads_at_home {
        Box::pin(http.data().reach_homes(&keys(), head.timeout())).await?;
    }
    Ok(())
}

/// On a response to a write: what the leader had applied, which may be more than this node has.
#[derive(Clone)]
pub(crate) struct LeaderVector(pub(crate) VersionVector);

/// The session after an answer that brings none of its own, such as a refusal: all that the region has, and what the
/// request's session had seen already, which may be more.
pub(crate) fn going_on(
    http: &V1,
    seen: Option<&HeaderValue>,
    leader: Option<&LeaderVector>,
) -> HeaderValue {
    let store = http.node().identity().store;
    let seen = seen.and_then(|token| token.to_str().ok());
    let seen = seen.and_then(|token| token::read(TokenKind::Session, store, token).ok());
    let mut vector = seen.unwrap_or_default();
    vector.merge(&http.node().vector());
    if let Some(LeaderVector(applied)) = leader {
        vector.merge(applied);
    }
    token_header(http, TokenKind::Session, &vector)
}

/// The vector that the last read saw, and its tokens: they hold until the next commit.
#[derive(Default)]
pub(crate) struct LastRead(Mutex<Option<(VersionVector, [HeaderValue; 2])>>);

/// The session and the context of a read that saw `vector`.
pub(crate) fn of_read(http: &V1, vector: &VersionVector) -> [HeaderValue; 2] {
    let LastRead(last) = &http.0.last_read;
    let mut last = last.lock().unwrap_or_else(PoisonError::into_inner);
    last.take_if(|(seen, _)| seen != vector);
    let (_, tokens) = last.get_or_insert_with(|| {
        let kinds = [TokenKind::Session, TokenKind::Context];
        (
            vector.clone(),
            kinds.map(|kind| token_header(http, kind, vector)),
        )
    });
    tokens.clone()
}

/// A token of this store.
pub(crate) fn token(http: &V1, kind: TokenKind, vector: &VersionVector) -> String {
    token::write(kind, http.node().identity().store, vector)
}

/// A token as a header's value.
pub(crate) fn token_header(http: &V1, kind: TokenKind, vector: &VersionVector) -> HeaderValue {
    HeaderValue::try_from(token(http, kind, vector)).expect("base64 is visible ASCII")
}
