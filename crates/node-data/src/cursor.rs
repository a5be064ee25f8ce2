//! Where a reader of changes goes on, in any region.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

use atoll_core::token::{self, InvalidToken, TokenKind};
use atoll_core::{StoreId, VersionVector};

/// As text: the token of `delivered`; during a listing, also its `since` and `from`, each after a full stop.
#[derive(Clone, Default)]
pub struct Cursor {
    /// The entries that were delivered, or that the listing stands for.
    pub(super) delivered: VersionVector,
    pub(super) listing: Option<Listing>,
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
            listing: None,
        }
    }

    pub fn read(store: StoreId, text: &str) -> Result<Cursor, InvalidToken> {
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
            }),
            _ => Ok(Cursor {
                delivered: vector(text)?,
                listing: None,
            }),
        }
    }

    pub fn write(&self, store: StoreId) -> String {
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
