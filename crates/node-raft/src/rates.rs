//! How often something happens, now and usually: two means that forget, one within seconds, one within hours. They need
//! two numbers and no past.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use atoll_api::http::ConflictRate;

/// What happened so long ago counts a third.
const LATELY: Duration = Duration::from_secs(15);
const USUALLY: Duration = Duration::from_secs(6 * 3600);
/// A rate below this is none.
const NOTICED: f64 = 0.001;

/// How often each collection conflicts.
#[derive(Debug, Default)]
pub(crate) struct ConflictRates(Mutex<BTreeMap<String, Rate>>);

#[derive(Debug, Clone, Copy, Default)]
struct Rate {
    at: Duration,
    lately: f64,
    usually: f64,
}

impl Rate {
    /// As it is at `now`, when nothing more has happened.
    fn faded(self, now: Duration) -> Rate {
        let passed = now.saturating_sub(self.at).as_secs_f64();
        let left = |span: Duration| (-passed / span.as_secs_f64()).exp();
        Rate {
            at: now,
            lately: self.lately * left(LATELY),
            usually: self.usually * left(USUALLY),
        }
    }

    fn count(self, now: Duration) -> Rate {
        let faded = self.faded(now);
        Rate {
            at: now,
            lately: faded.lately + 1.0 / LATELY.as_secs_f64(),
            usually: faded.usually + 1.0 / USUALLY.as_secs_f64(),
        }
    }
}

impl ConflictRates {
    fn all(&self) -> MutexGuard<'_, BTreeMap<String, Rate>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// One conflict in a collection.
    pub(crate) fn count(&self, collection: &str, now: Duration) {
        let mut all = self.all();
        if let Some(rate) = all.get_mut(collection) {
            *rate = rate.count(now);
        } else {
            all.insert(collection.to_owned(), Rate::default().count(now));
        }
    }

    /// The collections that conflict at `now`.
    pub(crate) fn at(&self, now: Duration) -> BTreeMap<String, ConflictRate> {
        let shown = |(name, rate): (&String, &Rate)| {
            let Rate {
                lately, usually, ..
            } = rate.faded(now);
            let rate = ConflictRate {
                per_second: lately,
                usual_per_second: usually,
            };
            (lately >= NOTICED).then(|| (name.clone(), rate))
        };
        self.all().iter().filter_map(shown).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn steadily(rates: &ConflictRates, from: u64, seconds: u64, per_second: u32) -> ConflictRate {
        for second in from..from + seconds {
            for part in 0..per_second {
                let at = Duration::from_secs(second) + Duration::from_secs(1) * part / per_second;
                rates.count("pages", at);
            }
        }
        rates.at(Duration::from_secs(from + seconds))["pages"]
    }

    #[test]
    fn a_steady_rate_is_told_lately_at_once_and_usually_after_hours() {
        let rates = ConflictRates::default();
        let soon = steadily(&rates, 0, 60, 10);
        assert!((9.0..11.0).contains(&soon.per_second), "{soon:?}");
        assert!(soon.usual_per_second < 0.1, "{soon:?}");
        let later = steadily(&rates, 60, 12 * 3600, 10);
        assert!((8.0..11.0).contains(&later.usual_per_second), "{later:?}");
    }

    #[test]
    fn a_burst_is_forgotten_within_minutes() {
        let rates = ConflictRates::default();
        steadily(&rates, 0, 1, 100);
        assert!(rates.at(Duration::from_secs(60))["pages"].per_second < 0.5);
        assert!(rates.at(Duration::from_secs(300)).is_empty());
    }
}
