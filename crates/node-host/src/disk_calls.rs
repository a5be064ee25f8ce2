//! Tracks the calls that are inside the storage engine, so that another thread can tell which of them are blocked.
//!
//! Every read passes through here, so a call takes no lock and reads no clock.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};

/// Further concurrent calls are not tracked.
pub(crate) const SLOTS: usize = 64;

static THREADS: AtomicUsize = AtomicUsize::new(0);
thread_local! {
    static PREFERRED_SLOT: usize = THREADS.fetch_add(1, Relaxed) % SLOTS;
}

pub(crate) struct Calls(Vec<Slot>);

/// Incremented when a call begins and ends, so the value is odd during a call, and identifies that call.
#[derive(Default)]
#[repr(align(64))]
struct Slot(AtomicU64);

/// Ends the call when dropped.
pub(crate) struct Call<'a>(&'a Slot);

/// The last value of each slot, and for how many samples the slot has had the same call.
#[derive(Default)]
pub(crate) struct Sampler(Vec<(u64, u32)>);

impl Calls {
    pub(crate) fn new() -> Self {
        Calls((0..SLOTS).map(|_| Slot::default()).collect())
    }

    pub(crate) fn begin(&self) -> Option<Call<'_>> {
        let first = PREFERRED_SLOT.with(|slot| *slot);
        for index in first..first + SLOTS {
            let slot = &self.0[index % SLOTS];
            if slot.0.fetch_or(1, Relaxed) & 1 == 0 {
                return Some(Call(slot));
            }
        }
        None
    }

    pub(crate) fn running(&self) -> usize {
        self.0
            .iter()
            .filter(|slot| slot.0.load(Relaxed) & 1 == 1)
            .count()
    }
}

impl Drop for Call<'_> {
    fn drop(&mut self) {
        self.0.0.fetch_add(1, Relaxed);
    }
}

impl Sampler {
    /// Takes a sample, and returns how many earlier samples saw the oldest running call.
    pub(crate) fn oldest(&mut self, calls: &Calls) -> u32 {
        self.0.resize(SLOTS, (0, 0));
        let mut oldest = 0;
        for (slot, (last, age)) in calls.0.iter().zip(&mut self.0) {
            let value = slot.0.load(Relaxed);
            let is_same_call = value & 1 == 1 && value == *last;
            *age = if is_same_call {
                age.saturating_add(1)
            } else {
                0
            };
            *last = value;
            oldest = oldest.max(*age);
        }
        oldest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_call_that_does_not_end_grows_old() {
        let (calls, mut sampler) = (Calls::new(), Sampler::default());
        let mut sample_short_calls = || {
            [(); 3].map(|()| {
                let _short = calls.begin();
                sampler.oldest(&calls)
            })
        };
        let blocked = calls.begin();
        assert_eq!(sample_short_calls(), [0, 1, 2]);
        assert_eq!(calls.running(), 1);
        drop(blocked);
        assert_eq!(sample_short_calls(), [0, 0, 0]);
    }
}
