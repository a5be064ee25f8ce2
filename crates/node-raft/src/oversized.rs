//! Commands so large that a node has memory for only a few copies: see docs/develop/node.md, "Oversized commands".
//!
//! Receiving one, reading one from the disk and applying one take turns. The holder of the turn never waits for a commit.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use bytes::Bytes;
use openraft::EntryPayload;
use openraft::entry::RaftEntry as _;
use openraft::type_config::alias::{DefaultEntryOf, LogIdOf};
use tokio::sync::OwnedMutexGuard;

use atoll_node_host::surroundings::Work;
use atoll_store::Command;
use atoll_store::engine::{Engine, EngineError};

use super::parts::COPIED_BYTES_MAX;
use super::{Proposal, TypeConfig};

/// Above the largest request, so in practice only the entries of other regions exceed it.
pub(crate) const OVERSIZED_BYTES: usize = 20 << 20;

type Entry = DefaultEntryOf<TypeConfig>;
type Known = BTreeMap<u64, (LogIdOf<TypeConfig>, Weak<Command>)>;

/// The oversized commands in the log that were appended or queued for apply since the start.
pub(crate) struct Oversized {
    known: Mutex<Known>,
    turn: Arc<tokio::sync::Mutex<()>>,
    engine: Arc<dyn Engine>,
    work: Work,
}

impl Oversized {
    pub(crate) fn new(engine: Arc<dyn Engine>, work: Work) -> Oversized {
        Oversized {
            known: Mutex::default(),
            turn: Arc::default(),
            engine,
            work,
        }
    }

    pub(crate) fn insert(&self, id: LogIdOf<TypeConfig>, command: Weak<Command>) {
        self.known().insert(id.index, (id, command));
    }

    pub(crate) fn retain(&self, is_kept: impl Fn(u64) -> bool) {
        self.known().retain(|index, _| is_kept(*index));
    }

    pub(crate) fn id_at(&self, index: u64) -> Option<LogIdOf<TypeConfig>> {
        self.known().get(&index).map(|(id, _)| *id)
    }

    /// Where a read of `[from, to)` must end, so that it has no oversized command after its first entry.
    pub(crate) fn end_of_read(&self, from: u64, to: u64) -> u64 {
        let known = self.known();
        let next = known.range(from.saturating_add(1)..).next();
        next.map_or(to, |(index, _)| to.min(*index))
    }

    /// Lets other readers use an entry that was read from the disk, unless it has been truncated since.
    pub(crate) fn share(&self, entry: &Entry) {
        if let EntryPayload::Normal(proposal) = &entry.payload
            && proposal.bytes.size() > OVERSIZED_BYTES
            && let Some(parts) = proposal.command.encode_shared(COPIED_BYTES_MAX)
            && let [stored] = proposal.bytes.as_slice()
            // Another release may encode it differently, and one transfer can combine both encodings.
            && is_concatenation(stored, &parts)
        {
            let mut known = self.known();
            if let Some((id, command)) = known.get_mut(&entry.log_id.index)
                && *id == entry.log_id
            {
                *command = Arc::downgrade(&proposal.command);
            }
        }
    }

    /// The entry at `index`, if its proposer or another reader still has the command in memory.
    pub(crate) fn shared(&self, index: u64) -> Option<Entry> {
        let (id, command) = self.known().get(&index).cloned()?;
        let proposal: Proposal = Proposal::encode(command.upgrade()?);
        Some(Entry::new(id, EntryPayload::Normal(proposal)))
    }

    /// First come, first served. Cancel-safe.
    pub(crate) async fn turn(&self) -> OwnedMutexGuard<()> {
        Arc::clone(&self.turn).lock_owned().await
    }

    pub(crate) fn is_busy(&self) -> bool {
        self.turn.try_lock().is_err()
    }

    /// Empties the write buffers if they can hold such a command, or its effects.
    pub(crate) async fn flush(&self) {
        let engine: Arc<dyn Engine> = Arc::clone(&self.engine);
        let flush = move || -> Result<(), EngineError> {
            if engine.unflushed_bytes()? > OVERSIZED_BYTES as u64 {
                engine.flush()?;
            }
            Ok(())
        };
        let flushed = self.work.run(flush).await;
        // Durability does not depend on this flush.
        if let Err(error) = flushed.and_then(|done| done.map_err(io::Error::other)) {
            tracing::warn!(%error, "cannot flush the write buffers to free memory");
        }
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn is_concatenation(whole: &[u8], parts: &[Bytes]) -> bool {
    let rest: Option<&[u8]> = parts
        .iter()
        .try_fold(whole, |rest, part| rest.strip_prefix(&part[..]));
    rest.is_some_and(<[u8]>::is_empty)
}
