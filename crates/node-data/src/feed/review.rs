//! Detects that a consumer's copy can be wrong although the consumer has applied every line. See docs/develop/change-feed.md.

use std::collections::BTreeMap;

use atoll_core::idempotency::request_hash;
use atoll_core::{CollectionName, CollectionSpec, Level, ReplicaId, VersionVector};
use atoll_store::engine::Read;
use atoll_store::records::unlogged;
use atoll_store::{Catalog, StoreError, query};

use super::Feed;
use crate::cursor::{CopyState, Cursor, Listing};

impl Feed {
    /// Adjusts the cursor to this region's state. Returns `false` if only a new snapshot can correct the consumer's copy.
    pub(super) fn review(
        &mut self,
        state: &dyn Read,
        catalog: &Catalog,
    ) -> Result<bool, StoreError> {
        let applied = query::applied(state)?.vector;
        let (scope, policies) = (self.scope(catalog), self.policies(catalog));
        let mut copy = match self.cursor.copy.take() {
            Some(copy) => copy,
            None if self.filter.snapshot && self.cursor.delivered.is_empty() => return Ok(false),
            None => CopyState {
                scope: scope.clone(),
                policies: policies.clone(),
                rescan_from: self.may_predate_policy(state, catalog)?.then(Vec::new),
                sources: self.possible_sources(catalog),
                ..CopyState::default()
            },
        };
        self.cursor.seen.merge(&self.cursor.delivered);
        if has_lost_writes(catalog, &self.cursor.seen, &applied)
            || (self.filter.snapshot && copy.scope != scope)
            || self.has_faulty_source(&copy, state, catalog)?
        {
            return Ok(false);
        }
        self.note_source(&mut copy, &applied, catalog);
        self.cursor.seen.merge(&applied);
        // Values that are read here lack these entries, so their keys must be sent again when the entries arrive.
        if !applied.covers_all(&self.cursor.delivered) {
            self.cursor.delivered = self.cursor.delivered.meet(&applied);
            self.next = None;
        }
        let is_declared = |name: &mut String| {
            catalog
                .collections
                .keys()
                .any(|known| known.as_str() == name.as_str())
        };
        let declared = Vec::from_iter(copy.undeclared.extract_if(.., is_declared));
        if copy.policies != policies || !declared.is_empty() {
            (copy.policies, copy.rescan_from) = (policies, Some(Vec::new()));
            copy.newly_declared.extend(declared);
        }
        self.cursor.copy = Some(copy);
        Ok(true)
    }

    /// Starts a snapshot. Later entries follow from the log, so the listing need not be of one instant.
    pub(super) fn restart(
        &mut self,
        state: &dyn Read,
        catalog: &Catalog,
    ) -> Result<(), StoreError> {
        let mut copy = CopyState {
            scope: self.scope(catalog),
            policies: self.policies(catalog),
            in_snapshot: true,
            ..CopyState::default()
        };
        let applied = query::applied(state)?.vector;
        self.note_source(&mut copy, &applied, catalog);
        self.cursor = Cursor {
            seen: applied.clone(),
            delivered: applied,
            listing: Some(Listing {
                since: VersionVector::new(),
                from: Vec::new(),
            }),
            copy: Some(copy),
        };
        (self.next, self.owes_reset) = (None, true);
        Ok(())
    }

    /// Records that this region supplies values. This node can be behind the previous one.
    fn note_source(&self, copy: &mut CopyState, applied: &VersionVector, catalog: &Catalog) {
        if !catalog.regions.is_removed(self.replica) {
            let seq = applied.get(self.replica);
            let since = copy.sources.entry(self.replica.0).or_insert(seq);
            *since = seq.min(*since);
        }
    }

    /// Whether a region may have supplied wrong values.
    fn has_faulty_source(
        &self,
        copy: &CopyState,
        state: &dyn Read,
        catalog: &Catalog,
    ) -> Result<bool, StoreError> {
        for (&id, &since) in &copy.sources {
            // A force-removed region may have reused dots on a stale data directory, which no vector reveals.
            if (self.filter.snapshot && catalog.regions.is_removed(ReplicaId(id)))
                || unlogged::last_repair(state, ReplicaId(id), self.filter.collection.as_ref())?
                    > since
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// A session token does not say where its holder has read.
    fn possible_sources(&self, catalog: &Catalog) -> BTreeMap<u64, u64> {
        let regions = catalog.regions.present().filter(|_| !self.starts_now);
        regions
            .map(|member| (member.replica.0, self.cursor.delivered.get(member.replica)))
            .filter(|(_, seq)| *seq > 0)
            .collect()
    }

    /// For a session token or an older cursor, which does not say under which policies its holder has read.
    fn may_predate_policy(&self, state: &dyn Read, catalog: &Catalog) -> Result<bool, StoreError> {
        let read_at = &self.cursor.delivered;
        if self.starts_now || read_at.is_empty() {
            return Ok(false);
        }
        for spec in self.specs(catalog) {
            if unlogged::policy_changed_at(state, &spec.name)?
                .is_some_and(|at| at == *read_at || !read_at.covers_all(&at))
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// A fingerprint of everything that determines which keys a snapshot has, and their representation.
    fn scope(&self, catalog: &Catalog) -> Vec<u8> {
        if !self.filter.snapshot {
            return Vec::new();
        }
        let name = self
            .filter
            .collection
            .as_ref()
            .map_or("", CollectionName::as_str);
        let data_type = self
            .specs(catalog)
            .next()
            .map_or("", |spec| spec.data_type.name());
        // Level 2 changed how sets show numbers.
        let level = catalog.level.min(Level::SECOND).to_string();
        let fixed =
            [name, self.filter.prefix.as_str(), data_type, level.as_str()].map(str::to_owned);
        fingerprint(fixed.into_iter().chain(self.readable_prefixes(name)))
    }

    pub(super) fn readable_prefixes(&self, collection: &str) -> Vec<String> {
        match &self.bounds {
            Some(bounds) => bounds.rights.readable(collection),
            None => vec![String::new()],
        }
    }

    fn policies(&self, catalog: &Catalog) -> Vec<u8> {
        fingerprint(
            self.specs(catalog)
                .filter_map(|spec| Some(format!("{} {}", spec.name, spec.view_settings()?))),
        )
    }

    fn specs<'a>(&self, catalog: &'a Catalog) -> impl Iterator<Item = &'a CollectionSpec> {
        catalog
            .collections
            .values()
            .filter(move |spec| self.has(&spec.name))
    }
}

fn fingerprint(parts: impl Iterator<Item = String>) -> Vec<u8> {
    request_hash(parts).to_le_bytes()[..8].to_vec()
}

/// Whether `seen` covers entries that this region lacks and that their origin will not send.
fn has_lost_writes(catalog: &Catalog, seen: &VersionVector, applied: &VersionVector) -> bool {
    seen.iter().any(|(origin, seq)| {
        seq > applied.get(origin)
            && (crate::session::is_former_majority(catalog, applied, origin)
                || catalog
                    .regions
                    .member(origin)
                    .is_some_and(|member| member.is_retired() && seq > member.last))
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use atoll_core::{MemberChange, MemberState};

    use super::*;

    #[test]
    fn only_missing_writes_beyond_a_retirement_are_lost() {
        let up_to = |seq: u64| VersionVector::from_iter([(ReplicaId(1), seq)]);
        let mut catalog = Catalog::default();
        assert!(!has_lost_writes(&catalog, &up_to(9), &up_to(3)));
        catalog.regions.merge(&MemberChange {
            replica: ReplicaId(1),
            region: "eu".parse().unwrap(),
            state: MemberState::Retired,
            revision: 1,
            last: 5,
        });
        for (seen, applied, is_lost) in [(5, 3, false), (6, 5, true), (6, 6, false)] {
            assert_eq!(
                has_lost_writes(&catalog, &up_to(seen), &up_to(applied)),
                is_lost
            );
        }
    }
}
