//! A region that has never announced itself takes its state from an archive ([`crate::restore`]).

use std::sync::Arc;

use bytes::Bytes;

use atoll_core::wire::{self, EntryFrame};
use atoll_core::{Level, MemberState, Timestamp};

use super::{Outcome, Work};
use crate::catalog::{Catalog, by_name};
use crate::copy::{Head, Position, SECTIONS};
use crate::engine::Family;
use crate::error::StoreError;
use crate::records::applied::{self, Applied};
use crate::records::recovery::Recovery;
use crate::records::{arrival, claims, collections, damaged, log_index, retained, topology};
use crate::restore::{self, Chunk, Finish, Step};

impl Work<'_> {
    /// Unfinished while more steps are expected. Those of another attempt than the last one do nothing.
    pub(super) fn restore(&mut self, attempt: u64, step: &Step) -> Result<Outcome, StoreError> {
        match step {
            Step::Begin(()) if self.next.vector.get(self.me()) == 0 => self.begin_restore(attempt),
            Step::Begin(()) => return Ok(Outcome::Done),
            _ if self.recovery.restoring != Some(attempt) => return Ok(Outcome::Done),
            Step::Chunk(chunk) => self.restore_chunk(chunk)?,
            Step::Head(head) => self.restore_head(head)?,
            Step::Entries(frames) => return self.restore_entries(frames.clone()),
            Step::Finish(finish) => {
                self.finish_restore(finish)?;
                return Ok(Outcome::Done);
            }
        }
        Ok(Outcome::Unfinished)
    }

    fn begin_restore(&mut self, attempt: u64) {
        for section in &SECTIONS {
            self.direct
                .delete_range(section.family, section.from, section.to);
        }
        self.direct.delete_range(Family::Log, b"", log_index::END);
        self.next = Applied::default();
        self.retained = Arc::default();
        self.catalog = Arc::new(Catalog {
            level: Level::RESTORING,
            ..Catalog::default()
        });
        self.recovery = Arc::new(Recovery {
            copying: Some(Position::default()),
            restoring: Some(attempt),
            ..Recovery::default()
        });
    }

    fn restore_chunk(&mut self, chunk: &Chunk) -> Result<(), StoreError> {
        let section = SECTIONS
            .get(chunk.section as usize)
            .ok_or_else(|| damaged("chunk", "unknown section"))?;
        for (key, value) in chunk.keys.iter().zip(&chunk.values) {
            match section.family {
                Family::Arrival => self.take_arrival(arrival::decode_key(key)?, value)?,
                family => self.direct.put(family, key, value),
            }
        }
        Ok(())
    }

    fn restore_head(&mut self, head: &Head) -> Result<(), StoreError> {
        self.next = Applied {
            rolled_back: None,
            ..applied::decode(head.applied.clone())?
        };
        self.retained = Arc::new(retained::decode(head.retained.clone())?);
        let catalog = Arc::make_mut(&mut self.catalog);
        catalog.level = catalog.level.max(wire::known_level(head.level)?);
        catalog.regions = collections::decode_regions(head.regions.clone())?;
        catalog.claims = claims::decode(head.claims.clone())?;
        catalog.dropped = crate::records::drops::decode(head.drops.clone())?;
        Ok(())
    }

    fn restore_entries(&mut self, mut frames: Bytes) -> Result<Outcome, StoreError> {
        let frames: Vec<EntryFrame> = std::iter::from_fn(|| wire::next_frame(&mut frames))
            .map(Into::into)
            .collect();
        self.tx.set_now(self.next.time.millis());
        let merged = self.merge(self.me(), &frames, None)?;
        // They are of another store's links.
        Arc::make_mut(&mut self.catalog).declared_topology = None;
        Ok(if merged.early == 0 {
            Outcome::Unfinished
        } else {
            Outcome::Merged(merged)
        })
    }

    fn finish_restore(&mut self, Finish { now, collections }: &Finish) -> Result<(), StoreError> {
        let (now, all) = (Timestamp(*now), self.next.vector.clone());
        self.tx.finish_all_deletes()?;
        self.recovery = Arc::default();
        self.direct.delete(Family::Meta, topology::KEY);
        // Nothing of the old store comes any more. Once its log has lost its beginning, other regions join by a copy of the
        // state, and never pass through its members and links.
        self.next.stable.clone_from(&all);
        self.truncate(now, &all, 0)?;
        let formers: Vec<_> = self
            .catalog
            .regions
            .present()
            .map(|member| member.replica)
            .collect();
        self.announce(now, None);
        for former in formers {
            if let Ok(change) =
                self.catalog
                    .regions
                    .change(former, MemberState::Retired, all.get(former))
            {
                // It was decided on these very members.
                let _ = self.change(now, &change);
            }
        }
        Arc::make_mut(&mut self.catalog).collections =
            by_name(restore::collections(collections.clone())?);
        self.index(|_| true)?;
        self.after_replace();
        Ok(())
    }
}
