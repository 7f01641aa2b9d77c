//! Duration parsing, shared by the server and the command line.

use crate::text::bare;
use humantime::DurationError;
use std::time::Duration;

/// Parses a duration such as `500ms`, `1.5s`, `90M` or `1h30m`. Units are case-insensitive, so `M`
/// means minutes, although `humantime` would normally read it as months.
///
/// # Errors
/// Fails if the text is not a valid duration, or if the value overflows.
pub fn parse_duration(text: &str) -> Result<Duration, DurationError> {
    humantime::parse_duration(&bare(text).to_ascii_lowercase())
}
