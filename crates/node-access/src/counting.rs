//! Counts requests: against each user's limit, and those without credentials while the store is open.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use atoll_api::access::{AnonymousUse, Verb};
use atoll_core::{CollectionName, permission};

const SECOND: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3600);
const COLLECTIONS_MAX: usize = 1000;

/// For each subject, the time until which its requests so far would last at its rate.
#[derive(Default)]
pub(crate) struct Rates(HashMap<String, Duration>);

impl Rates {
    /// Whether one more request fits. A second's worth may come at once.
    pub(crate) fn admit(&mut self, subject: &str, per_second: u32, now: Duration) -> bool {
        let until =
            self.0.get(subject).map_or(now, |until| now.max(*until)) + SECOND / per_second.max(1);
        let fits = until <= now + SECOND;
        if fits {
            self.0.insert(subject.to_owned(), until);
        }
        fits
    }

    pub(crate) fn forget_idle(&mut self, now: Duration) {
        self.0.retain(|_, until| *until > now);
    }
}

type Counts = BTreeMap<(CollectionName, permission::Verb), u64>;

/// This hour's, and the one's before.
#[derive(Default)]
pub(crate) struct AnonymousUses {
    now: Counts,
    before: Counts,
    since: Duration,
}

impl AnonymousUses {
    pub(crate) fn count(&mut self, collection: &CollectionName, verb: permission::Verb) {
        let what = (collection.clone(), verb);
        if self.now.len() < COLLECTIONS_MAX || self.now.contains_key(&what) {
            *self.now.entry(what).or_default() += 1;
        }
    }

    pub(crate) fn age(&mut self, now: Duration) {
        if now >= self.since + HOUR {
            (self.before, self.since) = (std::mem::take(&mut self.now), now);
        }
    }

    pub(crate) fn shown(&self) -> Vec<AnonymousUse> {
        let mut all = self.before.clone();
        for (what, count) in &self.now {
            *all.entry(what.clone()).or_default() += count;
        }
        let shown = |((collection, verb), count): ((CollectionName, _), u64)| AnonymousUse {
            collection: collection.to_string(),
            verb: if verb == permission::Verb::Read {
                Verb::Read
            } else {
                Verb::Write
            },
            count,
        };
        all.into_iter().map(shown).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_lets_a_seconds_worth_pass_and_then_its_rate() {
        let mut rates = Rates::default();
        let mut passed = |subject, at_ms| {
            (0..100)
                .filter(|_| rates.admit(subject, 10, Duration::from_millis(at_ms)))
                .count()
        };
        assert_eq!(
            [
                passed("ann", 0),
                passed("bob", 0),
                passed("ann", 300),
                passed("ann", 9000)
            ],
            [10, 10, 3, 10]
        );
    }
}
