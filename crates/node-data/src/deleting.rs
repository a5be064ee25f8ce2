//! Deletes the keys of a prefix, a page at a time.

use atoll_core::intent::{Action, Intent, Parsed, Refusal};
use atoll_core::permission::Verb;
use atoll_core::{CollectionName, Key, VersionVector};
use atoll_store::query::PageBounds;
use futures_util::{StreamExt, TryStreamExt, stream};

use super::{Data, DataError, Write};

/// Writes of one key each that are on their way to different homes at once.
const AT_ONCE: usize = 32;

/// What one page came to.
#[derive(Default)]
pub struct Deleted {
    pub keys: usize,
    pub next: Option<Key>,
    /// Covers the deletes.
    pub session: VersionVector,
}

impl Data {
    /// Deletes a page of keys as one write, or one by one if they have several homes. `like` says how.
    pub async fn delete_page(
        &self,
        collection: CollectionName,
        bounds: PageBounds,
        like: Write,
    ) -> Result<Deleted, DataError> {
        self.check_right(
            Verb::Write,
            &collection,
            &String::from_utf8_lossy(&bounds.prefix),
        )?;
        self.catch_up_with_consensus(&collection, Some(like.within))
            .await?;
        let listed = self.list(collection.clone(), bounds, false, |_, keys, next| {
            (Vec::from_iter(keys.into_iter().map(|(key, _)| key)), next)
        });
        let ((keys, next), mut session) = listed.await?;
        let delete = |keys: Vec<Key>| {
            let intent = |key| Intent {
                collection: collection.clone(),
                key,
                action: Action::Delete,
                precondition: None,
                context: None,
                expiry: None,
                parsed: Parsed::default(),
            };
            let mut write = like.clone();
            write.request.intents = keys.into_iter().map(intent).collect();
            async { Box::pin(self.write(write)).await.result }
        };
        let receipts = match keys.is_empty() {
            true => Vec::new(),
            false => match delete(keys.clone()).await {
                Err(error) if error.refusal() == Some(Refusal::SeveralHomes) => {
                    let each = Vec::from_iter(keys.iter().map(|key| delete(vec![key.clone()])));
                    stream::iter(each).buffered(AT_ONCE).try_collect().await?
                }
                together => vec![together?],
            },
        };
        for receipt in &receipts {
            session.merge(&receipt.written.session);
        }
        let keys = keys.len();
        Ok(Deleted {
            keys,
            next,
            session,
        })
    }
}
