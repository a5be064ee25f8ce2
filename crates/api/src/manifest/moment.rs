//! A point in time as people write it.

use std::fmt;
use std::str::FromStr;

use atoll_core::Timestamp;

use super::text::{shown, text_value};

/// 9999-12-30T22:00:00Z, the last second that has a four-digit year in every time zone.
const LATEST_MS: u64 = 253_402_207_200_000;

/// A time since 1970, to the millisecond. It is read as RFC 3339 with any offset, and written in UTC.
///
/// A Redis client can set an expiry that RFC 3339 cannot express. Such a time is written as 9999-12-30T22:00:00Z.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Moment(u64);

/// A text that is no moment.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{text}` is not a valid time since 1970: give a date, time and zone, such as 2026-12-20T14:00:00Z or 2026-12-20T15:00:00+01:00"
)]
pub struct InvalidMoment {
    /// The text as given, shortened.
    pub text: String,
}

impl Moment {
    /// So many milliseconds since 1970.
    #[must_use]
    pub const fn from_millis(millis: u64) -> Self {
        Moment(millis)
    }

    /// Its milliseconds since 1970.
    #[must_use]
    pub const fn as_millis(self) -> u64 {
        self.0
    }
}

impl FromStr for Moment {
    type Err = InvalidMoment;

    fn from_str(text: &str) -> Result<Self, InvalidMoment> {
        let time = text.trim().parse::<jiff::Timestamp>().ok();
        let millis = time.and_then(|time| time.as_millisecond().try_into().ok());
        millis
            .or_else(|| is_distant_expiry(text).then_some(LATEST_MS))
            .map(Moment)
            .ok_or_else(|| InvalidMoment { text: shown(text) })
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Timestamp::from_millis(self.0.min(LATEST_MS)).fmt(f)
    }
}

/// Nodes before 0.4.0 write expiry times up to the year 10889.
fn is_distant_expiry(text: &str) -> bool {
    text.split_once('-').is_some_and(|(year, rest)| {
        let is_late =
            text.starts_with("9999-12-3") || matches!(year.parse::<u16>(), Ok(10_000..=10_889));
        is_late && format!("2000-{rest}").parse::<jiff::Timestamp>().is_ok()
    })
}

text_value!(
    Moment,
    expected = "a time such as 2026-12-20T14:00:00Z",
    pattern = "^[0-9]{4}-[0-9]{2}-[0-9]{2}[Tt ][0-9:.]+([Zz]|[+-][0-9:]+)$",
    length_max = 40
);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distant_expiry_times_stay_readable() {
        let latest = Moment::from_millis(u64::MAX).to_string();
        assert_eq!(latest, "9999-12-30T22:00:00.000Z");
        for text in [
            latest.as_str(),
            "9999-12-31T23:59:59.000Z",
            "10889-08-02T05:31:50.655Z",
        ] {
            assert_eq!(text.parse::<Moment>(), Ok(Moment(LATEST_MS)), "{text}");
        }
        for text in ["20266-01-01T00:00:00Z", "9999-12-32T00:00:00Z"] {
            assert_eq!(text.parse::<Moment>().ok(), None, "{text}");
        }
    }

    #[test]
    fn any_zone_is_read_and_none_is_guessed() {
        let read = |text: &str| text.parse::<Moment>().ok().map(|moment| moment.to_string());
        for text in [
            "2026-12-20T14:00:00Z",
            "2026-12-20t14:00:00.000z",
            "2026-12-20 15:00+01:00",
        ] {
            assert_eq!(read(text).as_deref(), Some("2026-12-20T14:00:00.000Z"));
        }
        for text in [
            "2026-12-20T14:00:00",
            "2026-02-30T00:00:00Z",
            "1969-12-31T00:00:00Z",
            "",
        ] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
