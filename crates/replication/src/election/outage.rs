//! Measures how long a region's requests have gone unserved, across changes of leader.

use std::time::Duration;

use super::RequestEvents;

#[derive(Debug, Default)]
pub(super) struct Outage {
    /// The first and last delay since a request was served.
    span: Option<(Duration, Duration)>,
    has_failures: bool,
}

impl Outage {
    /// An outage ends with a served request, or after `memory` without a delayed one.
    pub(super) fn observe(&mut self, requests: RequestEvents, now: Duration, memory: Duration) {
        if requests.served {
            *self = Outage::default();
        } else if requests.delayed || requests.failed {
            self.span = Some((self.span.map_or(now, |(first, _)| first), now));
            self.has_failures |= requests.failed;
        } else if self.span.is_some_and(|(_, last)| now >= last + memory) {
            *self = Outage::default();
        }
    }

    pub(super) fn has_lasted(&self, limit: Duration) -> bool {
        self.has_failures && self.span.is_some_and(|(first, last)| last >= first + limit)
    }
}
