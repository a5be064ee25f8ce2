//! Reads and changes single elements of a Redis key, for callers that do not speak the Redis protocol.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use atoll_core::intent::Rejection;
use atoll_core::permission::Verb;
use atoll_core::state::SlotName;
use atoll_core::types::mixed::inspect::{Assignment, Page};
use atoll_core::types::mixed::{Batch, Reply, Scope, names};
use atoll_core::{DataType, Level};

use super::{Data, DataError, Receipt, Write, lens};

impl Data {
    /// A page of a Mixed key. With a `limit` of zero, only its kind, length, expiry and tag.
    pub async fn elements(
        &self,
        root: SlotName,
        start: Bytes,
        limit: usize,
    ) -> Result<Page, DataError> {
        let scope = self.scope_of_key(&root)?;
        self.trial(scope, move |mut trial| {
            trial.draft.inspect(root, start, limit)
        })
        .await
    }

    /// Tries an assignment without writing it. The batch applies only while the key has the tag of `seen`.
    pub async fn plan_assignment(
        &self,
        root: SlotName,
        seen: &Page,
        assignment: &Assignment,
    ) -> Result<Batch, DataError> {
        let scope = self.scope_of_key(&root)?;
        self.check_right(Verb::Write, &root.collection, root.key.as_str())?;
        self.node().check_level(Level::MIXED, "Redis commands")?;
        if let Some(kind) = seen.kind.filter(|kind| *kind != assignment.kind) {
            let detail = format!(
                "the key is a {}, not a {}; delete or replace the whole key instead",
                kind.name(),
                assignment.kind.name()
            );
            return Err(Rejection::TypeMismatch(detail).into());
        }
        let (calls, tag) = (
            assignment.calls(&root.key, seen.expires_ms, rand::random()),
            seen.tag,
        );
        if calls.is_empty() {
            return Err(Rejection::InvalidValue(
                r#"a stream's entries are immutable; to append one, use the name * and a value such as ["field", "value"]"#.into(),
            )
            .into());
        }
        self.trial(scope, move |mut trial| {
            if trial.draft.inspect(root, Bytes::new(), 0)?.tag != tag {
                return Err(changed().into());
            }
            for call in &calls {
                if let Reply::Error(error) = trial.run(call.clone())? {
                    return Err(Rejection::InvalidValue(
                        error.trim_start_matches("ERR ").to_owned(),
                    )
                    .into());
                }
            }
            Ok(Batch {
                calls,
                ..trial.into_batch()
            })
        })
        .await
    }

    /// Commits a planned assignment, with the options of `write`.
    pub async fn assign(&self, batch: &Batch, mut write: Write) -> Result<Receipt, DataError> {
        write.request.intents = batch.intents();
        let receipt = Box::pin(self.write(write)).await.result?;
        if receipt.written.output.replies().is_empty() {
            return Err(changed().into());
        }
        Ok(receipt)
    }

    fn scope_of_key(&self, root: &SlotName) -> Result<Arc<Scope>, DataError> {
        self.check_right(Verb::Read, &root.collection, root.key.as_str())?;
        if lens(&self.catalog(), &root.collection)?.spec.data_type != DataType::Mixed {
            return Err(Rejection::TypeMismatch(
                "only the keys of a Mixed collection have elements".into(),
            )
            .into());
        }
        // Commands would otherwise address another key than the one that was authorized.
        if !names::key(&names::bytes(root.key.as_str())).is_ok_and(|key| key == root.key) {
            return Err(Rejection::InvalidValue(
                "the key is not the encoding of a Redis key".into(),
            )
            .into());
        }
        Ok(Arc::new(Scope {
            database: root.collection.clone(),
            prefixes: BTreeMap::new(),
        }))
    }
}

fn changed() -> Rejection {
    Rejection::PreconditionFailed(
        "the key has changed since it was read; read it again, then retry".into(),
    )
}
