//! Slots that may differ from their other copies, until the region judges them.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};

use bytes::Bytes;
use prost::Message;
use tokio::sync::Notify;

use atoll_store::compare;
use atoll_store::engine::prefix_end;

const SUSPECTS_MAX: usize = 64;

/// The slots from `from` to before `to`.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Range {
    #[prost(bytes = "bytes", tag = "1")]
    pub from: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    pub to: Bytes,
}

impl Range {
    /// One slot.
    pub fn of(slot: &Bytes) -> Range {
        Range {
            from: slot.clone(),
            to: compare::after(slot),
        }
    }

    /// All slots that begin so.
    pub fn below(prefix: Vec<u8>) -> Range {
        Range {
            to: prefix_end(&prefix).map_or(compare::END, Into::into),
            from: prefix.into(),
        }
    }
}

/// Slots that wait to be judged. Those that find no room come up again in the next round.
#[derive(Default)]
pub struct Suspects {
    ranges: Mutex<VecDeque<Range>>,
    added: Notify,
}

impl Suspects {
    pub fn add(&self, range: Range) {
        let mut ranges = self.ranges.lock().unwrap_or_else(PoisonError::into_inner);
        if ranges.len() < SUSPECTS_MAX && !ranges.contains(&range) {
            ranges.push_back(range);
            self.added.notify_one();
        }
    }

    pub async fn next(&self) -> Range {
        loop {
            if let Some(range) = self
                .ranges
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .pop_front()
            {
                return range;
            }
            self.added.notified().await;
        }
    }
}
