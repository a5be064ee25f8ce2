//! A replicator's checkpoint vouches for the revisions that its region had. It must not outlive them.

use atoll_core::revisions::{Body, Change, Edit};
use atoll_core::{Dot, Key, Level, VersionVector};

use super::{Notes, edits};
use crate::Violation;
use crate::together::trio::{Trio, equal};

impl Notes {
    pub(super) fn write_checkpoint(
        &mut self,
        store: &mut Trio,
        place: usize,
    ) -> Result<(), Violation> {
        let Some(reader) = self.reader(store, place)? else {
            return Ok(());
        };
        if store.region(place).catalog().level < Level::EXACT_REVISIONS {
            return Ok(());
        }
        let edit = Edit {
            history: Vec::from_iter(reader.local(&self.checkpoint())?.map(|local| local.rev())),
            body: Body {
                json: self.checkpoints.len().to_string().into(),
                attachments: Vec::new(),
            },
            ..Edit::default()
        };
        self.checkpoints.push(store.applied(place).clone());
        let change: Change = edits(vec![edit]);
        self.write(store, place, vec![(self.checkpoint(), change)])
            .map(drop)
    }

    pub(super) fn check_checkpoint(&self, store: &Trio, place: usize) -> Result<(), Violation> {
        let reader = self.reader(store, place)?;
        let Some(local) = reader.map_or(Ok(None), |reader| reader.local(&self.checkpoint()))?
        else {
            return Ok(());
        };
        let number: usize = serde_json::from_slice(&local.body.json).map_err(Violation::broken)?;
        let is_deleted = |within: &VersionVector, dot: Dot| {
            (self.deletes.iter()).any(|(delete, seen)| within.covers(*delete) && seen.covers(dot))
        };
        let (then, dots) = (
            &self.checkpoints[number],
            self.written.iter().map(|one| one.dot),
        );
        let vouched = dots.filter(|dot| then.covers(*dot) && !is_deleted(then, *dot));
        let gone = Vec::from_iter(vouched.filter(|dot| is_deleted(store.applied(place), *dot)));
        equal("a-checkpoint-goes-with-its-documents", &Vec::new(), &gone)
    }

    fn checkpoint(&self) -> Key {
        self.database.document("_local/device")
    }
}
