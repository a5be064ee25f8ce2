//! Drops a collection: by cross-region consensus if the collection uses it, and otherwise in this region.

use std::time::Duration;

use atoll_core::intent::{Action, Intent};
use atoll_core::{CollectionName, IdempotencyKey, Level};

use super::{Data, DataError, Receipt, Write, WriteError};

impl Data {
    /// Runs on the region's Raft leader. The caller has checked that the client is an administrator.
    pub async fn drop_collection(
        &self,
        collection: CollectionName,
        stays_declared: bool,
        idempotency: Option<IdempotencyKey>,
        within: Duration,
    ) -> Result<Receipt, DataError> {
        let intent = Intent::for_collection(collection.clone(), Action::Drop { stays_declared });
        let mut write = Write {
            within,
            extends_on_progress: false,
            ..Write::of(vec![intent])
        };
        write.request.idempotency = idempotency;
        // The idempotency key belongs to the client, who needs no permission to write the keys.
        let (signed, node) = (self.sign(&mut write), self.as_node());
        write.by.proof = node.actor().carried();
        let mut result = match self.node().catalog().level >= Level::DROP_REQUESTS {
            true => Box::pin(node.commit(&write)).await,
            false => Box::pin(node.drop_between_rounds(&collection, stays_declared, write)).await,
        };
        if let Some(signed) = signed {
            self.shown_to_caller(&signed, &mut result);
        }
        if result
            .as_ref()
            .is_ok_and(|receipt| !receipt.written.repeats)
        {
            tracing::info!(%collection, "collection dropped");
        }
        result
    }

    /// Below level 10, a proposal cannot contain a drop. One round stops a minority, and a second round ensures that writes
    /// after the response have seen the drop.
    async fn drop_between_rounds(
        &self,
        collection: &CollectionName,
        stays_declared: bool,
        write: Write,
    ) -> Result<Receipt, DataError> {
        // Before the handover is proposed, there are no rounds for the collection.
        let has_rounds = self.node().catalog().agreement.may_hold(collection);
        if has_rounds {
            self.catch_up_with_consensus(collection, Some(write.within))
                .await?;
        } else if self.node().catalog().is_meant_for_majority(collection) {
            self.node().consensus().check_has_majority()?;
        }
        let written = self.node().drop_collection(write.request).await?;
        if has_rounds && stays_declared {
            let confirmed = self
                .catch_up_with_consensus(collection, Some(write.within))
                .await;
            confirmed.map_err(|_| WriteError::Undecided)?;
        }
        Ok(Receipt {
            written,
            seen_by: None,
            home: None,
        })
    }
}
