//! The version string that the server and the command-line tool print for `--version`.

/// The version number, followed by the commit in parentheses if it was known at build time.
pub const TEXT: &str = env!("VERSION_TEXT");
