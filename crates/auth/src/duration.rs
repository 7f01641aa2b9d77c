//! Durations, as the server and the command line read them.

use crate::text::bare;
use humantime::DurationError;
use std::time::Duration;

/// Reads numbers with units in any case: `500ms`, `1.5s`, `90M`, `1h30m`. `M` is minutes, where
/// `humantime` alone would read months.
///
/// # Errors
/// Fails if a number or a unit is missing or unknown, or if the time is too long.
pub fn parse_duration(text: &str) -> Result<Duration, DurationError> {
    humantime::parse_duration(&bare(text).to_ascii_lowercase())
}
