//! Blocked pops stand in line for each of their keys. As in Redis, they are served before whoever has pushed is answered.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, MaybeDone, maybe_done};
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
    /// How many of its pops have tried, and found nothing.
    blocked: AtomicUsize,
    /// What its first had seen when it last found nothing.
    rest: Mutex<Option<Rest>>,
}

#[derive(Clone)]
pub(crate) struct Rest {
    pub(crate) pushes: watch::Receiver<()>,
    /// Where it will move an element.
    pub(crate) target: Option<SlotName>,
}

/// A place in a line.
pub(crate) struct Place<'a> {
    pops: &'a Pops,
    line: Arc<Line>,
    turn: MaybeDone<BoxFuture<'static, OwnedMutexGuard<()>>>,
    is_blocked: bool,
}

impl Pops {
    /// A pop takes it before it first tries its keys, since tries end in any order.
    pub(crate) fn place(&self, root: SlotName, kind: Kind) -> Place<'_> {
        let line = self.lines.join((root, kind));
        let mut turn = maybe_done(Arc::clone(&line.turns).lock_owned().boxed());
        (&mut turn).now_or_never();
        Place {
            pops: self,
            line,
            turn,
            is_blocked: false,
        }
    }

    /// The lines at a batch's keys, and at those that these move elements to.
    pub(crate) fn fed_by(&self, batch: &Batch) -> Vec<Arc<Line>> {
        let calls = batch.calls.iter().filter(|call| {
            matches!(call.command.effect, Effect::Writes | Effect::Script)
                && !self.lines.is_unused()
        });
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
        self.blocked.load(Ordering::Relaxed) == 0
            || (locked(&self.rest).as_ref())
                .is_some_and(|rest| !rest.pushes.has_changed().unwrap_or(false))
    }
}

impl Place<'_> {
    /// Waits until this is the first place, and the key may have elements.
    pub(crate) async fn pushed(&mut self, rest: &mut Rest) -> Option<()> {
        if !std::mem::replace(&mut self.is_blocked, true) {
            self.line.blocked.fetch_add(1, Ordering::Relaxed);
            rest.pushes.mark_changed();
        }
        (&mut self.turn).await;
        *locked(&self.line.rest) = Some(rest.clone());
        self.pops.moved.notify_waiters();
        rest.pushes.changed().await.ok()
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        if self.is_blocked {
            self.line.blocked.fetch_sub(1, Ordering::Relaxed);
            self.pops.moved.notify_waiters();
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;

    /// Caught: two pops whose first tries ended the other way round.
    #[test]
    fn the_pop_that_came_first_is_served_first_whenever_its_try_ends() {
        let root = SlotName::root(&"cache".parse().unwrap(), &"jobs".parse().unwrap());
        let pops = Pops::default();
        let [mut first, mut second] = [(); 2].map(|()| pops.place(root.clone(), Kind::List));
        let (_pusher, pushes) = watch::channel(());
        let [mut of_first, mut of_second] = [(); 2].map(|()| Rest {
            pushes: pushes.clone(),
            target: None,
        });
        assert!(first.line.is_served(), "no push waits for a first try");

        assert!(second.pushed(&mut of_second).now_or_never().is_none());
        assert!(first.pushed(&mut of_first).now_or_never().is_some());
        drop(first);
        assert!(second.pushed(&mut of_second).now_or_never().is_some());
    }
}
