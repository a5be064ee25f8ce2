//! A region begins anew, and makes its state a copy of another's ([`crate::copy`]).
//!
//! Until the last chunk, its vector and its log hold nothing but its announcement. The source's log is put behind that one,
//! so arrival indexes never go back, and the former log stays where it is.

use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

use bytes::Bytes;

use atoll_core::member::Regions;
use atoll_core::{Dot, Level, MemberState, ReplicaId, Timestamp, VersionVector, wire};

use super::Work;
use crate::copy::{Chunk, Head, Keys, Position, Range};
use crate::engine::{Direction, Family};
use crate::error::StoreError;
use crate::log;
use crate::part::END;
use crate::records::applied::{self, Applied};
use crate::records::recovery::{FormerLog, Recovery};
use crate::records::retained::{self, Retained};
use crate::records::{arrival, claims, collections, deferred, due, log_index, slot_key, topology};

impl Work<'_> {
    pub(super) fn is_copying(&self) -> bool {
        self.recovery.copying.is_some()
    }

    pub(super) fn begin_anew(
        &mut self,
        now: Timestamp,
        former: ReplicaId,
        replica: ReplicaId,
        shared: Option<&VersionVector>,
    ) -> Result<(), StoreError> {
        // Entries may have come since the leader saw nothing but the announcement. It looks again.
        if self.me() != former || (replica == former && self.next.arrival > 1) {
            return Ok(());
        }
        let held = shared.map_or_else(
            || self.next.stable.clone(),
            |shared| shared.meet(&self.next.stable),
        );
        if shared.is_some() && !held.covers_all(&self.retained.gone) {
            return Ok(());
        }
        let catalog = Arc::make_mut(&mut self.catalog);
        catalog.level = catalog.level.max(Level::THIRD);
        let mut recovery = Recovery {
            replica: Some(replica.0),
            copying: Some(Position::default()),
            ..Recovery::default()
        };
        if replica == former {
            self.recovery = Arc::new(recovery);
            return Ok(());
        }
        catalog.regions = Regions::default();
        // What the store holds need not return. A former log that has not returned yet is gone through again.
        if self.recovery.former.is_none() {
            let unstable = log::start_for(self.read, &held)?;
            self.direct
                .delete_range(Family::Arrival, b"", &arrival::key(unstable));
        }
        let Applied { time, arrival, .. } = self.next;
        recovery.former = Some(FormerLog {
            end: arrival + 1,
            ..FormerLog::default()
        });
        self.recovery = Arc::new(recovery);
        self.retained = Arc::new(Retained {
            dropped: arrival,
            ..Retained::default()
        });
        self.next = Applied {
            time,
            arrival,
            ..Applied::default()
        };
        self.clear_log();
        self.announce(now, Some(MemberState::Joining));
        Ok(())
    }

    pub(super) fn begin_copy(&mut self, head: &Head) {
        if !self.is_copying() {
            return;
        }
        self.clear_log();
        self.direct.put(
            Family::Log,
            &log_index::key(self.announcement()),
            &log_index::encode(self.next.arrival),
        );
        let recovery = Arc::make_mut(&mut self.recovery);
        recovery.copying = Some(Position {
            checkpoint: head.checkpoint,
            ..Position::default()
        });
        recovery.head = Some(head.clone());
    }

    pub(super) fn take(&mut self, chunk: &Chunk) -> Result<(), StoreError> {
        let is_next = self.recovery.copying.as_ref() == Some(&chunk.at);
        let Some(head) = self.recovery.head.clone().filter(|_| is_next) else {
            return Ok(());
        };
        let (section, theirs) = (
            chunk.at.in_section()?,
            retained::decode(head.retained.clone())?,
        );
        let (dropped, mine) = (theirs.dropped, self.next.arrival);
        let renumbered = move |arrival: u64| mine + arrival.saturating_sub(dropped);
        for range in &chunk.ranges {
            if section.keys == Keys::Shared {
                self.clear(section.family, range)?;
            }
            for (key, value) in range.keys.iter().zip(&range.values) {
                match section.keys {
                    Keys::Shared => self.direct.put(section.family, key, value),
                    Keys::Due => {
                        let (arrival, slot) = due::decode_key(key)?;
                        self.tx.change_due(
                            due::key(renumbered(arrival), slot),
                            Some(due::Progress::default()),
                        );
                    }
                    Keys::Arrivals => {
                        self.take_arrival(renumbered(arrival::decode_key(key)?), value)?;
                    }
                }
            }
        }
        let recovery = Arc::make_mut(&mut self.recovery);
        for Range { keys, values, .. } in &chunk.ranges {
            recovery.bytes += keys
                .iter()
                .chain(values)
                .map(|bytes| bytes.len() as u64)
                .sum::<u64>();
            if section.family == Family::State {
                recovery.keys += keys
                    .chunk_by(|a, b| b.starts_with(slot_key::key_part(a)))
                    .count() as u64;
            }
        }
        recovery.copying = chunk.at.after(&chunk.to, wire::known_level(head.level)?);
        if recovery.copying.is_none() {
            self.finish_copy(head, theirs, renumbered)?;
        }
        Ok(())
    }

    fn announcement(&self) -> Dot {
        Dot::new(self.me(), 1)
    }

    /// Deletes what is copied whole: the index, the due list, and any entries of an earlier source.
    fn clear_log(&mut self) {
        self.direct
            .delete_range(Family::Arrival, &arrival::key(self.next.arrival + 1), END);
        self.direct.delete_range(Family::Log, b"", log_index::END);
        self.direct
            .delete_range(Family::Meta, due::PREFIX, due::END);
    }

    /// One by one: they are few, and many deleted ranges would slow every read.
    fn clear(&mut self, family: Family, range: &Range) -> Result<(), StoreError> {
        let (from, to) = (
            Bound::Included(&range.from[..]),
            Bound::Excluded(&range.to[..]),
        );
        Ok(self
            .read
            .scan(family, from, to, Direction::Forward, &mut |key, _| {
                self.direct.delete(family, key);
                ControlFlow::Continue(())
            })?)
    }

    pub(super) fn take_arrival(&mut self, index: u64, value: &Bytes) -> Result<(), StoreError> {
        let key = arrival::key(index);
        let arrival = arrival::decode(&key, value)?;
        self.direct.put(Family::Arrival, &key, value);
        let (_, returned) = wire::decode_stamp(&arrival.frame)?;
        for dot in [arrival.dot].into_iter().chain(returned) {
            self.direct
                .put(Family::Log, &log_index::key(dot), &log_index::encode(index));
        }
        Ok(())
    }

    /// The source had the announcement, so this region's own copy of it goes.
    fn finish_copy(
        &mut self,
        head: Head,
        theirs: Retained,
        renumbered: impl Fn(u64) -> u64,
    ) -> Result<(), StoreError> {
        self.direct
            .delete(Family::Arrival, &arrival::key(self.next.arrival));
        if theirs.gone.covers(self.announcement()) {
            self.direct
                .delete(Family::Log, &log_index::key(self.announcement()));
        }
        self.retained = Arc::new(Retained {
            dropped: self.next.arrival,
            raised_at: renumbered(theirs.raised_at),
            due_from: Bytes::new(),
            ..theirs
        });
        // Such a source has not replaced this section, of which an interrupted copy may have left any part.
        if wire::known_level(head.level)? < Level::BULK_DELETES {
            let section = Range {
                from: Bytes::from_static(deferred::PREFIX),
                to: Bytes::from_static(deferred::END),
                ..Range::default()
            };
            self.clear(Family::Meta, &section)?;
        }
        let applied = applied::decode(head.applied)?;
        self.next = Applied {
            arrival: renumbered(applied.arrival),
            rolled_back: None,
            ..applied
        };
        let catalog = Arc::make_mut(&mut self.catalog);
        catalog.level = catalog.level.max(wire::known_level(head.level)?);
        catalog.regions = collections::decode_regions(head.regions)?;
        catalog.claims = claims::decode(head.claims)?;
        catalog.agreement = crate::records::agreement::decode(head.agreement)?;
        catalog.declared_topology = head.topology.map(topology::decode).transpose()?;
        if catalog.declared_topology.is_none() {
            self.direct.delete(Family::Meta, topology::KEY);
        }
        self.take_over_drops(crate::records::drops::decode(head.drops)?);
        self.index_anew();
        self.after_replace();
        Ok(())
    }
}
