//! Members and the topology as commands change them: this region's announcement, changes of how far a member
//! is, topologies. Each is an entry, so every other region hears of it in causal order.
//!
//! A change was decided on what the decider saw; it is made only when that still holds when it is applied.
//! A region that drains or is retired writes nothing for clients, from the very entry on that says so; one that
//! joins, nothing yet: others forget things that its entries would not have seen.

use atoll_core::intent::Rejection;
use atoll_core::member::{ChangeRefused, RolledBack};
use atoll_core::topology::{AgreedTopology, TopologyRefused};
use atoll_core::{DeclaredTopology, Dot, Entry, Level, MemberChange, MemberState, Timestamp};

use super::Work;

/// Why the membership or the topology was not changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotChanged {
    /// This region may not say anything any more.
    #[error("this region is retired; use another region")]
    Retired,
    /// Nor may one that has half a state.
    #[error("this region is copying another region's state; send the request to that region")]
    Copying,
    /// Nor may this one.
    #[error(transparent)]
    RolledBack(#[from] RolledBack),
    /// The membership.
    #[error(transparent)]
    Member(#[from] ChangeRefused),
    /// The topology.
    #[error(transparent)]
    DeclaredTopology(#[from] TopologyRefused),
}

impl Work<'_> {
    /// The first entry of this replica id; nothing when there is one already.
    pub(super) fn announce(&mut self, now: Timestamp, state: Option<MemberState>) {
        let me = self.me();
        if self.next.vector.get(me) > 0 {
            return;
        }
        let region = self.identity.region.clone();
        let mut entry = self.next_entry(now);
        entry.member = state.map(|state| MemberChange {
            replica: me,
            region: region.clone(),
            state,
            revision: 1,
            last: 0,
        });
        entry.announces = Some(region);
        self.originate_bare(entry);
    }

    pub(super) fn change(
        &mut self,
        now: Timestamp,
        change: &MemberChange,
    ) -> Result<Dot, NotChanged> {
        self.may_speak()?;
        self.catalog.regions.check(change)?;
        let mut entry = self.next_entry(now);
        let mut change = change.clone();
        if change.replica == self.me() && change.state == MemberState::Retired {
            change.last = entry.dot.seq;
        }
        entry.member = Some(change);
        Ok(self.originate_bare(entry))
    }

    pub(super) fn lay_out(
        &mut self,
        now: Timestamp,
        declared_topology: &DeclaredTopology,
    ) -> Result<Dot, NotChanged> {
        self.may_speak()?;
        let current = self.catalog.declared_topology.as_ref();
        declared_topology.check_after(current, &self.catalog.regions)?;
        let mut entry = self.next_entry(now);
        entry.declared_topology = Some(declared_topology.clone());
        Ok(self.originate_bare(entry))
    }

    /// Raises the store's level by an entry of that level. A region's announcement comes first.
    pub(super) fn raise(&mut self, now: Timestamp, level: Level) {
        let is_announced = self.next.vector.get(self.me()) > 0;
        if level > self.catalog.level && is_announced && self.may_speak().is_ok() {
            self.originate_bare(Entry {
                level,
                ..self.next_entry(now)
            });
        }
    }

    /// Says which homes this region goes by.
    pub(super) fn declare(&mut self, now: Timestamp, is_read_only: bool) {
        if self.may_speak().is_ok()
            && let Some(declaration) = self.catalog.declaration_due(self.me(), is_read_only)
        {
            self.originate_bare(Entry {
                declares: Some(Box::new(declaration)),
                ..self.next_entry(now)
            });
        }
    }

    /// Whether this region writes for clients.
    pub(super) fn may_write(&self, now: Timestamp) -> Result<(), Rejection> {
        if Timestamp::after(now, self.next.time) > Timestamp::LATEST {
            return Err(Rejection::NoTimeLeft);
        }
        if let Some(found) = self.next.rolled_back {
            return Err(found.into());
        }
        if self.awaits_announcement() {
            return Err(Rejection::Joining);
        }
        match self.catalog.regions.state(self.me()) {
            Some(MemberState::Joining) => Err(Rejection::Joining),
            Some(MemberState::Draining) => Err(Rejection::Leaving),
            Some(MemberState::Retired) => Err(Rejection::Retired),
            Some(MemberState::Active) | None => Ok(()),
        }
    }

    /// A region whose first entry is not its announcement would never become a member.
    pub(super) fn awaits_announcement(&self) -> bool {
        self.catalog.level >= Level::TENTH && self.next.vector.get(self.me()) == 0
    }

    /// A retired region originates nothing, ever; nor does one that is behind its own past.
    pub(super) fn may_speak(&self) -> Result<(), NotChanged> {
        if self.is_copying() {
            return Err(NotChanged::Copying);
        }
        if self.catalog.regions.is_retired(self.me()) {
            return Err(NotChanged::Retired);
        }
        self.next
            .rolled_back
            .map_or(Ok(()), |found| Err(found.into()))
    }

    pub(super) fn originate_bare(&mut self, entry: Entry) -> Dot {
        let dot = entry.dot;
        self.take_in(&entry);
        self.add(entry, None, None);
        dot
    }

    /// What an applied entry says of the level, homes, members and the topology.
    pub(super) fn take_in(&mut self, entry: &Entry) {
        let Entry {
            dot,
            time,
            announces,
            member,
            declared_topology,
            ..
        } = entry;
        if entry.level > self.catalog.level {
            if self.catalog.level < Level::THIRD && entry.level >= Level::THIRD {
                self.begin_backfill();
            }
            if entry.level >= Level::SEVENTH {
                self.tx.add_checksums();
            }
            self.tx.level = entry.level;
            if entry.level >= Level::INLINE_HISTORY {
                self.tx.inline_history_max = self.region.inline_history_max;
            }
            if self.catalog.level < Level::COUNTER_GC && entry.level >= Level::COUNTER_GC {
                self.begin_counter_scan(*dot);
            }
            std::sync::Arc::make_mut(&mut self.catalog).level = entry.level;
        }
        if let Some(declaration) = entry.declares.as_deref() {
            let (mut declaration, drops) = (declaration.clone(), &self.catalog.dropped.drops);
            declaration
                .rules
                .retain(|name, _| !drops.is_removal_missed(name, &entry.dependencies));
            std::sync::Arc::make_mut(&mut self.catalog).claims.note(
                *dot,
                declaration,
                &self.next.stable,
            );
        }
        if announces.is_none() && member.is_none() && declared_topology.is_none() {
            return;
        }
        let catalog = std::sync::Arc::make_mut(&mut self.catalog);
        // The change first: an incarnation that announces itself as Joining was never anything else.
        if let Some(change) = member {
            catalog.regions.merge(change);
            if change.state == MemberState::Retired && change.replica != dot.replica {
                catalog.regions.removed(change.replica, *dot);
            }
        }
        if let Some(region) = announces {
            catalog.regions.admit(dot.replica, region.clone(), *time);
        }
        if let Some(declared_topology) = declared_topology {
            let declared = AgreedTopology {
                declared_topology: declared_topology.clone(),
                time: *time,
                dot: *dot,
            };
            catalog.declared_topology = Some(match catalog.declared_topology.take() {
                None => declared,
                Some(known) => known.or_greater(declared),
            });
        }
    }
}
