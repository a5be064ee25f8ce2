//! Times that recur, as cron writes them.

use std::fmt;
use std::str::FromStr;

use chrono::DateTime;
use croner::Cron;
use croner::errors::CronError;
use croner::parser::CronParser;

use super::moment::Moment;
use super::text::{shown, text_value};

/// A line of cron, in UTC: five fields, six with the seconds first, or a word such as `@daily`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schedule(String);

/// A text that is no schedule.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{text}` is not a valid cron schedule ({why}): give minute, hour, day, month and weekday in UTC, such as \"30 3 * * *\""
)]
pub struct InvalidSchedule {
    /// The text as given, shortened.
    pub text: String,
    /// What is wrong with it.
    pub why: String,
}

impl Schedule {
    /// Accepts steps with a start, such as `0/6`, as Kubernetes does.
    fn cron(&self) -> Result<Cron, CronError> {
        CronParser::builder()
            .sloppy_ranges(true)
            .build()
            .parse(&self.0)
    }

    /// Its first time after a moment.
    #[must_use]
    pub fn next_after(&self, moment: Moment) -> Option<Moment> {
        let after = DateTime::from_timestamp((moment.as_millis() / 1000).try_into().ok()?, 0)?;
        let next = self.cron().ok()?;
        let next = next.find_next_occurrence(&after, false).ok()?;
        next.timestamp_millis()
            .try_into()
            .ok()
            .map(Moment::from_millis)
    }
}

impl FromStr for Schedule {
    type Err = InvalidSchedule;

    fn from_str(text: &str) -> Result<Self, InvalidSchedule> {
        let invalid = |why: &str| InvalidSchedule {
            text: shown(text),
            why: shown(why),
        };
        let fields = Vec::from_iter(text.split_whitespace());
        if text.contains('=') {
            return Err(invalid("time zones are not supported"));
        }
        if fields.len() > 6 || text.len() > 200 {
            return Err(invalid("it is too long"));
        }
        let schedule = Schedule(fields.join(" "));
        schedule
            .cron()
            .map_err(|error| invalid(&error.to_string()))?;
        let first = schedule.next_after(Moment::from_millis(0));
        first
            .map(|_| schedule)
            .ok_or_else(|| invalid("no date matches"))
    }
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

text_value!(
    Schedule,
    expected = "a cron schedule such as \"30 3 * * *\"",
    pattern = r"^\s*(@[A-Za-z]+|([^\s=]+\s+){4,5}[^\s=]+)\s*$",
    length_max = 200
);

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a panic is how a test fails")]
    use super::*;

    #[test]
    fn lines_of_cron_are_read_in_utc_and_others_are_refused_by_their_fault() {
        let sunday = "2026-12-27T03:30:00.250Z".parse().unwrap();
        for (text, next) in [
            ("30 3 * * *", "2026-12-28T03:30"),
            (" 0\t4 * * sun\r\n", "2026-12-27T04:00"),
            ("0 0 2 1 * *", "2027-01-01T02:00"),
            ("0 0/6 * * *", "2026-12-27T06:00"),
            ("5/20 * * * *", "2026-12-27T03:45"),
            ("@daily", "2026-12-28T00:00"),
        ] {
            let found = text.parse::<Schedule>().unwrap().next_after(sunday);
            assert_eq!(found.unwrap().to_string(), format!("{next}:00.000Z"));
        }
        for (text, why) in [
            (
                "CRON_TZ=Asia/Tokyo 0 3 * * *",
                "time zones are not supported",
            ),
            ("0 3 30 2 *", "no date matches"),
            ("0 0 3 * * * 2020", "too long"),
            ("61 3 * * *", "is not a valid cron schedule"),
            ("", "is not a valid cron schedule"),
        ] {
            let refusal = text.parse::<Schedule>().unwrap_err().to_string();
            assert!(refusal.contains(why), "{refusal}");
        }
    }
}
