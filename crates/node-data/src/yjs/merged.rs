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
    /// Where one update has content and another only its place, the content stays.
    pub(crate) fn of<T: AsRef<[u8]>>(updates: &'a [T]) -> Result<Merged<'a>, Malformed> {
        let (mut full, mut hollow, mut deleted) = (Vec::new(), Vec::new(), Clocks::default());
        for update in updates {
            decode::update(update.as_ref(), &mut deleted, |run| match run.is_hollow() {
                true => hollow.push(run),
                false => full.push(run),
            })?;
        }
        // Yjs takes these for deleted, whatever the update says.
        (hollow.iter().filter(|run| run.kind == kind::DELETED))
            .for_each(|run| deleted.add(run.stretch()));
        deleted.settle();
        let mut runs = each_clock_once(full);
        let filled = Clocks::of(runs.iter().map(Run::stretch));
        runs.extend(outside(each_clock_once(hollow), &filled));
        runs.sort_by_key(|run| run.id);
        Ok(Merged { runs, deleted })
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

fn each_clock_once(mut runs: Vec<Run<'_>>) -> Vec<Run<'_>> {
    runs.sort_by_key(|run| run.id);
    let mut next = Id::default();
    runs.retain_mut(|run| {
        if run.id < next {
            run.take_until(next.clock);
        }
        next = next.max(run.id.at(run.end()));
        run.length > 0
    });
    runs
}
