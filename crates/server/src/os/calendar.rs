//! Formats Unix times as human-readable UTC dates and times.

use std::time::{Duration, UNIX_EPOCH};

pub(crate) const DAY_SECONDS: u64 = 24 * 60 * 60;
/// The end of the year 9999. RFC 3339 has no later time.
pub(crate) const UNIX_SECONDS_MAX: u64 = 253_402_300_799;

/// Formats a Unix time like `2026-12-22T17:45:08Z`.
pub(crate) fn date_and_time(unix_seconds: u64) -> String {
    let time = UNIX_EPOCH + Duration::from_secs(unix_seconds.min(UNIX_SECONDS_MAX));
    humantime::format_rfc3339_seconds(time).to_string()
}

/// Formats a Unix time like `2026-12-22`.
pub(crate) fn date(unix_seconds: u64) -> String {
    date_and_time(unix_seconds).chars().take_while(|c| *c != 'T').collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_follow_the_calendar() {
        let dates = [
            (0, "1970-01-01"),
            (951_782_399, "2000-02-28"),
            (951_782_400, "2000-02-29"),
            (951_868_800, "2000-03-01"),
            (1_798_761_599, "2026-12-31"),
            (4_107_542_400, "2100-03-01"),
            (253_402_300_799, "9999-12-31"),
            (u64::MAX, "9999-12-31"),
        ];
        for (seconds, text) in dates {
            assert_eq!(date(seconds), text);
        }
    }

    #[test]
    fn the_time_of_day_follows_the_date() {
        assert_eq!(date_and_time(951_782_399), "2000-02-28T23:59:59Z");
        assert_eq!(date_and_time(951_782_400 + 3_723), "2000-02-29T01:02:03Z");
    }
}
