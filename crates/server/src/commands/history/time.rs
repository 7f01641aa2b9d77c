//! Points in time, as the log and the user write them.

use crate::os::calendar::UNIX_SECONDS_MAX;
use std::fmt;
use std::time::{Duration, UNIX_EPOCH};

/// The time since the Unix epoch. It is displayed in UTC, with milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Time(Duration);

impl Time {
    pub(super) const MAX: Self = Self(Duration::from_secs(UNIX_SECONDS_MAX));

    pub(super) fn plus(self, duration: Duration) -> Self {
        Self(self.0 + duration).min(Self::MAX)
    }

    pub(super) const fn minus(self, duration: Duration) -> Self {
        Self(self.0.saturating_sub(duration))
    }

    /// Zero if `earlier` is later.
    pub(super) const fn since(self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }

    /// Parses a date, a time of day and a zone. Seconds and their fractions are optional.
    pub(super) fn parse(text: &str) -> Result<Self, &'static str> {
        Self::read(text.trim()).ok_or(
            "expected a date, a time and its offset from UTC, all in one pair of quotes, such as \
             '2027-01-04 07:00 -05:00' or '2027-01-04 12:00:30 UTC'",
        )
    }

    fn read(text: &str) -> Option<Self> {
        // The zone is split off, because `humantime` would ignore an offset after a fraction.
        let (date, rest) = text.split_once(['T', ' '])?;
        let (clock, zone) = rest.split_at(rest.find(|it| !matches!(it, '0'..='9' | ':' | '.'))?);
        let seconds = if clock.len() == "13:00".len() { ":00" } else { "" };
        let local = humantime::parse_rfc3339(&[date, "T", clock, seconds, "Z"].concat()).ok()?;
        let local = local.duration_since(UNIX_EPOCH).ok()?;

        let utc = match zone.trim_start().split_at_checked(1)? {
            ("Z", "") | ("U", "TC") => local,
            ("+", offset) => local.checked_sub(parse_offset(offset)?)?,
            ("-", offset) => local + parse_offset(offset)?,
            _ => return None,
        };
        Some(Self(utc)).filter(|time| *time <= Self::MAX)
    }
}

/// Parses `01:00`, `0100` or `01`.
fn parse_offset(text: &str) -> Option<Duration> {
    let (hours, minutes) = text.split_at_checked(2)?;
    let minutes = if minutes.is_empty() { "00" } else { minutes.trim_start_matches(':') };
    let clock = humantime::parse_rfc3339(&format!("1970-01-01T{hours}:{minutes}:00Z")).ok()?;
    clock.duration_since(UNIX_EPOCH).ok()
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        humantime::format_rfc3339_millis(UNIX_EPOCH + self.0).fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_read_in_its_zone() {
        for (text, utc) in [
            ("2027-01-04T12:00:00.123456Z", "2027-01-04T12:00:00.123Z"),
            ("2027-01-04 12:00 UTC", "2027-01-04T12:00:00.000Z"),
            (" 2027-01-04 13:00 +01:00\r", "2027-01-04T12:00:00.000Z"),
            ("2027-01-04 13:00:07.03+01", "2027-01-04T12:00:07.030Z"),
            ("2027-01-04T02:00:00.5+09:00", "2027-01-03T17:00:00.500Z"),
            ("2027-01-04 08:30:00 -0330", "2027-01-04T12:00:00.000Z"),
        ] {
            assert_eq!(Time::parse(text).expect(text).to_string(), utc);
        }
    }

    #[test]
    fn a_time_is_never_guessed() {
        for text in [
            "",
            "2027-01-04",
            "13:00 UTC",
            "2027-01-04 13:00",
            "2027-01-04 13:00 CET",
            "2027-01-04 13:00 UTC+1",
            "2027-01-04 01:00 PM +01:00",
            "2027-01-04 13:00 +1",
            "2027-01-04 13:00 +010",
            "2027-01-04 13:00 +25:00",
            "2027-01-04 13:00 \u{2212}01:00",
            "2027-02-30 13:00Z",
            "1970-01-01 00:00 +01:00",
            "9999-12-31 23:59 -01:00",
        ] {
            assert!(Time::parse(text).is_err(), "{text}");
        }
    }
}
