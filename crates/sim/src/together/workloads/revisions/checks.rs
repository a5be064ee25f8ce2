//! The invariants. What is expected follows from what clients wrote and deleted, without heads or index.

use std::collections::BTreeSet;

use atoll_core::revisions::{Body, Rev};
use atoll_core::{Dot, VersionVector};
use atoll_store::engine::Family;
use atoll_store::records::slot_key;
use atoll_store::revisions::{Reader, conflicts};

use super::{IDS, Notes, Revision};
use crate::Violation;
use crate::together::trio::{REGIONS, Trio, equal};

/// The leaves of a document, the winner first. Each has its body and its attachments.
pub(super) fn leaves(
    reader: &Reader<'_>,
    id: &'static str,
) -> Result<Vec<(Revision, Body)>, Violation> {
    let key = reader.name.document(id);
    let Some(document) = reader.document(key.clone())? else {
        return Ok(Vec::new());
    };
    let (ancestry, mut all) = (reader.tree(&key)?.ancestry(), Vec::new());
    for leaf in reader.leaves(&document)? {
        let lacks = |what| {
            Violation::new(
                "leaves-are-whole",
                format!("{} of {id} lacks its {what}", leaf.rev),
            )
        };
        let body = reader.body(&key, &leaf)?.ok_or_else(|| lacks("body"))?;
        for attachment in &body.attachments {
            reader
                .chunk(&reader.name.owner(&attachment.upload, 0))?
                .ok_or_else(|| lacks("attachment"))?;
        }
        all.push((
            Revision {
                id,
                history: ancestry.history(&leaf.rev).collect(),
                is_deleted: leaf.is_deleted,
            },
            body,
        ));
    }
    Ok(all)
}

impl Notes {
    /// At every moment, a region shows the leaves of what it has applied, without what a delete of the database has seen.
    pub(super) fn check_region(&self, store: &Trio, place: usize) -> Result<(), Violation> {
        let (applied, mut emptied, shown) = (
            store.applied(place),
            VersionVector::new(),
            self.shown(store, place)?,
        );
        self.deletes
            .iter()
            .filter(|(dot, _)| applied.covers(*dot))
            .for_each(|(_, seen)| emptied.merge(seen));
        for (id, shown) in IDS.into_iter().zip(&shown) {
            let written = |counts: &dyn Fn(Dot) -> bool| {
                Vec::from_iter(
                    self.written
                        .iter()
                        .filter(|one| {
                            one.revision.id == id && applied.covers(one.dot) && counts(one.dot)
                        })
                        .map(|one| &one.revision),
                )
            };
            let (all, kept) = (written(&|_| true), written(&|dot| !emptied.covers(dot)));
            let leaves = |children: &[&Revision]| -> BTreeSet<(bool, Rev)> {
                let is_leaf = |one: &&&Revision| {
                    children
                        .iter()
                        .all(|child| !child.history[1..].contains(&one.history[0]))
                };
                kept.iter()
                    .filter(is_leaf)
                    .map(|one| (!one.is_deleted, one.history[0].clone()))
                    .collect()
            };
            // A revision whose child went with the database may go with it.
            let emptied = written(&|dot| emptied.covers(dot));
            let stays = |one: &&Revision| {
                let mut histories = emptied.iter().map(|child| &child.history[1..]);
                histories.all(|history| !history.contains(&one.history[0]))
            };
            let (least, most, found) = (
                leaves(&all),
                leaves(&Vec::from_iter(kept.iter().copied().filter(stays))),
                BTreeSet::from_iter(shown.iter().cloned()),
            );
            let fails = |invariant| {
                Err(Violation::new(
                    invariant,
                    format!(
                        "r{place} shows {shown:?} of {id}; expected from {least:?} to {most:?}"
                    ),
                ))
            };
            if !found.is_superset(&least) {
                return fails("no-leaf-lost");
            }
            if !found.is_subset(&most) {
                return fails("no-leaf-comes-back");
            }
            if !found.iter().rev().eq(shown) {
                return fails("one-winner");
            }
        }
        let count = |holds: fn(&[(bool, Rev)]) -> bool| {
            shown.iter().filter(|leaves| holds(leaves)).count() as u64
        };
        let counts = self
            .reader(store, place)?
            .map(|reader| reader.totals.counts)
            .unwrap_or_default();
        let open = conflicts::count(&**store.region(place).engine(), &self.spec.name)?;
        let expected = [
            count(|leaves| matches!(leaves, [(true, _), ..])),
            count(|leaves| matches!(leaves, [(false, _), ..])),
            count(|leaves| matches!(leaves, [_, (true, _), ..])),
        ];
        equal(
            "counts-follow-documents",
            &expected,
            &[counts.documents, counts.deleted, open],
        )
    }

    pub(super) fn check_all_regions(&mut self, store: &mut Trio) -> Result<(), Violation> {
        let shown = self.shown(store, 0)?;
        for place in 0..REGIONS {
            equal("any-order", &shown, &self.shown(store, place)?)?;
            self.check_device(store, place, &shown)?;
        }
        let chunks = slot_key::lower_bound(&self.spec.name, b"~");
        let chunks = store.records(0, Family::State, &chunks)?.len();
        equal("no-chunk-left", &self.uploads_named(store)?, &chunks)?;
        store.report.conflicts += conflicts::count(&**store.region(0).engine(), &self.spec.name)?;
        let specs = std::slice::from_ref(&self.spec);
        store.undeclare(0, specs)?;
        store.declare(0, specs)?;
        equal("index-rebuilt", &shown, &self.shown(store, 0)?)?;
        self.check_region(store, 0)
    }

    /// Wherever a device has been, one region gives it the rest, and the next one nothing more.
    fn check_device(
        &mut self,
        store: &Trio,
        device: usize,
        shown: &[Vec<(bool, Rev)>],
    ) -> Result<(), Violation> {
        let place = self.dice.index(REGIONS);
        self.pull(store, device, place, true)?;
        for (id, leaves) in IDS.into_iter().zip(shown) {
            if let Some((_, rev)) = leaves
                .iter()
                .find(|(_, rev)| !self.devices[device].knows(id, rev))
            {
                return Err(Violation::new(
                    "roaming-misses-nothing",
                    format!("device {device} lacks {rev} of {id}"),
                ));
            }
        }
        equal(
            "roaming-repeats-nothing",
            &0,
            &self.pull(store, device, (place + 1) % REGIONS, true)?,
        )
    }

    /// Of each document: whether each leaf is live, and its name.
    fn shown(&self, store: &Trio, place: usize) -> Result<Vec<Vec<(bool, Rev)>>, Violation> {
        let Some(reader) = self.reader(store, place)? else {
            return Ok(vec![Vec::new(); IDS.len()]);
        };
        let named = |(mut revision, _): (Revision, Body)| {
            (!revision.is_deleted, revision.history.swap_remove(0))
        };
        IDS.into_iter()
            .map(|id| Ok(leaves(&reader, id)?.into_iter().map(named).collect()))
            .collect()
    }

    fn uploads_named(&self, store: &Trio) -> Result<usize, Violation> {
        let mut uploads = BTreeSet::new();
        if let Some(reader) = self.reader(store, 0)? {
            for id in IDS {
                uploads.extend(
                    reader
                        .tree(&self.database.document(id))?
                        .readable(&reader.totals.database)
                        .flat_map(|stored| stored.uploads.clone()),
                );
            }
        }
        Ok(uploads.len())
    }
}
