//! Times as people write them, in UTC.

pub(crate) const DAY_SECONDS: u64 = 24 * 60 * 60;

/// Such as `2026-12-22T17:45:08Z`.
pub(crate) fn date_and_time(unix_seconds: u64) -> String {
    let second = unix_seconds % DAY_SECONDS;
    let (hour, minute) = (second / 3_600, second / 60 % 60);
    format!("{}T{hour:02}:{minute:02}:{:02}Z", date(unix_seconds), second % 60)
}

/// Such as `2026-12-22`.
pub(crate) fn date(unix_seconds: u64) -> String {
    let february = |year: u64| {
        let is_leap =
            year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400));
        if is_leap { 29 } else { 28 }
    };
    let (mut year, mut day) = (1970, unix_seconds / DAY_SECONDS);
    while day >= 337 + february(year) {
        day -= 337 + february(year);
        year += 1;
    }
    let mut month = 1;
    for length in [31, february(year), 31, 30, 31, 30, 31, 31, 30, 31, 30] {
        if day < length {
            break;
        }
        day -= length;
        month += 1;
    }
    format!("{year}-{month:02}-{:02}", day + 1)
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
