//! Blocked pops stand in line for each of their keys. As in Redis, they are served before whoever has pushed is answered.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::{Notify, OwnedMutexGuard, watch};

use atoll_core::state::SlotName;
use atoll_core::types::mixed::{Batch, Call, Effect, Kind};

use crate::lines::Lines;
use crate::locked;

/// A push waits no longer for pops.
const SERVED_WITHIN: Duration = Duration::from_millis(50);
const FED_MAX: usize = 16;

#[derive(Default)]
pub(crate) struct Pops {
    lines: Lines<(SlotName, Kind), Line>,
    /// When the first of a line rests or leaves.
    moved: Notify,
}

#[derive(Default)]
pub(crate) struct Line {
    turns: Arc<tokio::sync::Mutex<()>>,
    /// What its first had seen when it last found nothing.
    rest: Mutex<Option<Rest>>,
}

#[derive(Clone)]
pub(crate) struct Rest {
    pub(crate) pushes: watch::Receiver<()>,
    /// Where it will move an element.
    pub(crate) target: Option<SlotName>,
}

/// The first place in a line.
pub(crate) struct Turn<'a> {
    pops: &'a Pops,
    line: Arc<Line>,
    held: Option<OwnedMutexGuard<()>>,
    rest: Rest,
}

impl Pops {
    pub(crate) async fn turn(&self, root: SlotName, kind: Kind, mut rest: Rest) -> Turn<'_> {
        let line = self.lines.join((root, kind));
        let held = Some(Arc::clone(&line.turns).lock_owned().await);
        rest.pushes.mark_changed();
        Turn {
            pops: self,
            line,
            held,
            rest,
        }
    }

    /// The lines at a batch's keys, and at those that these move elements to.
    pub(crate) fn fed_by(&self, batch: &Batch) -> Vec<Arc<Line>> {
        let calls = batch
            .calls
            .iter()
            .filter(|call| call.command.effect == Effect::Writes && !self.lines.is_unused());
        let names = calls.flat_map(Call::keys);
        let (mut roots, mut fed) = (
            Vec::from_iter(names.flat_map(|name| batch.scope.locate(name))),
            Vec::new(),
        );
        while let Some(root) = roots.pop().filter(|_| fed.len() < FED_MAX) {
            for line in [Kind::List, Kind::SortedSet]
                .into_iter()
                .filter_map(|kind| self.lines.find(&(root.clone(), kind)))
            {
                roots.extend(
                    locked(&line.rest)
                        .as_ref()
                        .and_then(|rest| rest.target.clone()),
                );
                fed.push(line);
            }
        }
        fed
    }

    pub(crate) async fn served(&self, lines: &[Arc<Line>]) {
        let served = async {
            loop {
                let moved = self.moved.notified();
                if lines.iter().all(|line| line.is_served()) {
                    return;
                }
                moved.await;
            }
        };
        let _ = tokio::time::timeout(SERVED_WITHIN, served).await;
    }
}

impl Line {
    fn is_served(&self) -> bool {
        self.turns.try_lock().is_ok()
            || (locked(&self.rest).as_ref())
                .is_some_and(|rest| !rest.pushes.has_changed().unwrap_or(false))
    }
}

impl Turn<'_> {
    /// Waits until the key may have elements. The first time it may.
    pub(crate) async fn pushed(&mut self) -> Option<()> {
        *locked(&self.line.rest) = Some(self.rest.clone());
        self.pops.moved.notify_waiters();
        self.rest.pushes.changed().await.ok()
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.held.take();
        self.pops.moved.notify_waiters();
    }
}
