//! Devices, which replicate as PouchDB does. One checkpoint serves them for all regions.

use std::collections::BTreeSet;

use atoll_core::revisions::{Body, Edit, Rev, Sequence};

use super::{IDS, Notes, Revision, Written, checks, edits};
use crate::Violation;
use crate::together::trio::Trio;

#[derive(Default)]
pub(super) struct Device {
    revisions: Vec<Revision>,
    since: Sequence,
}

impl Device {
    pub(super) fn knows(&self, id: &str, rev: &Rev) -> bool {
        self.revisions
            .iter()
            .any(|own| own.id == id && own.history.contains(rev))
    }
}

impl Notes {
    pub(super) fn edit_offline(&mut self, device: usize) {
        let (id, revisions) = (*self.dice.pick(&IDS), &mut self.devices[device].revisions);
        let ancestors = revisions
            .iter()
            .rfind(|own| own.id == id)
            .map(|own| own.history.clone())
            .unwrap_or_default();
        let rev = Rev {
            generation: ancestors.first().map_or(1, |parent| parent.generation + 1),
            hash: format!("{:032x}", self.dice.draw()),
        };
        revisions.push(Revision {
            id,
            history: [rev].into_iter().chain(ancestors).collect(),
            is_deleted: self.dice.one_in(5),
        });
    }

    /// Sends some of its revisions in one entry, in any order: ancestors too, and those that the region has.
    pub(super) fn push(
        &mut self,
        store: &mut Trio,
        device: usize,
        place: usize,
    ) -> Result<(), Violation> {
        let mut sent = self.devices[device].revisions.clone();
        self.dice.shuffle(&mut sent);
        sent.truncate(6);
        let mut stored = BTreeSet::new();
        if let Some(reader) = self.reader(store, place)? {
            for id in IDS {
                stored.extend(
                    reader
                        .tree(&self.database.document(id))?
                        .stored
                        .into_iter()
                        .map(|stored| (id, stored.rev)),
                );
            }
        }
        let edit = |revision: &Revision| Edit {
            is_replicated: true,
            history: revision.history.clone(),
            is_deleted: revision.is_deleted,
            body: Body {
                json: "{}".into(),
                attachments: Vec::new(),
            },
        };
        let changes = IDS.map(|id| {
            (
                self.database.document(id),
                edits(sent.iter().filter(|one| one.id == id).map(edit).collect()),
            )
        });
        if let (Some(dot), _) = self.write(store, place, changes.into())? {
            sent.retain(|revision| !stored.contains(&(revision.id, revision.history[0].clone())));
            self.written
                .extend(sent.into_iter().map(|revision| Written { dot, revision }));
        }
        Ok(())
    }

    /// Reads one short page of changes, or all of them. Answers with how many documents it was told.
    pub(super) fn pull(
        &mut self,
        store: &Trio,
        device: usize,
        place: usize,
        is_to_the_end: bool,
    ) -> Result<usize, Violation> {
        let (limit, mut since, mut pulled, mut told) = (
            1 + self.dice.index(3),
            self.devices[device].since.clone(),
            Vec::new(),
            0,
        );
        let Some(reader) = self.reader(store, place)? else {
            return Ok(0);
        };
        for pages in 0.. {
            let page = reader.changes(&since, false, limit)?;
            for changed in &page {
                since.set(changed.position);
                if let Some(id) = IDS.into_iter().find(|id| {
                    changed
                        .document
                        .as_ref()
                        .is_some_and(|document| document.id() == *id)
                }) {
                    pulled.extend(
                        checks::leaves(&reader, id)?
                            .into_iter()
                            .map(|(revision, _)| revision),
                    );
                    told += 1;
                }
            }
            if page.len() < limit {
                reader
                    .totals
                    .counts
                    .last
                    .positions()
                    .iter()
                    .for_each(|last| since.raise(*last));
            }
            if page.len() < limit || !is_to_the_end {
                break;
            }
            if pages > 1000 {
                return Err(Violation::new("pages-end", "the changes go round"));
            }
        }
        let device = &mut self.devices[device];
        device.since = since;
        for revision in pulled {
            if !device.knows(revision.id, &revision.history[0]) {
                device.revisions.push(revision);
            }
        }
        Ok(told)
    }
}
