//! Pushes the elements of abandoned pops back, on the leader.
//!
//! As with a script, the write commits only if its keys are unchanged since the check. The pop's id makes a repeat harmless.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;

use atoll_core::state::SlotName;
use atoll_core::types::mixed::{Batch, Fault, Outcome, Reply};
use atoll_node_data::scripts::{DecidedKeys, ScriptStep};
use atoll_node_data::{Data, DataError, Trial};

use super::pending::Pop;
use crate::client::Client;
use crate::{Redis, locked, refusals};

/// The next notice of the client's node starts more attempts.
const ATTEMPTS_MAX: usize = 3;

/// Never returns.
pub(crate) async fn run(redis: &Arc<Redis>) {
    loop {
        redis.requeue.has_abandoned.notified().await;
        let (ids, mut unavailable) = (
            locked(&redis.requeue.pending).abandoned(),
            BTreeSet::<SlotName>::new(),
        );
        for id in ids {
            if let Some((data, pop)) = redis.data.for_requeue().zip(current(redis, id))
                && !unavailable.contains(&pop.root)
            {
                let result = Box::pin(undo(redis, &data, id, &pop)).await;
                match result {
                    Ok(true) => redis.requeue.confirm(id, true),
                    Ok(false) | Err(_) => {
                        tracing::debug!(?result, "cannot requeue an undelivered Redis pop yet");
                        unavailable.insert(pop.root);
                    }
                }
            }
        }
    }
}

fn current(redis: &Redis, id: u64) -> Option<Pop> {
    let epoch = Some(redis.data.replacements());
    let pending = locked(&redis.requeue.pending);
    pending.get(id).filter(|_| pending.epoch == epoch)
}

/// Returns whether nothing remains to be done.
async fn undo(redis: &Arc<Redis>, data: &Data, id: u64, pop: &Pop) -> Result<bool, DataError> {
    let Pop {
        scope,
        root,
        popped,
        expires_ms,
    } = pop;
    if !data.can_requeue(&root.collection)
        || expires_ms.is_some_and(|at_ms| at_ms <= data.expiry_time_ms())
    {
        return Ok(true);
    }
    let client = Client::remote(Arc::clone(redis), data.clone(), scope);
    let mut keys = BTreeSet::from([root.clone()]);
    keys.extend(
        popped
            .target
            .as_ref()
            .and_then(|(name, _)| scope.locate(name).ok()),
    );
    let decided = DecidedKeys::from([(root.collection.clone(), Some(root.key.clone()))]);
    let _locks = data.lock_keys(&keys).await;
    for _ in 0..ATTEMPTS_MAX {
        client.catch_up().await?;
        // A proposed pop is committed before a later round of its term ends. Another term cancels the record.
        if data.is_decided(&root.collection) {
            data.reach_deciders(&decided).await?;
        }
        let drafted = pop.clone();
        let writes = data
            .trial(Arc::clone(scope), move |trial| draft(trial, drafted))
            .await?;
        data.wait_for_observer().await?;
        let _delayed = data.delay_cancellations().await;
        if current(redis, id).is_none_or(|now| now.popped != *popped) {
            break;
        }
        let Some(writes) = writes else {
            return Ok(true);
        };
        let written = Box::pin(client.write(&writes, Some(ScriptStep::Commit), Some(id))).await?;
        if written.repeats || !written.output.replies().is_empty() {
            tracing::info!(collection = %root.collection, "requeued the elements of an undelivered Redis pop");
            return Ok(true);
        }
    }
    Ok(false)
}

/// `None` if the elements are back already, have left a move's target, or do not fit the key's type.
fn draft(mut trial: Trial<'_>, pop: Pop) -> Outcome<Option<Batch>> {
    let Pop {
        popped, expires_ms, ..
    } = pop;
    let mut execute = |words: Vec<Bytes>| -> Outcome<bool> {
        let call = refusals::call(words).map_err(|why| Fault::Error(why.into()))?;
        Ok(matches!(trial.run(call)?, Reply::Integer(1..)))
    };
    let key = popped.key.clone();
    let exists = execute(vec!["exists".into(), key.clone()])?;
    let mut commands = popped.undo();
    if let Some(at_ms) = expires_ms.filter(|_| !exists) {
        commands.push(vec!["pexpireat".into(), key, at_ms.to_string().into()]);
    }
    for words in commands {
        if !execute(words)? {
            return Ok(None);
        }
    }
    Ok(Some(trial.into_batch()))
}
