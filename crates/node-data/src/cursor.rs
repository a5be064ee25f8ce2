//! Where a reader of changes goes on, in any region.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use prost::Message;
use twox_hash::XxHash3_128;

use atoll_core::token::{self, InvalidToken, TokenKind};
use atoll_core::{StoreId, VersionVector};

/// As text: the token of `delivered`; during a listing, also its `since` and `from`, each after a full stop.
/// With `copy`, the token of `seen` and the checksummed `copy` follow, each after a tilde. 0.3.0 cannot read that form.
#[derive(Clone, Default)]
pub struct Cursor {
    /// The entries that were delivered, or that the listing stands for.
    pub(super) delivered: VersionVector,
    pub(super) listing: Option<Listing>,
    /// The entries that delivered values can reflect. Values are current, so this runs ahead of `delivered`.
    pub(super) seen: VersionVector,
    /// Set in feeds with values.
    pub(super) copy: Option<CopyState>,
}

/// What a consumer's copy depends on, apart from log entries.
#[derive(Clone, PartialEq, Message)]
pub(super) struct CopyState {
    /// A fingerprint of the filter, the collection's type and the consumer's permissions.
    #[prost(bytes = "vec", tag = "1")]
    pub(super) scope: Vec<u8>,
    /// A fingerprint of the conflict policies.
    #[prost(bytes = "vec", tag = "2")]
    pub(super) policies: Vec<u8>,
    /// The next stored key, while keys are resent after a change of policy or declaration.
    #[prost(bytes = "vec", optional, tag = "3")]
    pub(super) rescan_from: Option<Vec<u8>>,
    /// Set between the start and the end of a snapshot.
    #[prost(bool, tag = "4")]
    pub(super) in_snapshot: bool,
    /// The replica IDs of the regions that supplied values, each with its earliest sequence number at which it did.
    #[prost(btree_map = "fixed64, uint64", tag = "5")]
    pub(super) sources: BTreeMap<u64, u64>,
    /// Collections whose lines had no values, because the region had not declared them.
    #[prost(string, repeated, tag = "6")]
    pub(super) undeclared: Vec<String>,
    /// Collections of which the rescan sends every key.
    #[prost(string, repeated, tag = "7")]
    pub(super) newly_declared: Vec<String>,
}

/// One line for each key, in place of changes that have left the log.
#[derive(Clone)]
pub(super) struct Listing {
    /// What the reader had before.
    pub(super) since: VersionVector,
    /// The next key, as it is stored.
    pub(super) from: Vec<u8>,
}

impl Cursor {
    /// For a reader who has all of this.
    pub fn after(delivered: VersionVector) -> Cursor {
        Cursor {
            delivered,
            ..Cursor::default()
        }
    }

    pub(super) fn rescan_from(&self) -> Option<&Vec<u8>> {
        self.copy.as_ref()?.rescan_from.as_ref()
    }

    pub fn read(store: StoreId, text: &str) -> Result<Cursor, InvalidToken> {
        let parts = Vec::from_iter(text.splitn(3, '~'));
        let [position, seen, copy] = parts[..] else {
            return Cursor::read_position(store, text);
        };
        let bytes = URL_SAFE_NO_PAD
            .decode(copy)
            .map_err(|_| InvalidToken::Damaged)?;
        let checked = bytes
            .split_last_chunk::<4>()
            .filter(|(body, sum)| checksum(body) == **sum);
        let copy = checked.and_then(|(body, _)| CopyState::decode(body).ok());
        Ok(Cursor {
            seen: token::read(TokenKind::Cursor, store, seen)?,
            copy: Some(copy.ok_or(InvalidToken::Damaged)?),
            ..Cursor::read_position(store, position)?
        })
    }

    pub fn write(&self, store: StoreId) -> String {
        let position = self.write_position(store);
        let Some(copy) = &self.copy else {
            return position;
        };
        let mut bytes = copy.encode_to_vec();
        bytes.extend(checksum(&bytes));
        [
            position,
            token::write(TokenKind::Cursor, store, &self.seen),
            URL_SAFE_NO_PAD.encode(bytes),
        ]
        .join("~")
    }

    fn read_position(store: StoreId, text: &str) -> Result<Cursor, InvalidToken> {
        let vector = |text| token::read(TokenKind::Cursor, store, text);
        match text.splitn(3, '.').collect::<Vec<_>>()[..] {
            [delivered, since, from] => Ok(Cursor {
                delivered: vector(delivered)?,
                listing: Some(Listing {
                    since: vector(since)?,
                    from: URL_SAFE_NO_PAD
                        .decode(from)
                        .map_err(|_| InvalidToken::Damaged)?,
                }),
                ..Cursor::default()
            }),
            _ => Ok(Cursor::after(vector(text)?)),
        }
    }

    fn write_position(&self, store: StoreId) -> String {
        let text = |vector| token::write(TokenKind::Cursor, store, vector);
        match &self.listing {
            None => text(&self.delivered),
            Some(Listing { since, from }) => [
                text(&self.delivered),
                text(since),
                URL_SAFE_NO_PAD.encode(from),
            ]
            .join("."),
        }
    }
}

fn checksum(bytes: &[u8]) -> [u8; 4] {
    let [a, b, c, d, ..] = XxHash3_128::oneshot(bytes).to_le_bytes();
    [a, b, c, d]
}

#[cfg(test)]
mod tests {
    use atoll_core::ReplicaId;

    use super::*;

    #[test]
    fn the_state_of_a_copy_round_trips_and_truncation_is_detected() {
        let (store, mut cursor) = (StoreId(9), Cursor::default());
        cursor.seen = VersionVector::from_iter([(ReplicaId(7), 3)]);
        cursor.copy = Some(CopyState {
            rescan_from: Some(Vec::new()),
            sources: [(7, 0)].into(),
            ..CopyState::default()
        });
        let text = cursor.write(store);
        let read = Cursor::read(store, &text).expect("a valid cursor");
        assert_eq!((&read.seen, &read.copy), (&cursor.seen, &cursor.copy));
        for end in cursor.write_position(store).len() + 1..text.len() {
            assert!(Cursor::read(store, &text[..end]).is_err(), "{end}");
        }
    }
}
