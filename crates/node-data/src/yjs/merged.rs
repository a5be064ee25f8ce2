//! Many updates as one: each clock once.

use bytes::Bytes;

use super::clocks::{Clocks, Id};
use super::lib0::Malformed;
use super::run::{Run, kind};
use super::{decode, encode};

#[derive(Default)]
pub(crate) struct Merged<'a> {
    /// In order.
    pub(crate) runs: Vec<Run<'a>>,
    pub(crate) deleted: Clocks,
}

impl<'a> Merged<'a> {
    /// The oldest update comes first. It wins where updates disagree about a clock, so reusing a client's ID replaces nothing.
    /// Where one update has content and another only its place, the content stays.
    pub(crate) fn of<T: AsRef<[u8]>>(updates: &'a [T]) -> Result<Merged<'a>, Malformed> {
        match updates {
            [] => Ok(Merged::default()),
            [one] => Merged::decode(one.as_ref()),
            _ => {
                let (older, newer) = updates.split_at(updates.len() / 2);
                Ok(Merged::of(older)?.followed_by(Merged::of(newer)?))
            }
        }
    }

    fn decode(update: &'a [u8]) -> Result<Merged<'a>, Malformed> {
        let (mut runs, mut deleted) = (Vec::<Run<'a>>::new(), Clocks::default());
        decode::update(update, &mut deleted, |run| runs.push(run))?;
        // Yjs takes these for deleted, whatever the update says.
        (runs.iter().filter(|run| run.kind == kind::DELETED))
            .for_each(|run| deleted.add(run.stretch()));
        deleted.settle();
        runs.sort_by_key(|run| run.id);
        Ok(Merged { runs, deleted })
    }

    fn followed_by(mut self, newer: Merged<'a>) -> Merged<'a> {
        let known = Clocks::of(self.runs.iter().map(Run::stretch));
        let filled = Clocks::of(
            self.runs
                .iter()
                .filter(|run| !run.is_hollow())
                .map(Run::stretch),
        );
        let pieces = newer
            .runs
            .into_iter()
            .flat_map(|run| run.cut_by(if run.is_hollow() { &known } else { &filled }));
        let added = Vec::from_iter(
            pieces
                .filter(|(_, is_taken)| !is_taken)
                .map(|(run, _)| self.at_known_position(run)),
        );
        let clocks = Clocks::of(added.iter().map(Run::stretch));
        if clocks.without(&known) != clocks {
            self.runs = outside(self.runs, &clocks).collect();
        }
        self.runs.extend(added);
        self.runs.sort_by_key(|run| run.id);
        self.deleted.0.extend(newer.deleted.0);
        self.deleted.settle();
        self
    }

    /// Content that returns for a deleted item must not move the item, because later items depend on it.
    fn at_known_position(&self, run: Run<'a>) -> Run<'a> {
        let found = self.find(run.id).map(|at| self.runs[at]);
        let Some(mut known) = found.filter(|known| known.kind == kind::DELETED) else {
            return run;
        };
        if known.id < run.id {
            known.take_until(run.id.clock);
        }
        Run {
            has_key: known.has_key,
            left: known.left,
            right: known.right,
            parent: known.parent,
            ..run
        }
    }

    /// Without the runs that somebody has. All deletes stay.
    pub(crate) fn beyond(self, known: &Clocks) -> Merged<'a> {
        Merged {
            runs: outside(self.runs, known).collect(),
            deleted: self.deleted,
        }
    }

    /// The place of the run that has an id.
    pub(crate) fn find(&self, id: Id) -> Option<usize> {
        let place = self.runs.partition_point(|run| run.id.at(run.end()) <= id);
        (self.runs.get(place)?.id <= id).then_some(place)
    }

    /// Run by run, as they came.
    pub(crate) fn encode(&self) -> Bytes {
        encode::update(&self.runs, &self.deleted, |_, _| false).into()
    }
}

fn outside<'a>(runs: Vec<Run<'a>>, clocks: &Clocks) -> impl Iterator<Item = Run<'a>> {
    let pieces = runs.into_iter().flat_map(|run| run.cut_by(clocks));
    pieces.filter_map(|(run, is_among)| (!is_among).then_some(run))
}
