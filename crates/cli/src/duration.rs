//! Durations with a unit: `500ms`, `30s`, `1m30s`, `1h`.

use std::fmt;
use std::time::Duration;
use ticketing_auth::{bare, parse_duration};

const FORMAT: &str = "expected a number with a unit (ms, s, m or h), such as 30s or 1500ms";
/// The longest duration to accept, so that clocks can't overflow. Most flags have a stricter limit.
const DURATION_MAX: Duration = Duration::from_millis(u64::MAX);

/// A duration from a flag, with its original text so that messages can show it as it was typed.
#[derive(Clone, Debug)]
pub(crate) struct Given {
    pub(crate) time: Duration,
    text: String,
}

impl Given {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        Ok(Self { time: parse(text)?, text: bare(text).to_owned() })
    }

    /// Parses whole seconds, at least 1.
    pub(crate) fn parse_whole_seconds(text: &str) -> Result<Self, String> {
        let given = Self::parse(text)?;
        if given.time.subsec_nanos() == 0 && !given.time.is_zero() {
            Ok(given)
        } else {
            Err("expected whole seconds, at least 1s, such as 30s or 2m".into())
        }
    }
}

impl fmt::Display for Given {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

pub(crate) fn parse(text: &str) -> Result<Duration, String> {
    match parse_duration(text) {
        Ok(duration) if duration <= DURATION_MAX => Ok(duration),
        Ok(_) | Err(humantime::DurationError::NumberOverflow) => {
            Err("the duration is too long".into())
        }
        Err(_) => Err(FORMAT.into()),
    }
}

/// Formats a duration for [`parse`], without fractions of a millisecond.
pub(crate) fn write(duration: Duration) -> String {
    if duration.subsec_millis() == 0 {
        format!("{}s", duration.as_secs())
    } else {
        format!("{}ms", duration.as_millis())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_needs_a_unit() {
        for (text, millis) in [
            ("500ms", 500),
            ("0s", 0),
            ("30s", 30_000),
            ("2m", 120_000),
            ("1h", 3_600_000),
            ("1m30s", 90_000),
            ("1.5s", 1500),
            ("1S", 1000),
            ("90M", 5_400_000),
            ("1H30M", 5_400_000),
            (" 2 min\r", 120_000),
        ] {
            assert_eq!(parse(text), Ok(Duration::from_millis(millis)), "{text}");
        }
        for text in ["", "30", "s", "-1s", "1,5s", "99999999999999999999s"] {
            assert!(parse(text).is_err(), "{text}");
        }
        assert!(parse("18446744073709551615s").is_err());
        assert!(parse("18446744073709551615m").is_err());
    }

    #[test]
    fn a_written_duration_can_be_parsed() {
        for text in ["0s", "30s", "5100ms", "250s"] {
            assert_eq!(parse(text).map(write).as_deref(), Ok(text));
        }
    }

    #[test]
    fn fractions_of_seconds_are_refused_for_whole_seconds() {
        let parse_whole_seconds = |text| Given::parse_whole_seconds(text).map(|given| given.time);
        assert_eq!(parse_whole_seconds("2000ms"), Ok(Duration::from_secs(2)));
        for text in ["1500ms", "0s", "0ms"] {
            assert!(
                parse_whole_seconds(text).expect_err(text).contains("whole seconds, at least 1s")
            );
        }
    }
}
