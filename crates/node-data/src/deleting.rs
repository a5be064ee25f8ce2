//! Deletes the keys of a prefix, a page at a time.

use atoll_core::idempotency::{Derived, request_hash};
use atoll_core::intent::{Action, Intent, Refusal};
use atoll_core::permission::Verb;
use atoll_core::{CollectionName, Key, Level, VersionVector, expiry};
use atoll_store::Written;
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
    /// Whether this is the result of an earlier request with the same idempotency key.
    pub is_replayed: bool,
}

impl Deleted {
    fn replayed(written: Written) -> Deleted {
        Deleted {
            keys: written
                .count
                .and_then(|count| count.try_into().ok())
                .unwrap_or_default(),
            next: written.key,
            session: written.session,
            is_replayed: true,
        }
    }
}

impl Data {
    /// Deletes a page of keys as one write, or one by one if they have several homes. `like` says how.
    pub async fn delete_page(
        &self,
        collection: CollectionName,
        bounds: PageBounds,
        mut like: Write,
    ) -> Result<Deleted, DataError> {
        let prefix = String::from_utf8_lossy(&bounds.prefix).into_owned();
        self.check_right(Verb::Write, &collection, &prefix)?;
        self.catch_up_with_consensus(&collection, Some(like.within))
            .await?;
        if self.node().catalog().level < Level::RETRIES {
            like.request.idempotency = None;
        }
        identify_page(&mut like, &collection, &bounds);
        let is_named = like.request.idempotency.is_some();
        if is_named {
            // Without intents and a count, this only looks up the key. The keys of a retry may have other homes.
            let written = Box::pin(self.write(like.clone())).await.result?.written;
            if written.repeats {
                return Ok(Deleted::replayed(written));
            }
        }
        // Consensus must also record the idempotency key of an empty page. The caller may read the prefix.
        let needs_round = self.node().catalog().is_meant_for_majority(&collection);
        let check = Key::new(bounds.prefix.clone())
            .ok()
            .filter(|_| needs_round)
            .map(|key| Intent {
                key,
                ..Intent::for_collection(collection.clone(), Action::Check)
            });
        // A caller who may not list the keys must not cancel their pops.
        if let Some(standing) = self.bounds()? {
            standing.check(Verb::Read, collection.as_str(), &prefix)?;
        }
        self.cancel_reachable_pops(&collection, &prefix, Some(like.within))
            .await?;
        let now_ms = self.bulk_delete_time_ms();
        // A single region also lists keys that it considers expired. They do not count as deleted.
        let trusted_ms = self.node().host().clock.estimate().discardable_ms();
        let counted_ms = trusted_ms.min(self.node().time().expiry_time());
        let listed = self.list_as_of(
            now_ms,
            collection.clone(),
            bounds,
            false,
            move |_, keys, next| {
                let count = keys
                    .iter()
                    .filter(|(_, slots)| expiry::of_key(slots).is_none_or(|at| at > counted_ms))
                    .count();
                (
                    Vec::from_iter(keys.into_iter().map(|(key, _)| key)),
                    count,
                    next,
                )
            },
        );
        let ((keys, count, next), mut session) = listed.await?;
        // A pop may have emptied a key just before the listing.
        self.cancel_reachable_pops(&collection, &prefix, Some(like.within))
            .await?;
        if let Some(derived) = &mut like.request.derived {
            (derived.count, derived.next) = (count.try_into().ok(), next.clone());
        }
        let delete = |keys: Vec<Key>, completes_page: bool| {
            let intent = |key| Intent::new(collection.clone(), key, Action::Delete);
            let mut write = like.clone();
            write.request.intents = keys.into_iter().map(intent).collect();
            if write.request.intents.is_empty() {
                write.request.intents.extend(check.clone());
            }
            if !completes_page {
                (write.request.idempotency, write.request.derived) = (None, None);
            }
            async { Box::pin(self.write(write)).await.result }
        };
        let receipts = match keys.is_empty() && !is_named {
            true => Vec::new(),
            false => match delete(keys.clone(), true).await {
                Err(error) if error.refusal() == Some(Refusal::SeveralHomes) => {
                    let each =
                        Vec::from_iter(keys.iter().map(|key| delete(vec![key.clone()], false)));
                    let mut receipts: Vec<_> =
                        stream::iter(each).buffered(AT_ONCE).try_collect().await?;
                    if is_named {
                        receipts.push(delete(Vec::new(), true).await?);
                    }
                    receipts
                }
                together => vec![together?],
            },
        };
        for receipt in receipts {
            session.merge(&receipt.written.session);
            if receipt.written.repeats {
                return Ok(Deleted {
                    session,
                    ..Deleted::replayed(receipt.written)
                });
            }
        }
        Ok(Deleted {
            keys: count,
            next,
            session,
            is_replayed: false,
        })
    }
}

/// Makes an idempotency key identify the page instead of its keys. A client may send one key with all pages.
fn identify_page(write: &mut Write, collection: &CollectionName, bounds: &PageBounds) {
    let Some(key) = &write.request.idempotency else {
        return;
    };
    if !bounds.start.is_empty() {
        let page = request_hash([key.as_bytes(), &bounds.start[..]]);
        write.request.idempotency = format!("page-{page:x}").parse().ok();
    }
    let request = request_hash([collection.as_str().as_bytes(), &bounds.prefix[..]]);
    write.request.derived = Some(Box::new(Derived {
        request,
        ..Derived::default()
    }));
}
